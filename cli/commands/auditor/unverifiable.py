"""Recognises drafts, votes and backups that somebody has given to ``pledger verify``.

A file that cannot be verified with public keys gets no verdict. Instead an error says what type of file it
is, and how to check it.
"""

from __future__ import annotations

import re

from ledger.sentence import Sentence
from pledger.errors import Usage

_UNVERIFIABLE = (
    (
        rb"pledger\x20backup \d",
        Sentence(
            "{path} is a node's backup, which can only be checked with its keys: pledger node restore "
            "{path} --keys COPY_OF_KEYS --check"
        ),
    ),
    (
        rb"pledger/workspace-backup/",
        Sentence(
            "{path} is the backup of a workspace: pledger workspace restore checks it, and changes nothing "
            "if it is damaged"
        ),
    ),
    (
        rb"[\x94\x95]\x01\xc4\x20",  # msgpack: [1, ledger id, ...]
        Sentence("{path} is a draft that nobody has signed yet: see pledger agency sign"),
    ),
    (
        rb"[a-z0-9.-]+/roster\n",
        Sentence(
            "{path} contains votes for a roster: pledger agency post checks them together with that roster"
        ),
    ),
    (
        rb'\{\s*"ledger":[^{]*"root_key"',
        Sentence(
            "{path} is an agency's public file, which nobody has signed: compare its root key by telephone"
        ),
    ),
)
"""Patterns for the first bytes of files that cannot be verified here, each with the error to show."""


def check_is_public(path: str, beginning: bytes) -> None:
    """Raise `Usage` if a file's first bytes show that no public key can verify the file."""
    for pattern, text in _UNVERIFIABLE:
        if re.match(pattern, beginning):
            raise Usage(text, path)
