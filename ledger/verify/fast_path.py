"""The fast path of the verifier: judges bundles of *plain* leaves at the speed of signature checks.

A plain leaf is a private entry in which nothing is wrong. Private leaves of the same author differ only in
``prev``, hour, root and signature, which are at fixed places of the canonical form. The bytes around them
decide everything else. `judge_bundle` judges a bundle without the log, on any core, and `extend_plain`
appends the result to a log. Both return None if they are *not sure* that all leaves are valid. Then
``ledger.log.chain.extend`` judges the bundle from the start and reports problems. So nothing is ever refused
here, and a test checks that `extend` accepts everything that is accepted here.
"""

from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import lru_cache
from hashlib import sha256

from ledger.crypto import verify_many
from ledger.days import EpochDay, EpochHour
from ledger.entry import DOMAIN, Header, parse_header
from ledger.errors import Malformed
from ledger.governance.authorization import Author, judge_author
from ledger.log.chain import ChainState, key_role_violations
from ledger.log.leaf import HOUR_MAX
from ledger.tlog.merkle import HASH_BYTES
from ledger.tlog.tiles import Tile, bundles_of, decode_bundle

_HEAD = b"\x96\x01\xc4\x20"
"""The first bytes of a leaf: an array of six items, version 1, and the length of ``prev``, 32 bytes."""
_LONG = 0xCE
"""The byte before an hour of four bytes."""
_SIGNATURE = b"\xc4\x40"
"""The bytes before a signature."""
_NO_BODIES = 0x90
"""The last byte of a private leaf: an empty list of bodies."""
_LEAST_BYTES = 144
"""Lower bound for the length of a leaf: head 4, ``prev`` 32, hour 5, lengths 2 + 2, signature 64, empty
bodies 1, and at least 34 bytes of header."""
_LONG_HOUR = 0x1_0000
"""Earlier hours (before 1977) have a shorter encoding."""
AHEAD_MAX = 128
"""Most bundles that are checked in advance. So many fit into `AHEAD_BYTES_MAX`, and keep a cluster busy."""
AHEAD_BYTES_MAX = 8 * 1024 * 1024
_HEADERS_KEPT = 8192
"""Size of the cache of headers, some 3 MB. Neighbouring bundles have a header for each author, day and number
of records."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PlainLeaves:
    """Summary of a bundle of private leaves that passed the fast check.

    Rules that depend on earlier leaves are not checked yet.
    """

    prev: bytes
    hours: tuple[EpochHour, EpochHour]
    """Hour of the first leaf and of the last leaf. The hours never go back."""
    writers: frozenset[tuple[bytes, EpochDay]]
    """The key of each author, with the days on which the author's leaves were received."""
    ledger_id: bytes
    agency: str
    hashes: bytes
    """The leaf hashes, as a hash tile has them."""
    entry_ids: bytes
    records: int


type Judge = Callable[[], "PlainLeaves | None"]
type JudgeAhead = Callable[[bytes, int], Judge]
"""Function that takes the bytes and the width of a bundle. It returns a function that is called later for the
result."""


def judge_later(bundle: bytes, width: int) -> Judge:
    """Return a function that runs the fast check of a bundle of leaves (`judge_bundle`) when called.

    This is the `JudgeAhead` that does no work in advance.
    """
    return lambda: judge_bundle(bundle, width)


def judge_bundle(bundle: bytes, width: int) -> PlainLeaves | None:
    """Check a bundle of ``width`` ordinary private leaves fast; return a summary, or None if in doubt."""
    try:
        raws = decode_bundle(bundle, width)
    except Malformed:
        return None
    return judge_plain_leaves(raws)


def judge_plain_leaves(raws: Sequence[bytes]) -> PlainLeaves | None:
    """Check form, links and signatures of 1 to 256 private leaves; return a summary, or None if in doubt.

    The leaves need not be a whole bundle.
    """
    if not _have_plain_form(raws):
        return None

    heads = [raw[41:-99] for raw in raws]
    headers = _headers_of_one_log(set(heads))
    if headers is None:
        return None

    hashes = [sha256(b"\x00" + raw).digest() for raw in raws]
    hours = [raw[37:41] for raw in raws]
    if not _are_linked(raws, hashes, hours):
        return None

    keys = {head: header.author for head, header in headers.items()}
    texts = [DOMAIN + raw[43:-67] for raw in raws]
    signed = zip(map(keys.__getitem__, heads), texts, [raw[-65:-1] for raw in raws], strict=True)
    if not all(verify_many(list(signed))):
        return None

    first = headers[heads[0]]
    counts = {head: header.records_count for head, header in headers.items()}
    return PlainLeaves(
        prev=raws[0][4:36],
        hours=(int.from_bytes(hours[0]), int.from_bytes(hours[-1])),
        writers=frozenset(
            (keys[head], int.from_bytes(hour) // 24) for head, hour in set(zip(heads, hours, strict=True))
        ),
        ledger_id=first.ledger_id,
        agency=first.agency,
        hashes=b"".join(hashes),
        entry_ids=b"".join([sha256(text).digest() for text in texts]),
        records=sum(map(counts.__getitem__, heads)),
    )


def _have_plain_form(raws: Sequence[bytes]) -> bool:
    """Return whether all leaves have the fixed bytes of a private leaf at the usual places."""
    return all(
        len(raw) > _LEAST_BYTES
        and raw.startswith(_HEAD)
        and raw[36] == _LONG
        and raw[-67:-65] == _SIGNATURE
        and raw[-1] == _NO_BODIES
        for raw in raws
    )


def _headers_of_one_log(heads: set[bytes]) -> dict[bytes, Header] | None:
    """Parse each header; return None if one is invalid, or if they name different ledgers or agencies."""
    headers = {}
    for head in heads:
        header = _parse_prefixed_header(head)
        if header is None:
            return None
        headers[head] = header
    logs = {(header.ledger_id, header.agency) for header in headers.values()}
    return headers if len(logs) == 1 else None


def _are_linked(raws: Sequence[bytes], hashes: list[bytes], hours: list[bytes]) -> bool:
    """Return whether each leaf names the leaf before, and the hours are valid and never go back."""
    return (
        [raw[4:36] for raw in raws[1:]] == hashes[:-1]
        and hours == sorted(hours)
        and int.from_bytes(hours[0]) >= _LONG_HOUR
        and int.from_bytes(hours[-1]) <= HOUR_MAX
    )


def _parse_prefixed_header(head: bytes) -> Header | None:
    """Parse an entry's header from two length bytes and the header without its root; None if invalid."""
    length = len(head) - 2 + HASH_BYTES
    return header_of(head[2:]) if length < 256 and head[:2] == bytes((0xC4, length)) else None


@lru_cache(maxsize=_HEADERS_KEPT)
def header_of(head: bytes) -> Header | None:
    """Parse the header of a private entry from its first bytes, ``head``; None for any other bytes.

    The last 32 bytes of a header are the root of the records. They are missing in ``head``, and zeros in the
    result.
    """
    with suppress(Malformed):
        header = parse_header(head + bytes(HASH_BYTES))
        if not header.is_public:
            return header
    return None


def extend_plain(state: ChainState, plain_leaves: PlainLeaves) -> ChainState | None:
    """Return the log state after leaves that `judge_bundle` checked, or None if any leaf may be invalid here.

    The caller makes sure that the log does not have the entries yet.
    """
    is_moving = state.moving is not None and not state.moving.is_complete
    is_at_place = (plain_leaves.prev, plain_leaves.ledger_id, plain_leaves.agency) == (
        state.head,
        state.ledger_id,
        state.origin.agency,
    )
    if not is_at_place or not state.size or state.undecided_at is not None or is_moving:
        return None
    if plain_leaves.hours[0] < state.hour:
        return None
    if not all(_may_write(state, *writer) for writer in plain_leaves.writers):
        return None
    tree = state.tree.copy()
    tree.extend(split(plain_leaves.hashes))
    return replace(state, tree=tree, head=plain_leaves.hashes[-HASH_BYTES:], hour=plain_leaves.hours[1])


def _may_write(state: ChainState, key: bytes, day: EpochDay) -> bool:
    author = judge_author(state.authority, key, day=day, index=state.size)
    return isinstance(author, Author) and not key_role_violations(
        author, state.authority, is_public=False, day=day, index=state.size
    )


def split(hashes: bytes) -> list[bytes]:
    """Split concatenated hashes into a list of 32-byte hashes."""
    return [hashes[at : at + HASH_BYTES] for at in range(0, len(hashes), HASH_BYTES)]


def bundles_ahead(
    size: int,
    peek: Callable[[Tile], bytes | None],
    judge_ahead: JudgeAhead,
) -> Iterator[tuple[Tile, PlainLeaves | None]]:
    """Yield each bundle of a log's leaves with its summary from the fast check, or with None if in doubt.

    ``size`` is the number of leaves. Some bundles are judged ahead, so that all cores work. How many does not
    depend on the machine, so the same files are read everywhere. ``peek`` returns the content of a file, or
    None.
    """
    waiting = deque[tuple[Tile, int, Judge]]()
    ahead_bytes = 0
    for tile in bundles_of(0, size):
        if tile.index == 0:  # has the opening, which is never plain
            waiting.append((tile, 0, _unsure))
            continue
        raw = peek(tile)
        if raw is None:
            yield from ((done, judge()) for done, _, judge in waiting)
            waiting.clear()
            ahead_bytes = 0
            yield tile, None  # if the caller cannot read the file either, the caller stops
            continue
        waiting.append((tile, len(raw), judge_ahead(raw, tile.width)))
        ahead_bytes += len(raw)
        while len(waiting) >= AHEAD_MAX or ahead_bytes > AHEAD_BYTES_MAX:
            done, done_bytes, judge = waiting.popleft()
            ahead_bytes -= done_bytes
            yield done, judge()
    yield from ((done, judge()) for done, _, judge in waiting)


def _unsure() -> None:
    """Return None, which sends a bundle of leaves to the full check."""
