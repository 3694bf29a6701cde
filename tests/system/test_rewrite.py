"""A node gathers the cosignatures of a C2SP witness that others wrote, and that witness catches a rewrite."""

from __future__ import annotations

import asyncio
import os
import shutil
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, cast

import pytest

from ledger.origin import Origin
from ledger.tlog.checkpoint import Checkpoint, parse_checkpoint
from ledger.tlog.note import parse_note
from ledger.tlog.policy import Policy, parse_policy
from ledger.verify.ledger import audit
from ledger.verify.outside import witnessed
from node.gossip.outside_witnesses import OutsideWitnesses
from pledger.client.http_exchange import exchange, open_session
from pledger.protocol.messages import Request, Response
from tests.support.agencies import Nodes, found_agencies, free_ports, wait_for
from tests.support.forked_logs import MemoryBranch, cut, forked
from tests.support.memory_ledger import Log, MemorySource
from tests.support.merkle_trees import MemoryTree
from tests.support.operator_commands import ask
from tests.support.source_texts import ROOT
from tests.support.witness_nodes import FakeEnvironment

pytestmark = pytest.mark.slow


@contextmanager
def witness_for(vkey: str, folder: Path) -> Iterator[str]:
    """Run aics-witness for the log of ``vkey``; yield a policy that demands its cosignature on that log."""
    folders = [str(ROOT / ".venv-witness" / "bin"), os.environ["PATH"]]
    program = shutil.which("aics-witness", path=os.pathsep.join(folders))
    if program is None:
        assert not os.environ.get("CI"), "CI must not test less"
        pytest.skip("no aics-witness; make test-all installs it")
    config, [port] = ("--config", str(folder / "witness.json")), free_ports(1)
    key = subprocess.check_output([program, "init", *config, "--name", "witness.example/w1"], text=True)
    subprocess.check_output([program, "add-log", *config, "--origin", vkey.partition("+")[0], "--vkey", vkey])
    with subprocess.Popen([program, "serve", *config, "--listen", f"127.0.0.1:{port}"]) as process:
        try:
            wait_for(lambda: is_listening(port), "the witness")
            yield f"log {vkey}\nwitness w1 {key.strip()} http://127.0.0.1:{port}\nquorum w1\n"
        finally:
            process.terminate()


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class RealNetwork(FakeEnvironment):
    async def exchange(self, url: str, request: Request) -> Response:
        async with open_session(30) as session:
            return await exchange(session, url, request)


class ShownLog:
    """A log in memory, in place of a node's published files and leaves."""

    def __init__(self, log: Log) -> None:
        self.log, self.files = log, log.world.tree() | log.files()

    def checkpoint(self, origin: Origin) -> tuple[bytes, Checkpoint]:
        return self.log.checkpoint(), parse_checkpoint(parse_note(self.log.checkpoint()).text)

    def reader(self, origin: str) -> MemoryTree:
        return MemoryBranch(self.log).reader

    def publish_witnessed(self, origin: Origin, note: bytes) -> None:
        self.files[f"{origin.path}/checkpoint.witnessed"] = note


def problems_after_asking(log: Log, policy: Policy) -> list[str]:
    """Let a freshly started node of ``log`` ask the witness; return the rules that an auditor then names."""
    shown: Any = ShownLog(log)
    asyncio.run(
        OutsideWitnesses(policy, lambda: log.origin, shown, shown, RealNetwork(cast(Any, None))).run_once()
    )
    report = witnessed(audit(MemorySource(shown.files), log.world.ledger_id), policy)
    return [problem.code for problem in report.problems]


def test_the_witness_alone_catches_a_rewrite_by_all_agencies(tmp_path: Path) -> None:
    true, rewritten = forked([2, 3], shared=1)
    with witness_for(true.files()["log/district/1/vkey"].decode().strip(), tmp_path) as text:
        policy = parse_policy(text)
        for log in (cut(true, 3), true, true):
            assert problems_after_asking(log, policy) == []
        for size in (4, 5, 6):
            assert problems_after_asking(cut(rewritten, size), policy) == ["log.unwitnessed"]


def test_a_node_publishes_the_cosignature_and_does_not_count_it(tmp_path: Path, nodes: Nodes) -> None:
    agency = found_agencies(tmp_path / "agencies")["district"]
    node = agency.node()
    vkey = node.replicas.published.read("log/district/1/vkey") or b""
    url, ledger_id = node.config.url, node.rosters.ledger_id.hex()
    node.close()
    with witness_for(vkey.decode().strip(), tmp_path) as text:
        policy, settings = agency.directory / "witnesses.txt", agency.directory / "node.toml"
        policy.write_text(text)
        kept = settings.read_text().replace('witnesses = ""', "")
        settings.write_text(f'witnesses = "witnesses.txt"\n{kept}')
        nodes.start(agency)
        words = ("verify", url, "--ledger", ledger_id, "--witnesses", policy)
        wait_for(lambda: ask(*words, code=None)["verdict"] == "verified", "the cosignature")
        assert [log["certified_size"] for log in ask(*words, code=None)["logs"]] == [0]
