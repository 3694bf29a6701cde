"""Publishes the heads of all logs on this node, and finds news in the heads that other nodes publish."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ledger.governance.roster import Roster
from ledger.origin import Origin
from node.api.static_files import StaticTree
from node.config import Config
from node.forks.detection import Forks
from node.peers.mirror import Copies, Mirror
from node.protocol.heads import HeadListHistory, HeadRow
from node.store.database import Database
from node.store.log_state import StoredLogs
from node.store.logs import LogStore
from node.witness.witness import Witness


class HeadComparison:
    """The part of `node.agency_node.Node` that compares heads with other nodes."""

    config: Config
    rosters: list[Roster]
    origin: Origin
    head_list: HeadListHistory
    tree: StaticTree
    store: LogStore
    stored: StoredLogs
    copies: Copies
    forks: Forks
    witness: Witness
    _database: Database
    _seen_changes: tuple[int, int, int]

    def logs(self) -> list[Origin]:
        """Return all logs on this node, its own log first."""
        raise NotImplementedError

    def copy_of(self, origin: Origin) -> Mirror | None:
        """Return the local copy of a log that fetched leaves are added to; None if there is none."""
        raise NotImplementedError

    def lacks(self, origin: Origin) -> bool:
        """Return whether a repaired log is not copied here yet, and should be fetched.

        Only agencies in the newest roster count. The number of eras for each agency is limited.
        """
        is_own = origin.agency == self.config.agency
        if origin.agency not in self.rosters[-1].agencies or (is_own and origin.era <= self.origin.era):
            return False
        return self.copies.of(origin) is None and self.copies.is_within_reach(origin)

    def show_head_list(self) -> bool:
        """Update the published list of each log's size and root; return whether it has changed."""
        newest = self.rosters[-1]
        changes = (self._database.changes, self.tree.changes, newest.version)
        if changes == self._seen_changes:
            return False
        self._seen_changes = changes
        return self.head_list.show(
            (newest.version, newest.hash), sorted(self._head_rows(), key=lambda row: row.log)
        )

    def _head_rows(self) -> Iterator[HeadRow]:
        """Yield size, root, certified size and fork state of each stored log, with few queries."""
        certified, cosigned, marks = self.store.certified_sizes(), self.witness.sizes(), self.forks.marks()
        for origin in self.logs():
            name, shown = str(origin), self.tree.published(origin)
            size, root = (0, b"") if shown is None else (shown[1].size, shown[1].root)
            yield HeadRow(
                agency=origin.agency,
                era=origin.era,
                size=size,
                root=root,
                certified_size=min(size, certified.get(name, 0)),
                cosigned_size=cosigned.get(name, 0),
                forks=marks.get(name, 0),
            )

    def news(self, rows: Sequence[HeadRow]) -> list[HeadRow]:
        """Filter another node's list of log sizes and roots: keep the logs of which that node has leaves, a
        history or cosignatures that this node lacks.
        """
        return [row for row in rows if row.size and self._is_news(Origin(self.config.ledger, *row.log), row)]

    def is_ahead(self, row: HeadRow) -> bool:
        """Return whether another node has more leaves of a log than this node, or more certified leaves.

        Reads only the memory, because the function is called each time that pulls are scheduled.
        """
        origin = Origin(self.config.ledger, *row.log)
        mirror, own_row = self.copy_of(origin), self.head_list.row(row.log)
        if mirror is None:
            return self.lacks(origin)
        if self.forks.is_head(origin, row.size, row.root):
            return False
        return row.size > mirror.state.size or own_row is None or row.certified_size > own_row.certified_size

    def _is_news(self, origin: Origin, row: HeadRow) -> bool:
        """Return whether a peer's row shows leaves, a history or a certified size that this node lacks."""
        if origin != self.origin and self.copy_of(origin) is None:
            return self.lacks(origin)
        own_row = self.head_list.row(row.log)
        is_shown = own_row is not None and (own_row.size, own_row.root) == (row.size, row.root)
        if not is_shown and self.stored.holding(origin, row.size, row.root) is None:
            return True
        return own_row is not None and row.certified_size > own_row.certified_size
