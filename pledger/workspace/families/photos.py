"""Checks the header of a photo from a family. The picture itself is never decoded here."""

from __future__ import annotations

SIDE_MAX = 2000
"""Most pixels of a side. A small file can claim so many pixels that the browser runs out of memory."""
JPEG_START = b"\xff\xd8\xff"
_END = b"\xff\xd9"
_SCAN = 0xDA
_FRAMES = (0xC0, 0xC1, 0xC2)
"""Baseline, extended and progressive: the kinds of JPEG that browsers write (ITU-T T.81, table B.1)."""
_TABLES_AND_NOTES = (0xC4, 0xDB, 0xDD, 0xFE, *range(0xE0, 0xF0))


def is_small_jpeg(data: bytes) -> bool:
    """Return whether ``data`` has the header of a JPEG with a single picture of at most `SIDE_MAX` a side."""
    if not (data.startswith(JPEG_START) and data.endswith(_END)):
        return False
    at = 2
    sides = list[int]()
    while at + 4 <= len(data) and data[at] == 0xFF:
        marker = data[at + 1]
        length = int.from_bytes(data[at + 2 : at + 4])
        if marker == _SCAN:
            return len(sides) == 2 and all(0 < side <= SIDE_MAX for side in sides)
        if marker in _FRAMES and length >= 8:
            sides += [int.from_bytes(data[at + 5 : at + 7]), int.from_bytes(data[at + 7 : at + 9])]
        elif marker not in _TABLES_AND_NOTES or length < 2:
            return False
        at += 2 + length
    return False
