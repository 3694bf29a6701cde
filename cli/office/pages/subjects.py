"""Shows and changes the school's list of subjects, and the marks of its own scale."""

from __future__ import annotations

from cli.office.web.answers import Answer, GoTo, Page, PageRequest, page
from cli.office.web.routes import Job, Routes
from cli.office.web.state import Office
from pledger.errors import Usage
from pledger.i18n import say
from pledger.workspace.recording.subjects import add_marks, add_subject, remove_from_list
from pledger.workspace.store.subjects import SchoolLists

routes = Routes()


def _page(lists: SchoolLists, request: PageRequest, fault: str = "") -> Page:
    """Return the page with both lists. After a ``fault`` it still has the typed texts."""
    typed = {name: request.text(name) for name in ("subject", "marks")}
    return page(
        "subjects.html",
        lists=lists,
        fault=fault,
        typed=typed,
        is_second_name=bool(lists.subject(typed["subject"])),
        status=422 if fault else 200,
    )


@routes.get("subjects")
def show_lists(office: Office, request: PageRequest) -> Answer:
    """Show the subjects and the own marks."""
    return _page(office.view().lists, request)


@routes.post("subjects")
def change_lists(office: Office, request: PageRequest) -> Job:
    """Add a subject or some marks, or remove a single text."""
    session = yield say("Saving the list")
    try:
        if removed := request.text("remove-subject"):
            remove_from_list(session, "subject_title", removed)
        elif removed := request.text("remove-mark"):
            remove_from_list(session, "value", removed)
        elif marks := request.text("marks"):
            add_marks(session, [line for line in marks.splitlines() if line.strip()])
        else:
            add_subject(session, request.text("subject"), is_apart=bool(request.text("is_apart")))
    except Usage as error:
        return _page(office.view().lists, request, error.args[0])
    return GoTo("subjects")
