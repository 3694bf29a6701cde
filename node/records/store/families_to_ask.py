"""Keeps the pupils whose families have lost a confirmed decision, so that their schools can ask them.

``pledger repair`` writes the list beside a running node. So it is a note, encrypted under a key of the node.
"""

import os
from collections.abc import Set
from contextlib import suppress
from hashlib import sha256

from ledger import codec, crypto
from ledger.errors import VerificationError
from ledger.records.record import PSEUDONYM_BYTES
from node.records.store.datakeys import KeyStore
from node.store.status_files import ToldNote

TOLD_DAYS = 30
"""Days for which the schools get the list."""


def lock_pupils(keys: KeyStore, pupils: Set[bytes]) -> str:
    """Return the pseudonyms as `ToldNote.pupils` has them."""
    return crypto.lock(_key(keys), codec.dump(sorted(pupils)), os.urandom(crypto.NONCE_BYTES)).hex()


def pupils_to_ask(keys: KeyStore, note: ToldNote, day: int) -> set[bytes]:
    """Return the pseudonyms in a note; none if it is too old, or from before the node got new keys."""
    if note.pupils and day <= note.day + TOLD_DAYS:
        with suppress(VerificationError):
            return set(
                codec.load(list[bytes], crypto.unlock(_key(keys), bytes.fromhex(note.pupils)), "pupils")
            )
    return set()


def _key(keys: KeyStore) -> bytes:
    tag = keys.identity_tag(bytes(PSEUDONYM_BYTES), codec.encode(["families to ask"]))
    return sha256(tag).digest()
