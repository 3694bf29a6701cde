"""Builds Merkle trees and proofs by the definition of RFC 6962, without our code."""

from collections.abc import Sequence
from functools import lru_cache
from hashlib import sha256


def node(left: bytes, right: bytes) -> bytes:
    """Return H(0x01 ‖ left ‖ right)."""
    return sha256(b"\x01" + left + right).digest()


def split(count: int) -> int:
    """Return the largest power of two smaller than ``count``."""
    power = 1
    while power * 2 < count:
        power *= 2
    return power


def tree_root(leaves: Sequence[bytes]) -> bytes:
    """Return MTH of RFC 6962 §2.1, over leaf hashes."""
    if not leaves:
        return sha256(b"").digest()
    if len(leaves) == 1:
        return leaves[0]
    return _tile_root(tuple(leaves)) if len(leaves) == 256 else _join(leaves)


def _join(leaves: Sequence[bytes]) -> bytes:
    middle = split(len(leaves))
    return node(tree_root(leaves[:middle]), tree_root(leaves[middle:]))


_tile_root = lru_cache(maxsize=1024)(_join)
"""Tests ask for the roots of the same full tiles again and again."""


def inclusion_path(index: int, leaves: Sequence[bytes]) -> list[bytes]:
    """Return PATH of RFC 6962 §2.1.1."""
    if len(leaves) == 1:
        return []
    middle = split(len(leaves))
    if index < middle:
        return [*inclusion_path(index, leaves[:middle]), tree_root(leaves[middle:])]
    return [*inclusion_path(index - middle, leaves[middle:]), tree_root(leaves[:middle])]


def consistency_proof(old: int, leaves: Sequence[bytes], *, is_known: bool = True) -> list[bytes]:
    """Return PROOF of RFC 6962 §2.1.2 (its SUBPROOF with ``is_known`` as b)."""
    if old == len(leaves):
        return [] if is_known else [tree_root(leaves)]
    middle = split(len(leaves))
    if old <= middle:
        return [*consistency_proof(old, leaves[:middle], is_known=is_known), tree_root(leaves[middle:])]
    return [*consistency_proof(old - middle, leaves[middle:], is_known=False), tree_root(leaves[:middle])]


def leaf_hashes(count: int, salt: bytes = b"") -> list[bytes]:
    """Return distinct leaf hashes."""
    return [sha256(b"\x00" + salt + index.to_bytes(8)).digest() for index in range(count)]


class MemoryTree:
    """A `HashReader` over leaf hashes that records every read, and refuses a read across tiles."""

    def __init__(self, leaves: Sequence[bytes], level_bits: int = 8) -> None:
        self.level_bits = level_bits
        self.width = width = 1 << level_bits
        self.levels = [list(leaves)]
        while len(self.levels[-1]) >= width:
            below = self.levels[-1]
            full = range(0, len(below) - width + 1, width)
            self.levels.append([tree_root(below[start : start + width]) for start in full])
        self.reads: list[tuple[int, int, int]] = []

    def hashes(self, level: int, start: int, count: int) -> list[bytes]:
        """Nodes [start, start + count) of a tile level."""
        assert count >= 1 and start // self.width == (start + count - 1) // self.width, "a read crosses tiles"
        assert start + count <= len(self.levels[level]), "a read beyond the complete nodes"
        self.reads.append((level, start, count))
        return self.levels[level][start : start + count]

    def reads_at_most(self) -> int:
        """Return the most reads of any one level since the last call."""
        levels = [level for level, _, _ in self.reads]
        self.reads.clear()
        return max(map(levels.count, levels), default=0)
