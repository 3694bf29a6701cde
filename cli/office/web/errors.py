"""Describes errors on a page, with advice for the user. No page tells the user to type a command."""

from __future__ import annotations

from dataclasses import replace

from cli.office.web.responses import BackToForm, ErrorMessage
from cli.terminal.output import text_of
from cli.wording.advice import CALL_THE_OPERATOR, advice_for_code, advice_for_error, worded
from ledger.errors import LedgerError
from pledger.base.failures import Unforeseen
from pledger.errors import PROBLEMATIC, CellProblem, DamagedWorkspace
from pledger.i18n import say, translated, translated_under
from pledger.protocol.messages import ProblemAnswer, Unreachable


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
    if isinstance(error, ProblemAnswer):
        text = translated(advice_for_code(error.problem.code).page_text) or text
        if error.problem.code == "node.store":
            todo = say(CALL_THE_OPERATOR)
    return ErrorMessage(text=text, todo=todo, problems=tuple(map(for_page, problems)))


def for_page(problem: CellProblem) -> CellProblem:
    """Return a copy of a problem with its text for a page. The node's reasons lose the code of their rule."""
    reason = translated(advice_for_code(problem.code).page_text)
    if reason or problem.pseudonym:
        return replace(problem, text=reason or translated_under(problem.code, problem.text))
    return worded(problem)


def page_about(error: BaseException) -> BackToForm:
    """Return to the form after an exception, with HTTP status 503 if the node caused it, else 422."""
    status = 503 if isinstance(error, ProblemAnswer | Unreachable) else 422
    return BackToForm(error=describe_error(error), status=status)


def refuse(text: str, *more: str) -> BackToForm:
    """Return to the form with the reasons why nothing was done."""
    problems = tuple(CellProblem(file="", text=reason) for reason in more)
    return BackToForm(error=ErrorMessage(text=text, problems=problems), status=422)
