"""Tests of `ledger.codec`: a value has exactly one encoding, and every other input is refused."""

import tracemalloc
import unicodedata
from typing import Any

import msgpack
import pytest
from hypothesis import given
from hypothesis import strategies as st

from ledger import codec
from ledger.codec import decode, encode
from ledger.errors import Malformed
from tests.support.damaged_bytes import accepted, extended, flipped, truncated

DECOMPOSED = "\u0438\u0306"
SAMPLE: dict[str, Any] = {
    "": None,
    "bytes": bytes(range(40)),
    "list": [0, 127, 128, 255, 256, 65_535, 65_536, 2**32 - 1, 2**32, 2**63 - 1, [], {}, ""],
    "map": {"a": "é", "b": {"c": [b""]}},
    "text": "Золотой знак ГТО",
}

texts = st.text(max_size=40).map(lambda text: unicodedata.normalize("NFC", text))
atoms = st.none() | st.integers(0, 2**63 - 1) | texts | st.binary(max_size=300)
values = st.recursive(
    atoms,
    lambda inner: st.lists(inner, max_size=20) | st.dictionaries(texts, inner, max_size=20),
    max_leaves=40,
).filter(lambda value: _depth(value) <= codec.DEPTH_MAX)


def _depth(value: Any) -> int:
    if isinstance(value, dict):
        value = list(value.values())
    return 1 + max(map(_depth, value), default=0) if isinstance(value, list) else 0


@pytest.mark.parametrize(
    ("value", "encoded"),
    [
        (None, "c0"), (0, "00"), (127, "7f"), (128, "cc80"), (256, "cd0100"), (65_536, "ce00010000"),
        (2**32, "cf0000000100000000"), (2**63 - 1, "cf7fffffffffffffff"), ("", "a0"), ("aé", "a361c3a9"),
        ("x" * 32, "d920" + "78" * 32), (b"", "c400"), (b"\x01", "c40101"), ([], "90"),
        ([1, [b""]], "920191c400"), ((1, 2), "920102"), ({}, "80"), ({"b": 1, "a": 2}, "82a16102a16201"),
        ({"é": 0, "z": 1, "я": 2}, "83a17a01a2c3a900a2d18f02"),
    ],
)  # fmt: skip
def test_values_have_these_bytes(value: Any, encoded: str) -> None:
    """Numbers take their shortest form, and keys stand in the order of their UTF-8 bytes."""
    assert encode(value).hex() == encoded


@given(st.binary(max_size=200))
def test_any_bytes_are_refused_or_canonical(data: bytes) -> None:
    for value in accepted(decode, iter([data])):
        assert encode(value) == data


@pytest.mark.slow
@given(values, st.data())
def test_a_value_decodes_to_itself_and_a_changed_byte_does_not(value: Any, draw: st.DataObject) -> None:
    data = encode(value)
    assert decode(data) == value and encode(decode(data)) == data
    at = draw.draw(st.integers(0, len(data) - 1))
    changed = data[:at] + bytes([data[at] ^ draw.draw(st.integers(1, 255))]) + data[at + 1 :]
    assert all(parsed != value for parsed in accepted(decode, iter([changed])))


def test_a_damaged_sample_is_refused_or_another_value() -> None:
    data = encode(SAMPLE)
    assert decode(data) == SAMPLE
    assert accepted(decode, truncated(data)) == []
    assert accepted(decode, extended(data)) == []
    assert all(value != SAMPLE for value in accepted(decode, flipped(data)))


@pytest.mark.parametrize(
    ("name", "data"),
    [
        ("nothing", ""),
        ("integer in two bytes where one does", "cc01"),
        ("integer in three bytes", "cd0001"),
        ("integer in five bytes", "ce00000001"),
        ("integer in nine bytes", "cf0000000000000001"),
        ("signed form of a positive integer", "d001"),
        ("signed form, eight bytes", "d30000000000000001"),
        ("negative fixint", "ff"),
        ("negative integer", "d0ff"),
        ("integer above 2^63-1", "cf8000000000000000"),
        ("false", "c2"),
        ("true", "c3"),
        ("float32", "ca3f800000"),
        ("float64", "cb3ff0000000000000"),
        ("float NaN", "cb7ff8000000000000"),
        ("never used byte", "c1"),
        ("string with a long header", "d90161"),
        ("string with a longer header", "da000161"),
        ("string that is no UTF-8", "a1ff"),
        ("string with a surrogate", "a3eda080"),
        ("string with an overlong form", "a2c080"),
        ("bytes with a long header", "c5000101"),
        ("list with a long header", "dc000101"),
        ("map with a long header", "de0001a16101"),
        ("map with keys out of order", "82a16201a16102"),
        ("map with a repeated key", "82a16101a16102"),
        ("map with a repeated key and value", "82a16101a16101"),
        ("map with an integer key", "810101"),
        ("map with a bytes key", "81c4016101"),
        ("map with a nil key", "81c001"),
        ("map with a list key", "819001"),
        ("map with a map key", "818001"),
        ("fixext 1", "d40100"),
        ("fixext 16", "d801" + "00" * 16),
        ("ext 8", "c7010100"),
        ("timestamp 32", "d6ff00000000"),
        ("timestamp 96", "c70cff" + "00" * 12),
        ("timestamp of a wrong length", "d4ff00"),
        ("timestamp with too many nanoseconds", "d7ff" + "ff" * 8),
        ("second value after the first", "0101"),
        ("list declared longer than it is", "9201"),
        ("list declared of 2^32-1", "ddffffffff"),
        ("list declared of 2^32-1, begun", "ddffffffff" + "01" * 100),
        ("map declared of 2^32-1", "dfffffffff"),
        ("bytes declared of 2^32-1", "c6ffffffff"),
        ("string declared of 2^32-1", "dbffffffff"),
        ("text in decomposed form", encode("x").hex().replace("a178", "a4" + DECOMPOSED.encode().hex())),
        ("key in decomposed form", "81a4" + DECOMPOSED.encode().hex() + "00"),
    ],
)
def test_other_encodings_are_malformed(name: str, data: str) -> None:
    """Each case has given some format two encodings of a fact, or has crashed a reader."""
    with pytest.raises(Malformed):
        decode(bytes.fromhex(data))


@pytest.mark.parametrize(
    "value",
    [
        True, False, 1.0, float("nan"), -1, 2**63, 10**5000, DECOMPOSED, "\ud800", {DECOMPOSED: 1}, {1: 1},
        {b"a": 1}, {None: 1}, {"a": {True: 1}}, [set()], bytearray(b"x"), object(),
    ],
    ids=lambda value: type(value).__name__,
)  # fmt: skip
def test_values_without_an_encoding_are_malformed(value: Any) -> None:
    for nested in (value, [value], {"a": value}):
        with pytest.raises(Malformed):
            encode(nested)


def test_a_value_nests_so_deep_and_no_deeper() -> None:
    value: Any = 0
    for _ in range(codec.DEPTH_MAX // 2):
        value = [{"a": value}]
    assert decode(encode(value)) == value
    with pytest.raises(Malformed):
        encode([value])
    with pytest.raises(Malformed):
        decode(b"\x91" + encode(value))


@pytest.mark.parametrize("opening", [b"\x91", b"\x81\xa1a", b"\xdc\x00\x01", b"\xdd\x00\x01\x00\x00"])
@pytest.mark.parametrize("depth", [17, 600, 100_000])
def test_a_nesting_bomb_is_malformed(opening: bytes, depth: int) -> None:
    with pytest.raises(Malformed):
        decode(opening * depth + b"\x00")


def test_a_value_that_holds_itself_is_malformed() -> None:
    cycle: list[Any] = []
    cycle.append(cycle)
    with pytest.raises(Malformed):
        encode(cycle)


@pytest.mark.parametrize("filler", [b"\x00", b"\x90", b"\x80", b"\xc0"])
def test_a_value_for_each_byte_is_malformed(filler: bytes) -> None:
    """Zeros and empty lists take many times their bytes in memory, so the parser stops early."""
    part = b"\xdc" + (4_000).to_bytes(2) + filler * 4_000
    with pytest.raises(Malformed, match="too many values for its length"):
        decode(b"\xdc" + (300).to_bytes(2) + part * 300)


@pytest.mark.parametrize("opening", [b"\xdc\x10\x00", b"\xdd\x00\x10\x00\x00", b"\xde\x10\x00\xa1a"])
def test_a_list_that_only_claims_to_be_long_takes_no_memory(opening: bytes) -> None:
    """A list is allocated when its length is read, so three bytes could reserve thirty thousand."""
    tracemalloc.start()
    with pytest.raises(Malformed):
        decode(opening * 300 + bytes(codec.ITEMS_MAX))  # msgpack itself refuses more items than bytes
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert peak < 2_000_000


@pytest.mark.parametrize("count", [2, 200, 3_000])
def test_integers_as_keys_are_malformed_at_the_first(count: int) -> None:
    """Integers can be chosen to collide in a dict, which then takes the square of their number to fill."""
    pairs = b"".join(b"\xce" + number.to_bytes(4) + b"\xc0" for number in range(2**16, 2**16 + count))
    with pytest.raises(Malformed, match="not allowed for map key"):
        decode(b"\xde" + count.to_bytes(2) + pairs + bytes(60_000))


def test_an_honest_value_full_of_lists_is_read() -> None:
    """A value may hold hundreds of small lists, or thousands of lists that each hold a hash."""
    small: list[Any] = [[]] * codec.ITEMS_FREE
    assert decode(encode(small)) == small
    hashes = [[bytes(32), 1]] * codec.ITEMS_MAX
    assert decode(encode(hashes)) == hashes
    with pytest.raises(Malformed):
        decode(encode([*hashes, None]))
    assert len(decode(encode([*hashes, None]), items_max=codec.ITEMS_MAX + 1)) == len(hashes) + 1


def test_longer_input_than_allowed_is_malformed() -> None:
    data = encode(bytes(100))
    assert decode(data, bytes_max=len(data)) == bytes(100)
    with pytest.raises(Malformed, match="the limit is 101"):
        decode(data, bytes_max=101)


def test_maps_are_written_in_the_order_of_their_keys_bytes() -> None:
    keys = ["b", "", "é", "ab", "a", "ж", "\U0001f600", "\uffff"]
    ordered = sorted(keys, key=str.encode)
    assert encode(dict.fromkeys(keys, 1)) == msgpack.packb(dict.fromkeys(ordered, 1))
    assert encode([dict.fromkeys(keys)]) == msgpack.packb([dict.fromkeys(ordered)])


class _Stored(codec.MapForm, frozen=True):
    names: list[str]


def test_a_private_file_is_read_back_with_its_types() -> None:
    value = {(b"id", "Алёна"): (_Stored(names=["д'Арк"]), True)}
    assert codec.load(dict[tuple[bytes, str], tuple[_Stored, bool]], codec.dump(value), "file") == value


@pytest.mark.parametrize(
    "data",
    [
        pytest.param(b"", id="empty"),
        pytest.param(b"\x81\xa5names\x90\x00", id="trailing byte"),
        pytest.param(b"\x81\xa5names\x91\x01", id="another type"),
        pytest.param(b"\x81\xa5names\x91\xa1\xff", id="not UTF-8"),
        pytest.param(b"\x81\xa5names\xdd\xff\xff\xff\xff", id="claims four billion items"),
        pytest.param(b"\x81\xa5names" + b"\x91" * 1_000_000, id="deep"),
        pytest.param(b"\x81\xda\x10\x00" + b"\x1b" * 4096 + b"\x00", id="long key with escapes"),
    ],
)
def test_a_hostile_private_file_gets_a_short_and_printable_error(data: bytes) -> None:
    with pytest.raises(Malformed, match=r"^file: ") as caught:
        codec.load(_Stored, data, "file")
    assert str(caught.value).isprintable() and len(str(caught.value)) < 300


def test_a_text_that_is_not_unicode_is_not_dumped() -> None:
    """The name of a file can have such bytes."""
    with pytest.raises(Malformed):
        codec.dump(["\udcff.csv"])


@pytest.mark.parametrize("data", [b'["a"', b"[1]", b'["\xff"]'])
def test_a_damaged_json_file_is_refused_by_its_name(data: bytes) -> None:
    with pytest.raises(Malformed, match="the list of names"):
        codec.load_json(list[str], data, "the list of names")
