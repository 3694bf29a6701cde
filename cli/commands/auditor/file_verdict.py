"""The part of ``pledger verify`` for operators' files: rosters, signed cards, keys, drafts and backups.

A file that cannot be verified with public keys gets no verdict. Instead an error says what type of file it
is, and how to check it.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path

from ledger import crypto
from ledger.entry import Entry, public_hash, records_root
from ledger.errors import Malformed, MissingData, VerificationError
from ledger.governance.roster import Roster, parse_roster
from ledger.sentence import Sentence
from pledger.base.keyfile import read_public_keys
from pledger.errors import Usage
from pledger.protocol.entries import parse_entry_file

Judge = Callable[[Sequence[Roster]], str]
"""Checks a file against the ledger's rosters, and says what the file is; raises `LedgerError` otherwise."""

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


def key_file_text(path: Path) -> str:
    """Describe a key file's owner and keys; raise `LedgerError` if the file is damaged."""
    public = read_public_keys(path)
    return Sentence(
        "an undamaged key file of {name}, with the keys: {keys}. Without its passphrase, a forgery cannot "
        "be ruled out",
        name=public.name,
        keys=", ".join(public.keys),
    )


def is_entry_file(beginning: bytes) -> bool:
    """Return whether a file begins like an entry signed by a root key: a list of three, with bytes first."""
    return re.match(rb"\x93[\xc4\xc5]", beginning) is not None


def judge_of(path: str, data: bytes) -> Judge | None:
    """Return a function that verifies a roster file or an entry signed by a root key; else None."""
    if is_entry_file(data):
        return partial(_judge_entry, parse_entry_file(data, path))
    with suppress(Malformed):
        return partial(_judge_roster, parse_roster(data))
    return None


def _judge_roster(roster: Roster, rosters: Sequence[Roster]) -> str:
    if all(version.hash != roster.hash for version in rosters):
        raise MissingData(
            "this roster is not part of the ledger: it is a draft or a forgery. To see what it would "
            "change, run pledger roster show"
        )
    return Sentence(
        "version {version} of the roster of ledger {ledger}", version=roster.version, ledger=roster.ledger
    )


def _judge_entry(entry: Entry, rosters: Sequence[Roster]) -> str:
    header = entry.header
    root_keys = {roster.agencies.get(header.agency) for roster in rosters}
    if header.ledger_id != rosters[0].hash or header.author not in root_keys:
        raise VerificationError(
            "the entry is not signed by a root key of {agency} in this ledger", header.agency
        )
    crypto.check_signature(*entry.signed_message)
    if not entry.bodies or records_root(list(map(public_hash, entry.bodies))) != header.records_root:
        raise VerificationError("the entry was changed after it was signed")
    if header.author != rosters[-1].agencies.get(header.agency):
        raise MissingData(
            "the entry is signed by a former root key of {agency}, so it counts only if it is in the log: "
            "verify the whole ledger",
            header.agency,
        )
    return Sentence(
        "an entry signed by a root key of {agency}. Whether it is in the log was not checked",
        header.agency,
    )
