"""Finds the staff keys that may have signed a withdrawal or a correction which a lone agency has lost.

The node cannot know what it has lost. So it waits for each key that could write in the lost time, until

- the key's computer has resent its work,
- the key was revoked before the loss, and the log has all that `KeptEntry.changes` lists for it, or
- the operator gives the key up. A revocation is no such answer: it says nothing about the lost work.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from ledger.entry import parse_header, with_author
from ledger.governance.authorization import Authority
from ledger.governance.public_records import Grant, Revoke, parse_scope
from ledger.origin import Place
from ledger.records.endings import is_about_person, is_alone_in
from ledger.records.rights import may_write_kind
from node.directory.config import Config
from node.directory.kept_rights import KeptEntry, kept_entries
from node.own_log.sequencer import Sequencer
from node.records.store.losses import RESENT, Loss, Losses
from node.records.store.record_stores import RecordStores
from node.scheduler import Steps, listed
from node.store.status_files import GIVEN_UP_FILE, GivenUpNote, read_note


@dataclass(frozen=True, slots=True)
class UnheardKeys:
    """Finds the keys for which the all-clear waits."""

    config: Config
    stores: RecordStores
    sequencer: Sequencer
    losses: Losses
    given_up: dict[bytes, set[bytes]]
    """By the id of a loss, the keys that the operator has given up. The schools are told of them."""
    lost_leavers: set[bytes]
    """The revoked keys whose grants the log has lost. The schools are told of them too."""

    def find(self, cleared_era: int) -> Steps[list[bytes]]:
        """Return the keys that are awaited because of the losses after the era of the last all-clear."""
        losses = [loss for loss in self.losses.all() if self._has_cut_log(loss, cleared_era)]
        if not losses:
            return []
        first_era = min(loss.place.era for loss in losses)
        since = min(loss.since for loss in losses)
        authority = self.sequencer.state.authority
        self.lost_leavers.update(authority.revoked.keys() - authority.grants.keys())
        kept = yield from listed(kept_entries(self.config.directory))
        grants = _grants_by_key(authority, kept)
        changes = _changes_by_key(entry for entry in kept if entry.era < first_era)
        unheard = []
        for key in sorted(grants.keys() - self._read_given_up()):
            had_left = key in authority.revoked and authority.revoked[key] < Place(first_era, 0)
            could_sign = not had_left and self._could_sign(grants[key], since)
            # FORMAT 14.4: stops a withdrawal that a lone agency's restore has lost from being forgotten.
            if could_sign and not self._is_heard(key, changes.get(key)):
                unheard.append(key)
            yield
        return unheard

    def _is_heard(self, key: bytes, changes: Sequence[bytes] | None) -> bool:
        return self.losses.has_fact(key, RESENT) or (changes is not None and self._are_logged(changes))

    def _has_cut_log(self, loss: Loss, cleared_era: int) -> bool:
        """Return whether a loss came with a later era of a lone agency. Such a loss has the opening's id."""
        era = loss.place.era
        is_opening = self.sequencer.find(loss.id) == Place(era, 0)
        return era > cleared_era and is_opening and is_alone_in(self.sequencer.state.authority, era)

    def _read_given_up(self) -> set[bytes]:
        note = read_note(self.config.data / GIVEN_UP_FILE, GivenUpNote)
        newest = self.losses.newest
        if note is None or newest is None or note.loss != newest.id.hex():
            return set()
        self.given_up[newest.id] = set(map(bytes.fromhex, note.keys))
        return self.given_up[newest.id]

    def _could_sign(self, grants: Iterable[Grant], since: int) -> bool:
        """Return whether some grants may have let a key write about a person on or after a day."""
        roster = self.sequencer.state.authority.roster
        assert roster is not None, "an opening adopts a roster"
        kinds = list(filter(is_about_person, roster.record_schema.kinds.values()))
        for grant in (grant for grant in grants if grant.valid_until >= since):
            if (opening := self.stores.bodies.scopes.opening(grant.scope)) is None:
                return True
            scope = parse_scope(opening)
            if any(may_write_kind(scope, kind, is_kept=True) for kind in kinds):
                return True
        return False

    def _are_logged(self, headers: Sequence[bytes]) -> bool:
        """Return whether the log has these entries, or the same records and day under a colleague's key."""
        by_id = {header.entry_id: header for header in map(parse_header, headers)}
        staff = list(self.sequencer.state.authority.grants)
        lost = by_id.keys() - self.sequencer.places_of(list(by_id)).keys()
        return all(
            self.sequencer.places_of([with_author(by_id[name], key).entry_id for key in staff])
            for name in lost
        )


def _grants_by_key(authority: Authority, kept: Iterable[KeptEntry]) -> dict[bytes, list[Grant]]:
    """Return the grants in the log, and those that it may have lost."""
    grants = {key: [one.grant for one in placed] for key, placed in authority.grants.items()}
    for record in (record for entry in kept for record in entry.records):
        if isinstance(record, Grant):
            grants.setdefault(record.key, []).append(record)
    return grants


def _changes_by_key(kept: Iterable[KeptEntry]) -> dict[bytes, Sequence[bytes]]:
    """Return the `KeptEntry.changes` of each revoked key of which they are known."""
    return {
        record.key: entry.changes
        for entry in kept
        for record in entry.records
        if isinstance(record, Revoke) and entry.changes is not None
    }
