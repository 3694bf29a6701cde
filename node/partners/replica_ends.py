"""Compares the end of a replica with a database. That needs no root key."""

from dataclasses import dataclass

from node.partners import segments
from node.partners.segments import Header, Imprint
from node.store.database import Database
from node.store.rollback_guard import lacks_decision


@dataclass(frozen=True, slots=True, kw_only=True)
class ReplicaEnd:
    """The last segment with which an agency's copy of a replica can be restored."""

    agency: str
    header: Header
    imprint: Imprint

    def is_missing_in(self, log: Database) -> bool:
        """Return whether the copy has a decision that a log's database lacks."""
        return lacks_decision(log, self.header.decisions, self.imprint.stamp_id)


def parse_end(agency: str, head: Header, segment: bytes) -> ReplicaEnd | None:
    """Return the end of the copy with this verified ``head``; None if ``segment`` is not that end."""
    header = segments.intact_header(segment, head.generation, head.restorable)
    if header is None or (header.era, header.node_key) != (head.era, head.node_key):
        return None
    imprint, _ = segments.split_body(segments.body_of(segment))
    return ReplicaEnd(agency=agency, header=header, imprint=imprint)
