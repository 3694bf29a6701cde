"""Shows the model notice with the school's name, to be printed for families."""

from __future__ import annotations

from cli.office.web.answers import Answer, PageRequest, page
from cli.office.web.routes import Routes
from cli.office.web.state import Office
from pledger.workspace.pupils.privacy_notice import SEPARATOR, ModelNotice, model_notice

routes = Routes()


def model_of(office: Office) -> ModelNotice:
    """Return the school's model privacy notice; raise `Undone` while the school's name is not known."""
    return model_notice(office.view().record_schema, office.school)


@routes.get("notice", needs_node=False)
def show_notice(office: Office, request: PageRequest) -> Answer:
    """Show the model privacy notice, each language on a sheet of its own."""
    return page("notice.html", halves=model_of(office).text.split(SEPARATOR))
