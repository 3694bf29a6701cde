"""Holds the answer of a command before it is shown: a JSON value, and lines and tables with the same content
for people.

``cli.terminal.output`` prints an answer, and a page of the office draws it. The functions that make answers
know neither the terminal nor pages.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import asdict, dataclass
from typing import Any, TypeAlias

from ledger.errors import LedgerError
from pledger.errors import CellProblem, ListRefused
from pledger.i18n import translated


@dataclass(frozen=True, slots=True, kw_only=True)
class Table:
    """Rows below column names, with a title above."""

    columns: Sequence[str]
    rows: Sequence[Sequence[object]]
    title: str = ""


Part: TypeAlias = str | Table
"""A line of text, or a table."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Answer:
    """The result of a command, and the errors that stopped the whole command or a part."""

    value: dict[str, Any]
    parts: tuple[Part, ...]
    errors: tuple[LedgerError, ...]

    @property
    def is_refused(self) -> bool:
        """Whether the errors include a refused list of records, so that a person must correct something."""
        return any(isinstance(error, ListRefused) for error in self.errors)


def cell_problem(problem: CellProblem) -> dict[str, Any]:
    """Return a problem in an imported list (place, value, translated message) as a JSON value."""
    return asdict(problem) | {"text": translated(problem.text)}
