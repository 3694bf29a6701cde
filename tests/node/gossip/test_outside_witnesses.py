"""A node collects the cosignature of a witness with an ML-DSA-44 key, and release 0.8.0 reads its log."""

import struct
import subprocess
import sys
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.asymmetric.mldsa import MLDSA44PrivateKey

from ledger.tlog.note import TYPE_ML_DSA, SignatureLine, format_line, format_vkey, verifier_of
from pledger.protocol.messages import Response
from tests.releases.history import Program, source_of
from tests.support.agencies import Nodes
from tests.support.operator_commands import ask, say
from tests.support.virtual_network import net_of

pytestmark = pytest.mark.slow

NAME, URL = "witness.example/pq", "http://127.0.0.1:1"
KEY = MLDSA44PrivateKey.from_seed_bytes(bytes(32))
VERIFIER = verifier_of(NAME, KEY.public_key().public_bytes_raw(), TYPE_ML_DSA)


def answer_for(checkpoint) -> Response:
    origin, time = checkpoint.origin.encode(), 1_800_000_000
    form = f">12s{len(NAME) + 1}pQ{len(origin) + 1}pQQ32s"
    signed = struct.pack(
        form, b"subtree/v1\n", NAME.encode(), time, origin, 0, checkpoint.size, checkpoint.root
    )
    line = SignatureLine(name=NAME, key_id=VERIFIER.key_id, signature=time.to_bytes(8) + KEY.sign(signed))
    return Response(status=200, body=f"{format_line(line)}\n".encode(), content_type="text/plain")


def test_a_dossier_carries_the_cosignature(tmp_path: Path, nodes: Nodes) -> None:
    with net_of(tmp_path, "district") as net:
        agency = net.agencies["district"]
        policy = agency.directory / "witnesses.txt"
        policy.write_text(f"witness notary {format_vkey(VERIFIER)} {URL}\nquorum notary\n")
        agency.change_config('witnesses = ""', 'witnesses = "witnesses.txt"')
        node = net.start("district", is_vouched=True).node
        net.wait(10)
        net.pages[URL] = answer_for(node.all_logs.published.checkpoint(agency.origin)[1])
        net.wait_for(lambda: node.stores.leaves.witnessed_checkpoint(str(agency.origin)), 300)
    nodes.serve(agency, is_vouched=True)
    dossier = tmp_path / "dossier.zip"
    say("export", "--from", agency.url, "-o", dossier)
    verify = ("verify", dossier, "--ledger", agency.world.ledger_id.hex())
    assert ask(*verify, "--witnesses", policy)["problems"] == []
    old = Program(Path(sys.executable), source_of("0.8.0", tmp_path))
    assert subprocess.run(old.command(*verify), capture_output=True).returncode == 0
