"""A ledger whose agencies go back to an old state together, and so remove an entry; and trees as folders."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from tests.support.forked_logs import forked


def rewritten(removed: int = 1, added: int = 2) -> tuple[bytes, dict[str, bytes], dict[str, bytes]]:
    """Return the ledger id, and the trees before and after the district's last entries were replaced."""
    logs = forked([removed, added], shared=1)
    world, trees = logs[0].world, []
    for log in logs:
        world.logs["district"] = log
        trees.append(world.tree())
    return world.ledger_id, trees[0], trees[1]


def folder_with(files: Mapping[str, bytes], folder: Path) -> Path:
    """Write a tree into ``folder``, and return the folder."""
    for name, data in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(data)
    return folder
