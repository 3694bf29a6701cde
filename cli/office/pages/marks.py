"""Records data for many pupils from one form: a column of marks, or a shared achievement."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from statistics import mode

from cli.office.pages.classes import chosen_year, class_of_year_in
from cli.office.pages.pupils import (
    CURRENT_TERM,
    NOTHING,
    achievement_kinds,
    class_address,
    class_path,
    pupils_by_class,
)
from cli.office.pages.signing import Row, SigningTexts, doubt_text, propose, refusal_text, vouching_texts
from cli.office.pages.subjects import ask_about_subject
from cli.office.parts.fields import fields_of, filled, line_about, offered_choices, typed_in
from cli.office.parts.scans import remember_scan
from cli.office.web.errors import refuse
from cli.office.web.render import mark_text, term_name, word
from cli.office.web.responses import Answer, GoTo, Page, PageRequest, in_address, page
from cli.office.web.routes import NOT_OFFERED, Job, Routes
from cli.office.web.state import Office
from ledger.records.record import Record
from ledger.records.school_terms import TERMS
from pledger.drafts.cells import clean
from pledger.drafts.kinds import MARKS
from pledger.drafts.names import name_list
from pledger.errors import CellProblem, ListRefused
from pledger.i18n import say
from pledger.spoken import spoken
from pledger.workspace.model.gradebook import SchoolClass, given_mark, mark_fields
from pledger.workspace.model.pupil import Pupil, in_order
from pledger.workspace.store.local.subjects import marks_of
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.recording.corrections import (
    DEFAULT_REASON,
    Correction,
    Corrector,
    check_corrections,
    record_corrections,
    suspect_in,
)
from pledger.workspace.tasks.recording.typed import TypedList, check_typed
from pledger.workspace.view.gaps import find_gaps

routes = Routes()


# A column of marks


@dataclass(frozen=True, slots=True, kw_only=True)
class MarkCell:
    """A pupil's cell in the form for a class's marks."""

    pupil: Pupil
    address: str
    recorded: Record | None
    was: str
    """The mark that the cell had when the form was first shown. A colleague may have corrected it since."""
    typed: str


@dataclass(frozen=True, slots=True, kw_only=True)
class MarkColumn:
    """The marks of a class in one subject and term."""

    class_name: str
    class_page: str
    form: str
    year: str
    term: str
    subject: str
    scale: str
    cells: Sequence[MarkCell]

    @property
    def title(self) -> str:
        """Subject and term, in words."""
        return f"{self.subject}, {term_name(self.term)}"

    def fields(self, value: str) -> dict[str, str]:
        """Return the fields of a new mark."""
        return mark_fields(self.year, self.term, self.subject, self.scale, value)


@routes.form("marks/{class}/{year}", class_of_year_in, task="give_marks", fills_form=True)
def type_marks(office: Office, request: PageRequest, school_class: SchoolClass) -> Job:
    """Show a form for a class's marks in one subject and term.

    Once it is submitted, show the new and changed marks for signing.
    """
    column = _column_of(office, request, school_class)
    if column is None:
        return GoTo(class_path(school_class, chosen_year(office, request), CURRENT_TERM))
    is_just_chosen = "scale" not in request.fields
    if is_just_chosen and (question := ask_about_subject(office, request, column.form, "subject")):
        return question
    if not request.text("check") or request.text("change"):
        faults = {problem.pseudonym: problem.text for problem in request.problems if problem.pseudonym}
        return _column_page(office, column, faults)
    session = yield say("Contacting the server")
    return _propose_marks(office, session, column)


def _column_of(office: Office, request: PageRequest, school_class: SchoolClass) -> MarkColumn | None:
    """Return a class's recorded and typed marks in the form's subject and term.

    Return None without a subject or a valid term.
    """
    view = office.view()
    term = request.text("term")
    named = clean(request.text("subject"))
    book = view.gradebook_of(school_class, chosen_year(office, request))
    subject = view.lists.subject(named) or named
    if not subject or term not in book.terms or term not in TERMS:
        return None
    pupils = [row.pupil for row in book.of_term(school_class, term).pupils if row.has_attended]
    of_subject = [
        (pseudonym, mark.term, held.record)
        for pseudonym, records in view.in_year(pupils, book.year).items()
        for held in records
        if (mark := given_mark(held.record)) and mark.subject == subject
    ]
    recorded = {pseudonym: record for pseudonym, its_term, record in of_subject if its_term == term}
    similar = [*recorded.values()] or [record for *_, record in of_subject] or view.recent(MARKS)[-1:]
    year_path = book.year.replace("/", "-")
    return MarkColumn(
        class_name=school_class.name,
        class_page=class_path(school_class, book.year, term),
        form=f"marks/{request.text('class')}/{year_path}",
        year=book.year,
        term=term,
        subject=subject,
        scale=request.text("scale") or mode([record.fields["scale"] for record in reversed(similar)] or [""]),
        cells=[_cell_of(request, pupil, recorded.get(pupil.pseudonym)) for pupil in pupils],
    )


def _cell_of(request: PageRequest, pupil: Pupil, recorded: Record | None) -> MarkCell:
    address = in_address(pupil.pseudonym)
    was = request.text(f"was-{address}")
    typed = clean(request.text(f"mark-{address}"))
    if typed == was:  # an untouched cell follows corrections and erasures
        was = typed = recorded.fields["value"] if recorded else ""
    return MarkCell(pupil=pupil, address=address, recorded=recorded, was=was if recorded else "", typed=typed)


def _column_page(office: Office, column: MarkColumn, faults: Mapping[bytes, str]) -> Page:
    """Return the form for typing a class's marks. ``faults`` are the errors of cells, by pseudonym."""
    view = office.view()
    kind = view.record_schema.kinds[MARKS]
    return page(
        "marks.html",
        column=column,
        gaps=find_gaps(view, [cell.pupil for cell in column.cells], [MARKS], column.year),
        faults=faults,
        scales=kind.schema["properties"]["scale"]["enum"],
        marks=marks_of(kind, column.scale, view.lists),
        status=422 if faults else 200,
    )


def _propose_marks(office: Office, session: Session, column: MarkColumn) -> Answer:
    """Propose all new and changed marks under one signature, or show the column again with the errors.

    A scale alone corrects the scale of the whole column. With typed marks it is the scale of only those,
    because a 5 out of 5 must not become 5 points of 100 on the side.
    """
    in_other_scale = [
        cell for cell in column.cells if cell.recorded and cell.recorded.fields["scale"] != column.scale
    ]
    changed = [cell for cell in column.cells if cell.typed != cell.was] or in_other_scale
    new = [(cell.pupil, column.fields(cell.typed)) for cell in changed if cell.typed and not cell.recorded]
    listed = check_typed(session, MARKS, new, column.title)
    corrections, faults = _corrections(session, column, changed)
    faults |= {pupil.pseudonym: refusal_text(problem) for pupil, problem in listed.problems}
    if faults:
        return _column_page(office, column, faults)
    to_sign = [correction for _, correction in corrections]
    check_corrections(session, to_sign, vouched=suspect_in(to_sign))
    shown = SigningTexts(
        title=column.title,
        about=say("Class {name}", column.class_name),
        back=column.class_page,
    )
    rows = [
        *((office.name_of(pupil), *_old_and_new(correction)) for pupil, correction in corrections),
        *((office.name_of(pupil), "", mark_text(record.fields)) for pupil, record in listed.new),
    ]
    keeps_scale = say(
        "These marks keep their other scale. To change it too, open the column again after signing, choose "
        "the scale, and change no mark."
    )
    return _propose_list(
        office,
        session,
        shown,
        listed,
        rows=rows,
        corrections=to_sign,
        remarks=_by_text((cell.pupil, keeps_scale) for cell in in_other_scale if cell not in changed),
    )


def _old_and_new(correction: Correction) -> tuple[str, str]:
    """Return a mark before and after its correction, with the scales if they differ."""
    old = correction.old.fields
    new = correction.new[0].fields
    if old["scale"] == new["scale"]:
        return mark_text(old), mark_text(new)
    return (
        f"{mark_text(old)} ({word(old['scale'], 'scale')})",
        f"{mark_text(new)} ({word(new['scale'], 'scale')})",
    )


def _corrections(
    session: Session, column: MarkColumn, changed: Iterable[MarkCell]
) -> tuple[list[tuple[Pupil, Correction]], dict[bytes, str]]:
    """Return the corrections for changed cells that have a mark, and the errors by pseudonym."""
    cells = [(cell, cell.recorded) for cell in changed if cell.recorded]
    corrector = Corrector(session)
    corrections = list[tuple[Pupil, Correction]]()
    faults = dict[bytes, str]()
    for cell, old in cells:
        if not cell.typed:
            faults[cell.pupil.pseudonym] = say("To withdraw a mark, click it in the table on the class page.")
            continue
        try:
            values = {"value": cell.typed, "scale": column.scale}
            correction = corrector.correct(old, values, DEFAULT_REASON, column.title)
            with session.offline():
                check_corrections(session, [correction], vouched=correction.suspect)
            corrections += [(cell.pupil, correction)] if correction.new else []
        except ListRefused as error:
            faults[cell.pupil.pseudonym] = refusal_text(error.problems[0])
    return corrections, faults


def _propose_list(
    office: Office,
    session: Session,
    shown: SigningTexts,
    listed: TypedList,
    *,
    rows: Sequence[Row],
    corrections: Sequence[Correction] = (),
    remarks: Sequence[str] = (),
) -> Answer:
    """Return the signing page for typed records.

    The page shows any warnings, and the pupils who already have the record.
    """
    notes = _by_text((pupil, doubt_text(doubt)) for pupil, doubt in listed.doubts)
    notes += _by_text((pupil, say("This has already been recorded.")) for pupil in listed.known)
    new = [(record, shown.title) for _, record in listed.new]
    records = [*(correction.new[0] for correction in corrections), *(record for record, _ in new)]
    if not records:
        return refuse(*notes or [say("There is nothing to change: the record already has these values.")])
    if not listed.is_checked:
        notes.append(say("The server is not responding. It will check the record once it has been sent."))
    vouched = suspect_in(corrections)
    notes += vouching_texts(vouched)
    sign = partial(record_corrections, corrections=corrections, vouched=vouched, beside=new)
    return propose(office, session, shown, records, sign, rows=rows, notes=[*notes, *remarks])


def _by_text(findings: Iterable[tuple[Pupil, str]]) -> list[str]:
    """Group identical messages: return each message once, prefixed with the names of the pupils concerned."""
    names = dict[str, list[str]]()
    for pupil, text in findings:
        names.setdefault(text, []).append(pupil.name)
    return [f"{name_list(pupils)}: {text}" for text, pupils in names.items()]


# An achievement of several pupils


@routes.post("achievement/{class}")
def choose_kind(office: Office, request: PageRequest) -> Answer:
    """Redirect to the form for an achievement of the chosen kind."""
    return GoTo(f"achievement/{request.text('class')}/{request.text('kind')}")


@routes.form("achievement/{class}/{kind}", fills_form=True)
def add_achievement(office: Office, request: PageRequest) -> Job:
    """Show the form for an achievement, with a tick for each pupil. If filled in, propose the records."""
    view = office.view()
    kind = request.text("kind")
    if kind not in achievement_kinds(view):
        return NOT_OFFERED if kind in view.record_schema.kinds else NOTHING
    ticked = set(request.texts("chosen"))
    typed = typed_in(request)
    pupils = in_order(
        pupil for pupil in view.register.pupils.values() if in_address(pupil.pseudonym) in ticked
    )
    remember_scan(office, request)
    if not (typed and pupils) or request.text("change"):
        return _achievement_page(office, request, ticked, ())
    shown = SigningTexts(title=spoken("title", kind), back=f"class/{request.text('class')}")
    session = yield say("Contacting the server")
    listed = check_typed(session, kind, [(pupil, typed) for pupil in pupils], shown.title)
    if listed.problems:
        return _achievement_page(office, request, ticked, listed.problems)
    rows = [
        (office.name_of(pupil), "", line_about(record, session.record_schema)) for pupil, record in listed.new
    ]
    return _propose_list(office, session, shown, listed, rows=rows)


def _achievement_page(
    office: Office, request: PageRequest, ticked: set[str], problems: Sequence[tuple[Pupil, CellProblem]]
) -> Page:
    view = office.view()
    kind = request.text("kind")
    typed = typed_in(request)
    fields = fields_of(view.record_schema.kinds[kind], view.recent(kind), office.today, view.lists)
    fields = offered_choices(fields, view.offers, kind)
    names = {field.name for field in fields}
    of_fields = [problem for _, problem in problems if problem.column in names]
    faults = _by_text(
        (pupil, refusal_text(problem)) for pupil, problem in problems if problem.column not in names
    )
    if typed and not ticked:
        faults.append(say("Tick at least one person."))
    return page(
        "achievement_form.html",
        title=spoken("title", kind),
        form=f"achievement/{request.text('class')}/{kind}",
        own_class=request.text("class"),
        fields=filled(fields, typed, ListRefused(of_fields) if of_fields else None),
        faults=faults,
        ticked=ticked,
        classes=[
            (school_class.name, class_address(school_class), [pupil for pupil in pupils if pupil.is_here])
            for school_class, pupils in pupils_by_class(view.register).items()
            if view.offers.may_write(kind, school_class.school)
        ],
        status=422 if faults or of_fields else 200,
    )
