"""Remembers for each author which entries have lost records lately.

The erasure journal (`node.record_store.erasures`) has the records of all schools in one list. It is read here
once, so that no office has to read what other schools have erased.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Set

from ledger.log.leaf import Leaf
from node.record_store.erasures import ErasureJournal, JournalPosition

NEW_BYTES_MAX = 256 * 1024
"""Most of the journal that is read at a time, some 2,700 records. Anything before that is forgotten."""
KEPT_BYTES_MAX = 64 * 1024 * 1024
"""Most of the journal that is remembered, some 700,000 records."""


class ErasedEntries:
    """The entries of the records that the journal lists from the offset `start` on."""

    def __init__(self) -> None:
        self.start = 0
        self._end: JournalPosition | None = None
        self._by_author: dict[bytes, dict[bytes, int]] = {}

    def follow(
        self, journal: ErasureJournal, leaves_of: Callable[[Set[bytes]], Mapping[bytes, Leaf | None]]
    ) -> None:
        """Read the new lines of the journal. ``leaves_of`` finds the entries of records."""
        end, size = self._end, journal.size
        if (
            end is None
            or journal.position_at(end.position) != end
            or size - end.position > NEW_BYTES_MAX
            or size - self.start > KEPT_BYTES_MAX
        ):
            self.start, self._by_author = max(0, size - NEW_BYTES_MAX), {}
            end = self._end = journal.position_at(self.start)
        if end.position < size:
            erased = journal.since(end)
            for leaf in filter(None, leaves_of({*erased.records, *erased.misfiled}).values()):
                self._by_author.setdefault(leaf.header.author, {})[leaf.header.entry_id] = size
            self._end = erased.end

    def of(self, authors: Iterable[bytes]) -> dict[bytes, int]:
        """Map the ids of these authors' entries to an offset before which their last erasure is listed."""
        return {name: offset for key in authors for name, offset in self._by_author.get(key, {}).items()}
