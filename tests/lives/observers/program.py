"""Uses records through ``import pledger``, at the clerk's computer."""

from collections.abc import Callable
from functools import cache

from pledger import LedgerError
from tests.lives.observers.way import NO, Outcome, Way, allowed, listed
from tests.lives.school import DIPLOMA, School, Signed


def _refusable(attempt: Callable[[Signed], Outcome]) -> Callable[[Signed], Outcome]:
    """Count the errors that the API documents as a refusal. Any other exception is an internal error."""

    def guarded(record: Signed) -> Outcome:
        try:
            return attempt(record)
        except LedgerError:
            return NO

    return guarded


class Program:
    """Reads each portfolio only once, so a new moment needs a new observer."""

    def __init__(self, school: School) -> None:
        self._school = school
        self._workspace = school.program()
        self._portfolio = cache(self._workspace.portfolio)

    def ways(self) -> list[Way]:
        return [
            Way("read", "Workspace.portfolio", _refusable(self._in_portfolio), knows_clubs=True),
            Way("show", "Workspace.prove", _refusable(self._prove)),
            Way("show", "Workspace.certificates", _refusable(self._certificate), kinds=[DIPLOMA]),
            Way("renew", "Workspace.correct without fields", _refusable(self._renew), kinds=[DIPLOMA]),
            Way("correct", "Workspace.correct", _refusable(self._correct)),
            Way("withdraw", "Workspace.withdraw", _refusable(self._withdraw)),
        ]

    def _in_portfolio(self, record: Signed) -> Outcome:
        return listed(
            next(
                (row.flags for row in self._portfolio(record.pupil) if row.id == record.id),
                None,
            )
        )

    def _prove(self, record: Signed) -> Outcome:
        path = self._school.new_path(".json")
        self._workspace.prove(record.id, path)
        return allowed(path.exists())

    def _certificate(self, record: Signed) -> Outcome:
        [row] = self._workspace.certificates(record.id)
        return allowed(row.link and row.record_id == record.id)

    def _renew(self, record: Signed) -> Outcome:
        return allowed(self._workspace.correct(record.id, {}, reason="entered_in_error").records)

    def _correct(self, record: Signed) -> Outcome:
        fields = {record.result_field: record.next_result}
        return allowed(self._workspace.correct(record.id, fields, reason="key_stolen").records)

    def _withdraw(self, record: Signed) -> Outcome:
        return allowed(self._workspace.withdraw(record.id, reason="decision_changed").records)
