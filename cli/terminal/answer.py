"""Holds the answer of a command before it is shown: a JSON value, and lines and tables with the same content
for people.

``cli.terminal.output`` prints an answer. The functions that make answers do not know the terminal.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, TypeAlias

from ledger.errors import LedgerError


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
