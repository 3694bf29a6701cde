"""Imports a file in the terminal: asks what the file does not say, shows the records, and signs them."""

from __future__ import annotations

import contextlib
import datetime
import json
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from cli.terminal import output
from cli.terminal.advice import cell_problem
from cli.terminal.answer import Answer, Part, Table
from cli.terminal.options import (
    take_assignments,
)
from cli.terminal.plans import enrolment_parts, is_shown, plan_parts, refusal_parts, verdicts_value
from cli.terminal.results import answer_of
from pledger.base.files import create_file, hash_file, read_file
from pledger.errors import CellProblem, ListRefused, RowsLeftOut, Usage
from pledger.i18n import headings, say, translated
from pledger.imports.columns import VALUE
from pledger.imports.questions import CLASS_LIST, MARKS, YES, Answers, UnsurePupil
from pledger.imports.reader import read_bytes
from pledger.imports.subjects import NOTHING
from pledger.imports.words import plain
from pledger.spoken import spoken, value_text
from pledger.workspace.enrolment import ShownNotice
from pledger.workspace.file_import import ImportedFile, Preview, look_at, school_of, sign
from pledger.workspace.import_memory import headers_of, read_import_memory
from pledger.workspace.import_questions import answer_in_advance, answer_to, asked_of, listed, title_of
from pledger.workspace.precheck import refuse_plan
from pledger.workspace.session import Session

MARKS_SHOWN = 5
CHOICES_LISTED_MAX = 12
"""Most answers that a question lists without a terminal: all terms and scales, but not all subjects."""
READING_BYTES_MAX = 256 * 1024
_PLACE = re.compile(r"(?:[A-Z]{1,2}|[0-9]{1,5})(?:=.*)?")
"""A column, a row, or a word in a column, as the keys of questions name them."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ImportOptions:
    """The arguments and options of the command."""

    file: Path
    sheet: str
    encoding: str | None
    assignments: tuple[str, ...]
    reading: Path | None
    save_reading: Path | None
    notice_hash: bytes | None
    notice_file: Path | None
    shown_on: datetime.date | None
    notice_lang: str
    skip_bad: bool
    again: bool
    dry_run: bool
    yes: bool
    offline: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class SavedReading:
    """How a file was read: the hash of its headers, and all answers."""

    headers: str = ""
    answers: Answers = field(default_factory=dict)


def import_file(session: Session, options: ImportOptions) -> None:
    """Read the file, ask for facts that the file does not state, and sign its records."""
    saved = _read_saved(options.reading) if options.reading else SavedReading()
    file = ImportedFile(
        name=options.file.name,
        data=read_bytes(options.file),
        sheet=options.sheet,
        encoding=options.encoding or "",
        answers={**saved.answers, **_parse_answers(session, options.assignments)},
        notice=_notice(options),
    )
    file, preview = _ask_until_answered(session, options, file)
    if saved.headers and saved.headers != headers_of(preview.reading):
        raise Usage(
            "{file} has different headers from the file that {reading} was saved for: import it without "
            "--reading",
            options.file,
            options.reading,
        )
    output.remark(*preview.remarks)
    if options.save_reading:
        _write_saved(options.save_reading, headers_of(preview.reading), file.answers)
    _sign_and_report(session, options, file, preview)


def _ask_until_answered(
    session: Session, options: ImportOptions, file: ImportedFile
) -> tuple[ImportedFile, Preview]:
    """Ask the open questions until there are none, or the clerk has no more answers.

    Return the file with the answers, and its preview. Without a terminal nothing is asked.
    """
    skipped = set[tuple[str, str]]()
    while True:
        preview = look_at(
            session, file, offline=options.offline, dry_run=options.dry_run, again=options.again
        )
        if preview.reading.kind == CLASS_LIST and file.notice is None:
            raise Usage(
                "{file} is a class list: the families must get a notice first. Add --notice-file FILE "
                "--shown-on DATE",
                options.file.name,
            )
        kind = preview.school.kinds[preview.reading.kind or MARKS]
        questions = asked_of(preview.reading, preview.school, session.now().date())
        questions = [asked for asked in questions if asked.question.key not in skipped]
        unsure = [rows for rows in preview.reading.unsure if rows.pupils and rows.key not in skipped]
        children = (
            [child for child in preview.enrolment.children if child.is_open] if preview.enrolment else []
        )
        if (
            options.yes
            or options.reading
            or not output.is_attended()
            or not (questions or unsure or children)
        ):
            return file, preview
        answers = dict[tuple[str, str], str]()
        if not skipped and not questions:
            output.remark_parts(*_describe_reading(preview))
        for asked in questions:
            typed, fault = answer_to(asked, output.ask_choice(asked.text, asked.choices), kind)
            if fault:
                output.remark(fault)
                continue
            answers[asked.question.key] = typed
            if not typed:
                skipped.add(asked.question.key)
        for child in children:
            typed = output.ask_choice(
                f"{child.row.cells['name']}: {child.text}", {YES: say("enrol"), NOTHING: say("do not enrol")}
            )
            answers["enrol", child.row.address] = typed or NOTHING
        for rows in () if questions else unsure:
            choices = {pupil.local_id: f"{pupil.name}, {pupil.class_name}" for pupil in rows.pupils}
            answers[rows.key] = output.ask_choice(
                _pupil_question(rows), {**choices, NOTHING: say("none of them")}
            )
            skipped.add(rows.key)
        file = file.with_answers(answers)


def _sign_and_report(session: Session, options: ImportOptions, file: ImportedFile, preview: Preview) -> None:
    """Sign the records, or say why nothing is signed, and end the command."""
    plan, open_problems = preview.plan, list(_open_problems(preview, session.now().date()))
    problems = [*open_problems, *(plan.problems if plan else ())]
    parts = [*_describe_reading(preview), *(plan_parts(plan) if plan else ())]
    value = {
        "file": str(options.file),
        "kind": preview.reading.kind or None,
        "records": len(preview.enrolment.drafts if preview.enrolment else preview.reading.rows),
        "left_out": [cell_problem(problem) for problem in problems],
        "node": verdicts_value(plan.foreseen) if plan and plan.foreseen else None,
    }
    if plan is None and not problems:
        why = say("The program found nothing to record in this file.")
        advice = say(
            "It looks for pupils with final marks, awards, days missed or a class. If they are in the file, "
            "import it in pledger office: there you see how each column is understood, and can change that."
        )
        output.show({**value, "exit_code": output.INCOMPLETE}, *parts, why, advice)
        output.finish(output.INCOMPLETE)
    if options.dry_run:
        wrong = refusal_parts(plan) if plan else ()
        code = output.DONE if not problems else output.INCOMPLETE if options.skip_bad else output.REFUSED
        dry_run_value = {"dry_run": True, "entries": plan.entries if plan else 0, "exit_code": code}
        output.show({**value, **dry_run_value}, *parts, *wrong, say("Nothing was signed."))
        output.show_problems([*open_problems, *(plan.own if plan else ())])
        output.finish(code)
    is_partly = options.skip_bad and plan is not None and bool(plan.drafts or plan.known)
    if problems and not is_partly:
        answer = (
            answer_of(refuse_plan(plan)) if plan and plan.problems else Answer(value={}, parts=(), errors=())
        )
        output.show_answer(replace(answer, parts=tuple(parts), errors=(ListRefused(problems),)), **value)
    assert plan is not None
    was_shown = is_shown(plan, parts, yes=options.yes)
    recording = sign(session, file, preview, offline=options.offline)
    answer = answer_of(recording)
    if problems:
        answer = replace(answer, errors=(*answer.errors, RowsLeftOut(problems)))
    nothing = [] if plan.drafts else [say("There is nothing to add: nothing was signed.")]
    answer = replace(answer, parts=(*([] if was_shown else parts), *nothing, *answer.parts))
    if preview.enrolment:
        count = 0 if recording.is_refused else len(preview.enrolment.chosen)
        value |= {"enrolled": count, "left_alone": preview.enrolment.here}
    output.show_answer(answer, **value)


def _describe_reading(preview: Preview) -> Iterator[Part]:
    """Yield the facts, the columns and the first records of the file, as the program understands them."""
    reading = preview.reading
    if reading.kind:
        yield say("In the file: {kind}", title_of(reading.kind))
    for fact in reading.facts:
        yield f"{spoken('label', fact.field)}: {value_text(fact.field, fact.value, {})}"
    for table in reading.tables:
        if table.is_taken and table.main_columns:
            rows = [
                [
                    table.grid.column_name(column.place),
                    column.title,
                    _column_meaning(column.field, column.says, column.why),
                ]
                for column in table.main_columns
            ]
            yield Table(columns=headings(["column", "header", "meaning"]), rows=rows, title=table.grid.sheet)
    if preview.enrolment:
        yield from enrolment_parts(preview.enrolment)
    elif reading.rows:
        names = [name for name in reading.rows[0].cells if name not in ("scale", "result_type")]
        first_records = [
            [row.cell, *(row.cells.get(name, "") for name in names)] for row in reading.rows[:MARKS_SHOWN]
        ]
        yield Table(columns=["", *(spoken("label", name) for name in names)], rows=first_records)
        yield say("{count} record in all", len(reading.rows), plural="{count} records in all")


def _column_meaning(name: str, says: Mapping[str, str], why: str) -> str:
    """Return how the import uses a column, in words: its field, or why it is left out."""
    if not name:
        return say("not taken: {why}", translated(why)) if why else say("not taken")
    if name != VALUE:
        return spoken("label", name)
    return ", ".join([spoken("label", name), *(value_text(field, text, {}) for field, text in says.items())])


def _open_problems(preview: Preview, today: datetime.date) -> Iterator[CellProblem]:
    """Yield each open question as a problem, with the option that answers the question."""
    reading = preview.reading
    file = reading.tables[0].grid.file if reading.tables else ""
    for asked in asked_of(reading, preview.school, today):
        question = asked.question
        about = question.about if "!" in question.about else question.word or question.about
        name = f"{question.field}:{about}" if question.about else question.field
        text = say('{question} Add --set "{name}=..."', asked.text, name)
        if 0 < len(asked.choices) <= CHOICES_LISTED_MAX:
            text = f"{text} ({listed(asked.choices)})"
        yield CellProblem(file=file, column=question.field, text=text)
    for rows in reading.unsure:
        options = ", ".join(pupil.local_id for pupil in rows.pupils) or "-"
        text = say(
            '{question} Add --set "pupil:{about}=..." ({options})', _pupil_question(rows), rows.about, options
        )
        yield CellProblem(file=file, row=rows.rows[0], column="name", value=rows.name, text=text)
    for child in preview.enrolment.children if preview.enrolment else ():
        if child.is_open:
            text = say(
                '{question} Add --set "enrol:{local_id}=..." (yes or -)', child.text, child.pupil.local_id
            )
            yield child.row.problem("name", text)


def _pupil_question(unsure: UnsurePupil) -> str:
    """Return the question that asks which pupil some rows mean, with row numbers, name and reason."""
    rows = ", ".join(map(str, unsure.rows[:MARKS_SHOWN]))
    if (more := len(unsure.rows) - MARKS_SHOWN) > 0:
        rows += " " + say("and {count} more", more)
    return f"{say('row {row}', rows)}: {unsure.name}. {translated(unsure.why)}"


def _parse_answers(session: Session, assignments: Sequence[str]) -> Answers:
    """Parse the ``--set FIELD=VALUE`` options into answers to the import's questions.

    Without the number of a table, a column, row or pupil belongs to the first table.
    """
    if not assignments:
        return {}
    school = school_of(session, read_import_memory(session.store))
    answers = {}
    for name, value in take_assignments(assignments).items():
        field_name, _, about = name.partition(":")
        if field_name != "enrol" and "!" not in about:
            is_place = bool(_PLACE.fullmatch(about))
            about = about if is_place else plain(about)
            about = f"1!{about}" if is_place or (about and field_name == "pupil") else about
        answers[field_name, about] = answer_in_advance(field_name, value, school, session.now().date())
    return answers


def _notice(options: ImportOptions) -> ShownNotice | None:
    """Return the privacy notice that families were shown (hash, day, language) from the options, or None."""
    if options.notice_file is None and options.notice_hash is None:
        return None
    if options.shown_on is None or (options.notice_file and options.notice_hash):
        raise Usage("give --shown-on DATE, and either --notice-file FILE or --notice-hash HEX")
    text_hash = hash_file(options.notice_file) if options.notice_file else options.notice_hash
    assert text_hash is not None
    return ShownNotice(text_hash=text_hash, shown_on=options.shown_on, language=options.notice_lang)


def _read_saved(path: Path) -> SavedReading:
    """Read the headers and answers that ``--save-reading`` wrote. Raises `Usage` for any other file."""
    with contextlib.suppress(ValueError, RecursionError):
        match json.loads(read_file(path, bytes_max=READING_BYTES_MAX)):
            case {"headers": str(headers), "answers": list(answers)}:
                saved_answers = {(str(name), str(about)): str(value) for name, about, value in answers}
                return SavedReading(headers=headers, answers=saved_answers)
    raise Usage("{path} does not say how to read the file: write it with --save-reading", path)


def _write_saved(path: Path, headers: str, answers: Answers) -> None:
    """Save the answers for other files with the same headers. Answers about pupils are left out."""
    kept = [
        [*key, value] for key, value in answers.items() if key[0] not in ("pupil", "enrol", "mark", "line")
    ]
    text = json.dumps({"headers": headers, "answers": kept}, ensure_ascii=False, indent=1)
    create_file(path, f"{text}\n".encode())
    output.remark(say("{path}: how the file was read", path))
