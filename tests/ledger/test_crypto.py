"""Tests of `ledger.crypto`: RFC 8032's vectors, signatures on which verifiers disagree, and encryption."""

from collections.abc import Iterator
from dataclasses import dataclass

import pytest
from hypothesis import given
from hypothesis import strategies as st
from nacl.exceptions import CryptoError
from nacl.public import PrivateKey

from ledger import crypto
from ledger.crypto import SigningKey, check_signature, is_signature
from ledger.errors import Malformed, VerificationError
from tests.support import edwards_curve
from tests.support.damaged_bytes import accepted, extended, flipped, spoiled, truncated
from tests.support.edwards_curve import (
    BASE,
    NEUTRAL,
    RFC8032,
    SMALL_ORDER_X25519,
    TORSION,
    L,
    P,
    Point,
    add,
    challenge,
    encode,
    is_equal,
    times,
)

SEED = bytes(range(32))
NONCE = bytes(range(24))


@pytest.mark.parametrize("vector", RFC8032, ids=lambda vector: vector["name"])
def test_signs_and_verifies_the_vectors_of_rfc_8032(vector: dict[str, str]) -> None:
    seed, public_key, message, signature = (
        bytes.fromhex(vector[part]) for part in ("seed", "public_key", "message", "signature")
    )
    key = SigningKey(seed)
    assert key.public_key == public_key
    assert key.sign(message) == signature
    check_signature(public_key, message, signature)


@pytest.mark.slow
def test_no_changed_signature_message_or_key_verifies() -> None:
    key, message = SigningKey(SEED), b"a portfolio"
    signature = key.sign(message)
    assert not any(is_signature(key.public_key, message, changed) for changed in spoiled(signature))
    assert not any(is_signature(key.public_key, changed, signature) for changed in spoiled(message))
    assert not any(is_signature(changed, message, signature) for changed in spoiled(key.public_key))


def test_check_signature_raises_a_verification_error() -> None:
    with pytest.raises(VerificationError):
        check_signature(SigningKey(SEED).public_key, b"", bytes(64))


def test_verify_many_answers_in_order() -> None:
    key = SigningKey(SEED)
    good = (key.public_key, b"yes", key.sign(b"yes"))
    bad = (key.public_key, b"no", key.sign(b"yes"))
    assert crypto.verify_many([good, bad, good]) == [True, False, True]
    assert crypto.verify_many([]) == []


@dataclass(frozen=True)
class EdgeCase:
    """A signature that satisfies an equation; ``key`` and ``commitment`` may be odd encodings."""

    name: str
    key: bytes
    commitment: bytes
    response: int
    message: bytes
    is_accepted: bool = False

    @property
    def signature(self) -> bytes:
        """R ‖ S."""
        return self.commitment + self.response.to_bytes(32, "little")


SECRET = 0x1234567890ABCDEF1234567890ABCDEF
NONCE_SCALAR = 0xFEDCBA0987654321FEDCBA0987654321


def _signed(
    name: str,
    secret: int,
    key_torsion: int,
    nonce: int,
    nonce_torsion: int,
    *,
    cofactorless: bool = True,
    key: bytes | None = None,
    commitment: bytes | None = None,
    reduced: bool = False,
    added: int = 0,
    is_accepted: bool = False,
) -> EdgeCase:
    """Build a signature with torsion in A and R, by messages tried until the wanted equation holds.

    ``key`` and ``commitment`` replace the canonical bytes; ``reduced`` hashes the canonical ones still.
    """
    a_point = add(times(secret, BASE), times(key_torsion, TORSION))
    r_point = add(times(nonce, BASE), times(nonce_torsion, TORSION))
    a_bytes, r_bytes = key or encode(a_point), commitment or encode(r_point)
    for attempt in range(1000):
        message = f"{name} {attempt}".encode()
        hashed = (
            challenge(encode(r_point), encode(a_point), message)
            if reduced
            else challenge(r_bytes, a_bytes, message)
        )
        if ((nonce_torsion + hashed * key_torsion) % 8 == 0) == cofactorless:
            response = (nonce + hashed * secret) % L
            assert is_equal(response, r_point, a_point, hashed, 1 if cofactorless else 8)
            assert cofactorless or not is_equal(response, r_point, a_point, hashed, 1)
            return EdgeCase(name, a_bytes, r_bytes, response + added, message, is_accepted)
    raise AssertionError("no message fits")


def _odd_neutral() -> bytes:
    """Return the neutral point with y = P + 1: reduced, it is canonical."""
    return (P + 1).to_bytes(32, "little")


def _edges() -> Iterator[EdgeCase]:
    """Yield the cases of the ed25519-speccheck table (eprint 2020/1244), built anew, and a few more."""
    yield _signed("honest", SECRET, 0, NONCE_SCALAR, 0, is_accepted=True)
    yield _signed("small A and R, S = 0", 0, 3, 0, 5)
    yield _signed("small A, mixed R", 0, 1, NONCE_SCALAR, 7)
    yield _signed("mixed A, small R", SECRET, 1, 0, 7)
    yield _signed("mixed A and R, cofactorless", SECRET, 1, NONCE_SCALAR, 3, is_accepted=True)
    yield _signed("mixed A and R, cofactored only", SECRET, 1, NONCE_SCALAR, 3, cofactorless=False)
    yield _signed("mixed A, R of order L, cofactored only", SECRET, 1, NONCE_SCALAR, 0, cofactorless=False)
    yield _signed("S + L", SECRET, 0, NONCE_SCALAR, 0, added=L)
    yield _signed("S + 14 L, high bits set", SECRET, 0, NONCE_SCALAR, 0, added=14 * L)
    yield _signed("odd R, reduced for the hash", SECRET, 0, 0, 0, commitment=_odd_neutral(), reduced=True)
    yield _signed("odd R, hashed as it stands", SECRET, 0, 0, 0, commitment=_odd_neutral())
    yield _signed("odd A, reduced for the hash", 0, 0, NONCE_SCALAR, 0, key=_odd_neutral(), reduced=True)
    yield _signed("odd A, hashed as it stands", 0, 0, NONCE_SCALAR, 0, key=_odd_neutral())
    negative_zero = (1 | 1 << 255).to_bytes(32, "little")
    yield _signed("A with x = -0", 0, 0, NONCE_SCALAR, 0, key=negative_zero)
    yield _signed("R with x = -0", SECRET, 0, 0, 0, commitment=negative_zero)


@pytest.mark.parametrize("edge", list(_edges()), ids=lambda edge: edge.name)
def test_the_profile_decides_where_verifiers_differ(edge: EdgeCase) -> None:
    """Each case satisfies some verifier's equation; we accept exactly the cases that libsodium accepts."""
    assert is_signature(edge.key, edge.message, edge.signature) == edge.is_accepted


def test_no_key_of_small_order_signs_anything() -> None:
    """With any of the eight points of small order as a key, anybody could sign any message."""
    points: list[Point] = [times(order, TORSION) for order in range(8)]
    assert len(set(points)) == 8 and NEUTRAL in points
    canonical = [encode(point) for point in points]
    encodings = {*canonical, *(bytes([*key[:31], key[31] ^ 128]) for key in canonical)}
    commitment = encode(times(NONCE_SCALAR, BASE))
    for key in encodings:
        for attempt in range(32):
            signature = commitment + NONCE_SCALAR.to_bytes(32, "little")
            assert not is_signature(key, bytes([attempt]), signature)
            assert not is_signature(key, bytes([attempt]), key + bytes(32))


def test_bytes_that_are_no_point_are_no_key() -> None:
    y = next(y for y in range(2, 100) if edwards_curve.point_of(y) is None)
    assert not is_signature(y.to_bytes(32, "little"), b"", SigningKey(SEED).sign(b""))
    with pytest.raises(Malformed):
        crypto.sealing_key_of(y.to_bytes(32, "little"))


@pytest.mark.parametrize("length", [0, 31, 33, 64])
def test_secrets_of_another_length_are_malformed(length: int) -> None:
    """libsodium would read past the end of a shorter secret."""
    wrong = bytes(length)
    with pytest.raises(Malformed):
        SigningKey(wrong)
    with pytest.raises(Malformed):
        crypto.sealing_public_key(wrong)
    with pytest.raises(Malformed):
        crypto.open_sealed(crypto.SealPurpose.REQUEST, wrong, bytes(64))


def test_a_key_does_not_show_its_seed() -> None:
    """Logs and tracebacks contain the ``repr`` of a key."""
    shown = repr(SigningKey(SEED))
    assert SEED.hex() not in shown and repr(SEED)[2:-1] not in shown and "seed" not in shown


def test_sealing_keys_are_x25519() -> None:
    """Bob's secret of RFC 7748 §6.1 gives his public key."""
    secret = bytes.fromhex("5dab087e624a8a4b79e17f8b83800ee66f3bb1292618b6fd1c2f8b27ff88e0eb")
    published = "de9edb7d7b7dc1b4d35b61c2ece435373f8343c85b78674dadfc7e146f882b4f"
    assert crypto.sealing_public_key(secret).hex() == published
    assert PrivateKey(secret).public_key.encode().hex() == published


@given(st.binary(max_size=300))
def test_sealed_bytes_open_with_the_recipients_secret(plaintext: bytes) -> None:
    recipient = crypto.sealing_public_key(SEED)
    sealed = crypto.seal(crypto.SealPurpose.REQUEST, recipient, plaintext)
    assert len(sealed) == len(plaintext) + 48 and sealed != crypto.seal(
        crypto.SealPurpose.REQUEST, recipient, plaintext
    )
    assert crypto.open_sealed(crypto.SealPurpose.REQUEST, SEED, sealed) == plaintext


@pytest.mark.parametrize("use", crypto.SealPurpose)
def test_bytes_sealed_for_one_use_open_for_no_other(use: crypto.SealPurpose) -> None:
    """A staff key opens answers and colleagues' files, and a node's key opens requests and submissions."""
    sealed = crypto.seal(use, crypto.sealing_public_key(SEED), b"a body")
    assert crypto.open_sealed(use, SEED, sealed) == b"a body"
    for other in set(crypto.SealPurpose) - {use}:
        with pytest.raises(VerificationError):
            crypto.open_sealed(other, SEED, sealed)


def test_bytes_sealed_by_a_browser_open() -> None:
    """The family's page made this vector with its own code for RFC 9180."""
    sealed = (
        "d769274c4dbb04ce1832a8ff73b665e1ce14762047a44a225c684b10e66ded5a4e21a1e9"
        "69747ea31b314b6f78b1a825d365d27bdae3"
    )
    assert crypto.open_sealed(crypto.SealPurpose.REQUEST, SEED, bytes.fromhex(sealed)) == b"a body"


def test_changed_sealed_bytes_do_not_open() -> None:
    sealed = crypto.seal(crypto.SealPurpose.REQUEST, crypto.sealing_public_key(SEED), b"a body")
    assert (
        accepted(lambda data: crypto.open_sealed(crypto.SealPurpose.REQUEST, SEED, data), truncated(sealed))
        == []
    )
    assert (
        accepted(lambda data: crypto.open_sealed(crypto.SealPurpose.REQUEST, SEED, data), extended(sealed))
        == []
    )
    # X25519 ignores the top bit of the sender's key; the message key, made from its bytes, does not.
    assert (
        accepted(lambda data: crypto.open_sealed(crypto.SealPurpose.REQUEST, SEED, data), flipped(sealed))
        == []
    )
    with pytest.raises(VerificationError):
        crypto.open_sealed(crypto.SealPurpose.REQUEST, bytes(32), sealed)


@pytest.mark.parametrize(
    "recipient", [*SMALL_ORDER_X25519, b"", bytes(31), bytes(33)], ids=lambda key: key.hex()[:16]
)
def test_nothing_is_sealed_to_a_key_that_anybody_opens(recipient: bytes) -> None:
    with pytest.raises(Malformed):
        crypto.seal(crypto.SealPurpose.REQUEST, recipient, b"a body")


def test_a_signing_key_converts_to_a_sealing_key() -> None:
    key = SigningKey(SEED)
    recipient = crypto.sealing_key_of(key.public_key)
    secret = crypto.sealing_seed_of(key)
    assert crypto.sealing_public_key(secret) == recipient
    assert (
        crypto.open_sealed(
            crypto.SealPurpose.REQUEST, secret, crypto.seal(crypto.SealPurpose.REQUEST, recipient, b"for you")
        )
        == b"for you"
    )


@pytest.mark.parametrize("public_key", [b"", bytes(31), encode(NEUTRAL), encode(TORSION), b"\xff" * 32])
def test_no_sealing_key_comes_from_a_bad_signing_key(public_key: bytes) -> None:
    with pytest.raises(Malformed):
        crypto.sealing_key_of(public_key)


@given(st.binary(max_size=300))
def test_locked_bytes_unlock(plaintext: bytes) -> None:
    locked = crypto.lock(SEED, plaintext, NONCE)
    assert locked.startswith(NONCE) and len(locked) == len(plaintext) + 40
    assert crypto.unlock(SEED, locked) == plaintext


def test_a_key_that_locks_only_once_uses_a_nonce_of_zeros() -> None:
    batch = [(bytes([number]) * 32, bytes([number]) * length) for number, length in enumerate((9, 0, 700))]
    for (key, plaintext), locked in zip(batch, crypto.lock_each(batch), strict=True):
        assert crypto.unlock(key, bytes(len(NONCE)) + locked) == plaintext
    with pytest.raises(CryptoError):
        crypto.lock_each([(bytes(31), b"x")])


def test_locked_bytes_unlock_unchanged_only() -> None:
    locked = crypto.lock(SEED, b"a data key", NONCE)
    assert accepted(lambda data: crypto.unlock(SEED, data), spoiled(locked)) == []
    assert accepted(lambda key: crypto.unlock(key, locked), spoiled(SEED)) == []


def test_a_passphrase_gives_one_key_for_its_parameters() -> None:

    def derive(passphrase: bytes = b"correct horse", salt: bytes = bytes(16), operations: int = 1) -> bytes:
        return crypto.passphrase_key(passphrase, salt, operations=operations, memory_bytes=8192)

    assert derive() == derive() and len(derive()) == 32
    assert len({derive(), derive(b"other"), derive(salt=bytes(15) + b"x"), derive(operations=2)}) == 4


@pytest.mark.parametrize(
    ("salt_bytes", "operations", "memory_bytes"),
    [(15, 1, 8192), (17, 1, 8192), (16, 0, 8192), (16, 1, 100), (16, 1, 2**50), (16, 2**40, 8192)],
)
def test_parameters_argon2_does_not_take_are_malformed(
    salt_bytes: int, operations: int, memory_bytes: int
) -> None:
    """The parameters come from a key file, which may be damaged."""
    with pytest.raises(Malformed):
        crypto.passphrase_key(b"p", bytes(salt_bytes), operations=operations, memory_bytes=memory_bytes)
