"""Makes a certificate with chosen records of a pupil, and shows the page to print."""

from __future__ import annotations

from collections.abc import Iterator

from cli.i18n import say
from cli.spoken import spoken
from cli.web.answers import Answer, Page, PageRequest
from cli.web.office import Office, WorkspaceView
from cli.web.pupils import about, about_pupil, rows_about
from cli.web.route import Route
from cli.workspace.pupil import Pupil
from cli.workspace.slips import make_certificate
from ledger.records.access import is_open_to_all


def certificate(office: Office, sent: PageRequest, pupil: Pupil) -> Answer:
    """Ask which records the certificate shows. Then make the certificate on the node, and show the page to
    print."""
    choices = list(_choices(office.seen(), pupil))
    chosen = [record for name, _, record in choices if name in sent.texts("records")]

    def page(link: str) -> Page:
        """Return the page with the choice of records, or with the address of the certificate."""
        values = {"title": say("A certificate"), "link": link, "choices": {row[:2]: "" for row in choices}}
        return Page(template="certificate.html", values={**about(office.seen(), pupil), **values})

    if not chosen:
        return page("")
    return office.begin(
        say("Making a certificate"), lambda session: page(make_certificate(session, pupil, chosen))
    )


def _choices(seen: WorkspaceView, pupil: Pupil) -> Iterator[tuple[str, str, bytes]]:
    """Yield each record that a certificate can show, as name and text of the choice, and hash.

    All marks of a school year are one choice.
    """
    for signed, address, line in rows_about(seen, pupil):
        record = signed.record
        kind = seen.record_schema.kinds.get(record.kind)
        if signed.is_live and kind and is_open_to_all(kind) and record.hash not in seen.disputed:
            if record.kind == "subject_result":
                yield record.period, say("Marks of the school year {year}", record.period), record.hash
            else:
                yield address, f"{spoken('title', record.kind)}: {line}", record.hash


ROUTES = (
    Route(path="pupils/{pupil}/certificate", screen=about_pupil(certificate)),
    Route(path="pupils/{pupil}/certificate", screen=about_pupil(certificate), method="POST"),
)
