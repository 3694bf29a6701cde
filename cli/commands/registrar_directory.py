"""Reads the agency directory for the registrar, who signs grants and revocations.

All data comes from files, so a grant can be signed while the node is down: the roster (the hash of its first
version is the ledger id), the current card from the node's database, and the registrar's key, which a
passphrase protects.

Signed grants and revocations have their own outbox in ``DIR/outbox``. It works like the outbox of other staff
(``pledger.workspace.receipts``): if the node has lost a grant, the grant is sent again before entries that
need it.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from cli.terminal import output
from cli.terminal.options import ALL_KINDS, NO_STAFF_ROLES
from ledger.crypto import SigningKey
from ledger.errors import LedgerError
from ledger.governance.events import Governance, format_governance
from ledger.governance.roster import ROSTER_BYTES_MAX, Roster, roster_hash
from ledger.origin import parse_origin
from ledger.records.entry import sign_public
from ledger.records.record_types import RecordSchema
from ledger.records.vocabulary import Scope
from ledger.tlog.note import verifier_of
from ledger.verify.rosters import read_checked_rosters
from node.directory.config import load_config
from node.service.health import card_in_force
from pledger.base.files import read_file
from pledger.base.keyfile import read_key_file
from pledger.client.http_client import HttpClient
from pledger.dossier.sources import DirectorySource
from pledger.errors import Undone, Usage
from pledger.protocol.submission import Submission
from pledger.workspace.delivery import Delivery, EntrySigner, send_waiting
from pledger.workspace.outbox import Outbox, OutboxEntry
from pledger.workspace.receipts import LOOK_TIMEOUT_S, Cards, lines_of, read_cards, renew
from pledger.workspace.settings import Target


@dataclass(frozen=True, slots=True, kw_only=True)
class AgencyDirectory:
    """The public data in an agency's directory. No secret is needed to read it."""

    path: Path
    rosters: tuple[Roster, ...]
    target: Target

    @property
    def roster(self) -> Roster:
        """The newest version of the roster."""
        return self.rosters[-1]

    def unlock(self, passphrase: str) -> SigningKey:
        """Decrypt the registrar key that the agency's current card lists; else raise `Undone`."""
        secrets = read_key_file(self.path / "keys" / "registrar.key", passphrase)
        keys = [SigningKey(seed) for seed in secrets.values()]
        keys_on_card = card_in_force(load_config(self.path)).card.registrar_keys
        for key in keys:
            if key.public_key in keys_on_card:
                return key
        raise Undone(
            "the current card names no registrar key from {path}: use the key file of a registrar who is on "
            "the card",
            self.path / "keys" / "registrar.key",
        )

    def outbox(self, registrar: SigningKey) -> Outbox:
        """Return the outbox of this registrar. A later registrar cannot open it."""
        return Outbox(self.path / "outbox" / registrar.public_key.hex()[:16], registrar, os.urandom)


def open_agency(path: Path, url: str | None = None) -> AgencyDirectory:
    """Read rosters, keys and node address from an agency's directory; ``url`` replaces the address."""
    first_roster = path / "roster" / "1.json"
    if not first_roster.exists():
        raise Undone("{path} has no roster yet: found the ledger first (pledger roster finish)", path)
    ledger_id = roster_hash(read_file(first_roster, bytes_max=ROSTER_BYTES_MAX))
    rosters = read_checked_rosters(DirectorySource(path), ledger_id)
    config = load_config(path)
    card = card_in_force(config).card
    return AgencyDirectory(
        path=path,
        rosters=tuple(rosters),
        target=Target(
            ledger_id=ledger_id,
            ledger=rosters[-1].ledger,
            agency=config.agency,
            url=url or config.url,
            sealing_key=card.sealing_key,
            log=verifier_of(card.origin, card.log_key),
        ),
    )


def scope_for(record_schema: RecordSchema, role: str, kinds: str, *, unit: str, is_office: bool) -> Scope:
    """Build the rights (role, school, kinds of records) to grant to a staff key; raise `Usage` if invalid.

    ``kinds`` has names separated by commas, or ``all`` for every kind that the role may write, or ``none``.
    """
    roles = [staff_role for staff_role in record_schema.roles if staff_role not in NO_STAFF_ROLES]
    if role not in roles:
        raise Usage("role {role} is not for staff; roles are {roles}", repr(role), ", ".join(roles))
    writable = [name for name, kind in record_schema.kinds.items() if role in kind.writing_roles]
    kinds_by_word = {ALL_KINDS: writable, "none": []}
    wanted_kinds = (
        kinds_by_word[kinds]
        if kinds in kinds_by_word
        else [kind_name.strip() for kind_name in kinds.split(",")]
    )
    if wrong := [name for name in wanted_kinds if name not in writable]:
        raise Usage(
            "a {role} does not write {kinds}; a {role} writes {writable}",
            role,
            ", ".join(wrong),
            ", ".join(writable),
        )
    return Scope(role=role, unit=unit, kinds=tuple(sorted(set(wanted_kinds))), is_office=is_office)


def sign_governance(
    records: Sequence[Governance], author: EntrySigner, scopes: Sequence[bytes] = ()
) -> OutboxEntry:
    """Sign grants or revocations as an entry. ``scopes`` are the rights that the grants name by hash."""
    bodies = [format_governance(record) for record in records]
    entry = sign_public(
        bodies,
        ledger_id=author.ledger_id,
        agency=author.agency,
        created_day=author.day,
        signer=author.signer,
    )
    return OutboxEntry(submission=Submission(entry=entry, scopes=tuple(scopes)), created_ms=author.now_ms)


def submit_governance(agency: AgencyDirectory, stored: OutboxEntry, author: EntrySigner) -> Delivery:
    """Put a signed entry into the agency's outbox, then send all entries that wait there or were lost."""
    outbox = agency.outbox(author.signer)
    same_entry = [entry for entry in outbox.waiting(with_refused=True) if entry.entry_id == stored.entry_id]
    if same_entry:  # the same command was typed again on the same day
        outbox.let_wait(same_entry)
    else:
        outbox.put(stored)
    outbox.follow(parse_origin(agency.target.log.name).era)
    cards = _fetch_cards(agency)
    with HttpClient(agency.target.url, LOOK_TIMEOUT_S) as client:
        output.remark(*lines_of(client.run(renew(outbox, agency.target, cards))))
    with HttpClient(agency.target.url) as client:
        return client.run(send_waiting(outbox, agency.target, author))


def _fetch_cards(agency: AgencyDirectory) -> Cards | None:
    """Fetch all agencies' cards of keys from the own agency's node; None without a valid answer."""
    with HttpClient(agency.target.url, LOOK_TIMEOUT_S) as client, suppress(LedgerError):
        return client.run(read_cards(agency.rosters, agency.target.ledger_id))
    return None
