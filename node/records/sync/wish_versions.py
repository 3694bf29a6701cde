"""Keeps the digest cheap at a school where many families have objected, restricted or asked to erase.

Only whole portfolios say which of these wishes are in force. So that result is kept until a record of one of
these pupils is stored or destroyed, or a family of the school asks for anything. The cache has only hashes.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Mapping, Set
from typing import NamedTuple

from node.records.access.read import RecordAccess
from node.records.intake.admission import DECLINING_ALIAS, OBJECTIONS_ALIAS, school_of_act

ASKERS_MAX = 16_384
"""Most staff keys in the cache, a few kilobytes each."""


class _Cached(NamedTuple):
    inputs: object
    sizes: Mapping[bytes, int]
    """The number of stored records under the tag of each pupil with a wish, and of the lists of wishes."""
    versions: Mapping[str, bytes]


class WishVersions:
    """Caches for each staff key the hashes of the answers that depend on families' wishes."""

    def __init__(self) -> None:
        """Begin with an empty cache."""
        self._cache: dict[bytes, _Cached] = {}

    def get(
        self,
        access: RecordAccess,
        key: bytes,
        prefixes: Set[bytes],
        asker: Hashable,
        compute: Callable[[], Mapping[str, bytes]],
    ) -> Mapping[str, bytes]:
        """Return the result of ``compute`` for the schools with these prefixes, from the cache if possible.

        ``asker`` is all that the result depends on besides these schools' portfolios, such as the rights.
        """
        moved = access.contents.moved
        schools = [
            (
                prefix,
                access.journal.erasures_at(prefix),
                [act.hash for act in access.journal.pending_under(school_of_act, prefix)],
            )
            for prefix in sorted(prefixes)
        ]
        history = access.bodies.summaries.forgotten, moved and moved.revision(), access.database.undone
        inputs = asker, schools, history, len(access.contents.missing_bodies)
        portfolios = access.bodies.portfolios
        cached = self._cache.get(key)
        if cached is None or cached.inputs != inputs or cached.sizes != portfolios.sizes(cached.sizes.keys()):
            if len(self._cache) >= ASKERS_MAX:
                self._cache.clear()
            cached = self._cache[key] = _Cached(
                inputs, portfolios.sizes(_tags_of(access, prefixes)), compute()
            )
        return cached.versions


def _tags_of(access: RecordAccess, prefixes: Set[bytes]) -> set[bytes]:
    """Return the tags of the schools' lists of objections and restrictions, and of all pupils with wishes."""
    aliases = [sort + prefix.hex() for sort in (DECLINING_ALIAS, OBJECTIONS_ALIAS) for prefix in prefixes]
    acts = [
        *access.erasures_asked(prefixes),
        *(act for alias in aliases for act in access.all_found_by(alias)),
    ]
    pupils = (access.data_keys.pseudonym_tag(act.pseudonym) for act in acts)
    return {*map(access.admission().alias_tag, aliases), *pupils}
