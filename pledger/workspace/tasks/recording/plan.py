"""Checks records before they are signed. Commands, the office and the API all call `make_plan` for this.

This computer checks first (`pledger.workspace.tasks.recording.checks`). Then the node says of each record
whether it is new, known, in conflict or refused. The node uses the same rules as for a real entry, but
records nothing. For a known record the answer contains the signer and the hour. Without the node, the records
on this computer give the verdicts (`pledger.workspace.tasks.recording.own_copies`).

The node accepts a fact again that was withdrawn, moved or corrected. Therefore importing an old list could
give an award to the wrong child again, and such a fact is a doubt. The node knows all withdrawn facts; the
outbox knows the facts that this key has withdrawn, even without a network.
"""

import os
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from operator import attrgetter

from ledger.entry import RECORDS_MAX
from ledger.records.record import Record
from ledger.records.state import RecordState, Use
from ledger.schema.record_types import RecordSchema
from ledger.sentence import Sentence
from pledger.drafts.rows import LOCAL_ID, UNIT_FIELD, Draft, LazyRecords, make_records
from pledger.errors import CellProblem, ExistingRecord, ListRefused, Undone
from pledger.news import News
from pledger.protocol.messages import ProblemAnswer, Unreachable, is_refusal
from pledger.protocol.signed_request import CheckVerdict, Word
from pledger.workspace.model.gradebook import NoMark
from pledger.workspace.store.local.excused_marks import NO_MARKS, set_no_marks
from pledger.workspace.store.register import NOBODY, PupilNames, Register, changes_of
from pledger.workspace.sync.catch_up import catch_up
from pledger.workspace.sync.colleagues.thefts import fetch_suspect
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.recording.checks import (
    FACT_WITHDRAWN,
    is_confirmed,
    review_drafts,
    withdrawn_problem,
)
from pledger.workspace.tasks.recording.document_numbers import taken_numbers
from pledger.workspace.tasks.recording.other_stays import ERASED, OtherStays
from pledger.workspace.tasks.recording.own_copies import judge_by_copies
from pledger.workspace.tasks.recording.submit import SubmitResult, record_drafts


@dataclass(frozen=True, slots=True, kw_only=True)
class Verdicts:
    """Drafts and records of a list, with the verdict on each, all in the same order."""

    drafts: Sequence[Draft]
    records: Sequence[Record]
    in_order: Sequence[CheckVerdict]
    record_schema: RecordSchema
    register: Register
    own_key: bytes
    suspect: frozenset[bytes] = frozenset()
    """Hashes of those existing records in the verdicts that were signed with a stolen key."""

    @property
    def counts(self) -> Counter[Word]:
        """Number of records for each verdict."""
        return Counter(map(attrgetter("word"), self.in_order))

    def with_further(self, judged: Sequence[tuple[Draft, CheckVerdict]]) -> Verdicts:
        """Return these verdicts, followed by verdicts that this computer has given."""
        if not judged:
            return self
        drafts = [draft for draft, _ in judged]
        return replace(
            self,
            drafts=[*self.drafts, *drafts],
            records=[*self.records, *make_records(drafts, os.urandom)],
            in_order=[*self.in_order, *(verdict for _, verdict in judged)],
        )

    def pairs(self) -> Iterator[tuple[Draft, CheckVerdict]]:
        """Yield each draft with the node's verdict."""
        return zip(self.drafts, self.in_order, strict=True)

    def recorded(self) -> list[Record]:
        """Return the records that are in the ledger already, each with the hash in the ledger."""
        pairs = zip(self.records, self.in_order, strict=True) if self.counts["recorded"] else ()
        return [
            record._replace(hash=verdict.existing)
            for record, verdict in pairs
            if verdict.word == "recorded" and verdict.existing
        ]

    def acceptable(self) -> tuple[Sequence[Draft], Sequence[Record]]:
        """Return the drafts and records that the node would accept."""
        places = [
            place for place, verdict in enumerate(self.in_order) if verdict.word in ("new", "withdrawn")
        ]
        if len(places) == len(self.drafts):  # a preview never needs the records, which are made lazily
            return self.drafts, self.records
        records = list(self.records)
        return [self.drafts[place] for place in places], [records[place] for place in places]

    def findings(self) -> Iterator[tuple[Draft, CellProblem]]:
        """Yield each draft that is in conflict, is refused or was withdrawn before, with the reason."""
        for draft, verdict in self.pairs():
            if verdict.word not in ("new", "recorded"):
                yield draft, self.problem(draft, verdict)

    def problem(self, draft: Draft, verdict: CheckVerdict) -> CellProblem:
        """Return the node's verdict on a draft that is not new, as a problem."""
        if verdict.word == "withdrawn":
            problem = withdrawn_problem(draft, verdict.text or "")
        else:
            problem = draft.problem(verdict.rule or "", verdict.text or "", verdict.field)
        if verdict.rule == "record.date" and (enrolment := self._later_enrolment(draft)):
            return replace(problem, enrolment=enrolment)
        if verdict.existing is None:
            return problem
        is_own = verdict.signer == self.own_key
        existing = ExistingRecord(
            hash=verdict.existing, signer=verdict.signer, is_own=is_own, hour=verdict.hour
        )
        correction = (
            tuple(corrected(draft, self.record_schema).items()) if verdict.word == "conflict" else None
        )
        return replace(problem, existing=existing, correction=correction)

    def _later_enrolment(self, draft: Draft) -> bytes | None:
        """Return the hash of the pupil's first enrolment, if the draft has an earlier day."""
        pupil = self.register.pupils.get(draft.local_id)
        first = pupil.first_enrolment if pupil else None
        names = self.record_schema.kinds[draft.kind].past_dates
        days = [draft.fields[name] for name in names if name in draft.fields]
        return first.record if first and any(day < first.day for day in days) else None


def corrected(draft: Draft, record_schema: RecordSchema) -> dict[str, str]:
    """Return the fields of a draft that a correction may change (no key fields), as text by name."""
    kind = record_schema.kinds[draft.kind]
    return {
        name: ",".join(map(str, value)) if isinstance(value, list | tuple) else str(value)
        for name, value in draft.fields.items()
        if name in kind.fields and name not in (*kind.identity, UNIT_FIELD)
    }


@dataclass(frozen=True, slots=True, kw_only=True)
class ListPlan:
    """The records of a list that will be signed, and the problems of all other rows."""

    drafts: Sequence[Draft]
    records: Sequence[Record]
    problems: tuple[CellProblem, ...]
    """All problems, in the order of the rows."""
    own: tuple[CellProblem, ...]
    """The problems that do not follow from the verdicts."""
    doubts: tuple[CellProblem, ...]
    """The doubts that were confirmed. Their records will be signed."""
    skipped: tuple[CellProblem, ...]
    """The records that are left out because a family had them erased. Filled only with ``skips_erased``."""
    verdicts: Verdicts
    is_checked: bool
    """Whether the node has given the verdicts. If not, they come from the records on this computer."""
    recorded: Sequence[Record]
    """The records that the ledger has already, perhaps in another stay; see `Verdicts.recorded`."""
    excused: Collection[NoMark] = ()
    """The marks that will be noted as not coming, outside the ledger (`with_excused`)."""
    unsent: Sequence[Record] = ()
    """The records of the list that are waiting in the outbox already."""

    @property
    def waiting(self) -> int:
        """Number of records that are waiting in the outbox already."""
        return len(self.unsent)

    @property
    def known(self) -> int:
        """Number of records that are in the ledger already."""
        return len(self.recorded)

    @property
    def suspect(self) -> int:
        """Number of records in the ledger that the list repeats or contradicts, and that are suspect."""
        return len(self.verdicts.suspect)

    @property
    def entries(self) -> int:
        """Number of entries that the records need."""
        return -(-len(self.drafts) // RECORDS_MAX)


def make_plan(
    session: Session,
    drafts: Sequence[Draft],
    problems: Sequence[CellProblem] = (),
    *,
    dry_run: bool = False,
    again: bool = False,
    confirmed: Collection[str] = (),
    skips_erased: bool = False,
) -> ListPlan:
    """Check drafts here and at the node; return the records that can be signed, and all problems.

    A row is signed whole or not at all: any problem, also one of the given ``problems``, removes all its
    drafts. ``confirmed`` are the codes of doubts that are answered for all drafts. With ``again`` the drafts
    may restore withdrawn facts. With ``skips_erased`` a fact that a family had erased is left out, and is no
    problem.

    With ``dry_run`` the node is asked without sending the waiting entries first. Raises `ListRefused` if the
    key has no rights.
    """
    confirmed = {*confirmed, FACT_WITHDRAWN} if again else confirmed
    drafts = _outside_rows(drafts, problems)
    is_online = bool(drafts) and not session.is_offline and (dry_run or flush_outbox(session))
    other_stays = OtherStays(session, drafts, is_online=is_online)
    drafts, judged_here = other_stays.sort_out(drafts)
    records: Sequence[Record] = LazyRecords(drafts, os.urandom)
    of_node = fetch_verdicts(session, drafts, records) if is_online else None
    verdicts = of_node or _own_verdicts(session, drafts, records)
    new_drafts, records = verdicts.acceptable()
    verdicts = verdicts.with_further(judged_here)
    at_node = list(verdicts.findings())

    here = _findings_here(session, new_drafts, at_node)
    reason = Sentence("in another enrolment")
    here += [
        (draft, withdrawn_problem(draft, reason)) for draft in filter(other_stays.was_withdrawn, new_drafts)
    ]
    doubts = [problem for draft, problem in (*here, *at_node) if is_confirmed(problem.code, draft, confirmed)]
    skipped = [problem for _, problem in at_node if skips_erased and problem.code == ERASED]
    harmless = {*doubts, *skipped}
    wrong_here = _problems_except(here, harmless)
    wrong = wrong_here + _problems_except(at_node, harmless)
    if wrong:
        new_drafts, records = _without_rows(new_drafts, records, wrong)
    repeated = verdicts.recorded()
    unsent = {record.hash for stored in session.outbox.waiting() for record in stored.records}
    return ListPlan(
        drafts=new_drafts,
        records=records,
        problems=_ordered([*problems, *wrong]),
        own=_ordered([*problems, *wrong_here]),
        doubts=_ordered(doubts),
        skipped=tuple(skipped),
        verdicts=verdicts,
        is_checked=of_node is not None,
        recorded=[record for record in repeated if record.hash not in unsent],
        unsent=[record for record in repeated if record.hash in unsent],
    )


def make_judged_plan(
    session: Session,
    drafts: Sequence[Draft],
    problems: Sequence[CellProblem] = (),
    *,
    again: bool = False,
    confirmed: Collection[str] = (),
    skips_erased: bool = False,
) -> ListPlan:
    """Return the same as `make_plan`, but raise `Unreachable` unless the node has checked the drafts."""
    plan = make_plan(session, drafts, problems, again=again, confirmed=confirmed, skips_erased=skips_erased)
    if not plan.is_checked and _outside_rows(drafts, problems):
        raise Unreachable("the node could not be asked which records already exist, so nothing was signed")
    return plan


def _findings_here(
    session: Session, new_drafts: Sequence[Draft], at_node: Sequence[tuple[Draft, CellProblem]]
) -> list[tuple[Draft, CellProblem]]:
    """Return the problems that this computer finds, except for withdrawals that the node has reported."""
    named = {draft.where for draft, problem in at_node if problem.code == FACT_WITHDRAWN}
    return [
        *review_drafts(session, [*new_drafts, *(draft for draft, _ in at_node)]),
        *(
            (draft, draft.problem(found.code, found.message, found.field))
            for draft, found in taken_numbers(session, new_drafts)
        ),
        *(finding for finding in _withdrawn_here(session, new_drafts) if finding[0].where not in named),
    ]


def _problems_except(
    findings: Iterable[tuple[Draft, CellProblem]], harmless: Collection[CellProblem]
) -> list[CellProblem]:
    return [problem for _, problem in findings if problem not in harmless]


def _outside_rows(drafts: Sequence[Draft], problems: Iterable[CellProblem]) -> Sequence[Draft]:
    rows = {problem.where for problem in problems}
    return [draft for draft in drafts if draft.where not in rows] if rows else drafts


def _without_rows(
    drafts: Sequence[Draft], records: Sequence[Record], wrong: Iterable[CellProblem]
) -> tuple[list[Draft], list[Record]]:
    """Return the drafts and their records, without the rows that have a problem in ``wrong``."""
    rows = {problem.where for problem in wrong}
    kept = [(draft, record) for draft, record in zip(drafts, records, strict=True) if draft.where not in rows]
    return [draft for draft, _ in kept], [record for _, record in kept]


def _ordered(problems: Iterable[CellProblem]) -> tuple[CellProblem, ...]:
    """Return the problems without duplicates, in the order of the rows."""
    return tuple(sorted(dict.fromkeys(problems), key=lambda problem: problem.row or 0))


def _own_verdicts(session: Session, drafts: Sequence[Draft], records: Sequence[Record]) -> Verdicts:
    """Return the verdicts that follow from the records on this computer."""
    history = session.history()
    verdicts = judge_by_copies(history, session.record_schema, drafts)
    existing = (verdict.existing for verdict in verdicts if verdict.existing and history.has_stolen_key)
    suspect = frozenset(name for name in existing if RecordState.SUSPECT in history.state_of_hash(name))
    return replace(_verdicts(session, drafts, records, verdicts), suspect=suspect)


def _withdrawn_here(session: Session, drafts: Sequence[Draft]) -> list[tuple[Draft, CellProblem]]:
    """Return a doubt for each draft that repeats a record that this key withdrew and has not restored."""
    tags = session.outbox.tags
    facts = {tags.fact(draft.pseudonym, draft.identity): draft for draft in drafts if draft.identity}
    withdrawn = session.outbox.which_taken_back(facts.keys())
    if not withdrawn:
        return []
    history = session.history()
    records = history.of_pupils({facts[fact].pseudonym for fact in withdrawn})
    live = {tags.fact_of(held.record) for held in records if history.allows(held.record, Use.READ)}
    reason = Sentence("on this computer")
    return [(facts[fact], withdrawn_problem(facts[fact], reason)) for fact in sorted(withdrawn - live)]


def with_excused(session: Session, plan: ListPlan, cells: Iterable[Mapping[str, str]]) -> ListPlan:
    """Return a plan that also notes which marks a file says will not come. An earlier answer stays."""
    pupils = session.register.pupils
    marks = {
        NoMark(pupils[cell[LOCAL_ID]].pseudonym, cell["subject_title"], cell["school_year"], cell["term"])
        for cell in cells
        if {"subject_title", "school_year", "term"} <= cell.keys() and cell[LOCAL_ID] in pupils
        if not cell.get("result_type", "").startswith("exam")
    }
    return replace(plan, excused=marks - NO_MARKS.read(session.store).keys())


def record_plan(session: Session, plan: ListPlan, *, named: PupilNames = NOBODY) -> SubmitResult:
    """Sign and send the new records of a plan, and return what happened to them.

    Records in the ledger update the class register too, even if somebody else has signed them.
    """
    settled = changes_of(plan.recorded, session.register, named)
    result = record_drafts(session, plan.drafts, plan.records, named=named, settled=settled)
    if plan.excused and not result.is_refused:
        set_no_marks(session.store, plan.excused, session.editor(), is_noted=True)
    return replace(result, not_signed=plan.known)


def refuse_plan(plan: ListPlan) -> SubmitResult:
    """Return the result for a list that has problems. None of the rows is recorded."""
    return SubmitResult(refusals=plan.problems, not_signed=plan.known)


def fetch_verdicts(session: Session, drafts: Sequence[Draft], records: Sequence[Record]) -> Verdicts | None:
    """Ask the node whether each record is new, known, in conflict or refused; None without an answer.

    The user is told why the node cannot be asked. Raises `ListRefused` if the key has no rights, because the
    node would refuse the list too.
    """
    try:
        verdicts = session.check(records)
        suspect = fetch_suspect(session, _signed_by_others(session, verdicts))
    except (Unreachable, Undone, ProblemAnswer) as error:
        if isinstance(error, ProblemAnswer) and is_refusal(error.problem.status):
            whole = CellProblem(file=drafts[0].file, text=error.problem.detail, code=error.problem.code)
            raise ListRefused([whole]) from None
        session.screen.tell(News(code="node.not_asked", detail=str(error)))
        return None
    return replace(_verdicts(session, drafts, records, verdicts), suspect=suspect)


def _signed_by_others(session: Session, verdicts: Iterable[CheckVerdict]) -> set[bytes]:
    """Return the live records that the verdicts name, except for those of this key, which is not stolen."""
    return {
        verdict.existing
        for verdict in verdicts
        if verdict.existing and verdict.word != "withdrawn" and verdict.signer != session.signer.public_key
    }


def _verdicts(
    session: Session, drafts: Sequence[Draft], records: Sequence[Record], verdicts: Sequence[CheckVerdict]
) -> Verdicts:
    return Verdicts(
        drafts=drafts,
        records=records,
        in_order=verdicts,
        record_schema=session.record_schema,
        register=session.register,
        own_key=session.signer.public_key,
    )


def flush_outbox(session: Session) -> bool:
    """Send the outbox's waiting entries before a new list is checked.

    The node needs them for correct verdicts on new records. If sending stops, tell the user and return False.
    """
    try:
        delivery = catch_up(session, "send").delivery
    except Undone as error:
        session.screen.tell(News(code="node.not_asked", detail=str(error)))
        return False
    session.screen.tell(*delivery.news())
    if delivery.stopped is not None:
        session.screen.tell(News(code="node.not_asked", detail=str(delivery.stopped)))
    return delivery.stopped is None
