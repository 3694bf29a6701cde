"""Remembers that the node has refused this workspace's key.

Such a computer hears of no erasure any more, so it shows none of the records that the node has accepted. It
keeps them, and shows them again once a renewed key has fetched the families' news.
"""

from __future__ import annotations

from ledger.sentence import Sentence
from pledger.workspace.store.encrypted import SealedValue

KEY_RULES = ("author.revoked", "author.late", "author.early", "author.unknown")
"""The rules by which a node refuses every request of a key."""
KEY_REFUSED = SealedValue("key_refused", str)
"""The rule by which the node has refused the key since the last news; "" if it has not."""
NO_RECORDS = Sentence(
    "This computer shows no records, because the server has refused its key. It keeps them, and shows them "
    "again once the registrar has given you rights."
)
