"""Remembers the column mapping of each imported file, for later files with exactly the same headers.

The mappings are encrypted with the staff key, like the outbox. Those of release 0.1.0 are in another table,
and are never read, because their answers applied to all files.
"""

from pledger.column_mapping.saved import SavedMapping
from pledger.workspace.store.encrypted import Backup, SealedStore, SealedValue

MAPPINGS_MAX = 200
"""Most mappings to remember. A header with dates is new in each file."""
MAPPINGS = SealedValue("import_mappings", tuple[SavedMapping, ...], Backup.ALONG)
"""The newest mapping is the last."""


def remember(store: SealedStore, mapping: SavedMapping) -> None:
    """Durably store an import's column mapping, replacing the earlier one for files with the same headers."""
    earlier = MAPPINGS.read(store)
    if mapping.headers and earlier[-1:] != (mapping,):
        others = [other for other in earlier if other.headers != mapping.headers]
        MAPPINGS.write(store, (*others, mapping)[-MAPPINGS_MAX:])
