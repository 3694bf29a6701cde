"""Mistakes mended: corrected, withdrawn, moved to the right pupil; with real nodes."""

from __future__ import annotations

import datetime
import json
import os
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner, Result

import cli.terminal.prompts
from cli.errors import ListRefused, Usage
from cli.imports.rows import Draft, make_records
from cli.main import pledger
from cli.terminal.prompts import open_session
from cli.workspace.outbox import Outbox
from cli.workspace.paper import countersign, find_waiting
from cli.workspace.precheck import foresee
from cli.workspace.settings import Settings, Target, Workspace, connect_workspace, make_workspace
from ledger import crypto
from ledger.errors import Refused
from ledger.governance.events import Grant, format_governance, make_scope, scope_commitment
from ledger.records.credential import proof_in
from ledger.records.record import Record, make_record
from ledger.records.vocabulary import Scope
from ledger.verify.record_proof import check_record_proof, parse_record_proof
from node.agency_node import Node
from node.protocol.http_client import HttpClient
from node.protocol.messages import ProblemAnswer, Unreachable
from node.protocol.sources import HttpSource
from node.protocol.submission import Submission
from tests.support.agencies import Agency, Nodes, found_agencies, post
from tests.support.family_slips import slips_of
from tests.support.memory_ledger import DAY, seed
from tests.support.pupil_changes import at_work, join, refile
from tests.support.staff_workspace import PASSPHRASE, UNIT, attended

ROSTER = (
    "local_id;name;stage;class_level;entry_type;date;class\n"
    "7a-01;Сказкина Алёна;basic;7;new;2024-09-01;7а\n"
    "7a-02;Небывалов Тихон;basic;7;new;2024-09-01;7а\n"
)
RESULTS = (
    "local_id;school_year;term;subject_code;scale;value;result_type\n"
    "7a-01;2024/2025;q1;Алгебра;ru5;5;term\n"
    "7a-01;2024/2025;q1;География;ru5;4;term\n"
    "7a-02;2024/2025;q1;География;ru5;3;term\n"
)
NOTICE = ["--notice-hash", "ab" * 32, "--shown-on", "2024-09-01"]


@dataclass
class Clerk:
    """One clerk's computer, connected to a real node."""

    agency: Agency
    folder: Path
    workspace: Workspace

    def type(self, *words: str | Path, code: int | None = 0, answer: str | None = None) -> Result:
        """Run a command, at a terminal if there is an answer; no traceback, and this exit code."""
        environment = {
            "PLEDGER_HOME": str(self.workspace.home),
            "PLEDGER_PASSPHRASE": PASSPHRASE,
            "PLEDGER_PASSPHRASE_FILE": "",
        }
        typed = [str(word) for word in words]
        with attended(answer):
            result = CliRunner().invoke(pledger, typed, env=environment, input=answer)
        assert result.exception is None or isinstance(result.exception, SystemExit), result.exception
        assert code is None or result.exit_code == code, result.output
        return result

    def ask(self, *words: str | Path, code: int = 0) -> dict[str, Any]:
        """The one JSON object that a command answers."""
        value: dict[str, Any] = json.loads(self.type(*words, "--yes", "--json", code=code).stdout)
        return value

    def file(self, name: str, text: str) -> Path:
        path = self.folder / name
        path.write_text(text)
        return path

    def records(self) -> list[Record]:
        outbox = Outbox(self.workspace.outbox_path, self.workspace.unlock(PASSPHRASE), os.urandom)
        return [record for stored in outbox.entries() for record in stored.records]

    def signed(self, subject_code: str, value: str) -> Record:
        """The one mark signed here with this subject and value."""
        [found] = [
            one
            for one in self.records()
            if one.fields.get("subject_code") == subject_code and one.fields.get("value") == value
        ]
        return found

    def entries(self) -> int:
        return len(list(self.workspace.outbox_path.rglob("*.sealed")))


def employ(agency: Agency, folder: Path, name: str, **scope: Any) -> Clerk:
    """A workspace with a key of its own, granted by the registrar."""
    folder.mkdir()
    settings = Settings(ledger_id=agency.world.ledger_id.hex(), agency=agency.name, unit=UNIT)
    workspace = make_workspace(folder / "home", settings, PASSPHRASE, os.urandom)
    target = Target(
        ledger_id=agency.world.ledger_id,
        ledger="test",
        agency=agency.name,
        url=agency.url,
        sealing_key=crypto.sealing_public_key(seed(f"{agency.name} sealing")),
        log=agency.verifier,
    )
    kinds = tuple(sorted(agency.world.roster.record_schema.kinds))
    fields: dict[str, Any] = {"role": "clerk", "unit": UNIT, "kinds": kinds} | scope
    opening = make_scope(Scope(**fields), seed(name)[:16])
    grant = Grant(
        key=workspace.public_key(), scope=scope_commitment(opening), valid_from=0, valid_until=DAY + 36_500
    )
    with HttpClient(agency.url) as client:
        entry = agency.public([format_governance(grant)])
        assert isinstance(post(client, agency, Submission(entry=entry, scopes=(opening,))), bytes)
        return Clerk(agency, folder, connect_workspace(workspace, HttpSource(client), target, 1))


@pytest.fixture
def agency(tmp_path: Path, nodes: Nodes) -> Agency:
    made = found_agencies(tmp_path)["district"]
    nodes.serve(made)
    return made


@pytest.fixture
def clerk(tmp_path: Path, agency: Agency) -> Clerk:
    """A clerk with two pupils and three marks recorded."""
    made = employ(agency, tmp_path / "clerk", "clerk")
    made.type("import", "--yes", made.file("roster.csv", ROSTER), *NOTICE)
    made.type("import", made.file("results.csv", RESULTS), "--yes")
    return made


@pytest.fixture
def colleague(tmp_path: Path, clerk: Clerk) -> Clerk:
    """A second computer with a key and an outbox of its own."""
    return employ(clerk.agency, tmp_path / "colleague", "colleague")


def opened(agency: Agency, nodes: Nodes, look: Callable[[Node], None]) -> None:
    """Stop the node, and look into its databases."""
    for one in nodes.served:
        one.stop()
    node = agency.node(found=False)
    try:
        look(node)
    finally:
        node.close()


# One record


@pytest.mark.slow
def test_a_correction_shows_old_and_new_and_is_signed_after_one_question(clerk: Clerk) -> None:
    """Side by side, asked once; the new record names the old one."""
    old = clerk.signed("Алгебра", "5")
    result = clerk.type("correct", old.hash.hex()[:12], "value=4", answer="y\n")
    assert all(word in result.stderr for word in ("old", "new", "value", "5", "4", "7a-01"))
    new = clerk.signed("Алгебра", "4")
    assert (new.supersedes, new.subject, new.period) == (old.hash, old.subject, old.period)
    assert new.hash.hex() in clerk.type("show", old.hash.hex()).stdout
    assert "1 recorded" in result.stdout


@pytest.mark.parametrize("answer", ["n\n", None])
def test_without_a_yes_nothing_is_signed(clerk: Clerk, answer: str | None) -> None:
    """No, and nobody there to answer."""
    before = clerk.entries()
    clerk.type("correct", clerk.signed("Алгебра", "5").hash.hex(), "value=4", answer=answer, code=2)
    assert clerk.entries() == before


def test_the_same_correction_twice_does_nothing_more(clerk: Clerk) -> None:
    """Told as already recorded, exit code 0."""
    name = clerk.signed("Алгебра", "5").hash.hex()
    assert clerk.ask("correct", name, "value=4")["recorded"] == 1
    again = clerk.ask("correct", name, "value=4")
    assert (again["recorded"], again["already_recorded"], again["exit_code"]) == (0, 1, 0)


def test_correcting_what_was_corrected_before_names_the_rule_and_the_record_that_stands(clerk: Clerk) -> None:
    """The other value stands under its own hash."""
    old = clerk.signed("Алгебра", "5")
    clerk.ask("correct", old.hash.hex(), "value=4")
    refused = clerk.ask("correct", old.hash.hex(), "value=3", code=4)
    assert "record.supersedes" in refused["text"]
    assert clerk.signed("Алгебра", "4").hash.hex()[:16] in refused["text"]
    assert clerk.ask("correct", clerk.signed("Алгебра", "4").hash.hex(), "value=3")["recorded"] == 1


def test_what_was_corrected_or_withdrawn_is_not_as_it_should_be_already(clerk: Clerk) -> None:
    """The first record's own value again: another value stands, or none."""
    alg, geo = clerk.signed("Алгебра", "5").hash.hex(), clerk.signed("География", "4").hash.hex()
    clerk.ask("correct", alg, "value=4")
    clerk.ask("withdraw", geo, "--reason", "court")
    for name, value, says in ((alg, "5", "was corrected by"), (geo, "4", "was withdrawn")):
        assert says in clerk.ask("correct", name, f"value={value}", code=4)["text"]


@pytest.mark.parametrize(
    ("words", "column"),
    [
        (["value=17"], "value"),
        (["colour=red"], "colour"),
        (["term="], "term"),
        (["scale=x"], "scale"),
        (["subject_code=рhys"], "subject_code"),
    ],
)
def test_a_field_that_the_kind_does_not_take_is_told_and_nothing_is_signed(
    clerk: Clerk, words: list[str], column: str
) -> None:
    """Before any question, with the column."""
    before = clerk.entries()
    refused = clerk.ask("correct", clerk.signed("Алгебра", "5").hash.hex(), *words, code=4)
    assert column in {one["column"] for one in refused["problems"]} | {
        one["text"].split(":")[0] for one in refused["problems"]
    }
    assert clerk.entries() == before


@pytest.mark.parametrize(
    ("words", "says"),
    [
        (["value"], "'value' is not FIELD=VALUE"),
        (["=5"], "'=5' is not FIELD=VALUE"),
        (["value=4", "value=3"], "value is given twice"),
    ],
)
def test_a_mistyped_assignment_is_a_usage_error(clerk: Clerk, words: list[str], says: str) -> None:
    """Said with what it should be."""
    assert says in clerk.ask("correct", clerk.signed("Алгебра", "5").hash.hex(), *words, code=2)["text"]


def test_a_withdrawn_record_is_no_longer_live(clerk: Clerk) -> None:
    """To withdraw it again does nothing, to withdraw it otherwise or correct it names the rule."""
    name = clerk.signed("Алгебра", "5").hash.hex()
    assert clerk.ask("withdraw", name, "--reason", "decision_changed")["recorded"] == 1
    assert clerk.ask("withdraw", name, "--reason", "decision_changed")["already_recorded"] == 1
    for words in (["withdraw", name, "--reason", "court"], ["correct", name, "value=4"]):
        assert "record.supersedes" in clerk.ask(*words, code=4)["text"]
    withdrawal = next(one for one in clerk.records() if "reason_code" in one.fields)
    refused = clerk.ask("withdraw", withdrawal.hash.hex(), "--reason", "court", code=4)
    assert "record.supersedes" in refused["text"]


def test_misfiled_is_not_a_reason_that_a_withdrawal_takes(clerk: Clerk) -> None:
    """It erases, so it is done by moving the record to its right pupil."""
    name = clerk.signed("Алгебра", "5").hash.hex()
    result = clerk.type("withdraw", name, "--reason", "misfiled", "--yes", code=2)
    assert "'misfiled' is not one of" in result.stderr


def test_a_misfiled_record_is_hidden_at_once_and_destroyed_by_two(
    clerk: Clerk, colleague: Clerk, nodes: Nodes
) -> None:
    """One command, one entry with two records. The wrong child's family sees it no more."""
    clerk.type("correct", clerk.signed("Алгебра", "5").hash.hex(), "value=4", "--yes")
    wrong = clerk.signed("Алгебра", "4")
    [slip] = slips_of(clerk, "7a-01")
    slip = slip.open()
    before = clerk.entries()
    back, right = refile(clerk, wrong.hash.hex()[:10], "7a-02")
    assert clerk.entries() == before + 1
    assert back["fields"] == {"reason_code": "misfiled"} and right["fields"] == wrong.fields
    seen = slip.ask("see", {"proofs": 1})
    codes = [record["fields"].get("subject_code") for record in seen["records"]]
    assert "География" in codes and "Алгебра" not in codes
    assert not any(
        "Алгебра".encode() in part for row in seen["proofs"] for part in row if isinstance(part, bytes)
    )
    with at_work(clerk) as session, pytest.raises(ProblemAnswer, match="ask a colleague"):
        countersign(session, find_waiting(session, back["record"][:8]))
    with at_work(colleague) as session:
        waiting = find_waiting(session, back["record"][:8])
        assert waiting.wish.endswith("entered for the wrong child: Final mark or exam result")
        countersign(session, waiting)

    def look(node: Node) -> None:
        assert node.bodies.state(wrong.hash) == "erased"
        assert node.bodies.state(bytes.fromhex(right["record"])) == "held"

    opened(clerk.agency, nodes, look)


def shown_by(clerk: Clerk, name: str) -> list[dict[str, Any]]:
    """The records that ``show`` shows."""
    found: list[dict[str, Any]] = json.loads(clerk.type("show", name, "--json").stdout)["records"]
    return found


@pytest.mark.slow
def test_a_moved_record_is_shown_as_moved(clerk: Clerk) -> None:
    """Whoever looks the old one up learns where it is now; no ``show`` lets it pass for standing."""
    wrong = clerk.signed("Алгебра", "5")
    assert shown_by(clerk, wrong.hash.hex())[0]["became"] is None
    back, right = refile(clerk, wrong.hash.hex(), "7a-02")
    [shown] = shown_by(clerk, wrong.hash.hex())
    moved = {"what": "moved", "record": right["record"], "pupil": "7a-02", "state": "accepted"}
    assert shown["became"] == moved
    assert (
        f"moved to its right pupil 7a-02: record {right['record']}"
        in clerk.type("show", wrong.hash.hex()).stdout
    )
    assert shown_by(clerk, back["record"])[0]["supersedes"] == wrong.hash.hex()


def test_a_corrected_and_a_withdrawn_record_say_so(clerk: Clerk) -> None:
    """The old mark names the new one, also while that still waits; a withdrawal names its reason."""
    old = clerk.signed("Алгебра", "5").hash.hex()
    [new] = clerk.ask("correct", old, "value=4", "--offline")["mended"][0]["new"]
    shown = clerk.type("show", old).stdout
    assert f"corrected by record {new['record']} (not sent yet)" in shown
    geo = clerk.signed("География", "4").hash.hex()
    clerk.ask("withdraw", geo, "--reason", "decision_changed")
    assert "withdrawn: decision_changed" in clerk.type("show", geo).stdout


@pytest.mark.slow
def test_a_proof_of_what_was_corrected_or_withdrawn_comes_with_a_warning(clerk: Clerk) -> None:
    """It is written, for it is true that it was recorded; what stands now is named beside it."""
    alg, geo = clerk.signed("Алгебра", "5").hash.hex(), clerk.signed("География", "4").hash.hex()
    path = clerk.folder / "before.json"
    assert clerk.type("prove", alg, "-o", path).stderr == ""
    [new] = clerk.ask("correct", alg, "value=4")["mended"][0]["new"]
    [back] = clerk.ask("withdraw", geo, "--reason", "decision_changed", "--offline")["mended"][0]["new"]
    for name, after, says in (
        (alg, new["record"], f"warning: this record was corrected by record {new['record']};"),
        (geo, back["record"], f"withdrawn: decision_changed, by record {back['record']} (not sent yet);"),
    ):
        path = clerk.folder / f"{name}.json"
        assert says in clerk.type("prove", name, "-o", path).stderr
        assert parse_record_proof(proof_in(path.read_bytes())).record_hash.hex() == name
        again = json.loads(clerk.type("prove", name, "-o", f"{path}.2", "--json").stdout)
        assert again["became"]["record"] == after
    path = clerk.folder / "new.json"
    assert clerk.type("prove", new["record"], "-o", path).stderr == ""


def test_no_record_moves_to_the_second_number_of_its_own_child(clerk: Clerk) -> None:
    """Under both it could stand twice."""
    mark = clerk.signed("Алгебра", "5").hash.hex()
    join(clerk, "7a-01", "7a-02", offline=True)
    with pytest.raises(Usage, match="about this very pupil already"):
        refile(clerk, mark, "7a-02", offline=True)


def test_a_misfiled_record_is_not_proven_but_the_right_one_is_named(clerk: Clerk) -> None:
    """In the words of ``show``, while the mending still waits and once the content is gone."""
    wrong, path = clerk.signed("Алгебра", "5").hash.hex(), clerk.folder / "mark.json"
    _, right = refile(clerk, wrong, "7a-02", offline=True)
    moved = f"moved to its right pupil 7a-02: record {right['record']}"
    assert f"{moved} (not sent yet)" in clerk.type("prove", wrong, "-o", path, code=2).stderr
    clerk.type("outbox", "send")
    assert moved in clerk.type("show", wrong).stdout
    assert moved in clerk.type("prove", wrong[:12], "-o", path, code=2).stderr
    assert not path.exists()
    clerk.type("prove", right["record"], "-o", path)


@pytest.mark.slow
def test_a_record_misfiled_twice_is_not_proven_either(clerk: Clerk) -> None:
    """The first right one is gone too: what is left is the withdrawal."""
    wrong, path = clerk.signed("Алгебра", "5").hash.hex(), clerk.folder / "mark.json"
    _, second = refile(clerk, wrong, "7a-02")
    refile(clerk, second["record"], "7a-01")
    assert "withdrawn: misfiled" in clerk.type("prove", wrong, "-o", path, code=2).stderr
    assert not path.exists()


@pytest.mark.slow
def test_the_same_list_again_does_not_bring_back_what_was_withdrawn(clerk: Clerk) -> None:
    """To the node these rows are new; the wrong child would have the mark again."""
    refile(clerk, clerk.signed("Алгебра", "5").hash.hex(), "7a-02")
    clerk.ask("withdraw", clerk.signed("География", "3").hash.hex(), "--reason", "decision_changed")
    again = ("import", clerk.folder / "results.csv")
    refused = clerk.ask(*again, code=4)
    assert [(one["row"], one["text"].partition(",")[0]) for one in refused["refused"]] == [
        (2, "withdrawn from this pupil since (misfiled)"),
        (4, "withdrawn from this pupil since (decision_changed)"),
    ]
    assert all(one["text"].endswith("add --again, else delete the row") for one in refused["refused"])
    tried = clerk.type(*again, "--dry-run", code=4)
    assert "withdrawn from this pupil" in tried.output
    rest = clerk.ask(*again, "--skip-bad", code=3)
    assert (rest["recorded"], rest["already_recorded"]) == (0, 1)


@pytest.mark.slow
def test_a_record_moved_to_the_wrong_pupil_is_moved_on_by_its_new_number(clerk: Clerk) -> None:
    """The old number for a third pupil is not "nothing to do": the fact would stay where it is."""
    third = "local_id;name;stage;class_level;entry_type;date\n7a-03;Придумов Елисей;basic;7;new;2024-09-01\n"
    (clerk.folder / "third.csv").write_text(third)
    clerk.type("import", "--yes", clerk.folder / "third.csv", *NOTICE)
    wrong = clerk.signed("Алгебра", "5").hash.hex()
    _, second = refile(clerk, wrong, "7a-02")
    with pytest.raises(Refused, match=second["record"][:16]):
        refile(clerk, wrong, "7a-03")
    refile(clerk, second["record"], "7a-03")
    assert refile(clerk, wrong, "7a-03") == []


@pytest.mark.slow
def test_a_misfiled_record_leaves_the_clerk_s_own_outbox_too(clerk: Clerk) -> None:
    """With what it had corrected, once the receipt is here; its neighbours are still proven by the hashes."""
    first, neighbour = clerk.signed("Алгебра", "5"), clerk.signed("География", "3")
    clerk.type("correct", first.hash.hex(), "value=2", "--yes")
    wrong = clerk.signed("Алгебра", "2")
    refile(clerk, wrong.hash.hex(), "7a-02", offline=True)
    assert {first.hash, wrong.hash} <= {one.hash for one in clerk.records()}
    clerk.type("outbox", "send")
    left = clerk.records()
    assert not {first.hash, wrong.hash} & {one.hash for one in left}
    assert [one.subject for one in left if one.fields.get("subject_code") == "Алгебра"] == [neighbour.subject]
    clerk.type("prove", neighbour.hash.hex(), "-o", clerk.folder / "neighbour.json")
    record_proof = parse_record_proof(proof_in((clerk.folder / "neighbour.json").read_bytes()))
    check_record_proof(record_proof, clerk.agency.verifier)
    assert refile(clerk, wrong.hash.hex(), "7a-02") == []
    assert "record.supersedes" in clerk.ask("correct", wrong.hash.hex(), "value=3", code=4)["text"]


def test_a_record_is_not_misfiled_to_its_own_pupil_or_to_a_stranger(clerk: Clerk) -> None:
    """Nothing is signed."""
    before, name = clerk.entries(), clerk.signed("Алгебра", "5").hash.hex()
    for local_id, says in (
        ("7a-01", "about this very pupil already"),
        ("7a-99", "not in the class register"),
    ):
        with pytest.raises(Usage, match=says):
            refile(clerk, name, local_id)
    assert clerk.entries() == before


def test_a_mark_that_the_right_pupil_has_already_is_told_before_anything_is_signed(clerk: Clerk) -> None:
    """Both have one in geometry: the node is asked first, and says which fact stands in the way."""
    before = clerk.entries()
    with pytest.raises(ListRefused) as refused:
        refile(clerk, clerk.signed("География", "4").hash.hex(), "7a-02")
    assert any("record.identity" in one.text for one in refused.value.problems)
    assert clerk.entries() == before


@pytest.mark.parametrize(
    ("name", "says"),
    [
        ("abc", "the first 6 or more hex digits"),
        ("xyz-no-hex", "the first 6 or more hex digits"),
        ("0" * 12, "no record signed here starts with"),
        ("RECORD", "the first 6 or more hex digits"),
    ],
)
def test_a_record_that_is_not_there_is_a_usage_error(clerk: Clerk, name: str, says: str) -> None:
    """Too short, no digits, unknown."""
    assert says in clerk.ask("withdraw", name, "--reason", "court", code=2)["text"]


# Without a network, and from a second computer


def test_offline_a_correction_waits_and_is_sent_later(clerk: Clerk) -> None:
    """The old content is in the outbox: nothing is asked of the node."""
    old = clerk.signed("Алгебра", "5")
    assert clerk.ask("correct", old.hash.hex(), "value=4", "--offline")["waiting"] == 1
    new = clerk.signed("Алгебра", "4")
    assert clerk.ask("correct", new.hash.hex(), "value=3", "--offline")["waiting"] == 1
    clerk.type("outbox", "send")
    assert clerk.ask("correct", clerk.signed("Алгебра", "3").hash.hex(), "value=2")["recorded"] == 1


def test_with_the_node_down_a_correction_is_kept(clerk: Clerk, nodes: Nodes) -> None:
    """Exit code 5, as for any list; the outbox has it."""
    nodes.served[-1].stop()
    answer = clerk.ask("correct", clerk.signed("Алгебра", "5").hash.hex(), "value=4", code=5)
    assert answer["waiting"] == 1
    clerk.ask("correct", "ab" * 32, "value=4", code=5)


def test_a_colleague_corrects_what_she_did_not_sign(clerk: Clerk, colleague: Clerk, nodes: Nodes) -> None:
    """The old content is read from the node by its whole hash; the family will see that."""
    old = clerk.signed("Алгебра", "5")
    answer = colleague.ask("correct", old.hash.hex(), "value=4")
    assert answer["recorded"] == 1 and answer["mended"][0]["old"]["fields"] == old.fields
    assert "record.supersedes" in str(clerk.ask("correct", old.hash.hex(), "value=3", code=4))

    def look(node: Node) -> None:
        rows = node.requests.release.journal.waiting()
        assert [one.record.fields["outcome"] for one in rows] == ["shown"]
        assert rows[0].record.fields["requester"] == colleague.workspace.public_key().hex()

    opened(clerk.agency, nodes, look)


def test_what_the_node_does_not_show_is_told_by_its_rule(clerk: Clerk, tmp_path: Path) -> None:
    """Unknown, and of another school's pupil: the same words."""
    other = employ(clerk.agency, tmp_path / "other", "other", unit="school-9")
    name = clerk.signed("Алгебра", "5").hash.hex()
    for one in (name, "ab" * 32):
        refused = other.ask("withdraw", one, "--reason", "court", code=4)
        said = f"no live record {one[:16]}… that this key may read: withdrawn, or never there"
        assert refused["text"] == f"record.supersedes: {said}"


def test_the_dry_run_of_a_list_from_a_second_computer(clerk: Clerk, colleague: Clerk) -> None:
    """What an import asks before it signs: recorded, new, conflict; and nothing is left anywhere."""
    existing = clerk.signed("Алгебра", "5")
    before = colleague.entries()
    with open_session(colleague.workspace.home, _passphrase_file(colleague)) as session:
        again = _copy(existing)
        other = _copy(existing, value="2")
        new = _copy(existing, subject_code="ART")
        verdicts = session.check([again, other, new])
        assert [(one.word, one.existing) for one in verdicts] == [
            ("recorded", existing.hash),
            ("conflict", existing.hash),
            ("new", None),
        ]
    assert colleague.entries() == before


def _copy(record: Record, **fields: Any) -> Record:
    return make_record(
        subject=record.subject,
        kind=record.kind,
        period=record.period,
        fields=record.fields | fields,
        basis=record.basis,
        salts=(os.urandom(16), os.urandom(16)),
    )


def _passphrase_file(clerk: Clerk) -> Path:
    path = clerk.file("passphrase", PASSPHRASE + "\n")
    path.chmod(0o600)
    return path


def test_without_a_node_a_check_is_unreachable(clerk: Clerk, nodes: Nodes) -> None:
    """The caller decides what to do without one."""
    nodes.served[-1].stop()
    with open_session(clerk.workspace.home, _passphrase_file(clerk)) as session, pytest.raises(Unreachable):
        session.check(clerk.records())


@pytest.mark.parametrize("off_s", [-7200, 7200])
def test_a_computer_whose_clock_is_wrong_works_and_is_told(
    clerk: Clerk, monkeypatch: pytest.MonkeyPatch, off_s: int
) -> None:
    """Asked once more by the node's time; the difference is said."""
    real = cli.terminal.prompts.now
    monkeypatch.setattr(cli.terminal.prompts, "now", lambda: real() + datetime.timedelta(seconds=off_s))
    result = clerk.type("correct", clerk.signed("Алгебра", "5").hash.hex(), "value=4", "--yes")
    assert "this computer's clock says" in result.stderr and "1 recorded" in result.stdout


@pytest.mark.slow
def test_a_list_without_a_place_takes_no_place_away(clerk: Clerk) -> None:
    """The award stands as it is, and the list is refused."""
    head, award = "local_id;sport_code;level;date", "7a-01;ski;school;14.10.2024"
    clerk.type("import", clerk.file("award.csv", f"{head};place\n{award};3\n"), "--yes")
    for text in (f"{head}\n{award}\n", f"{head};place\n{award};\n"):
        refused = clerk.ask("import", clerk.file("bare.csv", text), code=4)
        assert refused["node"]["conflict"] == 1 and refused["node"]["rows"][0]["command"] is None


def test_a_dry_run_names_what_stands_and_the_command_that_mends_it(clerk: Clerk, colleague: Clerk) -> None:
    """A second computer is told before it signs: recorded, in conflict with what to type, new."""
    existing = clerk.signed("Алгебра", "5")
    changes: list[dict[str, str]] = [{}, {"value": "2"}, {"subject_code": "ART"}]
    with open_session(colleague.workspace.home, _passphrase_file(colleague)) as session:
        drafts = [_draft(_copy(existing, **change), row) for row, change in enumerate(changes, start=2)]
        foreseen = foresee(session, drafts, make_records(drafts, os.urandom))
    assert foreseen is not None
    value = foreseen.value()
    assert [value[word] for word in ("new", "recorded", "conflict", "refused")] == [1, 1, 1, 0]
    assert foreseen.problems()
    [command] = [one["command"] for one in value["rows"] if one["verdict"] == "conflict"]
    assert command.startswith(f"pledger correct {existing.hash.hex()} ") and "value=2" in command
    assert "subject_code" not in command


def _draft(record: Record, row: int) -> Draft:
    return Draft(
        label=f"list.csv row {row}",
        row=row,
        local_id="anna",
        subject=record.subject,
        kind=record.kind,
        fields=record.fields,
        period=record.period,
        act=record.basis.act or "",
        identity=b"",
    )
