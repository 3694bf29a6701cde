"""The curve of Ed25519 in plain arithmetic (RFC 8032 §5.1), to build signatures that verifiers disagree on.

Slow and not constant-time: for tests only. It holds both verification equations, so that each vector can be
shown to satisfy the equation before libsodium's profile refuses it.
"""

import hashlib
import json
from pathlib import Path

P = 2**255 - 19
L = 2**252 + 27742317777372353535851937790883648493
D = -121665 * pow(121666, -1, P) % P

Point = tuple[int, int]
Projective = tuple[int, int, int, int]

NEUTRAL: Point = (0, 1)
RFC8032 = json.loads((Path(__file__).parents[1] / "vectors" / "rfc8032.json").read_text())["vectors"]
SMALL_ORDER_X25519 = [
    bytes(32),
    (1).to_bytes(32, "little"),
    bytes.fromhex("e0eb7a7c3b41b8ae1656e3faf19fc46ada098deb9c32b1fd866205165f49b800"),
    bytes.fromhex("5f9c95bca3508c24b1d0b1559c83ef5b04445cc4581c8e86d8224eddd09f1157"),
    (P - 1).to_bytes(32, "little"),
]


def _add(left: Projective, right: Projective) -> Projective:
    """Add two points without a division (RFC 8032 §5.1.4)."""
    (x1, y1, z1, t1), (x2, y2, z2, t2) = left, right
    a, b = (y1 - x1) * (y2 - x2) % P, (y1 + x1) * (y2 + x2) % P
    c, d = 2 * D * t1 * t2 % P, 2 * z1 * z2 % P
    e, f, g, h = b - a, d - c, d + c, b + a
    return e * f % P, g * h % P, f * g % P, e * h % P


def _projective(point: Point) -> Projective:
    return *point, 1, point[0] * point[1] % P


def _affine(point: Projective) -> Point:
    inverse = pow(point[2], -1, P)
    return point[0] * inverse % P, point[1] * inverse % P


def add(left: Point, right: Point) -> Point:
    """Return the sum of two points."""
    return _affine(_add(_projective(left), _projective(right)))


def times(scalar: int, point: Point) -> Point:
    """Return ``scalar`` times ``point``."""
    total, power = _projective(NEUTRAL), _projective(point)
    while scalar:
        if scalar & 1:
            total = _add(total, power)
        power = _add(power, power)
        scalar >>= 1
    return _affine(total)


def point_of(y: int) -> Point | None:
    """Return the point with this y and the even x, if there is one."""
    square = (y * y - 1) * pow(D * y * y + 1, -1, P) % P
    x = pow(square, (P + 3) // 8, P)
    if x * x % P != square:
        x = x * pow(2, (P - 1) // 4, P) % P
    if x * x % P != square:
        return None
    return (P - x if x & 1 else x), y


def encode(point: Point) -> bytes:
    """Return the canonical 32 bytes of a point."""
    x, y = point
    return (y | (x & 1) << 255).to_bytes(32, "little")


def _torsion() -> Point:
    """Return a point of order 8."""
    for y in range(2, 100):
        point = point_of(y)
        if point is not None and times(4, times(L, point)) != NEUTRAL:
            return times(L, point)
    raise AssertionError("no point of order 8 among small y")


_BASE = point_of(4 * pow(5, -1, P) % P)
assert _BASE is not None
BASE: Point = _BASE
TORSION = _torsion()


def challenge(commitment: bytes, key: bytes, message: bytes) -> int:
    """Return SHA-512(R ‖ A ‖ M) mod L of the bytes as they are given."""
    return int.from_bytes(hashlib.sha512(commitment + key + message).digest(), "little") % L


def is_equal(response: int, commitment: Point, key: Point, hashed: int, cofactor: int) -> bool:
    """Return whether cofactor * S * B = cofactor * (R + k * A), without any of the strict checks."""
    right = add(commitment, times(hashed, key))
    return times(cofactor * response, BASE) == times(cofactor, right)


def second_signature(secret: bytes, message: bytes) -> bytes:
    """Return a valid Ed25519 signature with another nonce than RFC 8032 prescribes."""
    hashed = hashlib.sha512(secret).digest()
    scalar = int.from_bytes(hashed[:32], "little") & ((1 << 254) - 8) | (1 << 254)
    nonce = int.from_bytes(hashlib.sha512(b"another nonce" + message).digest(), "little") % L
    public = encode(times(scalar, BASE))
    commitment = encode(times(nonce, BASE))
    response = (nonce + challenge(commitment, public, message) * scalar) % L
    return commitment + response.to_bytes(32, "little")
