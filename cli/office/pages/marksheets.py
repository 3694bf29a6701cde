"""Imports the marksheets that teachers have filled in. Any number of files are previewed and signed together.

The files are kept in memory only. `cli.office.pages.downloads` saves the empty marksheets.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from cli.office.pages.signing import after_signing, result_message
from cli.office.parts.differences import correct_chosen
from cli.office.web.answers import GoTo, Message, Page, PageRequest, page
from cli.office.web.routes import Job, Routes
from cli.office.web.state import Office
from pledger.errors import Usage
from pledger.i18n import say
from pledger.workspace.importing.marksheets import ReturnedMarksheets, preview_marksheets
from pledger.workspace.importing.preview import ImportedFile
from pledger.workspace.recording.plan import record_plan
from pledger.workspace.sync.session import Session

routes = Routes()


@dataclass(frozen=True, slots=True, kw_only=True)
class ShownMarksheets:
    """The uploaded marksheets, and the preview of them that the user has seen."""

    files: Sequence[ImportedFile]
    preview: ReturnedMarksheets


def show_returned(
    office: Office, session: Session, files: Sequence[ImportedFile], message: Message | None = None
) -> Page:
    """Read the files, ask the node, and return the page with the marks to sign."""
    preview = preview_marksheets(session, files)
    shown = ShownMarksheets(files=files, preview=preview)
    return page("returned.html", preview=preview, list=office.keep(shown), message=message)


@routes.post("returned", task="give_marks")
def read_returned(office: Office, request: PageRequest) -> Job:
    """Show the marks in the uploaded files."""
    files = [ImportedFile(name=upload.name, data=upload.data) for upload in request.files.values()]
    if not files:
        raise Usage("choose a file first")
    session = yield say("Reading the marksheets")
    return show_returned(office, session, files)


def _shown_in(office: Office, request: PageRequest) -> ShownMarksheets | GoTo:
    forgotten = Message(
        say("The marksheets are no longer open, and nothing was signed. Choose them again."), "wait"
    )
    return office.kept(request.text("list"), ShownMarksheets) or GoTo("import", forgotten)


@routes.post("returned/correct", _shown_in)
def correct(office: Office, request: PageRequest, shown: ShownMarksheets) -> Job:
    """Correct records in the ledger to the marks in the files."""
    session = yield say("Correcting a record")
    return show_returned(
        office, session, shown.files, correct_chosen(session, request, shown.preview.differences)
    )


@routes.post("returned/sign", _shown_in)
def sign(office: Office, request: PageRequest, shown: ShownMarksheets) -> Job:
    """Sign the previewed marks, unless they have changed. Show the preview again if any were left out."""
    session = yield say("Signing")
    current = preview_marksheets(session, shown.files)
    if current.plan.drafts != shown.preview.plan.drafts:
        changed = say(
            "The data has changed since this page was opened, so nothing was signed. Check the marks again."
        )
        return show_returned(office, session, shown.files, Message(changed, "wait"))
    done = record_plan(session, current.plan, offline=False)
    count = say(
        "{count} record is now in the ledger.", done.recorded, plural="{count} records are now in the ledger."
    )
    if (current.refused or current.plan.problems) and not done.is_refused:
        return show_returned(office, session, shown.files, result_message(done, count))
    return after_signing(session, done, "classes", count)
