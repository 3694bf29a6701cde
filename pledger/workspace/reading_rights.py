"""Cuts entries and the class register down to what a colleague's grants let her read.

The rule is the node's (`ledger.records.rights.may_hold`). An entry stays provable without some of its
records, because their hashes stay. Every colleague gets names and classes, without which she can record
nothing.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, replace

from ledger.records.record import Record
from ledger.records.record_types import RecordSchema, applied_kind
from ledger.records.requests import KEY_KIND
from ledger.records.rights import may_hold
from ledger.records.vocabulary import Scope
from pledger.protocol.signed_request import StaffKey
from pledger.workspace.colleague_file import ColleagueFile
from pledger.workspace.outbox import OutboxEntry
from pledger.workspace.pupil import Pupil
from pledger.workspace.session import Session


@dataclass(frozen=True, slots=True, kw_only=True)
class ReadingRights:
    """The grants of a colleague at the workspace's school."""

    record_schema: RecordSchema
    scopes: tuple[Scope, ...]
    written_here: frozenset[str]
    """The kinds that the own key may write."""

    @property
    def names(self) -> tuple[str, ...]:
        """Each role with each of its kinds, sorted. A renewal leaves them as they are."""
        return tuple(sorted({f"{scope.role}:{kind}" for scope in self.scopes for kind in scope.kinds}))

    def covers_kind(self, name: str) -> bool:
        """Return whether the colleague may read records of a kind."""
        kind = self.record_schema.kinds.get(name)
        return kind is not None and any(may_hold(scope, kind) for scope in self.scopes)

    def covers(self, record: Record) -> bool:
        """Return whether the colleague may read a record. An exam may have other readers than a mark."""
        kind = self.record_schema.kinds.get(record.kind)
        return kind is not None and any(
            may_hold(scope, applied_kind(kind, record.fields)) for scope in self.scopes
        )

    def part_of(self, stored: OutboxEntry) -> OutboxEntry | None:
        """Return an entry without the records that the colleague may not read; None if that leaves none."""
        withheld = {record.hash for record in stored.records if not self.covers(record)}
        if withheld and len(withheld) == len(stored.records):
            return None
        return stored.without(withheld) if withheld else stored

    def register_part(self, file: ColleagueFile) -> ColleagueFile:
        """Return a file without the slips, missing marks and feed's rows that she may not read."""
        if not self.covers_kind(KEY_KIND):
            file = replace(file, pupils=tuple(map(_without_slips, file.pupils)), slip_events=())
        if not self.covers_kind("subject_result"):
            file = replace(file, no_marks={})
        if not all(map(self.covers_kind, self.written_here)):
            file = replace(file, feed_lists={})
        return file


def _without_slips(pupil: Pupil) -> Pupil:
    return pupil.without({movement.record for movement in pupil.movements if "slip" in movement.facts})


def reading_rights(session: Session, keys: Iterable[StaffKey], reader: bytes) -> ReadingRights:
    """Return the rights of the key ``reader``. ``keys`` is the node's answer about the school's staff."""
    at_school = [granted for granted in keys if granted.unit == session.workspace.settings.unit]
    own_key = session.signer.public_key
    return ReadingRights(
        record_schema=session.record_schema,
        scopes=tuple(
            Scope(role=granted.role, unit=granted.unit, kinds=granted.kinds)
            for granted in at_school
            if granted.key == reader
        ),
        written_here=frozenset(
            name
            for granted in at_school
            for name, kind in session.record_schema.kinds.items()
            if granted.key == own_key and name in granted.kinds and granted.role in kind.writing_roles
        ),
    )
