"""Shows what staff must do after the node has lost data, such as confirming the slips."""

from collections.abc import Iterable, Mapping, Set
from functools import partial
from typing import Any

from cli.office.web.responses import GoTo, Message, PageRequest, page, path_of
from cli.office.web.routes import Job, Routes, kept_as
from cli.office.web.state import Office
from ledger.days import day_number, day_of
from ledger.records.requests import slip_number
from pledger.drafts.names import sort_key
from pledger.i18n import say
from pledger.news import NewsCode
from pledger.protocol.resend import SLIPS, SlipList, SlipsQuestion, ask_paused, confirm_slips
from pledger.workspace.store.from_node.losses import LOSS_REPORT, UNRECORDED_ON, UNRECORDED_PUPILS
from pledger.workspace.sync.catch_up import catch_up
from pledger.workspace.sync.resend import fetch_losses
from pledger.workspace.view.workspace_view import WorkspaceView

routes = Routes()
DAYS_UNRECORDED = 30
"""Days for which the home page lists the pupils whose forms could not be recorded again after a restore."""
REPAIR_NEWS: Set[NewsCode] = {"log.new_era", "receipt.sent_again"}
"""The news that the home page puts into its one notice about a restore or a repair."""


def restore_alerts(office: Office, view: WorkspaceView) -> Mapping[str, Any]:
    """Return the home page's warnings after a node has lost data.

    They say whether families' access is still paused, and which pupils have suspended erasures or lost forms.
    """
    report = LOSS_REPORT.read(view.store)
    told_on = max(report.day, UNRECORDED_ON.read(view.store))
    is_recent = report.waits or day_number(office.now().date()) <= told_on + DAYS_UNRECORDED
    unrecorded = UNRECORDED_PUPILS.get(view.store, report.loss) if is_recent else None
    return {
        "on": day_of(report.day).isoformat() if report.loss else "",
        "reason": report.reason,
        "is_survived": office.survived_loss == report.loss,
        "has_paused": bool(report.reason) and is_recent,
        "waits": report.waits,
        "suspended": _pupils(view, report.suspended),
        "to_ask": _pupils(view, report.to_ask),
        "unrecorded": _pupils(view, unrecorded or ()),
    }


def _pupils(view: WorkspaceView, pseudonyms: Iterable[bytes]) -> list[tuple[str, str]]:
    """Return the name and the page of each pupil. A pupil whom the class register lacks has no page."""
    pupils = [view.register.with_pupil(pseudonym) for pseudonym in pseudonyms]
    rows = (
        (pupil.name_and_class, f"{path_of(pupil)}/paper")
        if pupil
        else (say("A person whose name is not on this computer"), "")
        for pupil in pupils
    )
    return sorted(rows, key=lambda row: sort_key(row[0]))


@routes.post("restore/certificates", task="act_for_family")
def show_paused(office: Office, request: PageRequest) -> Job:
    """Fetch and show the school's certificates that a data loss has paused."""
    view = office.view()
    session = yield say("Contacting the server")
    paused = session.ask(partial(ask_paused, sorted(view.register.all_pseudonyms())))
    rows = [(*_pupils(view, [pseudonym])[0], day_of(until)) for pseudonym, until in paused]
    return page("paused.html", rows=sorted(rows, key=lambda row: (sort_key(row[0]), row[2])))


@routes.post("restore/slips", task="confirm")
def show_slips(office: Office, request: PageRequest) -> Job:
    """Fetch and show the school's slips that the restored node considers valid."""
    view = office.view()
    session = yield say("Contacting the server")
    catch_up(session, "receipts")
    listed = session.ask(partial(SLIPS.ask, SlipsQuestion(session.workspace.settings.unit)))
    rows = [(*_pupils(view, [slip.pseudonym])[0], slip_number(slip.slip), slip) for slip in listed.slips]
    rows.sort(key=lambda row: (sort_key(row[0]), row[2]))
    return page(
        "slip_list.html", title=say("Slips issued to families"), rows=rows, listed=office.keep(listed)
    )


@routes.post("restore/confirm", kept_as("listed", SlipList))
def confirm_list(office: Office, request: PageRequest, listed: SlipList) -> Job:
    """Confirm to a node restored from a backup that its list of the school's valid slips is correct."""
    session = yield say("Confirming the list of slips")
    if session.ask(partial(confirm_slips, session.workspace.settings.unit, listed)):
        message = Message(say("Now a colleague has to confirm the same list of slips."), "wait")
    else:
        message = Message(say("The families' slips work again."))
    fetch_losses(session)
    return GoTo("classes", message)
