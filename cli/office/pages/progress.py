"""Shows the progress of a background job, and then its result."""

from dataclasses import replace
from http import HTTPStatus

from cli.office.web.jobs import Worker
from cli.office.web.responses import Answer, BackToForm, GoTo, Page, PageRequest, page
from cli.office.web.routes import Routes
from cli.office.web.state import Office

routes = Routes()
QUICK_S = 0.3
"""Seconds to wait for the end of the work before the page shows a progress bar."""


def page_of(worker: Worker, number: str) -> Answer:
    """Return the progress page of the background job ``number``, or the result or error of a finished job."""
    work = worker.all.get(int(number)) if number.isdecimal() else None
    if work is None:
        return page("nothing.html", status=404)
    if not work.wait(QUICK_S):
        return page("work.html", work=work)
    answer = work.result.result()
    if isinstance(answer, BackToForm):
        repeated = work.failures if answer.status == HTTPStatus.SERVICE_UNAVAILABLE else ()
        return replace(answer, remarks=[remark for remark in work.remarks if remark not in repeated])
    if isinstance(answer, Page):
        return Page(template=answer.template, values={"remarks": work.remarks, **answer.values})
    return answer


@routes.get("work/{number}")
def show_progress(office: Office, request: PageRequest) -> Answer:
    """Show the progress or the result of a background job on the workspace."""
    return page_of(office.worker, request.text("number"))


@routes.post("offline")
def continue_offline(office: Office, request: PageRequest) -> Answer:
    """Cancel the running job's requests to the node, so that it continues offline.

    Signed entries stay queued.
    """
    running = office.worker.running
    if running is None:
        return GoTo("classes")
    running.cancel.cancel()
    return GoTo(f"work/{running.number}")
