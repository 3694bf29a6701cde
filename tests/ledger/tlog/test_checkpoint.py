"""Tests of `ledger.tlog.checkpoint`: a checkpoint has one text, signed by the key of its origin."""

import json
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ledger.crypto import SigningKey
from ledger.errors import Malformed, VerificationError
from ledger.tlog.checkpoint import (
    Checkpoint,
    format_checkpoint,
    open_checkpoint,
    parse_checkpoint,
    sign_checkpoint,
)
from ledger.tlog.merkle import EMPTY_ROOT
from ledger.tlog.note import NOTE_BYTES_MAX, format_note, parse_vkey, sign_note, verifier_of
from tests.support.damaged_bytes import accepted, as_text, spoiled

VECTORS = Path(__file__).parents[2] / "vectors"
LOG = json.loads((VECTORS / "log.json").read_text())
WITNESS = json.loads((VECTORS / "witness.json").read_text())

KEY = SigningKey(b"k" * 32)
ORIGIN = "region.example/school-board/1"
VERIFIER = verifier_of(ORIGIN, KEY.public_key)
SAMPLE = Checkpoint(origin=ORIGIN, size=70_000, root=bytes(range(32)))
TEXT = "region.example/school-board/1\n70000\nAAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=\n"

# No control characters and no surrogates; anything else is a line.
lines = st.text(st.characters(exclude_categories=("Cc", "Cs")), min_size=1, max_size=40)
checkpoints = st.builds(
    Checkpoint,
    origin=lines,
    size=st.integers(0, 2**63 - 1),
    root=st.binary(min_size=32, max_size=32),
    extensions=st.lists(lines, max_size=3).map(tuple),
)


def _published(log: dict[str, list[dict[str, str]]], vkey: str) -> list[tuple[bytes, str]]:
    """Return the signed notes of a published log, and its key."""
    origin = parse_vkey(vkey).name
    return [
        (f"{origin}\n{part['size']}\n{part['root']}\n\n— {origin} {part['signature']}\n".encode(), vkey)
        for part in log["checkpoints"]
    ]


PUBLISHED = [*_published(LOG, LOG["vkey"]), *_published(WITNESS, WITNESS["vkey"])]


@pytest.mark.parametrize(("data", "vkey"), PUBLISHED)
def test_checkpoints_of_published_logs_open(data: bytes, vkey: str) -> None:
    """The checkpoints are from tessera's test log and from the reference witness."""
    checkpoint, note = open_checkpoint(data, parse_vkey(vkey))
    assert format_checkpoint(checkpoint) == note.text
    assert checkpoint.size > 0 or checkpoint.root == EMPTY_ROOT


def test_a_checkpoint_has_this_text() -> None:
    assert format_checkpoint(SAMPLE) == TEXT
    assert parse_checkpoint(TEXT) == SAMPLE


@given(checkpoints)
def test_a_checkpoint_is_read_as_written(checkpoint: Checkpoint) -> None:
    text = format_checkpoint(checkpoint)
    assert parse_checkpoint(text) == checkpoint
    assert format_checkpoint(parse_checkpoint(text)) == text


@given(checkpoints.filter(lambda c: "+" not in c.origin and not any(map(str.isspace, c.origin))))
def test_a_signed_checkpoint_opens(checkpoint: Checkpoint) -> None:
    data = sign_checkpoint(checkpoint, KEY)
    opened, note = open_checkpoint(data, verifier_of(checkpoint.origin, KEY.public_key))
    assert opened == checkpoint and note.text == format_checkpoint(checkpoint)
    with pytest.raises(VerificationError):
        open_checkpoint(data, verifier_of(checkpoint.origin, SigningKey(bytes(32)).public_key))


def test_every_change_of_a_checkpoints_text_shows() -> None:
    for text in (TEXT, TEXT + "extension\n"):
        assert parse_checkpoint(text) not in accepted(as_text(parse_checkpoint), spoiled(text.encode()))


@pytest.mark.slow
def test_no_changed_signed_checkpoint_opens() -> None:
    data = sign_checkpoint(SAMPLE, KEY)
    assert open_checkpoint(data, VERIFIER)[0] == SAMPLE
    assert accepted(lambda data: open_checkpoint(data, VERIFIER), spoiled(data)) == []


@pytest.mark.parametrize(
    "text",
    [
        "", "\n", "\n\n\n", "origin\n", "origin\n1\n", TEXT[:-1], TEXT + "\n", "\n" + TEXT,
        TEXT.replace("\n70000\n", "\n\n70000\n"), TEXT.replace("70000", ""), TEXT.replace("70000", "070000"),
        TEXT.replace("70000", "00"), TEXT.replace("70000", "+70000"), TEXT.replace("70000", "-1"),
        TEXT.replace("70000", "70_000"), TEXT.replace("70000", " 70000"), TEXT.replace("70000", "70000 "),
        TEXT.replace("70000", "7e4"), TEXT.replace("70000", "0x7"), TEXT.replace("70000", "\u0667"),
        TEXT.replace("70000", "\uff17"), TEXT.replace("70000", "\u00b2"), TEXT.replace("70000", str(2**63)),
        TEXT.replace("70000", "1" + "0" * 5_000), TEXT.replace("8=\n", "9=\n"), TEXT.replace("8=\n", "8\n"),
        TEXT.replace("8=\n", "8==\n"), TEXT.replace("AAEC", "AA-_"), TEXT.replace("AAEC", "AA EC"),
        TEXT.replace("AAECAwQF", "AwQF"), TEXT.replace("AAEC", "AAECAAEC"), TEXT.replace("\n", "\r\n"),
        TEXT.replace("region", "reg\x00ion"), TEXT.replace("region", "\ud800"), TEXT + "extension",
        TEXT + "\textension\n", TEXT + "one\n\ntwo\n", TEXT + "long\n" * (NOTE_BYTES_MAX // 5),
    ],
    ids=lambda text: repr(text[-24:]),
)  # fmt: skip
def test_other_texts_are_malformed(text: str) -> None:
    with pytest.raises(Malformed):
        parse_checkpoint(text)


def test_a_key_speaks_for_the_log_it_is_named_after_only() -> None:
    foreign = format_checkpoint(Checkpoint(origin="other.example/log/1", size=1, root=bytes(32)))
    data = format_note(foreign, [sign_note(foreign, ORIGIN, KEY)])
    with pytest.raises(VerificationError, match=r"other\.example"):
        open_checkpoint(data, VERIFIER)
    with pytest.raises(VerificationError):
        open_checkpoint(sign_checkpoint(SAMPLE, KEY), verifier_of("other.example/log/1", KEY.public_key))


def test_a_signed_note_that_is_no_checkpoint_does_not_open() -> None:
    text = "region.example/roster\n1\nAAAA\n"
    with pytest.raises(Malformed):
        open_checkpoint(format_note(text, [sign_note(text, ORIGIN, KEY)]), VERIFIER)


@pytest.mark.parametrize(
    ("origin", "size", "root", "extensions"),
    [
        ("", 0, bytes(32), ()), ("a\nb", 0, bytes(32), ()), ("a", -1, bytes(32), ()),
        ("a", 2**63, bytes(32), ()), ("a", 0, bytes(31), ()), ("a", 0, bytes(33), ()),
        ("a", 0, bytes(32), ("",)), ("a", 0, bytes(32), ("b\n",)),
    ],
)  # fmt: skip
def test_other_checkpoints_cannot_be_made(
    origin: str, size: int, root: bytes, extensions: tuple[str, ...]
) -> None:
    with pytest.raises(Malformed):
        Checkpoint(origin=origin, size=size, root=root, extensions=extensions)


@pytest.mark.parametrize("origin", ["with space", "with+plus", "with\ttab", "\ud800"])
def test_a_log_whose_origin_is_no_key_name_signs_nothing(origin: str) -> None:
    with pytest.raises(Malformed):
        sign_checkpoint(Checkpoint(origin=origin, size=0, root=EMPTY_ROOT), KEY)


@pytest.mark.parametrize("line", ["with\ttab", "with\rreturn", "\ud800"])
def test_a_checkpoint_with_control_characters_is_not_formatted(line: str) -> None:
    for origin, extensions in ((line, ()), ("origin", (line,))):
        with pytest.raises(Malformed):
            format_checkpoint(Checkpoint(origin=origin, size=0, root=EMPTY_ROOT, extensions=extensions))
