"""Compares the histories of a log that several static trees hold, by their checkpoints and hash tiles."""

from __future__ import annotations

from dataclasses import dataclass, replace

from ledger.errors import MissingData, VerificationError
from ledger.log.layout import LogPath, Source, format_tree_path, read_file
from ledger.origin import Origin
from ledger.tlog.checkpoint import Checkpoint, parse_checkpoint
from ledger.tlog.merkle import HASH_BYTES, LEVEL_BITS, check_consistency, prove_consistency
from ledger.tlog.note import parse_note
from ledger.tlog.tiles import TILE_WIDTH, Tile, split_tile
from pledger.dossier.sources import branches_in


@dataclass(frozen=True, slots=True)
class TileReader:
    """The hashes of a log of ``size`` leaves in a static tree, as a `HashReader`."""

    source: Source
    log: LogPath
    size: int
    level_bits: int = LEVEL_BITS

    def hashes(self, level: int, start: int, count: int) -> list[bytes]:
        """Read ``count`` hashes of a level from their tile; raise `MissingData` if the tile is missing."""
        index, first = divmod(start, TILE_WIDTH)
        width = min(TILE_WIDTH, (self.size >> (LEVEL_BITS * level)) - index * TILE_WIDTH)
        path = replace(self.log, file=Tile(level=level, index=index, width=width))
        data = read_file(self.source, path)
        if data is None or len(data) != width * HASH_BYTES:
            raise MissingData("{path} is not there", format_tree_path(path))
        return split_tile(data, width)[first : first + count]


@dataclass(frozen=True, slots=True, kw_only=True)
class PublishedBranch:
    """A branch of an era in a static tree, at the checkpoint that was read. Nothing of it is verified."""

    source: Source
    path: LogPath
    """Path of the checkpoint."""
    note: bytes
    checkpoint: Checkpoint

    @property
    def reader(self) -> TileReader:
        """The hash tree of the branch."""
        return TileReader(self.source, self.path, self.checkpoint.size)

    def read(self, file: str | Tile) -> bytes | None:
        """Return a file of this branch, or None."""
        return read_file(self.source, replace(self.path, file=file))

    def contains(self, other: PublishedBranch) -> bool:
        """Return whether this branch equals ``other``, or provably continues it. Equal sizes cost no read."""
        old, new = other.checkpoint, self.checkpoint
        if old.size >= new.size or not old.size:
            return not old.size or (old.size, old.root) == (new.size, new.root)
        try:
            proof = prove_consistency(self.reader, old.size, new.size)
            check_consistency(old.size, new.size, proof, old.root, new.root)
        except VerificationError:
            return False
        return True

    def contradicts(self, other: PublishedBranch) -> bool:
        """Return whether neither branch continues the other."""
        return not self.contains(other) and not other.contains(self)


def read_branch(source: Source, origin: Origin, name: str = "") -> PublishedBranch | None:
    """Return a branch of an era, by default the main branch; None if ``source`` has no checkpoint of it."""
    path = LogPath(origin.agency, origin.era, name, "checkpoint")
    note = read_file(source, path)
    if note is None:
        return None
    return PublishedBranch(
        source=source, path=path, note=note, checkpoint=parse_checkpoint(parse_note(note).text)
    )


def read_branches(source: Source, origin: Origin) -> list[PublishedBranch]:
    """Return all branches of an era that ``source`` has, the main branch first."""
    branches = (read_branch(source, origin, name) for name in ("", *branches_in(source, origin)))
    return [branch for branch in branches if branch is not None]


def two_histories(one: PublishedBranch, other: PublishedBranch) -> VerificationError:
    """Return the error for two branches that contradict each other."""
    return VerificationError(
        "{origin} has two histories: one of {size} entries with root {root}, and one of {other_size} with "
        "root {other_root}",
        one.checkpoint.origin,
        one.checkpoint.size,
        one.checkpoint.root.hex(),
        other.checkpoint.size,
        other.checkpoint.root.hex(),
    )
