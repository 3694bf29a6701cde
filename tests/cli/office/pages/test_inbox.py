"""A clerk records or declines what families propose, and the photo stays with its record."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from ledger.errors import StoreError
from ledger.origin import Place
from ledger.records.record import Record
from node.records.actions import ACTIONS
from node.records.family.proposals import Proposals
from node.records.store.losses import Loss
from pledger.protocol.proposal import Content, seal_content
from pledger.workspace.catch_up import catch_up
from pledger.workspace.families import proposals
from pledger.workspace.store import scans
from pledger.workspace.store.download_notes import read_downloads
from pledger.workspace.store.outbox import Outbox
from pledger.workspace.sync.desk import DESK, set_desk
from pledger.workspace.sync.desk import Desk as DeskState
from tests.support.agencies import Nodes
from tests.support.clerks import Clerk, clerk_of, colleague_of, grant, live_records, stopped_node
from tests.support.family_slips import HeldSlip, slips_of
from tests.support.moved_clock import MovedClock
from tests.support.office_client import OfficeClient, unlocked_office
from tests.support.office_pages import AWARD, fill_in, new_record, open_pupil, press_record, say_what_is_wrong
from tests.support.proposals import CHESS, jpeg, propose_with
from tests.support.pupil_changes import at_work

pytestmark = pytest.mark.slow

ALENA, TIKHON = "Сказкина Алёна", "Небывалов Тихон"
PHOTO = jpeg(b"a diploma with a name on it")


@dataclass
class Desk:
    """A clerk who receives proposals, her open office, and the opened slips of two families."""

    clerk: Clerk
    office: OfficeClient
    mother: HeldSlip
    other: HeldSlip

    def show_first(self) -> str:
        self.office.get("inbox")
        return self.office.follow("Show it")

    def check_first(self, **changes: str) -> str:
        self.show_first()
        return fill_in(self.office, changes, seen="1")

    def record(self) -> Record:
        """Let the mother propose, and the clerk sign."""
        propose_with(self.mother, photo=PHOTO)
        self.check_first()
        self.office.press("Sign")
        [award] = self.awards
        return award

    @property
    def awards(self) -> list[Record]:
        return live_records(self.clerk, "contest_award")


@pytest.fixture
def desk(clerk: Clerk) -> Iterator[Desk]:
    mother, other = (slip.open() for slip in slips_of(clerk, "7a-01", "7a-02"))
    with at_work(clerk) as session:
        set_desk(session, is_open=True)
    with unlocked_office(clerk.home) as office:
        yield Desk(clerk, office, mother, other)


def states(slip: HeldSlip) -> list[tuple[str, str]]:
    return [(sent["state"], sent["reason"]) for sent in slip.ask("see")["proposals"]]


def scans_at(clerk: Clerk) -> list[bytes]:
    return list(Outbox(clerk.store).scans.all())


def picture_on(office: OfficeClient) -> bytes:
    """Fetch the large picture of the open page."""
    [path] = re.findall(r'<img class="evidence" src="/[^/]+/([^"]+)"', office.html)
    office.saved = b""
    office.get(path)
    return office.saved


def test_a_school_switches_proposals_on_and_off_in_its_settings(clerk: Clerk) -> None:
    slip, switch_on = slips_of(clerk, "7a-01")[0].open(), "Receive proposals on this computer"
    with unlocked_office(clerk.home) as office:
        assert "Inbox" not in office.get("settings")
        office.follow("Proposals from families")
        office.press(switch_on)  # without the tick for the new notice
        assert slip.ask("see")["proposing"]["limit"] == "no_desk"
        office.get("settings/proposals")
        office.press(switch_on, has_notice="1")
        propose_with(slip)
        with at_work(clerk) as session:
            catch_up(session, "desk")
        assert "Inbox (1)" in office.get("classes")
        with unlocked_office(colleague_of(clerk).home) as second:
            assert "Pending proposals: 1." in second.get("settings/proposals")
            assert "Show it" not in second.get("inbox")
            second.get("settings/proposals")
            second.press("Switch proposals off")
        assert "Inbox (" not in office.get("inbox") and states(slip) == [("lost", "desk")]


def test_a_node_cannot_make_an_office_show_photos_that_nobody_asked_for(desk: Desk) -> None:
    propose_with(desk.mother, photo=PHOTO)
    DESK.write(desk.clerk.store, DeskState())  # as if she had never been asked
    assert "Show it" not in desk.office.get("inbox")
    assert "nobody has switched them on here" in desk.office.get("settings/proposals")
    desk.office.press("Receive proposals on this computer", has_notice="1")
    assert "Show it" in desk.office.get("inbox")


def test_an_old_tab_shows_no_photo_of_a_proposal_that_was_answered(desk: Desk) -> None:
    propose_with(desk.mother, photo=PHOTO)
    desk.show_first()
    old_tab = desk.office.html
    assert picture_on(desk.office) == PHOTO
    desk.check_first()
    desk.office.press("Sign")
    desk.office.html = old_tab
    assert picture_on(desk.office) == b"" and desk.office.status == 409


def test_an_old_node_and_a_missing_right_are_named(
    clerk: Clerk, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    grant(clerk.agency, "head", role="deputy_head")
    head = clerk_of(clerk.agency, tmp_path / "head", "head")
    with unlocked_office(head.home) as office:
        assert "You do not have these rights" in office.get("settings/proposals")
    monkeypatch.delitem(ACTIONS, "proposals")
    with unlocked_office(clerk.home) as office:
        assert "too old to support proposals" in office.get("settings/proposals")


def test_the_clerk_edits_ticks_and_signs_and_the_family_sees_the_record(desk: Desk) -> None:
    office = desk.office
    new_record(office, ALENA, "contest_award")
    fill_in(office, AWARD | {"title": "County Chess Championships"})
    office.press("Sign")
    propose_with(desk.mother, photo=PHOTO)
    assert "County Chess Championships" in desk.show_first() and picture_on(office) == PHOTO
    office.press("Check it")
    assert "Sign" not in office.buttons and scans_at(desk.clerk) == []
    fill_in(office, {"date": "2099-01-01"}, seen="1")
    assert "Sign" not in office.buttons
    fill_in(office, {"date": CHESS["date"], "result": "Second place"}, kind="sport_award")
    assert "Sign" in office.buttons and states(desk.mother) == [("waiting", "")]
    assert "There are no pending proposals" in office.press("Sign")
    [award] = live_records(desk.clerk, "sport_award")
    assert award.fields == {**CHESS, "result": "Second place", "evidence_hash": scans.scan_hash(PHOTO)}
    assert (award.pseudonym, award.source) == (desk.clerk.register().pupils["7a-01"].pseudonym, "family")
    assert [sent["record"] for sent in desk.mother.ask("see")["proposals"]] == [award.hash]


def test_the_clerk_declines_mutes_and_takes_a_slip_again(desk: Desk) -> None:
    """What cannot be opened, or is no small JPEG, is never served and can only be declined."""
    seen = desk.mother.ask("see")
    desk.mother.ask("propose", {"desk": seen["proposing"]["desk"], "note": bytes(1024), "sealed": b"?"})
    propose_with(desk.mother, photo=b"<script>")
    propose_with(desk.mother, kind="certificate")
    propose_with(desk.mother, fields={"title": "<b>", "date": "never", "level": "?"})
    for _ in range(3):
        desk.show_first()
        assert "Check it" not in desk.office.buttons and "<img" not in desk.office.html
        desk.office.press("Decline", why="unreadable")
    assert "&lt;b&gt;" in desk.office.html and "Check it" in desk.show_first()
    assert ALENA in desk.office.press("Mute this slip")
    assert states(desk.mother) == [("declined", "muted"), *[("declined", "unreadable")] * 3]
    desk.office.press("Accept proposals again")
    assert desk.mother.ask("see")["proposing"]["limit"] == "" and scans_at(desk.clerk) == []


def lie_about_proposals(patch: pytest.MonkeyPatch, **changes: Any) -> None:
    fetch = Proposals.fetch
    patch.setattr(Proposals, "fetch", lambda *asked: (fetch(*asked) or {}) | changes)


@pytest.mark.parametrize("swapped", ["pupil", "photo"])
def test_a_node_cannot_swap_pupil_or_photo_after_the_clerk_has_looked(
    desk: Desk, monkeypatch: pytest.MonkeyPatch, swapped: str
) -> None:
    propose_with(desk.mother, photo=PHOTO)
    desk.show_first()
    seen, tikhon = desk.mother.ask("see"), desk.clerk.register().pupils["7a-02"].pseudonym
    content = Content(seen["key"]["slip"], "contest_award", dict(CHESS), jpeg(b"another"))
    lies = {
        "pupil": {"pseudonym": tikhon},
        "photo": {"sealed": seal_content(content, seen["proposing"]["desk"])},
    }
    lie_about_proposals(monkeypatch, **lies[swapped])
    assert ALENA in fill_in(desk.office, {}, seen="1") and picture_on(desk.office) == PHOTO
    assert "Tell your agency" in desk.office.press("Sign")
    assert desk.awards == [] and scans_at(desk.clerk) == []


def test_a_proposal_is_not_recorded_for_another_family_s_child(
    desk: Desk, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A parent names another slip; then the node names another pupil for a true proposal."""
    propose_with(desk.mother, slip=desk.other.ask("see")["key"]["slip"])
    propose_with(desk.other, slip="ab" * 32)
    for name in (ALENA, TIKHON):
        assert name in desk.show_first() and "Check it" not in desk.office.buttons
        desk.office.press("Decline", why="mismatch")
    propose_with(desk.mother)
    lie_about_proposals(monkeypatch, pseudonym=desk.clerk.register().pupils["7a-02"].pseudonym)
    assert TIKHON in desk.show_first() and "Check it" not in desk.office.buttons


def test_one_photo_is_not_recorded_for_two_children(desk: Desk) -> None:
    """The second is checked before the first is signed. Another photo of the diploma gets a warning."""
    propose_with(desk.other, photo=PHOTO)
    desk.check_first()
    checked = desk.office.html, desk.office.url
    propose_with(desk.mother, photo=PHOTO)
    desk.office.get("inbox")
    desk.office.get(re.findall(r'(inbox/\w+)"', desk.office.html)[-1])
    fill_in(desk.office, {}, seen="1")
    desk.office.press("Sign")
    desk.office.html, desk.office.url = checked
    assert "another pupil" in desk.office.press("Sign") and len(desk.awards) == 1
    assert "another pupil" in desk.show_first() and "Check it" not in desk.office.buttons
    desk.office.press("Decline", why="mismatch")
    propose_with(desk.other, photo=jpeg(b"the same diploma again"))
    assert f"recorded for {ALENA}" in desk.show_first()


def test_a_proposal_that_is_taken_back_is_never_reported_as_answered(
    desk: Desk, monkeypatch: pytest.MonkeyPatch
) -> None:
    sent = propose_with(desk.mother)
    desk.check_first()
    desk.mother.ask("take_back", {"proposal": sent})
    assert "no longer pending" in desk.office.press("Sign") and desk.awards == []
    sent, answer = propose_with(desk.mother), proposals._answer

    def take_back_first(*arguments: Any, **named: Any) -> bool:
        desk.mother.ask("take_back", {"proposal": sent})
        return answer(*arguments, **named)

    monkeypatch.setattr(proposals, "_answer", take_back_first)
    desk.check_first()
    text = desk.office.press("Sign")
    assert (
        "withdrawn its proposal" in text
        and "The family will see the achievement" not in text
        and len(desk.awards) == 1
    )


def crash(*_: object, **__: object) -> None:
    raise StoreError("the power fails")


@pytest.mark.parametrize("before", ["sending", "answer"])
def test_a_crash_after_signing_leads_to_no_second_record(desk: Desk, before: str) -> None:
    """The clerk has changed the title, so the node would take the proposal's own title as a new record."""
    propose_with(desk.mother, photo=PHOTO)
    desk.check_first()
    other_tab = desk.office.html, desk.office.url
    desk.check_first(title="Chess")
    with pytest.MonkeyPatch.context() as patch:
        if before == "answer":
            patch.setattr(proposals, "_answer", crash)
        else:
            patch.setattr("pledger.workspace.catch_up._send_waiting", crash)
        desk.office.press("Sign")
    assert states(desk.mother) == [("waiting", "")] and scans_at(desk.clerk) == [PHOTO]
    desk.office.html, desk.office.url = other_tab
    desk.office.press("Sign")
    desk.show_first()
    assert "Check it" not in desk.office.buttons
    desk.office.press("Tell the family that it has been recorded")
    assert states(desk.mother) == [("recorded", "")] and len(desk.awards) == 1


def test_the_desk_opens_again_after_the_node_is_restored(desk: Desk, nodes: Nodes) -> None:
    propose_with(desk.mother)
    with stopped_node(desk.clerk.agency, nodes) as node:
        place = Place(1, node.own.sequencer.state.size)
        node.stores.losses.note(Loss(id=bytes(32), reason="restore", day=0, since=0, place=place))
    nodes.serve(desk.clerk.agency)
    for _ in range(2):
        with at_work(desk.clerk) as session:
            catch_up(session, "desk")
    assert DESK.read(desk.clerk.store).state == "own" and states(desk.mother) == [("paused", "")]
    propose_with(desk.mother)


def test_the_photo_follows_a_correction_and_is_hidden_and_destroyed_with_its_record(
    desk: Desk, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    office, clerk = desk.office, desk.clerk
    desk.record()
    open_pupil(office, ALENA)
    say_what_is_wrong(office, CHESS["title"], "fields")
    fill_in(office, {"result": "1st place"})
    office.press("Sign")
    assert '<img class="thumbnail' in office.html
    press_record(office, CHESS["title"])
    assert picture_on(office) == PHOTO and PHOTO not in clerk.workspace.database_path.read_bytes()
    assert scans_at(colleague_of(clerk)) == []
    desk.mother.ask("erase", {"kinds": ["contest_award"], "period": ""})
    clerk.type("outbox", "send")
    assert picture_on(office) == b"" and office.status == 404 and scans_at(clerk) == [PHOTO]
    clock = MovedClock(monkeypatch, clerk.agency, nodes)
    for days in (8, 31):
        clock.later(days)
        clerk.type("outbox", "send")
    assert desk.awards == [] and scans_at(clerk) == []


def new_key(clerk: Clerk, home: Path) -> Clerk:
    grant(clerk.agency, "successor")
    return clerk_of(clerk.agency, home, "successor")


def new_computer(clerk: Clerk, home: Path) -> Clerk:
    return Clerk(clerk.agency, clerk.name, home)


@pytest.mark.parametrize("elsewhere", [new_key, new_computer])
def test_the_photo_comes_back_from_a_backup(
    desk: Desk, tmp_path: Path, elsewhere: Callable[[Clerk, Path], Clerk]
) -> None:
    desk.record()
    (stick := tmp_path / "stick").mkdir()
    desk.clerk.type("workspace", "backup", stick)
    restored = elsewhere(desk.clerk, tmp_path / "restored")
    restored.type("workspace", "restore", stick)
    assert scans_at(restored) == [PHOTO]


def test_a_scan_that_the_office_adds_is_kept_unless_it_is_too_large_or_of_a_certificate(
    clerk: Clerk, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(scans, "BYTES_MAX", 1000)
    pdf, typed = b"%PDF-1.7 a diploma", {f"field-{name}": text for name, text in AWARD.items()}
    with unlocked_office(clerk.home) as office:
        for kind, data in (("certificate", PHOTO), ("project", os.urandom(1001)), ("contest_award", pdf)):
            new_record(office, ALENA, kind)
            chosen = {"field-evidence_hash": ("scan", data)}
            text = office.press("Check it", chosen, **typed, **{"field-document_no": "A-1"})
            assert ("only its checksum" in text) == (kind == "project")
            office.press("Change something")
            office.press("Check it", **({"field-title": "Scanned"} if data == pdf else {}))
            office.press("Sign")
        press_record(office, "Scanned")
        office.press("Download the attached file")
        assert [office.saved] == scans_at(clerk) == [pdf] and len(read_downloads(clerk.store)) == 1
