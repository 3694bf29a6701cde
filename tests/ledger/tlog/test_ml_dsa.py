"""ML-DSA-44 cosignatures. The library proofbundle 6.3.1 has made the one in the vectors, on a log of ours."""

from dataclasses import replace
from pathlib import Path

import pytest

from ledger.errors import Malformed, VerificationError
from ledger.tlog.cosignature import check_cosignature, is_cosigned
from ledger.tlog.note import TYPE_ML_DSA, format_vkey, parse_note, parse_vkey, verifier_of
from ledger.tlog.policy import parse_policy
from ledger.verify.ledger import audit
from ledger.verify.outside_witnesses import require_witnesses
from tests.support.both_verifiers import agreed
from tests.support.memory_ledger import MemorySource, World

VECTORS = Path(__file__).parents[2] / "vectors"
COSIGNED = (VECTORS / "ml_dsa_cosignature.txt").read_bytes()
VKEY = (VECTORS / "ml_dsa_witness.vkey").read_text().strip()
NOTE, WITNESS = parse_note(COSIGNED), parse_vkey(VKEY)
LINE = NOTE.lines[1]


def flipped(data: bytes):
    number = int.from_bytes(data)
    return ((number ^ 1 << bit).to_bytes(len(data)) for bit in range(8 * len(data)))


def test_another_programs_cosignature_is_accepted() -> None:
    assert check_cosignature(NOTE.text, LINE, WITNESS) == 1_800_000_000
    assert format_vkey(WITNESS) == VKEY


@pytest.mark.slow
def test_each_flipped_bit_of_time_signature_or_key_fails() -> None:
    lines = [replace(LINE, signature=signature) for signature in flipped(LINE.signature)]
    assert not is_cosigned(replace(NOTE, lines=tuple(lines)), WITNESS)
    for key in flipped(WITNESS.public_key):
        other = replace(WITNESS, public_key=key)
        assert not is_cosigned(replace(NOTE, lines=(replace(LINE, key_id=other.key_id),)), other)


@pytest.mark.parametrize(
    ("old", "new"), [("sport/1", "sport/2"), ("test", "t" * 300), ("\n2\n", "\n3\n"), ("\n5Kk", "\n6Kk")]
)
def test_origin_size_and_root_are_signed(old: str, new: str) -> None:
    with pytest.raises(VerificationError, match="is invalid"):
        check_cosignature(NOTE.text.replace(old, new), LINE, WITNESS)


@pytest.mark.parametrize("name", ["witness.example/other", "w" * 256])
def test_the_witnesses_name_is_signed(name: str) -> None:
    renamed = verifier_of(name, WITNESS.public_key, TYPE_ML_DSA)
    with pytest.raises(VerificationError, match="is invalid"):
        check_cosignature(NOTE.text, replace(LINE, name=name, key_id=renamed.key_id), renamed)


def test_a_key_or_signature_of_another_length_is_refused() -> None:
    with pytest.raises(Malformed, match="has 32 bytes, expected 1312"):
        verifier_of("witness.example", bytes(32), TYPE_ML_DSA)
    with pytest.raises(VerificationError, match="malformed"):
        check_cosignature(NOTE.text, replace(LINE, signature=LINE.signature[:72]), WITNESS)


@pytest.mark.parametrize(("is_there", "codes"), [(True, []), (False, ["log.unwitnessed"])])
def test_a_policy_can_demand_it(*, is_there: bool, codes: list[str]) -> None:
    world = World(("sport",))
    files = world.tree() | ({"log/sport/1/checkpoint.witnessed": COSIGNED} if is_there else {})
    assert agreed(files, world.ledger_id)["verdict"] == "verified"
    policy = parse_policy(f"witness notary {VKEY}\nquorum notary\n")
    report = require_witnesses(audit(MemorySource(files), world.ledger_id), policy)
    assert [problem.code for problem in report.problems] == codes
