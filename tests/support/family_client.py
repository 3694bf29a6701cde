"""Makes the requests that a family's page makes."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from functools import cache
from typing import Any

from ledger.crypto import SigningKey
from pledger.protocol.messages import Procedure
from pledger.protocol.signed_request import Asker, OfFamily, _ask


@cache
def family_key(seed: bytes, digits: str) -> SigningKey:
    """Return the key of a slip and the digits that the family wrote on it."""
    salt = b"pledger/family/v1\0" + seed
    return SigningKey(hashlib.pbkdf2_hmac("sha256", digits.encode(), salt, 100_000))


def ask_family(name: str, arguments: Mapping[str, Any], asker: Asker) -> Procedure[dict[str, Any]]:
    """Return the answer to a family's request; raise `ProblemAnswer` if the node refuses."""
    return (yield from _ask(OfFamily(name=name, arguments=arguments), asker))
