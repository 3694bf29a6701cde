"""Leads through the change of school years: a draft from June on, then a signature for each step."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import date
from functools import partial

from cli.office.answers import Answer, GoTo, Page, PageRequest, in_address
from cli.office.drawing import day, word
from cli.office.moves import last_notice, shown_notice
from cli.office.office import Office, Route
from cli.office.proposal import ProposalTexts, ResultMessage, propose, refusal_text, refuse
from cli.office.pupils import class_address, class_of, in_order
from cli.office.trouble import Trouble, trouble_of
from cli.terminal.advice import problem_text
from pledger.drafts.cells import clean
from pledger.drafts.rows import Draft
from pledger.errors import ListRefused, Usage
from pledger.i18n import say
from pledger.workspace.class_moves import Move, check_enrolments_unchanged, draft_move
from pledger.workspace.enrolment import ShownNotice, draft_leaving, read_enrolment, record_enrolment
from pledger.workspace.gradebook import SchoolClass
from pledger.workspace.new_year import Step, YearDraft, check_draft, read_draft, usual_step, write_draft
from pledger.workspace.own_rights import last_day_of
from pledger.workspace.precheck import make_plan, record_plan, send_first
from pledger.workspace.pupil import Pupil
from pledger.workspace.register import PupilNames, Register
from pledger.workspace.session import Session
from pledger.workspace.submit import Recording

PAGE = "year"


@dataclass(frozen=True, slots=True, kw_only=True)
class ClassSteps:
    """A class in the form: the step of most pupils, and each pupil with a different step or none."""

    name: str
    address: str
    step: Step
    pupils: Sequence[tuple[Pupil, Step]]


def _draft_of(office: Office, session: Session | None = None) -> YearDraft:
    source = session or office.seen()
    return read_draft(source.store, source.register, source.record_schema, office.today)


def _with_steps(register: Register, draft: YearDraft) -> list[tuple[Pupil, Step]]:
    """Return the pupils who have a step, by class and name."""
    pupils = in_order(pupil for pupil in register.pupils.values() if pupil.pseudonym in draft.steps)
    return [(pupil, draft.steps[pupil.pseudonym]) for pupil in pupils]


def _class_steps(register: Register, draft: YearDraft) -> list[ClassSteps]:
    by_class = dict[SchoolClass, list[tuple[Pupil, Step]]]()
    for pupil, step in _with_steps(register, draft):
        by_class.setdefault(class_of(pupil), []).append((pupil, step))
    return [
        ClassSteps(
            name=school_class.name,
            address=class_address(school_class),
            step=usual,
            pupils=[(pupil, Step() if step == usual else step) for pupil, step in members],
        )
        for school_class, members in by_class.items()
        for usual in [usual_step(step for _, step in members)]
    ]


def show_year(office: Office, sent: PageRequest) -> Answer:
    """Show the draft, and the steps that can be signed."""
    return _page(office, _draft_of(office), told=office.kept(sent.text("told"), ResultMessage))


def _page(
    office: Office, draft: YearDraft, *, told: ResultMessage | None = None, trouble: Trouble | None = None
) -> Page:
    seen = office.seen()
    leavers = sum(bool(step.exit_type) for step in draft.steps.values())
    unlisted, rights_end = set(draft.unlisted), last_day_of(seen.own_rights)
    values = {
        "draft": draft,
        "classes": _class_steps(seen.register, draft),
        "exit_types": seen.record_schema.kinds["transfer"].schema["properties"]["exit_type"]["enum"],
        "leavers": leavers,
        "movers": len(draft.steps) - leavers,
        "unlisted": [
            pupil
            for pupil in in_order(seen.register.pupils.values())
            if pupil.is_here and pupil.pseudonym in unlisted
            if not draft.steps.get(pupil.pseudonym, Step()).exit_type
        ],
        "today": office.today.isoformat(),
        "notice": last_notice(seen) if draft.newcomers else None,
        "rights_end": rights_end,
        "needs_renewal": rights_end is not None and rights_end < date(draft.year + 1, 6, 30),
        "told": told,
        "trouble": trouble,
    }
    return Page(template="new_year.html", values=values, status=422 if trouble else 200)


def save_draft(office: Office, sent: PageRequest) -> Answer:
    """Store the days and the steps in the form. Nothing is signed."""

    def do(session: Session) -> Answer:
        """Check and store the draft, or show the form again with the typed values."""
        draft = _typed_draft(sent, session.register, _draft_of(office, session))
        try:
            check_draft(draft)
        except Usage as error:
            return _page(office, replace(draft, is_saved=False), trouble=trouble_of(error))
        write_draft(session.store, draft)
        told = ResultMessage(sort="good", text=say("The draft is saved. Nothing is signed yet."))
        return GoTo(f"{PAGE}/after/{office.keep(told)}")

    return office.begin(say("Saving the draft"), do)


def _typed_draft(sent: PageRequest, register: Register, draft: YearDraft) -> YearDraft:
    """Return the draft with the values in the form. A pupil whom the form lacks keeps the step."""

    def typed(address: str) -> Step:
        """Return the step in a row of the form. Leaving counts before a class."""
        exit_type = sent.text(f"exit-{address}")
        return Step(exit_type=exit_type) if exit_type else Step(clean(sent.text(f"to-{address}")))

    steps = dict(draft.steps)
    for pupil, _ in _with_steps(register, draft):
        address = in_address(pupil.pseudonym)
        if f"to-{address}" in sent.fields:
            own = typed(address)
            steps[pupil.pseudonym] = own if own != Step() else typed(class_address(class_of(pupil)))
    dropped = sent.texts("dropped")
    return replace(
        draft,
        is_saved=True,
        last_day=sent.text("last_day"),
        first_day=sent.text("first_day"),
        steps=steps,
        newcomers=tuple(child for child in draft.newcomers if in_address("/".join(child)) not in dropped),
    )


def check_step(office: Office, sent: PageRequest) -> Answer:
    """Propose the records of a step whose day has come: ``leave``, ``move`` or ``enrol``."""
    name, notice = sent.text("step"), shown_notice(office, sent)

    def do(session: Session) -> Answer:
        """Ask the node about the records, and show the proposal."""
        draft = _draft_of(office, session)
        titles = {"leave": say("Leavers"), "move": say("Move up"), "enrol": say("New pupils")}
        shown = ProposalTexts(title=titles[name], about="", back=PAGE)
        due = draft.last_day if name == "leave" else draft.first_day
        if not draft.is_saved:
            return refuse(shown, say("Look through the draft and save it first."))
        if office.today.isoformat() < due:
            return refuse(shown, say("This can be signed from {day} on.", day(due)))
        if name == "enrol":
            return _propose_newcomers(office, session, shown, draft, notice)
        return _propose_steps(office, session, shown, draft, are_leaving=name == "leave")

    return office.begin(say("Asking the server"), do)


def _propose_steps(
    office: Office, session: Session, shown: ProposalTexts, year: YearDraft, *, are_leaving: bool
) -> Page:
    """Propose the records of all leavers, or those of all pupils who stay."""
    pairs = [pair for pair in _with_steps(session.register, year) if bool(pair[1].exit_type) == are_leaving]
    drafts, faults = list[Draft](), list[str]()
    for pupil, step in pairs:
        try:
            drafts.append(_draft_step(session, year, pupil, step, office.today))
        except ListRefused as error:
            faults += [f"{pupil.name}: {problem_text(problem)}" for problem in error.problems]
    if faults or not drafts:
        return refuse(shown, *faults or [say("This is recorded already.")])
    if not are_leaving and send_first(session) and not session.outbox.waiting():
        check_enrolments_unchanged(session, Move(drafts=drafts))
    numbered = [draft._replace(row=number) for number, draft in enumerate(drafts, start=1)]
    plan = make_plan(session, numbered, offline=False, again=True)
    if plan.problems:
        names = {number: pupil.name for number, (pupil, _) in enumerate(pairs, start=1)}
        return refuse(shown, *(f"{names[fault.row or 1]}: {refusal_text(fault)}" for fault in plan.problems))
    classes = {pupil.pseudonym: step.class_name for pupil, step in pairs if step.class_name}
    sign = partial(record_plan, plan=plan, named=PupilNames(classes=classes), offline=False)
    signed = {pupil.pseudonym for pupil, _ in pairs}
    rows = [
        (pupil.name, pupil.class_name, f"{_step_text(step)}, {day(draft.fields['date'])}")
        for (pupil, step), draft in zip(pairs, drafts, strict=True)
    ]
    finish = _then_changing(office, sign, lambda draft: draft.without(signed))
    return propose(office, session, shown, plan.records, finish, rows)


def _draft_step(session: Session, year: YearDraft, pupil: Pupil, step: Step, today: date) -> Draft:
    if step.exit_type:
        return draft_leaving(session, pupil, {"exit_type": step.exit_type, "date": year.last_day})
    return draft_move(session, pupil, step.class_name, year.day_of_move(pupil, today))


def _step_text(step: Step) -> str:
    return step.class_name or word(step.exit_type, "exit_type")


def _propose_newcomers(
    office: Office, session: Session, shown: ProposalTexts, year: YearDraft, notice: ShownNotice | None
) -> Page:
    """Propose the enrolment of the newcomers. Last year's pupils must have left the classes before."""
    if year.steps:
        return refuse(shown, say("Sign for the leavers and the classes first."))
    if notice is None:
        return refuse(shown, say("Choose the notice that the family was shown, and the day."))
    rows = [child.row(number, year.first_day) for number, child in enumerate(year.newcomers, start=1)]
    enrolment = read_enrolment(session, rows, notice, {row.address: True for row in rows})
    plan = make_plan(session, enrolment.drafts, enrolment.problems, offline=False, again=True)
    if plan.problems:
        names: Mapping[str, str] = {row.cell: row.cells["name"] for row in rows}
        faults = (f"{names.get(problem.cell, '')}: {problem_text(problem)}" for problem in plan.problems)
        return refuse(shown, *faults)
    notes = [
        f"{child.pupil.name}: {child.text or say('enrolled already')}"
        for child in enrolment.children
        if child.text or not child.is_chosen
    ]
    table = [
        (child.pupil.name, "", _enrolment_text(child.row.cells, child.pupil.local_id))
        for child in enrolment.chosen
    ]
    sign = partial(record_enrolment, enrolment=enrolment, plan=plan, offline=False)

    def without_newcomers(draft: YearDraft) -> YearDraft:
        """Return the draft without the children of this proposal."""
        return replace(draft, newcomers=tuple(new for new in draft.newcomers if new not in year.newcomers))

    finish = _then_changing(office, sign, without_newcomers)
    return propose(office, session, shown, plan.records, finish, table, notes)


def _enrolment_text(cells: Mapping[str, str], local_id: str) -> str:
    return f"{cells['class']}, {day(cells['date'])}, {word(cells['entry_type'], 'entry_type')}, № {local_id}"


def _then_changing(
    office: Office, sign: Callable[[Session], Recording], change: Callable[[YearDraft], YearDraft]
) -> Callable[[Session], Recording]:
    """Return a function that signs, and changes the draft unless the node has refused the records."""

    def finish(session: Session) -> Recording:
        """Sign, and take the signed steps out of the draft."""
        recording = sign(session)
        if not recording.is_refused:
            write_draft(session.store, change(_draft_of(office, session)))
        return recording

    return finish


ROUTES = (
    Route(path=PAGE, screen=show_year),
    Route(path=f"{PAGE}/after/{{told}}", screen=show_year),
    Route(path=PAGE, screen=save_draft, method="POST"),
    Route(path=f"{PAGE}/check", screen=check_step, method="POST"),
)
