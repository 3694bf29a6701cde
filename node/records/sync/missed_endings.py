"""Notes the endings that an earlier roster format or a repair has left out of the own log.

Two passes read the stored records, and keep their places in the table ``retention``. One gives the records of
earlier formats their endings. The other ends the records that a repair has displaced. It goes on after the
all-clear, because a branch may surface later.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import cache, partial

from ledger.records.endings import Cause, stand_in_secret
from ledger.records.state import RecordState
from node.records.access.portfolios import Portfolios
from node.records.intake.endings import Endings
from node.records.store.moved_records import MovedRecords
from node.records.store.record_stores import RecordStores

type Rows = Sequence[tuple[int, bytes, bytes]]
"""The place, the hash and the entry's id of some stored records."""
MOVED_A_STEP = 8
"""Most moved records that a step judges. For each of them it may decrypt a whole portfolio."""


@dataclass(frozen=True, slots=True)
class MissedEndings:
    """Takes single steps of the two passes. `Endings.catch_up_once` logs what they note."""

    stores: RecordStores
    portfolios: Portfolios
    endings: Endings

    def note_earlier(self, version: int) -> bool:
        """Read the next records from before the vote for a roster version; return False at the end."""
        return self._read(f"before version {version}", self._note_earlier, is_once=True)

    def note_displaced(self, version: int, moved: MovedRecords) -> bool:
        """Read the next records of a repaired log; return False at the end.

        An ending is for ever, so call this only while the node waits for no contents.
        """
        return self._read(f"moved {version} {moved.revision().hex()}", partial(self._note_displaced, moved))

    def _read(self, name: str, handle: Callable[[Rows], Rows], *, is_once: bool = False) -> bool:
        """Hand over the next records of a pass, if there are any. ``handle`` returns those that are done."""
        bodies = self.stores.bodies
        start, is_over = bodies.retention.checked(name) or (0, 0)
        if is_over:
            return False
        rows: Rows = bodies.places.records_from(start)
        if rows:
            rows = handle(rows)
        if rows or is_once:
            bodies.retention.note_checked(name, rows[-1][0] + 1 if rows else start, int(not rows))
        return bool(rows)

    def _note_earlier(self, rows: Rows) -> Rows:
        """Store what today's format stores with a record. One that staff wrote may be destroyed by now."""
        bodies = self.stores.bodies
        erased = bodies.eraser.erased_among([name for _, name, _ in rows])
        without_secret = erased - bodies.endings.secrets_of(erased).keys()
        hashes_of = cache(bodies.places.hashes_of)
        leaf_of = cache(self.endings.log.leaf_of)
        secrets = {}
        for _, name, entry_id in rows:
            leaf = leaf_of(entry_id) if name in without_secret else None
            if leaf and leaf.header.author in self.endings.authority.grants:
                hashes = hashes_of(entry_id)
                secrets[name] = stand_in_secret(name, hashes[hashes.index(name) ^ 1])
        with self.stores.database.transaction():
            bodies.endings.put(secrets, {})
            bodies.endings.note_erased(sorted(secrets))
            self.endings.note_earlier([record for _, name, _ in rows if (record := bodies.record(name))])
        return rows

    def _note_displaced(self, moved: MovedRecords, rows: Rows) -> Rows:
        """End the moved records that their portfolios lack, as the node itself treats them."""
        logged = self.endings.log.find_each({entry_id for _, _, entry_id in rows})
        entry_ids = moved.in_earlier_eras({name for name, entry in logged.items() if entry.place.era > 1})
        indexes = [index for index, (_, _, entry_id) in enumerate(rows) if entry_id in entry_ids]
        if len(indexes) > MOVED_A_STEP:
            rows = rows[: indexes[MOVED_A_STEP]]
        held = (self.stores.held(name) for _, name, entry_id in rows if entry_id in entry_ids)
        states_of = cache(lambda pseudonym: self.portfolios.states(self.portfolios.of(pseudonym)))
        causes = dict[bytes, Cause]()
        for record in self.endings.getting_endings(list(filter(None, held))):
            states = states_of(record.pseudonym)
            if record.hash not in states.versions:
                causes[record.hash] = "corrected" if states.of(record, RecordState.CORRECTED) else "withdrawn"
        if causes:
            with self.stores.database.transaction():
                self.stores.bodies.endings.put({}, causes)
        return rows
