"""Remembers which records of others staff have looked up at a node. The records are not kept."""

from dataclasses import dataclass

from pledger.workspace.store.encrypted import Backup, SealedTable, SealedValue


@dataclass(frozen=True, slots=True, kw_only=True)
class AnsweredQuery:
    """A note that staff on this computer have viewed records that a family shared from another agency."""

    agency: str
    """The agency whose node has shown the records."""
    share: str
    """The identifier of the share in hex: `share_of` the number."""
    ending: str
    """The last digits of the number."""
    day: str
    """The day of the query (ISO)."""
    ended: str = ""
    """The day on which the family ended the sharing; an empty text until the day is known."""
    checked: str = ""
    """The last day (ISO) on which the node was asked about the end, and answered."""


QUERIES = SealedValue("queries", list[AnsweredQuery], Backup.AT_ONCE)
"""The queries for shared records, except those whose notes staff reported as destroyed."""

LISTED = SealedTable("listed_records", bytes, bytes, Backup.WITH_RECORDS)
"""Record hash to entry id, for other people's records that ``pledger portfolio`` has listed. That
command prints short ids, and the node finds a record only by its whole hash."""
