"""Shows the model notice with the school's name, to be printed for families."""

from __future__ import annotations

from cli.office.answers import Answer, Page, PageRequest
from cli.office.office import Office, Route
from pledger.workspace.notice import SEPARATOR, ModelNotice, model_notice


def model_of(office: Office) -> ModelNotice:
    """Return the school's model notice; raise `Undone` while the school's name is not known."""
    return model_notice(office.seen().record_schema, office.school)


def show_notice(office: Office, sent: PageRequest) -> Answer:
    """Show the model notice, each language on a sheet of its own."""
    return Page(template="notice.html", values={"halves": model_of(office).text.split(SEPARATOR)})


ROUTES = (Route(path="notice", screen=show_notice, needs_node=False),)
