"""Stores what the node has said about staff keys, their rights and their organisations.

A computer whose key the node has refused hears of no erasure any more, so it shows none of the records that
the node has accepted. It keeps them, and shows them again once a renewed key has fetched the families' news.
"""

from collections.abc import Iterable

from ledger.schema.vocabulary import Scope
from ledger.sentence import Sentence
from pledger.protocol.organisation import Organisation
from pledger.protocol.signed_request import StaffKey
from pledger.workspace.store.encrypted import Backup, SealedTable, SealedValue
from pledger.workspace.store.folder import Settings

OWN_RIGHTS = SealedValue("own_rights", tuple[StaffKey, ...], Backup.WITH_RECORDS)
"""The key's rights at the workspace's school; none before the node's first answer."""
PROVEN_RIGHTS = SealedTable("proven_rights", bytes, tuple[Scope, ...], Backup.WITH_RECORDS)
"""By staff key, all rights that it is proven to have or to have had at this school."""
ENDED_KEYS = SealedValue("ended_keys", frozenset[str], Backup.WITH_RECORDS)
"""The first 16 hex digits of each key of which the user was told that it is out of use."""
REGISTRATION = SealedValue("registration", Organisation, Backup.WITH_RECORDS)
"""The school's registered details, as last fetched from the node. All fields are empty before that."""
SCHOOLS = SealedValue("schools", tuple[Organisation, ...], Backup.WITH_RECORDS)
"""The same for all organisations at which the key has rights."""
KEY_RULES = ("author.revoked", "author.late", "author.early", "author.unknown")
"""The rules by which a node refuses every request of a key."""
KEY_REFUSED = SealedValue("key_refused", str, Backup.WITH_RECORDS)
"""The rule by which the node has refused the key since the last news; "" if it has not."""
NO_RECORDS = Sentence(
    "This computer shows no records, because the server has refused its key. It keeps them, and shows them "
    "again once the registrar has given you rights."
)


def scopes_of(keys: Iterable[StaffKey], key: bytes, settings: Settings) -> tuple[Scope, ...]:
    """Return the grants of ``key`` at the workspace's school, as `ledger.records.rights` takes them."""
    return tuple(
        Scope(role=granted.role, unit=granted.unit, kinds=granted.kinds, is_issuer=settings.is_issuer)
        for granted in keys
        if granted.key == key and granted.unit == settings.unit
    )
