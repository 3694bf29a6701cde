"""Corrects mistakes with new records: a correction, a withdrawal, or a move to the right child.

Records are never overwritten. A correction is a new record that names the old record. A withdrawal is a new
record that contains only the reason. A record that was corrected, withdrawn or refused is no live record and
cannot be corrected again (`record.supersedes`). Repeating the same correction changes nothing.

`Corrector` asks `ledger.records.state` before it builds any of these records. `record_corrections` signs them
all. It repeats a suspect record's values only if its caller says that the user has vouched for them
(`pledger.workspace.sync.vouching`).

The check knows the records on this computer (`pledger.workspace.store.history`). The old content comes from
there too, or from the node if the user gives the whole hash.
"""

import os
import re
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence, Set
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import chain
from typing import Any, Literal, NoReturn

from ledger.errors import Refused
from ledger.records.naming import Naming, naming_key
from ledger.records.portfolio import expected_period, order_in_entry
from ledger.records.record import SALT_BYTES, Basis, Record, make_record
from ledger.records.state import WORDING, RecordState, Use, obstacles
from ledger.rules import violation
from ledger.schema.record_types import (
    Kind,
    applied_kind,
    is_withdrawal,
)
from ledger.schema.vocabulary import KEY_STOLEN, MISFILED, WITHDRAWAL_REASONS
from ledger.sentence import Sentence, joined
from pledger.drafts.facts import type_faults
from pledger.drafts.rows import new_field_problems
from pledger.drafts.sensitive_text import FieldFinding
from pledger.drafts.values import value_of, with_usual_mark
from pledger.errors import CellProblem, ListRefused, Usage
from pledger.i18n import translated
from pledger.protocol.messages import ProblemAnswer, Unreachable, is_refusal
from pledger.protocol.signed_request import ask_hidden, ask_read
from pledger.workspace.store.history import UNSHOWN
from pledger.workspace.store.local.edits import suspect_edits
from pledger.workspace.store.local.subjects import read_lists
from pledger.workspace.store.outbox import PREFIX_MIN, OutboxEntry
from pledger.workspace.sync.catch_up import catch_up
from pledger.workspace.sync.session import Session
from pledger.workspace.sync.vouching import carried_by, check_vouched
from pledger.workspace.tasks.recording.checks import DOUBTS, line_reviewer, review_enrolment, year_reviewer
from pledger.workspace.tasks.recording.document_numbers import taken_numbers
from pledger.workspace.tasks.recording.other_stays import OtherStays
from pledger.workspace.tasks.recording.signed_names import SignedNames
from pledger.workspace.tasks.recording.submit import SubmitResult, sign_entries, submit_entries

type ActionName = Literal["correct", "withdraw", "misfiled"]
REASONS = tuple(reason for reason in WITHDRAWAL_REASONS if reason != MISFILED)
"""Reasons for a correction or withdrawal. For a record of the wrong child there is a separate command,
because the node also destroys the content."""
DEFAULT_REASON = REASONS[0]

_CHECK_SUSPECT = Sentence("Keep or undo it in the office, under “Signed” and “Suspect records”.")
_HASH = re.compile("[0-9a-f]{64}")


@dataclass(frozen=True, slots=True, kw_only=True)
class Correction:
    """A mistake and the new records that correct it; no new records if the mistake was corrected before."""

    action: ActionName
    label: str
    old: Record
    new: tuple[Record, ...]
    name: str = ""
    """The name that is signed with the new version of a lasting record."""
    signed_name: str = ""
    """The name that was signed with ``old``, if this computer knows it."""
    source: bytes = b""
    """The hash of another record from which the new values are copied."""
    suspect: frozenset[bytes] = frozenset()
    """The hashes of the suspect records whose values the new records repeat. The user has to see them all."""

    @property
    def is_renewal(self) -> bool:
        """Whether a record that is taken for sound is signed again as it is."""
        return not self.suspect and any(new.fields == self.old.fields for new in self.new[:1])


def suspect_in(corrections: Iterable[Correction]) -> frozenset[bytes]:
    """Return the records for which a user vouches if she signs corrections that were shown as suspect."""
    return frozenset(name for correction in corrections for name in correction.suspect)


@dataclass(frozen=True, slots=True, kw_only=True)
class Batch:
    """The corrections of several records, and the records that are left out, each with the reason."""

    corrections: Sequence[Correction]
    left_out: Sequence[tuple[Record, str]]


class Corrector:
    """Builds the records that correct mistakes. Nothing is signed."""

    def __init__(self, session: Session, *, for_list: bool = False) -> None:
        """Bring the workspace up to date. ``for_list`` says that the user does not look at each record.

        Then no suspect record is corrected, and each lasting record keeps its signed name.
        """
        catch_up(session)
        self._session = session
        self._for_list = for_list
        self._history = session.history()
        self._names = SignedNames(session, self._history)
        self._own_marks = read_lists(session.store).marks

    def find(self, name: str) -> Record:
        """Return the record whose hash starts with ``name``; raise `Usage` unless the match is unique."""
        return self.find_all([name])[name]

    def find_all(self, names: Iterable[str]) -> dict[str, Record]:
        """`find` several records in the order of their hashes, which tells the node nothing about a list."""
        ordered = sorted(set(names))
        for name in ordered:
            if len(name) < PREFIX_MIN or set(name) - set("0123456789abcdef"):
                raise Usage(
                    "{name} must be the first {count} or more hex digits of a record",
                    name=repr(name),
                    count=PREFIX_MIN,
                )
        named = self._history.named_each(ordered, with_hidden=True)
        return {name: self._only(name, [record for _, record in named[name]]) for name in ordered}

    def _only(self, name: str, matches: Sequence[Record]) -> Record:
        """Return the single match of ``name``. Without a match, ask the node."""
        if not matches:
            self._history.check_key()
        if len(matches) > 1:
            raise Usage(
                "{count} records on this computer start with {name}: type more digits",
                count=len(matches),
                name=name,
            )
        if not matches and not _HASH.fullmatch(name):
            raise Usage(
                "no record signed here starts with {name}; for a record signed elsewhere, give the whole "
                "hash",
                name,
            )
        if not matches and self._session.is_offline:
            raise Usage("record {record} was not signed here: its content is not available offline", name)
        record = matches[0] if matches else self._fetch(bytes.fromhex(name))
        if is_withdrawal(record.fields):
            text = Sentence(
                "record {record} is a withdrawal, which cannot be changed: to undo it, enter the "
                "original record again"
            )
            _refuse(record.hash, text)
        return record

    def kind_of(self, record: Record) -> Kind:
        """Return the kind of a record, as the present record schema describes it."""
        return self._session.record_schema.kinds[record.kind]

    def find_by_hash(self, record_hash: bytes) -> Record:
        """Return what `find` returns. An ordinary record is read without the rest of its list."""
        record = self._history.by_hash(record_hash)
        return record if record and not is_withdrawal(record.fields) else self.find(record_hash.hex())

    def correct(self, old: Record, cells: Mapping[str, str], reason: str, label: str) -> Correction:
        """Build the record that replaces ``old`` with some fields changed; an empty value removes the field.

        ``cells`` are the new values as typed. Raises `ListRefused` for invalid fields, `Refused` if ``old``
        is not live.
        """
        parts = self.kind_of(old).schema["properties"]
        typed = {name: value_of(text, parts.get(name, {})) for name, text in cells.items() if text}
        kept = {name: value for name, value in old.fields.items() if name not in cells}
        values = kept | {name: value for name, (value, _) in typed.items()}
        changes = dict.fromkeys(cells) | with_usual_mark(values, self._own_marks)
        faults = {name: fault for name, (_, fault) in typed.items() if fault}
        return self.change(old, changes, faults, reason, label)

    def change(
        self, old: Record, changes: Mapping[str, Any], faults: Mapping[str, str], reason: str, label: str
    ) -> Correction:
        """Build the record that replaces ``old`` with the exact values in ``changes``; None removes a field.

        ``faults`` are the errors that are known already, by field. Raises like `correct`.
        """
        self._check_content(old)
        kind = self.kind_of(old)
        fields = {name: value for name, value in {**old.fields, **changes}.items() if value is not None}
        problems = [
            CellProblem(file=label, column=path, value=str(fields.get(path, "")), text=text)
            for path, text in {**faults, **type_faults(fields, kind)}.items()
            or new_field_problems(kind, fields)
        ]
        if problems:
            raise ListRefused(problems)
        if self._was_done(old, fields, Use.RENEW if self._for_list else Use.CORRECT) or fields == old.fields:
            return Correction(action="correct", label=label, old=old, new=())
        basis = Basis(act=applied_kind(kind, fields).act)
        period = expected_period(kind, fields) or old.period
        new = _superseding(old, fields=fields, basis=basis, period=period, source=f"correction {reason}")
        return self._replacing(old, new, label)

    def copy(self, old: Record, source: Record, reason: str, label: str) -> Correction:
        """Build the record that gives ``old`` the values of ``source``. Raises like `correct`."""
        correction = self.change(old, {**dict.fromkeys(old.fields), **source.fields}, {}, reason, label)
        return replace(correction, source=source.hash, suspect=correction.suspect | self._if_suspect(source))

    def withdraw(self, old: Record, reason: str, label: str, action: ActionName = "withdraw") -> Correction:
        """Build the record that withdraws ``old``; no new record if the same withdrawal was signed before.

        Raises `Usage` for the leaving of a pupil who has come back, because the child would be here twice.
        """
        pupil = self._session.register.with_pupil(old.pseudonym) if old.kind == "transfer" else None
        if pupil and pupil.is_former:
            raise Usage(
                "{name} has since been enrolled again, so the record of leaving cannot be withdrawn",
                pupil.name,
            )
        fields = {"reason_code": reason}
        new = () if self._was_done(old, fields, Use.WITHDRAW) else (_superseding(old, fields=fields),)
        return Correction(action=action, label=label, old=old, new=new)

    def take_back(self, old: Record, reason: str, label: str) -> Correction:
        """Build the withdrawal of a record's latest version. A withdrawn record stays as it is."""
        if latest := self._history.newest(old):
            return self.withdraw(latest, reason, label)
        return Correction(action="withdraw", label=label, old=old, new=())

    def refile(self, old: Record, right_pseudonym: bytes, label: str) -> Correction:
        """Return the withdrawal of a record from the wrong child, and the same fact for the right child.

        Raises `Usage` if the record is about the right child, `Refused` if it was moved to a third child.
        """
        stays = self._session.register.children.other_stays(old.pseudonym)
        if right_pseudonym in (old.pseudonym, *(stay.pseudonym for stay in stays)):
            raise Usage("{label}: the record is about this pupil already", label)
        correction = self.withdraw(old, MISFILED, label, "misfiled")
        latest = old
        if correction.new:
            self._check_use(old, Use.CORRECT)
            refiled = _superseding(old, pseudonym=right_pseudonym, supersedes=None)
            new = (*correction.new, self._named(refiled, self._present_name(refiled)))
            return replace(correction, new=new, suspect=self._if_suspect(old))
        while (later := self._history.later_change(latest)) and later.what == "moved":
            latest = later.record
        if latest.pseudonym not in (old.pseudonym, right_pseudonym):
            text = Sentence(
                "record {record} has already been moved to another pupil, as record {new}: move that record "
                "instead"
            )
            _refuse(old.hash, text, new=latest.hash)
        return correction

    def is_lasting(self, record: Record) -> bool:
        """Return whether a record is of a lasting kind, and so signed with a name."""
        return record.kind in self._session.record_schema.lasting

    def is_suspect(self, record: Record) -> bool:
        """Return whether a record was signed with a key that has been reported stolen."""
        return RecordState.SUSPECT in self._history.state(record)

    def _if_suspect(self, record: Record) -> frozenset[bytes]:
        return frozenset([record.hash] if self.is_suspect(record) else [])

    def sign_again(self, old: Record, reason: str, label: str) -> Correction:
        """Build a record with the same fields: `vouch` for a suspect record, and `renew` any other."""
        return self.vouch(old, old, label) if self.is_suspect(old) else self.renew(old, reason, label)

    def renew(self, old: Record, reason: str, label: str) -> Correction:
        """Build the successor of a sound lasting record, which has the same fields and a new link."""
        self._check_content(old)
        if self._was_done(old, old.fields, Use.RENEW):
            return Correction(action="correct", label=label, old=old, new=())
        if not self.is_lasting(old):
            raise Usage(
                "give the fields to correct: only a lasting or a suspect record can be signed again as it is"
            )
        return self._replacing(old, _superseding(old, source=f"correction {reason}"), label)

    def vouch(self, suspect: Record, version: Record, label: str) -> Correction:
        """Build the record that replaces a suspect record by the ``version`` of it that a clerk has checked.

        Nothing can replace a withdrawal, so after a suspect withdrawal the version is recorded anew.
        """
        self._check_content(version)
        new = _superseding(version, supersedes=suspect.hash, source=f"correction {KEY_STOLEN}")
        if is_withdrawal(suspect.fields):
            new = _superseding(version, supersedes=None)
        elif self._was_done(suspect, version.fields, Use.CORRECT):
            return Correction(action="correct", label=label, old=suspect, new=())
        return replace(self._replacing(suspect, new, label), suspect=frozenset([suspect.hash]))

    def latest(self, record: Record) -> Record:
        """Return the latest version of a record; the record itself if it was withdrawn."""
        return self._history.newest(record) or record

    def to_sign_again(self, records: Sequence[Record]) -> list[Record]:
        """Return the versions of a list's records that have the links which `issue_certificates` gives.

        If every record has a successor, return the records themselves: signing them again changes nothing.
        Otherwise a command that is typed twice would end the new links.
        """
        is_open = any(self._history.allows(record, Use.CORRECT) for record in records)
        return [self.latest(record) if is_open else record for record in records]

    def records_of_entry(self, name: str) -> Sequence[Record]:
        """Return the records of the one entry, also a colleague's, whose id starts with ``name``."""
        entries = self._history.entries_about(name)
        named = [stored for stored in entries if stored.entry_id.hex().startswith(name)]
        is_unique = len(named) == 1 and len(name) >= PREFIX_MIN
        return self._history.with_moved(named, self._session.record_schema.lasting) if is_unique else ()

    @cached_property
    def _naming_key(self) -> bytes:
        return naming_key(self._session.signer)

    def _replacing(self, old: Record, new: Record, label: str) -> Correction:
        """Return the correction of ``old`` by ``new``. A lasting record is bound to its person's name."""
        name = self._present_name(new)
        suspect = self._if_suspect(old)
        keeps_name = self._for_list and not suspect
        signed = self._names.of(old, may_ask=keeps_name) if name and not is_withdrawal(old.fields) else ""
        if keeps_name and signed is None:
            raise Usage(
                "the register has another name than was signed, and this computer does not know the signed "
                "name. To sign the name {name}, sign this record on its own",
                name,
            )
        if keeps_name and signed and signed not in self._suspect_names:
            name = signed
        return Correction(
            action="correct",
            label=label,
            old=old,
            new=(self._named(new, name),),
            name=name,
            signed_name=signed or "",
            suspect=suspect,
        )

    @cached_property
    def _suspect_names(self) -> set[str]:
        return {change.after for change in suspect_edits(self._session.store, "name").values()}

    def _present_name(self, record: Record) -> str:
        """Return the name that the register has for a lasting record's person; "" for another kind."""
        if not self.is_lasting(record):
            return ""
        if (person := self._session.register.person(record.pseudonym)) is None:
            raise Usage(
                "this record is signed with a name, but the register on this computer lacks its person. "
                "Exchange files with a colleague first"
            )
        return person.name

    def _named(self, record: Record, name: str) -> Record:
        return Naming(self._naming_key, name).bind(record) if name else record

    def _check_content(self, record: Record) -> None:
        """Raise `Refused` for a record whose content is hidden or deleted."""
        if not record.fields:
            if self._history.state(record) & UNSHOWN:
                self._check_use(record, Use.CORRECT)
            _refuse(record.hash, Sentence("{record} was withdrawn"))

    def _check_use(self, record: Record, use: Use) -> None:
        if found := obstacles(self._history.state(record), use):
            _refuse_for(record.hash, found)

    def _was_done(self, old: Record, fields: Mapping[str, Any], use: Use) -> bool:
        """Return whether ``old`` was already replaced by these ``fields``.

        Raises `Refused` if it was replaced differently, or if its state does not allow the ``use``.
        """
        after = self._history.successor(old)
        if after and use is Use.RENEW and self.is_suspect(after.record):
            _refuse_for(after.record.hash, RecordState.SUSPECT)
        if after and after.record.fields != fields:
            if is_withdrawal(after.record.fields):
                _refuse(old.hash, Sentence("{record} was withdrawn"))
            _refuse(old.hash, Sentence("{record} was corrected by {new}"), new=after.record.hash)
        if RecordState.REFUSED in self._history.state(old):
            _refuse(old.hash, Sentence("{record} was never recorded: the node refused it"))
        if after is None:
            self._check_use(old, use)
        return after is not None

    def _fetch(self, record_hash: bytes) -> Record:
        """Fetch a record from the node. The family will see that the record was read."""
        try:
            ask = ask_hidden if RecordState.HIDDEN in self._history.state_of_hash(record_hash) else ask_read
            return self._session.ask(lambda asker: ask(record_hash, asker))
        except ProblemAnswer as answer:
            if answer.problem.code != "node.unreadable":
                raise
            text = Sentence(
                "record {record}… was not found: it has been corrected or withdrawn, never existed, this "
                "key may not read it, or the node has lost it"
            )
            _refuse(record_hash, text)


def _superseding(old: Record, **changes: Any) -> Record:
    """Return a record that supersedes ``old``: its copy with fresh salts, no source, and the ``changes``."""
    same = {name: getattr(old, name) for name in ("pseudonym", "kind", "period", "basis", "issuer")}
    same |= {"fields": dict(old.fields), "supersedes": old.hash}
    return make_record(salts=(os.urandom(SALT_BYTES), os.urandom(SALT_BYTES)), **same | changes)


def _refuse(record: bytes, why: Sentence, **others: bytes) -> NoReturn:
    """Raise `Refused`, because the record to correct was replaced, withdrawn or never recorded."""
    names = {name: digest.hex()[:16] for name, digest in {"record": record, **others}.items()}
    raise Refused((violation("record.supersedes", Sentence(why, plural="", **names), record=record),))


def _refuse_for(record: bytes, state: RecordState) -> NoReturn:
    """Raise `Refused`, because a record's state does not allow what was asked for."""
    why = WORDING[state.leading].sentence
    if state.leading is RecordState.SUSPECT:
        raise Refused((violation("record.disputed", joined(" ", [why, _CHECK_SUSPECT]), record=record),))
    rule = "record.erased" if state & UNSHOWN else "record.supersedes"
    raise Refused((violation(rule, why, record=record),))


def build_each(records: Iterable[Record], build: Callable[[Record], Correction]) -> Batch:
    """Build a correction of each record, and leave out the records that cannot be corrected now."""
    corrections = list[Correction]()
    left_out = list[tuple[Record, str]]()
    for record in records:
        try:
            corrections.append(build(record))
        except Refused as error:
            left_out.append((record, translated(error.violations[0].detail)))
        except Usage as error:
            left_out.append((record, translated(error.args[0])))
    return Batch(corrections=corrections, left_out=left_out)


def review_corrections(session: Session, corrections: Sequence[Correction]) -> list[CellProblem]:
    """Return the problems and warnings about the texts, numbers and years that some corrections change."""
    review_lines = line_reviewer(session)
    review_year = year_reviewer(session)
    records = [new for correction in corrections for new in correction.new]
    replaced = {new.supersedes for new in records if new.supersedes}
    taken = {new.hash: [found] for new, found in taken_numbers(session, records, replaced)}

    def review(old: Record, new: Record) -> list[FieldFinding]:
        backdated = session.register.with_pupil(new.pseudonym) if new.period < old.period else None
        return [
            *review_lines(new.kind, new.fields),
            *review_year(new.kind, new.period),
            *review_enrolment(backdated, new),
            *taken.get(new.hash, ()),
        ]

    return [
        CellProblem(
            file=correction.label, column=found.field, value=found.text, text=found.message, code=found.code
        )
        for correction in corrections
        if correction.action == "correct"
        for new in correction.new
        for found in review(correction.old, new)
        if found.text != correction.old.fields.get(found.field)
        or (found.field == "value" and new.fields["scale"] != correction.old.fields["scale"])
    ]


def _problems_with_other_stays(session: Session, corrections: Sequence[Correction]) -> list[CellProblem]:
    records = [record for correction in corrections for record in correction.new]
    other_stays = OtherStays(session, records, is_online=not session.is_offline)
    return [
        CellProblem(file=correction.label, text=verdict.text or "", code=verdict.rule or "")
        for correction in corrections
        for verdict in filter(None, map(other_stays.judge, correction.new))
    ]


def check_corrections(
    session: Session,
    corrections: Sequence[Correction],
    *,
    confirmed: Collection[str] = (),
    vouched: Set[bytes] = frozenset(),
    needs_node: bool = False,
) -> None:
    """Raise `ListRefused` for corrections with a problem here, or that the node would refuse.

    ``confirmed`` are the codes of answered doubts, and ``vouched`` is as in `record_corrections`. If the node
    cannot answer, the error is raised only with ``needs_node``; else the node judges the entry on submission.
    The same holds while older entries wait, because the corrections may be about their records.
    """
    answered = DOUBTS.intersection(confirmed)
    problems = [
        *review_corrections(session, corrections),
        *_problems_with_other_stays(session, corrections),
    ]
    if wrong := [problem for problem in problems if problem.code not in answered]:
        raise ListRefused(wrong)
    with session.offline():
        check_vouched(session, {name: one.label for one in corrections for name in one.suspect}, vouched)
    for part in chain(*map(_notices_last, _stays_apart(session, corrections))):
        if session.outbox.waiting() or not part:
            continue
        judged = order_in_entry(record for record, _ in part)
        try:
            verdicts = dict(zip([record.hash for record in judged], session.check(judged), strict=True))
        except (Unreachable, ProblemAnswer) as error:
            if needs_node or (isinstance(error, ProblemAnswer) and is_refusal(error.problem.status)):
                raise
            return
        problems = []
        for record, label in part:
            verdict = verdicts[record.hash]
            if verdict.word in ("refused", "conflict"):
                problems.append(
                    CellProblem(
                        file=label,
                        text=verdict.text or "",
                        code=verdict.rule or "",
                        pseudonym=record.pseudonym,
                    )
                )
        if problems:
            raise ListRefused(problems)


def record_corrections(
    session: Session,
    corrections: Sequence[Correction],
    *,
    vouched: Set[bytes] = frozenset(),
    beside: Sequence[tuple[Record, str]] = (),
) -> SubmitResult:
    """Sign and store the corrections, send them unless the session is offline, and return the result.

    ``vouched`` are the hashes of the records that the user was shown as suspect. Raises `ListRefused`, and
    signs nothing, if a correction repeats any other record that is suspect by now. A renewal shows the user
    no value, so it needs the node. ``beside`` are new records with their labels, for the same entry.
    """
    groups = _stays_apart(session, corrections) or [[]]
    _check_before_signing(session, [one for one in corrections if one.new], vouched, is_split=len(groups) > 1)
    results = [
        _record_together(session, group, vouched, beside if group is groups[-1] else ()) for group in groups
    ]
    return SubmitResult(
        outcomes=[outcome for result in results for outcome in result.outcomes],
        unsent=[entry for result in results for entry in result.unsent],
        refusals=[refusal for result in results for refusal in result.refusals],
        stopped=next((result.stopped for result in results if result.stopped), None),
        not_signed=sum(result.not_signed for result in results),
    )


def _check_before_signing(
    session: Session, corrections: Sequence[Correction], vouched: Set[bytes], *, is_split: bool
) -> None:
    """Judge what `sign_entries` cannot: renewals, copied values, and the later entries of a split list."""
    renewed = {one.old.hash: one.label for one in corrections if one.is_renewal}
    check_vouched(session, renewed, vouched, needs_node=True)
    others = {one.source: one.label for one in corrections if one.source}
    others |= {name: one.label for one in corrections if is_split and (name := carried_by(one.new[0]))}
    check_vouched(session, others, vouched)


def _stays_apart(session: Session, corrections: Sequence[Correction]) -> list[list[Correction]]:
    """Split corrections into groups, so that no entry or request names two stays of one child."""
    children = session.register.children
    named = {correction.old.pseudonym for correction in corrections}
    groups = dict[int, list[Correction]]()
    for correction in corrections:
        earlier = sum(stay.pseudonym in named for stay in children.before(correction.old.pseudonym))
        groups.setdefault(earlier, []).append(correction)
    return [groups[earlier] for earlier in sorted(groups)]


def _record_together(
    session: Session,
    corrections: Sequence[Correction],
    vouched: Set[bytes],
    beside: Sequence[tuple[Record, str]],
) -> SubmitResult:
    entries = list[OutboxEntry]()
    others, notices = _notices_last(corrections)
    for part in ([*others, *beside], notices):
        records = [record for record, _ in part]
        labels = [label for _, label in part]
        for stored in sign_entries(session, records, labels, vouched=vouched):
            entries.append(replace(stored, taken_back=_withdrawn_facts(session, corrections, stored)))
    result = submit_entries(session, entries)
    return result if entries else replace(result, not_signed=len(corrections))


def _notices_last(corrections: Sequence[Correction]) -> list[list[tuple[Record, str]]]:
    """Split labelled correcting records into two lists: all others, then the withdrawals of privacy notices.

    Notices are withdrawn last, because without a notice the node accepts no withdrawal of other records.
    """
    pairs = [(record, correction.label) for correction in corrections for record in correction.new]
    last = {record.hash for record, _ in pairs if record.kind == "notice" and is_withdrawal(record.fields)}
    return [[pair for pair in pairs if (pair[0].hash in last) is is_last] for is_last in (False, True)]


def _withdrawn_facts(
    session: Session, corrections: Sequence[Correction], stored: OutboxEntry
) -> frozenset[bytes]:
    """Return the tags of the facts (pupil, kind, key fields) that an entry withdraws or replaces."""
    hashes = {record.hash for record in stored.records}
    tags = session.outbox.tags
    ended = [correction for correction in corrections if correction.new and correction.new[0].hash in hashes]
    facts = {tags.fact_of(correction.old) for correction in ended if correction.old.fields}
    facts -= {tags.fact_of(correction.new[0]) for correction in ended}
    return frozenset(fact for fact in facts if fact)
