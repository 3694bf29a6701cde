"""Tests of `ledger.tlog.merkle` against RFC 6962's definition, published vectors and changed proofs."""

import json
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ledger.errors import Malformed, VerificationError
from ledger.tlog import merkle
from ledger.tlog.checkpoint import parse_hash
from ledger.tlog.merkle import (
    CompactRange,
    check_consistency,
    check_inclusion,
    prove_consistency,
    prove_inclusion,
    root_at,
    root_of,
    subtree_of,
    subtree_root,
)
from tests.support.merkle_trees import MemoryTree, consistency_proof, inclusion_path, leaf_hashes, tree_root

VECTORS = Path(__file__).parents[2] / "vectors"
TREE = json.loads((VECTORS / "merkle.json").read_text())
WITNESS = json.loads((VECTORS / "witness.json").read_text())
LEAVES = [merkle.leaf_hash(bytes.fromhex(leaf)) for leaf in TREE["leaves"]]
ROOTS = [bytes.fromhex(root) for root in TREE["roots"]]
BIG = leaf_hashes(70_000)
SIZES = [1, 2, 255, 256, 257, 511, 512, 513, 65_535, 65_536, 65_537, 65_792, 69_999, 70_000]

QUICK = {1, 256, 257, 65_537}
EDGES = [pytest.param(size, marks=[] if size in QUICK else pytest.mark.slow) for size in SIZES]


@pytest.fixture(scope="module", params=[8, 4], ids=["tiles", "store"])
def big(request: pytest.FixtureRequest) -> MemoryTree:
    """Return a tree of 70,000 leaves, in the levels of tiles or in the levels that a node stores."""
    return MemoryTree(BIG, request.param)


def test_published_leaves_and_roots() -> None:
    """Leaf hashes and the roots of sizes 0 to 8 are those of transparency-dev's test tree."""
    assert [leaf.hex() for leaf in LEAVES] == TREE["leaf_hashes"]
    assert [root_of(LEAVES[:size]) for size in range(9)] == ROOTS
    assert [root_at(MemoryTree(LEAVES), size) for size in range(9)] == ROOTS
    assert ROOTS[0] == merkle.EMPTY_ROOT


def test_published_proofs() -> None:
    tree = MemoryTree(LEAVES)
    one_to_eight = [bytes.fromhex(part) for part in TREE["consistency_1_to_8"]]
    six_to_eight = [bytes.fromhex(part) for part in TREE["consistency_6_to_8"]]
    assert prove_inclusion(tree, 0, 8) == prove_consistency(tree, 1, 8) == one_to_eight
    assert prove_consistency(tree, 6, 8) == six_to_eight
    check_inclusion(LEAVES[0], 0, 8, one_to_eight, ROOTS[8])
    check_consistency(1, 8, one_to_eight, ROOTS[1], ROOTS[8])
    check_consistency(6, 8, six_to_eight, ROOTS[6], ROOTS[8])


@pytest.mark.parametrize("size", [1, 2, 4, 128, 256])
def test_a_complete_subtree_has_the_rfcs_root(size: int) -> None:
    assert subtree_of(BIG[:size]) == tree_root(BIG[:size]) == root_of(BIG[:size])


def test_the_proofs_of_a_published_witness_run() -> None:
    leaves = [bytes([0x2A, index]) + bytes(30) for index in range(5)]
    tree = MemoryTree(leaves)
    roots = {checkpoint["size"]: parse_hash(checkpoint["root"]) for checkpoint in WITNESS["checkpoints"]}
    for old, new in ((1, 3), (3, 5)):
        proof = [parse_hash(part) for part in WITNESS[f"consistency_{old}_to_{new}"]]
        assert root_of(leaves[:new]) == roots[new]
        assert prove_consistency(tree, old, new) == proof
        check_consistency(old, new, proof, roots[old], roots[new])


@pytest.mark.slow
def test_every_proof_of_small_trees_is_the_rfcs_and_holds() -> None:
    leaves = leaf_hashes(40)
    tree = MemoryTree(leaves)
    roots = [tree_root(leaves[:size]) for size in range(41)]
    for size in range(1, 41):
        for index in range(size):
            path = inclusion_path(index, leaves[:size])
            assert prove_inclusion(tree, index, size) == path
            assert merkle.prove_inclusion_in(leaves[:size], index) == path
            check_inclusion(leaves[index], index, size, path, roots[size])
        for old in range(1, size + 1):
            proof = consistency_proof(old, leaves[:size])
            assert prove_consistency(tree, old, size) == proof
            check_consistency(old, size, proof, roots[old], roots[size])


@pytest.mark.slow
@given(st.data())
def test_proofs_across_tiles_are_the_rfcs(big: MemoryTree, data: st.DataObject) -> None:
    size = data.draw(st.integers(1, 70_000) | st.sampled_from(SIZES))
    index = data.draw(st.integers(0, size - 1))
    old = data.draw(st.integers(1, size) | st.sampled_from([part for part in SIZES if part <= size]))
    path, proof = prove_inclusion(big, index, size), prove_consistency(big, old, size)
    root = root_at(big, size)
    check_inclusion(BIG[index], index, size, path, root)
    check_consistency(old, size, proof, root_at(big, old), root)


@pytest.mark.parametrize("size", EDGES)
def test_a_root_takes_one_read_a_level_and_a_proof_two(big: MemoryTree, size: int) -> None:
    big.reads.clear()
    root = tree_root(BIG[:size])
    assert root_at(big, size) == root and big.reads_at_most() == 1
    assert merkle.range_at(big, size).root() == root and big.reads_at_most() == 1
    for index in {0, size // 2, size - 1}:
        assert prove_inclusion(big, index, size) == inclusion_path(index, BIG[:size])
        assert big.reads_at_most() <= 2
    for old in {1, size // 2 or 1, size - 1 or 1, size}:
        assert prove_consistency(big, old, size) == consistency_proof(old, BIG[:size])
        assert big.reads_at_most() <= 2


class SameLeaves:
    """A tree of 2^63-1 equal leaves."""

    level_bits = 8

    def __init__(self) -> None:
        self.nodes = [bytes(32)]
        for _ in range(63):
            self.nodes.append(merkle.node_hash(self.nodes[-1], self.nodes[-1]))

    def hashes(self, level: int, start: int, count: int) -> list[bytes]:
        """Return the same hash ``count`` times."""
        return [self.nodes[8 * level]] * count


def test_the_largest_tree_has_proofs() -> None:
    reader, size = SameLeaves(), merkle.SIZE_MAX
    root = root_at(reader, size)
    for index in (0, 1, 2**62, size - 1):
        path = prove_inclusion(reader, index, size)
        assert len(path) <= merkle.PROOF_HASHES_MAX
        check_inclusion(bytes(32), index, size, path, root)
    old = 2**62 + 12_345
    check_consistency(old, size, prove_consistency(reader, old, size), root_at(reader, old), root)


def _spoiled_proofs(proof: list[bytes], wrong: list[bytes]) -> Iterator[list[bytes]]:
    """Yield the proof shortened, lengthened, reordered, and with each bit changed."""
    for at, part in enumerate(proof):
        bits = ((int.from_bytes(part) ^ (1 << bit)).to_bytes(32) for bit in range(256))
        for changed in (part[:-1], part + b"\x00", b"", *bits):
            yield [*proof[:at], changed, *proof[at + 1 :]]
        yield proof[:at] + proof[at + 1 :]
    for extra in (bytes(32), b"", *wrong, *proof):
        for at in range(len(proof) + 1):
            yield [*proof[:at], extra, *proof[at:]]
    if len(proof) > 1:
        yield from (proof[::-1], [])


def _refused(check: Callable[..., None], *arguments: object) -> bool:
    try:
        check(*arguments)
    except VerificationError:
        return True
    return False


@pytest.mark.parametrize("size", [1, 2, 3, 5, 7, 8])
def test_no_changed_inclusion_proof_holds(size: int) -> None:
    tree, root = MemoryTree(LEAVES), ROOTS[size]
    for index, leaf in enumerate(LEAVES[:size]):
        proof = prove_inclusion(tree, index, size)
        for changed in _spoiled_proofs(proof, [leaf, root]):
            assert _refused(check_inclusion, leaf, index, size, changed, root)
        for place in {*range(-2, size + 3), index ^ 1, index ^ 2, index + 2**63, -index - 1} - {index}:
            assert _refused(check_inclusion, leaf, place, size, proof, root)
        for wrong in (b"", bytes(32), leaf[:-1], leaf + b"\x00", LEAVES[index - 1]):
            assert _refused(check_inclusion, wrong, index, size, proof, root)
        for wrong in (b"", bytes(32), root[:-1], ROOTS[size - 1], LEAVES[index - 1]):
            assert _refused(check_inclusion, leaf, index, size, proof, wrong)


@pytest.mark.parametrize("index", range(8))
def test_an_inclusion_proof_of_another_shape_does_not_hold(index: int) -> None:
    proof = prove_inclusion(MemoryTree(LEAVES), index, 8)
    for size in (-8, -1, 0, 1, index, 16, 17, 2**62):
        assert _refused(check_inclusion, LEAVES[index], index, size, proof, ROOTS[8])


@pytest.mark.parametrize(("old", "new"), [(1, 2), (1, 8), (2, 8), (3, 7), (4, 8), (5, 8), (6, 8), (7, 8)])
def test_no_changed_consistency_proof_holds(old: int, new: int) -> None:
    proof = prove_consistency(MemoryTree(LEAVES), old, new)
    old_root, new_root = ROOTS[old], ROOTS[new]
    for changed in _spoiled_proofs(proof, [old_root, new_root]):
        assert _refused(check_consistency, old, new, changed, old_root, new_root)
    for size in {0, -1, old - 1, old + 1, new, new + 1} - {old}:
        assert _refused(check_consistency, size, new, proof, old_root, new_root)
    for wrong in (b"", bytes(32), old_root[:-1], new_root):
        assert _refused(check_consistency, old, new, proof, wrong, new_root)
    for wrong in (b"", bytes(32), new_root[:-1], old_root):
        assert _refused(check_consistency, old, new, proof, old_root, wrong)
    assert _refused(check_consistency, old, new, proof, new_root, old_root)
    assert _refused(check_consistency, new, old, proof, old_root, new_root)


def test_hashes_of_another_length_prove_nothing() -> None:
    """A byte that is moved from a hash to its neighbour gives the same parent hash."""
    for wrong in (b"", bytes(31), bytes(33)):
        assert _refused(check_inclusion, wrong, 0, 1, [], wrong)
        assert _refused(check_consistency, 5, 5, [], wrong, wrong)
    left, right = LEAVES[:2]
    assert _refused(check_inclusion, left + right[:1], 0, 2, [right[1:]], ROOTS[2])
    assert _refused(check_inclusion, left[:-1], 0, 2, [left[-1:] + right], ROOTS[2])
    moved = merkle.node_hash(left[:-1], left[-1:] + right)
    assert _refused(check_consistency, 1, 2, [left[-1:] + right], left[:-1], moved)


def test_equal_sizes_need_equal_roots_and_no_proof() -> None:
    check_consistency(5, 5, [], ROOTS[5], ROOTS[5])
    for proof, root in (([], ROOTS[6]), ([ROOTS[5]], ROOTS[5]), ([bytes(32)], ROOTS[5])):
        with pytest.raises(VerificationError):
            check_consistency(5, 5, proof, ROOTS[5], root)


@pytest.mark.parametrize("new", [0, 1, 8])
def test_consistency_from_nothing_is_always_refused(new: int) -> None:
    for proof in ([], [ROOTS[new]]):
        with pytest.raises(VerificationError):
            check_consistency(0, new, proof, ROOTS[0], ROOTS[new])
    assert prove_consistency(MemoryTree(LEAVES), 0, new) == []


def test_a_node_is_no_leaf() -> None:
    """Second preimage: the tree over two nodes does not pass for the tree over their leaves."""
    left, right = (merkle.node_hash(*LEAVES[at : at + 2]) for at in (0, 2))
    assert root_of([left, right]) == ROOTS[4]  # the caller alone says what is a leaf *hash*
    assert merkle.leaf_hash(LEAVES[0] + LEAVES[1]) != left
    with pytest.raises(VerificationError):
        check_inclusion(left, 0, 4, [right], ROOTS[4])


@pytest.mark.parametrize(
    "ask",
    [
        lambda tree: prove_inclusion(tree, 8, 8),
        lambda tree: prove_inclusion(tree, -1, 8),
        lambda tree: prove_inclusion(tree, 0, 0),
        lambda tree: prove_inclusion(tree, 0, 2**63),
        lambda tree: prove_consistency(tree, 9, 8),
        lambda tree: prove_consistency(tree, -1, 8),
        lambda tree: prove_consistency(tree, 1, 2**63),
        lambda tree: merkle.prove_inclusion_in(LEAVES, 8),
        lambda tree: merkle.prove_inclusion_in([], 0),
        lambda tree: root_at(tree, -1),
        lambda tree: root_at(tree, 2**63),
        lambda tree: subtree_root(tree, 4, 4),
        lambda tree: subtree_root(tree, 2, 5),
        lambda tree: subtree_root(tree, 1, 3),
        lambda tree: subtree_root(tree, -4, 4),
        lambda tree: merkle.range_at(tree, -1),
    ],
)
def test_questions_no_tree_answers_are_malformed(ask: Callable[[MemoryTree], object]) -> None:
    """Indices and sizes come from requests, so nothing is read before they are checked."""
    tree = MemoryTree(LEAVES)
    with pytest.raises(Malformed):
        ask(tree)
    assert tree.reads == []


def test_a_subtree_is_the_root_of_its_leaves(big: MemoryTree) -> None:
    for start, end in ((0, 3), (4, 7), (256, 300), (512, 1_024), (65_536, 66_000), (65_536, 69_999)):
        assert subtree_root(big, start, end) == tree_root(BIG[start:end])


def test_a_reader_that_gives_too_little_is_malformed() -> None:

    class Short(MemoryTree):
        def hashes(self, level: int, start: int, count: int) -> list[bytes]:
            return super().hashes(level, start, count)[:-1]

    for ask in (lambda tree: root_at(tree, 5), lambda tree: prove_inclusion(tree, 1, 5)):
        with pytest.raises(Malformed):
            ask(Short(LEAVES))


@given(st.integers(0, 600), st.integers(0, 40))
def test_a_compact_range_resumes_where_it_stopped(size: int, more: int) -> None:
    tree = CompactRange()
    for leaf in BIG[:size]:
        tree.append(leaf)
    root = tree.root()
    assert root == root_of(BIG[:size])
    restored, twin = CompactRange.of(tree.size, tree.hashes), tree.copy()
    for leaf in BIG[size : size + more]:
        restored.append(leaf)
        twin.append(leaf)
    assert restored.size == twin.size == size + more
    assert restored.root() == twin.root() == root_of(BIG[: size + more])
    assert (tree.size, tree.root()) == (size, root)


@pytest.mark.parametrize("size", [0, 1, 4, 255, 256, 512])
@pytest.mark.parametrize("more", [0, 1, 3, 4, 64])
def test_leaves_that_are_added_together_give_the_same_tree(size: int, more: int) -> None:
    tree = CompactRange()
    tree.extend(BIG[:size])
    tree.extend(BIG[size : size + more])
    assert (tree.size, tree.root()) == (size + more, root_of(BIG[: size + more]))
    with pytest.raises(Malformed):
        tree.extend([bytes(31)])


@pytest.mark.parametrize(
    ("size", "hashes"),
    [
        (1, []), (0, [bytes(32)]), (3, [bytes(32)]), (4, [bytes(32)] * 2), (1, [bytes(31)]), (-1, []),
        (2**63, [bytes(32)]),
    ],
)  # fmt: skip
def test_a_compact_range_of_other_parts_is_malformed(size: int, hashes: list[bytes]) -> None:
    with pytest.raises(Malformed):
        CompactRange.of(size, hashes)


def test_only_hashes_are_appended() -> None:
    tree = CompactRange()
    tree.append(LEAVES[0])
    for wrong in (b"", b"leaf", bytes(31), bytes(33), bytes(64)):
        with pytest.raises(Malformed):
            tree.append(wrong)
    assert (tree.size, tree.root()) == (1, ROOTS[1])
