"""Decides whether this node may continue its own log, and returns the reason if the node has to wait or stop.

The instance record (`node.sequencer.lease`) recognises a restored database on this machine. But the log may
have continued on another machine. So n - q + 1 agencies must first report the size and the root of their
copies of this log, and each copy must agree with this database. If the ledger has a single agency, no copies
exist, and only the instance record decides. The operator may also vouch that the log ran nowhere else.

If the database is in a new place, the operator has moved the database, or has copied it while the node still
runs in the old place. Then:

- No second process may answer at the node's addresses. So an operator can try a copy without stopping the
  node.
- The agencies are asked after this check, even if the operator vouches for the database. The second process
  may have written entries until it stopped.
- In a ledger with a single agency, the operator must say that no second copy runs (``pledger node moved``).
- The node writes an entry at once. A copy that could not be reached learns from this entry that it must stop.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from ledger.crypto import verify_many
from ledger.errors import LedgerError
from ledger.governance.roster import Roster, quorum_of
from ledger.log.leaf import parse_leaf
from ledger.origin import Origin, parse_origin
from ledger.records.entry import Entry
from ledger.sentence import Sentence
from ledger.tlog.checkpoint import open_checkpoint
from ledger.tlog.merkle import EMPTY_ROOT, root_at
from ledger.tlog.note import NoteVerifier
from node.access.access_log import AccessJournal
from node.config import Config
from node.forks.detection import Forks
from node.peers.mirror import Mirror
from node.sequencer import lease
from node.sequencer.opening_file import card_of, load_era_opening
from node.sequencer.sequencer import Sequencer
from node.store.database import Database
from node.store.log_state import StoredLogs
from node.store.logs import LogStore
from node.witness.quorum import Certification


@dataclass(frozen=True, slots=True, kw_only=True)
class HeldByPeer:
    """Size and root of the part of this node's log that another agency holds; size 0 if it holds nothing."""

    size: int
    root: bytes


def is_copy(status: Mapping[str, object], agency: str, process: str = "") -> bool:
    """Return whether a node's status comes from a duplicate: the same agency, but not this ``process``."""
    return status.get("agency") == agency and status.get("process", process) != process


def answers_needed(agencies: int) -> int:
    """Return how many agencies must answer before a node may write: n - q + 1, or 0 for a single agency.

    Then each quorum of q agencies includes an agency that has answered.
    """
    return 0 if agencies == 1 else agencies - quorum_of(agencies) + 1


def reason_to_refuse(
    answers: Mapping[str, HeldByPeer], *, size: int, root_at: Callable[[int], bytes]
) -> str | None:
    """Return why the peers' copies show this database to be restored or forked, or None if they agree.

    ``answers`` maps agencies to the part of the log that they hold. ``root_at(n)`` returns the root of the
    first n leaves in this database (n <= size). An empty log is no exception. If a folder was lost together
    with its instance record, the node looks exactly like a new node, and would sign a second opening.
    """
    for agency, answer in sorted(answers.items()):
        if answer.size > size:
            return Sentence(
                "{agency} holds {size} entries of this log, only {other_size} are here: this database was "
                "restored or rebuilt, and cannot write in this era any more",
                agency,
                answer.size,
                size,
            )
        if answer.size and root_at(answer.size) != answer.root:
            return Sentence(
                "{agency} holds another history of this log: it has forked, and waits for a new era", agency
            )
    return None


def reason_to_wait(answers: int, *, agencies: int, on_word: bool) -> str | None:
    """Return why a starting node may not write yet, if too few agencies (``answers``) have said how much of
    its log they hold; else None.

    ``agencies`` is the number of agencies in the roster at the node's start. ``on_word`` is true if the
    operator vouches for the database.
    """
    needed = answers_needed(agencies)
    if on_word or answers >= needed:
        return None
    return Sentence(
        "waiting for {count} more of the other agencies to say how much of this log they have",
        needed - answers,
    )


class OwnLog:
    """The part of a node that checks whether the own log may continue.

    `node.agency_node.Node` has the rest.
    """

    config: Config
    rosters: list[Roster]
    origin: Origin
    store: LogStore
    stored: StoredLogs
    forks: Forks
    sequencer: Sequencer
    certification: Certification
    refusal: str | None
    clock_fault: str | None
    era_fault: str | None
    put_opening: Entry | None
    moved_from: str | None
    """Place where this database ran before, until the node has confirmed the new place."""
    copy_at: str | None
    """Address where another process answers as this node, after the database was moved."""
    _journal: AccessJournal
    _answers: dict[str, HeldByPeer]
    _agencies_at_start: tuple[str, ...]
    _on_word: bool
    _own_copy: Mirror | None
    _log_verifier: NoteVerifier
    _instance: lease.Instance
    _database: Database
    _era_tried: int
    mirrors: Mapping[str, Mirror]

    @property
    def others(self) -> list[str]:
        """The agencies of the newest roster version, without this agency."""
        raise NotImplementedError

    def _root_at(self, origin: Origin, size: int) -> bytes:
        """Return the Merkle root of the first ``size`` stored leaves of a log."""
        return root_at(self.store.reader(str(origin)), size)

    @property
    def waiting(self) -> str | None:
        """Why the node adds no entries to its log now, or None."""
        reason = self._reason_to_wait()
        if self._own_copy is not None:
            return Sentence(
                "{reason}; fetched back from the others so far: {size} entries",
                reason,
                self._own_copy.state.size,
            )
        if reason is None and self.sequencer.state.size == 0:
            return Sentence("its log is not opened yet: ask again in a moment")
        return reason

    def _reason_to_wait(self) -> str | None:
        """Return why the node may not write now (repair, restore, roster, clock, silent peers), or None."""
        if self.put_opening is not None:
            era = parse_origin(card_of(self.put_opening).origin).era
            return Sentence(
                "era {era} is about to be opened here; {reason}",
                era,
                self.era_fault or "ask again in a moment",
            )
        if self.refusal is not None:
            return self.refusal
        return self._reason_by_roster() or self.clock_fault or self._reason_by_answers()

    @property
    def reason_not_to_cosign(self) -> str | None:
        """Why the node does not cosign the logs of other agencies now, or None.

        An agency that the newest roster has dropped still cosigns, because the adoption of that roster needs
        the quorum of the version before.
        """
        if self._reason_by_roster() is not None and self.put_opening is None and self.refusal is None:
            return self.clock_fault or self._reason_by_answers()
        return self.waiting

    @property
    def move_fault(self) -> str | None:
        """Why a moved database does not continue, even if other agencies have confirmed the log; or None."""
        if self.copy_at is not None:
            return Sentence("another copy of this node answers at {url}: stop one of the two", self.copy_at)
        if self.moved_from is None or answers_needed(len(self._agencies_at_start)):
            return None
        return Sentence(
            "this database last ran as {place}, and no other agency can say whether it is the newest",
            self.moved_from,
        )

    @property
    def may_be_old(self) -> bool:
        """Whether this database may be out of date, and so may miss that a family took a request back.

        This is possible if the database was restored or moved, or if too few agencies have answered.
        """
        forked = self.forks.reason_to_stop(self.origin)
        return self.refusal not in (None, forked) or self.is_waiting_for_answers or bool(self.moved_from)

    def _reason_by_roster(self) -> str | None:
        """Return the reason not to write if the newest roster has dropped this agency, else None."""
        if self.config.agency in self.rosters[-1].agencies:
            return None
        return Sentence(
            "version {version} of the roster does not name this agency any more", self.rosters[-1].version
        )

    def _reason_by_answers(self) -> str | None:
        """Return the reason not to write if the database was moved or too few peers answered, else None."""
        return self.move_fault or reason_to_wait(
            len(self._answers), agencies=len(self._agencies_at_start), on_word=self._on_word
        )

    @property
    def is_waiting_for_answers(self) -> bool:
        """Whether too few agencies have said since the start what they hold of this log."""
        needed = answers_needed(len(self._agencies_at_start))
        return not self._on_word and len(self._answers) < needed

    @property
    def unheard(self) -> list[str]:
        """The agencies that have not answered since the start.

        While answers are missing, this includes agencies that a roster version has dropped since the start:
        the number of answers needed was counted with them.
        """
        counted = self._agencies_at_start if self.is_waiting_for_answers else ()
        names = dict.fromkeys((*self.others, *counted))
        return [name for name in names if name not in self._answers and name != self.config.agency]

    def _reason_to_refuse(self) -> str | None:
        """Return why local data shows this database to be restored or forked, or None if it may write."""
        return (
            lease.stored_refusal(self._database, self.origin.era)
            or self._instance.refusal(
                self.store.size(str(self.origin)),
                lambda size: self._root_at(self.origin, size),
                self.origin.era,
            )
            or self.forks.reason_to_stop(self.origin)
        )

    def stop_if_forked(self, origin: Origin) -> None:
        """Set ``refusal``, which stops all writing, if the own log has forked or was repaired elsewhere."""
        if origin.agency != self.config.agency or self.refusal is not None:
            return
        if origin.era > self.origin.era:
            if self.store.size(str(origin)) == 0 or self.stored.is_cut_off(origin, self.rosters):
                return  # a thief opened this era, and a roster version excludes it
            self.refusal = (
                f"{origin} is about, a later era of this log: this database was restored or rebuilt"
            )
        else:
            self.refusal = self.forks.reason_to_stop(self.origin)

    def note_checkpoint(self, note: bytes) -> bool:
        """Return whether a checkpoint of any log contradicts the stored leaves; if so, store it."""
        return self.forks.note_checkpoint(note)

    def hear(self, agency: str, note: bytes | None) -> None:
        """Check another agency's checkpoint of the own log, and count the agency as having answered.

        ``note`` is a checkpoint, or None if the agency holds nothing. Raise `Unproven` if this log's key did
        not sign the checkpoint. Then the agency has not answered yet.
        """
        if agency in self.mirrors:
            self._answers[agency] = self.check_own_checkpoint(agency, note)

    def check_own_first_leaf(self, agency: str, raw: bytes) -> None:
        """Set ``refusal`` if a peer's first leaf shows that this log exists already under other keys.

        If this agency's root key has signed the leaf, then the log exists already, and this node has lost the
        keys of the log. The node must not open the log again: two openings would be evidence against the root
        key.
        """
        entry = parse_leaf(raw).entry
        roots = {roster.agencies.get(self.config.agency) for roster in self.rosters}
        if entry.header.author in roots and all(verify_many([entry.signed_message])) and not self.refusal:
            self.refusal = Sentence(
                "{agency} holds this log under different keys: the node's keys were lost", agency
            )

    def confirm_place(self) -> None:
        """Accept the new place of a moved database, after other agencies have confirmed its log.

        This also makes the hourly entry due. If a copy still runs, the copy learns of this entry and stops.
        """
        if self.refusal or self.move_fault or self.is_waiting_for_answers:
            return
        state = self.sequencer.state
        with self._database.transaction():
            self._journal.set_entry_made(0)
        self._instance.write(state.size, state.tree.root(), state.origin.era)
        self.moved_from = None

    def check_own_checkpoint(self, who: str, note: bytes | None) -> HeldByPeer:
        """Compare a peer's checkpoint of the own log with the database; set ``refusal`` on a conflict.

        Store its cosignatures, and return its size and root. ``who`` names the source. Raise `Unproven` if
        this log's key did not sign the checkpoint.
        """
        answer = HeldByPeer(size=0, root=EMPTY_ROOT)
        if note is not None:
            checkpoint, _ = open_checkpoint(note, self._log_verifier)
            answer = HeldByPeer(size=checkpoint.size, root=checkpoint.root)
            if self.sequencer.state.size and checkpoint.size:
                self.forks.note_checkpoint(note)
        if self.refusal is None:
            self.refusal = reason_to_refuse(
                {who: answer},
                size=self.sequencer.state.size,
                root_at=lambda size: self._root_at(self.origin, size),
            )
        if note is not None:
            with contextlib.suppress(LedgerError):  # another history: `refusal` says so already
                self.certification.take(note)
        return answer

    @property
    def opening_fault(self) -> str | None:
        """Why the signed repair in the agency directory is not applied yet; None if there is none."""
        return None if self.put_opening is None else self.era_fault or Sentence("it is about to be opened")

    def look_for_opening(self) -> bool:
        """Load the signed repair of the log from the agency directory, if any; return whether to try it.

        Return False if that opening was refused before and nothing has changed since.
        """
        self.put_opening = load_era_opening(self.config.directory, self.origin)
        seen, self._era_tried = self._era_tried, self._database.changes
        return self.era_fault is None or seen != self._era_tried
