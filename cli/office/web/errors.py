"""Describes errors on a page, with advice for the user. No page tells the user to type a command."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from cli.office.web.answers import Page, page
from cli.terminal.output import text_of
from cli.wording.advice import advice_for_code, advice_for_error, worded
from ledger.errors import LedgerError
from pledger.base.failures import Unforeseen
from pledger.errors import PROBLEMATIC, CellProblem, DamagedWorkspace
from pledger.i18n import say, translated
from pledger.protocol.messages import ProblemAnswer, Unreachable


@dataclass(frozen=True, slots=True, kw_only=True)
class ErrorMessage:
    """An error for a page: a text and advice."""

    text: str
    todo: str = ""
    problems: tuple[CellProblem, ...] = ()
    """The errors in a list, each with row and column."""
    is_damage: bool = False
    """Whether the workspace is damaged, so that the page offers to restore a backup."""


def describe_error(error: BaseException) -> ErrorMessage:
    """Return the text and the advice for an error."""
    if not isinstance(error, LedgerError | OSError):
        error = Unforeseen(error)
    advice = advice_for_error(error)
    todo = translated(advice.page_todo)
    if isinstance(error, DamagedWorkspace):
        return ErrorMessage(text=say("The file {path} is damaged.", error.path), todo=todo, is_damage=True)
    problems = error.problems if isinstance(error, PROBLEMATIC) else ()
    codes = [error.problem.code] if isinstance(error, ProblemAnswer) else [found.code for found in problems]
    if "author.late" in codes:  # the table's advice promises to send a list, but there may be none
        text = translated(advice_for_code("author.late").page_text)
        return ErrorMessage(text=text, todo=say("Ask the registrar to renew your rights."))
    text = translated(advice.page_text) or text_of(error)
    return ErrorMessage(text=text, todo=todo, problems=tuple(map(worded, problems)))


def page_about(error: BaseException, **values: Any) -> Page:
    """Return the error page for an exception, with HTTP status 503 if the node caused it, else 422."""
    status = 503 if isinstance(error, ProblemAnswer | Unreachable) else 422
    return page("error.html", error=describe_error(error), **values, status=status)
