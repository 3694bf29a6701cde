"""Lists what a stolen key has changed, and lets staff keep or undo the ticked items."""

from collections.abc import Sequence

from cli.office.pages.signing import OUT_OF_DATE, SigningTexts, left_out_texts, propose_corrections
from cli.office.parts.suspect import BUTTONS, groups_of, may_decide
from cli.office.web.errors import describe_error, refuse
from cli.office.web.render import day
from cli.office.web.responses import Answer, GoTo, Message, PageRequest, in_address, page
from cli.office.web.routes import NOT_OFFERED, Job, Routes
from cli.office.web.state import Office
from pledger.i18n import say, translated
from pledger.protocol.messages import ProblemAnswer, is_refusal
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.after_theft.decisions import (
    corrections_for,
    follow_decisions,
    settle,
    view_to_decide,
)
from pledger.workspace.tasks.after_theft.findings import (
    Choice,
    Finding,
    choices_for,
    find_suspect,
    is_incomplete,
)
from pledger.workspace.view.gaps import find_gaps
from pledger.workspace.view.topics import kinds_of_topic

routes = Routes()


@routes.get("suspect")
def show_suspect(office: Office, _: PageRequest) -> Answer:
    """Show each open finding with its person, and with the values before and after."""
    view, is_current = office.asked_view()
    return page(
        "suspect.html",
        groups=groups_of(view, find_suspect(view)),
        buttons=BUTTONS,
        has_stolen_key=view.history.has_stolen_key,
        gaps=find_gaps(view, view.register.pupils.values(), kinds_of_topic(view.record_schema, "")),
        is_incomplete=not is_current or is_incomplete(view),
    )


@routes.post("suspect")
def decide(office: Office, request: PageRequest) -> Job:
    """Carry out a choice for the ticked findings. Records are shown for signing first."""
    ticked = set(request.texts("item"))
    choice = next((choice for choice in BUTTONS if choice == request.text("choice")), None)
    if not (ticked and choice):
        return refuse(say("Tick at least one row."))
    session = yield say("Contacting the server")
    view = view_to_decide(session)
    findings = [finding for finding in find_suspect(view) if in_address(finding.id) in ticked]
    if len(findings) < len(ticked):
        return refuse(say(OUT_OF_DATE))
    if not all(may_decide(view, finding) and choice in choices_for(finding) for finding in findings):
        return NOT_OFFERED
    batch = corrections_for(session, findings, choice)
    left_out = {record.hash for record, _ in batch.left_out}
    findings = [finding for finding in findings if finding.id not in left_out]
    if not (batch.corrections or batch.left_out):
        return GoTo("suspect", _settle_all(session, findings, choice))
    return propose_corrections(
        office,
        session,
        SigningTexts(translated(BUTTONS[choice]), "suspect"),
        batch.corrections,
        *left_out_texts(session, batch),
        then=lambda session: [settle(session, finding, choice) for finding in findings],
    )


def _settle_all(session: Session, findings: Sequence[Finding], choice: Choice) -> Message:
    """Settle some findings; return a message that names those that are refused, or wait for a colleague."""
    notes = list[str]()
    for finding in findings:
        pupil = session.register.with_pupil(finding.pseudonym)
        name = pupil.name if pupil else ""
        try:
            entered = settle(session, finding, choice)
        except ProblemAnswer as answer:
            if not is_refusal(answer.problem.status):
                raise
            notes.append(
                say("Left out for {pupil}: {reason}", pupil=name, reason=describe_error(answer).text)
            )
            continue
        if entered and entered.number:
            text = say(
                "The request for {name} waits until a colleague confirms it. They must enter "
                "the number {number} under “Confirm a request” by {until}.",
                name=name,
                number=entered.number,
                until=day(entered.until),
            )
            notes.append(text)
    follow_decisions(session)
    return Message(" ".join(notes), "wait") if notes else Message(say("Saved."))
