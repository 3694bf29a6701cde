"""Reduces entries and the class register to the parts that a colleague's grants let her read.

The rule is the node's (`ledger.records.rights.is_readable`). An entry stays provable without some records,
because their hashes stay. Every colleague gets names, classes and the days of coming and leaving, without
which she can record nothing.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

from ledger.records.record import Record
from ledger.records.requests import KEY_KIND
from ledger.records.rights import is_readable, may_read_all, own_versions
from ledger.schema.record_types import RecordSchema
from ledger.schema.vocabulary import Scope
from pledger.protocol.signed_request import StaffKey
from pledger.workspace.model.pupil import Departure, Movement, Pupil
from pledger.workspace.store.from_node.rights import scopes_of
from pledger.workspace.store.index import RecordIndex
from pledger.workspace.store.outbox import OutboxEntry
from pledger.workspace.store.register import Omission, with_omissions
from pledger.workspace.sync.colleagues.file import ColleagueFile, PupilsUse
from pledger.workspace.sync.session import Session

_MOVEMENT_KINDS = ("enrolment", "transfer", "alias")


@dataclass(frozen=True, slots=True, kw_only=True)
class ReadingRights:
    """The grants of a colleague at the workspace's school."""

    key: bytes
    scopes: tuple[Scope, ...]
    written_here: frozenset[str]
    """The kinds of records that this workspace's key may write."""
    record_schema: RecordSchema
    index: RecordIndex

    @property
    def names(self) -> tuple[str, ...]:
        """The rights as sorted ``role:kind`` strings. Renewing a grant does not change them."""
        return tuple(sorted({f"{scope.role}:{kind}" for scope in self.scopes for kind in scope.kinds}))

    @property
    def kinds(self) -> set[str]:
        """The kinds that staff sign, and of which the colleague may read all of the school's records."""
        signed = (name for name, kind in self.record_schema.kinds.items() if kind.writing_roles - {"system"})
        return set(filter(self._covers_all, signed))

    @property
    def omissions(self) -> tuple[Omission, ...]:
        """What is taken out of each line of the class register for the colleague."""
        by_kind = {KEY_KIND: _without_slips, "transfer": _without_way_of_leaving}
        return tuple(omit for kind, omit in by_kind.items() if not self._covers_all(kind))

    def part_of(self, stored: OutboxEntry) -> OutboxEntry | None:
        """Return an entry without the records that the colleague may not read; None if that leaves none."""
        doubtful = [record for record in stored.records if not self._covers(record, is_author=False)]
        own = self._own_versions([record.pseudonym for record in doubtful if record.supersedes])
        withheld = {
            record.hash
            for record in doubtful
            if not (record.hash in own and self._covers(record, is_author=True))
        }
        if withheld and len(withheld) == len(stored.records):
            return None
        return stored.without(withheld) if withheld else stored

    def register_part(self, file: ColleagueFile) -> ColleagueFile:
        """Return a file for the colleague without the data that she may not read.

        That can be slips, how pupils left, excused marks, and the rows of automatic imports.
        """
        file = replace(file, pupils_use=self._pupils_use(), is_names_only=not self.scopes)
        file = replace(file, pupils=with_omissions(file.pupils, self.omissions))
        if not self._covers_all(KEY_KIND):
            file = replace(file, slip_events=(), cancelled_slips=())
        if not self._covers_all("subject_result"):
            file = replace(file, no_marks={}, edits={**file.edits, "no_mark": {}})
        if not self._covers_all(*self.written_here):
            file = replace(file, feed_lists={})
        return file

    def _pupils_use(self) -> PupilsUse:
        if self.written_here.isdisjoint((*_MOVEMENT_KINDS, KEY_KIND)):
            return "fill"
        return "merge" if self._covers_all(*self.written_here.intersection(_MOVEMENT_KINDS)) else "replace"

    def _covers(self, record: Record, *, is_author: bool) -> bool:
        kind = self.record_schema.kinds.get(record.kind)
        return kind is not None and is_readable(self.scopes, kind, record, is_author=is_author)

    def _covers_all(self, *kinds: str) -> bool:
        """Return whether the colleague may read all of the school's records of these kinds."""
        known = self.record_schema.kinds
        return all(
            name in known and any(may_read_all(scope, known[name]) for scope in self.scopes) for name in kinds
        )

    def _own_versions(self, pseudonyms: Sequence[bytes]) -> frozenset[bytes]:
        """Return the hashes of the colleague's own records about some pupils, and of their later versions."""
        held = self.index.records(set(pseudonyms)) if pseudonyms else []
        entries = self.index.summaries({indexed.entry_id for indexed in held}) if held else []
        hers = {entry.entry_id for entry in entries if entry.summary.author == self.key}
        signed = (indexed.record.hash for indexed in held if indexed.entry_id in hers)
        return own_versions(signed, (indexed.record for indexed in held if indexed.state != "refused"))


def _without_slips(pupil: Pupil) -> Pupil:
    return pupil.without({movement.record for movement in pupil.movements if "slip" in movement.facts})


def _without_way_of_leaving(pupil: Pupil) -> Pupil:
    movements = (
        Movement(record=movement.record, facts={"left": str(Departure(movement.day))})
        if "left" in movement.facts
        else movement
        for movement in pupil.movements
    )
    return replace(pupil, movements=tuple(movements))


def reading_rights(session: Session, keys: Iterable[StaffKey], reader: bytes) -> ReadingRights:
    """Return the rights of the key ``reader``. ``keys`` is the node's answer about the school's staff."""
    settings = session.workspace.settings
    own_key = session.signer.public_key
    at_school = [granted for granted in keys if granted.unit == settings.unit]
    return ReadingRights(
        key=reader,
        scopes=scopes_of(at_school, reader, settings),
        written_here=frozenset(
            name
            for granted in at_school
            for name, kind in session.record_schema.kinds.items()
            if granted.key == own_key and name in granted.kinds and granted.role in kind.writing_roles
        ),
        record_schema=session.record_schema,
        index=session.outbox.index,
    )
