"""Writes large logs directly into the databases of nodes, without the sequencer's checks.

`grow` writes valid leaves of private entries. `pad` writes noise of the same size, ten times as fast. With
noise only the Merkle tree is real, which is enough for work that does not read old leaves.
"""

import hashlib
import random
import time
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from ledger import codec
from ledger.crypto import SigningKey
from ledger.entry import DOMAIN
from ledger.governance.roster import LATEST_FORMAT
from ledger.log.chain import extend
from ledger.tlog.checkpoint import Checkpoint, sign_checkpoint
from ledger.tlog.merkle import leaf_hash, range_at
from node.api import routes
from node.directory.config import load_config
from node.service.node import Node
from node.store.log_state import stored_leaf
from node.store.logs import MAIN, StoredLeaf, place_of
from tests.support.agencies import Agency
from tests.support.memory_ledger import DAY, HOUR, World, key

STEP = 1 << 16
"""Leaves of one transaction: 25 MB."""
SNAPSHOT_S_MAX = 1800
"""Longest wait for a snapshot, enough for a million records on a busy machine."""
_MARK = bytes(range(1, 33)), bytes(range(101, 165))
"""Placeholders for root and signature in the pattern of a leaf."""
_NOISE_BYTES = 264
"""Size of the leaf of a private entry."""


def reopened(
    folder: Path, names: Sequence[str] = ("district",), *, format: int = LATEST_FORMAT
) -> dict[str, Agency]:
    """Return the agencies that `found_agencies` has made in a folder, perhaps in another process."""
    world = World(names, opened=False, format=format)
    ports = {name: load_config(folder / name).port for name in names}
    return {name: Agency(world, name, folder / name, port) for name, port in ports.items()}


def wait_replicated(agency: Agency) -> None:
    """Wait until all partners of a running node have its snapshot. Ask rarely, because that costs it time."""
    end_s = time.monotonic() + SNAPSHOT_S_MAX
    while True:
        partners = agency.status()["replication"]["partners"]
        if partners and all(partner["has_replica"] for partner in partners):
            return
        assert time.monotonic() < end_s, partners
        time.sleep(1)


def found(agency: Agency) -> Node:
    """Open the agency's node in this process, and grant a clerk if the log has none."""
    node = agency.node()
    if node.own.sequencer.state.size > 1:
        return node
    [answer] = routes.answer_submissions(node.records, [agency.seal(agency.grant())], HOUR)
    assert answer.status == 200, answer
    return node


def grow(owner: Agency, nodes: Sequence[Node], size: int) -> None:
    """Append signed entries to the owner's log up to ``size``. The first node is the owner's node."""
    state = nodes[0].own.sequencer.state
    signer = key(f"{owner.name} clerk")
    hour = max(HOUR, state.hour)
    head = state.head
    for start in range(state.size, size, STEP):
        leaves = list(_leaves(owner, start, min(size, start + STEP), hour=hour, head=head, signer=signer))
        head = leaves[-1].leaf_hash
        for holder in nodes:
            with holder.stores.database.transaction():
                holder.stores.leaves.append(str(owner.origin), leaves)
    _sign(owner, nodes, hour, head)


def pad(owner: Agency, nodes: Sequence[Node], size: int) -> None:
    """Append noise and a last signed entry to the owner's log up to ``size``, at all these nodes."""
    start = nodes[0].own.sequencer.state.size
    end = size - 1
    for first in range(start, end, STEP):
        rows = list(_noise(first, min(end, first + STEP)))
        hashes = [leaf_hash for _, leaf_hash, _ in rows]
        for holder in nodes:
            with holder.stores.database.transaction():
                branch = holder.stores.leaves._own_branch(str(owner.origin), MAIN)
                base = place_of(branch, 0)
                holder.stores.database.write_many(
                    f"INSERT INTO leaf (place, leaf_hash, leaf) VALUES (? + {base}, ?, ?)", rows
                )
                holder.stores.leaves._complete_subtrees(str(owner.origin), MAIN, branch, first, hashes)
    for holder in nodes:
        _write_places(holder, str(owner.origin), start, end)
    [head] = nodes[0].stores.leaves.hashes(str(owner.origin), 0, end - 1, 1)
    state = nodes[0].own.sequencer.state
    tree = range_at(nodes[0].stores.leaves.reader(str(owner.origin)), end)
    nodes[0].own.sequencer.state = replace(state, tree=tree, head=head)
    grow(owner, nodes, size)


def _noise(start: int, end: int) -> Iterator[tuple[int, bytes, bytes]]:
    """Yield index, hash and bytes of random leaves. Every node gets the same leaves."""
    noise = random.Random(start)
    for index in range(start, end):
        raw = noise.randbytes(_NOISE_BYTES)
        yield index, leaf_hash(raw), raw


def _sign(owner: Agency, nodes: Sequence[Node], hour: int, head: bytes) -> None:
    """Sign a checkpoint for the stored leaves, and bring the owner's sequencer up to date."""
    node = nodes[0]
    origin = str(owner.origin)
    tree = range_at(node.stores.leaves.reader(origin), node.stores.leaves.size(origin))
    checkpoint = Checkpoint(origin=origin, size=tree.size, root=tree.root())
    note = sign_checkpoint(checkpoint, key(f"{owner.name} log"))
    for holder in nodes:
        with holder.stores.database.transaction():
            holder.stores.leaves.put_checkpoint(origin, note, tree.size, checkpoint.root)
    node.own.sequencer.state = replace(node.own.sequencer.state, tree=tree, head=head, hour=hour)
    node.own.sequencer.report_commit()


def copy(owner: Agency, node: Node, copier: Node) -> None:
    """Copy the owner's log from ``node`` to ``copier``."""
    origin = str(owner.origin)
    state = copier.all_logs.states()[str(owner.origin)]
    raws = list(node.stores.leaves.leaves(origin, state.size, node.stores.leaves.size(origin)))
    if not raws:
        return
    _, judged = extend(state, raws, lambda entry_id: False)
    note = node.stores.leaves.newest_checkpoint(origin)
    assert note is not None
    with copier.stores.database.transaction():
        copier.stores.leaves.append(origin, [stored_leaf(*pair) for pair in zip(judged, raws, strict=True)])
        copier.stores.leaves.put_checkpoint(
            origin, note, state.size + len(raws), node.own.sequencer.state.tree.root()
        )


def _leaves(
    owner: Agency, start: int, end: int, *, hour: int, head: bytes, signer: SigningKey
) -> Iterator[StoredLeaf]:
    before, middle, after, close = _pattern(owner, hour)
    header_start = middle.index(_header_head(owner))
    between = middle[:header_start]
    header_head = middle[header_start:]
    for index in range(start, end):
        root = hashlib.sha256(b"bench %d" % index).digest()
        header = header_head + root
        message = DOMAIN + header
        raw = before + head + between + header + after + signer.sign(message) + close
        head = leaf_hash(raw)
        yield StoredLeaf(index=index, leaf=raw, leaf_hash=head, entry_id=hashlib.sha256(message).digest())


def _header_head(owner: Agency) -> bytes:
    """Return a header without its root, which comes last."""
    author = key(f"{owner.name} clerk").public_key
    fields = [1, owner.world.ledger_id, owner.name, author, DAY, 0, 4, _MARK[0]]
    return codec.encode(fields)[:-32]


def _pattern(owner: Agency, hour: int) -> tuple[bytes, bytes, bytes, bytes]:
    """Return the bytes of a leaf around its link, root and signature."""
    link = bytes([255]) * 32
    raw = codec.encode([1, link, hour, _header_head(owner) + _MARK[0], _MARK[1], []])
    before, rest = raw.split(link)
    middle, rest = rest.split(_MARK[0])
    after, close = rest.split(_MARK[1])
    return before, middle, after, close


def _write_places(node: Node, origin: str, start: int, end: int) -> None:
    """Write entry ids for the noise in ascending order. In random order, this would take hours."""
    branch = node.stores.leaves._own_branch(origin, MAIN)
    apart = (1 << 64) // (end - start)
    for first in range(start, end, STEP):
        places = range(first, min(end, first + STEP))
        rows = (((at - start) * apart - (1 << 63), place_of(branch, at)) for at in places)
        with node.stores.database.transaction():
            node.stores.database.write_many("INSERT INTO entry_place (prefix, place) VALUES (?, ?)", rows)
