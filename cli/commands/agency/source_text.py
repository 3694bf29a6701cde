"""Words the sources from which a node can be restored: how far each goes, and what is wrong with it."""

import datetime
from collections.abc import Sequence

from node.admin.backups.backup import made_s_of
from node.admin.repair.offers import Offer, Offers
from node.admin.repair.sources import HeldCopies, LocalSource, Sources
from node.store.extent import Extent


def time_text(seconds: int) -> str:
    """Return a time since 1970 as date and minute in UTC."""
    return datetime.datetime.fromtimestamp(seconds, datetime.UTC).strftime("%Y-%m-%d %H:%M")


def offer_lines(offers: Offers, without: Sequence[str]) -> list[str]:
    """List all replicas, the agencies that have not answered, and the partners ``without`` a replica."""
    return [
        *(_offer_line(number, offer) for number, offer in enumerate(offers.replicas, 1)),
        *(f"{name} may have a newer replica, but did not say: {why}" for name, why in offers.silent.items()),
        *(f"{name} has no replica" for name in without),
    ]


def _offer_line(number: int, offer: Offer) -> str:
    head = offer.head
    holders = []
    for copy in offer.copies:
        lacking = head.number - copy.head.number
        note = f" (lacks the last {lacking} of {head.number} segments)" if lacking > 0 else ""
        holders.append(f"{copy.source.agency}{note}")
    made = time_text(head.time_ms // 1000)
    return f"replica {number}: era {head.era}, up to {made} UTC, at {', '.join(holders)}"


def extent_text(extent: Extent | None) -> str:
    """Return the end of a line about a source. A replica may have no count of entries."""
    if extent is None:
        return ""
    entries = f", entries: {extent.entries}" if extent.entries > 0 else ""
    return f"; era {extent.era}{entries}, last decision: {extent.decisions}"


def replica_line(replicas: HeldCopies) -> str:
    """Say who has the newest replica, and how far it goes."""
    if (head := replicas.newest) is None:
        return "the replica: no agency has shown one"
    made = time_text(head.time_ms // 1000)
    return f"the replica: at {', '.join(replicas.holders)}, up to {made} UTC{extent_text(head.extent)}"


def source_lines(sources: Sources | None) -> list[str]:
    """Say how far each source goes, and which is the newest."""
    if sources is None:
        return []
    backup = "the last backup: none is known here. If you have a newer one, name it"
    if note := sources.backup_note:
        which = "the last backup"
        if sources.damaged_backup:
            which = f"{sources.damaged_backup} is damaged; the last good backup"
        backup = _local_line(f"{which}: {note.file}, of {time_text(made_s_of(note))} UTC", sources.backup)
    lines = {
        "database": _local_line("the node's own database", sources.database),
        "backup": backup,
        "replica": replica_line(sources.replicas),
    }
    taken = sources.newest if sources.newest != "replica" or sources.replicas.newest else None
    return [f"{line} (the newest)" if name == taken else line for name, line in lines.items()]


def _local_line(name: str, source: LocalSource) -> str:
    problem = f"; cannot be taken: {source.problem}" if source.problem else ""
    return f"{name}{extent_text(source.extent)}{problem}"


def silent_lines(replicas: HeldCopies) -> list[str]:
    """Name the agencies that could not be compared with."""
    return [f"{name} may have a newer replica, but did not say" for name in replicas.silent]


def fault_lines(offers: Offers) -> list[str]:
    """Name each agency that has shown or sent something false."""
    return [f"the copy at {name} is not sound: {why}" for name, why in sorted(offers.faults.items())]
