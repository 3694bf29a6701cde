"""Stores which copies of records are hidden on this computer and why, and the proofs of erasures.

A hidden record stays in the entry, but the outbox omits it for pages, commands and colleagues.
`pledger.workspace.sync.erasures` decides which records are hidden, shown again and destroyed.
"""

import hashlib
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Literal

from ledger.records.erasure import ErasureProof, SlipEvent
from ledger.records.record import Record
from pledger.protocol.signed_request import ErasedGroup
from pledger.workspace.store.encrypted import Backup, SealedStore, SealedTable, SealedValue

CASE_DIGITS = 12
"""Hex digits of a case's name: unique among a million cases."""
type Verdict = Literal["unchecked", "unproven", "kept", "proven", "expired"]
"""What this computer has found out about a record that the node calls destroyed.

- unchecked: the node was not asked for a proof yet
- unproven: there is no proof, so a person has to decide
- kept: there is no proof, and a person has decided that the record is shown again
- proven: signed requests justify the destruction
- expired: the record's last day is over
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Reported:
    """The local copy of a record that the node reports as destroyed. Days count from 1970."""

    pseudonym: bytes
    kind: str
    entry_id: bytes
    entry_records: int
    """Number of records that the entry has here."""
    earlier: tuple[bytes, ...]
    """Hashes of the record's earlier versions. They are hidden too, or they would count as live again."""
    verdict: Verdict
    hidden_day: int
    judged_day: int


@dataclass(frozen=True, slots=True, kw_only=True)
class HiddenRecords:
    """The hashes of the records that this computer hides from staff, because they may have to be erased."""

    requested: frozenset[bytes] = frozenset()
    """Records that a parent has asked to erase, and that the node still has."""
    reported: Mapping[bytes, Reported] = field(default_factory=dict)

    def hashes(self) -> set[bytes]:
        """Return the hashes of all records that nobody may be shown."""
        hidden = set(self.requested)
        for name, reported in self.reported.items():
            if reported.verdict != "kept":
                hidden.update((name, *reported.earlier))
        return hidden

    def destroyed(self) -> set[bytes]:
        """Return the hashes of the hidden records that the node has destroyed. No backup may have them."""
        return replace(self, requested=frozenset()).hashes()

    def by_request(self) -> set[bytes]:
        """Return the hashes of the records that are hidden because of a signed request."""
        proven = {name for name, reported in self.reported.items() if reported.verdict == "proven"}
        return proven | self.requested


@dataclass(frozen=True, slots=True, kw_only=True)
class Case:
    """One pupil's records that the node reports as destroyed without proof.

    A person has to decide about them.
    """

    name: str
    """A hash of the case's records, in hex. So a decision never covers records that were added later."""
    pseudonym: bytes
    records: tuple[bytes, ...]
    kinds: tuple[str, ...]
    """The kind of each record."""
    hidden_day: int
    is_kept: bool
    """Whether a person has decided to keep the records. They can still be destroyed."""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class Erased:
    """Records of one kind and school year that the node has destroyed at the family's proven request."""

    day: int
    """The day (since 1970) on which this computer first checked the proof."""
    kind: str
    period: str


@dataclass(frozen=True, slots=True, kw_only=True)
class ErasureNews:
    """The node's unverified list of what families have had hidden or erased.

    It explains gaps, and keeps erased facts out of a returning child's new portfolio.
    """

    groups: tuple[ErasedGroup, ...] = ()
    asked_about: bytes = b""
    """Hash of the local data that the node's answer depends on. The request is repeated when it changes."""

    def portfolios(self, kind: str, year: str) -> set[bytes]:
        """Return the pseudonyms whose records of a kind and school year are hidden or erased."""
        return {group.pseudonym for group in self.groups if group.kind == kind and group.year in ("", year)}


ERASURE_NEWS = SealedValue("erasure_news", ErasureNews, Backup.WITH_RECORDS)
HIDDEN = SealedValue("hidden_records", HiddenRecords, Backup.WITH_RECORDS)
SETTLED = SealedTable("settled_records", bytes, bool, Backup.WITH_RECORDS)
"""The records that the node reports as destroyed and that this computer does not have, by hash.

The value is True if the copy was destroyed here, and False if a colleague's entry came without the record.
"""
SHOWN_AGAIN = SealedTable("shown_again", bytes, int, Backup.WITH_RECORDS)
"""Record hash to the time (milliseconds since 1970) at which the node last showed the hidden record again."""
PROOFS = SealedTable("erasure_proofs", bytes, tuple[ErasureProof, ...], Backup.WITH_RECORDS)
"""Pseudonym to the proofs that the node gave, valid or not. They stay after the copies are destroyed."""
ERASED = SealedTable("erased", bytes, tuple[Erased, ...], Backup.WITH_RECORDS)
"""Pseudonym to what the family has had erased. The notes stay after the copies are destroyed."""
SLIP_EVENTS = SealedTable("slip_events", bytes, tuple[SlipEvent, ...], Backup.WITH_RECORDS)
"""For each pseudonym: the additional slips, cancelled slips and cancelled requests that the school's staff
signed."""


def requested_hashes(store: SealedStore) -> frozenset[bytes]:
    """Return the hashes of all records that wait for their erasure, also those that this computer lacks."""
    return HIDDEN.read(store).requested


def destroyed_hashes(store: SealedStore) -> set[bytes]:
    """Return the hashes of the copies that no backup may have, because the node has destroyed the records."""
    return HIDDEN.read(store).destroyed()


def pupils_with_erased_copies(store: SealedStore) -> set[bytes]:
    """Return the pseudonyms of the pupils whose hidden copies this computer is going to destroy."""
    reports = HIDDEN.read(store).reported.values()
    return {reported.pseudonym for reported in reports if reported.verdict == "proven"}


def read_cases(store: SealedStore) -> list[Case]:
    """Group by pupil the records reported as destroyed without proof; undecided and oldest groups first."""
    groups = dict[tuple[bytes, bool], dict[bytes, Reported]]()
    for name, reported in sorted(HIDDEN.read(store).reported.items()):
        if reported.verdict in ("unchecked", "unproven", "kept"):
            groups.setdefault((reported.pseudonym, reported.verdict == "kept"), {})[name] = reported
    cases = [
        Case(
            name=hashlib.sha256(b"".join(group)).hexdigest()[:CASE_DIGITS],
            pseudonym=pseudonym,
            records=tuple(group),
            kinds=tuple(reported.kind for reported in group.values()),
            hidden_day=min(reported.hidden_day for reported in group.values()),
            is_kept=is_kept,
        )
        for (pseudonym, is_kept), group in groups.items()
    ]
    return sorted(cases, key=lambda case: (case.is_kept, case.hidden_day, case.name))


def note_erased(store: SealedStore, records: Iterable[Record], day: int) -> None:
    """Note the kinds and school years of records that their families have had destroyed, each only once."""
    changed = dict[bytes, tuple[Erased, ...]]()
    for record in records:
        before = changed.get(record.pseudonym) or ERASED.get(store, record.pseudonym) or ()
        if not any((note.kind, note.period) == (record.kind, record.period) for note in before):
            changed[record.pseudonym] = (*before, Erased(day=day, kind=record.kind, period=record.period))
    ERASED.put(store, changed)


def note_slip_events(store: SealedStore, events: Iterable[SlipEvent]) -> None:
    """Durably store staff requests that issued or ended a slip, or withdrew a request; skip known ones."""
    known = SLIP_EVENTS.read(store)
    changed = dict[bytes, tuple[SlipEvent, ...]]()
    for event in events:
        if event not in (before := known.get(event.pseudonym, ())):
            known[event.pseudonym] = changed[event.pseudonym] = (*before, event)
    SLIP_EVENTS.put(store, changed)


def all_slip_events(store: SealedStore) -> tuple[SlipEvent, ...]:
    """Return, sorted, all stored staff requests that issued or ended a slip, or withdrew a request."""
    return tuple(sorted(event for events in SLIP_EVENTS.read(store).values() for event in events))
