"""Remembers which slips are younger than the newest data loss. Their families cannot have lost a change.

The place in the log does not tell, because a lost slip is logged again after the loss. The day does not tell
either, because slips are printed on the day of the loss too. A slip counts as older unless it is noted here.
"""

from collections.abc import Iterable

from ledger.entry import Header
from ledger.records.record import Record
from ledger.records.requests import KEY_KIND, slip_of
from node.records.store.losses import RESENT, Losses

_NEW_SLIP = "new slip"


def note_new_slips(losses: Losses, records: Iterable[Record]) -> None:
    """Note, inside a transaction, that the slips among ``records`` were printed after the newest loss."""
    for record in records:
        if record.kind == KEY_KIND and record.fields.get("made_by") == "agency":
            losses.add_fact(record.pseudonym, _NEW_SLIP, slip_of(record))


def new_slips_in(losses: Losses | None, header: Header, records: Iterable[Record]) -> list[Record]:
    """Return the family keys among an arriving entry's ``records``, if the entry is new work after a loss."""
    keys = [record for record in records if record.kind == KEY_KIND]
    return keys if keys and losses and is_new_entry(losses, header) else []


def is_new_entry(losses: Losses, header: Header) -> bool:
    """Return whether an entry that arrives now is new work: its author has resent all that was lost.

    An entry whose answer was lost comes only after the resending, so its day must fit too.
    """
    loss = losses.newest
    return loss is not None and header.created_day >= loss.day and losses.has_fact(header.author, RESENT)


def is_new_slip(losses: Losses, key: Record) -> bool:
    """Return whether the slip of a family's key is younger than every loss."""
    return losses.has_fact(key.pseudonym, _NEW_SLIP, slip_of(key))
