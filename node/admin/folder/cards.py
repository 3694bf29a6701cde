"""Drafts, signs and posts an agency's next card, which has new keys, registrars or addresses.

The three steps can run in one command, or on three machines: the files that pass between them contain no
secrets. The new secrets are in the key files before the card is signed. The node reads them when it gets
the card.
"""

import datetime
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from ledger import codec
from ledger.days import day_number
from ledger.entry import Entry, sign_public
from ledger.errors import Malformed
from ledger.governance.authorization import PlacedCard
from ledger.governance.public_records import KEYS_MAX, URLS_MAX, Card, format_governance, parse_governance
from ledger.origin import Place, check_name
from node.admin.folder.keys import REGISTRAR, RootKey, Rotation, apply_rotation, plan_rotation
from node.admin.reach.local_address import own_client
from node.directory.addresses import check_node_url
from node.directory.config import FILE_BYTES_MAX, FILE_NAME, Config, with_address
from node.directory.own_cards import note_own_cards
from node.directory.rosters import load_rosters
from node.service.agency_files import card_in_force
from node.service.file_inventory import REGISTRAR_KEY_FILE
from pledger.base.files import read_file, replace_file
from pledger.base.keyfile import SEALING, read_public_keys
from pledger.errors import Usage
from pledger.protocol.entries import ENTRY_FILE_BYTES_MAX, parse_entry_file
from pledger.protocol.procedures import submit
from pledger.protocol.receipt_checks import prove_place, read_cards
from pledger.protocol.submission import Submission, format_submission

DRAFT = 1
"""Version of the draft's format."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CardChanges:
    """The changes that the next card makes."""

    rotate: Sequence[str]
    add: Sequence[bytes]
    drop: Sequence[bytes]
    void_from: Place | None
    urls: Sequence[str]


@dataclass(frozen=True, slots=True, kw_only=True)
class CardDraft:
    """An unsigned card, with everything else that the root key signs."""

    ledger_id: bytes
    agency: str
    card: Card


@dataclass(frozen=True, slots=True, kw_only=True)
class CardPlan:
    """The card in force, the draft of the next card, and the new keys that the draft names."""

    before: Card
    draft: CardDraft
    rotation: Rotation


def plan_card(config: Config, changes: CardChanges) -> CardPlan:
    """Plan the agency's next card; raise `Usage` if the changes are invalid. Changes nothing.

    A new registrar key replaces the registrar keys whose secrets are in the agency's directory.
    """
    ledger_id = load_rosters(config)[0][0].hash
    before = card_in_force(config)
    replaced = _local_registrar_keys(config.directory, before.card) if REGISTRAR in changes.rotate else []
    for url in changes.urls:
        check_node_url("--url", url)
    rotation = plan_rotation(config, before.card, changes.rotate, before.card.number + 1)
    following = next_card(before, rotation.public, replace(changes, drop=[*changes.drop, *replaced]))
    draft = CardDraft(ledger_id=ledger_id, agency=config.agency, card=following)
    return CardPlan(before=before.card, draft=draft, rotation=rotation)


def apply_card(plan: CardPlan, passphrase: str | None) -> bytes:
    """Store the card's new keys as `apply_rotation` does, and return the draft file for `read_card_draft`."""
    apply_rotation(plan.rotation, passphrase)
    draft = plan.draft
    return codec.encode([DRAFT, draft.ledger_id, draft.agency, format_governance(draft.card)])


def read_card_draft(path: Path) -> CardDraft:
    """Return the draft in a file; raise `Malformed` for all other files."""
    match codec.decode(read_file(path, bytes_max=ENTRY_FILE_BYTES_MAX), bytes_max=ENTRY_FILE_BYTES_MAX):
        case [int(version), bytes(ledger_id), str(agency), bytes(body)] if version == DRAFT:
            check_name(agency, "agency")
            card = parse_governance(body)
            if not isinstance(card, Card):
                raise Malformed("{draft}: this file contains no card", path)
            return CardDraft(ledger_id=ledger_id, agency=agency, card=card)
    raise Malformed("{path}: this is not a draft of a card: make one with pledger agency card", path)


def sign_card(draft: CardDraft, root: RootKey, now: datetime.datetime) -> Entry:
    """Sign a drafted card with the root key.

    If the draft comes from a file, a person has to confirm its registrar keys first.
    """
    return sign_public(
        [format_governance(draft.card)],
        ledger_id=draft.ledger_id,
        agency=draft.agency,
        created_day=day_number(now.date()),
        signer=root.signer,
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class PostedEntry:
    """An entry that the node has appended to the agency's log."""

    entry: Entry
    place: Place
    new_url: str | None
    """The agency's address, if the entry has changed it."""


def post_entry_file(config: Config, path: Path, url: str | None = None) -> PostedEntry:
    """Send the signed public entry in a file, see `post_entry`; raise `Usage` for another agency's entry."""
    entry = read_entry_file(path)
    if entry.header.agency != config.agency:
        raise Usage(
            "{entry_file} belongs to {agency}, but {directory} belongs to {other_agency}",
            entry_file=path,
            agency=entry.header.agency,
            directory=config.directory,
            other_agency=config.agency,
        )
    return post_entry(config, entry, url=url)


def post_entry(
    config: Config, entry: Entry, *, url: str | None = None, listen: str | None = None
) -> PostedEntry:
    """Send a signed public entry to the agency's node, or to ``url``, and check the receipt.

    If the entry is a card with new addresses, write the first into ``node.toml``, together with the local
    address ``listen`` if given.
    """
    rosters = load_rosters(config)[0]
    before = card_in_force(config).card
    records = map(parse_governance, entry.bodies)
    # First, so that each replica with the card has its note too.
    note_own_cards(config.directory, [record for record in records if isinstance(record, Card)])
    with own_client(config, url) as client:
        receipt = client.run(submit(format_submission(Submission(entry=entry), before.sealing_key)))
        cards = client.run(read_cards(rosters, rosters[0].hash))
        place = client.run(prove_place(receipt, entry.header.entry_id, config.agency, cards))
    after = cards.newest.get(config.agency, before)
    new_url = after.urls[0] if after.urls and after.urls != before.urls else None
    if new_url:
        replace_file(config.directory / FILE_NAME, moved_config(config, new_url, listen))
    return PostedEntry(entry=entry, place=Place(place.origin.era, place.index), new_url=new_url)


def moved_config(config: Config, url: str, listen: str | None) -> bytes:
    """Return the agency's configuration with a new address; raise `Malformed` for an invalid value."""
    text = read_file(config.directory / FILE_NAME, bytes_max=FILE_BYTES_MAX).decode()
    return with_address(text, url, listen).encode()


def read_entry_file(path: Path) -> Entry:
    """Return the signed entry in a file; raise `Malformed` for all other files."""
    return parse_entry_file(read_file(path, bytes_max=ENTRY_FILE_BYTES_MAX), str(path))


def next_card(before: PlacedCard, made: Mapping[str, bytes], changes: CardChanges) -> Card:
    """Return the agency's next card of keys and addresses: ``before`` with ``changes`` applied.

    ``made`` has the new public keys by use. Raises `Usage` if the changes are invalid or change nothing.
    """
    old = before.card
    registrars = [key for key in old.registrar_keys if key not in changes.drop]
    if REGISTRAR in made:
        registrars = [made[REGISTRAR], *registrars]
    registrars += [key for key in changes.add if key not in registrars]
    if not registrars:
        raise Usage("a card must name at least one registrar: add --rotate registrar or --add-registrar")
    dropped = sorted(set(old.registrar_keys) - set(registrars))
    if changes.void_from is not None and not dropped:
        raise Usage(
            "--void-from applies only when a registrar is removed: add --drop-registrar or --rotate registrar"
        )
    system_keys = (made["system"], *old.system_keys)[:KEYS_MAX] if "system" in made else old.system_keys
    following = replace(
        old,
        number=old.number + 1,
        prev=before.hash,
        witness_key=made.get("witness", old.witness_key),
        node_key=made.get("node", old.node_key),
        system_keys=system_keys,
        sealing_key=made.get(SEALING, old.sealing_key),
        registrar_keys=tuple(registrars),
        urls=tuple(changes.urls) or old.urls,
        void_from={} if changes.void_from is None else dict.fromkeys(dropped, changes.void_from),
    )
    if replace(following, number=old.number, prev=old.prev, void_from=old.void_from) == old:
        raise Usage(
            "nothing would change: give --rotate, --add-registrar, --drop-registrar or a new --url. If you "
            "have typed this command before, its card is in force: for the next step, type: pledger node "
            "doctor"
        )
    _check_limits(following)
    return following


def _check_limits(card: Card) -> None:
    """Refuse a card that no log accepts, before its new keys are stored."""
    if len(card.registrar_keys) > KEYS_MAX:
        raise Usage(
            "a card can name at most {most} registrars: remove one with --drop-registrar KEY", KEYS_MAX
        )
    if len(card.urls) > URLS_MAX:
        raise Usage("a card can name at most {most} addresses: give --url fewer times", URLS_MAX)
    format_governance(card)


def _local_registrar_keys(directory: Path, card: Card) -> list[bytes]:
    """Return the registrar keys on a card whose secrets are in the directory."""
    stored = read_public_keys(directory / REGISTRAR_KEY_FILE).keys.values()
    return [key for key in card.registrar_keys if key in stored]
