"""``pledger marksheets``: saves marksheets for teachers, and signs the marks in the returned files."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import click

from cli.commands.school.plans import SigningOptions
from cli.commands.school.returned_marksheets import sign_returned
from cli.terminal import output
from cli.terminal.options import (
    FILE,
    OUTPUT_FILE,
    again_option,
    command,
    correct_option,
    group,
    offline_option,
    plan_options,
    skip_bad_option,
)
from cli.terminal.prompts import with_session
from ledger.schema.record_types import school_year
from pledger.drafts.cells import clean
from pledger.drafts.curricula import question_about
from pledger.errors import Usage
from pledger.i18n import say, translated
from pledger.sheets.reader import read_bytes
from pledger.workspace.importing.preview import ImportedFile
from pledger.workspace.model.gradebook import year_before
from pledger.workspace.reports.export import hand_out
from pledger.workspace.reports.marksheets import MARKS, format_marksheets, plan_marksheets, title_of
from pledger.workspace.reports.view import WorkspaceView
from pledger.workspace.store.subjects import SchoolLists
from pledger.workspace.sync.session import Session


@command(
    "save",
    "pledger marksheets save --year 2026/2027 --term t1 --scale gcse --subject Art --subject PE -o t1.zip",
    "pledger marksheets save --year 2026/2027 --term t1 --scale gcse --class 10A --subject Art -o 10A.xlsx",
)
@click.option("--year", required=True, metavar="YEAR", help="The school year, such as 2026/2027.")
@click.option("--term", required=True, metavar="TERM", help="The term, such as q1, t1 or year.")
@click.option(
    "--scale",
    required=True,
    metavar="SCALE",
    help="The marking scale. For a list, see pledger kinds subject_result.",
)
@click.option(
    "--class",
    "names",
    multiple=True,
    metavar="CLASS",
    help="A class to make marksheets for; may be repeated. Default: all classes.",
)
@click.option(
    "--subject",
    "subjects",
    multiple=True,
    metavar="SUBJECT",
    help="A subject to make marksheets for; may be repeated. Default: all subjects in which the class has "
    "marks that year.",
)
@click.option(
    "-o",
    "target",
    required=True,
    type=OUTPUT_FILE,
    help="The file to create: .zip, or .xlsx for a single marksheet.",
)
@with_session
def save_command(
    session: Session,
    year: str,
    term: str,
    scale: str,
    names: tuple[str, ...],
    subjects: tuple[str, ...],
    target: Path,
) -> None:
    """Save a workbook for each class and subject, in which a teacher fills in the final marks."""
    view = WorkspaceView(session.workspace, session.store)
    this_year = school_year(session.now().date())
    properties = view.record_schema.kinds[MARKS].schema["properties"]
    _check_among("--year", year, [this_year, year_before(this_year)])
    _check_among("--term", term, properties["term"]["enum"])
    _check_among("--scale", scale, properties["scale"]["enum"])
    book = view.gradebook(year)
    for name in names:
        _check_among("--class", name, [school_class.name for school_class in book.classes])
    classes = [school_class for school_class in book.classes if not names or school_class.name in names]
    subjects = tuple(map(clean, subjects))
    _confirm_new_subjects(view.lists, subjects)
    headings = plan_marksheets(view, book, classes, subjects, term, scale)
    ending = target.suffix.lower()
    if ending != ".zip" and (ending != ".xlsx" or len(headings) > 1):
        raise Usage("{path}: the name must end in .zip, or in .xlsx for a single marksheet", target)
    hand_out(session, format_marksheets(session, view, headings, is_archive=ending == ".zip"), target)
    output.show(
        {"file": str(target), "marksheets": len(headings)},
        *map(title_of, headings),
        say("marksheets saved in {path}: {number}", path=target, number=len(headings)),
    )


def _confirm_new_subjects(lists: SchoolLists, subjects: Sequence[str]) -> None:
    for subject in filter(lists.is_new_subject, subjects):
        output.remark(translated(question_about(subject, lists.subjects)))
        if not (output.is_attended() and output.ask_yes(say("Use «{subject}» as a new subject?", subject))):
            raise Usage("nothing was saved: correct the subject, or add it first with pledger subjects --add")


def _check_among(option: str, typed: str, known: Sequence[str]) -> None:
    if typed not in known:
        raise Usage(
            "{option} {typed}: choose one of {known}",
            option=option,
            typed=typed,
            known=", ".join(known) or "-",
        )


@command("sign", "pledger marksheets sign 10A.xlsx")
@click.argument("files", metavar="FILE...", nargs=-1, required=True, type=FILE)
@skip_bad_option
@correct_option
@again_option
@plan_options
@offline_option
@with_session
def sign_command(session: Session, files: tuple[Path, ...], **options: bool) -> None:
    """Sign the marks in returned marksheets, all under one signature.

    The command lists every file and mark that cannot be imported. Existing records are not changed.
    """
    returned = [ImportedFile(name=path.name, data=read_bytes(path)) for path in files]
    sign_returned(session, returned, SigningOptions(**options))


COMMANDS = [
    group(
        "marksheets",
        "Save marksheets for teachers, and sign the returned ones.",
        save_command,
        sign_command,
        hidden=True,
    )
]
