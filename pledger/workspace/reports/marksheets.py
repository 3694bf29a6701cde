"""Makes the marksheets that teachers fill in (`pledger.imports.marksheet`). The node is not asked."""

from __future__ import annotations

import io
import re
import zipfile
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from string import ascii_uppercase

from ledger.schema.record_types import OWN_SCALE
from pledger.errors import Usage
from pledger.imports.marksheet import Heading, format_seal
from pledger.spoken import value_text
from pledger.workspace.model.gradebook import Gradebook, SchoolClass, mark_fields
from pledger.workspace.recording.submit import typed_draft
from pledger.workspace.reports.export import download_owner, format_marksheet
from pledger.workspace.reports.view import WorkspaceView
from pledger.workspace.store.download_notes import RecordFile
from pledger.workspace.store.subjects import marks_of, rule_of_marks
from pledger.workspace.sync.session import Session

MARKS = "subject_result"
PASS_FAIL = "pass_fail"
"""The only scale whose marks are translated."""
_LETTERS = [letter + sign for letter in ascii_uppercase for sign in ("*", "+", "", "-")]
_NUMBER_MAX = 100
"""The marks that are tried on a scale which the record schema defines by a pattern."""


def plan_marksheets(
    view: WorkspaceView,
    book: Gradebook,
    classes: Sequence[SchoolClass],
    subjects: Sequence[str],
    *,
    term: str,
    scale: str,
) -> list[Heading]:
    """Return a heading for each class and subject. Without ``subjects`` each class gets its own subjects.

    Raises `Usage` if a class would get no marksheet, or an empty one.
    """
    scales = view.record_schema.kinds[MARKS].schema["properties"]["scale"]["enum"]
    if scale not in scales or term not in book.terms or not classes:
        raise Usage("choose a term, a scale and at least one class")
    if empty := [school_class.name for school_class in classes if not book.expected_in(school_class, term)]:
        raise Usage(
            "there are no pupils to mark for this term in {classes}: leave these classes out",
            ", ".join(empty),
        )
    named = [*dict.fromkeys(view.lists.subject(subject) or subject for subject in subjects)]
    chosen = {school_class: named or book.subjects_of(school_class) for school_class in classes}
    if unknown := [school_class.name for school_class in classes if not chosen[school_class]]:
        raise Usage(
            "choose the subjects, because no marks have been recorded this year in {classes}",
            ", ".join(unknown),
        )
    return [
        Heading(school=school, class_name=name, subject=subject, year=book.year, term=term, scale=scale)
        for (school, name), its_subjects in chosen.items()
        for subject in its_subjects
    ]


def class_of(heading: Heading) -> SchoolClass:
    """Return the class of a marksheet."""
    return SchoolClass(heading.school, heading.class_name)


def fields_of_mark(heading: Heading, mark: str) -> dict[str, str]:
    """Return the fields of the record for a mark on a marksheet."""
    return mark_fields(heading.year, heading.term, heading.subject, heading.scale, mark)


def title_of(heading: Heading) -> str:
    """Return class, subject, term, year and scale in words."""
    term = value_text("term", heading.term, {})
    scale = value_text("scale", heading.scale, {})
    return f"{heading.class_name}, {heading.subject}, {term}, {heading.year} ({scale})"


def file_stem(*parts: str) -> str:
    """Return the name of a file without its ending. Every system allows its characters."""
    return re.sub(r"\W+", "-", " ".join(parts))


def numbered(names: Iterable[str]) -> Iterator[str]:
    """Yield the names, and tell equal ones apart: "7a", "7a (2)"."""
    seen = Counter[str]()
    for name in names:
        seen[name] += 1
        yield name if seen[name] == 1 else f"{name} ({seen[name]})"


def format_marksheets(session: Session, view: WorkspaceView, headings: Sequence[Heading]) -> RecordFile:
    """Return the workbook of a single heading, or a ZIP archive with the workbooks of several.

    Raises `ListRefused` for a subject that no record can have.
    """
    writer = session.writer()
    owner = download_owner(session)
    workbooks = list[bytes]()
    for heading in headings:
        title = title_of(heading)
        marks = _allowed_marks(view, heading.scale)
        pupils = view.gradebook(heading.year).expected_in(class_of(heading), heading.term)
        # Try a mark now, before a teacher has typed thirty.
        typed_draft(
            writer, MARKS, pupils[0].local_id, fields_of_mark(heading, str(marks[0])), heading.subject
        )
        if heading.scale == PASS_FAIL:
            marks = [value_text("value", str(mark), {"scale": PASS_FAIL}) for mark in marks]
        names = [view.name_of(pupil) for pupil in pupils]
        workbooks.append(format_marksheet(title, format_seal(heading, title, owner), names, marks))
    if len(workbooks) == 1:
        return RecordFile(data=workbooks[0], hashes=())
    stems = (
        file_stem(heading.class_name, heading.subject, heading.term, heading.year) for heading in headings
    )
    stream = io.BytesIO()
    with zipfile.ZipFile(stream, "w") as archive:
        for stem, workbook in zip(numbered(stems), workbooks, strict=True):
            archive.writestr(f"{stem}.xlsx", workbook)
    return RecordFile(data=stream.getvalue(), hashes=())


def _allowed_marks(view: WorkspaceView, scale: str) -> Sequence[str] | range:
    """Return the marks of a scale, or the whole numbers of a scale that has fractions too."""
    kind = view.record_schema.kinds[MARKS]
    if listed := marks_of(kind, scale, view.lists):
        return listed
    if scale == OWN_SCALE:
        raise Usage("the school has not defined its own marks yet: add them in the settings")
    return marks_in_pattern(rule_of_marks(kind, scale)["pattern"])


def marks_in_pattern(pattern: str) -> Sequence[str] | range:
    """Return the numbers and letters that a scale's pattern allows; a range if it allows fractions."""
    allows = re.compile(pattern).search
    numbers = [number for number in range(_NUMBER_MAX + 1) if allows(str(number))]
    if any(allows(f"{number}.5") for number in numbers):
        return range(numbers[0], numbers[-1] + 1)
    return [*map(str, reversed(numbers)), *filter(allows, _LETTERS)]
