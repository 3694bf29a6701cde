"""Stores what a node that has lost data needs again, and how far the resending has come.

`pledger.workspace.sync.resend` and `pledger.workspace.sync.lasting_links` resend it.
"""

from dataclasses import dataclass

from pledger.protocol.resend import LossReport, StaffRequest
from pledger.workspace.store.encrypted import Backup, SealedTable, SealedValue

LOSS_REPORT = SealedValue("loss_report", LossReport, Backup.WITH_RECORDS)
"""The node's last answer on whether it has lost data."""

REQUESTS = SealedTable("staff_requests", bytes, StaffRequest, Backup.WITH_RECORDS)
"""The requests for families that this key has signed or confirmed, by the id of the request or confirmation.
"""
UNRECORDED_PUPILS = SealedTable("unrecorded_pupils", bytes, tuple[bytes, ...], Backup.WITH_RECORDS)
"""For each data loss of the node, by its id: the pupils whose families' requests could not be recorded again.
"""
UNRECORDED_ON = SealedValue("unrecorded_on", int, Backup.WITH_RECORDS)
"""The day (since 1970) on which pupils were last added to `UNRECORDED_PUPILS`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SoughtCopies:
    """The colleagues' entries that were looked for in the log since a loss."""

    loss: bytes = b""
    sought: frozenset[bytes] = frozenset()
    refused: frozenset[bytes] = frozenset()
    """Those that the log has lost, and has not taken again."""


SOUGHT_COPIES = SealedValue("sought_copies", SoughtCopies, Backup.WITH_RECORDS)

UNSENT_LINKS = SealedValue("unsent_links", dict[bytes, frozenset[bytes]], Backup.WITH_RECORDS)
"""The last data loss after which the links were sent, and the people whose links could not be sent yet."""
