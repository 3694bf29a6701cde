"""Signed notes (C2SP signed-note v1.0.0): a text, an empty line, and signature lines.

    <text, ending in a newline>

    — <key name> <base64 of key id[4] ‖ signature>

The text ends at the *last* empty line, so the text may contain empty lines, even lines that look like
signatures. A signature line names a key by (name, key id), where key id = H(name ‖ LF ‖ type ‖ public
key)[:4]. The key id is too short to prove anything. Lines of unknown keys are ignored. A note is refused if a
known key has a bad line, or if no known key has a good line.

Base64 is strict where readers compare bytes: in verifier keys, checkpoints and proofs (`decode_base64`). In
signature lines alone, the reference implementation ignores loose low bits in the last character. This module
reads such a line, to accept the same notes as the reference implementation. But the line never counts as
signed: two ways to write a signature would make two notes.
"""

import binascii
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from hashlib import sha256

from ledger.crypto import KEY_BYTES, ML_DSA_KEY_BYTES, Signer, is_signature
from ledger.errors import Malformed, VerificationError

NOTE_BYTES_MAX = 1024 * 1024
"""Largest note. It holds an Ed25519 cosignature (some 200 bytes) by each agency of the largest roster, or
both that and an ML-DSA-44 cosignature (some 3,400 bytes) by each of 280 agencies."""

SIGNATURE_LINES_MAX = 1_100
"""Most signature lines of a note: each line may cost a signature check. Go's reader stops at 100 lines, but a
large roster needs a line of each agency."""

LINES_KEPT = 2 * SIGNATURE_LINES_MAX
"""Size of the cache of `parse_line`: when a line is added to a log's newest notes, all their lines are read
again."""

_CACHED_LINE_CHARS = 512
"""Longer lines are not cached: a stranger could fill the cache with lines as long as a whole note."""

VKEY_CHARACTERS_MAX = 2_048
"""Longest verifier key. Beside the name, an Ed25519 key takes 54 characters, and an ML-DSA-44 key 1,762."""

KEY_ID_BYTES = 4

VERIFIERS_KEPT = 4096
"""Size of the cache of `verifier_of`: twice the log keys and witness keys of a thousand agencies."""

TYPE_ED25519 = 1
"""An Ed25519 signature over the text of the note."""

TYPE_COSIGNATURE = 4
"""An Ed25519 cosignature with a timestamp: `ledger.tlog.cosignature`."""

TYPE_ML_DSA = 6
"""An ML-DSA-44 cosignature with a timestamp. Only witnesses outside a ledger make these."""

_KEY_BYTES = {TYPE_ED25519: KEY_BYTES, TYPE_COSIGNATURE: KEY_BYTES, TYPE_ML_DSA: ML_DSA_KEY_BYTES}
_LINE_START = "\N{EM DASH} "
_CONTROL = re.compile(r"[\x00-\x1f]")
_CONTROL_BUT_NEWLINE = re.compile(r"[\x00-\x09\x0b-\x1f]")
_KEY_ID = re.compile(r"[0-9a-f]{8}")
_BASE64 = re.compile(r"(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?")

type KeyName = tuple[str, bytes]
"""(name, key id), as signature lines name a key."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NoteVerifier:
    """A public key and the name under which the key signs. ``key_id`` is computed from both."""

    name: str
    type: int
    public_key: bytes
    key_id: bytes = field(init=False)

    def __post_init__(self) -> None:
        check_name(self.name)
        if self.type not in _KEY_BYTES:
            raise Malformed(
                "key {value} has the unsupported type {type}: expected 1 or 4 (Ed25519), or 6 (ML-DSA-44)",
                value=repr(self.name),
                type=self.type,
            )
        if len(self.public_key) != _KEY_BYTES[self.type]:
            raise Malformed(
                "key {value} has {size} bytes, expected {wanted}",
                value=repr(self.name),
                size=len(self.public_key),
                wanted=_KEY_BYTES[self.type],
            )
        hashed = sha256(self.name.encode() + b"\n" + bytes([self.type]) + self.public_key)
        object.__setattr__(self, "key_id", hashed.digest()[:KEY_ID_BYTES])


@dataclass(frozen=True, slots=True, kw_only=True)
class SignatureLine:
    """A signature line. If the base64 was not canonical, the line never counts as signed."""

    name: str
    key_id: bytes
    signature: bytes
    is_canonical: bool = True


@dataclass(frozen=True, slots=True, kw_only=True)
class Note:
    """A parsed signed note: a text and its signature lines. Do not trust ``text`` before `check_note`."""

    text: str
    lines: tuple[SignatureLine, ...]


@lru_cache(maxsize=VERIFIERS_KEPT)
def verifier_of(name: str, public_key: bytes, type: int = TYPE_ED25519) -> NoteVerifier:
    """Return the `NoteVerifier` of a public key."""
    return NoteVerifier(name=name, type=type, public_key=public_key)


def format_vkey(verifier: NoteVerifier) -> str:
    """Return a verifier key as text: ``name+hhhhhhhh+base64(type ‖ public key)``."""
    key = encode_base64(bytes([verifier.type]) + verifier.public_key)
    return f"{verifier.name}+{verifier.key_id.hex()}+{key}"


def parse_vkey(vkey: str) -> NoteVerifier:
    """Parse a verifier key; raise `Malformed` if it is invalid, or if its key id does not match the key."""
    name, key_id, encoded = _key_parts(vkey)
    key = decode_base64(encoded)
    verifier = NoteVerifier(name=name, type=key[0] if key else 0, public_key=key[1:])
    if verifier.key_id.hex() != key_id:
        raise Malformed(
            "verifier key {name} has the wrong key id: expected {key_id}, got {other_key_id}",
            name=repr(name),
            key_id=verifier.key_id.hex(),
            other_key_id=key_id,
        )
    return verifier


def sign_note(text: str, name: str, signer: Signer) -> str:
    """Sign a text with the key ``name``, and return the signature line (type 1) without a newline."""
    check_text(text)
    verifier = verifier_of(name, signer.public_key)
    signature = signer.sign(text.encode())
    return format_line(SignatureLine(name=name, key_id=verifier.key_id, signature=signature))


def format_line(line: SignatureLine) -> str:
    """Return the text of a signature line, without a newline, as `parse_line` reads the line."""
    if not line.is_canonical:
        raise Malformed(
            "the signature line of {line} is not canonical base64, so it cannot be written again: forward "
            "the original note",
            repr(line.name),
        )
    return f"{_LINE_START}{line.name} {encode_base64(line.key_id + line.signature)}"


def parse_line(text: str) -> SignatureLine:
    """Parse a signature line, given without its newline; raise `Malformed` if it is invalid."""
    return _parse_short_line(text) if len(text) <= _CACHED_LINE_CHARS else _parse_line(text)


def _parse_line(text: str) -> SignatureLine:
    if not text.startswith(_LINE_START):
        raise Malformed("{text} is not a signature line", repr(text[:40]))
    name, _, encoded = text.removeprefix(_LINE_START).partition(" ")
    check_name(name)
    if not _BASE64.fullmatch(encoded):
        raise Malformed("signature of {name} is not base64", repr(name))
    payload = binascii.a2b_base64(encoded)
    if len(payload) <= KEY_ID_BYTES:
        raise Malformed("signature of {name} is empty", repr(name))
    return SignatureLine(
        name=name,
        key_id=payload[:KEY_ID_BYTES],
        signature=payload[KEY_ID_BYTES:],
        is_canonical=encode_base64(payload) == encoded,
    )


_parse_short_line = lru_cache(maxsize=LINES_KEPT)(_parse_line)


def format_note(text: str, lines: Iterable[str]) -> bytes:
    """Return the note with this text and these signature lines, each line without its newline.

    Raise `Malformed` if `parse_note` would not read the same text from the note.
    """
    whole = "".join([text, "\n", *(line + "\n" for line in lines)])
    data = whole.encode() if is_utf8(whole) else b""
    if parse_note(data).text != text:
        raise Malformed("cannot build a signed note: the lines are not valid signature lines for this text")
    return data


def parse_note(data: bytes) -> Note:
    """Return the note in ``data``, with unchecked signatures; raise `Malformed` if ``data`` is not a note."""
    if len(data) > NOTE_BYTES_MAX:
        raise Malformed(
            "the signed note is too large: {size} bytes, the limit is {most}",
            size=len(data),
            most=NOTE_BYTES_MAX,
        )
    try:
        whole = data.decode()
    except UnicodeDecodeError:
        raise Malformed("the signed note is not valid UTF-8") from None
    text, blank, signatures = whole.rpartition("\n\n")
    if not blank or not signatures.endswith("\n"):
        raise Malformed("invalid signed note: expected a text, an empty line and at least one signature line")
    check_text(text + "\n")
    lines = signatures[:-1].split("\n")
    if len(lines) > SIGNATURE_LINES_MAX:
        raise Malformed(
            "the signed note has {size} signature lines, the limit is {most}",
            size=len(lines),
            most=SIGNATURE_LINES_MAX,
        )
    return Note(text=text + "\n", lines=tuple(parse_line(line) for line in lines))


def check_note(note: Note, verifiers: Iterable[NoteVerifier]) -> tuple[NoteVerifier, ...]:
    """Check the signatures of type 1 on a note, and return the verifiers that signed, in the note's order.

    Raise `VerificationError` if a line of any of the ``verifiers`` is bad, or if none of them signed. All
    lines are checked, also a second line of the same key. Raise `Malformed` for the key of a witness:
    cosignatures sign another message.
    """
    by_name = _by_name(verifiers)
    signed: dict[KeyName, NoteVerifier] = {}
    message = note.text.encode()
    for line in note.lines:
        verifier = by_name.get((line.name, line.key_id))
        if verifier is None:
            continue
        if not line.is_canonical or not is_signature(verifier.public_key, message, line.signature):
            raise VerificationError("the signature of {line} is invalid", repr(line.name))
        signed[line.name, line.key_id] = verifier
    if not signed:
        raise VerificationError("the text is not signed by any known key")
    return tuple(signed.values())


def is_signed(note: Note, verifier: NoteVerifier) -> bool:
    """Return whether ``verifier`` signed the note. A bad line of the same key makes the answer False."""
    try:
        check_note(note, [verifier])
    except VerificationError:
        return False
    return True


def keep_lines(note: Note, verifier: NoteVerifier) -> bytes:
    """Return the note with only the first signature line of ``verifier``; `Malformed` if there is none."""
    lines = [line for line in note.lines if (line.name, line.key_id) == (verifier.name, verifier.key_id)]
    return format_note(note.text, map(format_line, lines[:1]))


def check_name(name: str) -> None:
    """Raise `Malformed` unless ``name`` can name a key: not empty, no spaces, ``+`` or control characters."""
    if not name or "+" in name or any(map(str.isspace, name)) or _CONTROL.search(name) or not is_utf8(name):
        raise Malformed("{name} cannot be the name of a key", repr(name[:80]))


def check_text(text: str) -> None:
    """Raise `Malformed` unless ``text`` can be signed: UTF-8, no control characters, a newline at the end."""
    if not text.endswith("\n") or _CONTROL_BUT_NEWLINE.search(text) or not is_utf8(text):
        raise Malformed(
            "the text of a signed note must be UTF-8 without control characters, and end in a newline"
        )


def is_utf8(text: str) -> bool:
    """Return whether ``text`` can be encoded as UTF-8. A lone surrogate cannot."""
    try:
        text.encode()
    except UnicodeEncodeError:
        return False
    return True


def encode_base64(data: bytes) -> str:
    """Return ``data`` in base64 (RFC 4648 §4, with padding)."""
    return binascii.b2a_base64(data, newline=False).decode()


def decode_base64(text: str) -> bytes:
    """Return the bytes that ``text`` encodes in base64.

    Raise `Malformed` if `encode_base64` would write the same bytes differently. The error does not quote the
    text.
    """
    data = binascii.a2b_base64(text) if _BASE64.fullmatch(text) else None
    if data is None or encode_base64(data) != text:
        raise Malformed("a text of {size} characters is not canonical base64", len(text))
    return data


def _key_parts(key: str) -> Sequence[str]:
    """Return name, key id and base64 of a verifier key. The base64 may contain plus signs too."""
    parts = key.split("+", 2)
    if len(key) > VKEY_CHARACTERS_MAX:
        raise Malformed("invalid verifier key: it has more than {most} characters", VKEY_CHARACTERS_MAX)
    if len(parts) != 3:
        raise Malformed("invalid verifier key: expected name+hhhhhhhh+base64")
    check_name(parts[0])
    if not _KEY_ID.fullmatch(parts[1]):
        raise Malformed("key id of {parts} is not 8 lowercase hex digits", repr(parts[0]))
    return parts


def named(verifiers: Iterable[NoteVerifier]) -> dict[KeyName, NoteVerifier]:
    """Return verifiers by (name, key id), as signature lines name them."""
    return {(verifier.name, verifier.key_id): verifier for verifier in verifiers}


def _by_name(verifiers: Iterable[NoteVerifier]) -> dict[KeyName, NoteVerifier]:
    """Return Ed25519 verifiers by (name, key id).

    Raise `Malformed` for the key of a witness, and for two keys with the same name and key id.
    """
    by_name: dict[KeyName, NoteVerifier] = {}
    for verifier in verifiers:
        if verifier.type != TYPE_ED25519:
            raise Malformed(
                "key {verifier} is a witness key, and can verify only cosignatures", repr(verifier.name)
            )
        if by_name.setdefault((verifier.name, verifier.key_id), verifier) != verifier:
            raise Malformed("two keys named {verifier} share a key id", repr(verifier.name))
    return by_name
