"""Remembers the new results that a check has accepted, so that their submission is not judged again.

Staff have each list checked before they sign it. A verdict is kept in memory, until any record of its pupil
is stored or erased. All else on which it depends is its *basis*, which the caller supplies. Only keyed hashes
are kept, so an erasure finds no text here.
"""

from collections import OrderedDict
from collections.abc import Iterable, Sequence

from ledger.records.record import SALT_BYTES, Record
from node.records.store.datakeys import KeyStore

RESULTS_MAX = 25_000
"""Most verdicts that are kept, in at most 12 MB. The oldest go first."""


class CheckedResults:
    """Accepted marks and achievements, by the keyed hash of their pupil."""

    def __init__(self, keys: KeyStore) -> None:
        self._keys = keys
        self._of_pupil = OrderedDict[bytes, dict[bytes, bytes]]()
        """For each pupil: the identity tag of each accepted result, by its `_content_tag`."""
        self._count = 0

    def keep(self, pupil_tag: bytes, basis: bytes, results: Iterable[tuple[Record, bytes]]) -> None:
        """Remember a pupil's accepted results, each with its identity tag, in place of earlier ones.

        Each must be valid without the others, and must state a fact that no stored record has.
        """
        self.forget([pupil_tag])
        kept = self._of_pupil[pupil_tag] = {self._content_tag(record, basis): tag for record, tag in results}
        self._count += len(kept)
        while self._count > RESULTS_MAX:
            self._count -= len(self._of_pupil.popitem(last=False)[1])

    def forget(self, pupil_tags: Iterable[bytes]) -> None:
        """Drop the verdicts about these pupils."""
        for tag in pupil_tags if self._of_pupil else ():
            self._count -= len(self._of_pupil.pop(tag, ()))

    def tags_of(self, pseudonyms: Iterable[bytes]) -> dict[bytes, bytes]:
        """Return by pseudonym the keyed hashes of those pupils about whom verdicts are kept."""
        tags = ((name, self._keys.pseudonym_tag(name)) for name in (pseudonyms if self._of_pupil else ()))
        return {name: tag for name, tag in tags if tag in self._of_pupil}

    def identity_tags(self, pupil_tag: bytes, basis: bytes, records: Sequence[Record]) -> list[bytes] | None:
        """Return the identity tags of a pupil's records; None unless each is another accepted result."""
        kept = self._of_pupil.get(pupil_tag, {})
        tags = [tag for record in records if (tag := kept.get(self._content_tag(record, basis)))]
        return tags if len(set(tags)) == len(records) else None

    def _content_tag(self, record: Record, basis: bytes) -> bytes:
        """Return a keyed hash of the basis, and of all that a check sees of a record: no salt, no source."""
        owner = record.basis.act, record.issuer, record.supersedes, record.slip_signature, record.request
        content = repr(owner).encode() + record.shown_part[:-SALT_BYTES]
        return self._keys.identity_tag(record.pseudonym, basis + content)
