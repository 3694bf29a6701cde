"""Owns all logs that this node holds and shows: copies, forks, cosignatures and published files."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from ledger.errors import LaterLeaf, LedgerError, VerificationError
from ledger.governance.quorum import OPENINGS_MAX, format_card_entries
from ledger.log.chain import ChainState
from ledger.log.leaf import Leaf
from ledger.origin import Head, Origin, Place, parse_origin, witness_key_name
from ledger.tlog.checkpoint import open_checkpoint, parse_checkpoint
from ledger.tlog.merkle import EMPTY_ROOT
from ledger.tlog.note import Note, SignatureLine, parse_note
from node.directory.config import Config
from node.directory.rosters import Rosters, SignedRoster
from node.logs.certification import Certification
from node.logs.fork_detection import Forks
from node.logs.log_copy import CopyIndex, LogCopy, NewestCopies, PulledLeaves
from node.logs.published import PublishedFiles
from node.own_log.gate import Cause
from node.own_log.own_log import HeldByPeer, OwnLog
from node.store import lease
from node.store.log_state import StoredBranch
from node.store.log_stores import LogStores
from node.store.logs import MAIN
from pledger.base import jsonlog


class AllLogs:
    """Stores the logs received from other agencies, and tells `OwnLog` what peers report about it."""

    def __init__(self, config: Config, rosters: Rosters, stores: LogStores, own: OwnLog) -> None:
        """Open the stored copies and forks, and publish the newest checkpoint of every log."""
        self._config = config
        self._rosters = rosters
        self._stores = stores
        self._own = own
        database = stores.database
        store = stores.leaves
        stored = stores.histories

        self.pull_errors: dict[str, str] = {}
        self.later_format: frozenset[str] = frozenset()
        """The agencies whose logs go on in a format that this version cannot read."""
        self._own_copy: LogCopy | None = None
        """Copy of the own log, fetched back from the others after the own log has stopped. The event loop
        reads it too, so only the database's thread sets it."""
        own.gate.watch_stop(self._open_own_copy)

        self.index = CopyIndex(database, store, stored, self._config.ledger)
        self.forks = Forks(database, store, stored, self.index, self._stop_if_forked)
        self.certification = Certification(database, store, stored, self.states, self.index.note_change)
        self.index.load(self._config.agency, own=own.origin)
        self._open_copies()
        self.forks.load()
        self._stop_if_forked(own.origin)
        self._stop_if_forked(own.newest_stored_era())

        first = witness_key_name(self._config.ledger, self._config.agency)
        self.published = PublishedFiles(
            store, self.forks.evidence, self._config.ledger, self._rosters.pairs, first=first
        )
        self.publish()
        for copy in self.index.all():
            self.published.publish(copy.origin)

    @property
    def own_origin(self) -> Origin:
        """The name of the own log, in the era that this node writes."""
        return self._own.origin

    def follow_era(self, before: Origin) -> None:
        """Treat the own era ``before`` as a copy from now on, and publish the era that follows it."""
        self._own_copy = None
        self.index.load(self._config.agency, own=self._own.origin)
        self.forks.after_new_leaves(self._own.origin)
        self.published.publish(before)
        self.publish()

    def _open_own_copy(self) -> None:
        sequencer = self._own.sequencer
        self._own_copy = LogCopy(
            self._stores.database, self._stores.leaves, sequencer.state, before=sequencer.is_in_earlier_era
        )

    def _open_copies(self) -> None:
        """Open a copy of the log of each agency that any roster version names, except this agency.

        Logs of agencies that have left the ledger are still served.
        """
        agencies = dict.fromkeys(name for roster in self._rosters for name in roster.agencies)
        agencies.pop(self._config.agency, None)
        for name in agencies:
            self.index.load(name)
        self.newest: Mapping[str, LogCopy] = NewestCopies(agencies, self.index)
        """The copy of the newest era of each agency except this agency. The event loop reads it too, so an
        agency appears here only once its copy is ready, which is a moment after the roster names it."""

    def state_of(self, agency: str) -> ChainState | None:
        """Return the state of an agency's log; None if the newest roster does not name the agency."""
        if agency == self._config.agency:
            return self._own.sequencer.state
        copy = self.newest.get(agency) if agency in self._rosters.others else None
        return copy.state if copy else None

    def logs(self) -> list[Origin]:
        """Return the names (agency and era) of all stored logs, the own log first."""
        return [self._own.origin, *(copy.origin for copy in self.index.all())]

    def open_forks(self) -> dict[Origin, bytes]:
        """Return one piece of evidence for each unrepaired fork, by log."""
        evidence = self.forks.evidence
        states = ((origin, self.state_of(origin.agency)) for origin in map(parse_origin, evidence.origins()))
        newest = sorted((origin for origin, state in states if state and state.origin == origin), key=str)
        return {origin: pieces[0] for origin in newest if (pieces := evidence.pieces(str(origin)))}

    def states(self) -> dict[str, ChainState]:
        """Return each stored log's current state (size, root, who may write) by name, the own log first."""
        own = self._own_copy.state if self._own_copy else self._own.sequencer.state
        return {str(own.origin): own} | self.index.states()

    def copy_of(self, origin: Origin) -> LogCopy | None:
        """Return the copy that a pull of this log fills, or None if the log is not copied.

        The node copies the own log only if this node can never write in the present era again. The log of an
        agency that has left is still copied from the members, who may have pinned a card beyond its end.
        """
        if origin != self._own.origin:
            return self.index.of(origin)
        return self._own_copy

    def is_missing(self, origin: Origin) -> bool:
        """Return whether a repaired log is not copied here yet, and should be fetched.

        The number of eras for each agency is limited.
        """
        is_own_later = origin.agency == self._config.agency and origin.era > self._own.origin.era
        if origin.agency not in self.newest and not is_own_later:
            return False
        return self.index.of(origin) is None and self.index.is_within_era_limits(origin)

    def begin_copy(self, origin: Origin, opening: bytes) -> LogCopy:
        """Return the copy of a repaired log, given its first leaf ``opening``; see `CopyIndex.begin`."""
        copy = self.index.of(origin)
        return copy or self.index.begin_within_bounds(origin, opening)

    def append_leaves(self, origin: Origin, pulled: PulledLeaves, begun: LogCopy | None = None) -> int:
        """Store and publish the fetched leaves of a log; return the number of new leaves.

        ``begun`` is the copy of an era of which nothing is stored yet. Raise the same errors as
        `LogCopy.append_leaves`.
        """
        copy = self.copy_of(origin) or begun
        if copy is None:
            return 0
        if copy is begun:  # a new roster version may have arrived since
            copy.use_rosters(self._rosters)
            if pulled.leaves and pulled.start == 0:  # the source may have shown another opening before
                self.index.begin_within_bounds(origin, pulled.leaves[0])
        if origin.agency == self._config.agency and pulled.leaves:
            lease.store_stop_reason(
                self._stores.database,
                self._own.gate.stopped or "the log was recovered from other agencies",
                origin.era,
            )
        new = copy.append_leaves(pulled)
        if copy is self._own_copy:
            self._own.note_fetched_back(copy.state.size)
        if new and copy is begun:
            self.index.register(copy)
            self._stop_if_forked(origin)
        self.clear_pull_error(origin)
        if new:
            self.index.note_change(origin)
            self.later_format -= {origin.agency}
            self.forks.compare_with_side_branches(origin)
            if self.forks.evidence.unexplained(str(origin)):
                self.forks.after_new_leaves(origin)
            self.published.publish(origin)
        return new

    def replace_void(self, origin: Origin, pulled: PulledLeaves) -> None:
        """Set a void main branch aside, and store the first leaves of the era that counts in its place.

        Do nothing if another pull has done so. Raise the same errors as `LogCopy.append_leaves`.
        """
        copy = self.index.begin_replacement(origin, pulled.leaves[0])
        if copy is None:
            return
        copy.append_leaves(pulled, lambda: self._stores.leaves.set_aside(str(origin)))
        self.index.register(copy)
        self.forks.after_new_leaves(origin)
        self.published.publish(origin)

    def add_cosigned(self, origin: Origin, notes: Sequence[bytes]) -> list[int] | None:
        """Store the cosignatures on checkpoints of a stored log.

        Return the roster versions that still lack a certified checkpoint, as
        `Certification.missing_transitions` does, or None if the log is fully certified.
        """
        for note in notes:
            if parse_checkpoint(parse_note(note).text).origin != str(origin):
                raise VerificationError(
                    "expected a checkpoint of {origin}, but received a checkpoint of another log", origin
                )
            if self.forks.store_covering_checkpoint(note):
                self.published.publish(origin)
            try:
                self.certification.add_cosigned(note)
            except VerificationError:  # the checkpoint belongs to a history that is not stored
                self.forks.note_checkpoint(note)
                raise
        return self.certification.missing_transitions(str(origin))

    def store_cosignatures(self, note: Note, lines: Sequence[SignatureLine]) -> None:
        """Store valid cosignatures on a checkpoint of the own log; see `Certification.store_cosignatures`."""
        with self._stores.database.transaction():
            self.certification.store_cosignatures(note, lines)

    def add_roster(self, pair: SignedRoster) -> None:
        """Store and use the next roster version.

        On return the version is safe on disk. If the version is refused, raise the error and change nothing.
        """
        roster = self._rosters.add(pair)
        self.published.add_roster(roster.version, pair)
        self._own.use_rosters()
        self.index.use_rosters(self._rosters)
        if self._own_copy is not None:
            self._own_copy.use_rosters(self._rosters)
        self.index.follow_fork_choice(self._config.agency)
        self._open_copies()
        self.forks.forget_void()

    def note_pull_error(self, origin: Origin, source: str, error: LedgerError) -> None:
        """Note for the status why copying a log from ``source`` has failed."""
        self.pull_errors[str(origin)] = self._config.without_folders(f"from {source}: {error}")
        if isinstance(error, LaterLeaf):
            self.later_format |= {origin.agency}

    def clear_pull_error(self, origin: Origin) -> None:
        """Note that a log was copied without an error."""
        self.pull_errors.pop(str(origin), None)

    def publish(self) -> bool:
        """Publish the newest checkpoint of the own log; return whether the checkpoint is new.

        Before that, the state of the log is written into the rollback guard.
        """
        self._own.sequencer.report_commit()
        return self.published.publish(self._own.origin)

    def published_branches(self, agency: str) -> Iterator[StoredBranch]:
        """Yield the branches of an agency's log, each main branch only as far as it is published."""
        histories = self._stores.histories
        for origin in histories.eras(agency):
            for branch in histories.of_era(origin):
                if branch.name != MAIN:
                    yield branch
                elif published := self.published.checkpoint(origin):
                    note, checkpoint = published
                    yield replace(branch, note=note, head=Head(origin.era, checkpoint.size, checkpoint.root))

    def card_entries(self) -> bytes:
        """Return a file of the entries with agencies' public keys (cards), which readers need for receipts.

        The file has the cards that the own log pins, the agency's newest card, and the first card of each
        recent era. No pin adds a card of the own agency: workspaces trust the sealing key shown here, and a
        thief of the root key could pin the card of his own era.
        """
        own = self._own.sequencer.state.authority
        first = [placed.hash for placed in own.cards if placed.place.index == 0][-OPENINGS_MAX:]
        pins = own.adopt.adopt.cards.values() if own.adopt else ()
        pinned = {pin[1] for pin in pins if pin}
        own_cards = {*first, own.card.hash} if own.card else set()
        places = {
            (state.origin.agency, placed.place): (state.origin, placed.place)
            for state in self.states().values()
            for placed in state.authority.cards
            if placed.hash in (own_cards if state.origin.agency == self._config.agency else pinned)
        }
        leaves = (self._stores.histories.leaf(*place) for place in places.values())
        return format_card_entries(leaf.entry for leaf in leaves if leaf is not None)

    def last_leaf_about(self, key: bytes) -> Leaf | None:
        """Return the last leaf of the own log that grants or revokes a key, or None.

        A leaf counts from the next ``publish_interval_s`` on, so that nobody learns when the registrar works.
        """
        origin = self._own.origin
        authority = self._own.sequencer.state.authority
        end = Place(origin.era, self.published.postponed.get(origin) or self.published.size(origin))
        places = [*(placed.place for placed in authority.grants.get(key, ())), authority.revoked.get(key)]
        last = max((place for place in places if place is not None and place < end), default=None)
        return None if last is None else self._stores.histories.leaf(origin, last)

    def _stop_if_forked(self, origin: Origin) -> None:
        """Stop all writing if the own log has forked or was repaired elsewhere."""
        if origin.agency != self._config.agency or self._own.gate.stopped:
            return
        if origin.era <= self._own.origin.era:
            cause = Cause.FORKED if self.forks.is_forked(self._own.origin) else Cause.RESTORED
            self._own.stop(cause, self.forks.reason_to_stop(self._own.origin))
        elif self._stores.leaves.size(str(origin)) and not self._stores.histories.is_void(origin):
            reason = f"a later era of this log exists ({origin}), which this database has not written"
            self._own.stop(Cause.RESTORED, reason)

    def check_peer_checkpoint(self, agency: str, note: bytes | None) -> None:
        """Check another agency's checkpoint of the own log, and count the agency as having answered.

        Stop writing on a conflict with the database, and store the checkpoint's cosignatures.
        ``note`` is a checkpoint, or None if the agency holds nothing. Raise `VerificationError` if this log's
        key did not sign the checkpoint. Then the agency has not answered yet.
        """
        if agency not in self.newest:
            return
        answer = HeldByPeer(size=0, root=EMPTY_ROOT)
        if note is not None:
            checkpoint, _ = open_checkpoint(note, self._own.verifier)
            answer = HeldByPeer(size=checkpoint.size, root=checkpoint.root)
            if self._own.sequencer.state.size and checkpoint.size:
                self.forks.note_checkpoint(note)
        self._own.compare(agency, answer)
        if note is not None:
            try:
                self.certification.add_cosigned(note)
            except VerificationError:
                pass  # another history: the gate is closed already
            except LedgerError as error:  # the peer has answered, and is not to blame
                jsonlog.fault("cosignatures.not_stored", error)
        self._own.gate.heard(agency)
