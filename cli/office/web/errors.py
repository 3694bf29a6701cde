"""Describes errors on a page, with advice for the user. No page tells the user to type a command."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import Any

from cli.office.web.answers import Page, page
from cli.terminal.advice import worded
from cli.terminal.output import text_of
from ledger.errors import Conflict, LedgerError, StoreError, WrongPassphrase
from ledger.sentence import Sentence
from pledger.errors import PROBLEMATIC, Busy, CellProblem, DamagedWorkspace, OtherWorkspace, Undone
from pledger.i18n import say
from pledger.protocol.messages import OtherAnswer, ProblemAnswer, Unreachable, WrongCertificate

_TODO: tuple[tuple[type[BaseException], Sentence], ...] = (
    (
        OtherAnswer,
        Sentence(
            "The answer did not come from the agency's server. If this network asks you to log in, do that "
            "in another tab, then try again. Signed lists are kept, and will be sent automatically."
        ),
    ),
    (
        WrongCertificate,
        Sentence(
            "Show this message to the agency's operator. Signed lists are kept, and will be sent "
            "automatically."
        ),
    ),
    (Unreachable, Sentence("Signed lists are kept, and will be sent when the server answers.")),
    (
        OtherWorkspace,
        Sentence(
            "On the other computer open Settings, Colleagues, and save a file for your other computer. Load "
            "it here on the same page, and work on this computer only. If there is no other computer, call "
            "the registrar."
        ),
    ),
    (WrongPassphrase, Sentence("Check capital letters and the keyboard language.")),
    (Busy, Sentence("Wait a moment, then try again.")),
    (Conflict, Sentence("Wait a moment, then try again.")),
    (StoreError, Sentence("Free some space or have the disk looked at, then try again. Nothing was lost.")),
)
"""Advice by class of error, for errors whose text has no advice. The first class that fits counts."""


_SAID: tuple[tuple[type[BaseException], Sentence], ...] = (
    (
        OtherWorkspace,
        Sentence(
            "Your key was used on another computer too, or in an older copy of this folder. Pupils who were "
            "enrolled there would be entered twice, so nothing was signed or sent."
        ),
    ),
    (WrongPassphrase, Sentence("The passphrase is wrong.")),
    (Undone, Sentence("This computer is not connected to the agency's server yet.")),
)
"""Texts by class of error. They replace an error's own text, which names a command."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Trouble:
    """An error for a page: a text and advice."""

    text: str
    todo: str = ""
    problems: tuple[CellProblem, ...] = ()
    """The errors in a list, each with row and column."""
    is_damage: bool = False
    """Whether the page has to lead to the backups."""


def trouble_of(error: BaseException) -> Trouble:
    """Return the text and the advice for an error."""
    if isinstance(error, DamagedWorkspace):
        return Trouble(
            text=say("The file {path} is damaged.", error.path),
            todo=say("Put your newest backup back, or take names and records from a colleague."),
            is_damage=True,
        )
    todo = next((say(text) for kind, text in _TODO if isinstance(error, kind)), "")
    problems = error.problems if isinstance(error, PROBLEMATIC) else ()
    codes = [error.problem.code] if isinstance(error, ProblemAnswer) else [found.code for found in problems]
    if "author.late" in codes:
        return Trouble(text=say("Your rights have ended."), todo=say("Ask the registrar to renew them."))
    if isinstance(error, LedgerError | OSError):
        text = next((say(words) for kind, words in _SAID if isinstance(error, kind)), "") or text_of(error)
        return Trouble(text=text, todo=todo, problems=tuple(map(worded, problems)))
    trace = error.__traceback__
    while trace is not None and trace.tb_next is not None:
        trace = trace.tb_next
    where = f"{Path(trace.tb_frame.f_code.co_filename).name}:{trace.tb_lineno}" if trace else ""
    return Trouble(
        text=say("The program has failed ({error}, {where})", type(error).__name__, where),
        todo=say("Nothing that you signed is lost. Show this message to your IT support."),
    )


def page_about(error: BaseException, **values: Any) -> Page:
    """Return the page that describes an error. Nothing was changed."""
    status = 503 if isinstance(error, ProblemAnswer | Unreachable) else 422
    return page("trouble.html", trouble=trouble_of(error), **values, status=status)
