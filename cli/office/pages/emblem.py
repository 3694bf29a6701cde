"""Shows and changes the emblem on the sheets of an organisation's diplomas. The node keeps it."""

from functools import partial

from cli.office.web.errors import refuse
from cli.office.web.responses import PageRequest, page
from cli.office.web.routes import Job, Routes
from cli.office.web.state import Office
from pledger.i18n import say
from pledger.protocol.letterhead import (
    EMBLEM,
    EMBLEM_BYTES_MAX,
    EMBLEM_PIXELS_MAX,
    EmblemRequest,
    check_emblem,
    emblem_address,
)

routes = Routes()


@routes.form("settings/emblem", task="act_for_family", bytes_max=EMBLEM_BYTES_MAX)
def change_emblem(office: Office, request: PageRequest) -> Job:
    """Show the form for an emblem. After a button, store or remove the emblem, and show the result."""
    limits = {"kib_max": EMBLEM_BYTES_MAX // 1024, "pixels_max": EMBLEM_PIXELS_MAX}
    if not (action := request.text("do")):
        return page("emblem.html", emblem=None, **limits)
    image = b"" if action == "remove" else None
    if action == "save":
        if "file" not in request.files:
            return refuse(say("Choose the file first."))
        check_emblem(image := request.files["file"].data)
    session = yield say("Contacting the server")
    emblem = session.ask(partial(EMBLEM.ask, EmblemRequest(session.workspace.settings.unit, image)))
    return page("emblem.html", emblem=emblem, address=emblem_address(emblem.image), **limits)
