"""``pledger repair`` finds the source itself, announces the pause, and gives up nothing in silence."""

import shutil
from pathlib import Path

import pytest

from node.store.status_files import read_late_note
from tests.support.agencies import wait_for
from tests.support.office_client import unlocked_office
from tests.support.operator_commands import accept, ask, files_in, registrar, say
from tests.support.partnered import PARTNERS, District, district
from tests.support.remedies import ending, stop

__all__ = ["district"]

pytestmark = pytest.mark.slow
long = pytest.mark.long

ESSAY = ("append", "contest_award", "--pupil", "7a-01", "title=Essay", "date=2024-10-14")


def snapshot_of(district: District, folder: Path) -> Path:
    district.stop()
    image = shutil.copytree(district.agency.directory, folder / "image")
    district.serve("district")
    return image


def put_back(district: District, image: Path) -> None:
    district.lose()
    image.rename(district.agency.directory)


def findings(district: District) -> list[str]:
    return [found["state"] for found in ask("node", "doctor", *district.here[:2], code=None)["findings"]]


def change_keys(district: District, folder: Path) -> None:
    here, draft, entry = district.here[:2], folder / "card.draft", folder / "card.entry"
    district.stop()
    ask("agency", "card", "--rotate", "witness", "--rotate", "node", *here, "-o", draft)
    district.serve("district")
    ask("agency", "sign", draft, "--root-key", district.root, *registrar(), "-o", entry)
    ask("agency", "post", entry, *here)
    district.serve()


def repair_once(district: District, _: Path) -> None:
    assert ask("repair", "--reason", "wrong_hour", *district.here, "--yes")["is_paused"] is False
    district.serve()


@pytest.mark.parametrize("change", [change_keys, pytest.param(repair_once, marks=long)])
def test_a_snapshot_from_before_new_keys_is_no_theft_and_loses_nothing(
    district: District, tmp_path: Path, change
) -> None:
    living, ended = district.new_link(), district.new_link()
    image = snapshot_of(district, tmp_path)
    change(district, tmp_path)
    wait_for(lambda: not district.end_link(ended), "a confirmation")
    size = district.agency.status()["size"]
    put_back(district, image)
    district.nodes.serve(district.agency)
    wait_for(lambda: district.agency.status()["size"] >= size or change is repair_once, "the rest of the log")
    with ending("restore", district.agency) as remedy:
        assert findings(district) == ["restored"]
        said = say("node", "doctor", *district.here[:2], code=3)
        assert "stolen" not in said and "node restore" not in said
        assert "Nothing was changed" in say("repair", *district.here, "--yes", code=2)
        remedy.type("pledger repair", district.nodes, ROOT_KEY=district.root)
    district.serve()
    assert (district.open_link(living), district.open_link(ended)) == ("open", "ended")
    assert not {"foreign_card", "foreign_era"} & {*findings(district)}


def test_a_snapshot_that_lacks_only_a_decision_is_found_before_its_first_start(
    district: District, tmp_path: Path
) -> None:
    living, ended = district.new_link(), district.new_link()
    image = snapshot_of(district, tmp_path)
    district.end_link(ended)
    district.stop()
    assert "No repair is needed" in say("repair", *district.here)
    put_back(district, image)
    before = files_in(district.agency.directory)
    assert "add --root-key" in say("repair", *district.here[:2], "--dry-run")
    preview = ask("repair", *district.here, "--dry-run")
    assert files_in(district.agency.directory) == before
    done = ask("repair", *district.here, "--yes")
    assert {key: preview[key] for key in ("source", "made", "is_paused", "origin")}.items() <= done.items()
    assert (done["source"], done["is_paused"]) == ("replica", False)
    district.serve("district")
    assert (district.open_link(living), district.open_link(ended)) == ("open", "ended")


@long
def test_a_preview_opens_the_replica_beside_the_running_node(district: District, tmp_path: Path) -> None:
    link = district.new_link()
    image = snapshot_of(district, tmp_path)
    district.end_link(link)
    put_back(district, image)
    district.nodes.serve(district.agency)
    preview = ask("repair", *district.here, "--dry-run")
    assert (preview["source"], preview["is_paused"]) == ("replica", False)


def test_the_node_refuses_a_plan_whose_promise_no_longer_holds(district: District, tmp_path: Path) -> None:
    """A copy of the folder runs between the signature and the start."""
    directory = district.agency.directory
    living, ended = district.new_link(), district.new_link()
    district.stop()
    image = shutil.copytree(directory, tmp_path / "image")
    assert ask("repair", "--reason", "wrong_hour", *district.here, "--yes")["is_paused"] is False
    signed = directory.rename(tmp_path / "signed")
    image.rename(directory)
    district.serve("district")
    district.end_link(ended)
    put_back(district, signed)
    district.nodes.serve(district.agency)
    wait_for(lambda: "would pause families now" in (district.agency.status()["opening"] or ""), "a refusal")
    with ending("restore", district.agency) as remedy:
        remedy.type("pledger repair", district.nodes, ROOT_KEY=district.root)
    district.serve()
    assert (district.open_link(living), district.open_link(ended)) == ("open", "ended")


@long
def test_a_theft_on_a_snapshot_announces_its_pause(district: District, tmp_path: Path) -> None:
    link = district.new_link()
    image = snapshot_of(district, tmp_path)
    district.end_link(link)
    put_back(district, image)
    done = ask("repair", "--reason", "key_stolen", *district.here, "--yes")
    assert (done["source"], done["is_paused"]) == ("database", True)
    district.serve("district")
    assert district.open_link(link) == "paused" and "lost_decisions" not in findings(district)


def lose_with_sport_away(district: District) -> tuple[bytes, bytes]:
    """Only sport holds that the mother has ended a link. Return a living link, and that one."""
    living, ended = district.new_link(), district.new_link()
    district.run_as_process()
    stop(district.nodes, district.agencies["centre"])
    assert not district.end_link(ended)
    district.clerk.ask(*ESSAY)
    stop(district.nodes, district.agencies["sport"])
    district.kill()
    district.nodes.serve(district.agencies["centre"])
    repair = ("repair", "--from", district.agencies["centre"].invitation, *district.here, "--yes")
    assert "--without sport" in say(*repair, code=2) and not district.agency.directory.exists()
    assert ask(*repair, "--without", "sport")["is_paused"]
    district.nodes.serve(district.agency)
    wait_for(lambda: district.agency.status()["is_sequencing"], "the new era")
    district.nodes.serve(district.agencies["sport"])
    return living, ended


def test_a_partner_that_returns_with_decisions_is_a_finding_until_the_school_is_told(
    district: District,
) -> None:
    lose_with_sport_away(district)
    clerk = district.clerk
    with ending("lost_decisions", district.agency) as remedy:
        assert "Ask each family" not in clerk.type("outbox", "send").output
        assert "an earlier repair has given up" in say(
            "node", "restore", "--check", *district.here, code=None
        )
        assert ask("repair", *district.here, "--dry-run")["families"] == 1
        assert "lost_decisions" in findings(district)
        remedy.type("pledger repair", district.nodes, ROOT_KEY=district.root)
    told = " ".join(clerk.type("outbox", "send").output.split())
    assert "Ask each family" in told and told.count("pupils: Сказкина Алёна. ") == 1
    assert "Ask each family" not in clerk.type("outbox", "send").output
    with unlocked_office(clerk.home) as office:
        assert "The server has lost changes that it had confirmed" in office.get("classes")
    stop(district.nodes, district.agency)
    district.serve("district")
    assert "lost_decisions" not in findings(district)


@long
def test_the_next_restore_announces_the_pause_that_it_causes(district: District) -> None:
    """Its era closes the branch that sport has brought back."""
    lose_with_sport_away(district)
    district.serve()
    wait_for(
        lambda: district.clerk.ask("outbox", "send") and not district.mother.ask("see").get("waits"),
        "the school",
    )
    link = district.new_link()
    district.stop()
    is_paused = ask("node", "restore", *district.here, "--yes")["is_paused"]
    district.serve("district")
    assert district.open_link(link) == ("paused" if is_paused else "open")


@long
def test_the_operator_can_give_up_a_late_replica_that_does_not_open(district: District) -> None:
    lose_with_sport_away(district)
    wait_for(lambda: "lost_decisions" in findings(district), "the finding")
    stop(district.nodes, district.agencies["sport"])
    assert "--without sport" in say("repair", *district.here, "--yes", code=2)
    assert "any family may have to repeat" in say("repair", *district.here, "--yes", "--without", "sport")
    assert "lost_decisions" not in findings(district)


@long
def test_a_decision_that_no_plan_could_see_pauses_when_it_turns_up(
    district: District, tmp_path: Path
) -> None:
    """The lost machine runs once more after the node has asked the partners for the last time."""
    directory = district.agency.directory
    link = district.new_link()
    district.stop()
    lost = directory.rename(tmp_path / "lost")
    assert ask(*district.restore)["is_paused"] is False
    restored = directory.rename(tmp_path / "restored")
    lost.rename(directory)
    district.serve("district")
    assert not district.end_link(link)
    district.lose()
    restored.rename(directory)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("node.partners.rollbacks.RollbackWatch.shows_more", lambda *_: False)
        district.serve("district")
        wait_for(lambda: read_late_note(directory / "data").found, "the finding")
    assert district.open_link(link) == "paused"


@long
def test_partners_that_lose_power_in_turn_cause_no_pause(
    district: District, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Neither notes its stop, so each break begins at the last of its regular notes."""
    monkeypatch.setattr("node.service.replication.EXPIRY_TICK_S", 0.2)
    for name in PARTNERS:
        stop(district.nodes, district.agencies[name])
        district.serve(name)
    link = district.new_link()
    district.lose()
    for name in PARTNERS:
        note = district.folder(name).path / "breaks.note"
        for _ in range(2):  # the first may have been under way
            written = note.read_bytes()
            wait_for(lambda note=note, written=written: note.read_bytes() != written, "a note")
        written = note.read_bytes()
        stop(district.nodes, district.agencies[name])
        note.write_bytes(written)
        district.nodes.serve(district.agencies[name])
    assert ask(*district.restore)["is_paused"] is False
    district.serve("district")
    assert district.open_link(link) == "open"


def test_a_lost_folder_gets_the_address_that_its_card_and_its_replica_agree_on(district: District) -> None:
    directory = district.agency.directory
    url = district.agency.url.replace("127.0.0.1", "localhost")
    ask("agency", "card", "--url", url, *district.here)
    district.serve()
    accept(district.agency, district.agency.grant("after the move"))
    district.lose()
    say("repair", *district.restore[2:])
    assert f'url = "{url}"' in (directory / "node.toml").read_text()
