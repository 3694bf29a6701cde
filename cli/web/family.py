"""Enters forms that families have signed on paper. A form is about one child and has one wish."""

from __future__ import annotations

import datetime
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from cli.errors import Usage
from cli.i18n import say, translated
from cli.spoken import spoken
from cli.web.answers import Answer, GoTo, Page, PageRequest, in_address
from cli.web.drawing import day
from cli.web.fields import value_said
from cli.web.office import Office, Route, WorkspaceView
from cli.web.proposal import ResultMessage, propose_wish
from cli.web.pupils import NOTHING, about, about_pupil, rows_about, written_by_hand
from cli.web.records import shown_of
from cli.web.sheets import PrintedSheet, blank_form, wish_sheet
from cli.web.slips import Printing
from cli.workspace.paper import (
    ENDED,
    OUTSIDE,
    REASONS,
    EnteredRequest,
    agree,
    enter,
    erasable,
    family_of,
    told_in_paper,
)
from cli.workspace.pupil import Pupil
from cli.workspace.session import Session
from cli.workspace.sharing import SharingTerms
from ledger.records.record_types import school_year
from ledger.records.requests import PAPER
from ledger.sentence import Sentence

YEARS = 5
"""Number of school years in the list from which a family can have records erased."""
_TITLES = {
    "restrict": Sentence("Show or record less"),
    "erase": Sentence("Have records erased"),
    "allow": Sentence("Show records to another agency"),
    "dispute": Sentence("A record is wrong"),
    "withdraw": Sentence("Take back an earlier wish"),
}
"""Wish to the title of its form."""
_UNTOLD = ("target", "text_hash", "share", "lang", "from", "date", "received_on", "deadline", "state")
"""Fields of an act that the page leaves out or shows in another column."""


@dataclass(frozen=True, slots=True, kw_only=True)
class FamilyRequests:
    """A family's earlier requests (``acts``) and slips, as the node has reported them."""

    acts: Sequence[Mapping[str, Any]]
    slips: Sequence[Mapping[str, Any]]


def paper(office: Office, sent: PageRequest, pupil: Pupil) -> Answer:
    """Ask which wish the form contains."""
    values = {"title": say("A signed form"), "titles": _TITLES}
    return Page(template="paper.html", values={**about(office.seen(), pupil), **values})


def blank(office: Office, sent: PageRequest, pupil: Pupil) -> Answer:
    """Print an empty form for the family."""
    own = f"pupils/{in_address(pupil.pseudonym)}/paper"
    printing = Printing(title=say("A form to fill in"), sheets=[blank_form(pupil)], back=own)
    return GoTo(f"print/{office.keep(printing)}")


def asked(office: Office, sent: PageRequest, pupil: Pupil) -> Answer:
    """Show the family's earlier requests and slips. The family sees who has looked at them."""
    seen = office.seen()

    def do(session: Session) -> Answer:
        """Get the requests and slips from the node, and show them."""
        found = family_of(session, pupil)
        known = FamilyRequests(acts=found["acts"], slips=found["slips"])
        values = {
            "title": say("What the family asked for"),
            "acts": [(act, in_address(act["record"]), _said(act, seen, pupil)) for act in known.acts],
            "slips": [(slip, in_address(slip["record"])) for slip in known.slips],
            "asked": office.keep(known),
            "endings": list(ENDED),
        }
        return Page(template="asked.html", values={**about(seen, pupil), **values})

    return office.begin(say("Asking the node"), do)


def _said(act: Mapping[str, Any], seen: WorkspaceView, pupil: Pupil) -> str:
    """Return the text of an act in one line. If the act is about a record, the line begins with the record's
    text."""
    fields = act["fields"]
    about = [line for signed, _, line in rows_about(seen, pupil) if signed.record.hash == _target(fields)]
    told = [value_said(name, fields) for name in fields if name not in _UNTOLD]
    return ", ".join(filter(None, [*about, *told]))


def _target(fields: Mapping[str, Any]) -> bytes:
    """Return the hash of the record that an act is about; empty bytes if there is none."""
    target = fields.get("target", b"")
    return bytes.fromhex(target) if isinstance(target, str) else target


def wish(office: Office, sent: PageRequest, pupil: Pupil) -> Answer:
    """Show the form for a wish. If the form is filled in, show what will be recorded, and record the wish."""
    seen, name, scan = office.seen(), sent.text("wish"), sent.files.get("form")
    if name not in _TITLES:
        return NOTHING
    title = translated(_TITLES[name])
    if scan is None or not sent.text("signed_on"):
        return _ask(office, sent, pupil, name, title)

    def do(session: Session) -> Answer:
        """Propose the wish, so that the user can check it."""
        arguments = _arguments(office, session, seen, sent, pupil, name)
        number = arguments.pop("number", "")
        told = told_in_paper(session, name, arguments, number)
        signed = {
            "scan": scan.sha256,
            "signed_on": sent.text("signed_on"),
            "slip": sent.text("slip").lower(),
        }

        def write(session: Session) -> GoTo:
            """Send the wish to the node, and print the page for the family."""
            made = enter(session, pupil, PAPER, action=name, arguments=arguments, **signed)
            return _print(office, pupil, wish_sheet(session, pupil, told, made), made)

        about = _record_in(arguments, seen, pupil, office.kept(sent.text("asked"), FamilyRequests))
        rows = [(title, "", about) if about else (say("The family wants"), "", translated(told[0]))]
        return propose_wish(office, shown_of(pupil, title), write, rows)

    return office.begin(say("Reading the form"), do)


def _record_in(
    arguments: Mapping[str, Any], seen: WorkspaceView, pupil: Pupil, known: FamilyRequests | None
) -> str:
    """Return the text of the record or earlier wish that a form is about; "" if there is none.

    The form has only a number for the record.
    """
    if "record" not in arguments:
        return ""
    said = {act["record"]: (act["kind"], _said(act, seen, pupil)) for act in (known.acts if known else ())}
    said |= {signed.record.hash: (signed.record.kind, line) for signed, _, line in rows_about(seen, pupil)}
    kind, line = said[arguments["record"]]
    return f"{spoken('title', kind)}: {line}"


def _print(office: Office, pupil: Pupil, sheet: PrintedSheet, made: EnteredRequest) -> GoTo:
    """Lead to the printed page that the family keeps."""
    text = say(
        "It is not in force yet. A colleague has to confirm it by {until}: under Classes, number {number}.",
        day(made.until) if made.until else "",
        made.number,
    )
    printing = Printing(
        title=say("For the family"),
        sheets=[sheet],
        back=f"pupils/{in_address(pupil.pseudonym)}",
        notes=[text] if made.number else [],
    )
    return GoTo(f"print/{office.keep(printing)}")


def _ask(office: Office, sent: PageRequest, pupil: Pupil, name: str, title: str) -> Page:
    """Return the page with the form for a wish."""
    seen, today = office.seen(), office.today
    others = sorted({*seen.workspace.rosters()[-1].agencies} - {seen.workspace.settings.agency})
    values = {
        "title": title,
        "wish": name,
        "today": today,
        "last_day": today + datetime.timedelta(days=365),
        "kinds": erasable(seen.record_schema) if name == "erase" else written_by_hand(seen.record_schema),
        "years": [school_year(today.replace(year=today.year - ago, day=1)) for ago in range(YEARS)],
        "agencies": others,
        "purposes": OUTSIDE,
        "records": [row for row in rows_about(seen, pupil) if row[0].is_live and row[2]],
        "reasons": REASONS,
        "asked": sent.text("asked"),
        "act": sent.text("act"),
    }
    return Page(template="wish.html", values={**about(seen, pupil), **values})


def _arguments(
    office: Office, session: Session, seen: WorkspaceView, sent: PageRequest, pupil: Pupil, name: str
) -> dict[str, Any]:
    """Return the arguments of the request for the node; raise `Usage` if the user has left out a choice."""
    kinds = sorted(set(sent.texts("kinds")))
    if name in ("erase", "allow") and not kinds:
        raise Usage("choose at least one kind of record")
    match name:
        case "restrict":
            return {"scope": sent.text("scope")}
        case "erase":
            return {"kinds": kinds, "period": sent.text("period")}
        case "allow":
            until = datetime.date.fromisoformat(sent.text("until"))
            recipient, purpose = sent.text("recipient"), sent.text("purpose")
            return agree(
                session, SharingTerms(kinds=kinds, recipient=recipient, purpose=purpose, until=until)
            )
        case "dispute":
            found = [
                signed.record.hash for signed, id, _ in rows_about(seen, pupil) if id == sent.text("record")
            ]
            reason = {"reason": sent.text("reason")}
        case _:
            known = office.kept(sent.text("asked"), FamilyRequests)
            acts = known.acts if known else ()
            found = [act["record"] for act in acts if in_address(act["record"]) == sent.text("act")]
            reason = {}
    if not found:
        raise Usage("say which record is meant")
    return {"record": found[0], **reason}


def end_slip(office: Office, sent: PageRequest, pupil: Pupil) -> Answer:
    """End a slip, because the slip was lost or a court has excluded its holder."""
    known, reason = office.kept(sent.text("asked"), FamilyRequests), sent.text("reason")
    slips = known.slips if known else ()
    slip = next((slip for slip in slips if in_address(slip["record"]) == sent.text("slip")), None)
    own = f"pupils/{in_address(pupil.pseudonym)}"
    if slip is None or reason not in ENDED:
        return GoTo(f"{own}/paper")

    def do(session: Session) -> Answer:
        """Ask the node to end the slip."""
        enter(session, pupil, "end_slip", record=slip["record"], reason=ENDED[reason])
        return GoTo(f"{own}/after/{office.keep(ResultMessage(sort='good', text=say('The slip has ended.')))}")

    return office.begin(say("Ending a slip"), do)


ROUTES = (
    Route(path="pupils/{pupil}/paper", screen=about_pupil(paper)),
    Route(path="pupils/{pupil}/blank", screen=about_pupil(blank)),
    Route(path="pupils/{pupil}/asked", screen=about_pupil(asked), method="POST"),
    Route(path="pupils/{pupil}/end", screen=about_pupil(end_slip), method="POST"),
    Route(path="pupils/{pupil}/paper/{wish}", screen=about_pupil(wish)),
    Route(path="pupils/{pupil}/paper/{wish}", screen=about_pupil(wish), method="POST"),
)
