"""`cli.office.parts.printouts` prints names and a node's answers as text, never as markup."""

import datetime
from html.parser import HTMLParser
from types import SimpleNamespace
from typing import cast
from unittest.mock import patch

import pytest

from cli.office.parts.printouts import PrintedSheet, blank_form, slip_sheet, wish_sheet
from cli.office.web.render import draw
from ledger.errors import Malformed
from ledger.records.requests import PAPER, Envelope
from pledger.protocol.for_families import FIND_WAITING
from pledger.protocol.organisation import Organisation
from pledger.protocol.signed_request import OfStaff, sign_request
from pledger.workspace.model.pupil import Pupil
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.families.forms import EnteredRequest, describe_request, find_waiting
from pledger.workspace.tasks.families.slips import Slip
from tests.support.list_files import RECORD_SCHEMA
from tests.support.memory_ledger import HOUR, asked_by, key, record

TODAY = datetime.date(2026, 9, 1)
HOSTILE = "</p><script>alert(document.body.textContent)</script><img src=x onerror=alert(1)>"


class PageTags(HTMLParser):
    """The tags of a page, with their attributes."""

    def __init__(self, page: str) -> None:
        super().__init__()
        self.found = list[tuple[str, list[tuple[str, str | None]]]]()
        self.feed(page)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.found.append((tag, [attribute for attribute in attrs if attribute[0] != "src"]))


def erasure(kind: str) -> Envelope:
    """Return a signed request to erase a kind. A false node could sign it with a key of its own."""
    wish = {"kinds": [kind], "period": kind}
    arguments = {"pseudonym": bytes(32), "action": "erase", "arguments": wish, "scan": bytes(32)}
    action = OfStaff(name=PAPER, arguments={**arguments, "signed_on": "2026-09-01", "slip": ""})
    place = {"ledger_id": bytes(32), "agency": "district", "signer": key("anybody")}
    return sign_request(action, **place, nonce=bytes(16), created_ms=HOUR * 3_600_000)  # type: ignore[arg-type]


def session_with(answer: object = None, unit: str = "school-1") -> Session:
    """Return a session whose node always gives this answer."""
    settings = SimpleNamespace(unit=unit)
    workspace = SimpleNamespace(settings=settings, record_schema=lambda: RECORD_SCHEMA, agency_titles=dict)
    now = datetime.datetime(2026, 9, 1, tzinfo=datetime.UTC)
    return cast(
        Session,
        SimpleNamespace(
            ask=lambda _: FIND_WAITING.answer_in(answer), store=None, workspace=workspace, now=lambda: now
        ),
    )


def sheets_with(text: str) -> list[PrintedSheet]:
    """Return a sheet of each sort, with this text in place of every foreign value."""
    pupil = Pupil(local_id=text, pseudonym=bytes(32), name=text)
    made = EnteredRequest(record=b"\1" * 32)
    with patch("cli.office.parts.printouts.REGISTRATION") as registration:
        registration.read.return_value = Organisation(title=text)
        wish = wish_sheet(session_with(), pupil, [describe_request(erasure(text), {})], made)
    slip = Slip(pupil=pupil, seed=bytes(16), page=f"https://node/{text}", holder="guardian", scope="full")
    return [wish, blank_form(pupil), slip_sheet(slip, TODAY, is_for_parents=True)]


def drawn(text: str) -> str:
    """Return the page of these sheets, with the text also as the school's name and telephone."""
    office = SimpleNamespace(
        name_of=lambda pupil: pupil.name,
        today=TODAY,
        school=Organisation(title=text, town=text, telephone=text),
    )
    return draw("sheets.html", {"sheets": sheets_with(text), "office": office, "paper_language": "ru"})


def test_the_half_with_the_code_is_complete_in_itself() -> None:
    """The family throws the other half away."""
    kept = drawn("School 7").partition('class="kept"')[2]
    for text in (
        "School 7, ",
        "<b>School 7</b><br>School 7",
        "01.09.2026",
        "31.08.2028",
        'class="groups"',
        "<img",
    ):
        assert text in kept
    assert "Никому не сообщайте эти 16 цифр</b>" in kept


def test_no_value_becomes_part_of_the_page() -> None:
    """A script in the name of a kind could otherwise read the child's name."""
    page, plain = (drawn(text) for text in (HOSTILE, "x"))
    assert page.count("alert(document.body.textContent)") > 5
    assert PageTags(page).found == PageTags(plain).found


def test_no_node_shows_another_request_as_the_one_that_is_taken_back() -> None:
    """The colleague would think that a harmless wish ends, and would end the other parent's no."""
    no, shown = (
        record("restriction", scope=scope, **{"from": "2026-09-01"}) for scope in ("showing", "recording")
    )
    form = {"pseudonym": bytes(32), "action": "withdraw", "arguments": {"record": no.hash}, "slip": ""}
    request = asked_by(key("clerk"), PAPER, form)
    answer = {"request": [request.raw, request.signature], "until": "2026-09-08"}
    session = session_with(answer | {"taken_back": [shown.owner_part, shown.shown_part]})
    with pytest.raises(Malformed, match="did not return the request"):
        find_waiting(session, request.id.hex()[:8])


def test_a_kind_that_is_not_in_the_list_is_refused() -> None:
    for kind in (HOSTILE, "diploma"):
        request = erasure(kind)
        answer = {"request": [request.raw, request.signature], "until": "2026-09-08"}
        with pytest.raises(Malformed, match="record schema"):
            find_waiting(session_with(answer), request.id.hex()[:8])
