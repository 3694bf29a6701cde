"""Reads a stream from a compound file ([MS-CFB]), the container of an XLS workbook.

A stream is divided into sectors, and a table names the next sector of each sector. Memory and time depend
only on the length of the file. xlrd has such a reader too, but that reader follows a circle of small sectors,
or a directory whose entries share their children, until the memory is full.
"""

from __future__ import annotations

import struct
from collections.abc import Collection, Sequence

MARK = b"\xd0\xcf\x11\xe0"
"""First bytes of old documents of all office programs, and of new documents with a password."""

_HEADER = struct.Struct("<30xH16xI4xII4xI4x436s")
"""Fields of the file header: size of a sector as a power of two; first sector of the directory; least length
of a stream in normal sectors; first sector of the table of small sectors; first sector with more table
numbers; the first table numbers."""
_SECTOR_SHIFTS = (9, 12)
_SMALL_SECTOR_BYTES = 64
_ENTRY_BYTES = 128
_PLACE = struct.Struct("<116xII")
"""First sector and length of a stream, in its directory entry."""


def read_stream(data: bytes, names: Collection[str]) -> bytes:
    """Return the first stream with a name from ``names`` (capitals) in the OLE container of an XLS file.

    Raises `ValueError`, `LookupError` or an error of `struct` if the file is damaged or has no stream with
    such a name.
    """
    shift, directory, length_min, small_table, more_tables, tables = _HEADER.unpack_from(data)
    if shift not in _SECTOR_SHIFTS:
        raise ValueError(f"sector_shift={shift}")
    _, *sectors = _chunks(data, 1 << shift)
    places = [*_numbers(tables)]
    while more_tables < len(sectors) and len(places) <= len(sectors):
        *more, more_tables = _numbers(sectors[more_tables])
        places += more
    table = _numbers(b"".join(sectors[place] for place in places[: len(sectors)] if place < len(sectors)))
    root, *entries = _chunks(_chain(sectors, table, directory), _ENTRY_BYTES)
    for entry in entries:
        if entry[:64].decode("utf-16-le", "replace").partition("\0")[0].upper() in names:
            start, length = _PLACE.unpack_from(entry)
            if length < length_min:
                small_sectors = _chunks(
                    _chain(sectors, table, _PLACE.unpack_from(root)[0]), _SMALL_SECTOR_BYTES
                )
                sectors, table = small_sectors, _numbers(_chain(sectors, table, small_table))
            return _chain(sectors, table, start)[:length]
    raise LookupError(*names)


def _chunks(data: bytes, size: int) -> list[bytes]:
    """Split bytes into pieces of ``size`` bytes."""
    return [data[at : at + size] for at in range(0, len(data), size)]


def _numbers(data: bytes) -> tuple[int, ...]:
    """Return the 32-bit numbers in a part of the file."""
    return struct.unpack_from(f"<{len(data) // 4}I", data)


def _chain(sectors: Sequence[bytes], table: Sequence[int], start: int) -> bytes:
    """Return the data of a chain of sectors that begins with the sector ``start``."""
    chain = []
    while start < len(sectors):  # a number larger than every sector marks the end
        chain.append(sectors[start])
        if len(chain) > len(sectors):
            raise ValueError(f"sector={start}")
        start = table[start]
    return b"".join(chain)
