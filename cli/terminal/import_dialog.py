"""Imports a file in the terminal: asks for missing facts, shows the records, and signs them."""

from __future__ import annotations

import datetime
import re
import sys
from collections.abc import Iterator, Sequence, Set
from dataclasses import dataclass, replace
from pathlib import Path

from cli.terminal import output
from cli.terminal.advice import cell_problem
from cli.terminal.answer import Answer
from cli.terminal.differences import correct_and_report, difference_parts
from cli.terminal.import_report import key_text, reading_parts, refusal_text
from cli.terminal.marksheets import sign_returned
from cli.terminal.options import (
    take_assignments,
)
from cli.terminal.plans import (
    SigningOptions,
    enrolment_parts,
    is_shown,
    plan_parts,
    refusal_parts,
    verdicts_value,
)
from cli.terminal.results import answer_of
from ledger.sentence import Sentence
from pledger.base.files import create_file, hash_file, read_file
from pledger.errors import CellProblem, ListRefused, RowsLeftOut, Usage
from pledger.i18n import say, translated
from pledger.imports.grid import number_of
from pledger.imports.questions import (
    CLASS_LIST,
    ROWS,
    VALUE,
    YES,
    Answers,
    Key,
    Question,
    SchoolData,
    UnsurePupil,
)
from pledger.imports.reader import FILE_BYTES_MAX, FileSheets, read_bytes
from pledger.imports.saved import SavedReading, format_saved, headers_of, parse_saved, saved_reading
from pledger.imports.subjects import NOTHING
from pledger.imports.words import plain
from pledger.workspace.importing.marksheets import is_marksheet
from pledger.workspace.importing.memory import read_import_memory
from pledger.workspace.importing.preview import ImportedFile, Preview, preview_file, school_of, sign
from pledger.workspace.importing.questions import answer_to, asked_of, listed, worded
from pledger.workspace.pupils.enrolment import ShownNotice
from pledger.workspace.recording.plan import refuse_plan
from pledger.workspace.sync.session import Session

ROWS_SHOWN = 5
CHOICES_LISTED_MAX = 12
"""Most answers that a question lists without a terminal: all terms and scales, but not all subjects."""
READING_BYTES_MAX = 256 * 1024
_PLACE = re.compile(r"(?:[^!]+!)?([A-Z]{1,3}[0-9]{0,7}|[0-9]{1,7})?(?::(.+))?")
"""A table, a column, a row, a cell, or a word in a column, as the keys of answers name them."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ImportOptions(SigningOptions):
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


def import_file(session: Session, options: ImportOptions) -> None:
    """Read the file, ask for facts that the file does not state, and sign its records."""
    file = ImportedFile(
        name=options.file.name,
        data=read_input(options.file),
        encoding=options.encoding or "",
        notice=_notice(options),
    )
    if not (options.assignments or options.reading or options.sheet) and is_marksheet(session, file):
        sign_returned(session, [file], options)
        return
    school = school_of(session, read_import_memory(session.store))
    saved = read_saved(options.reading) if options.reading else SavedReading()
    if options.reading and saved.headers != headers_of(file.sheets(), school):
        raise Usage(
            "{file} has different headers from the file that {reading} was saved for: import it without "
            "--reading",
            options.file,
            options.reading,
        )
    given = _parse_answers(options.assignments, file.sheets(), school)
    file = file.with_answers({**saved.answers, **_only_sheet(options.sheet, file.sheets()), **given})
    file, preview = _ask_until_answered(session, options, file)
    if preview.is_unchanged_download:
        nothing = say("There is nothing to add: nothing was signed.")
        value = {"file": str(options.file), "records": 0, "is_unchanged_download": True}
        output.show(value, *map(translated, preview.remarks), nothing)
        return
    _check_used(given, preview)
    output.remark(*preview.remarks)
    if options.save_reading:
        saved = saved_reading(preview.reading, preview.headers, file.answers)
        create_file(options.save_reading, format_saved(saved))
        output.remark(say("{path}: how the file was read", options.save_reading))
    if options.correct:
        correct_and_report(session, preview.differences, options)
    else:
        _sign_and_report(session, options, file, preview)


def _check_used(given: Answers, preview: Preview) -> None:
    """Raise `Usage` for an option that has changed nothing, unless an open question may be the cause."""
    reading = preview.reading
    unused = [key for key in given if key in reading.unused and given[key] and key[0] != "enrol"]
    if unused and not reading.questions:
        why = Sentence("nothing in this file needs or has this: leave the option out")
        raise Usage("--set {refusal}", refusal_text(dict.fromkeys(unused, why), given))


def _ask_until_answered(
    session: Session, options: ImportOptions, file: ImportedFile
) -> tuple[ImportedFile, Preview]:
    """Ask the open questions until there are none, or the clerk has no more answers.

    Return the file with the answers, and its preview. Without a terminal nothing is asked.
    """
    is_asking = output.is_attended() and not (options.yes or options.reading)
    skipped, typed = set[Key](), dict[Key, str]()
    while True:
        preview = preview_file(
            session, file, offline=options.offline, dry_run=options.dry_run, again=options.again
        )
        if refused := preview.reading.refused:
            if not refused.keys() <= typed.keys():
                raise Usage("--set {refusal}", refusal_text(refused, file.answers))
            output.remark(refusal_text(refused, file.answers))
            file = file.with_answers(dict.fromkeys(refused, ""))
            continue
        if preview.reading.kind == CLASS_LIST and file.notice is None:
            raise Usage(
                "{file} is a class list: the families must get a notice first. Add --notice-file FILE "
                "--shown-on DATE",
                options.file.name,
            )
        typed = dict(_ask(preview, skipped)) if is_asking else {}
        if not typed:
            return file, preview
        skipped.update(key for key, answer in typed.items() if not answer)
        file = file.with_answers(typed)


def _ask(preview: Preview, skipped: Set[Key]) -> Iterator[tuple[Key, str]]:
    """Ask the questions that are not ``skipped``, and yield the answers. Pupils are asked about last."""
    questions = [
        asked for asked in asked_of(preview.reading, preview.school) if asked.question.key not in skipped
    ]
    if any(asked.question.field in ("kind", "names", "marks", "header", "column") for asked in questions):
        output.remark_parts(*reading_parts(preview, with_records=False))
    for asked in questions:
        while True:
            try:
                typed = output.ask_choice(asked.text, asked.choices, is_open=asked.is_open)
                yield asked.question.key, answer_to(asked, typed, preview.school)
                break
            except Usage as error:
                output.remark(str(error))
    for child in preview.enrolment.children if preview.enrolment and not questions else ():
        if child.is_open:
            choices = {YES: say("enrol"), NOTHING: say("do not enrol")}
            answer = output.ask_choice(f"{child.row.cells['name']}: {child.text}", choices)
            yield ("enrol", child.row.address), answer or NOTHING
    for rows in () if questions else preview.reading.unsure:
        if rows.pupils and rows.key not in skipped and not rows.is_later:
            choices = {pupil.local_id: f"{pupil.name}, {pupil.class_name}" for pupil in rows.pupils}
            choices[NOTHING] = say("none of them")
            yield rows.key, output.ask_choice(_pupil_question(rows), choices, is_open=True)


def _sign_and_report(session: Session, options: ImportOptions, file: ImportedFile, preview: Preview) -> None:
    """Sign the records, or say why nothing is signed, and end the command."""
    plan, open_problems = preview.plan, list(_open_problems(preview, file.name))
    problems = [*open_problems, *(plan.problems if plan else ())]
    parts = [
        *reading_parts(preview, with_records=options.dry_run or not options.yes),
        *(enrolment_parts(preview.enrolment) if preview.enrolment else ()),
        *(plan_parts(plan) if plan else ()),
        *difference_parts(preview.differences),
    ]
    value = {
        "file": str(options.file),
        "kind": preview.reading.kind or None,
        "records": len(preview.enrolment.drafts if preview.enrolment else preview.reading.rows),
        "account": preview.account.counts,
        "rows_left_out": [
            {"file": table.file, "rows": rows, "why": translated(why)}
            for table in preview.account.tables
            for why, rows in table.left_out.items()
        ],
        "values": {name: dict(counts) for name, counts in preview.values.items()},
        "left_out": [cell_problem(problem) for problem in problems],
        "node": verdicts_value(plan.verdicts) if plan and plan.verdicts else None,
    }
    if plan is None and not problems:
        why = say("The program found nothing to record in this file.")
        advice = say("If it has misread the file, correct that with --set: see pledger import --help.")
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


def _open_problems(preview: Preview, file: str) -> Iterator[CellProblem]:
    """Yield each open question as a problem, with the option that answers the question."""
    reading = preview.reading
    for asked in asked_of(reading, preview.school):
        question = asked.question
        name = key_text(question.key)
        text = say('{question} Add --set "{name}=..."', asked.text, name)
        if 0 < len(asked.choices) <= CHOICES_LISTED_MAX:
            text = f"{text} ({listed(asked.choices)})"
        yield CellProblem(file=file, column=question.field, text=text)
    for rows in reading.unsure:
        options = ", ".join(pupil.local_id for pupil in rows.pupils) or "-"
        text = say(
            '{question} Add --set "pupil:{about}=..." ({options})', _pupil_question(rows), rows.about, options
        )
        yield CellProblem(file=rows.file, row=rows.rows[0], column="name", value=rows.name, text=text)
    for child in preview.enrolment.children if preview.enrolment else ():
        if child.is_open:
            text = say(
                '{question} Add --set "enrol:{local_id}=..." (yes or -)', child.text, child.pupil.local_id
            )
            yield child.row.problem("name", text)


def _pupil_question(unsure: UnsurePupil) -> str:
    """Return the question that asks which pupil some rows mean, with row numbers, name and reason."""
    rows = ", ".join(map(str, unsure.rows[:ROWS_SHOWN]))
    if (more := len(unsure.rows) - ROWS_SHOWN) > 0:
        rows += " " + say("and {count} more", more)
    return f"{say('row {row}', rows)}: {unsure.name}. {translated(unsure.why)}"


def _parse_answers(assignments: Sequence[str], file: FileSheets, school: SchoolData) -> dict[Key, str]:
    """Parse the ``--set FIELD=VALUE`` options into answers. Raises `Usage` for a wrong field or value."""
    answers = {}
    for name, typed in take_assignments(assignments).items():
        field_name, _, about = name.partition(":")
        question = Question(field_name, about if field_name == "enrol" else _about(field_name, about, file))
        try:
            answers[question.key] = answer_to(worded(question, None, school), typed, school)
        except Usage as error:
            raise Usage("--set {name}={text}: {why}", name, typed, str(error)) from None
    return answers


def _about(name: str, typed: str, file: FileSheets) -> str:
    """Return the scope of an option's answer. A place may name a sheet; the default is the first sheet.

    A bare ``7`` or ``A`` is a word of the file after ``value:`` and ``rows:``, or if no column has this name.
    """
    match = _PLACE.fullmatch(typed)
    table, is_place, rest = typed.partition("!")
    if is_place:
        numbers = {sheet.name: str(number) for number, sheet in enumerate(file.sheets, 1)}
        table = table if re.fullmatch(r"[0-9.]+", table) else numbers.get(table, table)
    if not typed:
        return ""
    if match is None and (is_place or name == "pupil"):
        return f"{table}!{plain(rest)}" if is_place else f"1!{plain(typed)}"
    if match is None:
        return plain(typed)
    is_column = typed.isalpha() and number_of(typed) in file.sheets[0].columns
    if not (is_place or match[2]) and (name in (VALUE, ROWS) or not (is_column or typed.isdecimal())):
        return plain(typed)
    word = f":{plain(match[2])}" if match[2] else ""
    return f"{table if is_place else 1}!{match[1] or ''}{word}"


def _only_sheet(name: str, file: FileSheets) -> Answers:
    """Return the answers that leave out every sheet except ``name``; no answers without a name."""
    names = [sheet.name for sheet in file.sheets]
    if name and name not in names:
        raise Usage(
            "{file} has no sheet {sheet}; its sheets are {sheets}", file.name, repr(name), ", ".join(names)
        )
    others = [number for number, other in enumerate(names, 1) if name and other != name]
    return {("table", f"{number}!"): NOTHING for number in others} | (
        {("table", f"{names.index(name) + 1}!"): YES}
        if name and file.sheets[names.index(name)].is_hidden
        else {}
    )


def _notice(options: ImportOptions) -> ShownNotice | None:
    """Return the privacy notice that families were shown (hash, day, language) from the options, or None."""
    if options.notice_file is None and options.notice_hash is None:
        return None
    if options.shown_on is None or (options.notice_file and options.notice_hash):
        raise Usage("give --shown-on DATE, and either --notice-file FILE or --notice-hash HEX")
    text_hash = hash_file(options.notice_file) if options.notice_file else options.notice_hash
    assert text_hash is not None
    return ShownNotice(text_hash=text_hash, shown_on=options.shown_on, language=options.notice_lang)


def read_input(path: Path) -> bytes:
    """Return the content of a file, or of standard input for ``-``."""
    return sys.stdin.buffer.read(FILE_BYTES_MAX + 1) if str(path) == "-" else read_bytes(path)


def read_saved(path: Path) -> SavedReading:
    """Read a file written by ``--save-reading``. Raises `Usage` for any other file."""
    if (saved := parse_saved(read_file(path, bytes_max=READING_BYTES_MAX))) is None:
        raise Usage("{path} does not say how to read the file: write it with --save-reading", path)
    return saved
