"""Answers questions about single entries of any log that this node holds, from its indexes.

Like the static files, an excerpt shows a main branch only up to its published checkpoint.
"""

from collections.abc import Iterator, Mapping, Sequence, Set
from dataclasses import replace

from ledger.entry import Entry
from ledger.errors import MissingData
from ledger.excerpt.cut import NOTHING, agency_with, cut_excerpt
from ledger.excerpt.form import Excerpt, Question, format_message, parse_question
from ledger.forks.fork_choice import ForkChoice
from ledger.log.chain import ChainState
from ledger.log.layout import PieceKind
from ledger.log.leaf import parse_leaf
from ledger.tlog.note import Note, parse_note
from node.logs.all_logs import AllLogs
from node.own_log.gate import Action
from node.own_log.own_log import OwnLog
from node.store.log_state import BranchPrefix, StoredBranch
from node.store.log_stores import LogStores
from node.store.logs import MAIN


class Excerpts:
    """The logs of a node, as `ledger.excerpt.cut.HeldLogs`."""

    def __init__(self, stores: LogStores, all_logs: AllLogs, own: OwnLog) -> None:
        self._stores = stores
        self._all_logs = all_logs
        self._own = own

    def answer(self, body: bytes) -> bytes:
        """Return the excerpt for an encoded question; raise `Malformed` for any other body."""
        return format_message(self.cut(parse_question(body)))

    def cut(self, question: Question) -> Excerpt:
        """Return the excerpt for a question; `NOTHING` if this node does not hold the log.

        Raise `MissingData` for a question about the endings of the own log, while that log may be behind.
        """
        agencies = dict.fromkeys(origin.agency for origin in self._all_logs.logs())
        agency = question.agency
        if question.entries and not agency:
            agency = agency_with(self, agencies, question.entries[0]) or ""
        is_testimony = question.asks_for_endings and agency == self._own.origin.agency
        # FORMAT 14.4: stops a restored node from denying an ending that it has lost.
        if is_testimony and (hold := self._own.gate.why_not(Action.TESTIFY)):
            raise MissingData(
                "this node cannot tell yet whether a record was withdrawn: {reason}", hold.reason
            )
        return cut_excerpt(self, agency, question) if agency in agencies else NOTHING

    def fork_choice(self, agency: str) -> ForkChoice[StoredBranch]:
        """Return the fork choice that a reader of the published files would find."""
        branches = self._all_logs.published_branches(agency)
        return self._stores.histories.fork_choice_among(agency, branches, self._state_at)

    def certificates(self, branch: StoredBranch) -> tuple[Note | None, Mapping[int, Note]]:
        """Return a branch's newest certified checkpoint, and its transitions."""
        newest = self._stores.leaves.certified_checkpoint(str(branch.origin), branch.name)
        stored = self._all_logs.certification.transitions(str(branch.origin), branch.name)
        transitions = {version: parse_note(raw) for version, raw in stored.items()}
        return None if newest is None else parse_note(newest), transitions

    def card_entries(self, hashes: Set[bytes]) -> Iterator[Entry]:
        """Yield the entries with these cards."""
        places = {
            (placed.hash, placed.author): (placed.card.origin, placed.place.index, branch)
            for branch, placed in self._all_logs.certification.cards_with_branches()
            if placed.hash in hashes
        }
        for place in places.values():
            yield parse_leaf(self._stores.leaves.leaf(*place)).entry

    def pieces(self, branch: StoredBranch, kind: PieceKind) -> Sequence[bytes]:
        """Return the evidence, or the unexplained checkpoints, of a branch's era."""
        return self._all_logs.published.pieces(branch.origin, kind)

    def _state_at(self, branch: StoredBranch, size: int) -> ChainState:
        """Return a state with at least the rights below ``size``, without reading all grants again."""
        in_memory = self._all_logs.states().get(str(branch.origin))
        if in_memory is not None and branch.name == MAIN and size == branch.head.size:
            return in_memory
        histories = self._stores.histories
        authority = histories.authority(BranchPrefix(branch.origin, branch.name, size))
        return replace(histories.empty(branch.origin), authority=authority)
