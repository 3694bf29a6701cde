"""``pledger agency``: issues an agency's next card, and changes the passphrases of key files.

A card has new keys, registrars or addresses. The root key signs it. There are three steps, on one machine
or on three:
- ``agency card`` makes the new secrets and drafts the card, on the machine with the key files of node and
  registrar.
- ``agency sign`` signs the draft, on the machine with the root key.
- ``agency post`` sends the signed card to the node.

The files that pass between the machines contain no secrets. The new secrets are in the key files before the
card is signed. So a node that is started after the first step can use the new keys as soon as the card is in
the log.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import click

from cli.commands.agency_new import (
    NODE_KEYS,
    NODE_SECRETS,
    REGISTRAR_KEY_FILE,
    new,
    read_root_key,
    same_passphrase_error,
)
from cli.terminal import output
from cli.terminal.options import (
    EXISTING_FILE,
    FILE,
    HEX32,
    LOG_PLACE,
    command,
    directory_option,
    group,
    now,
    passphrase_option,
    root_passphrase_option,
)
from cli.terminal.prompts import ask_new_passphrase, check_wanted, take_passphrase
from ledger import codec
from ledger.crypto import SEED_BYTES
from ledger.days import day_number
from ledger.errors import Malformed
from ledger.governance.authorization import PlacedCard
from ledger.governance.events import KEYS_MAX, Card, format_governance, parse_governance
from ledger.origin import Place
from ledger.records.entry import Entry, sign_public
from ledger.tlog.note import verifier_of
from node.directory.config import is_url, load_config
from node.directory.rosters import load_rosters
from node.service.health import card_in_force
from node.service.node import NODE_KEY_FILE
from pledger.answer import Table
from pledger.base.files import PUBLIC_MODE, read_file, replace_file
from pledger.base.keyfile import (
    MASTER,
    ROOT,
    SEALING,
    change_key_file,
    change_passphrase,
    check_new_passphrase,
    is_passphrase_of,
    public_key_of,
    read_key_file,
    read_passphrase,
    read_public_keys,
    root_key_files,
    use_of,
)
from pledger.client.http_client import HttpClient
from pledger.errors import Usage
from pledger.protocol.procedures import check_receipt, submit
from pledger.protocol.submission import (
    ENTRY_FILE_BYTES_MAX,
    Submission,
    format_entry_file,
    format_submission,
    parse_entry_file,
)


@command(
    "passphrase",
    "pledger agency passphrase --dir district-7",
    "pledger agency passphrase /media/stick/root.key",
)
@click.argument("files", nargs=-1, type=EXISTING_FILE)
@click.option(
    "--new-passphrase-file",
    type=EXISTING_FILE,
    help="File with the new passphrase; otherwise the command asks for it.",
)
@directory_option
@passphrase_option
def passphrase(
    files: Sequence[Path], new_passphrase_file: Path | None, directory: Path, passphrase_file: Path | None
) -> None:
    """Change the passphrase of the node's keys, or of the key files that are named, such as the root key.

    A copy of the keys that was made before opens with the old passphrase.
    """
    node_paths = [
        path for name in (NODE_KEY_FILE, REGISTRAR_KEY_FILE) if (path := directory / name).is_file()
    ]
    paths = list(files) or node_paths
    if not paths:
        raise Usage("{directory} has no keys: name the key files", directory)
    is_root = any(ROOT in read_public_keys(path).keys for path in paths)
    if is_root and len(paths) > 1:
        raise same_passphrase_error()
    old = take_passphrase(passphrase_file, f"the keys in {paths[0]}", is_root=is_root)
    if new_passphrase_file is None and not output.is_attended():
        raise Usage("no new passphrase, and no terminal to ask for it: give --new-passphrase-file FILE")
    new = read_passphrase({}, new_passphrase_file) or ask_new_passphrase("New passphrase")
    check_new_passphrase(new)
    if any(
        is_passphrase_of(path, new)
        for path in (node_paths if is_root else root_key_files(directory / "keys"))
    ):
        raise same_passphrase_error()
    to_change = [path for path in paths if not is_passphrase_of(path, new)]  # continues an interrupted change
    for path in to_change:
        read_key_file(path, old)
    for path in to_change:
        change_passphrase(path, old, new, os.urandom)
    output.show(
        {"changed": list(map(str, to_change))},
        *(f"changed {path}" for path in to_change),
        "  next: replace the other copies of this file"
        if is_root
        else "  next: write it into /etc/pledger/AGENCY.passphrase, restart the service, make a backup",
    )


REGISTRAR = "registrar"
ROTATED = (*(name for name in NODE_SECRETS if name not in ("log", MASTER)), REGISTRAR)
"""Keys that a new card can replace. The log key changes only with a new era, and the master key never changes
with a card."""
DRAFT = 1
"""Version of the draft's format."""


registrar_option = click.option(
    "--registrar",
    "registrars",
    multiple=True,
    type=HEX32,
    help="Public key of a registrar in the draft; without a terminal, give all of them.",
)


@dataclass(frozen=True, slots=True, kw_only=True)
class CardChanges:
    """The changes that the next card makes."""

    rotate: Sequence[str]
    add: Sequence[bytes]
    drop: Sequence[bytes]
    void_from: Place | None
    urls: Sequence[str]


@command(
    "card",
    "pledger agency card --rotate witness --rotate node --dir district-7 -o card.draft",
    "pledger agency card --rotate registrar --void-from 1:250 --dir district-7 -o card.draft",
)
@click.option("--rotate", multiple=True, type=click.Choice(ROTATED), help="A key to replace.")
@click.option("--add-registrar", "add", multiple=True, type=HEX32, help="Public key of one more registrar.")
@click.option(
    "--drop-registrar", "drop", multiple=True, type=HEX32, help="Public key of a registrar to remove."
)
@click.option(
    "--void-from",
    type=LOG_PLACE,
    help="Cancel the grants that the removed registrars made from this place on.",
)
@click.option("--url", "urls", multiple=True, help="The node's new address.")
@click.option("-o", "target", required=True, type=FILE, help="The draft, for `pledger agency sign`.")
@directory_option
@passphrase_option
def card(
    rotate: Sequence[str],
    add: Sequence[bytes],
    drop: Sequence[bytes],
    void_from: Place | None,
    urls: Sequence[str],
    target: Path,
    directory: Path,
    passphrase_file: Path | None,
) -> None:
    """Draft the agency's next card, and put the new keys that it names into the key files.

    The keys in force stay in the files, so nothing changes until the card is in the log.
    """
    config = load_config(directory)
    ledger_id = load_rosters(config)[0][0].hash
    before = card_in_force(config)
    replaced = _local_registrar_keys(directory, before.card) if REGISTRAR in rotate else []
    for url in urls:
        if not is_url(url):
            raise Usage("{url} is not a plain http or https address, such as https://node.example:8700", url)
    changes = CardChanges(rotate=rotate, add=add, drop=[*drop, *replaced], void_from=void_from, urls=urls)
    made = new_keys(directory, before, changes, passphrase_file, before.card.number + 1)
    following = next_card(before, made, changes)
    body = format_governance(following)
    replace_file(target, codec.encode([DRAFT, ledger_id, config.agency, body]), mode=PUBLIC_MODE)
    ours = ", ".join(sorted(set(rotate) - {REGISTRAR}))
    output.show(
        {"draft": str(target), "number": following.number, "rotated": sorted(rotate)},
        f"drafted card {following.number} of {config.agency}: {target}",
        _card_table(before.card, following),
        *([f"  start the node again now: it then reads the new {ours} key"] if ours else []),
        f"  next: pledger agency sign {target} --root-key ROOT_KEY -o card.entry "
        f"{registrar_options(following)}",
    )


@command("sign", "pledger agency sign card.draft --root-key /media/stick/root.key -o card.entry")
@click.argument("draft", type=EXISTING_FILE)
@click.option("--root-key", "key_file", required=True, type=EXISTING_FILE, help="The agency's root key file.")
@click.option("-o", "target", required=True, type=FILE, help="The signed card.")
@registrar_option
@root_passphrase_option
def sign(
    draft: Path, key_file: Path, target: Path, registrars: Sequence[bytes], root_passphrase_file: Path | None
) -> None:
    """Sign a drafted card with the root key. Needs only the draft and the key file."""
    ledger_id, agency, body = _parse_draft(draft)
    drafted = parse_governance(body)
    if not isinstance(drafted, Card):
        raise Malformed("{draft}: this file contains no card", draft)
    check_registrars(drafted, registrars)
    key = read_root_key(key_file, root_passphrase_file)
    entry = sign_public(
        [body], ledger_id=ledger_id, agency=agency, created_day=day_number(now().date()), signer=key
    )
    replace_file(target, format_entry_file(entry), mode=PUBLIC_MODE)
    output.show(
        {"entry": str(target), "entry_id": entry.header.entry_id.hex(), "number": drafted.number},
        f"signed card {drafted.number} of {agency} in ledger {ledger_id.hex()}: {target}",
        _card_table(None, drafted),
        f"  next: pledger agency post {target} --dir (the agency's directory)",
    )


@command("post", "pledger agency post card.entry --dir district-7")
@click.argument("entry_file", type=EXISTING_FILE)
@click.option("--url", help="The node, if not at the address in node.toml.")
@directory_option
def post(entry_file: Path, url: str | None, directory: Path) -> None:
    """Send an entry that the root key signed to the node, which appends it to the log."""
    entry = parse_entry_file(read_file(entry_file, bytes_max=ENTRY_FILE_BYTES_MAX), str(entry_file))
    config = load_config(directory)
    if entry.header.agency != config.agency:
        raise Usage(
            "{entry_file} belongs to {agency}, but {directory} belongs to {other_agency}",
            entry_file,
            entry.header.agency,
            directory,
            config.agency,
        )
    index = _submit_entry(entry, card_in_force(config).card, url or config.url)
    output.show(
        {"entry_id": entry.header.entry_id.hex(), "index": index},
        f"sequenced at index {index} of the log of {config.agency}; it applies from now on",
        f"  next: pledger node doctor --dir {directory}",
    )


COMMANDS = [group("agency", "Make an agency, and issue its cards.", new, card, sign, post, passphrase)]


def check_registrars(drafted: Card, named: Sequence[bytes]) -> None:
    """Ask the user to confirm the registrar keys on the draft of an agency's card of keys and addresses.

    Keys in ``named`` are known already. For all other keys the user is asked. Raises `click.Abort` if the
    answer is no, and `Usage` if there is no terminal to ask. The draft comes from a file, in which somebody
    could have added an accomplice's key. False keys of the node would be noticed, because the node must have
    their secrets.
    """
    unknown = [key.hex() for key in drafted.registrar_keys if key not in named]
    if unknown and not output.is_attended():
        raise Usage(
            "the draft lets these keys grant rights to staff: {unknown}; if they are your "
            "registrars', add --registrar KEY for each",
            ", ".join(unknown),
        )
    if unknown:
        table = Table(columns=["registrar keys"], rows=[[key] for key in unknown])
        check_wanted("They may grant rights to staff. Are these your registrars' keys?", table, yes=False)


def registrar_options(drafted: Card) -> str:
    """Return ``--registrar KEY`` options for a card's registrars. ``sign`` then refuses a changed draft."""
    return " ".join(f"--registrar {key.hex()}" for key in drafted.registrar_keys)


def next_card(before: PlacedCard, made: dict[str, bytes], changes: CardChanges) -> Card:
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
            "--void-from is for registrars who are removed: add --drop-registrar or --rotate registrar"
        )
    desk_keys = (made["desk"], *old.desk_keys)[:KEYS_MAX] if "desk" in made else old.desk_keys
    following = replace(
        old,
        number=old.number + 1,
        before=before.hash,
        witness_key=made.get("witness", old.witness_key),
        node_key=made.get("node", old.node_key),
        desk_keys=desk_keys,
        sealing_key=made.get(SEALING, old.sealing_key),
        registrar_keys=tuple(registrars),
        urls=tuple(changes.urls) or old.urls,
        void_from={} if changes.void_from is None else dict.fromkeys(dropped, changes.void_from),
    )
    if replace(following, number=old.number, before=old.before, void_from=old.void_from) == old:
        raise Usage("nothing would change: give --rotate, --add-registrar, --drop-registrar or --url")
    return following


def new_keys(
    directory: Path, before: PlacedCard, changes: CardChanges, passphrase_file: Path | None, number: int
) -> dict[str, bytes]:
    """Make the keys to rotate, store their secrets in the key files, and return the public keys by use.

    ``number`` is the number of the card with the new keys. If the same card is drafted again, the keys from
    the first draft are used.
    """
    made: dict[str, bytes] = {}
    wanted, suffix = set(changes.rotate), f".{number}"
    for file, uses in ((NODE_KEY_FILE, wanted - {REGISTRAR}), (REGISTRAR_KEY_FILE, wanted & {REGISTRAR})):
        path = directory / file
        names = {use: f"{use}{suffix}" for use in sorted(uses)}
        stored = read_public_keys(path).keys if names else {}
        secrets = {name: os.urandom(SEED_BYTES) for name in names.values() if name not in stored}
        if secrets:
            passphrase = take_passphrase(passphrase_file, NODE_KEYS)
            change_key_file(
                path, secrets, _retired_secrets(stored, before.card, suffix), passphrase, os.urandom
            )
        public = {**stored, **{name: public_key_of(name, seed) for name, seed in secrets.items()}}
        made |= {use: public[name] for use, name in names.items()}
    return made


def _retired_secrets(held: Mapping[str, bytes], card: Card, suffix: str) -> list[str]:
    """Return the names of the secret signing keys that the current card no longer lists, for deletion.

    Secrets of sealing keys and desk keys stay, because they decrypt older content.
    """
    return [
        name
        for name, public in held.items()
        if use_of(name) in ("witness", "node", REGISTRAR)
        and public not in card.signing_keys
        and not name.endswith(suffix)
    ]


def _local_registrar_keys(directory: Path, card: Card) -> list[bytes]:
    """Return the registrar keys on a card whose secrets are in the directory."""
    stored = read_public_keys(directory / REGISTRAR_KEY_FILE).keys.values()
    return [key for key in card.registrar_keys if key in stored]


def _parse_draft(path: Path) -> tuple[bytes, str, bytes]:
    """Return the ledger id, agency and card in a draft file; raise `Malformed` for all other files."""
    match codec.decode(read_file(path, bytes_max=ENTRY_FILE_BYTES_MAX), bytes_max=ENTRY_FILE_BYTES_MAX):
        case [int(version), bytes(ledger_id), str(agency), bytes(body)] if version == DRAFT:
            return ledger_id, agency, body
    raise Malformed("{path}: this is not a draft of a card: make one with pledger agency card", path)


def _submit_entry(entry: Entry, in_force: Card, url: str) -> int:
    """Send a signed public entry to the node, check the receipt, and return the entry's index in the log."""
    body = format_submission(Submission(entry=entry), in_force.sealing_key)
    with HttpClient(url) as client:
        receipt = client.run(submit(body))
    verifier = verifier_of(in_force.origin, in_force.log_key)
    return check_receipt(receipt, entry.header.entry_id, verifier)[0].index


def _card_table(before: Card | None, following: Card) -> Table:
    """Return a table of the keys and addresses on a card. Values that ``before`` lacks are marked as new."""
    rows = [
        [what, "" if before is None or value in was else "new", value]
        for what, value, was in _card_rows(before, following)
    ]
    return Table(columns=["what", "", "value"], rows=rows)


def _card_rows(before: Card | None, following: Card) -> Iterator[tuple[str, str, list[str]]]:
    """Yield label and text of each key and address on the card ``following``, with the texts that the card
    ``before`` had under the label. Then yield the keys whose grants the card ends."""
    old = [before] if before else []
    for what, values in _card_values(following).items():
        earlier = [value for card in old for value in _card_values(card)[what]]
        yield from ((what, value, earlier) for value in values)
    for key, place in following.void_from.items():
        yield "grants end that were made by", f"{key.hex()} since {place.era}:{place.index}", []


def _card_values(card: Card) -> dict[str, list[str]]:
    """Return the keys and addresses on a card, by their names in the table."""
    return {
        "witness key": [card.witness_key.hex()],
        "node key": [card.node_key.hex()],
        "desk keys": [key.hex() for key in card.desk_keys],
        "sealing key": [card.sealing_key.hex()],
        "registrar keys": [key.hex() for key in card.registrar_keys],
        "addresses": list(card.urls),
    }
