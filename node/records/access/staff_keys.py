"""Looks up staff keys and their grants in the own log."""

from collections.abc import Callable, Container, Iterable

from ledger.days import HOURS_A_DAY
from ledger.errors import Violation
from ledger.governance.authorization import EARLY_DAYS, Author, PlacedGrant, judge_author, valid_grants
from ledger.governance.public_records import parse_scope
from ledger.records.rights import (
    school_prefix,
)
from node.own_log.sequencer import Sequencer
from node.records.intake.record_contents import BANNED, RecordContents
from node.records.store.record_stores import RecordStores


class StaffKeys:
    """Says whether a key has rights now, and which keys a school has had."""

    def __init__(
        self,
        stores: RecordStores,
        sequencer: Sequencer,
        contents: RecordContents,
        has_left: Callable[[], bool],
    ) -> None:
        self._has_left = has_left
        self._stores = stores
        self._sequencer = sequencer
        self._contents = contents

    def judge_key(self, key: bytes, day: int) -> Author | Violation:
        """Return the author with this key, or the violation if the log or a ban denies its rights."""
        state = self._sequencer.state
        author = judge_author(state.authority, key, day=day, index=state.size)
        if self._has_left() and key not in state.authority.revoked:
            grants = (placed.grant for placed in valid_grants(state.authority, key))
            since = self.counting_since(day)
            if kept := tuple(
                one for one in grants if one.valid_from - EARLY_DAYS <= day and since <= one.valid_until
            ):
                author = Author(key=key, key_role="staff", grants=kept)
        return BANNED if isinstance(author, Author) and self._contents.is_banned(key) else author

    def counting_since(self, day: int) -> int:
        """Return the earliest day on which a grant may have ended, and still count on ``day``.

        Nobody can renew a grant in a closed log, so none ends after the log's last leaf.
        """
        return min(day, self._sequencer.state.hour // HOURS_A_DAY) if self._has_left() else day

    def keys_at(self, units: Iterable[str]) -> list[bytes]:
        """Return the keys that were ever granted at these schools or issuers, the oldest first."""
        return self._stores.grants.keys_at(map(school_prefix, units), self._sequencer.state.authority)

    def grants_at(self, key: bytes, units: Container[str]) -> list[tuple[PlacedGrant, bytes]]:
        """Return all grants that a key ever had at these schools or issuers, with their decrypted rights."""
        return [
            (placed, opening)
            for placed in self._sequencer.state.authority.grants.get(key, ())
            if (opening := self._stores.bodies.scopes.opening(placed.grant.scope))
            and parse_scope(opening).unit in units
        ]
