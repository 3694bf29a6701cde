"""Changes the class register: adds, moves or renames a pupil, and joins two local ids.

The form that adds a pupil has the columns of a class list, and the same checks.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from functools import partial

from cli.office.pages.privacy_notice import chosen_notice
from cli.office.pages.pupils import (
    class_address,
    classes_of,
    enrolments_to_correct,
    pupil_at,
    pupil_in,
    pupil_page,
)
from cli.office.pages.records import other_pupils, signing_texts
from cli.office.pages.signing import SigningTexts, propose, propose_corrections, propose_draft, refusal_text
from cli.office.parts.backup_folder import question_before_enrolment
from cli.office.web.errors import refuse
from cli.office.web.render import day, word
from cli.office.web.responses import Answer, GoTo, Message, Page, PageRequest, page, path_of
from cli.office.web.routes import NOT_OFFERED, Job, Routes
from cli.office.web.state import Office
from cli.wording.advice import problem_text
from pledger.drafts.cells import clean
from pledger.drafts.names import is_called
from pledger.drafts.rows import SECOND_NUMBER, YES, Row
from pledger.i18n import family_languages, say, translated
from pledger.spoken import spoken
from pledger.workspace.model.pupil import (
    Pupil,
    by_number,
    class_fault,
    class_text,
    earlier_stays,
    level_of_class,
    second_number_fault,
)
from pledger.workspace.pupils.class_moves import (
    move_pupil,
    plan_move,
    warnings_about_move,
)
from pledger.workspace.pupils.enrolment import (
    ListedChild,
    ShownNotice,
    draft_same_child,
    read_enrolment,
    record_enrolment,
    return_choices,
)
from pledger.workspace.pupils.new_year import Step
from pledger.workspace.pupils.stays import join_stays, joinable_stays, separate_stay
from pledger.workspace.recording.corrections import DEFAULT_REASON, Corrector
from pledger.workspace.recording.plan import make_plan, record_plan
from pledger.workspace.reports.view import WorkspaceView
from pledger.workspace.store.register import PupilNames
from pledger.workspace.sync.session import Session

routes = Routes()
_CHILD_FIELDS = ("name", "local_id", SECOND_NUMBER, "class", "class_level", "date", "entry_type")


@routes.form("add", task="enrol", fills_form=True)
@routes.get("add/{in_class}", task="enrol")
def add_pupil(office: Office, request: PageRequest) -> Job:
    """Show the form for a new pupil. If it is filled in, check the child like a row of a class list."""
    notice = shown_notice(office, request)
    if not request.text("name") or request.text("change"):
        return _new_pupil_form(office, request)
    if notice is None:
        fault = say("Choose the privacy notice that the family was shown, and enter the date.")
        return _new_pupil_form(office, request, fault=fault)
    typed = {name: clean(request.text(name)) for name in _CHILD_FIELDS}
    level = typed["class_level"] or level_of_class(office.view().register.pupils.values(), typed["class"])
    if office.offers("classes") and (fault := _class_fault_of(typed, level)):
        return _new_pupil_form(office, request, fault=fault)
    session = yield say("Contacting the server")
    cells = {name: text for name, text in (typed | {"class_level": level}).items() if text}
    row = Row(file="", number=0, cells=cells, cell="1")
    answer = request.text("same_as") or (YES if request.text("is_another") else "")
    enrolment = read_enrolment(session, [row], notice, {"1": answer == YES or answer} if answer else {})
    [child] = enrolment.children
    if child.is_open:
        return _new_pupil_form(office, request, child=child)
    shown = SigningTexts(
        title=say("Enrol {name}", typed["name"]),
        back=path_of(child.pupil),
        done=say("The enrolment is complete. Now make the family's slip."),
    )
    if not child.is_chosen:
        return refuse(child.text or say("{name} is enrolled already.", child.pupil.name))
    plan = make_plan(session, enrolment.drafts, enrolment.problems, offline=False, again=True)
    if plan.problems:
        return refuse(*map(problem_text, plan.problems))
    rows = [(say("Enrolled since"), "", day(child.row.cells["date"]))]
    if office.offers("classes"):
        rows = [
            (say("Class"), "", class_text(child.row.cells["class"], level)),
            (say("First day in the class"), "", day(child.row.cells["date"])),
            (spoken("label", "entry_type"), "", word(child.row.cells["entry_type"], "entry_type")),
        ]
    rows.append((say("Number"), "", " · ".join(child.pupil.numbers)))
    rows += [(say("Attended before"), "", child.text)] if child.same_as else []
    sign = partial(record_enrolment, enrolment=enrolment, plan=plan, offline=False)
    return propose(office, session, shown, plan.records, sign, rows=rows)


def _class_fault_of(typed: Mapping[str, str], level: str) -> str:
    """Return why the form for a new pupil cannot put the child into a class, or ""."""
    if not (typed["class"] and typed["date"] and typed["entry_type"]):
        return say("Enter the class and the first day, and choose where the child comes from.")
    return translated(class_fault(typed["class"], level))


def shown_notice(office: Office, request: PageRequest) -> ShownNotice | None:
    """Return the privacy notice that the family was shown; by default the last notice used."""
    known = last_notice(office.view())
    return chosen_notice(office, request, known[0] if known else b"")


def last_notice(view: WorkspaceView) -> tuple[bytes, str] | None:
    """Return the hash of the notice that a family was shown last, and the day (ISO)."""
    shown = [record.fields for record in view.recent("notice")]
    last = max(shown, key=lambda fields: str(fields["shown_on"]), default=None)
    return (bytes.fromhex(last["text_hash"]), last["shown_on"]) if last else None


def _new_pupil_form(
    office: Office, request: PageRequest, *, child: ListedChild | None = None, fault: str = ""
) -> Page:
    """Return the page with the form for a new pupil, with the typed values.

    If ``child`` is given, the page asks a question about this child. ``fault`` says what is missing.
    """
    if question := question_before_enrolment(office, "add"):
        return question
    view = office.view()
    classes = {class_address(school_class): school_class.name for school_class in classes_of(view.register)}
    return page(
        "add.html",
        local_id=request.text("local_id"),
        second_number=request.text(SECOND_NUMBER),
        classes=[*classes.values()],
        name=request.text("name"),
        class_name=request.text("class") or classes.get(request.text("in_class"), ""),
        level=request.text("class_level"),
        date=request.text("date"),
        entry_type=request.text("entry_type"),
        has_patronymics="ru" in family_languages(view.record_schema),
        shown_on=request.text("shown_on") or office.today.isoformat(),
        notice=last_notice(view),
        is_model=bool(request.text("is_model")),
        child=child,
        returns=return_choices(child.old_ids) if child else {},
        fault=fault,
        status=422 if fault else 200,
    )


@routes.post("enrolments/correct", task="move")
def correct_enrolments(office: Office, request: PageRequest) -> Job:
    """Propose to move each misdated enrolment into the school year in which it was signed."""
    misdated = enrolments_to_correct(office)
    session = yield say("Contacting the server")
    corrector = Corrector(session)
    title = say("Correct the enrolments")
    corrections = [corrector.correct(old, cells, DEFAULT_REASON, title) for _, old, cells in misdated]
    names = [f"{pupil.name} ({pupil.enrolments[0].facts['class']})" for pupil, _, _ in misdated]
    note = say("Sign only if the children were in these classes on the new date.")
    return propose_corrections(
        office, session, SigningTexts(title, "classes", ", ".join(names)), corrections, note
    )


@routes.form("pupils/{pupil}/twice", pupil_in, task="join_pupils")
def join_pupils(office: Office, request: PageRequest, pupil: Pupil) -> Job:
    """Link the two numbers of a child who was enrolled twice.

    Ask for the other number, then show the linking record for signing.
    """
    view = office.view()
    title = say("Enrolled twice")
    other = pupil_at(view, request.text("other"))
    if other is None:
        return pupil_page("twice.html", pupil, title=title, classes=other_pupils(view, pupil))
    session = yield say("Contacting the server")
    draft = draft_same_child(session, pupil, other)
    rows = [(other.name, other.local_id, say("the same person as {local_id}", pupil.local_id))]
    return propose_draft(office, session, signing_texts(pupil, title), draft, rows=rows)


@routes.form("pupils/{pupil}/stays", pupil_in, task="move")
def change_stays(office: Office, request: PageRequest, pupil: Pupil) -> Job:
    """Show a returning pupil's earlier enrolments, or link or unlink the chosen enrolment."""
    view = office.view()
    earlier = pupil_at(view, request.text("earlier"))
    wrong = pupil_at(view, request.text("separate"))
    if earlier is not None:
        session = yield say("Attended before")
        join_stays(session, earlier, pupil)
        return GoTo(path_of(pupil), Message(say("Saved.")))
    if wrong is not None:
        session = yield say("Attended before")
        separate_stay(session, wrong)
        return GoTo(path_of(pupil), Message(say("Saved.")))
    joinable = joinable_stays(view.register.pupils, pupil)
    return pupil_page(
        "stays.html",
        pupil,
        title=say("Attended before"),
        joined=earlier_stays(view.register.pupils, pupil),
        joinable=sorted(joinable, key=lambda stay: (not is_called(stay.name, pupil.name), stay.name)),
    )


@routes.form("pupils/{pupil}/name", pupil_in)
def rename(office: Office, request: PageRequest, pupil: Pupil) -> Job:
    """Give a pupil another name, second number or class. Only a new class needs a signature."""
    name = clean(request.text("name"))
    to_class = request.text("to")
    if not name:
        classes = [found.name for found in classes_of(office.view().register) if found.school == pupil.school]
        title = (
            say("Change class, name or number") if office.offers("classes") else say("Change name or number")
        )
        return pupil_page("name.html", pupil, title=title, classes=classes)
    if to_class not in ("", pupil.class_name) and not office.offers("move", pupil):
        return NOT_OFFERED
    session = yield say("Contacting the server")
    current = session.register.pupils[pupil.local_id]
    needs_slip = name != current.name and bool(current.slip) and office.offers("act_for_family", pupil)
    number = clean(request.text(SECOND_NUMBER)) if SECOND_NUMBER in request.fields else current.second_number
    if fault := second_number_fault(by_number(session.register.pupils.values()), current, number):
        return refuse(translated(fault))
    if (changed := replace(current.with_second_number(number), name=name)) != current:
        session.store_names(changed)
    if to_class not in ("", pupil.class_name):
        advice = say("The family's slip still shows the old name. Make a new slip on the portfolio page.")
        shown = signing_texts(pupil, say("Move to another class"))._replace(done=advice if needs_slip else "")
        level = level_of_class(session.register.pupils.values(), to_class) or pupil.level  # a mixed class
        return _propose_move(
            office, session, shown, pupil, Step(to_class, day=request.text("date"), typed_level=level)
        )
    if needs_slip:
        return GoTo(f"{path_of(pupil)}/slip/renamed")
    return GoTo(
        path_of(pupil), Message(say("The name has been changed.") if name != current.name else say("Saved."))
    )


def _propose_move(office: Office, session: Session, shown: SigningTexts, pupil: Pupil, step: Step) -> Answer:
    """Return the page that proposes to move a pupil to another class, or the reasons against the move."""
    if step.fault:
        return refuse(translated(step.fault))
    if not step.day:
        return refuse(say("Enter the first day in the new class."))
    current = session.register.pupils[pupil.local_id]
    move, class_name = move_pupil(session, current, step.class_name, step.day, step.level)
    plan = plan_move(session, move)
    if plan.problems:
        if step.day > office.today.isoformat():
            early = say(
                "That date is in the future. To prepare a move in advance, use “The new school year”."
            )
            return refuse(early)
        if all(problem.code == "record.identity" for problem in plan.problems):
            return refuse(
                say(
                    "A move or an enrolment is already recorded for this child on that date. Choose a later "
                    "date."
                ),
            )
        return refuse(*map(refusal_text, plan.problems))
    rows = [(pupil.name, class_text(pupil.class_name, pupil.level), class_text(class_name, step.level))]
    named = PupilNames(classes={pupil.pseudonym: class_name})
    sign = partial(record_plan, plan=plan, named=named, offline=False)
    return propose(
        office, session, shown, plan.records, sign, rows=rows, notes=warnings_about_move(current, move)
    )
