"""Sends requests for a family to the node: wishes that the family signed on paper, and new or ended slips.

Most requests take effect only after a second member of staff has confirmed them.
"""

import os
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import date
from functools import partial
from typing import Any

from ledger.errors import Malformed
from ledger.records.erasure import dropped_slip_events, slip_event
from ledger.records.paper import NUMBER_DIGITS, pseudonym_of
from ledger.records.record import parse_pair
from ledger.records.requests import (
    PAPER,
    Envelope,
    envelope_of,
    named_slip,
    number_of,
    parse_envelope,
    slip_id,
    slip_number,
)
from ledger.records.slip import draw_digits
from ledger.schema.record_types import RecordSchema
from ledger.schema.vocabulary import PURPOSES
from ledger.sentence import Sentence, joined
from pledger.errors import Usage
from pledger.protocol.for_families import (
    COUNTERSIGN,
    DISOWN_REQUEST,
    FAMILY_OVERVIEW,
    FIND_WAITING,
    Confirmation,
    Disowning,
    Entered,
    FamilyOverview,
    ForFamily,
    SlipEnding,
    Waiting,
    WaitingQuestion,
)
from pledger.protocol.resend import RESUME_FOR, ResumeFor, SharedItem
from pledger.protocol.signed_request import StaffAction
from pledger.spoken import grouped, text
from pledger.workspace.model.pupil import Pupil
from pledger.workspace.store.from_node.hidden import note_slip_events
from pledger.workspace.sync.resend import ask_and_keep
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.families.shares import SharingTerms

REASONS = ("wrong_fact", "wrong_child", "outdated", "unlawful")
"""The reasons for an objection, copied here so that ``--help`` need not read the record schema."""
ENDED = {"lost": "decision_changed", "renamed": "decision_changed", "court": "court"}
"""Why a slip ends: the typed word, and the word in the record."""
OUTSIDE = tuple(purpose for purpose in PURPOSES if purpose not in ("teaching", "portfolio"))
"""The purposes for which another agency may read records."""
GIVE = Sentence(
    "Give this access number to the staff of {agency}, and to nobody else: {number}. Tell them that the "
    "records are kept by {home}."
)


@dataclass(frozen=True, slots=True, kw_only=True)
class EnteredRequest:
    """The node's answer to a paper form: the new record's hash, or a number for a colleague to confirm."""

    record: bytes = b""
    number: str = ""
    until: str = ""
    """The last day for the confirmation; empty if there is a record."""


@dataclass(frozen=True, slots=True, kw_only=True)
class UnconfirmedRequest:
    """A colleague's request that a second member of staff has to confirm."""

    id: bytes
    """The hash that the second member signs: of the request, or of the withdrawal of a misfiled record."""
    pseudonym: bytes
    wish: Sentence
    """A sentence about what will be done."""
    signed_on: str = ""
    """The day on the family's form; empty without a form."""
    scan: bytes | None = None
    """SHA-256 of the scanned form; None without a form."""
    objected: str = ""
    """The hash (hex) of the record, if the form cancels an objection to it."""
    request: Envelope | None = None
    """The colleague's signed request; None for a misfiled record."""


def enter[Question: ForFamily](
    session: Session, action: StaffAction[Question, Entered], question: Question
) -> EnteredRequest:
    """Send a paper form, a new slip or the end of a slip to the node; raise `ProblemAnswer` if it refuses."""
    answer = session.ask(partial(ask_and_keep, session.store, action, question, None))
    now_ms = session.author().now_ms
    dropped = answer.dropped or {}
    match question, dropped:
        case SlipEnding(slip=slip), {"key": bytes(key)} if slip_id(key) == slip:
            note_slip_events(session.store, dropped_slip_events(dropped, now_ms))
            return EnteredRequest()
    entered = _parse_answer(answer)
    if event := slip_event(action.name, action.request(question).arguments, now_ms):
        note_slip_events(session.store, [event])
    return entered


def disown(session: Session, pupil: Pupil, act: bytes) -> EnteredRequest:
    """End a family's request that rests on a stolen key. If the node loses that, it is suspect again."""
    return _parse_answer(session.ask(partial(DISOWN_REQUEST.ask, Disowning(pupil.pseudonym, act))))


def countersign(session: Session, waiting: UnconfirmedRequest) -> EnteredRequest:
    """Confirm a colleague's request as the second member of staff."""
    first = waiting.request
    question = Confirmation(waiting.id)
    if first is None:
        return _parse_answer(session.ask(partial(COUNTERSIGN.ask, question)))
    entered = _parse_answer(session.ask(partial(ask_and_keep, session.store, COUNTERSIGN, question, first)))
    if event := slip_event(first.name, first.arguments, first.created_ms):
        note_slip_events(session.store, [event])
    return entered


def find_waiting(session: Session, number: str) -> UnconfirmedRequest:
    """Fetch a request that a colleague entered and that waits for confirmation, by its number.

    The node could invent a request. Therefore the signature of the colleague is checked. Raises `Malformed`
    for an invalid answer.
    """
    match session.ask(partial(FIND_WAITING.ask, WaitingQuestion(number))):
        case Waiting(request=(raw, signature), taken_back=parts):
            request = parse_envelope(raw, signature)
            request.check()
            _check_kinds(request, session.workspace.record_schema())
            if request.id.hex().startswith(number):
                pseudonym = pseudonym_of(request)
                arguments = request.arguments
                form = {name: arguments[name] for name in ("signed_on", "scan") if name in arguments}
                titles = session.workspace.agency_titles()
                wish = describe_request(request, titles)
                if arguments.get("action") == "withdraw":
                    taken_back = list(parts or ())
                    wish = joined(" ", [wish, _describe_taken_back(request, taken_back, titles)])
                    form["objected"] = parse_pair(taken_back).fields.get("target", "")
                return UnconfirmedRequest(
                    id=request.id, pseudonym=pseudonym, wish=wish, request=request, **form
                )
        case Waiting(misfiled=withdrawal, pseudonym=pseudonym, kind=kind) if (
            kind in session.record_schema.kinds and withdrawal.hex().startswith(number)
        ):
            title = Sentence(text("title", kind) or kind)
            wish = Sentence("Destroy a record that a colleague entered for the wrong person: {kind}", title)
            return UnconfirmedRequest(id=withdrawal, pseudonym=pseudonym, wish=wish)
    raise Malformed(
        "invalid answer about a pending request: expected {request, until} or {misfiled, pseudonym, kind}"
    )


def family_of(session: Session, pupil: Pupil) -> FamilyOverview:
    """Fetch the requests (``acts``) and access ``slips`` of a pupil's family. The family sees this query."""
    return session.ask(partial(FAMILY_OVERVIEW.ask, ForFamily(pupil.pseudonym)))


def resume_for(session: Session, pupil: Pupil, loss: bytes, items: list[Any]) -> None:
    """Confirm some of the certificates and paper shares that `family_of` has listed as paused by ``loss``."""
    question = ResumeFor(pseudonym=pupil.pseudonym, loss=loss, items=tuple(SharedItem(*one) for one in items))
    session.ask(partial(RESUME_FOR.ask, question))


def find_slip(session: Session, pupil: Pupil, number: str) -> str:
    """Return the id of the pupil's slip with the number that is written on a form; "" for no number.

    The family sees this query. Raises `Usage` if the pupil has no such slip in force.
    """
    if not number:
        return ""
    slips = (slip for slip in family_of(session, pupil).slips if not slip["is_ended"])
    ids = [str(slip["slip"]) for slip in slips if slip_number(slip["slip"]) == "".join(number.split())]
    if len(ids) != 1:
        raise Usage(
            "this pupil has no valid slip with the number {number}: check the number, or leave it out", number
        )
    return ids[0]


def pupil_of(session: Session, waiting: UnconfirmedRequest) -> Pupil:
    """Return the pupil whom a colleague's unconfirmed request is about.

    Raises `Usage` if the class register lacks the pupil. Nobody should confirm a request without knowing the
    child.
    """
    pupil = session.register.with_pupil(waiting.pseudonym)
    if pupil is None:
        raise Usage(
            "this request is about a person who is not in your register. Get the names from the colleague "
            "who entered it (in the office, under Settings, Colleagues)"
        )
    return pupil


def erasable(record_schema: RecordSchema) -> list[str]:
    """Return the kinds of records that a family may have erased, because no law requires them."""
    return [kind.name for kind in record_schema.kinds.values() if kind.writers and kind.basis != "law"]


# Sentences for the person who signs or confirms a request.


def consent_text(terms: SharingTerms, titles: Mapping[str, str]) -> Sentence:
    """Return the sentence with which the family agrees to show records to an agency of ``titles``."""
    return Sentence(
        "{agency} may see these records until {day}, for {purpose} only: {kinds}",
        agency=titles.get(terms.recipient, terms.recipient),
        day=terms.until,
        purpose=Sentence(text("purpose", terms.purpose) or terms.purpose),
        kinds=joined("; ", [Sentence(text("title", kind) or kind) for kind in terms.kinds]),
    )


def consent_arguments(session: Session, terms: SharingTerms) -> dict[str, Any]:
    """Build a request to share records with another agency, with a new secret ``number`` for that agency."""
    number = draw_digits(os.urandom)
    target = session.workspace.target()
    consent = consent_text(terms, session.workspace.agency_titles())
    return terms.arguments(number, target.ledger_id, target.agency, consent) | {"number": number}


def sentences_for_family(
    session: Session, action: str, arguments: Mapping[str, Any], number: str
) -> list[Sentence]:
    """Return the sentences on a family's printed copy of a request. ``number`` is set only for sharing."""
    titles = session.workspace.agency_titles()
    values = {"number": grouped(number), "home": titles[session.workspace.settings.agency]}
    recipient = arguments.get("recipient", "")
    more = [Sentence(GIVE, agency=titles.get(recipient, recipient), **values)] if number else []
    return [describe_wish(action, arguments, titles), *more]


def describe_request(request: Envelope, titles: Mapping[str, str]) -> Sentence:
    """Describe a colleague's request, with all details that the second member of staff confirms."""
    arguments = request.arguments
    if request.name == PAPER:
        wish = describe_wish(arguments["action"], arguments["arguments"], titles)
        return joined(" ", [wish, describe_signer(arguments["slip"])])
    return Sentence(
        "{slip}; the slip's number is {number}",
        slip=_describe_slip(arguments),
        number=number_of(arguments["key"]),
    )


def describe_signer(slip: str) -> Sentence:
    """Return the sentence that says whose request a paper form is. ``slip`` is the id of a slip, or ""."""
    if not slip:
        return Sentence(
            "The form has no slip number, so it does not count as the request of any parent who has a slip."
        )
    return Sentence(
        "The form counts as a request from the holder of slip {number}, who must have signed it and shown "
        "the slip.",
        slip_number(slip),
    )


def _describe_taken_back(request: Envelope, parts: Any, titles: Mapping[str, str]) -> Sentence:
    """Describe the family's earlier request that a paper form cancels: its source, date and content.

    ``parts`` is the earlier request's record, from the node. Raises `Malformed` unless it has the hash that
    the colleague has signed.
    """
    act = parse_pair(parts)
    if act.hash != request.arguments["arguments"]["record"]:
        raise Malformed("the node did not return the request that this form cancels")
    asked = envelope_of(act)
    if asked.name == PAPER:
        wish = describe_wish(asked.arguments["action"], asked.arguments["arguments"], titles)
        return Sentence(
            "The original request was made on a paper form on {day}: {wish}",
            day=asked.day.isoformat(),
            wish=wish,
        )
    return Sentence(
        "The original request was made with slip {number} on {day}: {wish}",
        number=slip_number(named_slip(act)),
        day=asked.day.isoformat(),
        wish=describe_wish(asked.name, asked.arguments, titles),
    )


def _describe_slip(arguments: Mapping[str, Any]) -> Sentence:
    match arguments["holder"], arguments["scope"]:
        case "pupil", "full":
            return Sentence(
                "a slip for the pupil, who has turned eighteen; the parents' slips will stop working"
            )
        case "pupil", _:
            return Sentence("a slip for the pupil, for viewing only")
        case _, "full":
            return Sentence("an additional slip for a parent")
    return Sentence("an additional slip for a parent, for viewing only")


def describe_wish(action: str, arguments: Mapping[str, Any], titles: Mapping[str, str]) -> Sentence:
    """Return the sentence that states a family's request, such as an erasure, for the person who signs."""
    match action:
        case "dispute":
            return Sentence("Mark a record as wrong.")
        case "restrict" if arguments["scope"] == "showing":
            return Sentence(
                "Do not show the records to anybody outside the organisation. While this restriction "
                "applies, all links, certificates and access numbers are disabled, even those already handed "
                "out."
            )
        case "restrict":
            return Sentence(
                "Record only what the law requires. No other marks, attendance or awards are recorded while "
                "this restriction applies. Links and certificates will warn that marks may be missing, and "
                "that warning can stay after the restriction is undone."
            )
        case "erase":
            kinds = joined(", ", [Sentence(text("title", kind) or kind) for kind in arguments["kinds"]])
            years = arguments["period"] or Sentence("all years, including future years")
            return Sentence(
                "Hide these records now, and destroy them 7 days after every parent with a slip has "
                "requested it: {kinds} ({years}).",
                kinds=kinds,
                years=years,
            )
        case "allow":
            until = date.fromisoformat(arguments["until"])
            kept = {name: arguments[name] for name in ("kinds", "recipient", "purpose")}
            return consent_text(SharingTerms(until=until, **kept), titles)
    return Sentence(
        "Cancel an earlier request. Other requests still apply, and records that have already been destroyed "
        "cannot be restored."
    )


def _check_kinds(request: Envelope, record_schema: RecordSchema) -> None:
    """Raise `Malformed` if a request names an unknown kind of record. A false node can write requests too."""
    match request.arguments:
        case {"arguments": {"kinds": list(kinds)}} if not all(
            isinstance(kind, str) and kind in record_schema.kinds for kind in kinds
        ):
            raise Malformed(
                "the request from the node mentions a kind of record that is not in the record schema"
            )


def _parse_answer(answer: Entered) -> EnteredRequest:
    """Return the new record's hash, or the number to confirm; raise `Malformed` if the answer has neither."""
    if answer.record:
        return EnteredRequest(record=answer.record)
    if answer.waits:
        return EnteredRequest(number=answer.waits.hex()[:NUMBER_DIGITS], until=answer.until)
    raise Malformed("invalid answer to a request entered for a family: expected {record} or {until, waits}")
