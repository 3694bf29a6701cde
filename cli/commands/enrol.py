"""``pledger enrol``: enrols one pupil, and prints the model notice."""

from __future__ import annotations

import datetime
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import cast, get_args

import click

from cli.terminal import output
from cli.terminal.answer import Table
from cli.terminal.options import ADDRESS, ISO_DATE, command, offline_option
from cli.terminal.own_node import await_own_node
from cli.terminal.prompts import confirmed_by_person, with_session
from cli.terminal.results import answer_of
from ledger.schema.record_types import school_year
from pledger.base.files import hash_file
from pledger.drafts.cells import clean
from pledger.drafts.values import value_of
from pledger.errors import Usage
from pledger.i18n import headings, say, translated
from pledger.protocol.messages import Unreachable
from pledger.spoken import spoken, value_text
from pledger.workspace.model.pupil import Pupil, level_of_class
from pledger.workspace.pupils.enrolment import Enrolment, ShownNotice, record_enrolment
from pledger.workspace.pupils.newcomers import (
    CHILD_DOUBTS,
    EntryType,
    Newcomer,
    default_level,
    read_newcomers,
)
from pledger.workspace.pupils.privacy_notice import ModelNotice, model_notice
from pledger.workspace.recording.plan import make_plan, refuse_plan
from pledger.workspace.sync.school_name import REGISTRATION, refresh_registration
from pledger.workspace.sync.session import Session

MODEL = "model"
"""The value of ``--notice`` that stands for the model notice."""


@command(
    "enrol",
    'pledger enrol p2 "Tobias Quillfeather" --class 10A',
    'pledger enrol p3 "Ada Byron" --class 7B --since 2026-09-01 --how transfer --notice model '
    "--shown-on 2026-08-28",
    "pledger enrol --print-notice",
)
@click.argument("local_id", metavar="LOCAL_ID", required=False)
@click.argument("name", required=False)
@click.option("--class", "class_name", metavar="CLASS", help="The name of the class, such as 10A or Oak.")
@click.option(
    "--year-of-study",
    "level",
    type=click.IntRange(min=0),
    help="For a new class whose name is not like 10A; 0 for pre-school.",
)
@click.option("--since", type=ISO_DATE, help="The first day in this class. Nothing earlier can be recorded.")
@click.option("--how", type=click.Choice(get_args(EntryType)), help="How the pupil came into this class.")
@click.option(
    "--second-number",
    metavar="NUMBER",
    default="",
    help="A further number, such as the state's, by which files can name the pupil.",
)
@click.option(
    "--notice",
    type=ADDRESS,
    metavar="FILE|model",
    help="The notice that the family was given: your own file, or the model notice.",
)
@click.option("--shown-on", type=ISO_DATE, help="The day on which the family was given the notice.")
@click.option(
    "--print-notice", is_flag=True, help="Print the model notice with the school's name, and enrol nobody."
)
@click.option(
    "--confirm",
    "confirmed",
    type=click.Choice(CHILD_DOUBTS),
    multiple=True,
    help="Answer a question about the pupil with yes, such as that about a namesake.",
)
@offline_option
@with_session
def enrol_command(
    session: Session,
    local_id: str | None,
    name: str | None,
    class_name: str | None,
    level: int | None,
    since: datetime.date | None,
    how: EntryType | None,
    second_number: str,
    notice: str | None,
    shown_on: datetime.date | None,
    print_notice: bool,
    confirmed: Sequence[str],
    offline: bool,
) -> None:
    """Enrol one pupil. LOCAL_ID is the school's own number for the pupil.

    The family must get a notice first. In a terminal the command asks for what is missing, shows what it will
    sign, and asks whether they have got the notice. A script names --since, --how, --notice and --shown-on.
    Name, class and numbers stay on this computer. For a whole class use pledger import.

    A local id belongs to one child for ever. A pupil who has left and comes back gets a new portfolio, and
    the family needs a new slip.
    """
    if not offline:
        await_own_node(session.workspace)
    if print_notice:
        model = _model_notice(session, offline=offline)
        output.show({"text": model.text, "sha256": model.hash.hex()}, *model.text.splitlines())
        return
    if local_id is None or name is None or class_name is None:
        raise Usage('name the pupil and the class, such as: pledger enrol p1 "Ada Byron" --class 10A')
    is_asked = notice is None or shown_on is None
    if is_asked and not output.is_attended():
        raise Usage(
            "there is no terminal to ask whether the family has got the notice: add --shown-on DATE, and "
            "--notice FILE or --notice model (pledger enrol --print-notice prints that text)"
        )
    shown, notice_file = _notice(session, notice, shown_on or session.now().date(), offline=offline)
    newcomer = _newcomer(session, (clean(local_id), clean(name), clean(class_name)), level, since, how, shown)
    newcomer = replace(newcomer, second_number=clean(second_number), confirmed=confirmed)
    enrolment = read_newcomers(session, [newcomer], shown, say("command line"))
    if answered := confirmed_by_person(enrolment.problems, CHILD_DOUBTS):
        newcomer = replace(newcomer, confirmed=(*confirmed, *answered))
        enrolment = read_newcomers(session, [newcomer], shown, say("command line"))
    _sign(session, enrolment, shown, notice_file, is_asked=is_asked, offline=offline)


COMMANDS = [enrol_command]


def _newcomer(
    session: Session,
    names: tuple[str, str, str],
    level: int | None,
    since: datetime.date | None,
    how: EntryType | None,
    notice: ShownNotice,
) -> Newcomer:
    """Return the child with a local id, name and class. Ask a person for the values that are missing.

    0.1.0 documented defaults for them. So its scripts keep these for one release, and get a warning.
    """
    local_id, _, class_name = names
    known = session.register.pupils.get(local_id)
    is_new = known is None or bool(known.left)
    if is_new and output.is_attended():
        level = _ask_level(session, class_name) if level is None else level
        since, how = since or _ask_first_day(), how or _ask_entry_type()
    level_text = default_level(session.register, class_name) if level is None else str(level)
    if is_new and not level_text:
        raise Usage("«{name}» needs its year of study: add --year-of-study, 0 for pre-school", class_name)
    usual_day = min(_start_of_school_year(session.now().date()), notice.shown_on)
    child = Newcomer(
        *names, since=since or usual_day, how=how or _usual_entry(level_text, known), class_level=level
    )
    assumed = [] if since else [f"--since {child.since}"]
    assumed += [] if how else [f"--how {child.how}"]
    if level is None and not level_of_class(session.register.pupils.values(), class_name):
        assumed.append(f"--year-of-study {level_text}")
    if is_new and assumed:
        options = " ".join(assumed)
        output.remark(
            say("warning: assuming {options}. Give the true values: the next release requires them", options)
        )
    return child


def _sign(
    session: Session,
    enrolment: Enrolment,
    notice: ShownNotice,
    notice_file: Path,
    *,
    is_asked: bool,
    offline: bool,
) -> None:
    """Check the enrolment of a child at the node, show the values, sign, and print the result."""
    plan = make_plan(session, enrolment.drafts, enrolment.problems, offline=offline, again=True)
    if plan.problems:
        output.show_answer(answer_of(refuse_plan(plan)), enrolled=0)
        return
    if not enrolment.chosen:
        record_enrolment(session, enrolment, plan, offline=offline)
        lines = [say("{name} is enrolled already.", enrolment.children[0].pupil.name)]
        output.show(
            {"enrolled": 0}, *lines, *([say("The second number is saved.")] if enrolment.numbered else [])
        )
        return
    table = _signed_values(enrolment, notice, notice_file)
    if is_asked and not output.ask_yes(say("Has the family been given this notice?"), table):
        raise Usage("nothing was signed: give the family the notice first. It is in {path}", notice_file)
    recording = record_enrolment(session, enrolment, plan, offline=offline)
    answer = answer_of(recording)
    parts = answer.parts if is_asked else (table, *answer.parts)
    output.show_answer(replace(answer, parts=parts), enrolled=int(not recording.is_refused))


def _ask(question: str, choices: Mapping[str, str]) -> str:
    """Return a person's answer; raise `Usage` for an empty answer."""
    if answer := clean(output.ask_choice(question, choices)):
        return answer
    raise Usage("no answer: nothing was signed")


def _ask_level(session: Session, class_name: str) -> int:
    """Return the year of study of a class, and ask for it unless its pupils or its name state it."""
    level = level_of_class(session.register.pupils.values(), class_name)
    while not level.isdecimal():
        level = _ask(say("Which year of study is {name}? (a number, 0 for pre-school)", class_name), {})
    return int(level)


def _ask_first_day() -> datetime.date:
    while True:
        typed = _ask(say("Since when has the pupil attended this class? (YYYY-MM-DD)"), {})
        day, fault = value_of(typed, {"format": "date"})
        if not fault:
            return datetime.date.fromisoformat(day)
        output.remark(translated(fault))


def _ask_entry_type() -> EntryType:
    ways = {way: value_text("entry_type", way, {}) for way in get_args(EntryType)}
    return cast("EntryType", _ask(spoken("label", "entry_type"), ways))


def _start_of_school_year(today: datetime.date) -> datetime.date:
    """Return the last 1 September. The ledger refuses awards from before a pupil's first day."""
    return datetime.date(int(school_year(today)[:4]), 9, 1)


def _usual_entry(level: str, known: Pupil | None) -> EntryType:
    """Return how a single child usually comes into a class."""
    if known is not None and known.left:
        return "re_entry"
    return "new" if level in ("0", "1") else "transfer"


def _model_notice(session: Session, *, offline: bool) -> ModelNotice:
    """Return the model notice with the school's registered name; without the node, with the name last
    known."""
    if not offline:
        try:
            refresh_registration(session)
        except Unreachable:
            if not REGISTRATION.read(session.store).title:
                raise
    return model_notice(session.record_schema, REGISTRATION.read(session.store))


def _notice(
    session: Session, named: str | None, day: datetime.date, *, offline: bool
) -> tuple[ShownNotice, Path]:
    """Return the notice's hash and date, and the notice's file. Print a model notice on first use."""
    if named not in (None, MODEL):
        return ShownNotice(text_hash=hash_file(Path(named)), shown_on=day), Path(named)
    model, home = _model_notice(session, offline=offline), session.workspace.home
    if named is None and not model.path_in(home).exists():
        output.remark_parts("", *model.text.splitlines(), "")
    return model.keep(home, day), model.path_in(home)


def _signed_values(enrolment: Enrolment, notice: ShownNotice, notice_file: Path) -> Table:
    """Return a table of the values that are signed."""
    [child] = enrolment.chosen
    [fields] = [draft.fields for draft in enrolment.drafts if draft.kind == "enrolment"]
    rows = [(spoken("label", name), value_text(name, value, fields)) for name, value in fields.items()]
    rows += [
        (spoken("title", "notice"), str(notice_file)),
        (spoken("label", "shown_on"), notice.shown_on.isoformat()),
    ]
    title = f"{' · '.join(child.pupil.numbers)}: {child.pupil.name}, {child.row.cells['class']}"
    return Table(columns=headings(["field", "value"]), rows=rows, title=title)
