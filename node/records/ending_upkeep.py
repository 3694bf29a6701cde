"""Keeps the own log's endings and the wallets' status lists in step with what the node knows."""

from collections.abc import Set

from ledger.errors import MissingData
from ledger.records.open_badge import Document
from node.own_log.gate import Action, Gate
from node.records.intake.earlier_records import EarlierRecords
from node.records.intake.endings import Endings
from node.records.sync.all_clear import AllClear
from node.records.sync.missed_endings import MissedEndings
from node.records.wiring import Parts
from node.scheduler import Steps


class EndingUpkeep:
    """Makes up for endings in steps, and withholds the status lists while they may be wrong."""

    def __init__(self, parts: Parts, all_clear: AllClear, gate: Gate) -> None:
        self._parts = parts
        self._all_clear = all_clear
        self._gate = gate
        self._compared_with: Set[bytes] = frozenset()
        """The entries that lacked their contents when the awards were last compared with the log."""

    @property
    def is_urgent(self) -> bool:
        """Whether outsiders may be waiting for this work. This reads no database, so any thread may ask."""
        return self._all_clear.may_be_due or not self._are_awards_compared

    @property
    def _are_awards_compared(self) -> bool:
        is_repaired = self._parts.sequencer.origin.era > 1
        return not is_repaired or self._parts.contents.missing_bodies <= self._compared_with

    @property
    def _endings(self) -> Endings:
        return self._parts.contents.endings(self._parts.sequencer.state.authority)

    def revoke_awards(self) -> Steps[None]:
        """Revoke awards by the endings that came back with the log, without the withdrawals behind them."""
        if not self._are_awards_compared:
            missing = frozenset(self._parts.contents.missing_bodies)
            yield from self._parts.awards.revoke_ended(self._endings)
            self._compared_with = missing

    def log(self, hour: int) -> Steps[None]:
        """Log the endings that the log lacks, and then the all-clear unless that has to wait."""
        parts = self._parts
        earlier = EarlierRecords(parts.stores.database, parts.stores.bodies)
        while True:
            endings = self._endings
            is_busy = endings.catch_up_once(hour) or earlier.complete_next(
                endings, parts.contents.admission()
            )
            missed = MissedEndings(parts.stores, parts.portfolios, endings)
            if not (is_busy or self._all_clear.advance(missed, hour)):
                return
            yield

    def status_list(self, number: int, hour: int, host: str) -> Document:
        """Return `Awards.status_list`; raise `MissingData` while the node may not know of a withdrawal.

        A wallet keeps a list for days. So it gets none, rather than one that is wrong either way.
        """
        is_in_doubt = "lost" in self._all_clear.doubts() or not self._are_awards_compared
        if is_in_doubt or not self._gate.allows(Action.ANSWER):
            raise MissingData("the node cannot tell yet which awards were withdrawn: try again later")
        return self._parts.awards.status_list(number, hour, host)
