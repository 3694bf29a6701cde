"""Turns an imported file into records to sign, for the pages and for ``pledger import``.

The file is read again after each answer. A `Preview` contains exactly the records that will be signed.
"""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from datetime import date

from ledger.records.record_types import school_year
from pledger.drafts.names import KnownPupil, PupilFinder
from pledger.drafts.rows import draft_rows
from pledger.imports.questions import CLASS_LIST, YES, Answers, SchoolData
from pledger.imports.reader import parse_sheets
from pledger.imports.reading import Reading, read_file
from pledger.imports.subjects import Subjects
from pledger.workspace.checks import PUPIL_LEFT
from pledger.workspace.enrolment import Enrolment, ShownNotice, read_enrolment, record_enrolment
from pledger.workspace.import_memory import ImportMemory, read_import_memory, write_import_memory
from pledger.workspace.precheck import ListPlan, make_plan, record_plan
from pledger.workspace.pupil import Pupil
from pledger.workspace.school_lists import read_lists
from pledger.workspace.session import Session
from pledger.workspace.submit import Recording


@dataclass(frozen=True, slots=True, kw_only=True)
class ImportedFile:
    """An imported file, and the answers to the questions about it."""

    name: str
    data: bytes = field(repr=False)
    encoding: str = ""
    sheet: str = ""
    answers: Answers = field(default_factory=dict)
    notice: ShownNotice | None = None
    """The notice for the families, if the file is a class list."""
    is_anew: bool = False
    """Whether remembered answers about the columns are ignored."""

    def with_answers(self, said: Answers) -> ImportedFile:
        """Return the file with further answers. An empty answer removes an earlier answer."""
        answers = {**self.answers, **said}
        return replace(self, answers={key: value for key, value in answers.items() if value})


@dataclass(frozen=True, slots=True, kw_only=True)
class Preview:
    """The records from a file before they are signed, and the verdicts of the node."""

    reading: Reading
    school: SchoolData
    remarks: Sequence[str]
    plan: ListPlan | None = None
    """The records to sign; None while questions are open and nothing can be signed."""
    enrolment: Enrolment | None = None
    is_remembered: bool = False
    """Whether the columns were read with the answers about an earlier file."""

    @property
    def is_whole(self) -> bool:
        """Whether the file has no open questions and no problems."""
        return not (self.reading.questions or self.reading.unsure or (self.plan and self.plan.problems))


def look_at(
    session: Session, file: ImportedFile, *, offline: bool = False, dry_run: bool = False, again: bool = False
) -> Preview:
    """Read a school's file with the remembered answers, check its records with the node, and return a
    preview. Nothing new is signed.

    With ``offline`` the node is not asked. With ``dry_run`` it is asked without sending the waiting entries
    first. With ``again`` the file may restore withdrawn facts. Raises `ListMalformed` if the file cannot be
    read.
    """
    sources = parse_sheets(file.data, file.name, encoding=file.encoding, sheet=file.sheet)
    remembered = read_import_memory(session.store)
    school = school_of(session, remembered)
    reading = read_file(sources, school, file.answers)
    column_answers = {} if file.is_anew else remembered.answers(reading)
    if column_answers:
        reading = read_file(sources, school, {**column_answers, **file.answers})
    remarks = [remark for source in sources for remark in source.remarks]
    preview = Preview(reading=reading, school=school, remarks=remarks, is_remembered=bool(column_answers))
    if reading.kind == CLASS_LIST:
        if file.notice is None:
            return preview
        chosen = {about: value == YES for (name, about), value in file.answers.items() if name == "enrol"}
        enrolment = read_enrolment(session, reading.rows, file.notice, chosen, again=again)
        plan = make_plan(
            session, enrolment.drafts, enrolment.problems, offline=offline, dry_run=dry_run, again=True
        )
        return replace(preview, plan=plan, enrolment=enrolment)
    if not reading.rows:
        return preview
    kind, digest = session.record_schema.kinds[reading.kind], hashlib.sha256(file.data).digest()
    drafts, problems = draft_rows(reading.rows, kind, session.writer(), digest)
    plan = make_plan(
        session,
        drafts,
        problems,
        offline=offline,
        dry_run=dry_run,
        again=again,
        confirmed=[PUPIL_LEFT],  # the reading has asked about each pupil who has left
        skips_erased=True,
    )
    return replace(preview, plan=plan)


def sign(session: Session, file: ImportedFile, preview: Preview, *, offline: bool = False) -> Recording:
    """Sign and send the records of a preview, and remember the answers for later files."""
    assert preview.plan is not None
    if preview.enrolment:
        recording = record_enrolment(session, preview.enrolment, preview.plan, offline=offline)
    else:
        recording = record_plan(session, preview.plan, offline=offline)
    if not recording.is_refused:
        remembered = read_import_memory(session.store)
        after = (remembered.without(preview.reading) if file.is_anew else remembered).after(
            preview.reading, file.answers
        )
        write_import_memory(session.store, after)
    return recording


def school_of(session: Session, remembered: ImportMemory) -> SchoolData:
    """Collect the school's pupils, subjects and values from earlier imports, to interpret a file."""
    pupils = [pupil for pupil in session.register.pupils.values() if not pupil.is_former]
    finder = PupilFinder(
        [_as_known_pupil(pupil) for pupil in pupils if not pupil.alias_of],
        {pupil.local_id: pupil.alias_of for pupil in pupils if pupil.alias_of},
    )
    settings = session.workspace.settings
    return SchoolData(
        pupils=finder,
        subjects=Subjects(
            remembered.words.get("subject_title", {}),
            read_lists(session.store).subjects,
        ),
        kinds=session.record_schema.kinds,
        scales=frozenset(remembered.used.get("scale", ())),
        unit=settings.unit,
        is_issuer=settings.is_issuer,
        used=remembered.used,
    )


def _as_known_pupil(pupil: Pupil) -> KnownPupil:
    """Convert a pupil of the class register into the import's form, with the class of each school year.

    An enrolment in August belongs to the next school year.
    """
    classes = dict[str, str]()
    for movement in pupil.movements:
        if class_name := movement.facts.get("class"):
            day = date.fromisoformat(movement.day)
            classes[school_year(day.replace(month=9, day=1) if day.month == 8 else day)] = class_name
    return KnownPupil(
        local_id=pupil.local_id,
        name=pupil.name,
        classes=tuple(sorted(classes.items())),
        school=pupil.school,
        has_left=bool(pupil.left),
    )
