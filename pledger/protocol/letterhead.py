"""The requests for the head of a diploma's sheet: its issuer and an emblem (PROTOCOL, section 10.2)."""

import base64
import struct
from collections.abc import Sequence
from contextlib import suppress
from typing import Annotated

from ledger.codec import Hash, MapForm, bounded
from ledger.errors import Malformed
from pledger.protocol.messages import Procedure
from pledger.protocol.organisation import Organisation
from pledger.protocol.signed_request import Asker, StaffAction

SHEETS_MAX = 250
"""Most sheets at a time. Chromium prints that many in seconds, but needs minutes and gigabytes for 1,500."""
EMBLEM_BYTES_MAX = 256 * 1024
"""Each reader of a diploma's link fetches the emblem, often on a phone."""
EMBLEM_PIXELS_MAX = 2_000
"""Longest side of an emblem. A small file can unpack to a picture that fills a phone's memory."""

_PNG = b"\x89PNG\r\n\x1a\n\x00\x00\x00\x0dIHDR"
_PNG_END = b"IEND\xaeB`\x82"
_JPEG = b"\xff\xd8"
_JPEG_END = b"\xff\xd9"
_JPEG_FRAMES = (0xFFC0, 0xFFC1, 0xFFC2)
"""The markers of the frame headers that browsers can draw (ITU T.81, table B.1)."""


class LetterheadsQuestion(MapForm, frozen=True):
    """The arguments of ``letterheads``."""

    records: Annotated[tuple[Hash, ...], bounded(1, SHEETS_MAX)]


class Letterheads(MapForm, frozen=True):
    """The issuer of each record as it was named at the signing, and the emblems by the issuers' titles."""

    issuers: tuple[Organisation, ...]
    emblems: dict[str, bytes]


class EmblemRequest(MapForm, frozen=True, omit_defaults=True):
    """The arguments of ``emblem``. Without ``image`` nothing changes, and no bytes remove the emblem."""

    school: str
    image: bytes | None = None


class Emblem(MapForm, frozen=True):
    """The present title of an organisation, and the emblem for that title; no bytes if there is none."""

    title: str
    image: bytes


LETTERHEADS = StaffAction("letterheads", LetterheadsQuestion, Letterheads)
EMBLEM = StaffAction("emblem", EmblemRequest, Emblem)


def ask_letterheads(records: Sequence[bytes], asker: Asker) -> Procedure[Letterheads]:
    """Fetch the letterheads of at most `SHEETS_MAX` lasting records."""
    letterheads = yield from LETTERHEADS.ask(LetterheadsQuestion(tuple(records)), asker)
    if len(letterheads.issuers) != len(records):
        raise Malformed("the node has not answered for each link")
    return letterheads


def check_emblem(image: bytes) -> None:
    """Raise `Malformed` unless a file is a small PNG or JPEG. Neither can hold a script, as SVG can."""
    if len(image) > EMBLEM_BYTES_MAX:
        raise Malformed(
            "the emblem is larger than {most} KiB: save it as a smaller picture", EMBLEM_BYTES_MAX // 1024
        )
    if not all(sides := _sides_of(image)):
        raise Malformed("the emblem is not a whole PNG or JPEG picture: save it in one of these formats")
    if max(sides) > EMBLEM_PIXELS_MAX:
        raise Malformed(
            "a side of the emblem has more than {most} pixels: save it as a smaller picture",
            EMBLEM_PIXELS_MAX,
        )


def emblem_address(image: bytes) -> str:
    """Return an emblem as the address of a picture, which is never of another type; "" for no emblem."""
    media_type = "image/png" if image.startswith(_PNG) else "image/jpeg"
    return f"data:{media_type};base64,{base64.b64encode(image).decode()}" if image else ""


def _sides_of(image: bytes) -> tuple[int, ...]:
    """Return the sides of a PNG or JPEG in pixels; zeros for another file, or one that is cut short."""
    with suppress(struct.error):
        if image.startswith(_PNG) and _PNG_END in image:
            return struct.unpack_from(">II", image, len(_PNG))
        at = len(_JPEG)
        end = image.rfind(_JPEG_END) if image.startswith(_JPEG) else 0
        while at < end:
            marker, length, _, *sides = struct.unpack_from(">HHBHH", image, at)
            if marker in _JPEG_FRAMES:
                return tuple(sides)
            at += 2 + length
    return 0, 0
