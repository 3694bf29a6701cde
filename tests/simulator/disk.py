"""Simulates a node's disk: real files, with a possible crash before and after each durable write.

`installed` wraps `Database.transaction` and the functions that write small files and segments during a run. A
crash keeps the files as they are at that step (`Disk.freeze`). The restart undoes all later changes by the
dying code (`Disk.thaw`).
"""

import contextlib
from collections import deque
from collections.abc import Callable, Iterator
from pathlib import Path
from random import Random
from typing import Any
from unittest.mock import patch

import pledger.base.files
from node.partners import change_log, held_segments
from node.store.sqlite import SqliteDatabase

_GARBAGE_BYTES_MAX = 9_000
"""Two pages of a WAL: a partly written frame, and older bytes of the disk."""
_UNSYNCED_MAX = 3
"""How many of its newest segments a node can lose in a crash, because it does not sync them."""


class Crash(BaseException):
    """The machine stops; no code of the node may catch this exception."""


class Disk:
    """The data directory of one machine."""

    def __init__(self, data: Path, random: Random, *, is_torn: bool, step: Callable[[str], None]) -> None:
        """``step`` is called at each step, and raises `Crash` where the machine stops."""
        self.data = data
        self.step = step
        self.is_lost = False
        """Whether the disk is destroyed. What a restore writes in its place meets no faults."""
        self.is_spared = False
        """Whether an operator's command runs, so that no write is a step."""
        self._random = random
        self._is_torn = is_torn
        self._kept: dict[str, bytes] | None = None
        self._opened: list[SqliteDatabase] = []
        self._unsynced = deque[str](maxlen=_UNSYNCED_MAX)

    def opened(self, database: SqliteDatabase) -> None:
        """Register a database, which must be closed before the files are restored."""
        self._opened.append(database)

    def wrote_unsynced(self, path: Path) -> None:
        """Take the step after a file was written that a crash may cut short."""
        self._unsynced.append(path.relative_to(self.data).as_posix())
        self.step("wrote")

    def copy(self) -> dict[str, bytes]:
        """Return the current files, without the WAL's index, which SQLite rebuilds."""
        files = sorted(path for path in self.data.glob("**/*") if path.is_file())
        return {
            path.relative_to(self.data).as_posix(): path.read_bytes()
            for path in files
            if not path.name.endswith("-shm")
        }

    def freeze(self, files: dict[str, bytes] | None = None) -> None:
        """Keep the current files, or ``files``, for `thaw`."""
        self._kept = self._torn(self.copy()) if files is None else files

    def thaw(self) -> None:
        """Close the databases and restore the kept files."""
        self.close()
        if self._kept is not None:
            self.put(self._kept)
        self._kept = None
        self._unsynced.clear()

    def lose(self) -> None:
        """Close the databases, and forget the files that a crash has kept."""
        self.close()
        self._kept = None
        self.is_lost = True

    def put(self, files: dict[str, bytes]) -> None:
        """Replace all files with ``files``."""
        for path in list(self.data.glob("**/*")):
            if path.is_file():
                path.unlink()
        for name, content in files.items():
            path = self.data / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)

    def close(self) -> None:
        """Close all databases."""
        for database in self._opened:
            database.close()
        self._opened.clear()

    def committed(self, path: Path, wal_bytes: int) -> None:
        """Take the step after a commit; a crash there may leave only a part of the commit's frames."""
        try:
            self.step("committed")
        except Crash:
            if self._is_torn and self._kept is not None and self._random.random() < 0.5:
                name = f"{path.name}-wal"
                written = self._kept.get(name, b"")
                if wal_bytes < len(written):
                    self._kept[name] = written[: self._random.randrange(wal_bytes, len(written))]
            raise

    def _torn(self, files: dict[str, bytes]) -> dict[str, bytes]:
        if self._is_torn:
            for name in files:
                if name.endswith("-wal") and files[name] and self._random.random() < 0.5:
                    files[name] += self._tail(files[name])
            for name in self._unsynced:
                if files.get(name) and self._random.random() < 0.5:
                    files[name] = files[name][: self._random.randrange(len(files[name]))]
        return files

    def _tail(self, wal: bytes) -> bytes:
        """Return garbage for the end of a WAL: a part of the last frame, or random bytes."""
        count = self._random.randrange(1, _GARBAGE_BYTES_MAX)
        return wal[-count:] if self._random.random() < 0.5 else self._random.randbytes(count)


@contextlib.contextmanager
def installed(disks: Callable[[], list[Disk]]) -> Iterator[None]:
    """Add a step before and after each durable write to the given disks."""
    open_database, transaction, replace = (
        SqliteDatabase.__init__,
        SqliteDatabase.transaction,
        pledger.base.files._write,
    )

    known: dict[Path, Disk] = {}

    def disk_of(path: Path) -> Disk | None:
        if path not in known and (found := [disk for disk in disks() if path.is_relative_to(disk.data)]):
            known[path] = found[0]
        disk = known.get(path)
        return None if disk is None or disk.is_lost or disk.is_spared else disk

    def opening(self: SqliteDatabase, path: Path, *arguments: Any, **options: Any) -> None:
        disk = disk_of(path)
        if disk is not None:
            disk.step("open")
        open_database(self, path, *arguments, **options)
        if disk is not None:
            disk.opened(self)

    @contextlib.contextmanager
    def stepped(self: SqliteDatabase, *, is_visit: bool = False) -> Iterator[None]:
        disk = disk_of(self.path)
        if disk is None:
            with transaction(self, is_visit=is_visit):
                yield
            return
        disk.step("begin")
        wal = self.path.with_name(f"{self.path.name}-wal")
        wal_bytes = wal.stat().st_size if wal.exists() else 0
        with transaction(self, is_visit=is_visit):
            yield
            disk.step("commit")
        disk.committed(self.path, wal_bytes)

    def replacing(path: Path, data: bytes, mode: int) -> None:
        disk = disk_of(path)
        if disk is None:
            return replace(path, data, mode)
        disk.step("replace")
        replace(path, data, mode)
        return disk.step("replaced")

    def writing(path: Path, data: bytes) -> None:
        disk = disk_of(path)
        if disk is None:
            return pledger.base.files.write_unsynced(path, data)
        disk.step("write")
        pledger.base.files.write_unsynced(path, data)
        return disk.wrote_unsynced(path)

    SqliteDatabase.__init__ = opening  # type: ignore[method-assign]
    SqliteDatabase.transaction = stepped  # type: ignore[method-assign]
    pledger.base.files._write = replacing
    try:
        with (
            patch.object(change_log, "write_unsynced", writing),
            patch.object(held_segments, "FREE_BYTES_MIN", 0),  # a container's /dev/shm has only 64 MB
        ):
            yield
    finally:
        SqliteDatabase.__init__ = open_database  # type: ignore[method-assign]
        SqliteDatabase.transaction = transaction  # type: ignore[method-assign]
        pledger.base.files._write = replace
