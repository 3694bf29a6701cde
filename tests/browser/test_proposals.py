"""A diploma goes from a family's phone to the school's inbox and onto the certificate.

It can also be declined, taken back, erased or lost. The node, the office and the browser are real.
"""

from __future__ import annotations

import io
import os
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from hashlib import sha256
from pathlib import Path

import pytest
from PIL import Image

from ledger import codec
from ledger.errors import Malformed, VerificationError
from ledger.sentence import Sentence
from node.records.family.proposals import Proposals
from pledger.i18n import Language, in_language
from pledger.protocol.proposal import PHOTO_BYTES_MAX, open_content
from pledger.workspace.catch_up import catch_up
from pledger.workspace.families.slips import encode_name
from pledger.workspace.sync.desk import set_desk
from tests.browser.chromium import Browser
from tests.browser.family_steps import DIGITS_ASKED, begin, checked
from tests.browser.office_window import Sit
from tests.browser.printouts import printed
from tests.support.agencies import Nodes
from tests.support.canaries import found_in
from tests.support.clerks import Clerk, colleague_of, enrolled_at, live_records
from tests.support.decrypted import opened_by, opened_in_workspace
from tests.support.family_slips import HeldSlip, slips_of
from tests.support.moved_clock import MovedClock
from tests.support.office_client import unlocked_office
from tests.support.office_pages import fill_in
from tests.support.operator_commands import ask, back_up, founded
from tests.support.pupil_changes import at_work
from tests.support.rest import at_rest

pytestmark = pytest.mark.slow

PHONE = 360
NAME = "Сказкина Алёна"
TITLE, RESULT, DAY = "Kanareika Chess Championship", "Second among canaries", "2025-11-14"
CAMERA = "Kanareika Phone 7531"
ADD, SEND, SENT = "Add an achievement", "Send it to the school", "Your proposal is sent"
ORIENTATION, MODEL, GPS = 0x0112, 0x0110, 0x8825


@cache
def camera_photo() -> bytes:
    """Return a noisy portrait with a red top, stored on its side with a position, as phones do."""
    picture = Image.frombytes("L", (600, 800), os.urandom(600 * 800)).resize((1500, 2000)).convert("RGB")
    picture.paste("red", (0, 0, 1500, 400))
    exif, saved = Image.Exif(), io.BytesIO()
    exif.update({ORIENTATION: 6, MODEL: CAMERA})
    exif.get_ifd(GPS).update({1: "N", 2: (51.0, 30.0, 0.0)})
    picture.transpose(Image.Transpose.ROTATE_90).save(saved, "JPEG", quality=90, exif=exif)
    return saved.getvalue()


def red_side(photo: bytes) -> str:
    picture = Image.open(io.BytesIO(photo)).resize((9, 9))
    for side, place in {"top": (4, 0), "right": (8, 4), "bottom": (4, 8), "left": (0, 4)}.items():
        if picture.getchannel("G").getpixel(place) in range(40):
            return side
    return ""


@dataclass
class Family:
    """A parent with a phone and an opened slip, and the clerk of the child's school."""

    phone: Browser
    slip: HeldSlip
    clerk: Clerk
    folder: Path
    language: Language = "en"

    def say(self, sentence: str, **values: object) -> str:
        return in_language(Sentence(sentence, **values), self.language)

    def press(self, button: str, heading: str = "") -> None:
        self.phone.press(self.say(button), heading if heading in ("", NAME) else self.say(heading))

    def open(self, statements: str = "") -> None:
        """Load the page anew, and type the digits. ``statements`` are the end of a bookmark."""
        with self.phone.speaking(self.language):
            self.phone.open(f"{self.slip.url}/family#{self.slip.seed.hex()}+{encode_name(NAME)}{statements}")
        self.phone.wait_heading(self.say(DIGITS_ASKED))
        self.phone.type("digits", self.slip.digits)
        self.press("Show the records", NAME)

    def choose_photo(self, content: bytes) -> None:
        path = self.folder / f"camera-{len(content)}.jpg"
        path.write_bytes(content)
        self.phone.wait_idle()
        self.phone.one("#photo").send_keys(str(path))
        self.phone.wait(lambda: self.phone.texts(".with-photo, .error"))
        self.phone.wait_idle()

    def set_day(self, day: str) -> None:
        """Set the day as a phone's own calendar does."""
        self.phone.run("date.value = arguments[0]; date.dispatchEvent(new Event('input', {bubbles: 1}))", day)

    def fill_in(self, kind: str = "contest_award") -> None:
        """Go from the first page to a complete form."""
        self.press(ADD, ADD)
        self.phone.type("title", TITLE)
        self.choose_photo(camera_photo())
        self.phone.one(f"#kind [value={kind}]").click()
        self.phone.type("result", RESULT)
        self.set_day(DAY)

    def send(self) -> bytes:
        """Send the form, and return the photo as the page has shrunk it."""
        shown = "document.querySelector('.with-photo img').src.split(',')[1]"
        photo = bytes.fromhex(self.phone.run(f"return hex(withoutMetadata(fromBase64url({shown})))"))
        assert self.phone.texts(".with-photo button") == [self.say("Rotate")]
        self.press(SEND, SENT)
        assert self.phone.buttons == [self.say("Back")]
        self.press("Back", NAME)
        return photo

    @property
    def states(self) -> list[str]:
        script = "return Array.from(document.querySelectorAll('[data-state]'), (line) => line.dataset.state)"
        return list(self.phone.run(script))

    def check_page(self) -> None:
        self.phone.unfold()
        assert self.phone.accessibility_faults() == [] and self.phone.overflow() == 0, self.phone.heading


@pytest.fixture
def family_without_desk(browser: Browser, tmp_path: Path, nodes: Nodes) -> Family:
    agency = founded(tmp_path / "agencies")["district"]
    nodes.serve(agency)
    clerk = enrolled_at(agency, tmp_path / "clerk")
    browser.resize(PHONE)
    return Family(browser, slips_of(clerk, "7a-01")[0].open(), clerk, tmp_path)


@pytest.fixture
def family(family_without_desk: Family) -> Family:
    with at_work(family_without_desk.clerk) as session:
        set_desk(session, is_open=True)
    return family_without_desk


def files_in(folder: Path) -> Iterator[bytes]:
    for path in folder.rglob("*"):
        with suppress(FileNotFoundError, IsADirectoryError):  # the node runs, and replaces files
            yield path.read_bytes()


def traces(clerk: Clerk, photo: bytes) -> dict[str, set[str]]:
    """Return which of text and photo a thief finds in each place. Places without any are left out."""
    agency = clerk.agency
    rows = list(opened_by(agency.log_path.parent, agency.directory / "keys"))
    places = {
        "files": [*files_in(agency.directory), *files_in(clerk.home)],
        "with the node's keys": rows,
        "with the desk's key too": [part for row in rows for part in opened_by_desk(row, clerk)],
        "with the workspace's key": list(opened_in_workspace(clerk.store)),
    }
    canaries: dict[str, str | bytes] = {"text": TITLE, "photo": photo[len(photo) // 2 :][:48]}
    found = {place: found_in(b"".join(parts), canaries) for place, parts in places.items()}
    return {place: names for place, names in found.items() if names}


def opened_by_desk(row: bytes, clerk: Clerk) -> Iterator[bytes]:
    """Yield title and photo if a decrypted row of the node holds a proposal."""
    with suppress(Malformed, VerificationError):
        match codec.decode(row[4 : 4 + int.from_bytes(row[:4])]):
            case [bytes(sealed), _]:
                content = open_content(sealed, clerk.signer)
                yield from (content.fields["title"].encode(), content.photo)


WAITING = {"with the desk's key too": {"text", "photo"}}
"""The only trace of a proposal that waits."""


@pytest.mark.parametrize("language", ["en", "ru"])
def test_a_diploma_goes_from_the_phone_to_the_certificate(
    family: Family, sit: Sit, language: Language
) -> None:
    phone, say, family.language = family.phone, family.say, language
    family.open()
    family.fill_in()
    family.check_page()
    photo = family.send()
    assert family.states == ["waiting"] and TITLE in phone.one(".proposals").text
    family.check_page()
    assert len(camera_photo()) > PHOTO_BYTES_MAX >= len(photo) and red_side(photo) == "top"
    assert not Image.open(io.BytesIO(photo)).getexif() and not found_in(photo, {"camera": CAMERA})
    assert b"ICC_PROFILE" not in photo
    assert traces(family.clerk, photo) == WAITING

    phones_tab = phone.driver.current_window_handle
    window = sit(family.clerk, language)
    window.unlock()
    window.go(lambda: window.open("inbox"))
    window.click(say("Show it"))
    assert NAME in window.browser.text
    window.browser.wait(lambda: window.browser.run("return document.querySelector('main img').naturalWidth"))
    window.browser.one("[name=seen]").click()
    window.click(say("Check it"))
    assert sha256(photo).hexdigest()[:8] not in window.browser.text
    window.click(say("Sign"))
    [award] = live_records(family.clerk, "contest_award")
    evidence = sha256(photo).hexdigest()
    assert award.fields == {"title": TITLE, "result": RESULT, "date": DAY, "evidence_hash": evidence}

    phone.driver.switch_to.window(phones_tab)
    family.open()
    assert family.states == ["recorded"]
    phone.press_row(TITLE, RESULT)
    assert not phone.texts("[type=file]") and evidence[:8] not in phone.text
    family.press("Share or print", "What do you want to show?")
    family.press("Make the link", "Your link is ready")
    with phone.speaking(language):
        assert checked(phone, phone.one(".address").text) == NAME
    assert not phone.texts("[type=file]"), "the family's own photo would fail a comparison"
    assert phone.texts(".verdict.good") and phone.overflow() == 0
    paper = printed(phone)
    assert len(paper.sheets) == 1 and all(map(paper.contains, (NAME, TITLE, RESULT)))


def test_a_declined_proposal_has_its_reason_and_is_sent_again_and_taken_back(family: Family) -> None:
    phone = family.phone
    family.open()
    family.fill_in()
    first = family.send()
    with unlocked_office(family.clerk.home) as office:
        office.get("inbox")
        office.follow("Show it")
        office.press("Decline", why="unreadable")
        family.open()
        assert family.states == ["declined"] and "The photo cannot be read" in phone.text
        assert traces(family.clerk, first) == {}

        phone.press_row(TITLE, TITLE)
        family.check_page()
        phone.press("Send it again", ADD)
        family.choose_photo(camera_photo())
        phone.press("Rotate")
        second = family.send()
        assert family.states == ["waiting"] and red_side(second) == "right"
        assert RESULT in office.get("inbox"), "the form has kept the fields"

        phone.press_row(TITLE, TITLE)
        phone.press("Take back the proposal", "Take this proposal back?")
        phone.press("Take back the proposal", "The proposal is deleted")
        phone.press("Back", NAME)
        assert family.states == [] and TITLE not in office.get("inbox")
    assert traces(family.clerk, second) == {}


def test_nothing_of_an_erased_diploma_is_left_anywhere(
    family: Family, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    phone, clerk = family.phone, family.clerk
    family.open()
    family.fill_in()
    photo = family.send()
    with unlocked_office(clerk.home) as office:
        office.get("inbox")
        office.follow("Show it")
        fill_in(office, {}, seen="1")
        office.press("Sign")
    recorded = {"with the node's keys": {"text"}, "with the workspace's key": {"text", "photo"}}
    assert traces(clerk, photo) == recorded, "the node has the record, and never the photo"

    family.open()
    begin(phone, "Erase", "What is to be erased?")
    phone.choose("Olympiad or contest")
    phone.press("Continue", "For which school year?")
    phone.choose("2025/2026")
    phone.press("Continue", "Erase these records?")
    phone.press("Erase", "The records are hidden")
    phone.press("Back", NAME)
    assert family.states == []
    clerk.type("outbox", "send")
    clock = MovedClock(monkeypatch, clerk.agency, nodes)
    for days in (8, 31):
        clock.later(days)
        clerk.type("outbox", "send")
    assert traces(clerk, photo) == {}
    family.open()
    assert TITLE not in phone.text and phone.complaints(but=["400", "401", "403"]) == []


def test_nobody_is_told_to_send_again_while_the_school_takes_no_proposals(family: Family) -> None:
    family.open()
    family.fill_in()
    family.send()
    with at_work(family.clerk) as session:
        set_desk(session, is_open=False)
    family.open()
    family.phone.press_row(TITLE, TITLE)
    assert "Not received" in family.phone.text and "send it again" not in family.phone.text.lower()


def test_a_proposal_that_waits_while_the_node_is_restored_is_paused(family: Family, nodes: Nodes) -> None:
    phone, clerk = family.phone, family.clerk
    family.open()
    family.fill_in()
    family.send()
    restore = back_up(clerk.agency, family.folder / "night")
    nodes.served[-1].stop()
    ask(*restore)
    at_rest([nodes.serve(clerk.agency)])
    family.open()
    assert "was restored" in phone.text and ADD not in phone.buttons
    for _ in range(2):
        with at_work(clerk) as session:
            catch_up(session, "desk")
    family.open()
    assert family.states == ["paused"]
    phone.press("See what is paused", "Paused until you confirm")
    phone.press("Confirm everything in this list", "The list is confirmed")
    family.open()
    assert family.states == ["waiting"]
    with unlocked_office(clerk.home) as office:
        assert office.get("inbox").count(TITLE) == 1


def test_the_form_names_what_is_wrong_and_follows_a_change_of_the_desk(family: Family) -> None:
    def refused_field() -> str:
        phone.press(SEND)
        phone.wait_idle()
        return str(phone.one("[aria-invalid]").get_attribute("name"))

    phone = family.phone
    family.open()
    phone.press(ADD, ADD)
    assert refused_field() == "photo" and not phone.texts("#kind [value=certificate]")
    family.choose_photo(b"%PDF-1.7")
    assert phone.texts(".error") and not phone.texts(".with-photo")
    phone.press("Cancel", NAME)
    family.fill_in("gto_badge")
    assert refused_field() == "category"
    phone.one("#kind [value=project]").click()
    for day in ("2999-01-01", ""):
        family.set_day(day)
        assert refused_field() == "date"
    family.set_day("2024-08-31")  # before the enrolment
    with at_work(colleague_of(family.clerk)) as session:
        set_desk(session, is_open=True)
    phone.press(SEND)
    phone.wait_error("Somebody else")
    family.send()
    assert family.states == ["waiting"]


def test_a_proposal_whose_answer_is_lost_is_not_sent_twice(family: Family) -> None:
    family.open()
    family.fill_in()
    family.phone.run(
        "const real = fetch;"
        "window.fetch = (...asked) => real(...asked).then(() => { window.fetch = real; throw new Error(); })"
    )
    family.send()
    assert family.states == ["waiting"]


def test_a_former_school_is_not_offered(family: Family) -> None:
    """The child has fled, so the school knows of no leaving. A diploma could name her new town."""
    family.open("~0f")
    assert "A former school" in family.phone.text and ADD not in family.phone.buttons


def test_without_a_desk_and_at_an_old_node_the_page_says_whom_to_ask(
    family_without_desk: Family, monkeypatch: pytest.MonkeyPatch
) -> None:
    family, advice = family_without_desk, "Take the diploma to the office of Oakfield Community School"
    family.open()
    assert ADD not in family.phone.buttons and advice in family.phone.text
    monkeypatch.setattr(Proposals, "view_for_slip", lambda *_: {})
    family.open()
    assert ADD not in family.phone.buttons and advice in family.phone.text
