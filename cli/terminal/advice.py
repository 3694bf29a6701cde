"""Puts the problems of records into words, and adds the commands or options that resolve them."""

from __future__ import annotations

import datetime
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from ledger.rules import RULES
from ledger.sentence import Sentence
from pledger.base.system import as_typed
from pledger.errors import LINE_DOUBTS, WITHDRAWN, CellProblem, ExistingRecord
from pledger.i18n import say, translated, translated_under

NOTHING_DIFFERS = Sentence("the record says this already: there is nothing to correct")

ADVICE: Mapping[str, Sentence] = {
    WITHDRAWN: Sentence(
        "if it is right after all, type pledger outbox send --again; else pledger outbox discard ENTRY, "
        "then import the list again: it names the rows that were withdrawn"
    ),
    "fact.withdrawn": Sentence("if it is right after all, add --again, else delete the row"),
    "pupil.namesake": Sentence("if it is another child, add --confirm pupil.namesake"),
    "pupil.returning": Sentence("if the child comes back, add --confirm pupil.returning"),
    "author.unknown": Sentence(
        "have the registrar grant your key, then pledger outbox send --again; or type pledger outbox "
        "discard ENTRY, then a colleague imports the list"
    ),
    "author.early": Sentence(
        "when your rights begin, type pledger outbox send --again; or type pledger outbox discard ENTRY, "
        "then a colleague imports the list"
    ),
    "author.late": Sentence(
        "your grant has ended: have the registrar grant it again, then pledger outbox send --again; "
        "or type pledger outbox discard ENTRY, then a colleague imports the list"
    ),
    "author.revoked": Sentence(
        "your key was revoked for good: type pledger outbox discard ENTRY, then a colleague imports "
        "the list; next: pledger staff lost"
    ),
    "record.scope": Sentence(
        "type pledger outbox discard ENTRY, then a colleague whose rights cover it imports the list"
    ),
    "record.declined": Sentence(
        "take the row out (--skip-bad leaves it out); the family can change that on its page, or by signing "
        "a form"
    ),
    "record.erased": Sentence(
        "take the row out (--skip-bad leaves it out); only the family can allow the record again, on its page"
    ),
    "record.enrolment": Sentence(
        "if that was recorded before, the node may have lost it (an older copy was restored): type "
        "pledger outbox send, then this command again"
    ),
    "record.notice": Sentence(
        "if that was recorded before, the node may have lost it (an older copy was restored): type "
        "pledger outbox send, then this command again"
    ),
    "record.supersedes": Sentence(
        "if that was recorded before, the node may have lost it (an older copy was restored): type "
        "pledger outbox send, then this command again"
    ),
}
"""Code to advice. Other codes need no advice, because their message is enough."""


def advice_on(reason: str) -> str:
    """Return the advice for a reason such as ``author.late: granted until …``; "" if there is none."""
    return translated(ADVICE.get(reason.partition(":")[0], ""))


def problem_text(problem: CellProblem) -> str:
    """Return a problem in the current language: the reason, the existing record, and advice."""
    text, existing = reason_text(problem), problem.existing
    if existing is not None and problem.code in RULES:
        text = say("{text} (recorded as {record})", text, existing.hash.hex()[:16])
    if existing is not None and existing.signer is not None:
        text += say(", by {signer}, since {since} UTC", signer_text(existing), hour_text(existing.hour))
    return "; ".join(filter(None, [text, todo_text(problem)]))


def reason_text(problem: CellProblem) -> str:
    """Return a problem's reason, prefixed with the rule's name if a rule of the ledger is broken."""
    text = translated_under(problem.code, problem.text)
    mark = f"{problem.code}: "
    return mark + text.removeprefix(mark) if problem.code in RULES else text


def todo_text(problem: CellProblem) -> str:
    """Return the command or the advice that solves a problem; "" if the reason says enough."""
    if problem.correction is not None:
        return correction_command(problem) or say(NOTHING_DIFFERS)
    if problem.code == "pupil.left":
        return say("if you mean this pupil, add --left {local_id}", problem.value)
    if problem.code in LINE_DOUBTS:
        return say("to confirm, add --confirm {code}", problem.code)
    return advice_on(problem.code)


def correction_command(problem: CellProblem) -> str | None:
    """Return the command that puts a row's values into the record in conflict; None if no field can
    differ."""
    if not (problem.existing and problem.correction):
        return None
    fields = [f"{name}={text}" for name, text in problem.correction]
    return as_typed(["pledger", "correct", problem.existing.hash.hex(), *fields])


def signer_text(existing: ExistingRecord) -> str:
    """Return who signed a record: "you", or the first digits of the key. Names of staff are not known
    here."""
    if existing.signer is None:
        return ""
    return say("you") if existing.is_own else existing.signer.hex()[:16]


def hour_text(hour: int | None) -> str:
    """Return an hour since 1970 as a time in UTC; "" for None."""
    if hour is None:
        return ""
    return f"{datetime.datetime.fromtimestamp(hour * 3600, datetime.UTC):%Y-%m-%d %H:%M}"


def worded(problem: CellProblem) -> CellProblem:
    """Return the problem with `problem_text` as its text, for a page."""
    return replace(problem, text=problem_text(problem))


def cell_problem(problem: CellProblem) -> dict[str, Any]:
    """Return a problem as a JSON value: place, value, translated message, code, the record that
    exists, and the command that corrects that record."""
    return {
        "file": problem.file,
        "row": problem.row,
        "column": problem.column,
        "value": problem.value,
        "text": problem_text(problem),
        "cell": problem.cell,
        "code": problem.code,
        "existing": problem.existing.hash.hex() if problem.existing else None,
        "command": correction_command(problem),
    }
