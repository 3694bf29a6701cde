"""No limit that an honest agency can reach is reached in silence. Most tests lower the limit."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from ledger.entry import public_hash
from ledger.governance.public_records import KEYS_MAX, URLS_MAX, Card, card_in, format_governance
from node.directory.opening_file import load_opening
from pledger.protocol.submission import Submission
from tests.support import forking_nodes
from tests.support.agencies import Agency, Nodes, wait_for
from tests.support.memory_ledger import key
from tests.support.operator_commands import (
    accept,
    ask,
    back_up,
    files_in,
    founded,
    grant_by_command,
    public,
    registrar,
    say,
    write_secret,
)
from tests.support.rest import at_rest, wait_published
from tests.support.virtual_network import net_of

pytestmark = pytest.mark.slow

HERE = ("--dir", "district")
ROOT_KEY = ("--root-key", "district/keys/root.key")
REPAIR = ("repair", *HERE, "--reason", "key_lost", "--yes")
ERAS_MAX = "node.logs.log_copy.ERAS_MAX"


@pytest.fixture(autouse=True)
def _in_tmp_path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def district(tmp_path: Path) -> Agency:
    return founded(tmp_path)["district"]


def warnings() -> str:
    return "\n".join(ask("node", "doctor", *HERE, code=None)["warnings"])


def refused(*words: object, code: int = 2) -> str:
    """Run a command that must fail and change no file; return what it printed."""
    before = files_in(Path())
    said = say(*words, code=code)
    assert files_in(Path()) == before
    return said


def registrars(count: int) -> list[str]:
    return [f"--add-registrar={key(f'deputy {number}').public_key.hex()}" for number in range(count)]


def addresses(count: int, length: int = 1) -> list[str]:
    host = ("a" * 49 + ".") * (length // 50) + "a" * (length % 50)  # a part of a name has 63 letters at most
    return [f"--url=http://{host}{number}.invalid" for number in range(count)]


def test_an_era_that_nobody_would_copy_is_refused_until_a_vote_makes_room(
    tmp_path: Path, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(ERAS_MAX, 3)
    monkeypatch.setattr("node.witness.pinning.BURST", 20)  # or the partners pause after four cards
    made = founded(tmp_path, ("centre", "district", "sport"))
    for agency in made.values():
        nodes.serve(agency)
    for _ in range(2):
        at_rest(nodes)
        assert "eras" not in warnings()
        say(*REPAIR)
    at_rest(nodes)
    assert "3 of its 3 eras" in warnings()
    assert "A new root key makes room" in say(*REPAIR, code=4)

    write_secret(Path("new.key"), "new root", "root")
    say(
        "roster",
        "draft",
        "--next",
        public("district", tmp_path, root="new root"),
        "--dir",
        "centre",
        "-o",
        "draft",
    )
    for voter in ("centre", "sport"):
        say("agency", "sign", "--yes", "draft", "--dir", voter, "-o", f"{voter}.sig")
    say("agency", "post", "draft", "centre.sig", "sport.sig", "--dir", "centre")
    wait_for(Path("district/roster/2.json").exists)
    say("repair", *HERE, "--root-key", "new.key", "--yes")
    assert "eras" not in warnings()
    for _ in range(2):
        at_rest(nodes)
        say(*REPAIR, "--root-key", "new.key")
    at_rest(nodes)
    report = ask("verify", made["sport"].url, "--ledger", made["sport"].world.ledger_id.hex())
    assert report["verdict"] == "verified"
    assert made["district"].status()["era"] == 6
    assert "era 7 cannot be opened" in say(*REPAIR, "--root-key", "new.key", code=4)


def test_no_command_changes_a_file_for_an_era_too_many(
    district: Agency, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    running = nodes.serve(district)
    say(*REPAIR)
    restore = back_up(district, Path("disk").resolve())
    running.stop()
    say(*REPAIR, "-o", "draft")
    say("agency", "sign", "draft", *HERE, *registrar(), "-o", "signed")
    monkeypatch.setattr(ERAS_MAX, 2)
    for words in (
        (*REPAIR, "--dry-run"),
        (*REPAIR, "--rotate", "node", "-o", "another draft"),
        ("repair", *HERE, "--reason", "key_stolen", "--yes"),
        ("agency", "post", "signed", *HERE),
        ("node", "restore", *HERE, *ROOT_KEY, "--new-keys", "--yes"),
        restore,
    ):
        assert "A new root key makes room" in refused(*words, code=4), words


@pytest.mark.parametrize(
    ("options", "advice"),
    [
        (registrars(KEYS_MAX), "remove one with --drop-registrar"),
        (addresses(URLS_MAX + 1), "give --url fewer times"),
        (addresses(URLS_MAX, 160), "shorten the card"),
    ],
)
def test_no_key_is_stored_for_an_overfull_card(district: Agency, options: list[str], advice: str) -> None:
    assert advice in refused(
        "agency", "card", "--dir", district.directory, "--rotate", "node", *options, "-o", "draft"
    )


def test_a_card_that_a_repair_would_overfill_can_be_shortened(district: Agency, nodes: Nodes) -> None:
    running = nodes.serve(district)
    card = ("agency", "card", *HERE, *ROOT_KEY, "--url", district.url, "--untried")
    say(*card, *registrars(KEYS_MAX - 1), *addresses(4, 130))
    running.stop()
    theft = ("repair", *HERE, "--reason", "key_stolen", "--yes")
    assert "shorten the card" in refused(*theft)
    nodes.serve(district)
    say(*card)
    assert "The log is repaired" in say(*theft)


def test_a_card_says_that_it_leaves_out_old_system_keys(
    district: Agency, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("cli.commands.agency.signed_records.KEYS_MAX", 3)
    nodes.serve(district)
    assert "system keys left out" not in say(*REPAIR, "--rotate", "system")
    assert "system keys left out" in say("agency", "card", *HERE, "--rotate", "system", "-o", "draft")


def test_a_key_with_too_many_grants_is_named_before_any_is_renewed(
    district: Agency, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    for module in ("ledger.governance.authorization", "node.admin.staff.renewal"):
        monkeypatch.setattr(f"{module}.GRANTS_OF_KEY_MAX", 2)
    nodes.serve(district)
    for name in ("veteran", "veteran", "novice"):
        grant_by_command(district, name)
    veteran = key("district veteran").public_key.hex()
    rights = ("--role", "clerk", "--school", "school-1", "--kinds", "all")
    days = ("--since", "2024-01-01", "--until", "2099-06-01")
    assert "new key" in say("staff", "grant", veteran, *rights, *days, *HERE, code=4)
    renew = ("staff", "renew", "--until", "2099-06-01", "--yes", *HERE)
    assert f"{veteran}. Admit their holders with new keys" in say(*renew, code=4)
    say("staff", "revoke", "--yes", veteran, *HERE)
    wait_published(district)
    assert len(ask(*renew)["renewed"]) == 1


@pytest.mark.parametrize("limit", ["archive.ENTRIES_MAX", "zip_reader.MEMBERS_MAX"])
def test_a_ledger_too_large_for_a_zip_goes_into_a_folder(
    district: Agency, nodes: Nodes, limit: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    nodes.serve(district)
    accept(district, district.grant())
    Path("out").mkdir()
    export = ("export", "--from", district.url, "-o")
    say(*export, "out/dossier.zip")
    before = files_in(Path("out"))
    monkeypatch.setattr(f"pledger.audit.{limit}", 1)
    assert "export the ledger to a folder" in say(*export, "out/larger.zip", code=2)
    assert files_in(Path("out")) == before
    say(*export, "folder")
    say("verify", "folder", "--ledger", district.world.ledger_id.hex())


def test_an_entry_of_a_very_old_era_is_checked_against_the_log(
    district: Agency, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    for module in ("node.logs.all_logs", "pledger.protocol.receipt_checks"):
        monkeypatch.setattr(f"{module}.OPENINGS_MAX", 1)
    nodes.serve(district)
    grant = district.grant()
    accept(district, grant)
    say(*REPAIR)
    wait_published(district)
    entry = (grant.entry.header.entry_id.hex(), "--ledger", district.invitation)
    assert "pledger verify ENTRY_ID --ledger" in say("prove", "--receipt", *entry, "-o", "receipt", code=1)
    say("verify", *entry)


def test_eras_that_no_node_announces_are_reported_and_still_exported(
    tmp_path: Path, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    made = founded(tmp_path, ("district", "sport"))
    for module in ("pledger.protocol.heads", "pledger.audit.sources"):
        monkeypatch.setattr(f"{module}.ROWS_MAX", 3)
    running = {name: nodes.serve(agency) for name, agency in made.items()}
    at_rest(nodes)
    running["sport"].stop()
    assert "no longer announce" not in warnings()
    for _ in range(3):
        say(*REPAIR)
    assert "no longer announce" in warnings()
    monkeypatch.setattr("pledger.audit.snapshot.WAIT_MAX_S", 0)
    say("export", "--from", made["district"].url, "-o", "folder")
    assert sorted(era.name for era in Path("folder/log/district").iterdir()) == ["1", "2", "3", "4"]


def test_a_repair_says_that_a_clone_has_outgrown_its_room(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with net_of(tmp_path, "district", "sport") as net:
        forking_nodes.fork_by_restoring(net)
        net.blocked.clear()
        net.wait_for(lambda: forking_nodes.branches_at(net, "district") == 2, 120)
    assert "size limit" not in warnings()
    monkeypatch.setattr("node.logs.fork_detection.BRANCH_BYTES_MAX", 100)
    assert "size limit" in warnings()
    assert "may leave out their entries" in say("repair", *HERE, "--dry-run")


def test_the_doctor_says_how_many_cards_a_repair_has_to_catch_up(tmp_path: Path) -> None:
    with net_of(tmp_path, "district", "sport") as net:
        district = net.agencies["district"]

        def cards_after(card: Card, count: int) -> Iterator[Submission]:
            for _ in range(count):
                card = replace(card, number=card.number + 1, prev=public_hash(format_governance(card)))
                yield Submission(entry=district.public([format_governance(card)], by="root"))

        closed = list(cards_after(card_in(load_opening(district.directory).bodies), 2))
        forking_nodes.fork_with(net, [], forking_nodes.pupils(net, [1]), closed)
        repaired = forking_nodes.mend(net)
        assert "Post new cards until you reach number 3" in warnings()
        forking_nodes.take(net, cards_after(card_in(repaired.plan.bodies), 1))
        assert "Post new cards" not in warnings()
