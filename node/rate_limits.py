"""Limits the requests of each client and the reads of each log, before any work is done.

The limits stop floods, and do not affect normal use: an auditor can read a tree of a million entries as fast
as this node can send it. A client above a limit is told when to try again (429, Retry-After). Each limit is a
token bucket.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Hashable
from dataclasses import dataclass

KEYS_MAX = 4096
"""Most clients that are remembered. An attacker gets new addresses for nothing, and a bucket takes 200
bytes. The client that asked longest ago is forgotten first."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Rate:
    """The tokens that a bucket gets in a second, and the most tokens that it can hold."""

    per_second: float
    burst: float


ASKER_REQUESTS = Rate(per_second=500.0, burst=10_000.0)
"""Requests of a client. A million entries are 8,000 files. The databases serve some thousand requests a
second, in a single thread."""
ASKER_BYTES = Rate(per_second=16e6, burst=256e6)
"""Bytes that a client sends. A region's lists of a year, sent in a single evening, are some 100 MB."""
STRANGER_BYTES = Rate(per_second=2e6, burst=64e6)
"""Bytes that a network without a known key sends: two thousand single records a second."""
STRANGER_BATCHED = Rate(per_second=200.0, burst=512.0)
"""Submissions in batches from a network without a known key. Each takes up to a millisecond."""
LOG_REQUESTS = Rate(per_second=2_000.0, burst=40_000.0)
"""Reads of a log by all clients together: 88 nodes that fetch the log at once."""


class TokenBuckets:
    """A token bucket for each key, all with the same rate. Times are seconds of a clock that only grows."""

    def __init__(self, rate: Rate) -> None:
        """Begin without buckets. The bucket of a new key starts full."""
        self._rate = rate
        self._left: OrderedDict[Hashable, tuple[float, float]] = OrderedDict()

    def spend(self, key: Hashable, cost: float, now: float) -> float:
        """Take ``cost`` tokens and return 0.0, or take none and return the seconds until there are enough.

        A cost above the size of the bucket counts as a full bucket. Otherwise such a request would be refused
        for ever.
        """
        left, at = self._left.pop(key, (self._rate.burst, now))
        left = min(self._rate.burst, left + max(0.0, now - at) * self._rate.per_second)
        cost = min(cost, self._rate.burst)
        is_enough = left >= cost
        self._left[key] = (left - cost if is_enough else left, now)
        while len(self._left) > KEYS_MAX:
            self._left.popitem(last=False)
        return 0.0 if is_enough else (cost - left) / self._rate.per_second


class Limits:
    """All token buckets of a node."""

    def __init__(self) -> None:
        """Create the token buckets for requests, bytes, batches and reads of each log."""
        self._requests = TokenBuckets(ASKER_REQUESTS)
        self._bytes = TokenBuckets(ASKER_BYTES)
        self._strangers = TokenBuckets(STRANGER_BYTES)
        self._batched = TokenBuckets(STRANGER_BATCHED)
        self._logs = TokenBuckets(LOG_REQUESTS)

    def batch_pause_s(self, network: Hashable, submissions: int, now: float) -> float:
        """Count an unsigned batch against its network's rate limit; return 0.0, or the seconds to wait."""
        return self._batched.spend(network, submissions, now)

    def pause_s(
        self, asker: Hashable, log: Hashable | None, body_bytes: int, now: float, *, is_known: bool = True
    ) -> float:
        """Count a request against the rate limits; return 0.0, or the seconds to wait before a retry.

        ``asker`` is an agency's node, a staff key, or a network without a known key (then ``is_known`` is
        False).
        """
        pause = self._requests.spend(asker, 1, now)
        if not pause and body_bytes:
            pause = (self._bytes if is_known else self._strangers).spend(asker, body_bytes, now)
        if not pause and log is not None:
            pause = self._logs.spend(log, 1, now)
        return pause
