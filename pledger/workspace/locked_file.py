"""Reads and writes files that are encrypted with the staff key. A thief of the disk cannot read the files."""

from __future__ import annotations

import hashlib
import os
from pathlib import Path

from ledger import codec, crypto
from ledger.crypto import SigningKey
from ledger.errors import Malformed, VerificationError
from ledger.sentence import Sentence
from pledger.base.files import read_file, replace_file

_DOMAIN = b"pledger/locked-file/v1\x00"


def read_locked(
    path: Path, signer: SigningKey, form: type[codec.AnyForm], *, bytes_max: int
) -> codec.AnyForm:
    """Return the value of the type ``form`` in an encrypted file; ``form()`` if the file does not exist.

    Raises `Malformed` or `VerificationError`, with the path, if the file was changed or belongs to another
    staff key.
    """
    if not path.exists():
        return form()
    try:
        plain = crypto.unlock(_key(path, signer), read_file(path, bytes_max=bytes_max))
    except (Malformed, VerificationError) as error:
        raise type(error)("{path}: {problem}", path, error) from None
    return codec.load(form, plain, Sentence("{path} was not made by pledger", path))


def write_locked(path: Path, signer: SigningKey, value: object) -> None:
    """Encrypt ``value`` and replace the file. The new file is on disk when the function returns."""
    locked = crypto.lock(_key(path, signer), codec.dump(value), os.urandom(crypto.NONCE_BYTES))
    replace_file(path, locked)


def _key(path: Path, signer: SigningKey) -> bytes:
    """Return the encryption key for a file. The key depends on the file name, so files cannot be swapped."""
    return hashlib.sha256(_DOMAIN + path.name.encode() + b"\x00" + signer.seed).digest()
