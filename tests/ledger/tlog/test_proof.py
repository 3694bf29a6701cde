"""Tests of `ledger.tlog.proof`: a published proof, our own proofs, and changed proofs."""

import hashlib
import json
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ledger.crypto import SigningKey
from ledger.errors import Malformed, VerificationError
from ledger.tlog import merkle, proof
from ledger.tlog.checkpoint import Checkpoint, sign_checkpoint
from ledger.tlog.note import encode_base64, parse_vkey, verifier_of
from ledger.tlog.proof import TlogProof, check_proof, format_proof, parse_proof
from tests.support.damaged_bytes import accepted, flipped, spoiled
from tests.support.merkle_trees import MemoryTree

VECTORS = Path(__file__).parents[2] / "vectors"
LOG = json.loads((VECTORS / "log.json").read_text())
PUBLISHED = (VECTORS / "five.tlog-proof").read_bytes()
FIVE = merkle.leaf_hash(b"five")
LOG_KEY = parse_vkey(LOG["vkey"])

KEY = SigningKey(b"k" * 32)
ORIGIN = "region.example/school-board/1"
VERIFIER = verifier_of(ORIGIN, KEY.public_key)
NOTE = sign_checkpoint(Checkpoint(origin=ORIGIN, size=1, root=FIVE), KEY)
RECEIPT = TlogProof(extra=b"five", index=0, hashes=(), checkpoint=NOTE)


def test_the_published_proof_holds() -> None:
    assert hashlib.sha256(PUBLISHED).hexdigest().startswith("05d07729c1a55a63")
    read = parse_proof(PUBLISHED)
    assert (read.extra, read.index, len(read.hashes)) == (None, 4, 3)
    checkpoint = check_proof(read, FIVE, LOG_KEY)
    assert (checkpoint.origin, checkpoint.size) == (LOG["origin"], 7)
    assert format_proof(read) == PUBLISHED


def test_the_published_proof_is_what_we_make() -> None:
    leaves = [merkle.leaf_hash(entry.encode()) for entry in LOG["entries"]]
    hashes = tuple(merkle.prove_inclusion(MemoryTree(leaves), 4, 7))
    checkpoint = parse_proof(PUBLISHED).checkpoint
    assert format_proof(TlogProof(extra=None, index=4, hashes=hashes, checkpoint=checkpoint)) == PUBLISHED


@pytest.mark.slow
def test_every_change_of_a_proof_shows() -> None:
    for data in (PUBLISHED, format_proof(RECEIPT)):
        assert parse_proof(data) not in accepted(parse_proof, spoiled(data))


@pytest.mark.slow
def test_no_changed_proof_proves() -> None:
    """Only the lines of unknown keys may change, because nothing authenticates them."""
    witness_line = PUBLISHED.index("— witness".encode())
    for end in range(witness_line):
        assert accepted(_check, iter([PUBLISHED[:end]])) == []
    for at in range(witness_line):
        for changed in flipped(PUBLISHED[at : at + 1]):
            data = PUBLISHED[:at] + changed + PUBLISHED[at + 1 :]
            assert accepted(_check, iter([data])) == []


def _check(data: bytes) -> Checkpoint:
    return check_proof(parse_proof(data), FIVE, LOG_KEY)


def test_a_proof_of_another_leaf_key_or_origin_fails_verification() -> None:
    read = parse_proof(PUBLISHED)
    for leaf in (merkle.leaf_hash(b"six"), bytes(32), b"", FIVE[:-1], FIVE + b"\x00"):
        with pytest.raises(VerificationError):
            check_proof(read, leaf, LOG_KEY)
    with pytest.raises(VerificationError):
        check_proof(read, FIVE, VERIFIER)
    with pytest.raises(VerificationError):
        check_proof(read, FIVE, verifier_of("example.com/log/other", LOG_KEY.public_key))


def test_extra_data_proves_nothing_by_itself() -> None:
    forged = TlogProof(extra=b"a better mark", index=0, hashes=(), checkpoint=NOTE)
    assert check_proof(forged, FIVE, VERIFIER).size == 1
    assert forged.extra is not None
    with pytest.raises(VerificationError):
        check_proof(forged, merkle.leaf_hash(forged.extra), VERIFIER)


@given(
    st.none() | st.binary(min_size=1, max_size=200),
    st.integers(0, 2**63 - 1),
    st.lists(st.binary(min_size=32, max_size=32), max_size=63),
)
def test_a_proof_is_read_as_written(extra: bytes | None, index: int, hashes: list[bytes]) -> None:
    made = TlogProof(extra=extra, index=index, hashes=tuple(hashes), checkpoint=NOTE)
    data = format_proof(made)
    assert parse_proof(data) == made
    assert format_proof(parse_proof(data)) == data


@given(st.binary(max_size=200))
def test_any_bytes_are_a_proof_or_malformed(data: bytes) -> None:
    header = proof.HEADER.encode() + b"\n"
    heads = [b"", header, header + b"index 0\n", header + b"extra "]
    accepted(parse_proof, (head + data + tail for head in heads for tail in (b"", b"\n\n" + NOTE)))


HASH = encode_base64(bytes(32))


@pytest.mark.parametrize(
    "head",
    [
        "",
        "\n",
        "c2sp.org/tlog-proof@v1",
        "c2sp.org/tlog-proof@v2\nindex 0",
        "C2SP.org/tlog-proof@v1\nindex 0",
        " c2sp.org/tlog-proof@v1\nindex 0",
        "c2sp.org/tlog-proof@v1\r\nindex 0",
        "c2sp.org/tlog-proof@v1\n\nindex 0",
        "c2sp.org/tlog-proof@v1\nextra AA==",
        "c2sp.org/tlog-proof@v1\nextra \nindex 0",
        "c2sp.org/tlog-proof@v1\nextra\nindex 0",
        "c2sp.org/tlog-proof@v1\nextra AB==\nindex 0",
        "c2sp.org/tlog-proof@v1\nextra AA\nindex 0",
        "c2sp.org/tlog-proof@v1\nextra  AA==\nindex 0",
        "c2sp.org/tlog-proof@v1\nextra AA==\nextra AA==\nindex 0",
        "c2sp.org/tlog-proof@v1\nindex 0\nextra AA==",
        "c2sp.org/tlog-proof@v1\nindex",
        "c2sp.org/tlog-proof@v1\nindex ",
        "c2sp.org/tlog-proof@v1\nindex 00",
        "c2sp.org/tlog-proof@v1\nindex 01",
        "c2sp.org/tlog-proof@v1\nindex -0",
        "c2sp.org/tlog-proof@v1\nindex +1",
        "c2sp.org/tlog-proof@v1\nindex 1_0",
        "c2sp.org/tlog-proof@v1\nindex 0 ",
        "c2sp.org/tlog-proof@v1\nindex \u0667",
        "c2sp.org/tlog-proof@v1\nindex 9223372036854775808",
        "c2sp.org/tlog-proof@v1\nindex " + "9" * 5_000,
        "c2sp.org/tlog-proof@v1\nindex 0\nindex 0",
        "c2sp.org/tlog-proof@v1\nindex 0\n" + HASH[:-1],
        "c2sp.org/tlog-proof@v1\nindex 0\n" + HASH.replace("A=", "B="),
        "c2sp.org/tlog-proof@v1\nindex 0\n" + HASH + " ",
        "c2sp.org/tlog-proof@v1\nindex 0\n" + HASH + HASH,
        "c2sp.org/tlog-proof@v1\nindex 0\nAAAA",
        "c2sp.org/tlog-proof@v1\nindex 0\n" + "\n".join([HASH] * 64),
        "c2sp.org/tlog-proof@v1\nindex 0\n" + "\n".join([HASH] * 1_000),
    ],
    ids=lambda head: repr(head[23:50]),
)
def test_other_heads_are_malformed(head: str) -> None:
    with pytest.raises(Malformed):
        parse_proof(head.encode() + b"\n\n" + NOTE)


@pytest.mark.parametrize(
    "checkpoint", [b"", b"\n", NOTE[:-1], NOTE + b"\n", b"\n" + NOTE, NOTE.replace(b"\n1\n", b"\n01\n")]
)
def test_other_checkpoints_are_malformed(checkpoint: bytes) -> None:
    with pytest.raises(Malformed):
        parse_proof(b"c2sp.org/tlog-proof@v1\nindex 0\n\n" + checkpoint)
    with pytest.raises(Malformed):
        TlogProof(extra=None, index=0, hashes=(), checkpoint=checkpoint)


@pytest.mark.parametrize(
    ("extra", "index", "hashes"),
    [
        (b"", 0, ()), (bytes(65_536), 0, ()), (None, -1, ()), (None, 2**63, ()), (None, 0, (bytes(31),)),
        (None, 0, (bytes(32),) * 64),
    ],
)  # fmt: skip
def test_other_proofs_cannot_be_made(extra: bytes | None, index: int, hashes: tuple[bytes, ...]) -> None:
    with pytest.raises(Malformed):
        TlogProof(extra=extra, index=index, hashes=hashes, checkpoint=NOTE)


def test_the_largest_proof_fits_its_bound() -> None:
    text, signature = NOTE.split(b"\n\n")
    filler = b"x" * (65_536 - len(NOTE) - 1) + b"\n"
    largest = TlogProof(
        extra=bytes(65_535),
        index=2**63 - 1,
        hashes=(bytes(32),) * 63,
        checkpoint=text + b"\n" + filler + b"\n" + signature,
    )
    data = format_proof(largest)
    assert parse_proof(data) == largest
    assert len(data) <= proof.PROOF_BYTES_MAX
    with pytest.raises(Malformed, match="the proof is too large"):
        parse_proof(data + bytes(proof.PROOF_BYTES_MAX))
