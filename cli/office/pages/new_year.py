"""Guides the user into a new school year.

A draft is prepared from June, and each step is signed when it is due.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import date
from functools import partial

from cli.office.pages.enrolment import last_notice, shown_notice
from cli.office.pages.pupils import class_address, class_of
from cli.office.pages.signing import SigningTexts, propose, refusal_text
from cli.office.web.errors import describe_error, problem_line, refuse
from cli.office.web.render import day, word
from cli.office.web.responses import Answer, ErrorMessage, GoTo, Message, Page, PageRequest, in_address, page
from cli.office.web.routes import Job, Routes
from cli.office.web.state import Office
from ledger.sentence import Sentence
from pledger.drafts.cells import clean
from pledger.drafts.names import usual_spelling
from pledger.drafts.rows import Draft, WriterContext
from pledger.errors import ListRefused, Usage
from pledger.i18n import say, translated
from pledger.workspace.model.gradebook import SchoolClass
from pledger.workspace.model.pupil import Pupil, class_text, in_order, some_of
from pledger.workspace.store.local.new_year import Step, YearDraft, write_draft
from pledger.workspace.store.register import PupilNames, Register
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.pupils.class_moves import check_enrolments_unchanged, draft_move
from pledger.workspace.tasks.pupils.enrolment import draft_leaving, read_enrolment, record_enrolment
from pledger.workspace.tasks.pupils.new_year import (
    PREPARED_FROM_MONTH,
    check_draft,
    progress_of,
    read_draft,
    step_into,
    usual_step,
)
from pledger.workspace.tasks.recording.plan import flush_outbox, make_plan, record_plan
from pledger.workspace.tasks.recording.submit import SubmitResult, current_writer

routes = Routes()
PAGE = "year"
STAY = "stay"
"""The form value which means that the pupils missing from the new class list are not leaving."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ClassSteps:
    """A class's row in the new-year form.

    The row has the move or leaving that applies to most pupils, and each pupil's exception, if any.
    """

    name: str
    address: str
    step: Step
    pupils: Sequence[tuple[Pupil, Step]]


def _draft_of(office: Office, session: Session | None = None) -> YearDraft:
    source = session or office.view()
    return read_draft(source.store, source.register, source.record_schema, office.today)


def _with_steps(register: Register, draft: YearDraft) -> list[tuple[Pupil, Step]]:
    """Return each pupil with the move or leaving planned for the new school year, by class and name."""
    pupils = in_order(pupil for pupil in register.pupils.values() if pupil.pseudonym in draft.steps)
    return [(pupil, draft.steps[pupil.pseudonym]) for pupil in pupils]


def _class_steps(register: Register, draft: YearDraft) -> list[ClassSteps]:
    """Return a row for each class. A mixed class has a row for each of its years of study."""
    by_class = dict[tuple[SchoolClass, str], list[tuple[Pupil, Step]]]()
    for pupil, step in _with_steps(register, draft):
        by_class.setdefault((class_of(pupil), pupil.level), []).append((pupil, step))
    is_preschool = all(level == "0" for _, level in by_class)
    return [
        ClassSteps(
            name=school_class.name if is_preschool else class_text(school_class.name, level),
            address=f"{class_address(school_class)}-{level}",
            step=usual,
            pupils=[(pupil, Step() if step == usual else step) for pupil, step in members],
        )
        for (school_class, level), members in by_class.items()
        for usual in [usual_step(step for _, step in members)]
    ]


@routes.get("year", task="new_year")
def show_year(office: Office, request: PageRequest) -> Answer:
    """Show the draft plan for the new school year, and which of its changes can be signed now."""
    return _page(office, _draft_of(office))


def _page(office: Office, draft: YearDraft, *, error: ErrorMessage | None = None) -> Page:
    view = office.view()
    here = in_order(pupil for pupil in view.register.pupils.values() if pupil.is_here)
    year_end = date(draft.year + 1, 6, 30)
    rights_end = office.last_day_of_rights(lambda day: day < year_end)
    return page(
        "new_year.html",
        draft=draft,
        classes=_class_steps(view.register, draft),
        exit_types=view.record_schema.kinds["transfer"].schema["properties"]["exit_type"]["enum"],
        entry_types=view.record_schema.kinds["enrolment"].schema["properties"]["entry_type"]["enum"],
        progress=progress_of(view.register, draft, office.today),
        unlisted=_unlisted(here, draft),
        overtaken=[pupil for pupil in here if pupil.pseudonym in draft.overtaken],
        repeating=[pupil for pupil in here if draft.is_repeating(pupil)],
        next_from=date(draft.year + 1, PREPARED_FROM_MONTH, 1),
        notice=last_notice(view) if draft.newcomers else None,
        rights_end=rights_end,
        needs_renewal=rights_end is not None and rights_end < year_end,
        error=error,
        status=422 if error else 200,
    )


def _unlisted(pupils: Iterable[Pupil], draft: YearDraft) -> list[Pupil]:
    """Return the ``pupils`` who are missing from the new class list and are not leaving."""
    return [
        pupil
        for pupil in pupils
        if pupil.is_here and pupil.pseudonym in draft.unlisted
        if not draft.steps.get(pupil.pseudonym, Step()).exit_type
    ]


@routes.post("year", task="new_year")
def save_draft(office: Office, request: PageRequest) -> Job:
    """Save the dates, moves and leavings from the form in the draft. Nothing is signed."""
    session = yield say("Saving the draft")
    draft = _typed_draft(request, session.register, _draft_of(office, session))
    try:
        check_draft(draft)
    except Usage as error:
        return _page(office, replace(draft, is_saved=False), error=describe_error(error))
    write_draft(session.store, draft)
    return GoTo(PAGE, Message(say("The draft is saved. Nothing is signed yet.")))


def _typed_draft(request: PageRequest, register: Register, draft: YearDraft) -> YearDraft:
    """Return the draft plan for the new school year, updated with the values in the form.

    A pupil's plan stays unchanged if the pupil is missing from the form, or has changed class since it was
    shown.
    """
    steps = dict(draft.steps)
    for shown in _class_steps(register, draft):
        usual = _typed_step(request, shown.address, shown.step)
        for pupil, step in shown.pupils:
            address = f"{shown.address}-{in_address(pupil.pseudonym)}"
            if f"to-{address}" in request.fields:
                own = _typed_step(request, address, step)
                has_own_way = own.class_name or own.typed_level or own.exit_type
                steps[pupil.pseudonym] = own if has_own_way else usual._replace(day=own.day or usual.day)
    unlisted = _unlisted(register.pupils.values(), draft)
    answer = request.text("unlisted")
    if answer not in ("", STAY):
        unchanged = (
            pupil for pupil in unlisted if steps.get(pupil.pseudonym) == draft.steps.get(pupil.pseudonym)
        )
        steps |= {pupil.pseudonym: Step(exit_type=answer) for pupil in unchanged}
    dropped = request.texts("dropped")
    return replace(
        draft,
        is_saved=True,
        last_day=request.text("last_day") or draft.last_day,
        first_day=request.text("first_day") or draft.first_day,
        steps=steps,
        newcomers=tuple(child for child in draft.newcomers if in_address("/".join(child)) not in dropped),
        unlisted=() if answer else draft.unlisted,
        overtaken=(),
    )


def _typed_step(request: PageRequest, address: str, shown: Step) -> Step:
    """Return the move to another class, or the leaving, that a row of the new-year form specifies.

    If the row has both a next class and a reason for leaving, the field that the user changed wins. A
    kindergarten's form has one year of study for all rows.
    """
    class_name = clean(request.text(f"to-{address}"))
    exit_type = request.text(f"exit-{address}")
    own_day = request.text(f"day-{address}")
    is_leaving = bool(exit_type) and not (class_name and shown.exit_type)
    if own_day == shown.day and is_leaving != bool(shown.exit_type):
        own_day = ""  # a date entered as a first day must not become a last day, or vice versa
    if is_leaving:
        return Step(exit_type=exit_type, day=own_day)
    level = clean(request.text(f"level-{address}")) or (class_name and request.text("level"))
    return step_into(usual_spelling(class_name), level, own_day)


@routes.post("year/check", task="new_year")
def check_step(office: Office, request: PageRequest) -> Job:
    """Show for signing the records that are due in one step of the new year.

    The step is ``leave``, ``move`` or ``enrol``.
    """
    name = request.text("step")
    if name not in ("leave", "move", "enrol"):
        return GoTo(PAGE)
    session = yield say("Contacting the server")
    draft = _draft_of(office, session)
    titles = {"leave": say("Leavers"), "move": say("Move up"), "enrol": say("New pupils")}
    shown = SigningTexts(title=titles[name], back=PAGE)
    progress = progress_of(session.register, draft, office.today)
    if not draft.is_saved:
        return refuse(say("Review the draft and save it first."))
    if not progress[name].due and progress[name].later:
        return refuse(say("You can sign this step on or after {day}.", day(progress[name].next_day)))
    if not progress[name].due:
        return refuse(say("This has already been recorded."))
    if name == "enrol" and (progress["leave"].due or progress["move"].due):
        return refuse(say("First sign the steps for the children who leave and who move up."))
    if name == "enrol":
        return _propose_newcomers(office, session, shown, draft, request)
    return _propose_steps(office, session, shown, draft, are_leaving=name == "leave")


def _propose_steps(
    office: Office, session: Session, shown: SigningTexts, year: YearDraft, *, are_leaving: bool
) -> Answer:
    """Show for signing the new school year's records that are due, for leavers or for pupils who stay."""
    due = _due_steps(office, session, year, are_leaving=are_leaving)
    spelled = session.register.spellings(step.class_name for _, step in due if step.class_name)
    pairs = [(pupil, step._replace(class_name=spelled.get(step.class_name, ""))) for pupil, step in due]
    drafts, faults = _draft_steps(session, year, pairs)
    if faults:
        return refuse(*faults)
    if not are_leaving and flush_outbox(session) and not session.outbox.waiting():
        check_enrolments_unchanged(session, drafts)
    numbered = [draft._replace(row=number) for number, draft in enumerate(drafts, start=1)]
    plan = make_plan(session, numbered, again=True)
    if plan.problems:
        names = {number: pupil.name for number, (pupil, _) in enumerate(pairs, start=1)}
        return refuse(*(f"{names[fault.row or 1]}: {refusal_text(fault)}" for fault in plan.problems))
    classes = {pupil.pseudonym: step.class_name for pupil, step in pairs if step.class_name}
    sign = partial(record_plan, plan=plan, named=PupilNames(classes=classes))
    rows = [
        (office.name_of(pupil), pupil.class_name, f"{_step_text(step)}, {day(draft.fields['date'])}")
        for (pupil, step), draft in zip(pairs, drafts, strict=True)
    ]
    notes = _doubts(year, [pupil for pupil, _ in pairs])
    return propose(
        office, session, shown, plan.records, _sign_and_save_draft(office, sign), rows=rows, notes=notes
    )


def _due_steps(
    office: Office, session: Session, year: YearDraft, *, are_leaving: bool
) -> list[tuple[Pupil, Step]]:
    """Return the leavers, or else the pupils who stay, whose step is due today or earlier."""
    return [
        (pupil, step)
        for pupil, step in _with_steps(session.register, year)
        if bool(step.exit_type) == are_leaving and year.day_of(pupil) <= office.today.isoformat()
    ]


def _draft_steps(
    session: Session, year: YearDraft, pairs: Sequence[tuple[Pupil, Step]]
) -> tuple[list[Draft], list[str]]:
    """Return the drafts of the pupils' steps, and a line for each fault that prevents signing."""
    drafts = list[Draft]()
    faults = list[str]()
    writer = current_writer(session)
    for pupil, step in pairs:
        if fault := year.order_fault(pupil):
            faults.append(f"{pupil.name}: {translated(fault)}")
        try:
            drafts.append(_draft_step(writer, pupil, step, year.day_of(pupil)))
        except ListRefused as error:
            faults += [f"{pupil.name}: {problem_line(problem)}" for problem in error.problems]
    return drafts, faults


def _doubts(year: YearDraft, pupils: Sequence[Pupil]) -> list[str]:
    """Return warnings about pupils whose plan for the new school year may be a mistake."""
    groups = {
        Sentence("These pupils will repeat the year: {names}"): [
            pupil for pupil in pupils if year.is_repeating(pupil)
        ],
        Sentence("These children are not in the new list: {names}"): _unlisted(pupils, year),
        Sentence("These children were moved after the draft was saved: {names}."): [
            pupil for pupil in pupils if pupil.pseudonym in year.overtaken
        ],
    }
    return [say(text, some_of([pupil.name for pupil in group])) for text, group in groups.items() if group]


def _draft_step(writer: WriterContext, pupil: Pupil, step: Step, day: str) -> Draft:
    if step.exit_type:
        return draft_leaving(writer, pupil, {"exit_type": step.exit_type, "date": day})
    return draft_move(writer, pupil, step.class_name, step.level, day)


def _step_text(step: Step) -> str:
    return class_text(step.class_name, step.level) or word(step.exit_type, "exit_type")


def _propose_newcomers(
    office: Office, session: Session, shown: SigningTexts, year: YearDraft, request: PageRequest
) -> Answer:
    """Propose the enrolment of the newcomers whose first day has come."""
    notice = shown_notice(office, request)
    if notice is None:
        return refuse(say("Choose the privacy notice that the family was shown, and enter the date."))
    rows = [
        child.row(number, year.first_day, request.text(f"how-{in_address(child.class_name)}"))
        for number, child in enumerate(year.newcomers, start=1)
    ]
    rows = [row for row in rows if row.cells["date"] <= office.today.isoformat()]
    if not all(row.cells["entry_type"] for row in rows):
        return refuse(say("Choose where the new children come from."))
    enrolment = read_enrolment(session, rows, notice, {row.address: True for row in rows})
    if names_of_leavers := [child.pupil.name for child in enrolment.children if child.leavers]:
        advice = say(
            "Former pupils have these names too: {names}. First enrol each of them with “Add a pupil”, with "
            "the number and class from the list. That page asks whether it is the same person.",
            some_of(names_of_leavers),
        )
        return refuse(advice)
    plan = make_plan(session, enrolment.drafts, enrolment.problems, again=True)
    if plan.problems:
        names: Mapping[str, str] = {row.cell: row.cells["name"] for row in rows}
        faults = (f"{names.get(problem.cell, '')}: {problem_line(problem)}" for problem in plan.problems)
        return refuse(*faults)
    notes = [
        f"{child.pupil.name}: {child.text or say('already enrolled')}"
        for child in enrolment.children
        if child.text or not child.is_chosen
    ]
    table = [
        (child.pupil.name, "", _enrolment_text(child.row.cells, child.pupil.local_id))
        for child in enrolment.chosen
    ]
    sign = partial(record_enrolment, enrolment=enrolment, plan=plan)
    return propose(
        office, session, shown, plan.records, _sign_and_save_draft(office, sign), rows=table, notes=notes
    )


def _enrolment_text(cells: Mapping[str, str], local_id: str) -> str:
    class_name = class_text(cells["class"], cells["class_level"])
    return f"{class_name}, {day(cells['date'])}, {word(cells['entry_type'], 'entry_type')}, № {local_id}"


def _sign_and_save_draft(
    office: Office, sign: Callable[[Session], SubmitResult]
) -> Callable[[Session], SubmitResult]:

    def finish(session: Session) -> SubmitResult:
        """Sign, and drop the signed changes from the draft, so that editing a pupil cannot revive them."""
        recording = sign(session)
        write_draft(session.store, _draft_of(office, session))
        return recording

    return finish
