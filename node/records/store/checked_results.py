"""Remembers the results that a check has accepted, so that their submission is not judged again.

Staff have each list checked before they sign it. A verdict is kept in memory, until any record of its pupil
is stored or erased. All else on which it depends is its *basis*, which the caller supplies. Of a record, only
a keyed hash is kept.
"""

from collections import OrderedDict
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from ledger.records.record import SALT_BYTES, Record
from node.records.store.datakeys import KeyStore

RESULTS_MAX = 25_000
"""Most results whose verdicts are kept, in at most 20 MB. The oldest go first."""


class Indexing(NamedTuple):
    """How an accepted result is indexed."""

    tag: bytes | None
    """Its identity tag; None if that follows from the record's hash, which a check does not know."""
    is_new: bool
    """Whether no stored record has this tag."""


class _Verdict(NamedTuple):
    facts: dict[bytes, Indexing]
    """By `CheckedResults._content_tag`."""
    summary: bytes | None


class CheckedResults:
    """Accepted marks and achievements, with their corrections and withdrawals, by their pupil's tag."""

    def __init__(self, keys: KeyStore) -> None:
        self._keys = keys
        self._of_pupil = OrderedDict[bytes, _Verdict]()
        self._count = 0

    def keep(
        self,
        pupil_tag: bytes,
        basis: bytes,
        results: Iterable[tuple[Record, Indexing]],
        summary: bytes | None,
    ) -> None:
        """Remember a pupil's accepted results in place of earlier ones. Each must be valid alone.

        ``summary`` is the row to store with all of them, or None if they leave the pupil's summary as it is.
        """
        self.forget([pupil_tag])
        facts = {self._content_tag(record, basis): fact for record, fact in results}
        self._of_pupil[pupil_tag] = _Verdict(facts, summary)
        self._count += len(facts)
        while self._count > RESULTS_MAX:
            self.forget([next(iter(self._of_pupil))])

    def forget(self, pupil_tags: Iterable[bytes]) -> None:
        """Drop the verdicts about these pupils."""
        for tag in pupil_tags:
            if verdict := self._of_pupil.pop(tag, None):
                self._count -= len(verdict.facts)

    def tags_of(self, pseudonyms: Iterable[bytes]) -> dict[bytes, bytes]:
        """Return by pseudonym the keyed hashes of those pupils about whom verdicts are kept."""
        tags = ((name, self._keys.pseudonym_tag(name)) for name in (pseudonyms if self._of_pupil else ()))
        return {name: tag for name, tag in tags if tag in self._of_pupil}

    def find(
        self, pupil_tag: bytes, basis: bytes, records: Sequence[Record]
    ) -> tuple[list[Indexing], bytes | None] | None:
        """Return the facts of a pupil's records, and the summary to store; None if no verdict covers them."""
        if (verdict := self._of_pupil.get(pupil_tag)) is None:
            return None
        contents = dict.fromkeys(self._content_tag(record, basis) for record in records)
        facts = [verdict.facts[content] for content in contents if content in verdict.facts]
        is_part = len(facts) < len(verdict.facts)
        if len(facts) < len(records) or (is_part and verdict.summary):
            return None
        return facts, verdict.summary

    def _content_tag(self, record: Record, basis: bytes) -> bytes:
        """Return a keyed hash of the basis, and of all that a check sees of a record: no salt, no source."""
        owner = record.basis.act, record.issuer, record.supersedes, record.slip_signature, record.request
        content = repr(owner).encode() + record.shown_part[:-SALT_BYTES]
        return self._keys.identity_tag(record.pseudonym, basis + content)
