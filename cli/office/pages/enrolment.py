"""Changes the class register: adds, moves or renames a pupil, and joins two local ids.

The form that adds a pupil has the columns of a class list, and the same checks.
"""

from collections.abc import Iterator, Mapping, Sequence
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
from cli.office.web.errors import problem_line, refuse
from cli.office.web.render import day, term_name, word
from cli.office.web.responses import Answer, GoTo, Message, Page, PageRequest, page, path_of
from cli.office.web.routes import NOT_OFFERED, Job, Routes
from cli.office.web.state import Office
from cli.wording.results import earlier_admission_texts
from ledger.records.state import Use
from pledger.drafts.cells import cell_fault, clean
from pledger.drafts.kinds import MARKS
from pledger.drafts.names import is_called, loose, name_list
from pledger.drafts.rows import SECOND_NUMBER, YES, Row
from pledger.errors import Usage
from pledger.i18n import family_languages, quoted, say, translated
from pledger.spoken import spoken
from pledger.workspace.model.pupil import (
    NUMBER_TAKEN,
    Pupil,
    by_number,
    class_fault,
    class_text,
    earlier_stays,
    level_of_class,
    second_number_fault,
)
from pledger.workspace.store.local.new_year import Step
from pledger.workspace.store.register import PupilNames, Register
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.pupils.class_moves import (
    marks_going_along,
    move_pupil,
    plan_move,
    warnings_about_move,
)
from pledger.workspace.tasks.pupils.enrolment import (
    ListedChild,
    ShownNotice,
    draft_same_child,
    own_number_fault,
    read_enrolment,
    record_enrolment,
    return_choices,
)
from pledger.workspace.tasks.pupils.stays import join_stays, joinable_stays, separate_stay
from pledger.workspace.tasks.recording.corrections import DEFAULT_REASON, Corrector
from pledger.workspace.tasks.recording.plan import make_plan, record_plan
from pledger.workspace.tasks.recording.submit import SubmitResult
from pledger.workspace.view.workspace_view import WorkspaceView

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
    enrolment = read_enrolment(
        session, [row], notice, {"1": answer == YES or answer} if answer else {}, gives_numbers=False
    )
    [child] = enrolment.children
    if child.is_open:
        return _new_pupil_form(office, request, child=child)
    shown = SigningTexts(
        title=say("Enrol {name}", typed["name"]),
        back=path_of(child.pupil),
        done=say("The enrolment is complete. Now make the family's slip."),
    )
    if not child.is_chosen:
        why = "" if child.is_numbered else child.text  # this form saves no number of a known pupil
        return refuse(why or say("{name} is enrolled already.", child.pupil.name))
    plan = make_plan(session, enrolment.drafts, enrolment.problems, again=True)
    if plan.problems:
        return refuse(*map(problem_line, plan.problems))
    sign = partial(record_enrolment, enrolment=enrolment, plan=plan)
    rows = [*_rows_to_confirm(office, child, level)]
    notes = earlier_admission_texts(enrolment)
    return propose(office, session, shown, plan.records, sign, rows=rows, notes=notes)


def _rows_to_confirm(office: Office, child: ListedChild, level: str) -> Iterator[tuple[str, str, str]]:
    cells = child.row.cells
    if office.offers("classes"):
        yield say("Class"), "", class_text(cells["class"], level)
        yield say("First day in the class"), "", day(cells["date"])
        yield spoken("label", "entry_type"), "", word(cells["entry_type"], "entry_type")
    else:
        yield say("Enrolled since"), "", day(cells["date"])
    yield say("Number"), "", " · ".join(child.pupil.numbers)
    if child.same_as:
        yield say("Attended before"), "", child.text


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
        office, session, SigningTexts(title, "classes", name_list(names)), corrections, note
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
    """Give a pupil another name, number or class. With a new class, all changes wait for the signature."""
    to_class = clean(request.text("to"))
    if not clean(request.text("name")):
        register = office.view().register
        classes = [found.name for found in classes_of(register) if found.school == pupil.school]
        title = (
            say("Change class, name or number") if office.offers("classes") else say("Change name or number")
        )
        is_unnumbered = register.may_get_number(pupil)
        return pupil_page("name.html", pupil, title=title, classes=classes, is_unnumbered=is_unnumbered)
    is_moving = bool(to_class) and loose(to_class) != loose(pupil.class_name)
    if is_moving and not office.offers("move", pupil):
        return NOT_OFFERED
    session = yield say("Contacting the server")
    current = session.register.pupils[pupil.local_id]
    changed = _with_typed_details(session.register, current, request)
    is_renamed = changed.name != current.name
    needs_slip = is_renamed and bool(current.slip) and office.offers("act_for_family", pupil)
    of_diploma = _diploma_advice(session, current) if is_renamed else ""
    if is_moving:
        advice = say("The family's slip still shows the old name. Make a new slip on the portfolio page.")
        done = f"{advice if needs_slip else ''} {of_diploma}".strip()
        shown = signing_texts(pupil, say("Move to another class"))._replace(done=done)
        level = clean(request.text("class_level")) or _level_after_move(session.register, current, to_class)
        step = Step(to_class, day=request.text("date"), typed_level=level)
        return _propose_move(office, session, shown, changed, step)
    if changed != current:
        session.store_names(changed)
    if needs_slip:
        return GoTo(f"{path_of(pupil)}/slip/renamed", Message(of_diploma, "wait") if of_diploma else None)
    done = say("The name has been changed.") if is_renamed else say("Saved.")
    return GoTo(path_of(pupil), Message(f"{done} {of_diploma}", "wait") if of_diploma else Message(done))


def _with_typed_details(register: Register, pupil: Pupil, request: PageRequest) -> Pupil:
    """Return a copy of a pupil with the form's names and numbers; raise `Usage` if one is invalid."""
    local_id = clean(request.text("local_id")) if register.may_get_number(pupil) else ""
    if local_id and (fault := own_number_fault(register, pupil, local_id)):
        raise Usage(fault)
    number = clean(request.text(SECOND_NUMBER)) if SECOND_NUMBER in request.fields else pupil.second_number
    if fault := second_number_fault(by_number(register.pupils.values()), pupil, number):
        raise Usage(fault)
    name = clean(request.text("name"))
    if fault := cell_fault(name):
        raise Usage(fault)
    changed = pupil.with_second_number(number).renamed(name)
    kept = tuple(name for name in changed.former_names if name not in request.texts("forget"))
    return replace(changed.with_detail("own_number", local_id) if local_id else changed, former_names=kept)


def _level_after_move(register: Register, pupil: Pupil, class_name: str) -> str:
    """Return a class's year of study. In a mixed class, or a new one with a free name, a pupil keeps hers."""
    return level_of_class(register.pupils.values(), class_name) or pupil.level


def _detail_rows(old: Pupil, new: Pupil) -> list[tuple[str, str, str]]:
    """Return a row of the check page for each name or number that changes."""
    rows = [
        (say("Name"), old.name, new.name),
        (say("Former names"), "; ".join(old.former_names), "; ".join(new.former_names)),
        (say("Number"), " · ".join(old.numbers), " · ".join(new.numbers)),
    ]
    return [(what, before, after) for what, before, after in rows if before != after]


def _diploma_advice(session: Session, pupil: Pupil) -> str:
    """Say that a new name does not reach a person's lasting records; "" if the person has none."""
    history = session.history()
    kinds = session.record_schema.lasting
    held = history.of_pupils({pupil.pseudonym}, None, kinds) if kinds else ()
    titles = [one.record.fields["title"] for one in held if history.allows(one.record, Use.READ)]
    if not titles:
        return ""
    return say(
        "These records, their links and their sheets still have the old name: {titles}. To give one the new "
        "name, open it, press “Sign again to replace the links”, and give out the new link.",
        ", ".join(map(quoted, titles)),
    )


def _propose_move(office: Office, session: Session, shown: SigningTexts, pupil: Pupil, step: Step) -> Answer:
    """Return the page that proposes to move a pupil to another class, or the reasons against the move.

    ``pupil`` has the names and numbers that are stored after the signature.
    """
    if step.fault:
        return refuse(translated(step.fault))
    if not step.day:
        return refuse(say("Enter the first day in the new class."))
    [current] = session.register.among([pupil.pseudonym])
    move, class_name = move_pupil(session, current, step.class_name, step.day, step.level)
    plan = plan_move(session, move)
    if plan.problems:
        if step.day > office.today.isoformat():
            return refuse(say("That date is in the future. Sign the move on or after {day}.", day(step.day)))
        if all(problem.code == "record.identity" for problem in plan.problems):
            return refuse(
                say(
                    "A move or an enrolment is already recorded for this child on that date. Choose a later "
                    "date."
                ),
            )
        return refuse(*map(refusal_text, plan.problems))
    rows = [
        (current.name, class_text(pupil.class_name, pupil.level), class_text(class_name, step.level)),
        (say("First day in the new class"), "", day(step.day)),
    ]
    named = PupilNames(classes={pupil.pseudonym: class_name})
    details = _detail_rows(current, pupil)

    def sign(session: Session) -> SubmitResult:
        if (owner := session.register.pupils.get(pupil.local_id, pupil)).pseudonym != pupil.pseudonym:
            raise Usage(NUMBER_TAKEN, local_id=pupil.local_id, name=owner.name)
        result = record_plan(session, plan, named=named)
        if details and not result.is_refused:
            session.store_names(pupil)
        return result

    notes = warnings_about_move(current, move)
    if office.view().may_read(MARKS) and office.offers("terms"):
        notes.append(_marks_text(marks_going_along(session, current, move), class_name))
    return propose(office, session, shown, plan.records, sign, rows=[*rows, *details], notes=notes)


def _marks_text(going_along: Mapping[str, Sequence[str]], class_name: str) -> str:
    """Say which of a pupil's marks a move takes to the new class."""
    if not going_along:
        return say("None of the pupil's marks so far go along to {name}.", class_name)
    terms = (f"{', '.join(subjects)} ({term_name(term)})" for term, subjects in going_along.items())
    return say(
        "These marks go along to {name}, because the pupil ends their term there: {marks}.",
        name=class_name,
        marks="; ".join(terms),
    )
