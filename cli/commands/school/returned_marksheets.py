"""Signs a returned marksheet in the terminal, for ``pledger import``."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from cli.commands.school.differences import correct_and_report, difference_parts
from cli.commands.school.plans import SigningOptions, confirm_plan, plan_parts
from cli.terminal import output
from cli.wording.advice import cell_problem
from cli.wording.answer import Answer, Part
from cli.wording.results import answer_of
from pledger.errors import ListRefused, RowsLeftOut
from pledger.i18n import say, translated
from pledger.workspace.importing.marksheets import ReturnedMarksheets, preview_marksheets
from pledger.workspace.importing.preview import ImportedFile
from pledger.workspace.recording.plan import record_plan
from pledger.workspace.sync.session import Session


def sign_returned(session: Session, file: ImportedFile, options: SigningOptions) -> None:
    """Show the marks in a file, sign them after a confirmation, and end the command."""
    preview = preview_marksheets(
        session, [file], offline=options.offline, dry_run=options.dry_run, again=options.again
    )
    if options.correct:
        correct_and_report(session, preview.differences, options)
        return
    plan = preview.plan
    parts = [*_parts_of(preview)]
    problems = [*preview.refused, *plan.problems]
    value = {"records": len(plan.drafts), "left_out": [cell_problem(problem) for problem in problems]}
    errors = (RowsLeftOut(problems),) if problems else ()
    if problems and not options.skip_bad:
        advice = [say("To sign the other marks, add --skip-bad.")] if plan.drafts else []
        parts += [say("Nothing was signed."), *advice]
        output.show_answer(Answer(value=value, parts=tuple(parts), errors=(ListRefused(problems),)))
    if options.dry_run:
        output.show_answer(Answer(value=value, parts=(*parts, say("Nothing was signed.")), errors=errors))
    was_shown = confirm_plan(plan, parts, yes=options.yes)
    answer = answer_of(record_plan(session, plan, offline=options.offline))
    shown = (*([] if was_shown else parts), *answer.parts)
    output.show_answer(replace(answer, parts=shown, errors=(*answer.errors, *errors)), **value)


def _parts_of(preview: ReturnedMarksheets) -> Iterator[Part]:
    for sheet in preview.sheets:
        yield f"{sheet.file}: {sheet.title}"
        yield "  " + say(
            "{new} to sign, {known} already recorded, {left} left out",
            new=len(sheet.new),
            known=sheet.known,
            left=len(sheet.left_out),
        )
        yield from (f"  {translated(remark)}" for remark in sheet.remarks)
    yield from plan_parts(preview.plan) if preview.sheets else ()
    yield from difference_parts(preview.differences)
