"""Judges records whose entries an opening has moved or rejected.

A record was made at its *first place*: in a branch that the author saw, and that is closed now. At the new
place, other records may stand before. If a record breaks a rule only because of the move, nobody is at fault:
the record is **displaced**. A displaced record is shown, but is not live (`judge_moved`). Records that stop
or limit something can take effect even if they are displaced or their entry was rejected (`_stop`).
"""

from __future__ import annotations

from dataclasses import dataclass, replace

from ledger.records.portfolio import Portfolio, RecordAuthor, add, judge
from ledger.records.record import Record
from ledger.records.record_types import is_withdrawal
from ledger.records.requests import KEY_KIND
from ledger.records.rights import hands_over
from ledger.rules import Violation, violation
from ledger.sentence import Sentence

_STOPS = ("consent_withdrawal", "restriction", "objection", "request")
"""Kinds of records that end or limit the use of other records."""


@dataclass(frozen=True, slots=True, kw_only=True)
class FirstPlace:
    """The first place of a record: the pupil's earlier records there, the author, and the day."""

    portfolio: Portfolio
    author: RecordAuthor
    day: int


def judge_moved(
    portfolio: Portfolio, record: Record, author: RecordAuthor, *, day: int, first: FirstPlace
) -> list[Violation]:
    """Return the rules that a moved record breaks after the records of ``portfolio``.

    If the record was valid at the ``first`` place, each breach becomes ``record.displaced``, and nobody is at
    fault. For example, another branch has recorded the same fact, or corrected the same record. If the record
    was invalid at the first place too, the author is at fault, as always. A rule that the record broke only
    at the first place does not count any more. ``author`` and ``day`` belong to the moved leaf.
    """
    violations = judge(portfolio, record, author, day=day)
    if not violations or judge(first.portfolio, record, first.author, day=first.day):
        return violations
    return [_displaced(breach) for breach in violations]


def add_moved(portfolio: Portfolio, record: Record, found: list[Violation]) -> Portfolio:
    """Return the portfolio after a moved record; ``found`` is the result of `judge_moved`."""
    if not found:
        return add(portfolio, record)
    return _stop(portfolio, record) if is_displaced(found) else portfolio


def add_rejected(portfolio: Portfolio, record: Record, first: FirstPlace) -> Portfolio:
    """Return the portfolio after a record whose entry was rejected.

    Call this function when the entry's turn comes in the order in which the opening's lists were judged.
    """
    stood = not judge(first.portfolio, record, first.author, day=first.day)
    return _stop(portfolio, record) if stood else portfolio


def is_displaced(found: list[Violation]) -> bool:
    """Return whether all breaches come from the move alone, so that nobody is at fault."""
    return bool(found) and all(breach.rule.name == "record.displaced" for breach in found)


def _displaced(breach: Violation) -> Violation:
    """Return the violation ``record.displaced`` for a rule that the record breaks at the new place."""
    text = Sentence("stood at its first place, and only by the move: {value}", breach)
    return replace(
        violation("record.displaced", text, record=breach.record),
        existing=breach.existing,
        is_equal=breach.is_equal,
    )


def _stop(portfolio: Portfolio, record: Record) -> Portfolio:
    """Return the portfolio after a record that is displaced, or whose entry was rejected.

    Records that stop or limit something take effect nevertheless: the withdrawal of a record or a consent, a
    restriction, an objection, and a family's request to erase. A family that told the agency to stop need not
    repeat that because of the agency's fork. But nothing becomes less strict: the withdrawal or correction of
    a restriction has no effect here.

    A slip that a family opened stays opened, because otherwise the printed key would be valid again. A slip
    that staff ended stays ended, even if the family chose new digits on the other branch. The slips of the
    guardians stay ended once the pupil has a slip as an adult.
    """
    if is_withdrawal(record.fields):
        after = portfolio.ended.get(record.supersedes or b"")
        while record.kind == KEY_KIND and after is not None and after[1].fields.get("made_by") == "family":
            record = record._replace(supersedes=after[1].hash)  # the slip got another key with its new digits
            after = portfolio.ended.get(after[1].hash)
        old = portfolio.live.get(record.supersedes) if record.supersedes else None
        is_stop = old is not None and old.kind == record.kind and record.kind not in _STOPS
        return add(portfolio, record) if is_stop else portfolio
    if record.kind == KEY_KIND and record.request is not None:
        is_stop = record.supersedes in portfolio.live or hands_over(record)
        return add(portfolio, record) if is_stop and record.hash not in portfolio.live else portfolio
    is_new = record.supersedes is None and record.hash not in portfolio.live
    return add(portfolio, record) if record.kind in _STOPS and is_new else portfolio
