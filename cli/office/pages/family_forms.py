"""Enters forms that families have signed on paper. A form holds a single request about a child."""

import datetime
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from cli.office.pages.pupils import NOTHING, pupil_in, pupil_page, rows_about, written_by_hand
from cli.office.pages.records import signing_texts
from cli.office.pages.signing import propose_wish
from cli.office.pages.slips import PrintJob
from cli.office.parts.fields import format_value
from cli.office.parts.printouts import PrintedSheet, blank_form, wish_sheet
from cli.office.web.render import day, title_in
from cli.office.web.responses import Answer, GoTo, Message, Page, PageRequest, in_address, path_of
from cli.office.web.routes import Job, Routes
from cli.office.web.state import Office
from cli.wording.slips import state_text
from ledger.records.paper import check_signed_on
from ledger.records.state import Use, obstacles
from ledger.schema.record_types import school_year
from ledger.sentence import Sentence, joined
from pledger.errors import Usage
from pledger.i18n import say, translated
from pledger.protocol.for_families import ENTER_FORM, PaperForm
from pledger.spoken import spoken
from pledger.workspace.model.pupil import Pupil
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.families.forms import (
    ENDED,
    OUTSIDE,
    REASONS,
    EnteredRequest,
    consent_arguments,
    describe_signer,
    enter,
    erasable,
    family_of,
    find_slip,
    resume_for,
    sentences_for_family,
)
from pledger.workspace.tasks.families.shares import SharingTerms
from pledger.workspace.tasks.families.slips import cancel_slip
from pledger.workspace.view.workspace_view import WorkspaceView

routes = Routes()
YEARS = 5
"""Number of school years in the list from which a family can have records erased."""
_RECORDS_NAMED = 3
"""Number of records by which a list names a certificate."""
_TITLES = {
    "restrict": Sentence("Restrict sharing or recording"),
    "erase": Sentence("Have records erased"),
    "allow": Sentence("Show records to another agency"),
    "dispute": Sentence("A record is wrong"),
    "withdraw": Sentence("Withdraw an earlier request"),
}
"""The title of the form for each type of request."""
_STANDINGS = {
    "scheduled": Sentence("The records are hidden, and will be destroyed by {day}."),
    "waits": Sentence("The records are hidden. Not every parent with a slip has asked to erase them."),
    "suspended": Sentence("The records are hidden, and will not be destroyed unless the family asks again."),
    "suspect": Sentence("The records are hidden, and will not be destroyed until you have checked the form."),
    "erased": Sentence("The records have been destroyed."),
    "empty": Sentence("No such records are held, and none may be added."),
    "ended": Sentence("This request no longer applies, because its slip was cancelled."),
    "in_force": Sentence("Applies since {day}."),
    "open": Sentence("Waiting for the office's answer."),
    "replied": Sentence("The organisation replied on {day} that the record is correct."),
    "changed": Sentence("The organisation has changed the record, and the objection still stands."),
    "corrected": Sentence("The organisation has corrected the record as the family asked."),
    "matches": Sentence("The record has the mark that the family named."),
    "withdrawn": Sentence("The organisation has withdrawn the record."),
    "gone": Sentence("The record is no longer held."),
}
"""The words for each state of `ledger.records.decisions`."""
_HIDDEN_FIELDS = ("target", "text_hash", "share", "lang", "from", "date", "received_on", "deadline", "state")
"""Fields of a family's request that its one-line summary leaves out."""


@dataclass(frozen=True, slots=True, kw_only=True)
class FamilyRequests:
    """A family's earlier requests (``acts``) and slips, as the node has reported them."""

    acts: Sequence[Mapping[str, Any]]
    slips: Sequence[Mapping[str, Any]]
    paused: Mapping[str, Any]
    """The certificates and paper shares that a data loss has paused; empty if there are none."""


@routes.get("pupils/{pupil}/paper", pupil_in, task="act_for_family")
def choose_wish(office: Office, request: PageRequest, pupil: Pupil) -> Answer:
    """Show the page that asks which request a family's signed paper form contains."""
    return pupil_page("paper.html", pupil, title=say("A signed form"), titles=_TITLES)


@routes.get("pupils/{pupil}/blank", pupil_in, task="act_for_family")
def print_blank_form(office: Office, request: PageRequest, pupil: Pupil) -> Answer:
    """Print an empty form for the family."""
    back = f"{path_of(pupil)}/paper"
    printing = PrintJob(title=say("Blank request form"), sheets=[blank_form(pupil)], back=back)
    return GoTo(f"print/{office.keep(printing)}")


@routes.post("pupils/{pupil}/asked", pupil_in, task="act_for_family")
def show_requests(office: Office, request: PageRequest, pupil: Pupil) -> Job:
    """Fetch and show the family's earlier requests and access slips. The family sees who has looked."""
    view = office.view()
    session = yield say("Contacting the server")
    found = family_of(session, pupil)
    known = FamilyRequests(acts=found.acts, slips=found.slips, paused=found.paused)
    return pupil_page(
        "asked.html",
        pupil,
        title=say("What the family asked for"),
        acts=[(act, in_address(act["record"]), _request_text(act, view, pupil)) for act in known.acts],
        slips=[(slip, in_address(slip["record"]), state_text(slip)) for slip in known.slips],
        standing_text=_standing_text,
        asked=office.keep(known),
        endings=list(ENDED),
        paused=known.paused,
        paused_lines=list(_paused_lines(known, view, pupil)),
    )


def _standing_text(act: Mapping[str, Any]) -> str:
    """Say where a family's request stands, as the node has found it for the family's page too."""
    return say(_STANDINGS[act["state"]], day=day(act["day"]) if act["day"] else "")


def _paused_lines(known: FamilyRequests, view: WorkspaceView, pupil: Pupil) -> Iterator[str]:
    """Describe each paused certificate and share in a line."""
    acts = {act["record"]: act for act in known.acts}
    last_days = dict(known.paused.get("certificates", ()))
    contents = dict(known.paused.get("contents", ()))
    lines = {signed.record.hash: line for signed, _, line in rows_about(view, pupil)}
    for kind, name in known.paused.get("items", ()):
        if kind == "link":
            records, openings = contents.get(name, ((), 0))
            text = say("Certificate that can be checked until {day}", day(last_days[name]))
            shown = "; ".join(filter(None, map(lines.get, records[:_RECORDS_NAMED])))
            more = say("and {count} more", len(records) - _RECORDS_NAMED) if records[_RECORDS_NAMED:] else ""
            opened = say("Opened {count} time", openings, plural="Opened {count} times") if openings else ""
            yield ". ".join(filter(None, [text, f"{shown} {more}".strip(), opened]))
        else:
            yield f"{spoken('title', 'consent')}: {_request_text(acts[name], view, pupil)}"


@routes.post("pupils/{pupil}/resume", pupil_in, task="act_for_family")
def confirm_paused(office: Office, request: PageRequest, pupil: Pupil) -> Job:
    """Confirm the ticked certificates and shares for a family that uses no slip."""
    known = office.kept(request.text("asked"), FamilyRequests)
    if known is None:
        return NOTHING
    listed = enumerate(known.paused.get("items", ()))
    ticked = [item for index, item in listed if request.text(f"item_{index}")]
    back = f"{path_of(pupil)}/paper"
    if not ticked:
        return GoTo(back, Message(say("Nothing was ticked, so everything stays paused."), "wait"))
    session = yield say("Contacting the server")
    resume_for(session, pupil, known.paused["loss"], ticked)
    return GoTo(back, Message(say("The ticked certificates and shares are no longer paused.")))


def _request_text(act: Mapping[str, Any], view: WorkspaceView, pupil: Pupil) -> str:
    """Describe a family's earlier request in a line, beginning with the target record, if any."""
    fields = dict(act["fields"])
    if "recipient" in fields:
        fields["recipient"] = title_in(fields["recipient"], view.workspace.agency_titles())
    about = [
        line for signed, _, line in rows_about(view, pupil) if signed.record.hash == _target_record(fields)
    ]
    values = [format_value(name, fields) for name in fields if name not in _HIDDEN_FIELDS]
    return ", ".join(filter(None, [*about, *values]))


def _target_record(fields: Mapping[str, Any]) -> bytes:
    """Return the hash of the record that a family's request is about; empty bytes if there is none."""
    target = fields.get("target", b"")
    return bytes.fromhex(target) if isinstance(target, str) else target


@routes.form("pupils/{pupil}/paper/{wish}", pupil_in, task="act_for_family")
def enter_wish(office: Office, request: PageRequest, pupil: Pupil) -> Job:
    """Show the form for a family's paper request, such as an erasure. Once filled in, confirm and send it."""
    view = office.view()
    name = request.text("wish")
    scan = request.files.get("form")
    if name not in _TITLES:
        return NOTHING
    title = translated(_TITLES[name])
    if scan is None or not request.text("signed_on"):
        return _wish_form(office, request, pupil, name, title)
    if not view.history.has_stolen_key:  # a form of any age may replace a request that a thief has entered
        check_signed_on(request.text("signed_on"), office.now().date())
    session = yield say("Reading the form")
    arguments = _arguments(office, session, view, request, pupil, name=name)
    number = arguments.pop("number", "")
    sentences = sentences_for_family(session, name, arguments, number)
    about = _record_in(arguments, view, pupil, office.kept(request.text("asked"), FamilyRequests))
    if about:
        sentences.append(joined("", [about]))
    slip = find_slip(session, pupil, request.text("slip"))
    form = PaperForm(
        pupil.pseudonym,
        action=name,
        arguments=arguments,
        scan=scan.sha256,
        signed_on=request.text("signed_on"),
        slip=slip,
    )

    def write(session: Session) -> GoTo:
        made = enter(session, ENTER_FORM, form)
        return _go_to_print(office, pupil, wish_sheet(session, pupil, sentences, made), made)

    rows = [(title, "", about) if about else (say("The family's request"), "", translated(sentences[0]))]
    if slip:
        rows.append((say("Signed by"), "", translated(describe_signer(slip))))
    return propose_wish(office, signing_texts(pupil, title), write, rows)


def _record_in(
    arguments: Mapping[str, Any], view: WorkspaceView, pupil: Pupil, known: FamilyRequests | None
) -> str:
    """Return the text of the record or earlier wish that a form is about; "" if there is none.

    The form has only a number for the record.
    """
    if "record" not in arguments:
        return ""
    said = {
        act["record"]: (act["kind"], _request_text(act, view, pupil)) for act in (known.acts if known else ())
    }
    said |= {signed.record.hash: (signed.record.kind, line) for signed, _, line in rows_about(view, pupil)}
    kind, line = said[arguments["record"]]
    return f"{spoken('title', kind)}: {line}"


def _go_to_print(office: Office, pupil: Pupil, sheet: PrintedSheet, made: EnteredRequest) -> GoTo:
    """Keep the ``sheet`` that confirms a family's request in memory, and redirect to its page for printing.

    Add a note if a colleague still has to confirm the request.
    """
    text = say(
        "The family's request is not in force yet. A colleague must confirm it by {until}, by entering the "
        "number {number} under “Confirm a request”.",
        until=day(made.until) if made.until else "",
        number=made.number,
    )
    printing = PrintJob(
        title=say("For the family"),
        sheets=[sheet],
        back=path_of(pupil),
        notes=[text] if made.number else [],
    )
    return GoTo(f"print/{office.keep(printing, is_irreplaceable=True)}")


def _wish_form(office: Office, request: PageRequest, pupil: Pupil, name: str, title: str) -> Page:
    view = office.view()
    today = office.today
    return pupil_page(
        "wish.html",
        pupil,
        title=title,
        wish=name,
        today=today,
        last_day=today + datetime.timedelta(days=365),
        kinds=erasable(view.record_schema) if name == "erase" else written_by_hand(view.record_schema),
        years=[school_year(today.replace(year=today.year - ago, day=1)) for ago in range(YEARS)],
        agencies=view.workspace.rosters()[-1].titles,
        purposes=OUTSIDE,
        records=[row for row in rows_about(view, pupil) if not obstacles(row[0].state, Use.READ) and row[2]],
        reasons=REASONS,
        asked=request.text("asked"),
        act=request.text("act"),
    )


def _arguments(
    office: Office, session: Session, view: WorkspaceView, request: PageRequest, pupil: Pupil, *, name: str
) -> dict[str, Any]:
    """Build the arguments of a family's request ``name``, such as erase or dispute, from the form.

    Raise `Usage` if the user has left out a choice.
    """
    kinds = sorted(set(request.texts("kinds")))
    if name in ("erase", "allow") and not kinds:
        raise Usage("choose at least one kind of record")
    match name:
        case "restrict":
            return {"scope": request.text("scope")}
        case "erase":
            return {"kinds": kinds, "period": request.text("period")}
        case "allow":
            until = datetime.date.fromisoformat(request.text("until"))
            recipient = request.text("recipient")
            purpose = request.text("purpose")
            return consent_arguments(
                session, SharingTerms(kinds=kinds, recipient=recipient, purpose=purpose, until=until)
            )
        case "dispute":
            found = [
                signed.record.hash
                for signed, id, _ in rows_about(view, pupil)
                if id == request.text("record")
            ]
            reason = {"reason": request.text("reason")}
        case _:
            known = office.kept(request.text("asked"), FamilyRequests)
            acts = known.acts if known else ()
            found = [act["record"] for act in acts if in_address(act["record"]) == request.text("act")]
            reason = {}
    if not found:
        raise Usage("choose the record that the request is about")
    return {"record": found[0], **reason}


@routes.post("pupils/{pupil}/end", pupil_in, task="act_for_family")
def end_slip(office: Office, request: PageRequest, pupil: Pupil) -> Job:
    """End a family's access by a slip, because the slip was lost or a court has excluded its holder."""
    known = office.kept(request.text("asked"), FamilyRequests)
    reason = request.text("reason")
    slips = known.slips if known else ()
    slip = next((slip for slip in slips if in_address(slip["record"]) == request.text("slip")), None)
    own = path_of(pupil)
    if slip is None or reason not in ENDED:
        return GoTo(f"{own}/paper")
    session = yield say("Cancelling the slip")
    cancel_slip(session, pupil, slip, reason)
    return GoTo(own, Message(say("The slip has been cancelled.")))
