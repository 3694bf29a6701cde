"""Cosignatures (C2SP tlog-cosignature): a witness confirms a checkpoint, with time.

    line's payload:   key id[4] ‖ timestamp u64 ‖ signature
    type 04 signs:    cosignature/v1 LF   time <POSIX seconds> LF   <the checkpoint's whole text>
    type 06 signs:    subtree/v1 LF 00 ‖ witness's name ‖ timestamp u64 ‖ origin ‖ 0 u64 ‖ size u64 ‖ root

Type 04 is Ed25519. Its message does not name the witness, so each key belongs to a single witness and signs
nothing else. Type 06 is ML-DSA-44, which is only checked here. Its name and origin each follow their length
in one byte. It does not cover a checkpoint's extension lines, which no ledger allows.
"""

from collections.abc import Mapping
from contextlib import suppress
from functools import lru_cache

from ledger.crypto import ML_DSA_SIGNATURE_BYTES, SIGNATURE_BYTES, Signer, is_ml_dsa_signature, is_signature
from ledger.errors import Malformed, VerificationError
from ledger.tlog.checkpoint import parse_checkpoint
from ledger.tlog.note import (
    TYPE_COSIGNATURE,
    TYPE_ML_DSA,
    KeyName,
    Note,
    NoteVerifier,
    SignatureLine,
    format_line,
    named,
    verifier_of,
)

TIMESTAMP_BYTES = 8

WITNESS_TYPES = {TYPE_COSIGNATURE: SIGNATURE_BYTES, TYPE_ML_DSA: ML_DSA_SIGNATURE_BYTES}
"""The types of witnesses' keys, each with the length of its signatures."""

NAME_BYTES_MAX = 255
"""Longest name and origin in the message of type 06."""

CHECKED_KEPT = 4096
"""Size of the cache of checked signatures. A line is checked when it arrives, and again when it is counted;
89 agencies have 89 lines on each log."""

TIMESTAMP_MAX = 2**63 - 1
"""Limit of the specification: the timestamp fits a signed 64-bit integer."""


def cosign(checkpoint_text: str, name: str, signer: Signer, timestamp: int) -> str:
    """Cosign a checkpoint, and return the signature line without its newline.

    ``name`` is the name of the witness key, ``timestamp`` is in seconds since 1970. Raise `Malformed` if the
    text is not a checkpoint.
    """
    parse_checkpoint(checkpoint_text)
    verifier = verifier_of(name, signer.public_key, TYPE_COSIGNATURE)
    if not 0 <= timestamp <= TIMESTAMP_MAX:
        raise Malformed("a cosignature's timestamp must be from 0 to 2^63-1 seconds")
    signature = signer.sign(_message(checkpoint_text, timestamp))
    payload = timestamp.to_bytes(TIMESTAMP_BYTES) + signature
    return format_line(SignatureLine(name=name, key_id=verifier.key_id, signature=payload))


def check_cosignature(checkpoint_text: str, line: SignatureLine, verifier: NoteVerifier) -> int:
    """Check a cosignature, and return the time of signing in seconds since 1970.

    Raise `VerificationError` if ``line`` is not a valid cosignature of the checkpoint by ``verifier``. Raise
    `Malformed` if the text is not a checkpoint, or if ``verifier`` is not the key of a witness. The caller
    judges whether the time is plausible.
    """
    parse_checkpoint(checkpoint_text)
    if verifier.type not in WITNESS_TYPES:
        raise Malformed("key {verifier} is not a witness key", repr(verifier.name))
    if (line.name, line.key_id) != (verifier.name, verifier.key_id):
        raise VerificationError(
            "the signature line of {line} was not made with the key {verifier}",
            line=repr(line.name),
            verifier=repr(verifier.name),
        )
    timestamp = cosignature_time(line)
    signature = line.signature[TIMESTAMP_BYTES:]
    if not line.is_canonical or len(signature) != WITNESS_TYPES[verifier.type] or timestamp > TIMESTAMP_MAX:
        raise VerificationError("cosignature of {line} is malformed", repr(line.name))
    if not _has_signed(verifier, checkpoint_text, timestamp, signature):
        raise VerificationError("cosignature of {line} is invalid", repr(line.name))
    return timestamp


def cosignature_time(line: SignatureLine) -> int:
    """Return the time of signing, in seconds since 1970, from a line that was checked."""
    return int.from_bytes(line.signature[:TIMESTAMP_BYTES])


def is_cosigned(note: Note, verifier: NoteVerifier) -> bool:
    """Return whether a checkpoint has a good cosignature by ``verifier``. Bad cosignatures are ignored."""
    return bool(cosigners(note, named([verifier])))


def cosigners(note: Note, witnesses: Mapping[KeyName, NoteVerifier]) -> dict[KeyName, NoteVerifier]:
    """Return the ``witnesses`` that have a good cosignature on a checkpoint. Reads each line only once."""
    signed: dict[KeyName, NoteVerifier] = {}
    for line in note.lines:
        witness = witnesses.get((line.name, line.key_id))
        if witness is not None and (line.name, line.key_id) not in signed:
            with suppress(VerificationError):
                check_cosignature(note.text, line, witness)
                signed[line.name, line.key_id] = witness
    return signed


_is_signature = lru_cache(maxsize=CHECKED_KEPT)(is_signature)


def _has_signed(witness: NoteVerifier, checkpoint_text: str, timestamp: int, signature: bytes) -> bool:
    if witness.type == TYPE_COSIGNATURE:
        return _is_signature(witness.public_key, _message(checkpoint_text, timestamp), signature)
    checkpoint = parse_checkpoint(checkpoint_text)
    name = witness.name.encode()
    origin = checkpoint.origin.encode()
    if max(len(name), len(origin)) > NAME_BYTES_MAX:
        return False
    cosigner = bytes([len(name)]) + name + timestamp.to_bytes(TIMESTAMP_BYTES)
    subtree = bytes([len(origin)]) + origin + bytes(8) + checkpoint.size.to_bytes(8) + checkpoint.root
    return is_ml_dsa_signature(witness.public_key, b"subtree/v1\n\0" + cosigner + subtree, signature)


def _message(checkpoint_text: str, timestamp: int) -> bytes:
    return f"cosignature/v1\ntime {timestamp}\n{checkpoint_text}".encode()
