"""Shows the proposals that families have sent, and lets the clerk record or decline each."""

from __future__ import annotations

import datetime
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import NamedTuple

from cli.office.pages.pupils import achievement_kinds
from cli.office.pages.signing import OUT_OF_DATE, SigningTexts, after_signing, propose_draft
from cli.office.parts.fields import fields_of, filled, line_about, other_faults, typed_in
from cli.office.web.answers import (
    FILLED,
    Answer,
    GoTo,
    Message,
    Page,
    PageRequest,
    Picture,
    in_address,
    page,
    path_of,
)
from cli.office.web.errors import refuse
from cli.office.web.render import day
from cli.office.web.routes import Job, Routes
from cli.office.web.state import Office
from ledger import codec
from ledger.records.requests import slip_number
from pledger.drafts.rows import SCHOOL_FIELDS
from pledger.errors import ListRefused, Usage
from pledger.i18n import say
from pledger.protocol.proposal import KINDS, REASONS
from pledger.spoken import spoken
from pledger.workspace.families.proposals import (
    ReceivedProposal,
    decline,
    draft_proposal,
    fetch_inbox,
    set_muted,
    sign_proposal,
    tell_recorded,
)
from pledger.workspace.model.pupil import Pupil
from pledger.workspace.recording.submit import SubmitResult
from pledger.workspace.store import scans
from pledger.workspace.sync.desk import DESK, fetch_desk, set_desk
from pledger.workspace.sync.session import Session

routes = Routes()
PAGE = "inbox"


class ShownInbox(NamedTuple):
    """The inbox as it was fetched last."""

    proposals: Mapping[str, ReceivedProposal]
    """By an address that changes if the node swaps the pupil or the photo."""
    muted: Sequence[tuple[bytes, str]]


def _fetch(office: Office, session: Session) -> ShownInbox:
    inbox = fetch_inbox(session)
    proposals = {in_address(codec.dump(received.sent)): received for received in inbox.proposals}
    shown = ShownInbox(proposals, inbox.muted)
    office.keep(shown, PAGE)  # replaces the last inbox: an old tab must not show an erased photo
    return shown


@routes.get(PAGE)
def show_inbox(office: Office, request: PageRequest) -> Job:
    """Fetch and list the pending proposals: achievements that families ask the school to record."""
    session = yield say("Contacting the server")
    inbox = _fetch(office, session)
    muted = [(session.register.with_pupil(pupil), slip, slip_number(slip)) for pupil, slip in inbox.muted]
    return page(
        "inbox.html",
        proposals=inbox.proposals,
        desk=DESK.read(session.store),
        muted=muted,
        line=partial(line_about, record_schema=session.record_schema),
        typed_day=_typed_day,
        message=request.message,
    )


def _typed_day(text: str) -> str:
    """Format a date that a family has typed; return the text unchanged if it is not a valid date."""
    try:
        return day(datetime.date.fromisoformat(text))
    except ValueError:
        return text


def _proposal_in(office: Office, request: PageRequest) -> ReceivedProposal | Answer:
    """Find the proposal that the URL names. If an erasure has dropped the inbox, fetch it again."""

    def reopen(session: Session) -> Answer:
        _fetch(office, session)
        return refuse(say(OUT_OF_DATE)) if FILLED.get() else GoTo(_path_in(request))

    if office.kept(PAGE, ShownInbox) is None:
        return office.begin(say("Contacting the server"), reopen)
    return _fetched_proposal_in(office, request)


def _fetched_proposal_in(office: Office, request: PageRequest) -> ReceivedProposal | Answer:
    inbox = office.kept(PAGE, ShownInbox) or ShownInbox({}, ())
    return inbox.proposals.get(request.text("proposal")) or page("too_old.html", status=409)


def _path_in(request: PageRequest) -> str:
    return f"{PAGE}/{request.text('proposal')}"


@routes.get(PAGE + "/{proposal}/photo", _fetched_proposal_in)
def show_photo(office: Office, request: PageRequest, received: ReceivedProposal) -> Answer:
    """Serve the photo that a family sent with a proposed achievement."""
    return Picture(data=received.photo, content_type="image/jpeg")


@routes.form(PAGE + "/{proposal}", _proposal_in, fills_form=True)
def review_proposal(office: Office, request: PageRequest, received: ReceivedProposal) -> Job:
    """Show an achievement that a family proposed in a form.

    Once the clerk has confirmed seeing the original document, show the record for signing.
    """
    kind = request.text("kind")
    typed = typed_in(request)
    path = _path_in(request)
    if kind not in _offered_kinds(office) or received.pupil is None:
        return _review_page(office, request, received, kind=received.kind, typed=received.typed)
    form = partial(_review_page, office, request, received, kind=kind, typed=typed)
    if request.text("change") or not request.text("seen"):
        return form(is_unseen=not request.text("change"))
    session = yield say("Contacting the server")
    title = spoken("title", kind)
    try:
        draft = draft_proposal(session, received, kind, typed, title)
    except ListRefused as error:
        return form(error=error)
    shown = SigningTexts(
        title=title,
        back=PAGE,
        about=f"{office.name_of(received.pupil)}, {received.pupil.class_name}",
        photo=f"{path}/photo",
        sign_with=partial(_sign, received, received.pupil),
    )
    return propose_draft(office, session, shown, draft)


def _offered_kinds(office: Office) -> list[str]:
    return [kind for kind in achievement_kinds(office.view()) if kind in KINDS]


def _review_page(
    office: Office,
    request: PageRequest,
    received: ReceivedProposal,
    *,
    kind: str,
    typed: Mapping[str, str],
    error: ListRefused | None = None,
    is_unseen: bool = False,
) -> Page:
    view = office.view()
    fields = []
    alike = []
    if kind:
        earlier = view.recent(kind)
        without = (*SCHOOL_FIELDS, scans.FIELD)
        fields = fields_of(view.record_schema.kinds[kind], earlier, office.today, view.lists, without)
        alike = [
            pupil
            for record in earlier
            if all(record.fields.get(name, "") == typed.get(name, "") for name in ("title", "result", "date"))
            and record.pseudonym != received.sent.pseudonym
            and (pupil := view.register.with_pupil(record.pseudonym))
        ]
    return page(
        "proposal.html",
        path=_path_in(request),
        received=received,
        own=received.pupil and path_of(received.pupil),
        slip=slip_number(received.sent.slip),
        kind=kind,
        kinds=_offered_kinds(office),
        fields=filled(fields, typed, error),
        faults=other_faults(fields, error) if error else (),
        is_seen=bool(request.text("seen")),
        is_unseen=is_unseen,
        alike=alike,
        line=partial(line_about, record_schema=view.record_schema),
        reasons=REASONS,
        status=422 if error or is_unseen else 200,
    )


def _sign(
    received: ReceivedProposal, pupil: Pupil, session: Session, sign: Callable[[Session], SubmitResult]
) -> Answer:
    """Sign a proposed achievement, and redirect with a message on whether the family was notified."""
    result, answer = sign_proposal(session, received, sign)
    if result.is_refused or result.waiting:
        return after_signing(session, result, "signed")
    if answer == "told":
        return GoTo(PAGE, Message(say("Recorded. The family will see the achievement on their page.")))
    if answer == "gone":
        text = say(
            "The achievement is recorded, but the family has probably withdrawn its proposal: it "
            "disappeared while you were signing. Ask the family whether the record should stay. If not, "
            "open the record and withdraw it."
        )
    else:
        text = say(
            "The achievement is recorded, but the reply to the family could not be sent. Open the inbox "
            "later to send it."
        )
    return GoTo(path_of(pupil), Message(text, "wait"))


@routes.post(PAGE + "/{proposal}/recorded", _proposal_in)
def answer_recorded(office: Office, request: PageRequest, received: ReceivedProposal) -> Job:
    """Notify the family that their proposal is recorded, if it was signed earlier but not answered."""
    session = yield say("Contacting the server")
    tell_recorded(session, received)
    return GoTo(PAGE, Message(say("Recorded. The family will see the achievement on their page.")))


@routes.post(PAGE + "/{proposal}/decline", _proposal_in)
def decline_proposal(office: Office, request: PageRequest, received: ReceivedProposal) -> Job:
    """Decline to record an achievement that a family proposed, and send the family the chosen reason."""
    reason = next((reason for reason in REASONS if reason == request.text("why")), None)
    if reason is None:
        raise Usage("choose a reason, so that the family knows what to do")
    session = yield say("Contacting the server")
    decline(session, received, reason)
    return GoTo(PAGE, Message(say("Declined. The family will see the reason on their page.")))


@routes.post(PAGE + "/{proposal}/mute", _proposal_in)
def mute_slip(office: Office, request: PageRequest, received: ReceivedProposal) -> Job:
    """Block further proposals of achievements from the family's slip that sent this proposal."""
    session = yield say("Contacting the server")
    set_muted(session, received.sent.pseudonym, received.sent.slip, is_muted=True)
    return GoTo(
        PAGE,
        Message(
            say("No more proposals can be sent with this slip. Its pending proposals have been declined.")
        ),
    )


@routes.post("unmute")
def unmute_slip(office: Office, request: PageRequest) -> Job:
    """Let a family's blocked slip propose achievements again."""
    inbox = office.kept(PAGE, ShownInbox) or ShownInbox({}, ())
    slip = request.text("slip")
    pseudonym = next((pupil for pupil, muted in inbox.muted if muted == slip), None)
    if pseudonym is None:
        return GoTo(PAGE, Message(say(OUT_OF_DATE), "wait"))
    session = yield say("Contacting the server")
    set_muted(session, pseudonym, slip, is_muted=False)
    return GoTo(PAGE, Message(say("Proposals can be sent with this slip again.")))


@routes.get("settings/proposals")
def show_desk(office: Office, request: PageRequest) -> Job:
    """Show who receives the families' proposals, with the buttons to change that."""
    session = yield say("Contacting the server")
    fetch_desk(session)
    return page("desk.html", desk=DESK.read(session.store), message=request.message)


@routes.post("settings/proposals")
def change_desk(office: Office, request: PageRequest) -> Job:
    """Start receiving families' proposed achievements on this computer, or switch proposals off."""
    is_open = request.text("wanted") == "on"
    if is_open and not request.text("has_notice"):
        raise Usage("give families the new privacy notice first, then tick the box to confirm that you have")
    session = yield say("Contacting the server")
    set_desk(session, is_open=is_open)
    return GoTo("settings/proposals", Message(say("Saved.")))
