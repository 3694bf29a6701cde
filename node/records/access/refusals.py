"""Finds the refused records that `node.records.access.refusal_notes` remembers.

A dry run counts like an entry, because a workspace signs nothing that the dry run has refused.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from ledger.errors import Violation
from ledger.governance.authorization import Author
from ledger.records.record import Record
from ledger.records.rights import is_person
from ledger.records.state import RecordState
from node.records.access.read import RecordAccess
from node.records.access.refusal_notes import MARK_KIND
from node.records.intake.admission import STAYED_ALIAS


def is_noteworthy(breach: Violation) -> bool:
    """Return whether `note_refusals` may note a record that is refused for this reason."""
    return breach.rule.name == "record.erased" or bool(breach.is_equal)


def note_refusals(
    access: RecordAccess, author: Author, refused: Iterable[tuple[Record, Sequence[Violation]]]
) -> None:
    """Note durably the marks that only a request to erase keeps out, and the withheld results sent again."""
    marks = dict[bytes, list[Record]]()
    repeated = dict[bytes, set[bytes | None]]()
    for record, breaches in refused:
        if len(breaches) != 1 or not is_noteworthy(breaches[0]) or record.supersedes is not None:
            continue
        if breaches[0].is_equal and record.issuer is not None:
            repeated.setdefault(record.pseudonym, set()).add(breaches[0].existing)
        elif not breaches[0].is_equal and record.kind == MARK_KIND and _is_countable(access, record):
            marks.setdefault(record.pseudonym, []).append(record)
    results = _withheld_in_error(access, author, repeated) if repeated else []
    if not (marks or results):
        return
    notes = access.refusal_notes
    with access.database.transaction(is_visit=True):
        for pseudonym, of_pupil in marks.items():
            notes.add_marks(pseudonym, of_pupil, access.log_end)
        for result in results:
            notes.add_repeated(result)


def _is_countable(access: RecordAccess, mark: Record) -> bool:
    """Return False for an examination result that a leaving might withhold: a count would tell of it."""
    record_schema = access.contents.record_schema
    return mark.issuer is None or not access.admission().summary(mark.pseudonym, record_schema).left_on


def _withheld_in_error(
    access: RecordAccess, author: Author, repeated: dict[bytes, set[bytes | None]]
) -> list[Record]:
    """Return those of each pupil's ``repeated`` results that only a withdrawn leaving hides.

    A feed does not count, because it repeats its whole list unasked.
    """
    admission = access.admission()
    if not any(map(is_person, admission.scopes_of(author))):
        return []
    pupils = {STAYED_ALIAS + pseudonym.hex(): pseudonym for pseudonym in repeated}
    portfolios = (access.portfolio(pupils[alias]) for alias in admission.known_among(list(pupils)))
    return [
        result
        for portfolio in portfolios
        if not portfolio.left_on
        for result in access.states(portfolio).having(RecordState.AFTER_LEAVING)
        if result.hash in repeated[result.pseudonym]
    ]
