"""Agencies without a network: each node publishes into a folder that the other nodes read."""

from __future__ import annotations

import asyncio
import shutil
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from errno import EIO
from functools import partial
from pathlib import Path
from random import Random
from typing import Any

import pytest

from ledger.errors import LaterLeaf
from ledger.tlog.tiles import encode_bundle
from ledger.verify.ledger import quiet, verify
from node.gossip.folders import FolderPulls
from node.service.health import status_findings
from node.service.node import Node
from node.service.process import open_machine
from node.service.status import status_of
from pledger.dossier.publishing import publish
from pledger.dossier.sources import DirectorySource
from pledger.protocol.messages import Request
from tests.support.agencies import DEADLINE_S, NODE_SECRETS
from tests.support.forking_nodes import ServedTree
from tests.support.memory_ledger import HOUR, World, seed
from tests.support.remedies import ending
from tests.support.rewrites import folder_with
from tests.support.virtual_network import Net, Peer, net_of

NAMES = ("centre", "district", "sport")


def folder_of(net: Net, name: str) -> Path:
    return net.base / "stick" / name


def read_folders(net: Net) -> None:
    """Let every agency know the peers by their folders only."""
    for name, agency in net.agencies.items():
        agency.set_peers(**{peer: folder_of(net, peer) for peer in net.agencies if peer != name})


def put(net: Net, *names: str) -> None:
    """Publish the tree of each named node into the node's folder."""
    for name in names:
        source = ServedTree(net.peers[name])
        publish(
            source, net.peers[name].node.rosters.ledger_id, source.branches, str(folder_of(net, name)), quiet
        )


@pytest.fixture
def apart(tmp_path: Path) -> Iterator[Net]:
    """Yield three running nodes that cannot reach any peer."""
    with net_of(tmp_path, *NAMES) as net:
        read_folders(net)
        net.blocked = {(sender, receiver) for sender in NAMES for receiver in NAMES}
        for name in NAMES:
            net.start(name, is_vouched=True)
        net.wait(3)
        yield net


def fill(peer: Peer, *pupils: str) -> None:
    assert peer.submit(peer.agency.grant()) == 200
    for number, pupil in enumerate(pupils):
        assert peer.submit(peer.agency.enrol(pupil, number=number)) == 200
    peer.net.wait(2)


def held(peer: Peer) -> dict[str, int]:
    return {name: peer.held(name) for name in NAMES}


@pytest.mark.slow
def test_nodes_that_never_meet_certify_each_other_s_logs(apart: Net) -> None:
    """Leaves, cards, pins and cosignatures all travel in folders."""
    fill(apart.peers["district"], "anna", "boris")
    for _ in range(6):
        put(apart, *NAMES)
        apart.wait(3)
    sizes = [held(peer) for peer in apart.peers.values()]
    assert sizes[0] == sizes[1] == sizes[2] and sizes[0]["district"] >= 4
    for peer in apart.peers.values():
        assert all(row.certified_size >= 4 for row in peer.head_list().rows if row.agency == "district")
    report = verify(DirectorySource(folder_of(apart, "sport")), apart.peers["sport"].node.rosters.ledger_id)
    assert report.verdict == "verified" and all(log.certified_size for log in report.logs)


def test_a_false_log_in_a_folder_is_named_and_the_others_are_taken(apart: Net) -> None:
    """The false log is taken too once its folder is written anew."""
    centre, district, sport = apart.peers.values()
    fill(district, "anna")
    fill(sport, "vera")
    put(apart, "district", "sport")
    [bundle] = (folder_of(apart, "district") / "log/district/1/tile/entries").rglob("000.p/*")
    data = bundle.read_bytes()
    bundle.write_bytes(data[:-1] + bytes([data[-1] ^ 1]))
    apart.wait(3)
    assert (centre.held("district"), centre.held("sport")) == (0, sport.held("sport"))
    assert "from a folder" in centre.node.replicas.pull_errors["test/district/1"]
    fill(district, "boris")
    put(apart, "district")
    apart.wait(3)
    assert centre.held("district") == district.held("district") and not centre.node.replicas.pull_errors


def test_a_signed_leaf_of_a_later_format_asks_for_an_upgrade(apart: Net) -> None:
    """The same leaf in place of a signed one is a fault of the folder."""
    centre, later = apart.peers["centre"], b"\x97\x02 whatever a later program writes"
    world = centre.agency.world
    log = world.logs["district"]

    def found_with(files: dict[str, bytes]) -> dict[str, str]:
        folder_with(files, folder_of(apart, "district"))
        apart.wait(3)
        findings = status_findings(status_of(centre.node, HOUR))
        return {found.state: found.detail for found in findings if "district" in found.detail}

    log.take(log.leaf(log.opening()))
    assert "upgrade" not in found_with(world.tree()) and centre.held("district") == 1
    log.take(log.leaf(log.entry([log.grant()], by="registrar")))
    forged = found_with(
        log.files() | {"log/district/1/tile/entries/000.p/2": encode_bundle([log.leaves[0], later])}
    )
    assert "upgrade" not in forged and "test/district/1" in centre.node.replicas.pull_errors
    readable = log.files()
    log.append(later)
    signed = found_with(log.files())
    assert signed["upgrade"] == "district" and "not being updated" not in signed.get("others", "")
    with pytest.raises(LaterLeaf, match="this node needs an upgrade"):
        centre.node.witnessing.witness.cosign_held(log.checkpoint(), HOUR * 3600)
    with ending("upgrade", centre.agency, apart) as remedy:
        remedy.quote("upgrade pledger, then: stop the node")
        apart.stop("centre")
        folder_with(readable, folder_of(apart, "district"))  # there is no later program to install
        apart.start("centre", 1)
        apart.wait(3)


@pytest.mark.slow
def test_planted_files_keep_no_log_in_a_folder_from_being_certified(apart: Net) -> None:
    district, folder = apart.peers["district"], folder_of(apart, "district")
    planted = {
        "log/copy of district/1/checkpoint": b"copied by hand",
        "log/district/1/evidence/999": b"",
        "log/centre/1/checkpoint": b"the log of a node that reads this",
        "log/sport/1/checkpoint": b"-" * 3_000_000,
        "roster/2.json": b"{}",
    }
    fill(district, "anna")
    for _ in range(4):
        put(apart, *NAMES)
        for name, data in planted.items():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_bytes(data)
        apart.wait(3)
        shutil.rmtree(folder)
    [row] = [row for row in district.head_list().rows if row.agency == "district"]
    assert row.certified_size == district.held("district") > 0


def test_a_folder_of_another_ledger_changes_nothing(apart: Net) -> None:
    before = held(apart.peers["centre"])
    for name, data in World(("district", "other")).tree().items():
        path = folder_of(apart, "district") / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data)
    apart.wait(3)
    assert held(apart.peers["centre"]) == before


def test_a_folder_that_hangs_delays_no_other(apart: Net, monkeypatch: pytest.MonkeyPatch) -> None:
    """A network disk hangs while a bundle is read, and the node can still end."""
    apart.stop("centre")
    for name in ("district", "sport"):
        fill(apart.peers[name], "anna")
    put(apart, "district", "sport")
    assert apart.peers["sport"].held("district") == 0, "else the centre might never read the hanging folder"
    config = apart.agencies["centre"].config()
    secrets = {name: seed(f"centre {name}") for name in NODE_SECRETS}
    start = partial(Node, config, secrets, Random(1).randbytes, is_vouched=True, host="machine")
    hangs, is_mended, read = threading.Event(), threading.Event(), DirectorySource.read

    def read_slowly(source: DirectorySource, path: str, offset: int = 0, *, bytes_max: int) -> bytes | None:
        if source._path == folder_of(apart, "sport"):
            hangs.wait(DEADLINE_S)  # the good folder is read only while the bad folder hangs
        elif "/entries/" in path:
            hangs.set()
            is_mended.wait(DEADLINE_S)
        return read(source, path, offset, bytes_max=bytes_max)

    async def run(thread: ThreadPoolExecutor) -> int:
        async with open_machine(config, thread) as machine, asyncio.timeout(DEADLINE_S / 2):
            node = await machine.run_in_db_thread(start)
            folders = FolderPulls(config, node.rosters, node.replicas, node.witnessing, machine)
            taking, held = asyncio.create_task(folders.run()), 0
            while not held:
                await asyncio.sleep(0.01)
                held = await machine.run_in_db_thread(node.stores.leaves.size, "test/sport/1")
            taking.cancel()
            await machine.run_in_db_thread(node.close)
            return held

    monkeypatch.setattr(DirectorySource, "read", read_slowly)
    with ThreadPoolExecutor(1) as thread:
        try:
            held = asyncio.run(run(thread))
            assert hangs.is_set()
        finally:
            is_mended.set()
    assert held == apart.peers["sport"].held("sport")


def test_the_status_names_no_folder_of_this_node(apart: Net, monkeypatch: pytest.MonkeyPatch) -> None:
    """Everybody can read the status, so the status names only the file within the folder."""
    centre, opened = apart.peers["centre"], Path.open

    def fail(path: Path, *how: Any, **more: Any) -> Any:
        if "entries" in path.parts:
            raise OSError(EIO, "Input/output error")
        return opened(path, *how, **more)

    monkeypatch.setattr(Path, "open", fail)
    fill(apart.peers["district"], "anna")
    put(apart, "district")
    apart.wait(3)
    status = apart.run(centre.service.answer(Request(method="GET", path="/v1/status"))).body.decode()
    assert "log/district/1/tile/entries/000.p/" in status and "Input/output error" in status
    assert str(apart.base) not in status


def faults_in(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [vars(record)["fields"]["detail"] for record in caplog.records if record.msg == "folder.fault"]


def cosigned_size(peer: Peer) -> int:
    return peer.node.witnessing.witness.latest("test/district/1").size


def test_a_folder_whose_entries_arrive_after_its_checkpoint_is_read_again(apart: Net) -> None:
    """Somebody copies the folder by hand, in the order of the names."""
    centre, district, _ = apart.peers.values()
    fill(district, "anna")
    put(apart, "district")
    tiles = folder_of(apart, "district") / "log/district/1/tile"
    on_the_way = tiles.rename(apart.base / "on the way")
    apart.wait(3)
    assert centre.held("district") == 0
    on_the_way.rename(tiles)
    apart.wait(70)
    assert cosigned_size(centre) == district.held("district")
    assert not centre.node.replicas.pull_errors


def test_a_node_says_once_why_it_cannot_cosign_a_folder_and_cosigns_later(
    apart: Net, caplog: pytest.LogCaptureFixture
) -> None:
    """Nobody asks this witness again, and the folder stays as it is while the clock is corrected."""
    centre, district, _ = apart.peers.values()
    fill(district, "anna")
    centre.clock_off_s = -5 * 3600
    put(apart, "district")
    apart.wait(130)
    assert cosigned_size(centre) == 0
    centre.clock_off_s = 0
    apart.wait(70)
    assert cosigned_size(centre) == district.held("district")
    [fault] = faults_in(caplog)
    assert "clock" in fault


def test_a_folder_without_faults_is_read_only_once(apart: Net, monkeypatch: pytest.MonkeyPatch) -> None:
    fill(apart.peers["district"], "anna")
    put(apart, "district")
    apart.wait(3)
    checked = list[bytes]()
    witness = apart.peers["centre"].node.witnessing.witness
    monkeypatch.setattr(witness, "cosign_held", lambda note, _: checked.append(note))
    apart.wait(70)
    assert not checked
    fill(apart.peers["sport"], "vera")
    put(apart, "sport")
    apart.wait(3)
    assert checked
