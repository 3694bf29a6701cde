"""Reads and writes the small JSON files of a workspace. They are not encrypted, so they name no pupil."""

from __future__ import annotations

from pathlib import Path

from ledger import codec
from ledger.sentence import Sentence
from pledger.base.files import read_file, replace_file


def read_json(path: Path, form: type[codec.AnyForm], *, bytes_max: int) -> codec.AnyForm:
    """Return the value of the type ``form`` in a file; ``form()`` if the file does not exist.

    Raises `Malformed`, with path and advice, for any other content.
    """
    if not path.exists():
        return form()
    advice = Sentence("{path} is damaged: put your newest backup in its place, or delete it", path)
    return codec.load_json(form, read_file(path, bytes_max=bytes_max), advice)


def write_json(path: Path, value: object) -> None:
    """Replace the file by ``value``. The new file is on disk when the function returns."""
    replace_file(path, codec.dump_json(value))
