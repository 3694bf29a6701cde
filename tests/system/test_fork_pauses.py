"""The repair of a fork pauses families exactly if another copy of the node may have taken something away."""

import shutil
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import pytest

from ledger import codec
from node.partners.segments import LAST_WORDS_FILE
from node.store import rollback_guard
from pledger.workspace.tasks.families.forms import family_of
from pledger.workspace.tasks.families.slips import cancel_slip
from tests.support.agencies import wait_for
from tests.support.clerks import at_work
from tests.support.family_slips import slips_of
from tests.support.operator_commands import accept, ask, files_in, say
from tests.support.partnered import PARTNERS, District, district, unreachable
from tests.support.two_copies import TwoCopies

__all__ = ["district"]

pytestmark = pytest.mark.slow
long = pytest.mark.long

ESSAY = ("append", "contest_award", "--pupil", "7a-01", "title=Essay", "date=2024-10-14")
NO_LAST_WORD = "has not told the partners that it has stopped"


@dataclass
class Story:
    """Two links of a family, of which nobody ends ``living``."""

    district: District
    copies: TwoCopies
    living: bytes
    doomed: bytes

    def end(self) -> None:
        self.district.end_link(self.doomed)

    def repair(self, *options: object) -> dict[str, Any]:
        """Repair, and start the node. The preview has to show the same, although it has no root key."""
        preview = ask("repair", "--dir", self.copies.directory, "--dry-run", *options)
        done = ask("repair", *self.district.here, "--yes", *options)
        assert preview["source"] == done["source"]
        assert preview["doubts"] == (done["doubts"] if done["source"] == "database" else None)
        self.district.serve("district")
        return done

    def links(self) -> tuple[str, str]:
        return self.district.open_link(self.living), self.district.open_link(self.doomed)


@pytest.fixture
def story(district: District) -> Story:
    living, doomed = district.new_link(), district.new_link()
    return Story(district, TwoCopies(district), living, doomed)


def test_a_clone_that_has_only_added_records_pauses_nothing(story: Story) -> None:
    district = story.district
    story.copies.fork(lambda: district.clerk.ask(*ESSAY), story.end)
    before = files_in(story.copies.directory)
    assert "nothing is paused" in say("repair", *district.here, "--dry-run")
    assert files_in(story.copies.directory) == before
    done = story.repair()
    assert (done["source"], done["is_paused"]) == ("database", False)
    assert story.links() == ("open", "ended")
    district.clerk.ask("outbox", "send")
    assert [fields["title"] for _, fields in district.records() if "title" in fields] == ["Essay"]


def test_a_decision_at_the_clone_comes_back_with_its_replica(story: Story) -> None:
    story.copies.fork(story.end)
    assert ask("repair", *story.district.here, "--dry-run")["is_paused"] is False
    done = story.repair()
    assert (done["source"], done["is_paused"]) == ("replica", False)
    assert story.links() == ("open", "ended")


@pytest.mark.parametrize("has_word", [True, pytest.param(False, marks=long)])
def test_the_node_obeys_a_draft_that_was_made_without_the_root_key(
    story: Story, tmp_path: Path, has_word: bool
) -> None:
    copies, district = story.copies, story.district
    copies.work_at_server()
    copies.work_at_clone()
    copies.discover(tells_clone=has_word)
    here, draft, entry = ("--dir", copies.directory), tmp_path / "era.draft", tmp_path / "era.entry"
    drafted = ask("repair", *here, "-o", draft)
    registrars = (word for key in drafted["registrars"] for word in ("--registrar", key))
    ask("agency", "sign", draft, "--root-key", district.root, *registrars, "-o", entry)
    assert drafted["is_paused"] is ask("agency", "post", entry, *here)["is_paused"] is not has_word
    district.serve("district")
    assert story.links() == (("open",) * 2 if has_word else ("paused",) * 2)


@pytest.mark.parametrize("option", [("--ignore-replicas",), pytest.param(("--replica", 1), marks=long)])
def test_if_both_copies_have_decided_the_operator_says_which_is_given_up(
    story: Story, option: tuple[object, ...]
) -> None:
    """Both count the same number of decisions."""
    story.copies.fork(story.end, lambda: story.district.end_link(story.living))
    for words in ("--dry-run", "--yes"):
        said = say("repair", *story.district.here, words, code=2)
        assert "each copy of the node has taken decisions" in said and " ".join(map(str, option)) in said
    assert ask("repair", *story.district.here, "--yes", *option)["is_paused"]
    story.district.serve("district")
    assert sorted(story.links()) == ["ended", "paused"]


@long
def test_a_longer_replica_does_not_take_the_servers_own_decision_away(story: Story) -> None:
    def decide_twice() -> None:
        story.end()
        story.district.new_link()

    story.copies.fork(decide_twice, lambda: story.district.end_link(story.living))
    before = files_in(story.copies.directory)
    assert "each copy of the node has taken decisions" in say("repair", *story.district.here, "--yes", code=2)
    assert files_in(story.copies.directory) == before


# Doubts. Each function forks the log, and returns the reason that the plan has to give, and further options.


def withdrawn(story: Story) -> tuple[str, ...]:
    """A withdrawal is an entry, and no decision."""
    clerk, mark = story.district.clerk, story.district.mark.hex()
    story.copies.fork(lambda: clerk.ask("withdraw", mark, "--reason", "decision_changed", "--yes"))
    return ("staff may have changed a slip or withdrawn a record",)


def new_slip(story: Story) -> tuple[str, ...]:
    story.copies.fork(lambda: slips_of(story.district.clerk, "7b-01"))
    return ("staff may have changed a slip or withdrawn a record",)


def pupil_left(story: Story) -> tuple[str, ...]:
    """A leaving hides the school's later results from the family."""
    leaving = ("append", "transfer", "--pupil", "7a-01", "exit_type=other", "date=today")
    story.copies.fork(lambda: story.district.clerk.ask(*leaving))
    return ("staff may have changed a slip or withdrawn a record",)


def rejected_entry(story: Story) -> tuple[str, ...]:
    """The server has taken a record by a key whose revocation at the clone is certified."""
    agency, clerk = story.district.agency, story.district.clerk
    story.copies.fork(lambda: accept(agency, agency.revoke(clerk.name)), lambda: clerk.ask(*ESSAY, code=None))
    return ("the new era rejects entries",)


def unsaved_at_clone(story: Story) -> tuple[str, ...]:
    """Only the clone's last word knows of the decision."""
    copies = story.copies
    copies.work_at_server()
    copies.work_at_clone()
    copies.stop(*PARTNERS)
    with copies.clone_in_place():
        story.district.nodes.serve(story.district.agency, is_vouched=True)
        story.end()
    for name in PARTNERS:
        story.district.nodes.serve(story.district.agencies[name])
    with unreachable(*PARTNERS):
        copies.discover()
    return ("another copy of the node has taken decisions",)


def unheard(story: Story) -> tuple[str, ...]:
    """The clone is destroyed before it learns of the fork."""
    story.copies.work_at_server()
    story.copies.work_at_clone()
    story.copies.discover(tells_clone=False)
    return (NO_LAST_WORD,)


def clone_put_back(story: Story) -> tuple[str, ...]:
    """A clone without replication says "done", and is then rolled back. Its last word would be innocent."""
    copies = story.copies
    copies.switch_replication_off()
    copies.work_at_server()
    copies.work_at_clone()
    snapshot = shutil.copytree(copies.clone, copies.clone.with_name("snapshot"))
    with copies.clone_in_place():
        story.district.serve("district")
        assert not story.district.end_link(story.doomed)
    shutil.rmtree(copies.clone)
    snapshot.rename(copies.clone)
    copies.discover()
    return (NO_LAST_WORD,)


def switched_on_when_stopped(story: Story) -> tuple[str, ...]:
    """The operator then switches that clone's replication on, so that it may tell the partners."""
    copies = story.copies
    settings = (copies.clone / "node.toml").read_text()
    clone_put_back(story)
    (copies.clone / "node.toml").write_text(settings)
    with copies.clone_in_place():
        copies.learn_of_fork()
    return (NO_LAST_WORD,)


def switched_on_afterwards(story: Story) -> tuple[str, ...]:
    copies = story.copies
    settings = (copies.clone / "node.toml").read_text()
    copies.switch_replication_off()
    copies.work_at_server()
    copies.work_at_clone()
    (copies.clone / "node.toml").write_text(settings)
    with copies.clone_in_place():
        story.district.serve("district")
        wait_for(story.district.is_replicated, "the partners")
    copies.discover()
    return ("has run without partners",)


def withdrawal_only_in_a_replica(story: Story) -> tuple[str, ...]:
    """The clone has a withdrawal confirmed, and is rolled back before anybody has fetched the entry."""
    copies, district = story.copies, story.district
    copies.work_at_server()
    copies.work_at_clone()
    snapshot = shutil.copytree(copies.clone, copies.clone.with_name("snapshot"))
    with copies.clone_in_place(), pytest.MonkeyPatch.context() as patch:
        district.serve("district")
        patch.setattr("node.logs.all_logs.AllLogs.append_leaves", lambda *_, **__: 0)
        district.clerk.ask("withdraw", district.mark.hex(), "--reason", "decision_changed", "--yes")
        copies.stop("district")
    shutil.rmtree(copies.clone)
    snapshot.rename(copies.clone)
    copies.discover()
    return ("has entries that are on no branch of the log",)


def forged_word(story: Story) -> tuple[str, ...]:
    """The partners show the clone's last word without its withdrawal."""
    withdrawn(story)
    for name in PARTNERS:
        words = [replace(word, last_ending=None) for word in story.copies.last_words(name)]
        (story.district.folder(name).path / LAST_WORDS_FILE).write_bytes(codec.dump(words))
    return (NO_LAST_WORD,)


def forgetful_partner(story: Story) -> tuple[str, ...]:
    story.copies.fork()
    for segment in story.district.segments("sport"):
        segment.unlink()
    return ("the partner sport does not have this replica",)


def server_without_guard(story: Story) -> tuple[str, ...]:
    """The server's own last word is at the partners, but its databases may have been replaced since."""
    story.copies.fork()
    (story.copies.directory / "data" / rollback_guard.FILE_NAME).unlink()
    return ("the databases are not as the node has left them",)


def stolen_keys(story: Story) -> tuple[str, ...]:
    """A thief can sign a last word."""
    story.copies.fork()
    return ("nothing shows that this database has all", "--reason", "key_stolen")


@pytest.mark.parametrize(
    "way",
    [
        withdrawn,
        clone_put_back,
        unheard,
        *(
            pytest.param(way, marks=long)
            for way in (
                new_slip,
                pupil_left,
                rejected_entry,
                unsaved_at_clone,
                switched_on_when_stopped,
                switched_on_afterwards,
                withdrawal_only_in_a_replica,
                forged_word,
                forgetful_partner,
                server_without_guard,
                stolen_keys,
            )
        ),
    ],
)
def test_in_any_doubt_the_repair_says_why_and_pauses(
    story: Story, way: Callable[[Story], tuple[str, ...]]
) -> None:
    reason, *options = way(story)
    done = story.repair(*options)
    assert done["is_paused"] and any(reason in doubt for doubt in done["doubts"]), done["doubts"]
    assert story.links() == ("paused", "paused")


@long
def test_a_fork_of_which_only_the_proof_is_known_is_a_doubt(
    story: Story, monkeypatch: pytest.MonkeyPatch
) -> None:
    copies, district = story.copies, story.district
    copies.work_at_server()
    copies.work_at_clone()
    monkeypatch.setattr("node.logs.fork_detection.Forks.store_branch", lambda *_: None)
    district.nodes.serve(district.agency)
    wait_for(lambda: any(log["fork"] for log in district.agency.status()["logs"]), "the proof of the fork")
    copies.stop("district")
    doubts = ask("repair", *district.here, "--dry-run", "--no-fetch")["doubts"]
    assert any(NO_LAST_WORD in doubt for doubt in doubts), doubts


@long
def test_a_copy_that_has_counted_alike_is_a_doubt_before_its_fork_is_known(story: Story) -> None:
    story.copies.work_at_server(lambda: story.district.end_link(story.living))
    story.copies.work_at_clone(story.end)
    doubts = ask("repair", *story.district.here, "--dry-run", "--reason", "key_lost")["doubts"]
    assert "the replica at sport has decisions that this database lacks" in doubts


def test_a_silent_partner_stops_the_repair_until_it_is_given_up(story: Story) -> None:
    story.copies.fork()
    story.copies.stop("sport")
    said = say("repair", *story.district.here, "--yes", code=2)
    assert "add: --without sport" in " ".join(said.split())
    done = ask("repair", *story.district.here, "--yes", "--without", "sport", "--no-fetch")
    assert done["doubts"] == ["the partner sport has not answered"]
    story.district.serve("sport", "district")
    assert story.links() == ("paused", "paused")


@long
def test_a_slip_that_was_ended_at_the_clone_stays_ended(story: Story) -> None:
    district = story.district

    def end_slip() -> None:
        with at_work(district.clerk) as session:
            pupil = session.known_pupil("7a-01")
            cancel_slip(session, pupil, family_of(session, pupil).slips[0], "court")

    story.copies.fork(end_slip)
    assert story.repair()["is_paused"] is False
    assert story.links() == ("ended", "ended")
