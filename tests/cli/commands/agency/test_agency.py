"""``pledger agency card``, ``sign`` and ``post``: keys are replaced while the node runs."""

import shutil
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from ledger.verify.ledger import verify
from node.service.agency_files import card_in_force
from pledger.audit.sources import HttpSource
from pledger.base.keyfile import read_key_file
from pledger.client.http_client import HttpClient
from pledger.protocol.messages import ProblemDocument
from pledger.protocol.procedures import submit
from pledger.protocol.submission import format_submission
from tests.support.agencies import PASSPHRASE, Agency, Nodes, records_of
from tests.support.memory_ledger import key
from tests.support.operator_commands import (
    accept,
    answer_to,
    ask,
    founded,
    grant_by_command,
    registrar,
    say,
    write_secret,
)
from tests.support.rest import at_rest
from tests.support.staff_workspace import attended

pytestmark = pytest.mark.slow


@pytest.fixture
def district(tmp_path: Path) -> Agency:
    return founded(tmp_path)["district"]


def drafted(agency: Agency, *options: object) -> Path:
    draft = agency.directory / "card.draft"
    draft.unlink(missing_ok=True)
    ask("agency", "card", *options, "--dir", agency.directory, "-o", draft)
    return draft


def signed(agency: Agency, draft: Path) -> Path:
    """Sign a draft in a folder that has only the root key; return the signed card's file."""
    stick = agency.directory.parent / "stick"
    stick.mkdir(exist_ok=True)
    shutil.copy(agency.directory / "keys" / "root.key", stick)
    entry = stick / "card.entry"
    entry.unlink(missing_ok=True)
    with attended("y\n"):
        say("agency", "sign", draft, "--root-key", stick / "root.key", "-o", entry, answer="y\n")
    return entry


def issued(agency: Agency, *options: object) -> dict[str, Any]:
    """Draft, sign and post a card; return the answer."""
    return ask("agency", "post", signed(agency, drafted(agency, *options)), "--dir", agency.directory)


ALL = [word for name in ("witness", "node", "system", "sealing") for word in ("--rotate", name)]


def test_a_card_rotates_every_key_of_a_node_and_it_goes_on(district: Agency, nodes: Nodes) -> None:
    """The old system key stays behind the new system key, and the log verifies."""
    nodes.serve(district)
    accept(district, district.grant())
    before = card_in_force(district.config()).card
    assert issued(district, *ALL)["index"] == 2
    now = card_in_force(district.config()).card
    assert now.number == 2
    for name in ("witness_key", "node_key", "sealing_key"):
        assert getattr(now, name) != getattr(before, name)
    assert now.system_keys[1:] == before.system_keys and now.log_key == before.log_key
    accept(district, district.enrol("vera"))  # sealed to the old key, as in an outbox that was filled before
    with HttpClient(district.url) as client:
        taken = format_submission(district.enrol("anna"), now.sealing_key)
        assert client.run(submit(taken)).startswith(b"c2sp.org/tlog-proof")
        assert verify(HttpSource(client), district.world.ledger_id).verdict == "verified"


def test_a_node_without_the_new_keys_refuses_their_card(district: Agency, nodes: Nodes) -> None:
    """The node would stop at its next leaf, so it asks for a restart and appends nothing."""
    node = nodes.serve(district)
    key_file = district.directory / "keys" / "node.key"
    old = key_file.read_bytes()
    entry = signed(district, drafted(district, "--rotate", "system"))
    new = key_file.read_bytes()
    key_file.write_bytes(old)
    said = say("agency", "post", entry, "--dir", district.directory, code=5)
    key_file.write_bytes(new)
    assert "lists a new system key" in said and "restart the node" in said
    node.stop()
    assert nodes.serve(district).status()["size"] == 1  # a node that starts publishes all that it has
    assert ask("agency", "post", entry, "--dir", district.directory)["index"] == 1


def test_a_node_without_the_keys_in_force_does_not_start(district: Agency, nodes: Nodes) -> None:
    """An old key file put back is noticed before anything is signed with it."""
    nodes.serve(district)
    kept = (district.directory / "keys" / "node.key").read_bytes()
    issued(district, "--rotate", "witness", "--rotate", "system")
    nodes.served[-1].stop()
    (district.directory / "keys" / "node.key").write_bytes(kept)
    node = nodes.start(district, wait=False)
    assert node.process.wait(30) != 0
    assert "the node has not loaded the" in node.log.read_text()


def test_a_registrar_is_replaced_and_his_late_grants_end(district: Agency, nodes: Nodes) -> None:
    """A grant before ``--void-from`` stays valid, a later grant ends, and the new registrar can grant."""
    nodes.serve(district)
    accept(district, district.grant("early"))
    accept(district, district.grant("late"))
    draft = drafted(district, "--rotate", "registrar", "--void-from", "1:2")
    assert ask("agency", "post", signed(district, draft), "--dir", district.directory)["index"] == 3
    accept(district, district.entry(records_of("anna"), by="early"))
    refused = answer_to(district, district.entry(records_of("vera"), by="late"))
    assert isinstance(refused, ProblemDocument) and refused.code == "author.late", refused
    refused = answer_to(district, district.grant("third"))
    assert isinstance(refused, ProblemDocument) and refused.code == "author.unknown"
    grant_by_command(district, "third")
    with HttpClient(district.url) as client:
        assert verify(HttpSource(client), district.world.ledger_id).verdict == "verified"


def test_the_registrar_hears_which_school_has_one_key(district: Agency, nodes: Nodes) -> None:
    """Some tasks take two keys of a school; the second key may have no right but to confirm."""
    nodes.serve(district)
    give = partial(grant_by_command, district)
    assert "school-1 has only one key so far" in give("clerk", "--school", "school-1", "--kinds", "all")
    assert "has only one key" in give("federation", "--issuer", "sport", "--kinds", "sport_award")
    assert "has only one key" not in give("head", "--school", "school-1", "--kinds", "none")
    with pytest.raises(
        AssertionError, match="looks like the existing code school-1"
    ):  # with a Russian letter
        give("another", "--school", "s\N{CYRILLIC SMALL LETTER ES}hool-1", "--kinds", "all")


def test_a_revoked_member_of_staff_is_marked_from_a_place_on(district: Agency, nodes: Nodes) -> None:
    """Recorded entries stay valid, and new entries are refused."""
    nodes.serve(district)
    accept(district, district.grant())
    accept(district, district.enrol("anna"))
    clerk = key("district clerk").public_key.hex()
    foreign = ("staff", "revoke", "--yes", clerk, "--suspect-from", "sport/1/2", "--dir", district.directory)
    assert "a place in the log of district" in say(*foreign, code=2)
    revoke = (
        "staff",
        "revoke",
        "--yes",
        clerk,
        "--suspect-from",
        "district/1/2",
        "--dir",
        district.directory,
    )
    assert ask(*revoke) == ask(*revoke), "typed again, as after a kill"
    refused = answer_to(district, district.enrol("vera"))
    assert isinstance(refused, ProblemDocument) and refused.code == "author.revoked"
    with HttpClient(district.url) as client:
        report = verify(HttpSource(client), district.world.ledger_id)
    assert report.verdict == "verified"


def test_a_revocation_typed_again_after_the_node_was_down_is_sent(district: Agency, nodes: Nodes) -> None:
    """A stolen key ends as soon as the registrar is told so."""
    node = nodes.serve(district)
    accept(district, district.grant())
    node.stop()
    revoke = ("staff", "revoke", "--yes", key("district clerk").public_key.hex(), "--dir", district.directory)
    say(*revoke, code=5)
    nodes.serve(district)
    ask(*revoke)
    at_rest(nodes)
    assert ask("staff", "list", "--dir", district.directory)["staff"][0]["revoked_at"] == "1:2"


def test_old_witness_keys_are_dropped_and_old_sealing_and_system_keys_stay(
    district: Agency, nodes: Nodes
) -> None:
    """Old sealing keys still have to open old bodies. A draft that is made twice names the same keys."""
    nodes.serve(district)
    for _ in range(2):
        issued(district, *ALL)
    first = drafted(district, "--rotate", "witness").read_bytes()
    assert drafted(district, "--rotate", "witness").read_bytes() == first
    names = set(read_key_file(district.directory / "keys" / "node.key", PASSPHRASE))
    assert {"sealing", "sealing.2", "sealing.3", "system", "system.2", "system.3", "log", "master"} <= names
    assert {name for name in names if name.startswith("witness")} == {"witness.3", "witness.4"}


def test_a_card_that_makes_no_sense_is_refused(district: Agency) -> None:
    kept = (district.directory / "keys" / "node.key").read_bytes()
    target = district.directory / "card.draft"
    for options, words in (
        ((), "nothing would change"),
        (("--void-from", "1:1"), "--void-from applies only when a registrar is removed"),
        (("--drop-registrar", key("district registrar").public_key.hex()), "at least one registrar"),
        (("--url", "not an address"), "not a plain http"),
    ):
        said = say("agency", "card", *options, "--dir", district.directory, "-o", target, code=2)
        assert words in said and not target.exists()
        assert (district.directory / "keys" / "node.key").read_bytes() == kept


def test_a_card_of_another_root_key_is_refused(district: Agency, nodes: Nodes, tmp_path: Path) -> None:
    nodes.serve(district)
    draft = drafted(district, "--url", "http://127.0.0.1:2", "--untried")
    write_secret(tmp_path / "other.key", "a thief", "root")
    entry = tmp_path / "card.entry"
    ask("agency", "sign", draft, "--root-key", tmp_path / "other.key", "-o", entry, *registrar())
    assert "author.unknown" in say("agency", "post", entry, "--dir", district.directory, code=4)


def test_a_registrar_whom_nobody_knows_is_not_signed(district: Agency, tmp_path: Path) -> None:
    """Somebody who carries the draft could add a key and then grant rights to accomplices."""
    thief = key("thief").public_key.hex()
    draft, root = drafted(district, "--add-registrar", thief), district.directory / "keys" / "root.key"
    sign = ("agency", "sign", draft, "--root-key", root, "-o", tmp_path / "card.entry")
    for options, answer, code in (((), None, 2), (registrar(), None, 2), ((), "n\n", 130)):
        with attended(answer):
            said = say(*sign, *options, code=code, answer=answer)
        assert thief in said and not (tmp_path / "card.entry").exists()
    with attended("y\n"):
        say(*sign, answer="y\n")
    assert (tmp_path / "card.entry").exists()


def test_only_a_draft_is_signed(district: Agency, tmp_path: Path) -> None:
    (tmp_path / "x").write_bytes(b"hello")
    root = district.directory / "keys" / "root.key"
    say("agency", "sign", tmp_path / "x", "--root-key", root, "-o", tmp_path / "y", code=2)
    assert not (tmp_path / "y").exists()


def test_a_passphrase_is_changed_for_the_nodes_keys_or_for_one_file(district: Agency, tmp_path: Path) -> None:
    """An interrupted change can be continued; a short or wrong passphrase changes nothing."""
    new, short = tmp_path / "new", tmp_path / "short"
    new.write_text("correct horse battery\n")
    short.write_text("horse\n")
    keys = district.directory / "keys"
    before = {path: path.read_bytes() for path in keys.iterdir()}
    words = ("agency", "passphrase", "--dir", district.directory)
    ask(*words, "--new-passphrase-file", short, code=2)
    ask(*words, code=2)
    ask(*words, "--old-passphrase-file", short, "--new-passphrase-file", new, code=None)
    assert {path: path.read_bytes() for path in keys.iterdir()} == before
    assert ask("agency", "passphrase", keys / "registrar.key", "--new-passphrase-file", new)["changed"]
    assert ask(*words, "--new-passphrase-file", new)["changed"] == [str(keys / "node.key")]
    assert all(read_key_file(keys / name, "correct horse battery") for name in ("node.key", "registrar.key"))
    assert (keys / "root.key").read_bytes() == before[keys / "root.key"]
