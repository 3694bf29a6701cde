"""Only the header of a small JPEG lets a family's photo reach the clerk's browser."""

from __future__ import annotations

import pytest

from pledger.workspace.families.photos import SIDE_MAX, is_small_jpeg
from tests.support.proposals import jpeg

FRAME = jpeg()[11:24]
HOSTILE = {
    "a page": b"<svg onload=alert(1)>\xff\xd9",
    "too wide": jpeg(width=SIDE_MAX + 1),
    "too high": jpeg(height=65535),
    "height given later": jpeg(height=0),
    "two pictures": jpeg().replace(FRAME, FRAME + FRAME),
    "no size": jpeg().replace(FRAME, b""),
    "size in a note": jpeg().replace(FRAME, b"\xff\xfe\x00\x0f" + FRAME),
    "a rare coding": jpeg().replace(b"\xff\xc0", b"\xff\xc9"),
    "a part without length": jpeg().replace(FRAME, b"\xff\xfe\x00\x00" + FRAME),
    "something behind it": jpeg() + b"PK",
}


def test_the_largest_photo_passes_and_no_beginning_of_it() -> None:
    photo = jpeg(width=SIDE_MAX, height=SIDE_MAX)
    assert is_small_jpeg(photo)
    assert not any(is_small_jpeg(photo[:length]) for length in range(len(photo)))


@pytest.mark.parametrize("name", HOSTILE)
def test_another_file_is_refused(name: str) -> None:
    assert not is_small_jpeg(HOSTILE[name])
