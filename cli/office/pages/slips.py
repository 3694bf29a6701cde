"""Prints slips for families, ends lost slips, and confirms the requests of colleagues.

The secrets of slips are only in memory, and only until the user confirms that the sheets are printed. That
confirmation registers the slips.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain
from typing import Any

from cli.office.pages.pupils import class_in, pupil_in, pupil_page, pupils_by_class, rows_about
from cli.office.parts.printouts import PrintedSheet, slip_sheet, wish_sheet
from cli.office.web.render import day
from cli.office.web.responses import Answer, GoTo, Message, Page, PageRequest, in_address, page, path_of
from cli.office.web.routes import Job, Routes, kept_as
from cli.office.web.state import Office
from cli.wording.slips import holder_text, state_text
from ledger.days import day_of
from ledger.records.rights import kinds_of_role
from pledger.base.system import as_typed
from pledger.i18n import family_languages, say
from pledger.workspace.model.gradebook import SchoolClass
from pledger.workspace.model.pupil import Pupil
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.families.forms import (
    ENDED,
    UnconfirmedRequest,
    countersign,
    family_of,
    find_waiting,
    pupil_of,
)
from pledger.workspace.tasks.families.slips import Slip, cancel_slip, draw_slips, register_slips, without_slip

routes = Routes()
SORTS = {
    "second": ("guardian", "full"),
    "see_only": ("guardian", "see_only"),
    "pupil": ("pupil", "see_only"),
    "of_age": ("pupil", "full"),
}
"""The holder and the scope of an additional slip, for each choice in the form."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PrintJob:
    """Sheets that are ready to print."""

    title: str
    sheets: Sequence[PrintedSheet] = field(repr=False)
    back: str
    """Path of the page that follows."""
    notes: Sequence[str] = ()

    @property
    def slips(self) -> list[Slip]:
        """The slips on the sheets."""
        return [sheet.slip for sheet in self.sheets if sheet.slip]


@routes.post("slips", class_in, task="act_for_family")
def make_for_class(office: Office, request: PageRequest, school_class: SchoolClass) -> Job:
    """Make printable access slips for the families in a class that have none."""
    session = yield say("Making slips")
    here = [pupil for pupil in pupils_by_class(session.register).get(school_class, ()) if pupil.is_here]
    missing = without_slip(session.store, here, session.now().date())
    back = f"class/{request.text('class')}"
    title = say("Slips: {name}", school_class.name) if school_class.name else say("Slips for families")
    return _make_and_print(office, session, missing, title=title, back=back)


@routes.form("pupils/{pupil}/slip", pupil_in, task="act_for_family")
def make_for_pupil(office: Office, request: PageRequest, pupil: Pupil) -> Job:
    """Ask why a pupil's family needs an access slip. Then end the old slip, make a new slip, or both."""
    said = request.text("happened")
    own = path_of(pupil)
    if said not in ("first", *SORTS, *ENDED):
        return _ask_what_happened(pupil)
    session = yield say("Making slips")
    sort = "" if said == "first" else said
    stopped = list[str]()
    if said in ENDED:
        slips = [slip for slip in family_of(session, pupil).slips if not slip["is_ended"]]
        is_clear = len(slips) == 1 and slips[0]["holder"] == "guardian"
        ended = [slip for slip in slips if is_clear or in_address(slip["record"]) == request.text("slip")]
        if slips and not ended:
            return _ask_what_happened(pupil, said, slips)
        for slip in ended:
            cancel_slip(session, pupil, slip, said)
        if said == "court" and not ended:
            return GoTo(
                own, Message(say("Nothing was cancelled: the family has no slip that works."), "wait")
            )
        if said == "court":
            return GoTo(own, Message(say("The slip has been cancelled.")))
        rights = [(slip["holder"], slip["scope"]) for slip in ended]
        sort = next((name for name, right in SORTS.items() if right in rights), "second")
        stopped = [say("The old slip {number} no longer works.", slip["number"]) for slip in ended]
    return _make_and_print(
        office,
        session,
        [pupil],
        title=say("A slip for {name}", pupil.name),
        back=own,
        sort=sort,
        stopped=stopped,
    )


@routes.get("pupils/{pupil}/slip/renamed", pupil_in, task="act_for_family")
def offer_after_renaming(office: Office, request: PageRequest, pupil: Pupil) -> Answer:
    """Offer a new slip after a pupil was renamed, because a slip certifies the name printed on it."""
    return pupil_page("renamed.html", pupil, title=say("The name has been changed."))


def _ask_what_happened(pupil: Pupil, said: str = "", slips: Sequence[Mapping[str, Any]] = ()) -> Page:
    listed = [(slip, holder_text(slip), state_text(slip)) for slip in slips]
    return pupil_page("slip.html", pupil, title=say("A slip for the family"), said=said, slips=listed)


def _make_and_print(
    office: Office,
    session: Session,
    pupils: Sequence[Pupil],
    *,
    title: str,
    back: str,
    sort: str = "",
    stopped: Sequence[str] = (),
) -> Answer:
    """Make access slips for the pupils' families, and redirect to the sheets for printing.

    ``sort`` selects the holder and rights of an additional slip from `SORTS`. If it is empty, families that
    have activated a slip are skipped.
    """
    if not office.has_rights:
        office.fetch_keys(session)  # for `_details_command`
    holder, scope = SORTS[sort or "second"]
    made = draw_slips(session, pupils, holder=holder, scope=scope, with_further=bool(sort))
    if not made:
        text = say(
            "These families have already used a slip, so no new slips were made. To make another slip, open "
            "the person's page."
        )
        return GoTo(back, Message(text, "wait"))
    notes = list(stopped)
    if any(slip.needs_colleague for slip in made):
        notes.append(
            say("A colleague must confirm this slip. Press Yes to get the number for your colleague.")
        )
    if made[0].needs_colleague and sort == "second" and not stopped:
        notes.append(say("If the other parent has an unopened slip already, this slip replaces it."))
    is_for_parents = holder == "guardian" and office.offers("classes")  # elsewhere most people are adults
    printing = PrintJob(
        title=title,
        sheets=[slip_sheet(slip, office.today, is_for_parents=is_for_parents) for slip in made],
        back=back,
        notes=notes,
    )
    return GoTo(f"print/{office.keep(printing, is_irreplaceable=True)}")


@routes.get("print/{printing}", kept_as("printing", PrintJob))
def show_sheets(office: Office, request: PageRequest, printing: PrintJob) -> Answer:
    """Show the sheets for families, which the office keeps in memory."""
    return page(
        "print.html",
        printing=printing,
        name=request.text("printing"),
        paper_language=family_languages(office.view().record_schema)[0],
        details_command=_details_command(office),
    )


def _details_command(office: Office) -> str:
    """Return the registrar's command that adds the school's town and telephone; "" if no right is known.

    The newest grant describes the school. So the command repeats a grant of the user, and adds no right.
    """
    view = office.view()
    if not view.own_rights:
        return ""
    right = max(view.own_rights, key=lambda granted: (granted.until, len(granted.kinds)))
    has_all = set(right.kinds) == set(kinds_of_role(view.record_schema, right.role))
    options = {
        "--role": right.role,
        "--issuer" if view.workspace.settings.is_issuer else "--school": right.unit,
        "--kinds": "all" if has_all else ",".join(right.kinds or ["none"]),
        "--since": office.today.isoformat(),
        "--until": day_of(right.until).isoformat(),
        "--title": office.school.title or "TITLE",
        "--town": office.school.town or "TOWN",
        "--telephone": office.school.telephone or "TELEPHONE",
    }
    return as_typed(["pledger", "staff", "grant", right.key.hex(), *chain(*options.items())])


@routes.post("print/{printing}", kept_as("printing", PrintJob))
def note_printed(office: Office, request: PageRequest, printing: PrintJob) -> Job:
    """Register the slips that were printed, and drop their secrets from memory."""
    session = yield say("Marking the slips as printed")
    if office.kept(request.text("printing"), PrintJob) is None:  # Yes was pressed twice
        return GoTo(printing.back)
    result, slips = register_slips(session, printing.slips)
    office.forget(request.text("printing"))
    if result.unsent:
        text = say("The slips do not work yet. Hand them out when this computer has nothing left to send.")
        return GoTo(printing.back, Message(text, "wait"))
    if result.errors:
        text = say("The server has refused these slips. Throw the sheets away.")
        return GoTo(printing.back, Message(text, "bad", tuple(result.refusals)))
    waiting = [
        say(
            "This slip will not work until a colleague confirms it. They must do so by {until}, by entering "
            "the number {number} under “Confirm a request”.",
            until=day(slip.entered.until),
            number=slip.entered.number,
        )
        for slip in slips
        if slip.entered.number
    ]
    text = " ".join([*waiting, say("Fold each slip, and give it only to the family whose name is on it.")])
    return GoTo(printing.back, Message(text, "wait" if waiting else "good"))


# Requests that need a second member of staff


@routes.form("confirm", task="confirm")
def show_waiting_request(office: Office, request: PageRequest) -> Job:
    """Find by number a family's request that a colleague entered, and show it for confirmation."""
    if not request.text("waiting"):
        return page("confirm_number.html")
    session = yield say("Contacting the server")
    return _confirmation_page(office, session, find_waiting(session, request.text("waiting").lower()))


def _confirmation_page(
    office: Office, session: Session, found: UnconfirmedRequest, *, is_other: bool = False
) -> Page:
    """Return the page that asks a second staff member to confirm.

    ``is_other`` means the wrong scan was chosen.
    """
    pupil = pupil_of(session, found)
    waiting = office.keep(found)
    rows = rows_about(office.view(), pupil)
    objected = [line for signed, _, line in rows if signed.record.hash.hex() == found.objected]
    return page(
        "confirm.html", pupil=pupil, objected=objected, request=found, is_other=is_other, waiting=waiting
    )


@routes.post("confirm/{waiting}", kept_as("waiting", UnconfirmedRequest))
def confirm(office: Office, request: PageRequest, found: UnconfirmedRequest) -> Job:
    """Confirm a colleague's request as the second member of staff.

    If the family has signed a form, the user has to choose the same scanned form as the colleague.
    """
    scan = request.files.get("form")
    session = yield say("Confirming")
    if found.scan is not None and (scan is None or scan.sha256 != found.scan):
        return _confirmation_page(office, session, found, is_other=True)
    pupil = pupil_of(session, found)
    made = countersign(session, found)
    if found.scan is None:
        return GoTo("classes", Message(say("Confirmed.")))
    sheet = wish_sheet(session, pupil, [found.wish], made)
    printing = PrintJob(title=say("For the family"), sheets=[sheet], back="classes")
    return GoTo(f"print/{office.keep(printing, is_irreplaceable=True)}")
