"""Defines the errors of the commands. The errors of ``ledger`` and ``node`` are defined there.

Each error is a `LedgerError`, so a table in ``cli.terminal.output`` gives its exit code, and a single
function prints it.

If a node refuses a record, it names the broken rule. `advice_on` says what a member of staff can do about it.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from ledger.errors import LedgerError, Malformed, StoreError, VerificationError
from ledger.sentence import Sentence
from pledger.i18n import translated


class Usage(Malformed):
    """The command cannot be run with the typed arguments. The message says what to type instead."""


class Undone(LedgerError):
    """An earlier step is missing: there is no workspace, no connection to a node, or no enrolled pupil."""


class TooFewSignatures(VerificationError):
    """A roster cannot be installed, because signatures are missing."""


class DamagedWorkspace(StoreError):
    """The database of a workspace has content that this program did not write with this staff key."""

    def __init__(self, path: Path, detail: object) -> None:
        """Name the file, the damaged part, and the ways back."""
        super().__init__(
            "{path} is damaged, or from another staff key or version ({detail}). Put your "
            "newest backup back: pledger staff restore FILE. Without a backup, make a new key and take "
            "names and records from a colleague: pledger staff lost",
            path,
            detail,
        )
        self.path = path


class OtherWorkspace(LedgerError):
    """The key has signed in another workspace. Pupils who were enrolled there are unknown here."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CellProblem:
    """A problem in a list: its place, the value, and what would be right.

    ``row`` counts like a spreadsheet: the headers are row 1. It is None if the problem concerns the whole
    file.
    """

    file: str
    row: int | None = None
    column: str = ""
    value: str = ""
    text: str
    cell: str = ""
    """The cell with the value to record, such as "M4"; "" for typed values."""

    @property
    def where(self) -> tuple[str, str]:
        """The file (with the sheet) and the cell or row. The file is needed because each sheet has a row
        2."""
        return self.file, self.cell or str(self.row or "")


class ListMalformed(Malformed):
    """The form or the columns of a list cannot be read; ``problems`` has all problems."""

    def __init__(self, problems: Sequence[CellProblem]) -> None:
        """Create the error from a file's ``problems``, which must not be empty."""
        super().__init__("{file} cannot be read as a list", problems[0].file)
        self.problems = tuple(problems)


def no_list(file: str, text: str, *, row: int | None = None, value: str = "") -> ListMalformed:
    """Return a `ListMalformed` that says with ``text`` why a whole file cannot be imported."""
    return ListMalformed([CellProblem(file=file, row=row, value=value, text=text)])


class ListRefused(LedgerError):
    """Some rows must not be recorded. ``problems`` has all problems, and nothing was written."""

    def __init__(self, problems: Sequence[CellProblem]) -> None:
        """Create the error from the ``problems`` of a file's rows, which must not be empty."""
        file, count = problems[0].file, len(problems)
        if count == 1:
            super().__init__("a problem in {file}; nothing from it was recorded", file)
        else:
            super().__init__("{count} problems in {file}; nothing from it was recorded", count, file)
        self.problems = tuple(problems)


class RowsLeftOut(LedgerError):
    """Some rows were left out while the others were signed (``--skip-bad``)."""

    def __init__(self, problems: Sequence[CellProblem]) -> None:
        """Create the error from the problems of all rows that were left out."""
        count = len({problem.where for problem in problems})
        super().__init__("{count} place was left out", count, plural="{count} places were left out")
        self.problems = tuple(problems)


PROBLEMATIC = (ListMalformed, ListRefused, RowsLeftOut)
"""The errors that have a list of `CellProblem`."""


WITHDRAWN = "outbox.withdrawn"
"""Reason why this computer did not send a waiting entry. It is not a rule of the ledger."""

ADVICE: Mapping[str, Sentence] = {
    WITHDRAWN: Sentence(
        "if it is right after all, type pledger outbox send --again; else pledger outbox discard ENTRY, "
        "then import the list again: it names the rows that were withdrawn"
    ),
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
        "the family wants nothing recorded that no law requires: take the row out (--skip-bad leaves it "
        "out); the family can change that on its page, or by signing a form"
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
"""Rule to advice. Other rules need no advice, because their message is enough."""


def advice_on(reason: str) -> str:
    """Return the advice for a reason such as ``author.late: granted until …``; "" if there is none."""
    return translated(ADVICE.get(reason.partition(":")[0], ""))
