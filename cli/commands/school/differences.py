"""Shows the rows of a file that differ from the ledger, and corrects the records for ``--correct``."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from cli.terminal import output
from cli.wording.answer import Part, Table
from cli.wording.results import answer_of
from pledger.errors import Undone
from pledger.i18n import headings, say, say_label
from pledger.workspace.importing.differences import Difference, correct_differences
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.recording.submit import SubmitResult, send_earlier


def difference_parts(differences: Sequence[Difference]) -> Iterator[Part]:
    """Yield a table of the rows that differ from existing records, and a hint about ``--correct``."""
    if differences:
        yield _table_of(differences)
        yield say("To correct all these records, type the command again with --correct.")


def _table_of(differences: Sequence[Difference]) -> Table:
    rows = [
        [say_label(difference.draft.label), difference.about, difference.text] for difference in differences
    ]
    return Table(columns=headings(["from", "pupil", "what"]), rows=rows)


def correct_and_report(
    session: Session, differences: Sequence[Difference], *, dry_run: bool, yes: bool
) -> None:
    """Correct all differences after a confirmation, and end the command. No new record is signed."""
    count = len(differences)
    table = _table_of(differences)
    rest = say("--correct signs only corrections. For all other rows, type the command again without it.")
    if dry_run or not differences:
        shown: Part = (
            table if differences else say("The file has no rows that would correct an existing record.")
        )
        answer = answer_of(SubmitResult() if dry_run else send_earlier(session))
        parts = (shown, say("Nothing was signed."), *answer.parts, rest)
        output.show_answer(replace(answer, parts=parts), differences=count)
        return
    question = say("Correct {count} record?", count, plural="Correct {count} records?")
    if not (yes or output.ask_yes(question, table)):
        raise Undone("not confirmed: nothing was signed")
    answer = answer_of(correct_differences(session, differences))
    parts = (*([table] if yes else []), *answer.parts, rest)
    output.show_answer(replace(answer, parts=parts), differences=count)
