"""Enrols the children in a class list. Each child also gets a record of the notice that the family was shown.

A known local id is accepted only with the same or a former name. A child in the class register is never
enrolled a second time, but gets her number if she had none.
If a child has left and is in the list again, the child has come back and gets a new portfolio. If a
child has the same name as a known pupil, both may be one child. In the last two cases only a person can
decide, so the child is enrolled only after a confirmation. If that pupil has left, the person can also say
that she has come back under a new number, which links her two stays (`pledger.workspace.tasks.pupils.stays`).
Nobody is enrolled while the register lacks pupils (`pledger.workspace.sync.colleagues.unknown_pupils`).

The first day and the way of entry are signed as the row has them. A row that lacks them has a problem. A day
before this school year would put today's class into an earlier year, so such a pupil is enrolled in her class
from the start of this year (`values_for_year`). In a ledger without classes a row needs only its day, which
is signed whatever its year.
"""

import datetime
import hashlib
import os
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Literal

from ledger.errors import Malformed
from ledger.records.record import PSEUDONYM_BYTES
from ledger.records.rights import is_kept_by, new_portfolio
from ledger.schema.fields import is_date
from ledger.schema.record_types import has_classes, school_year
from ledger.sentence import Sentence
from pledger.base.labels import Label
from pledger.drafts.cells import cell_fault
from pledger.drafts.kinds import EMAIL
from pledger.drafts.names import is_called, is_named, level_in, loose, usual_spelling, with_comma, words_of
from pledger.drafts.rows import (
    CLASS_FIELDS,
    LOCAL_ID,
    SECOND_NUMBER,
    YES,
    Draft,
    Row,
    SimilarIds,
    WriterContext,
    draft_row,
    look_of_id,
)
from pledger.errors import CellProblem, ListRefused, Usage
from pledger.i18n import family_languages, say
from pledger.workspace.model.local_ids import id_in_class
from pledger.workspace.model.pupil import (
    LEVEL,
    NUMBER_TAKEN,
    Namesakes,
    Pupil,
    by_number,
    class_fault,
    name_words,
    second_number_fault,
    stage_of,
)
from pledger.workspace.store.local.families import EMAILS, store_emails
from pledger.workspace.store.outbox import OutboxEntry
from pledger.workspace.store.register import PupilNames, Register
from pledger.workspace.sync.catch_up import catch_up
from pledger.workspace.sync.colleagues.unknown_pupils import (
    ask_about_pupils,
    check_no_pupil_lacking,
    lacks_pupils,
)
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.pupils.misdated import values_for_year
from pledger.workspace.tasks.pupils.stays import separate_stay, store_return
from pledger.workspace.tasks.recording.plan import ListPlan, record_plan
from pledger.workspace.tasks.recording.submit import SubmitResult, typed_draft
from pledger.workspace.view.workspace_view import WorkspaceView

type ChildState = Literal["new", "here", "back", "namesake", "wrong"]
NAMESAKES = "namesakes"
"""Stands for all children who are `ListedChild.is_listed_apart`, in an answer about whom to enrol."""
NO_CLASSES = Sentence("this ledger has no classes and no years of study")
_NOBODY = Pupil(local_id="?", pseudonym=bytes(PSEUDONYM_BYTES), name="?")
"""Stands for the child of a row that has an error."""
_ADDRESS = re.compile(r"[^\s@,;<>]{1,64}@[^\s@,;<>]{1,200}\.\w{2,}")


@dataclass(frozen=True, slots=True, kw_only=True)
class ShownNotice:
    """The text that the families were shown before the first record, and the day."""

    text_hash: bytes
    """The SHA-256 of the file with the text."""
    shown_on: datetime.date
    language: str = ""
    """The language of the text; "" for the first of the ledger's `family_languages`."""

    def __post_init__(self) -> None:
        """Raise `Usage` for an empty file, such as a failed download leaves behind."""
        if self.text_hash == hashlib.sha256(b"").digest():
            raise Usage(
                "the privacy notice is empty: use the file with the text that the families were shown"
            )

    @property
    def fields(self) -> dict[str, str]:
        """The fields of the record that says which privacy notice the family was shown, and when."""
        return {
            "text_hash": self.text_hash.hex(),
            "lang": self.language,
            "shown_on": self.shown_on.isoformat(),
            "channel": "paper",
        }


@dataclass(frozen=True, slots=True, kw_only=True)
class ListedChild:
    """A child in a class list, compared with the class register."""

    row: Row
    """The row of the list, with the missing cells filled in."""
    state: ChildState
    pupil: Pupil
    """The pupil to enrol, or the pupil in the class register."""
    text: str = ""
    """A question that only a person can answer, or an error."""
    field: str = "name"
    """The field that an error is about."""
    is_chosen: bool = False
    """Whether the child will be enrolled."""
    is_open: bool = False
    """Whether a person still has to decide if the child will be enrolled."""
    is_numbered: bool = False
    """Whether the child is enrolled already, and gets a number from the list."""
    is_listed_apart: bool = False
    """Whether the list itself has the child and all pupils of a similar name, each with another local id."""
    leavers: Sequence[Pupil] = ()
    """The former pupils of this name. The child may be one of them, under a new number."""
    same_as: Pupil | None = None
    """The former pupil who is this child, as a person has said."""
    admitted_on: str = ""
    """The day (ISO) in the list, if it is before this school year and so is not signed."""

    @property
    def old_ids(self) -> tuple[str, ...]:
        """The local ids of the `leavers`."""
        return tuple(leaver.local_id for leaver in self.leavers)

    @property
    def has_tick(self) -> bool:
        """Whether a tick can say if the child will be enrolled. It cannot say which leaver she is."""
        return self.state in ("new", "back", "namesake") and not (self.is_open and self.leavers)


@dataclass(frozen=True, slots=True, kw_only=True)
class Enrolment:
    """The children in a class list, and the records for the children who will be enrolled."""

    children: Sequence[ListedChild]
    drafts: Sequence[Draft] = ()
    problems: Sequence[CellProblem] = ()
    refused: Sequence[OutboxEntry] = field(default=(), repr=False)
    """Enrolments that the node refused earlier. Their pupils are not in the class register."""
    emails: Mapping[bytes, str] = field(default_factory=dict, repr=False)
    """Changed e-mail addresses by pseudonym. `record_enrolment` stores them, even with no record."""
    known: int = 0
    """Number of pupils in the class register with which the list was compared."""

    def within(self, plan: ListPlan) -> Enrolment:
        """Return the enrolment without the children whose rows have a problem in its plan."""
        rows = {problem.where for problem in plan.problems}
        refused = {child.pupil.pseudonym for child in self.chosen if child.row.where in rows}
        children = [
            ListedChild(row=child.row, state="wrong", pupil=child.pupil)
            if child.is_chosen and child.pupil.pseudonym in refused
            else child
            for child in self.children
        ]
        return replace(
            self,
            children=children,
            drafts=[draft for draft in self.drafts if draft.where not in rows],
            emails={person: address for person, address in self.emails.items() if person not in refused},
        )

    @property
    def admitted_earlier(self) -> list[ListedChild]:
        """The children who will be enrolled from the start of this school year, and came before it."""
        return [child for child in self.chosen if child.admitted_on]

    @property
    def chosen(self) -> list[ListedChild]:
        """The children who will be enrolled."""
        return [child for child in self.children if child.is_chosen]

    @property
    def open_namesakes(self) -> list[ListedChild]:
        """The children for whom the one answer about `NAMESAKES` saves questions; none if it saves none."""
        children = [child for child in self.children if child.is_open and child.is_listed_apart]
        return children if len(children) > 1 else []

    @property
    def classes(self) -> Mapping[str, int]:
        """Class name to the number of children who will be enrolled in the class."""
        return Counter(child.row.cells["class"] for child in self.chosen)

    @property
    def named(self) -> PupilNames:
        """Names and classes of the children who will be enrolled. Records do not contain them."""
        return PupilNames(
            newcomers=tuple(child.pupil for child in self.chosen if not child.pupil.is_enrolled),
            classes={child.pupil.pseudonym: child.row.cells["class"] for child in self.chosen},
        )

    @property
    def numbered(self) -> list[Pupil]:
        """The known pupils whose numbers change. `record_enrolment` stores them, even with no record."""
        handed_on = [child.same_as.with_second_number("") for child in self.chosen if child.same_as]
        return [child.pupil for child in self.children if child.is_numbered] + handed_on

    @property
    def here(self) -> int:
        """Number of listed children who are in the class register already and stay unchanged."""
        return sum(
            child.state == "here" and not (child.is_chosen or child.is_numbered) for child in self.children
        )


def read_enrolment(
    session: Session,
    rows: Sequence[Row],
    notice: ShownNotice,
    said: Mapping[str, bool | str],
    *,
    again: bool = False,
    any_year: bool = False,
    gives_numbers: bool = True,
) -> Enrolment:
    """Compare a class list with the class register; return each child's state, and drafts for new children.

    ``said`` contains the choices of a person: `Row.address` to whether the child is enrolled, `NAMESAKES` to
    whether all other namesakes within the list are, and "" to whether all other new children are. A leaver's
    local id says that the child is this leaver, who is enrolled.
    With ``again`` the children in the class register are enrolled again.
    With ``any_year`` a row's class is that of the school year of its day, and not of this year.
    With ``gives_numbers`` a new number in the row of a pupil who was enrolled without one becomes hers.

    Raises `ListRefused` if the list has new children while the register lacks some of the school's pupils.
    """
    _fetch_pupils(session)
    refused = [
        stored
        for stored in session.outbox.waiting(with_refused=True)
        if stored.changes and stored.state == "refused"
    ]
    refused_pupils = [change.pupil for stored in refused for change in stored.changes]
    finder = _ChildFinder(session, refused_pupils, rows, said, again=again, gives_numbers=gives_numbers)
    children = finder.with_second_numbers([_with_email_checked(finder.find(row)) for row in rows])
    if any(child.state in ("new", "back", "namesake") for child in children):
        check_no_pupil_lacking(session)
    if has_classes(session.record_schema.kinds) and not any_year:
        year = school_year(session.now().astimezone().date())
        children = [_in_year(child, year) for child in children]
    drafts, problems = _drafts(session, children, notice)
    emails = _changed_emails(session, children)
    return Enrolment(
        children=children,
        drafts=drafts,
        problems=problems,
        refused=refused,
        emails=emails,
        known=len(session.register.pupils),
    )


def _in_year(child: ListedChild, year: str) -> ListedChild:
    """Return a child who came before a school year with the values that are true of her class in it."""
    day = child.row.cells.get("date", "")
    if not is_date(day) or school_year(datetime.date.fromisoformat(day)) >= year:
        return child
    row = child.row._replace(cells={**child.row.cells, **values_for_year(day, year)})
    return replace(child, row=row, admitted_on=day)


def _with_email_checked(child: ListedChild) -> ListedChild:
    address = child.row.cells.get(EMAIL)
    if not address or _ADDRESS.fullmatch(address):
        return child
    text = say("write one e-mail address, such as maya@example.org, or leave the cell empty")
    return ListedChild(row=child.row, state="wrong", pupil=child.pupil, text=text)


def _changed_emails(session: Session, children: Iterable[ListedChild]) -> dict[bytes, str]:
    listed = {
        child.pupil.pseudonym: child.row.cells[EMAIL]
        for child in children
        if EMAIL in child.row.cells and (child.is_chosen or child.state == "here")
    }
    known = EMAILS.read(session.store) if listed else {}
    return {person: address for person, address in listed.items() if address != known.get(person, "")}


def record_enrolment(session: Session, enrolment: Enrolment, plan: ListPlan) -> SubmitResult:
    """Sign and send the ``plan`` of an enrolment, and write the children into the class register.

    Earlier enrolments that the node refused leave the outbox, if all their pupils are enrolled now. Raises
    `ListRefused`, and changes nothing, if the school has got further pupils since the list was read.
    """
    enrolment = enrolment.within(plan)
    if enrolment.named.newcomers:
        _check_still_new(session, enrolment)
    _link_stays(session, enrolment.chosen)
    result = record_plan(session, plan, named=enrolment.named)
    if enrolment.numbered and not result.is_refused:
        session.store_names(*_with_new_numbers(session.register, enrolment.numbered))
    if not result.is_refused:
        store_emails(session.store, enrolment.emails)
    enrolled = set() if result.is_refused else {child.pupil.pseudonym for child in enrolment.chosen}
    for stored in enrolment.refused:
        if enrolled.issuperset(change.pupil.pseudonym for change in stored.changes):
            session.outbox.drop(stored)
    return result


def _fetch_pupils(session: Session) -> None:
    """Ask the node whether the register lacks pupils, and if so look for them in the shared folder."""
    if session.is_offline:
        return
    ask_about_pupils(session)
    if lacks_pupils(session):
        catch_up(session, "colleagues")


def _check_still_new(session: Session, enrolment: Enrolment) -> None:
    _fetch_pupils(session)
    check_no_pupil_lacking(session)
    if len(session.register.pupils) > enrolment.known:
        text = Sentence("nobody was enrolled, because other people have just been enrolled: check again")
        raise ListRefused([CellProblem(file=say("the enrolment"), text=text, code="register.changed")])


def _with_new_numbers(register: Register, numbered: Iterable[Pupil]) -> Iterator[Pupil]:
    """Yield the register's lines with the numbers of ``numbered``. A pupil may have been renamed since."""
    for pupil in numbered:
        if line := register.enrolled(pupil.pseudonym):
            is_free = pupil.former_id and pupil.local_id not in register.pupils
            yield (line.with_id_of(pupil) if is_free else line).with_newer_number(pupil)


def own_number_fault(register: Register, pupil: Pupil, number: str) -> str:
    """Return why a typed number cannot replace a pupil's made-up local id, or ""."""
    similar = SimilarIds(line.local_id for line in register.index.find(_look_of_id, look_of_id(number)))
    return second_number_fault(by_number(register.pupils.values()), pupil, number) or similar.fault(number)


def return_choices(local_ids: Iterable[str]) -> dict[str, str]:
    """Return the answers to whether a newcomer is a different person than the leavers with these ids."""
    choices = {local_id: say("No, this is {local_id}, who has come back", local_id) for local_id in local_ids}
    return choices | {YES: say("Yes, this is a different person")}


def _link_stays(session: Session, children: Iterable[ListedChild]) -> None:
    """Store who has come back. This comes before the signature, so that no crash leaves her stays apart."""
    for child in children:
        for leaver in child.leavers:
            if leaver is child.same_as:
                store_return(session, leaver, child.pupil.pseudonym)
            elif leaver.returned_as == child.pupil.pseudonym:  # said of an enrolment that the node refused
                separate_stay(session, leaver)


def _drafts(
    session: Session, children: Iterable[ListedChild], notice: ShownNotice
) -> tuple[list[Draft], list[CellProblem]]:
    """Draft two records for each child to enrol (notice shown, enrolment); return them and all problems."""
    drafts = list[Draft]()
    problems = list[CellProblem]()
    kinds = session.record_schema.kinds
    notice = replace(notice, language=notice.language or family_languages(session.record_schema)[0])
    chosen = [child for child in children if child.is_chosen]
    writer = replace(
        session.writer(),
        pseudonyms={child.pupil.local_id: child.pupil.pseudonym for child in chosen},
        schools={},
    )
    for child in children:
        if child.state == "wrong" and child.text:
            problems.append(child.row.problem(child.field, child.text, "pupil.invalid"))
        elif child.state == "wrong":
            problems += (child.row.problem(name, text) for name, text in child.row.faults.items())
    for child in chosen:
        notice_row = child.row._replace(cells={LOCAL_ID: child.pupil.local_id, **notice.fields}, faults={})
        names = (LOCAL_ID, *kinds["enrolment"].fields)
        enrolment_row = child.row._replace(
            cells={name: text for name, text in child.row.cells.items() if name in names}
        )
        for kind, row in (("notice", notice_row), ("enrolment", enrolment_row)):
            draft = draft_row(row, kinds[kind], writer)
            if isinstance(draft, Draft):
                drafts.append(draft._replace(label=str(Label(draft.file, draft.row, kind))))
            else:
                problems += draft
    return drafts, problems


def class_in_row(cells: Mapping[str, str]) -> tuple[str, str]:
    """Return the usual spelling of the class in a row of a class list, and its level or ""."""
    name = usual_spelling(cells.get("class", ""))
    level = LEVEL.search(cells.get("class_level", "") or level_in(name))
    return name, level[0].lstrip("0") or "0" if level else ""


class _ChildFinder:
    """Compares the children in a list with the class register, row by row."""

    def __init__(
        self,
        session: Session,
        before: Iterable[Pupil],
        rows: Sequence[Row],
        said: Mapping[str, bool | str],
        *,
        again: bool,
        gives_numbers: bool,
    ) -> None:
        """Prepare the search. ``before`` are the pupils of refused enrolments.

        For ``rows``, ``said``, ``again`` and ``gives_numbers`` see `read_enrolment`.
        """
        register = session.register
        self._unit = session.workspace.settings.unit
        self._has_classes = has_classes(session.record_schema.kinds)
        self._said = said
        self._listed = {row.cells.get(LOCAL_ID, "") for row in rows}
        self._again = again
        self._register = register
        self._spellings = register.spellings(class_in_row(row.cells)[0] for row in rows)
        self._rows_called = Counter(_name_in_class(row) for row in rows if gives_numbers)
        self._index = register.index
        self._children = register.children
        numbers = (row.cells.get(name, "") for row in rows for name in (LOCAL_ID, SECOND_NUMBER))
        self._by_number = by_number(self._index.find(_numbers, *numbers))
        self._found_by_name = set[str]()
        self._before = {
            pupil.local_id: pupil
            for pupil in (*register.withdrawn, *before)
            if not register.enrolled(pupil.pseudonym)
        }
        self._similar = SimilarIds(())
        self._namesakes = Namesakes((), partial(self._index.find, name_words))
        self._seen = set[str]()
        self._last_numbers: dict[str, int] = {}
        """Class name to the number of the last local id that was made. All smaller numbers are taken."""

    def find(self, row: Row) -> ListedChild:
        """Compare a class list's row with the register: the child is known, back again, new, or an error."""
        if row.faults:  # such a row has only its faulty cells
            return ListedChild(
                row=row._replace(cells={"class": "", **row.cells}), state="wrong", pupil=_NOBODY
            )
        row = self._with_class(row)
        name = row.cells.get("name", "")
        local_id = row.cells.get(LOCAL_ID, "")
        number = local_id or row.cells.get(SECOND_NUMBER, "")
        known = self._by_number.get(number)
        if known is None and not local_id:
            known = self._find_in_class(name, row.cells["class"], has_number=bool(number))
        if known is None and (unnumbered := self._find_unnumbered(row)):
            return self._with_own_number(row, unnumbered)
        if known is not None and not known.has_had_name(name):
            text = say(NUMBER_TAKEN, local_id=number, name=known.name)
            return ListedChild(row=row, state="wrong", pupil=known, text=text)
        if known is not None and known.local_id not in self._seen:
            self._seen.add(known.local_id)
            row = row._replace(cells={**row.cells, LOCAL_ID: known.local_id})
            if self._old_id(row) not in ("", *(stay.local_id for stay in self._children.stays(known))):
                text = say("this number is not new: in the office, use “Attended before” instead")
                return ListedChild(row=row, state="wrong", pupil=known, text=text)
            return self._returning_child(row, known) if known.left else self._already_enrolled(row, known)
        return self._new_child(row, with_comma(name, row.surname), local_id)

    def _find_unnumbered(self, row: Row) -> Pupil | None:
        """Return the pupil who gets a row's number, unless the class or the list has her name twice.

        A former name is not enough: it may be a new child's, so a person is asked.
        """
        local_id = row.cells.get(LOCAL_ID, "")
        if not local_id or self._rows_called[_name_in_class(row)] != 1:
            return None
        name = row.cells.get("name", "")
        match [one for one in self._namesakes.called(name) if one.class_name == row.cells["class"]]:
            case [pupil] if self._register.may_get_number(pupil) and is_named(pupil.name, name):
                is_taken = pupil.local_id in self._listed or {pupil.local_id, local_id} & self._seen
                return None if is_taken or self._id_fault(local_id) else pupil
        return None

    def _with_own_number(self, row: Row, pupil: Pupil) -> ListedChild:
        """Build the list entry for a pupil whose made-up local id is replaced by the row's number."""
        numbered = pupil.with_detail("own_number", row.cells[LOCAL_ID])
        self._similar.add(numbered.local_id)
        self._seen |= {pupil.local_id, numbered.local_id}
        return ListedChild(
            row=row, state="here", pupil=numbered, text=_numbers_text(numbered), is_numbered=True
        )

    def _old_id(self, row: Row) -> str:
        """Return the local id of the leaver who is the child of a row, as a person has said; or ""."""
        answers = map(self._said.get, (row.address, row.cells[LOCAL_ID]))
        return next((answer for answer in answers if isinstance(answer, str)), "")

    def _with_class(self, row: Row) -> Row:
        """Return the row with level and stage of the class."""
        cells = row.cells
        if not self._has_classes:
            given = next(filter(cells.get, CLASS_FIELDS), "")
            faults: dict[str, str] = {given: NO_CLASSES} if given else {}
            return row._replace(cells={"class": "", **cells}, faults={**faults, **row.faults})
        typed, number = class_in_row(cells)
        class_name = self._spellings[typed]
        faults = {"class": fault} if (fault := class_fault(class_name, number)) else {}
        follows = {
            "class": class_name,
            "class_level": number,
            "stage": cells.get("stage", "") or stage_of(number),
        }
        return row._replace(cells={**cells, **follows}, faults={**faults, **row.faults})

    def _find_in_class(self, name: str, class_name: str, *, has_number: bool) -> Pupil | None:
        """Find a pupil by name and class.

        If the row has an unknown second number (``has_number``), skip the pupils who have a second number.
        """
        for pupil in self._namesakes.called(name):
            is_classmate = pupil.is_enrolled and loose(pupil.class_name) == loose(class_name)
            is_other = pupil.is_former or pupil.alias_of or (has_number and pupil.second_number)
            if is_classmate and is_named(pupil.name, name) and not is_other:
                self._found_by_name.add(pupil.local_id)
                return pupil
        return None

    def with_second_numbers(self, children: Sequence[ListedChild]) -> list[ListedChild]:
        """Give the children their second numbers. This needs all rows, because any may be a namesake's."""
        self._by_number |= {child.pupil.local_id: child.pupil for child in children if child.state != "wrong"}
        return [self._with_second_number(child) for child in children]

    def _with_second_number(self, child: ListedChild) -> ListedChild:
        pupil = child.pupil
        number = child.row.cells.get(SECOND_NUMBER, "")
        is_asked_first = child.is_open and self._by_number.get(number) in child.leavers
        if child.state == "wrong" or number in ("", *pupil.numbers) or is_asked_first:
            return child
        fault = second_number_fault(self._by_number, pupil, number)
        if pupil.second_number and not fault:
            fault = say(
                "this pupil already has a second identifying number, {number}: change it on the pupil's "
                "page first",
                pupil.second_number,
            )
        if fault:
            return ListedChild(row=child.row, state="wrong", pupil=pupil, text=fault, field=SECOND_NUMBER)
        has_namesake = any(other.class_name in ("", pupil.class_name) for other in self._namesakes.of(pupil))
        if child.state == "here" and pupil.local_id in self._found_by_name and has_namesake:
            return replace(
                child,
                text=say(
                    "another pupil has the same name: to tell them apart, type the second number (such as a "
                    "national pupil number) on the pupil's page"
                ),
            )
        self._by_number[number] = pupil
        child = replace(child, pupil=pupil.with_second_number(number))
        if child.state != "here":
            return child
        texts = ["" if child.is_numbered else child.text, _numbers_text(child.pupil)]
        return replace(child, text="; ".join(filter(None, texts)), is_numbered=True)

    def _already_enrolled(self, row: Row, known: Pupil) -> ListedChild:
        """Build the list entry for a child who is already in the class register.

        The class does not change.
        """
        text = ""
        if known.class_name and loose(row.cells["class"]) != loose(known.class_name):
            text = say(
                "this pupil is in {class_name} in the class register, and the import will not change that: "
                "move the class up in the office",
                known.class_name,
            )
        return ListedChild(row=row, state="here", pupil=known, text=text, is_chosen=self._again)

    def _returning_child(self, row: Row, known: Pupil) -> ListedChild:
        """Build the list entry for a child who left and comes back, with a new pseudonym.

        The family's slips from the first stay must not open the new records.
        """
        pupil = self._new_line(known.local_id, known.name).with_second_number(known.second_number)
        is_said = row.cells.get("entry_type") in ("re_entry", "transfer")
        row = _with_return_checked(row, known)
        text = say("this pupil has left ({left}), and will get a new portfolio if enrolled again", known.left)
        return self._child_to_confirm(row, "back", pupil, text, is_usual=is_said and "date" not in row.faults)

    def _under_new_number(self, row: Row, pupil: Pupil, leavers: Sequence[Pupil], old_id: str) -> ListedChild:
        """Build the list entry for a child who is the leaver ``old_id``, and takes over her second number."""
        leaver = next((leaver for leaver in leavers if leaver.local_id == old_id), None)
        if leaver is None:
            text = say("{local_id} is not the number of a former pupil with this name", old_id)
            return ListedChild(row=row, state="wrong", pupil=pupil, text=text)
        self._seen.add(old_id)
        row = _with_return_checked(row, leaver)
        pupil = pupil.with_second_number(leaver.second_number)
        text = say("the same person as {local_id}", old_id)
        child = self._child_to_confirm(row, "back", pupil, text, is_usual=True)
        return replace(child, leavers=leavers, same_as=leaver)

    def _new_child(self, row: Row, name: str, local_id: str) -> ListedChild:
        """Build the list entry for a child whom the class register lacks; ask about a namesake."""
        id_fault = local_id and (cell_fault(local_id) or self._id_fault(local_id))
        fault = id_fault or cell_fault(name)
        local_id = local_id or self._next_id(row.cells["class"])
        if local_id in self._seen:
            fault = say("this pupil is in the list twice: keep one row for each pupil")
        elif re.search(r"\d", name) and not re.search(r"\d", local_id):
            fault = say(
                "this looks like a number, not a name: are the columns of names and local ids swapped?"
            )
        if fault:
            about = LOCAL_ID if fault == id_fault else "name"
            return ListedChild(row=row, state="wrong", pupil=_NOBODY, text=fault, field=about)
        try:
            pupil = self._new_line(local_id, name)
        except Malformed as error:
            return ListedChild(row=row, state="wrong", pupil=_NOBODY, text=str(error))
        row = row._replace(cells={**row.cells, LOCAL_ID: local_id})
        namesakes = self._namesakes.of(pupil)
        self._similar.add(local_id)
        self._namesakes.add(pupil)
        self._seen.add(local_id)
        gone = (other for other in namesakes if other.left and self._children.main(other) is other)
        leavers = [leaver for leaver in gone if leaver.local_id not in self._seen]
        if old_id := self._old_id(row):
            return self._under_new_number(row, pupil, leavers, old_id)
        if not namesakes:
            return ListedChild(
                row=row,
                state="new",
                pupil=pupil,
                is_chosen=bool(self._said.get(row.address, self._said.get("", True))),
            )
        return replace(self._namesake(row, pupil, namesakes), leavers=leavers)

    def _namesake(self, row: Row, pupil: Pupil, namesakes: Sequence[Pupil]) -> ListedChild:
        """Build the list entry for a new child whose name resembles those of other pupils."""
        namesake = namesakes[0]
        where = namesake.class_name or say("enrolled") if namesake.is_enrolled else say("in this list")
        if namesake.left:
            where = say("left: {left}", namesake.left)
        text = say(
            "there is already a pupil called {name}, with the number {other} ({where}). Is this a different "
            "person?",
            name=namesake.name,
            other=namesake.local_id,
            where=where,
        )
        if not is_called(namesake.name, pupil.name):
            text = say(
                "{name}, with the number {other} ({where}), was called {former} before. Is this a different "
                "person?",
                name=namesake.name,
                other=namesake.local_id,
                where=where,
                former=pupil.name,
            )
        is_apart = all(one.local_id in self._listed and not one.left for one in (pupil, *namesakes))
        child = self._child_to_confirm(row, "namesake", pupil, text, is_usual=False)
        if child.is_open and is_apart and NAMESAKES in self._said:
            child = replace(child, is_open=False, is_chosen=self._said[NAMESAKES] is True)
        return replace(child, is_listed_apart=is_apart)

    def _child_to_confirm(
        self, row: Row, state: ChildState, pupil: Pupil, text: str, *, is_usual: bool
    ) -> ListedChild:
        """Build a list entry that a person ticks for enrolment; without a choice, ``is_usual`` decides."""
        choice = self._said.get(row.address, self._said.get(pupil.local_id))
        return ListedChild(
            row=row,
            state=state,
            pupil=pupil,
            text=text,
            is_chosen=is_usual if choice is None else bool(choice),
            is_open=choice is None and not is_usual,
        )

    def _id_fault(self, local_id: str) -> str:
        """Return why a new local id looks like an error, or like an id in the register or the list; or ""."""
        look = look_of_id(local_id)
        for pupil in self._index.find(_look_of_id, look):
            self._similar.add(pupil.former_id if look_of_id(pupil.former_id) == look else pupil.local_id)
        return self._similar.fault(local_id)

    def _next_id(self, class_name: str) -> str:
        """Return the next free local id in a class, for lists without local ids."""
        number = self._last_numbers.get(class_name, 1)
        while self._id_fault(local_id := id_in_class(class_name, number)):
            number += 1
        self._last_numbers[class_name] = number
        return local_id

    def _new_line(self, local_id: str, name: str) -> Pupil:
        pseudonym = self._pseudonym_for(local_id, name)
        return Pupil(local_id=local_id, pseudonym=pseudonym, name=name, id_holder=b"")

    def _pseudonym_for(self, local_id: str, name: str) -> bytes:
        """Return the pseudonym for a child: new, or from a refused or withdrawn enrolment.

        Records may wait for the earlier pseudonym.
        """
        earlier = self._before.get(local_id)
        if earlier and is_named(earlier.name, name) and is_kept_by(earlier.pseudonym, self._unit):
            return earlier.pseudonym
        return new_portfolio(self._unit, os.urandom)


def _name_in_class(row: Row) -> tuple[str, ...]:
    return (loose(class_in_row(row.cells)[0]), *sorted(words_of(row.cells.get("name", ""))))


def _numbers_text(pupil: Pupil) -> str:
    return say("already enrolled, and will have the number {number}", " · ".join(pupil.numbers))


def _numbers(pupil: Pupil) -> tuple[str, ...]:
    return pupil.numbers


def _look_of_id(pupil: Pupil) -> tuple[str, ...]:
    return () if pupil.is_former else tuple(map(look_of_id, filter(None, (pupil.local_id, pupil.former_id))))


def _with_return_checked(row: Row, leaver: Pupil) -> Row:
    """Return the row of a pupil who comes back, with a fault if its day is before she left."""
    if not "" < row.cells.get("date", "") < leaver.left_on:
        return row
    fault = Sentence("the pupil left on {day}: enter the date on which the pupil came back", leaver.left_on)
    return row._replace(faults={**row.faults, "date": fault})


def draft_leaving(writer: WriterContext, pupil: Pupil, cells: Mapping[str, str]) -> Draft:
    """Return the draft of the record that says that a pupil leaves the school.

    The pupil stays in the class register, and can still be found there.
    """
    return typed_draft(writer, "transfer", pupil.local_id, cells, pupil.local_id)


def draft_same_child(session: Session, pupil: Pupil, other: Pupil) -> Draft:
    """Return the draft of a record that says that two pupils are one child.

    New records go to the first pupil. Both pseudonyms stay in the class register, because records exist under
    both.
    """
    if pupil == other:
        raise Usage("{local_id} was given twice: give the person's two different local ids", pupil.local_id)
    if pupil.alias_of:
        raise Usage(
            "{local_id} is already marked as a duplicate of {other}: give {other} as the first local id",
            local_id=pupil.local_id,
            other=pupil.alias_of,
        )
    if other in session.register.children.other_stays(pupil.pseudonym):
        raise Usage("{name} left and came back, and the two enrolments are linked already", pupil.name)
    cells = {"other_pseudonym": other.pseudonym.hex()}
    return typed_draft(session.writer(), "alias", pupil.local_id, cells, pupil.local_id)


def is_kindergarten(session: Session) -> bool:
    """Return whether the office shows this workspace the pages of a kindergarten."""
    if any(pupil.level_number for pupil in session.register.pupils.values()):
        return False  # saves reading the whole workspace
    return WorkspaceView(session.workspace, session.store).offers.sort == "kindergarten"
