"""Holds the advice on problems and errors, for the terminal and for pages, and puts problems into words.

What a rule of the ledger or an answer code of a node means is in ``pledger/spoken.toml``.
"""

from __future__ import annotations

import datetime
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from ledger.errors import (
    Conflict,
    LedgerError,
    MissingData,
    Refused,
    StoreError,
    VerificationError,
    WrongPassphrase,
)
from ledger.rules import RULES
from ledger.sentence import Sentence
from pledger.base.failures import Unforeseen
from pledger.base.system import as_typed
from pledger.errors import (
    LINE_DOUBTS,
    WITHDRAWN,
    Busy,
    CellProblem,
    DamagedWorkspace,
    ExistingRecord,
    ListMalformed,
    ListRefused,
    LostDatabase,
    NoWorkspace,
    OtherCopy,
    OtherWorkspace,
    Rewritten,
    RowsLeftOut,
    TooFewSignatures,
    Undone,
)
from pledger.i18n import say, translated, translated_under
from pledger.protocol.messages import LEFT, OtherAnswer, ProblemAnswer, Unreachable, WrongCertificate

if TYPE_CHECKING:  # too slow to load for every command
    from pledger.workspace.families.shares import AnsweredQuery

NOTHING_DIFFERS = Sentence("the record says this already: there is nothing to correct")


@dataclass(frozen=True, slots=True, kw_only=True)
class Advice:
    """What to tell the user about a problem or an error. Only the terminal's advice may name commands."""

    terminal: str = ""
    page_text: str = ""
    """Replaces the message of the problem or error on a page."""
    page_todo: str = ""
    page_doubt: str = ""
    """Stands above the button "Sign" if the problem is only a doubt, which the signature confirms."""
    is_worth_again: bool = False
    """Whether pages offer to send a refused entry again, because the node may accept it later."""


_LOST_AT_THE_NODE = Advice(
    terminal=Sentence(
        "if that was recorded before, the node may have lost it (an older copy was restored): type "
        "pledger outbox send, then this command again"
    ),
    page_text=Sentence("The server lacks an earlier record that this list needs."),
    page_todo=Sentence("Send it again. If it is refused again, tell the agency's operator."),
    is_worth_again=True,
)
_BY_CODE: Mapping[str, Advice] = {
    WITHDRAWN: Advice(
        terminal=Sentence(
            "if it is right after all, type pledger outbox send --again; else pledger outbox discard ENTRY, "
            "then import the list again: it names the rows that were withdrawn"
        ),
        page_text=Sentence(
            "This list was not sent, because one of its records has been withdrawn in the meantime."
        ),
        page_todo=Sentence("If it is right after all, send it again."),
        is_worth_again=True,
    ),
    "fact.withdrawn": Advice(
        terminal=Sentence("if it is right after all, add --again, else delete the row"),
        page_doubt=Sentence(
            "This record of the pupil was withdrawn earlier. Sign only if it is right after all."
        ),
    ),
    "pupil.left": Advice(
        page_doubt=Sentence("This pupil has left. Sign only if the record is really about this pupil.")
    ),
    "subject.new": Advice(page_doubt=Sentence("Signing adds this subject to your list of subjects.")),
    "pupil.namesake": Advice(terminal=Sentence("if it is another child, add --confirm pupil.namesake")),
    "pupil.returning": Advice(terminal=Sentence("if the child comes back, add --confirm pupil.returning")),
    "author.unknown": Advice(
        terminal=Sentence(
            "have the registrar grant your key, then pledger outbox send --again; or type pledger outbox "
            "discard ENTRY, then a colleague imports the list"
        ),
        page_text=Sentence("Your key has no rights yet."),
        page_todo=Sentence("Ask the registrar for them. The list is then sent automatically."),
        is_worth_again=True,
    ),
    "author.early": Advice(
        terminal=Sentence(
            "when your rights begin, type pledger outbox send --again; or type pledger outbox discard ENTRY, "
            "then a colleague imports the list"
        ),
        page_text=Sentence("Your rights begin on a later day."),
        page_todo=Sentence("The list is sent automatically on that day."),
        is_worth_again=True,
    ),
    "author.late": Advice(
        terminal=Sentence(
            "your grant has ended: have the registrar grant it again, then pledger outbox send --again; "
            "or type pledger outbox discard ENTRY, then a colleague imports the list"
        ),
        page_text=Sentence("Your rights have ended."),
        page_todo=Sentence("Ask the registrar to renew them. The list is then sent automatically."),
        is_worth_again=True,
    ),
    "author.revoked": Advice(
        terminal=Sentence(
            "your key was revoked for good: type pledger outbox discard ENTRY, then a colleague imports "
            "the list; next: pledger staff lost"
        ),
        page_text=Sentence("Your key has been revoked."),
        page_todo=Sentence("Ask the registrar what to do next. A colleague can import the list."),
    ),
    "record.scope": Advice(
        terminal=Sentence(
            "type pledger outbox discard ENTRY, then a colleague whose rights cover it imports the list"
        ),
        page_text=Sentence("Your rights do not cover this."),
        page_todo=Sentence(
            "Ask a colleague who has these rights to import it, or ask the registrar for more rights."
        ),
        is_worth_again=True,
    ),
    "record.declined": Advice(
        terminal=Sentence(
            "take the row out (--skip-bad leaves it out); the family can change that on its page, or by "
            "signing a form"
        ),
        page_text=Sentence("A pupil's family does not want this recorded, and no law requires it."),
        page_todo=Sentence("Take the pupil out of the file, and import it again."),
    ),
    "record.erased": Advice(
        terminal=Sentence(
            "take the row out (--skip-bad leaves it out); only the family can allow the record again, on "
            "its page"
        ),
        page_text=Sentence("The family of a pupil has had this erased."),
        page_todo=Sentence("Take the pupil out of the file, and import it again."),
    ),
    LEFT: Advice(
        terminal=Sentence("this is final: ask the agency where the school keeps its records from now on"),
        page_text=Sentence("Your agency has left the ledger, so nothing new can be recorded or shared."),
        page_todo=Sentence("This is final. Ask the agency where the school keeps its records from now on."),
    ),
    "record.enrolment": _LOST_AT_THE_NODE,
    "record.notice": _LOST_AT_THE_NODE,
    "record.supersedes": _LOST_AT_THE_NODE,
    "workspace.other_folder": Advice(terminal=Sentence("use --home to specify the folder")),
    "node.not_ready": Advice(terminal=Sentence("the operator can find the cause with pledger node doctor")),
    "outbox.prefix": Advice(terminal=Sentence("to see the entries, type pledger outbox list")),
    "subject.similar": Advice(terminal=Sentence("if it is a separate subject, add --apart")),
    "feed.last_day": Advice(terminal=Sentence("set the last day with --until DAY")),
    "feed.headers": Advice(terminal=Sentence("save the import settings again with --save-reading FILE")),
    "feed.values": Advice(terminal=Sentence("give each missing value with --set NAME=VALUE")),
    "feed.not_json": Advice(terminal=Sentence("if the source is a table, add --reading FILE")),
}
"""Other codes need no advice, because their message is enough."""

_PUT_BACK = Sentence(
    "put your newest backup back: pledger staff restore FILE. Without a backup, make a new key and take "
    "names and records from a colleague: pledger staff lost"
)
_NOT_CONNECTED = Sentence("This computer is not connected to the agency's server yet.")
_BY_ERROR: Mapping[type[BaseException], Advice] = {
    OtherAnswer: Advice(
        terminal=Sentence(
            "open any page in the browser: if this network asks to log in, do that, then type the command "
            "again; if not, tell the node's operator the message above. Nothing signed is lost (pledger "
            "outbox list)"
        ),
        page_todo=Sentence(
            "The answer did not come from the agency's server. If this network asks you to log in, do that "
            "in another tab, then try again. Signed lists are kept, and will be sent automatically."
        ),
    ),
    WrongCertificate: Advice(
        terminal=Sentence(
            "tell the node's operator the message above, and type the command again once it is fixed. Do not "
            "bypass this check: somebody else may be answering there. Nothing signed is lost (pledger outbox "
            "list)"
        ),
        page_todo=Sentence(
            "Show this message to the agency's operator. Signed lists are kept, and will be sent "
            "automatically."
        ),
    ),
    Unreachable: Advice(
        terminal=Sentence(
            "check that the node runs and its address is right, then type the command again; nothing "
            "signed is lost (pledger outbox list)"
        ),
        page_todo=Sentence("Signed lists are kept, and will be sent when the server answers."),
    ),
    DamagedWorkspace: Advice(
        terminal=_PUT_BACK,
        page_todo=Sentence("Put your newest backup back, or take names and records from a colleague."),
    ),
    StoreError: Advice(
        page_todo=Sentence("Free some space or have the disk looked at, then try again. Nothing was lost.")
    ),
    ListMalformed: Advice(
        terminal=Sentence("correct the file as the lines above say, then type the command again")
    ),
    ListRefused: Advice(terminal=Sentence("correct the problems above, then type the command again")),
    RowsLeftOut: Advice(
        terminal=Sentence(
            "answer the questions or correct the problems above, then import the same file again"
        )
    ),
    LostDatabase: Advice(terminal=_PUT_BACK, page_text=_NOT_CONNECTED),
    NoWorkspace: Advice(
        terminal=Sentence("type pledger init or pledger join INVITATION, or name the folder with --home"),
        page_text=_NOT_CONNECTED,
    ),
    Undone: Advice(page_text=_NOT_CONNECTED),
    OtherCopy: Advice(
        terminal=Sentence(
            "only if a thief runs that copy: the holder of the root key adds --ignore-other-copy to the "
            "repair or the restore"
        )
    ),
    OtherWorkspace: Advice(
        terminal=Sentence(
            "to keep this workspace, type pledger staff backup in the other one, and pledger staff restore "
            "here. To keep both, give one of them its own key: pledger join INVITATION --home FOLDER"
        ),
        page_text=Sentence(
            "Your key was used on another computer too, or in an older copy of this folder. Pupils who were "
            "enrolled there would be entered twice, so nothing was signed or sent."
        ),
        page_todo=Sentence(
            "On the other computer, open Settings and save a backup. Put that backup back here, and then "
            "work on this computer only. If there is no other computer, call the registrar."
        ),
    ),
    Refused: Advice(
        terminal=Sentence("nothing was written; correct what breaks the rule, then type the command again")
    ),
    Busy: Advice(page_todo=Sentence("Wait a moment, then try again.")),
    Conflict: Advice(page_todo=Sentence("Wait a moment, then try again.")),
    WrongPassphrase: Advice(
        page_text=Sentence("The passphrase is wrong."),
        page_todo=Sentence("Check capital letters and the keyboard language."),
    ),
    Rewritten: Advice(
        terminal=Sentence("keep these files, which are evidence, and tell all agencies of the ledger")
    ),
    TooFewSignatures: Advice(
        terminal=Sentence("get the missing signature files, and add them to this command")
    ),
    VerificationError: Advice(
        terminal=Sentence(
            "do not rely on this data: it is damaged, forged, or from another ledger; get it again from its "
            "source, and tell the agency if that does not help"
        )
    ),
    MissingData: Advice(terminal=Sentence("get what is missing and ask again")),
    Unforeseen: Advice(
        terminal=Sentence("this is no verdict on your data; report this message to the makers of pledger"),
        page_todo=Sentence("Nothing that you signed is lost. Show this message to your IT support."),
    ),
    OSError: Advice(terminal=Sentence("check the path, the disk and the permissions")),
}
"""The first class that fits counts. Other errors need no advice, or have it in their message."""


def advice_for_code(code: str) -> Advice:
    """Return the advice for the code of a problem, untranslated; its texts are empty if there is none."""
    return _BY_CODE.get(code, Advice())


def advice_for_error(error: BaseException) -> Advice:
    """Return the advice for an error, untranslated; its texts are empty if there is none."""
    if isinstance(error, ProblemAnswer) and error.problem.code == LEFT:
        return advice_for_code(LEFT)
    if isinstance(error, LedgerError) and error.advice_code:
        return advice_for_code(error.advice_code)
    return next((advice for kind, advice in _BY_ERROR.items() if isinstance(error, kind)), Advice())


def advice_on(reason: str) -> str:
    """Return the terminal's advice for a reason such as ``author.late: granted until …``, or else ""."""
    return translated(advice_for_code(reason.partition(":")[0]).terminal)


def destroy_reminder(asked: AnsweredQuery) -> str:
    """Return a message that asks staff to destroy their notes, because a family stopped sharing records."""
    return say(
        "The family that gave you the number …{ending} ({agency}) stopped sharing its records on {day}: "
        "destroy all your notes, then type pledger portfolio --shared {ending} --destroyed",
        asked.ending,
        asked.agency,
        asked.ended,
    )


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
    if problem.enrolment is not None:
        return say(
            "if the pupil came earlier, correct the first day: in the office, on the pupil's page under "
            "More; or type pledger correct {record} date=FIRST_DAY",
            problem.enrolment.hex(),
        )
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
