"""A card or an era that this folder did not make may be a thief's. The drill plays the whole remedy."""

import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from node.directory.config import load_config
from node.directory.own_cards import CARDS_DIRECTORY
from tests.support.agencies import Agency, Nodes, wait_for
from tests.support.memory_ledger import key
from tests.support.operator_commands import ask, back_up, founded, public, say, write_secret
from tests.support.ports import free_ports
from tests.support.remedies import ending, stop
from tests.support.rest import at_rest

pytestmark = pytest.mark.slow


def findings(agency: Agency) -> dict[str, str]:
    found = ask("node", "doctor", "--dir", agency.directory, code=None)["findings"]
    return {finding["state"]: f"{finding['text']} {finding['do']}" for finding in found}


def add_registrar(directory: Path, name: str) -> None:
    here = ("--dir", directory, "--root-key", directory / "keys" / "root.key")
    say("agency", "card", "--add-registrar", key(name).public_key.hex(), *here)


def contents(directory: Path) -> dict[Path, bytes]:
    """Return all files but SQLite's side files, which even a reader creates."""
    paths = (path for path in directory.rglob("*") if path.is_file() and not path.match("*.db-???"))
    return {path: path.read_bytes() for path in paths}


def test_a_posted_card_is_reported_until_a_person_confirms_it(tmp_path: Path, nodes: Nodes) -> None:
    """Neither a later card, nor a restart, nor a restore hides it."""
    district = founded(tmp_path)["district"]
    nodes.serve(district).stop()
    elsewhere = shutil.copytree(district.directory, tmp_path / "elsewhere")
    nodes.serve(district)
    add_registrar(elsewhere, "thief")
    add_registrar(district.directory, "deputy")
    stop(nodes, district)
    assert "this folder did not make" in say(*back_up(district, tmp_path / "night"))
    nodes.serve(district)
    at_rest(nodes)
    with ending("foreign_card", district) as remedy:
        assert "stolen" in remedy.text and "number 2, at district/1/1" in remedy.text
        assert key("thief").public_key.hex() in remedy.text
        remedy.quote("--last-era district=2 ")
        remedy.type("pledger agency confirm")


def test_own_cards_raise_no_alarm_after_an_upgrade_or_a_restore(tmp_path: Path, nodes: Nodes) -> None:
    district = founded(tmp_path)["district"]
    nodes.serve(district)
    add_registrar(district.directory, "first")
    stop(nodes, district)
    shutil.rmtree(district.directory / CARDS_DIRECTORY)  # 0.4.0 has no such list
    assert "foreign_card" not in findings(district)
    nodes.serve(district)
    add_registrar(district.directory, "second")
    restore = back_up(district, tmp_path / "night")
    stop(nodes, district)
    shutil.rmtree(district.directory)
    say(*restore)
    nodes.serve(district)
    at_rest(nodes)
    assert not findings(district)


class Theft:
    """Three agencies. A thief runs era 2 of the district at his address, and the owner has stopped."""

    def __init__(self, base: Path, nodes: Nodes) -> None:
        self.base = base
        self.agencies = founded(base, ("centre", "district", "sport"))
        self.owner = self.agencies["district"]
        for agency in self.agencies.values():
            nodes.serve(agency)
        at_rest(nodes)
        self.restore = back_up(self.owner, base / "night")
        stop(nodes, self.owner)  # or the others would ask only the address in their settings
        self.root = ("--root-key", base / "night.root")
        self.source = (
            "--from",
            self.agencies["sport"].url,
            "--ledger",
            self.owner.world.ledger_id.hex(),
            "--new-keys",
        )
        self.thief = replace(self.owner, directory=base / "thief", port=free_ports(1)[0])
        his = ("--dir", self.thief.directory, "--url", self.thief.url, *self.root)
        say("node", "restore", *his, *self.source, "--ignore-other-copy", "--yes")
        nodes.serve(self.thief)
        wait_for(lambda: self.thief.status()["is_sequencing"], "the thief's era")
        say("agency", "card", *his)
        at_rest(nodes)
        nodes.serve(self.owner)
        wait_for(lambda: self.thief.url in findings(self.owner).get("foreign_era", ""), "the thief's address")
        stop(nodes, self.owner)

    def vote(self) -> tuple[str, Path]:
        """Replace the root key; return the option that names the new key."""
        write_secret(self.base / "new.key", "new root", "root")
        new = public("district", self.base, url=self.owner.url, root="new root")
        draft = self.base / "roster.json"
        sport = self.agencies["sport"]
        say(
            "roster",
            "draft",
            "--next",
            new,
            "--last-era",
            "district=1",
            "--dir",
            sport.directory,
            "-o",
            draft,
        )
        votes = {name: self.base / f"{name}.sig" for name in ("centre", "sport")}
        for name, vote in votes.items():
            say(
                "agency",
                "sign",
                "--yes",
                draft,
                "--cut-off",
                "--dir",
                self.agencies[name].directory,
                "-o",
                vote,
            )
        say("agency", "post", draft, *votes.values(), "--dir", sport.directory)
        wait_for((self.agencies["centre"].directory / "roster" / "2.json").exists, "the roster to spread")
        return "--root-key", self.base / "new.key"


@pytest.fixture
def theft(tmp_path: Path, nodes: Nodes) -> Theft:
    return Theft(tmp_path, nodes)


def test_a_restarted_node_stays_read_only_and_gets_the_new_roster(theft: Theft, nodes: Nodes) -> None:
    assert "a later era of this log exists" in nodes.serve(theft.owner).status()["waiting"]
    with ending("foreign_era", theft.owner) as remedy:
        assert "stolen" in remedy.text and "elsewhere" in remedy.text
        remedy.quote("--last-era district=1 ")
        new_root = theft.vote()
    with ending("repair", theft.owner) as remedy:
        assert "the roster names a new root key" in remedy.text
        remedy.quote("pledger repair")
        assert ask("repair", "--dir", theft.owner.directory, *new_root, "--yes")["is_open"]


@pytest.mark.parametrize(
    "left",
    [
        "folder",
        pytest.param("backup", marks=pytest.mark.long),
        pytest.param("nothing", marks=pytest.mark.long),
    ],
)
def test_a_node_that_was_down_during_the_vote_comes_back(theft: Theft, nodes: Nodes, left: str) -> None:
    new_root = theft.vote()
    if left != "folder":
        shutil.rmtree(theft.owner.directory)
    words = {"folder": ("repair",), "backup": theft.restore, "nothing": ("node", "restore", *theft.source)}
    say(*words[left], "--dir", theft.owner.directory, *new_root, "--yes")
    nodes.serve(theft.owner)
    wait_for(lambda: theft.owner.status()["era"] == 3, "the new era")
    assert theft.owner.config().url == theft.owner.url
    assert not {"foreign_era", "foreign_card", "address"} & findings(theft.owner).keys()


def test_a_refused_restore_changes_no_file(theft: Theft, nodes: Nodes) -> None:
    """The thief's node shows only once the log is downloaded. Later, the other agencies are silent."""
    before = contents(theft.owner.directory)
    new_keys = ("node", "restore", "--new-keys", *theft.root, "--yes", "--dir")
    assert "another copy" in say(*theft.restore, code=2)
    for node in list(nodes):
        node.stop()
    for words in (theft.restore, (*new_keys, theft.owner.directory)):
        said = say(*words, code=3)
        assert "too few agencies" in said and ".restore" not in said
    assert contents(theft.owner.directory) == before


def test_a_rebuilt_node_takes_no_new_address_from_a_card(theft: Theft, nodes: Nodes) -> None:
    stop(nodes, theft.thief)
    rebuilt = theft.base / "rebuilt"
    words = ("node", "restore", "--dir", rebuilt, *theft.source, *theft.root)
    assert "--url" in say(*words, "--yes", code=2)
    assert "--url" in say(*words, "--yes", "--url", "nonsense", code=2)
    assert "--yes" in say(*words, "--url", theft.owner.url, code=2)
    assert not rebuilt.exists()
    say(*words, "--url", theft.owner.url, "--yes")
    assert load_config(rebuilt).url == theft.owner.url


def test_a_rebuilt_node_keeps_settings_that_were_written_by_hand(theft: Theft, nodes: Nodes) -> None:
    """That is the advice if the other agencies have moved."""
    stop(nodes, theft.thief)
    settings = theft.base / "rebuilt" / "node.toml"
    settings.parent.mkdir()
    written = (theft.owner.directory / "node.toml").read_text()
    settings.write_text(written)
    assert ask("node", "restore", "--dir", settings.parent, *theft.source, *theft.root, "--yes")["origin"]
    assert settings.read_text() == written


def test_a_refused_restore_keeps_the_old_keys(tmp_path: Path, nodes: Nodes) -> None:
    """An only agency has lost its log, which shows only after the new keys are made."""
    district = founded(tmp_path)["district"]
    nodes.serve(district).stop()
    (district.directory / "data" / "log.db").unlink()
    before = contents(district.directory)
    root = ("--root-key", district.directory / "keys" / "root.key")
    assert "run pledger node doctor" in say(
        "node", "restore", "--dir", district.directory, *root, "--new-keys", "--yes", code=3
    )
    assert contents(district.directory) == before
