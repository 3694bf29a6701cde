"""The largest ledger: `AGENCIES_MAX` agencies found it, and one of their nodes holds all its logs."""

import shutil
from itertools import islice, product
from pathlib import Path
from string import ascii_lowercase, digits

import pytest

from ledger.governance.public_records import encode_governance
from ledger.governance.quorum import parse_card_entries
from ledger.governance.roster import AGENCIES_MAX
from ledger.origin import witness_key_name
from ledger.tlog.checkpoint import Checkpoint, sign_checkpoint
from ledger.tlog.cosignature import cosign
from ledger.tlog.merkle import leaf_hash
from ledger.tlog.note import format_line, format_note, parse_note
from node.api.routes import answer
from node.directory.config import load_config
from node.gossip.cosigning import format_add_checkpoint
from node.logs.log_copy import PulledLeaves
from node.service.node import Node
from node.service.status import routes_of
from node.witness.witness import parse_add_checkpoint
from pledger.protocol.heads import decode_head_list
from pledger.protocol.messages import Request, fetch_json
from pledger.protocol.procedures import fetch_cards, fetch_file
from tests.support.agencies import Agency, _write_directory
from tests.support.local_node import LocalNode
from tests.support.memory_ledger import HOUR, Log, World
from tests.support.operator_commands import ask, public, say, write_secret

pytestmark = pytest.mark.slow

SHORTEST = ["".join(letters) for letters in islice(product(ascii_lowercase + digits, repeat=2), AGENCIES_MAX)]


def _found(base: Path) -> Agency:
    """Found the ledger: the first agency uses its commands, and the other agencies only sign."""
    world = World(SHORTEST, opened=False)
    agency = Agency(world, SHORTEST[0], base / "first", 1)
    _write_directory(agency, [], {})
    shutil.rmtree(agency.directory / "roster")
    (agency.directory / "opening.entry").unlink()
    for name in ("root", "registrar"):
        write_secret(agency.directory / "keys" / f"{name}.key", f"{agency.name} {name}", name)
    draft, own, others = base / "roster.json", base / "own.sig", base / "others.sig"
    ask("roster", "draft", *(public(name, base) for name in SHORTEST), "-o", draft)
    ask("agency", "sign", "--yes", draft, "--dir", agency.directory, "-o", own)
    others.write_bytes(world.sign_roster(world.roster, SHORTEST[1:]))
    peers = (f"--peer={name}=https://node.{name}.example:8700" for name in SHORTEST[1:])
    ask("agency", "post", draft, own, others, *peers, "--dir", agency.directory)
    assert len(load_config(agency.directory).peers) == AGENCIES_MAX - 1
    return agency


def _opened(log: Log) -> PulledLeaves:
    """Return the answer of a log's owner after the log was opened."""
    adopt = encode_governance(log.adopt())  # without reading it back: the node does that
    raw = log.leaf(log.entry([log.card(), adopt]))
    checkpoint = Checkpoint(origin=str(log.origin), size=1, root=leaf_hash(raw))
    return PulledLeaves(note=sign_checkpoint(checkpoint, log.key("log")), start=0, leaves=(raw,))


@pytest.mark.long
def test_a_thousand_agencies_found_a_ledger_and_a_node_holds_all_logs(tmp_path: Path) -> None:
    """The ids are as short as possible, so a map of all agencies has many items for its bytes."""
    agency = _found(tmp_path)
    node = agency.node()
    assert len(decode_head_list(_heads(node)).rows) == AGENCIES_MAX, "all logs but one are empty"
    for name in SHORTEST[1:]:
        log = agency.world.logs[name]
        node.all_logs.append_leaves(log.origin, _opened(log))
    adopt = node.witnessing.adopt_if_due(0, HOUR)
    assert adopt is not None and all(adopt.cards.values())
    _certify(node, agency.world)
    assert all(row.size for row in decode_head_list(_heads(node)).rows)

    asked = LocalNode(node)
    logs = asked.run(fetch_json("/v1/status"))["logs"]
    assert len(logs) == AGENCIES_MAX
    assert logs[0]["certified_size"] == logs[0]["size"] == 2
    cards, _ = asked.run(fetch_cards())
    assert len(cards) < 1_000_000, "each command of staff asks for them"
    assert len(parse_card_entries(cards, agency.world.roster, node.rosters.ledger_id)) == AGENCIES_MAX
    assert asked.run(fetch_file("roster/1.note")).count(b"\n") > AGENCIES_MAX
    page = answer(routes_of(node), Request(method="GET", path="/"), HOUR)
    assert page.body.count(b"<tr") > AGENCIES_MAX
    node.close()


def _heads(node: Node) -> bytes:
    node.all_logs.publish()
    node.heads.show_head_list()
    heads = node.heads.head_list.answer(None, 0)
    assert heads is not None
    return heads


def _certify(node: Node, world: World) -> None:
    """Let every witness cosign the newest checkpoint, and give the node all cosignatures."""
    node.all_logs.publish()
    published = node.all_logs.published.checkpoint(node.own.origin)
    assert published is not None
    note = parse_note(published[0])
    lines = [format_line(line) for line in note.lines]
    for name, log in world.logs.items():
        lines.append(cosign(note.text, witness_key_name("test", name), log.key("witness"), HOUR * 3600))
    asked = parse_add_checkpoint(format_add_checkpoint(0, [], format_note(note.text, lines)))
    cosigned = parse_note(asked.note)
    node.all_logs.store_cosignatures(cosigned, cosigned.lines)


def test_ids_too_long_for_an_entry_that_names_all_are_refused_before_anybody_signs(tmp_path: Path) -> None:
    """Each log has to adopt the roster by one entry with all agencies and their cards."""
    names = [f"school-of-the-northern-region-{number}" for number in range(AGENCIES_MAX)]
    files = [public(name, tmp_path) for name in names]
    said = say("roster", "draft", *files, "-o", tmp_path / "roster.json", code=None)
    assert "shorter ids" in said
    assert not (tmp_path / "roster.json").exists()
