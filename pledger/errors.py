"""Defines the errors of the commands. The errors of ``ledger`` and ``node`` are defined there.

Each error is a `LedgerError`, so a table in ``cli.terminal.output`` gives the exit code, and a single
function prints the message.

A problem of a record has a code. The problem's text describes the fault; ``cli.wording.advice`` adds the
command to type.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

from ledger.errors import LedgerError, Malformed, StoreError, VerificationError


class Usage(Malformed):
    """The arguments are not valid for this operation. The message says what to change."""


def check_not_empty(name: str, text: str) -> None:
    """Raise `Usage` if the argument ``name`` is empty or blank, as after a script's unset variable."""
    if not text.strip():
        raise Usage("{name} is empty: give it a value. In a script, check where the value comes from", name)


class NoBackupFolder(Usage):
    """The first enrolment needs a second place for the names: a backup folder or a colleague.

    Example::

        except NoBackupFolder:
            school.set_backup_folder("/mnt/backup")
    """


class Undone(LedgerError):
    """A prerequisite is missing: there is no workspace, no connection to a node, or no enrolled pupil."""


class NoWorkspace(Undone):
    """A folder has no workspace that can be used: none was made there, or a part of it is missing.

    Example::

        except NoWorkspace:
            show_setup_page()
    """


class LostDatabase(NoWorkspace):
    """A workspace has its key and its settings, but no database."""


class EntriesRefused(LedgerError):
    """The node has refused entries that were signed earlier. The workspace's news has the reasons."""


class Busy(LedgerError):
    """Another program holds the lock of the workspace. Nothing was signed, so the call can be repeated.

    Example::

        except Busy:
            time.sleep(60)  # a clerk is signing a long list in the office
    """


class TooFewSignatures(VerificationError):
    """A roster cannot be installed, because signatures are missing."""


class Rewritten(VerificationError):
    """An agency has signed two histories of its log. The files are evidence, and must not be thrown away."""


class DamagedWorkspace(StoreError):
    """The database of a workspace has content that this program did not write with this staff key."""

    def __init__(self, path: Path, detail: object) -> None:
        super().__init__(
            "{path} is damaged, or was written with another staff key or program version ({detail}). "
            "Restore your newest backup, or get the names and records from a colleague",
            path=path,
            detail=detail,
        )
        self.path = path


class OtherWorkspace(LedgerError):
    """The same key has signed in another workspace. Pupils who were enrolled there are unknown here.

    Example::

        except OtherWorkspace as error:
            sys.exit(f"use each key in one folder only: {error}")
    """


NEW_SUBJECT = "subject.new"
"""Code of a subject that neither the school's list nor a curriculum has."""
LINE_DOUBTS = ("line.surname", "line.sensitive", NEW_SUBJECT)
"""Codes of the doubts about a text (`pledger.drafts.sensitive_text`), which a person can confirm."""
INVALID = "field.invalid"
"""Code of a value that its field does not accept."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ExistingRecord:
    """The record that already states the same fact as a new record."""

    hash: bytes
    signer: bytes | None = None
    """The key that signed the record; None if the node has not named the key."""
    is_own: bool = False
    """Whether ``signer`` is the key of this workspace."""
    hour: int | None = None
    """Hour in which the node received the record, since 1970."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CellProblem:
    """A problem in a list: the place, the value, and a message.

    ``row`` counts like a spreadsheet: the headers are row 1. ``row`` is None if the problem concerns the
    whole file.
    """

    file: str
    row: int | None = None
    column: str = ""
    value: str = ""
    text: str
    cell: str = ""
    """The cell with the value to record, such as "M4"; "" for typed values."""
    code: str = INVALID
    """A rule of the ledger (`ledger.rules`), or the code of a check on this computer."""
    pseudonym: bytes = field(default=b"", repr=False, compare=False)
    """The pupil whose record the node has refused."""
    existing: ExistingRecord | None = None
    enrolment: bytes | None = None
    """For a day before the pupil's first enrolment: the hash of that enrolment, whose day may be wrong."""
    correction: tuple[tuple[str, str], ...] | None = None
    """For a conflict: the fields, as texts, by which a correction of ``existing`` would record the row."""

    @property
    def where(self) -> tuple[str, str]:
        """The file (with the sheet) and the cell or row.

        The file is needed because each sheet has a row 2.
        """
        return self.file, self.cell or str(self.row or "")


class ListMalformed(Malformed):
    """The form or the columns of a list cannot be read; ``problems`` has all problems."""

    def __init__(self, problems: Sequence[CellProblem]) -> None:
        """Create the error from a file's ``problems``, which must not be empty."""
        super().__init__("{file} cannot be read as a list", problems[0].file)
        self.problems = tuple(problems)


class SchemaMistakes(Malformed):
    """A record schema or a kinds file cannot be used; ``problems`` has all mistakes."""

    def __init__(self, file: str, mistakes: Sequence[str]) -> None:
        """Create the error from the texts of the mistakes, each of which names its key."""
        super().__init__("{file} cannot be used: correct the mistakes above", file)
        self.problems = tuple(CellProblem(file=file, text=mistake) for mistake in mistakes)


def no_list(file: str, text: str, *, row: int | None = None, value: str = "") -> ListMalformed:
    """Return a `ListMalformed` that says with ``text`` why a whole file cannot be imported."""
    return ListMalformed([CellProblem(file=file, row=row, value=value, text=text)])


class UnreadableSource(LedgerError):
    """The source of a feed is empty, or cannot be read as a whole. Nothing was signed."""

    def __init__(self, source: str, why: str) -> None:
        super().__init__("nothing was imported from the source {source}: {why}", source=source, why=why)


class ListRefused(LedgerError):
    """Some rows must not be recorded. ``problems`` has all problems, and nothing was written."""

    def __init__(self, problems: Sequence[CellProblem]) -> None:
        """Create the error from the ``problems`` of a file's rows, which must not be empty."""
        file = problems[0].file
        count = len(problems)
        if count == 1:
            super().__init__("a problem in {file}; nothing from it was recorded", file)
        else:
            super().__init__(
                "{count} problems in {file}; nothing from it was recorded", count=count, file=file
            )
        self.problems = tuple(problems)


class NoSample(Usage):
    """No sample was made, because of the ``problems`` in the rows of its list."""

    def __init__(self, problems: Sequence[CellProblem]) -> None:
        super().__init__("no sample was made: correct or remove the rows above")
        self.problems = tuple(problems)


class RowsLeftOut(LedgerError):
    """Some rows were left out while the others were signed."""

    def __init__(self, problems: Sequence[CellProblem]) -> None:
        count = len({problem.where for problem in problems})
        super().__init__(
            "{count} row or cell was not imported", count, plural="{count} rows or cells were not imported"
        )
        self.problems = tuple(problems)


PROBLEMATIC = (ListMalformed, ListRefused, RowsLeftOut, SchemaMistakes, NoSample)
"""The errors that have a list of `CellProblem`."""


UNVOUCHED = "record.disputed"
"""A correction would repeat the values of a suspect record, and nobody has vouched for them."""
WITHDRAWN = "outbox.withdrawn"
"""Reason why this computer did not send a waiting entry. It is not a rule of the ledger."""
