"""Finds the open objections at a school, without decrypting each objector's portfolio every minute.

All objections at a school share a lookup name, so the search begins with the objections and not with the
school's records. Only the whole portfolio says whether an objection is open. That result is cached until a
record of the pupil is added or destroyed. The cache has only hashes.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from ledger.records.portfolio import is_plain
from ledger.records.record import Record
from ledger.records.wishes import open_objections
from node.records.access.read import RecordAccess
from node.records.intake.admission import OBJECTIONS_ALIAS

PUPILS_MAX = 65_536
"""Most pupils in the cache, some 500 bytes each."""


class Dispute(NamedTuple):
    """A live record and the open objection to this version or an earlier version."""

    record: Record
    objection: Record

    @property
    def target(self) -> bytes:
        """Hash of the record that the objection names."""
        return bytes.fromhex(self.objection.fields["target"])


class _Cached(NamedTuple):
    version: object
    objection_of: dict[bytes, bytes]


class Disputes:
    """Lists the disputes at schools."""

    def __init__(self) -> None:
        """Begin with an empty cache."""
        self._cache: dict[bytes, _Cached] = {}

    def at_schools(self, access: RecordAccess, prefixes: Iterable[bytes]) -> Iterator[Dispute]:
        """Yield the open disputes at the schools with these prefixes (hashes of the schools' codes)."""
        for alias in (OBJECTIONS_ALIAS + prefix.hex() for prefix in prefixes):
            objections = access.all_found_by(alias)
            by_hash = {objection.hash: objection for objection in objections}
            for pseudonym in {objection.pseudonym for objection in objections}:
                for record_hash, objection_hash in self._open_objections(access, pseudonym).items():
                    # An objection to a waiting record is not the school's.
                    if record := access.held(record_hash):
                        yield Dispute(record, by_hash[objection_hash])

    def _open_objections(self, access: RecordAccess, pseudonym: bytes) -> dict[bytes, bytes]:
        """Map the hash of each disputed record of a pupil to the hash of the objection."""
        tag = access.data_keys.pseudonym_tag(pseudonym)
        moved = access.contents.moved
        waiting = [record.hash for record in access.journal.pending_of(pseudonym) if not is_plain(record)]
        # In a repaired log, the same events as for the summaries change which stored records count.
        history = None if moved is None else (moved.revision(), access.bodies.summaries.forgotten)
        version = (access.bodies.portfolios.version_of(tag), waiting, history)
        if tag not in self._cache or self._cache[tag].version != version:
            if len(self._cache) >= PUPILS_MAX:
                self._cache.clear()
            found = open_objections(access.portfolio(pseudonym))
            self._cache[tag] = _Cached(version, {name: objection.hash for name, objection in found.items()})
        return self._cache[tag].objection_of
