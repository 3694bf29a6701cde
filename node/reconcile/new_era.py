"""Plans and opens a new era of the node's own log, and appends late entries.

`plan` says which leaves a new era would keep, move and reject. The function reads the stores, and needs no
secret key. The operator can look at the plan, carry the draft to the machine with the root key, sign it
there, and carry it back to the agency's directory, where `Eras.open_waiting_era` opens the era. The
procedure is the same for a fork, a lost or stolen log key, a restored or rebuilt node, a wrong hour and an
invalid leaf. Only the kept state differs.

Each branch of an agency's log has a status: part of the log, ended, open, closed or late (`BranchReport`).
`ledger.forks.repair` has the rules. This module collects the facts from the stores.

A late entry is on a late branch, and the log lacks the entry. The owner's node appends late entries itself
(`LateEntries`), because nobody else can send the entries that the node itself wrote. Late entries are
appended like the entries that an opening moves: only the rules for leaves apply. If a rule refuses a late
entry, the node notes the name of the rule, and tries again when the rights to write have changed. A later
opening can reject the entry. The notes are only in memory.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from ledger import codec
from ledger.crypto import Signer
from ledger.days import EpochHour
from ledger.entry import AUDIENCE_PUBLIC, RECORDS_PUBLIC_MAX, Entry, make_header, public_hash, sign_public
from ledger.errors import Conflict, LedgerError, Malformed, MissingData, Refused
from ledger.forks import repair
from ledger.forks.branches import START, Branches
from ledger.forks.fork_choice import ForkChoice
from ledger.forks.graph import ForkGraph, fork_graph
from ledger.forks.new_root import ConfirmedKeys, Inheritance, foreign_eras
from ledger.forks.reasons import AFTER_A_LOSS, KEY_STOLEN
from ledger.forks.repair import (
    BranchFacts,
    OpeningPlan,
    OpeningTerms,
    RepairLists,
    opening_leaves,
    plan_opening,
)
from ledger.forks.witness_rule import HOURS_AHEAD_MAX, timely_size
from ledger.governance.authorization import Authority, PlacedAdopt, SignedCard, cards_by_hash
from ledger.governance.public_records import Adopt, Card, Reconcile, Revoke, parse_governance
from ledger.governance.quorum import size_of
from ledger.governance.roster import Roster
from ledger.log.chain import ChainState, Seen, extend, reconcile_of
from ledger.log.leaf import make_leaf, parse_leaf
from ledger.origin import Head, Origin, Place, parse_origin
from ledger.tlog.note import parse_note
from node.directory.opening_file import REPAIR_BYTES_MAX
from node.own_log.sequencer import Sequencer
from node.store import lease
from node.store.log_state import StoredBranch, StoredLogs
from node.store.logs import MAIN
from node.witness.cosignature_history import CosignatureHistory
from pledger.base.workers import verify_many
from pledger.protocol.entries import BATCH_MAX


@dataclass(frozen=True, slots=True, kw_only=True)
class BranchReport:
    """A branch and the branch's status, for plans and for the node's status page."""

    era: int
    name: str
    size: int
    root: bytes
    parts_at: int
    """First index at which the branch differs from the log. If the log has the whole branch, this is the
    branch's size."""
    certified_size: int
    status: str
    """Status of the branch: part, ended, open, closed or late (`ledger.forks.fork_choice.BranchStatus`)."""

    @property
    def value(self) -> dict[str, Any]:
        """The branch as a JSON object."""
        return {
            "era": self.era,
            "name": self.name,
            "size": self.size,
            "root": self.root.hex(),
            "parts_at": self.parts_at,
            "certified_size": self.certified_size,
            "status": self.status,
        }


def branches_of(cosignature_history: CosignatureHistory, own: Origin) -> Iterator[BranchReport]:
    """Report each stored branch of a log: the end, the fork point, and whether the branch counts."""
    logs = cosignature_history.logs
    fork_choice = logs.fork_choice(own.agency)
    branches = fork_choice.branches
    log = fork_choice.history
    closed = branches.cut(_closed_heads(logs, fork_choice))
    for branch in branches.all:
        assert isinstance(branch, StoredBranch)
        head = branch.head
        word = fork_choice.status_of(branch, closed)
        at = branches.fork_point(log, branches.history(head))
        if at is None or word == "part":
            parts_at = head.size
        elif at.era == head.era:
            parts_at = at.index
        else:
            parts_at = 0
        yield BranchReport(
            era=head.era,
            name=branch.name,
            size=head.size,
            root=head.root,
            parts_at=parts_at,
            certified_size=cosignature_history.store.certified_size(str(branch.origin), branch.name),
            status=word,
        )


def late_entries(
    cosignature_history: CosignatureHistory, own: Origin, has_judged: Seen = lambda _: False
) -> dict[bytes, Entry]:
    """Return, by id, the entries of branches that appeared after a repair and that the log should take.

    Entries that the log already has, or that a repair has rejected, are left out. So are the records of staff
    on a branch that may be a thief's, unless this node ``has_judged`` them. Their authors send them again.
    """
    stored = cosignature_history.logs
    if len(stored.branches(own.agency).all) < 2:
        return {}
    late = [branch for branch in branches_of(cosignature_history, own) if branch.status == "late"]
    if not late:
        return {}
    in_log = stored.seen(list(stored.history(own)))
    rejected = {entry.entry_id for lists in _all_lists(stored, own) for entry in lists.rejected}
    suspect_eras = repair.suspect_eras(stored.fork_choice(own.agency))
    entries: dict[bytes, Entry] = {}
    for report in late:
        branch = stored.branch(replace(own, era=report.era), report.name)
        if branch is not None:
            leaves = branch.leaves(report.parts_at, report.size)
            state = stored.state(own)
            found = repair.late_entries(leaves, state, in_log, rejected.__contains__, verify_many)
            for entry_id, entry in found.items():
                is_of_staff = not entry.header.is_public and entry.header.author in state.authority.grants
                waits_for_author = report.era in suspect_eras and is_of_staff and not has_judged(entry_id)
                if not waits_for_author:
                    entries[entry_id] = entry
    return entries


def _closed_heads(stored: StoredLogs, fork_choice: ForkChoice[StoredBranch]) -> Iterator[Head]:
    """Yield size and root of each branch that a settled repair of the log has closed."""
    log = fork_choice.log
    for place in stored.history(log.reader.origin, log.reader.name) if log else ():
        reconcile = stored.kept(place.origin, place.branch)
        if reconcile is not None and place.origin.era <= fork_choice.settled_era:
            yield from reconcile.closes


def _all_lists(stored: StoredLogs, own: Origin) -> Iterator[RepairLists]:
    """Yield, for each repair of the log, the lists of the taken-over and the rejected entries."""
    branches = stored.branches(own.agency)
    for place in stored.history(own):
        reconcile = stored.kept(place.origin, place.branch)
        if reconcile is not None:
            seen = stored.seen([*stored.below(place.origin, reconcile.kept), replace(place, size=1)])
            opened = stored.state(place.origin, place.branch, 1)
            _, lists = repair.check_lists(opened, reconcile, branches, seen, verify_many)
            if lists is not None:
                yield lists


class LateEntries:
    """Finds the entries of branches that were discovered after a repair, and appends them to the log."""

    def __init__(self, has_judged: Seen) -> None:
        """Begin with no missing entries known; `refresh` searches for them."""
        self._has_judged = has_judged
        self._waiting: dict[bytes, Entry] = {}
        self._refused: dict[bytes, str] = {}
        self._changes = -1
        self._held: object = None
        self._authority: Authority | None = None

    @property
    def left(self) -> Mapping[bytes, str]:
        """The entries of a fork that the log still lacks: id to the refusing rule, or "" if not tried yet."""
        return self._refused | dict.fromkeys(self._waiting, "")

    @property
    def waiting(self) -> Sequence[Entry]:
        """The entries that the next calls of `append_batch` try, in order."""
        return list(self._waiting.values())

    def refresh(self, cosignature_history: CosignatureHistory, sequencer: Sequencer) -> None:
        """Search again for entries of a fork that the repaired log lacks, if branches or rights changed.

        Raise `MissingData` if leaves that decide the answer are missing.
        """
        if cosignature_history.database.changes == self._changes:
            return
        heads = _branch_heads(cosignature_history, sequencer.origin)
        authority = sequencer.state.authority
        if heads != self._held or authority is not self._authority:
            self._waiting = late_entries(cosignature_history, sequencer.origin, self._has_judged)
            self._refused = {}
            self._held = heads
            self._authority = authority
        self._changes = cosignature_history.database.changes

    def append_batch(self, sequencer: Sequencer, hour: EpochHour) -> int:
        """Append a commit's worth of the fork's entries that the log lacks; return how many were accepted.

        Raise `LedgerError` if the log cannot be written now.
        """
        batch = dict(list(self._waiting.items())[:BATCH_MAX])
        outcomes = sequencer.append_late_entries(list(batch.values()), hour) if batch else []
        for entry_id, outcome in zip(batch, outcomes, strict=True):
            del self._waiting[entry_id]
            if isinstance(outcome, Refused):
                self._refused[entry_id] = outcome.violations[0].rule.name
            elif isinstance(outcome, LedgerError):  # as in `ledger.forks.repair`: the entry fits into no leaf
                self._refused[entry_id] = "leaf.form"
        return sum(isinstance(outcome, bytes) for outcome in outcomes)


def _branch_heads(cosignature_history: CosignatureHistory, own: Origin) -> list[tuple[Head | None, bool]]:
    """Return size and root of each stored branch of a log, and whether a quorum has cosigned it.

    The branch that this node writes gets None. If the result is unchanged, no new entries of a fork appeared.
    """
    heads = []
    for branch in cosignature_history.logs.branches(own.agency).all:
        assert isinstance(branch, StoredBranch)
        is_growing = (branch.origin, branch.name) == (own, "")
        size = cosignature_history.store.certified_size(str(branch.origin), branch.name)
        heads.append((None if is_growing else branch.head, size > 0))
    return heads


DRAFT = 1
REVOKES_MAX = 4_000
"""Most revocations of one repair. The codec reads lists of up to 4,096 items."""


@dataclass(frozen=True, slots=True, kw_only=True)
class EraChanges:
    """Decisions of the operator about a new era."""

    log_key: bytes
    """Public key of the new log key. The secret key must already be in the key file, as ``log.<number>``."""
    reason_code: str
    """Reason for the new era: for example ``fork``, ``key_lost``, ``key_stolen``, ``restored``,
    ``wrong_hour`` or ``invalid_tail``."""
    card: Mapping[str, Any] = field(default_factory=dict)
    """Other fields of the new card that differ from the present card, by name."""
    keep: Head | None = None
    """The state to keep, if the operator wants to choose. None: `ledger.forks.repair.choose_kept` chooses."""
    revokes: tuple[Revoke, ...] = ()
    """Revocations that the opening makes or repeats."""
    confirmed: ConfirmedKeys | None = None
    """For the first era of a new root key: all that it takes over from the old key."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PlannedEra:
    """A planned repair. ``plan`` has the era's first entry, and lists the moved and rejected entries.

    Nothing here is secret.
    """

    origin: Origin
    ledger_id: bytes
    plan: OpeningPlan
    branches: tuple[BranchReport, ...]
    graph: ForkGraph | None
    certified: Head | None
    """The newest certified state that is known. The new era keeps this state."""
    lost_revokes: Sequence[Revoke]
    """The revocations of closed branches that would lose their effect."""
    kept_by_author: Mapping[bytes, int]
    """Only after a theft: how many entries each key has signed in the kept state's era."""
    unclosed: int
    """The number of branches that only a further repair can close."""

    @property
    def value(self) -> dict[str, Any]:
        """The plan as a JSON object."""
        reconcile = self.plan.reconcile
        lists = self.plan.lists
        return {
            "origin": str(self.origin),
            "hour": reconcile.hour,
            "reason_code": reconcile.reason_code,
            "kept": head_value(reconcile.kept),
            "certified": None if self.certified is None else head_value(self.certified),
            "closes": [head_value(head) for head in reconcile.closes],
            "unclosed": self.unclosed,
            "branches": [branch.value for branch in self.branches],
            "moved": [leaf.header.entry_id.hex() for leaf in lists.moved],
            "rejected": [{"entry_id": entry.entry_id.hex(), "rule": entry.rule} for entry in lists.rejected],
            "lost_revokes": [revoke.key.hex() for revoke in self.lost_revokes],
            "moved_revokes": [revoke.key.hex() for revoke in self.plan.moved_revokes()],
            "card": card_number(self.plan),
        }


def head_value(head: Head) -> dict[str, Any]:
    """Return a log's era, size and root (hex) as a JSON object."""
    return {"era": head.era, "size": head.size, "root": head.root.hex()}


def next_number(stored: StoredLogs, origin: Origin) -> int:
    """Return the number for the agency's next card (its list of public keys).

    The names of the new secret keys end with a dot and this number, such as ``log.3``. Void eras count
    too, so that their keys are not used again.
    """
    cards = (stored.state(era).authority.card for era in stored.eras(origin.agency))
    return 1 + max((placed.card.number for placed in cards if placed), default=0)


def plan(
    cosignature_history: CosignatureHistory, own: Origin, hour: EpochHour, changes: EraChanges
) -> PlannedEra:
    """Plan the repair of the log ``own``: which leaves the next era keeps, takes over and rejects.

    ``hour`` is the present hour of this node's clock. Raise `Refused` if the opening would break a rule, and
    `MissingData` if leaves that decide the answer are missing.
    """
    stored = cosignature_history.logs
    fork_choice = stored.fork_choice(own.agency)
    is_theft = changes.reason_code == KEY_STOLEN
    start = choose_start(cosignature_history, own, hour, changes.reason_code, changes.keep)
    kept = start.kept or START
    branches = fork_choice.branches.before(start.origin.era)
    mains = {era: main.head for era in stored.eras(own.agency) if (main := stored.branch(era, MAIN))}
    foreign = foreign_eras(start.authority, changes.confirmed) if changes.confirmed else ()
    closes = repair.choose_closes(branches, kept, mains.values(), foreign)
    if is_theft and own in mains and not fork_choice.limits.has_ended(fork_choice.last_era):
        since = repair.first_foreign_place(branches, kept, mains[own])
        changes = _with_safe_registrars(changes, start, stored.state(own), since)
    opening = plan_from(cosignature_history, start, closes, hour, changes)
    return PlannedEra(
        origin=start.origin,
        ledger_id=start.ledger_id,
        plan=opening,
        branches=tuple(branches_of(cosignature_history, own)),
        graph=fork_graph(start.origin.agency, fork_choice, (start.origin.era, opening.reconcile)),
        certified=max(_final_states(fork_choice), key=lambda head: (head.era, head.size), default=None),
        lost_revokes=opening.lost_revokes(fork_choice),
        kept_by_author=_count_by_author(branches, kept) if is_theft else {},
        unclosed=len(set(repair.branches_to_close(fork_choice.branches, kept, (), foreign)) - set(closes)),
    )


def choose_start(
    history: CosignatureHistory, own: Origin, hour: EpochHour, reason_code: str, keep: Head | None = None
) -> ChainState:
    """Return the next era of the log ``own`` before its first leaf: its number, and what it keeps."""
    stored = history.logs
    fork_choice = stored.fork_choice(own.agency)
    facts = _facts(history, own, hour, fork_choice)
    if reason_code == KEY_STOLEN:
        main = stored.branch(own, MAIN)
        facts = replace(facts, trusted=_trusted_state(history, main, fork_choice) if main else START)
    era = facts.final_head.next_era if facts.final_head else _next_era(own, fork_choice)
    kept = keep or repair.choose_kept(fork_choice.branches.before(era), facts)
    if reason_code not in AFTER_A_LOSS:  # or a card that is only still to be fetched would cut the log
        kept = repair.before_unknown_pins(kept, fork_choice, _stored_cards(stored, history.rosters()))
    if not fork_choice.contains(kept) and any(
        map(fork_choice.is_cut_off, fork_choice.branches.history(kept))
    ):
        raise Conflict(
            "the repair would keep entries that a vote has cut off, so no agency would cosign it. If the new "
            "root key has opened an era on those entries, the agencies have to vote on another root key"
        )
    if not kept.size and (begun := first_leaf_hour(stored, own)) > hour + HOURS_AHEAD_MAX:
        raise MissingData(
            "the first entry of {own} is dated {begun} hours in the future: either the clock was wrong when "
            "the log was opened, or it is wrong now. Plan the repair once that time has passed",
            own=own,
            begun=begun - hour,
        )
    return stored.open_era(replace(own, era=era), kept)


def plan_from(
    history: CosignatureHistory,
    start: ChainState,
    closes: Sequence[Head],
    hour: EpochHour,
    changes: EraChanges,
) -> OpeningPlan:
    """Plan the opening of the empty era ``start``; raise `Conflict` if it needs too many revocations."""
    stored = history.logs
    terms = _terms(start, stored, history.rosters(), hour, changes)
    if changes.confirmed is not None:
        terms = Inheritance(start.authority, changes.confirmed).restrict(terms)
    if len(terms.revokes) > REVOKES_MAX:
        raise Conflict(
            "a repair can revoke {most} keys, but {needed} are needed, so a vote on a new root key has to "
            "cut off the thief's entries (pledger roster draft --next --last-era)",
            most=REVOKES_MAX,
            needed=len(terms.revokes),
        )
    branches = stored.branches(start.origin.agency)
    seen = stored.seen(stored.below(start.origin, start.kept or START))
    return plan_opening(start, branches, closes, terms, seen, verify_many=verify_many)


def _final_states(fork_choice: ForkChoice[StoredBranch]) -> list[Head]:
    return [*fork_choice.certified, *fork_choice.limits.heads[-1:]]


def _trusted_state(
    history: CosignatureHistory, main: StoredBranch, fork_choice: ForkChoice[StoredBranch]
) -> Head:
    """Return how much of the node's main branch a repair after a theft keeps even without cosignatures.

    That is all of it if the node wrote all of it, or has no witnesses. A stopped node may have fetched a
    thief's leaves. Then it is the part up to the root key's last card, because no card can be moved.
    """
    has_witnesses = len(history.rosters()[-1].agencies) > 1 and fork_choice.certified
    if not (has_witnesses and lease.stored_stop_reason(history.database, main.origin.era)):
        return main.head
    card = history.logs.state(main.origin, size=main.head.size).authority.cards[-1]
    return fork_choice.branches.head_at(main, card.place.index + 1)


def _with_safe_registrars(changes: EraChanges, kept: ChainState, own: ChainState, since: Place) -> EraChanges:
    """Void the grants that dropped registrars have made from ``since`` on.

    Witnesses may be bound to a thief's branch that lacks the node's last card. Its registrars still apply.
    """
    if kept.authority.card is None or own.authority.card is None:
        return changes
    before = kept.authority.card.card
    newest = max(before, own.authority.card.card, key=lambda card: card.number)
    card = {"registrar_keys": newest.registrar_keys, **changes.card}
    dropped = sorted(set(before.registrar_keys) - set(card["registrar_keys"]))
    return replace(changes, card=card | {"void_from": dict.fromkeys(dropped, since)})


def _stored_cards(stored: StoredLogs, rosters: Sequence[Roster]) -> dict[bytes, SignedCard]:
    """Return the cards on all branches of all stored logs, by record hash."""
    agencies = {name for roster in rosters for name in roster.agencies}
    return cards_by_hash(card for name in agencies for card in stored.cards(name))


def _count_by_author(branches: Branches, head: Head) -> Counter[bytes]:
    branch = branches.holding(head)
    return Counter(parse_leaf(raw).header.author for raw in (branch.leaves(0, head.size) if branch else ()))


def _next_era(own: Origin, fork_choice: ForkChoice[StoredBranch]) -> int:
    """Return the era after the last that counts. A thief's void eras take no number away."""
    return max(own.era, fork_choice.last_era) + 1


def format_draft(planned: PlannedEra) -> bytes:
    """Encode the unsigned first entry of a planned repair, for the machine with the root key."""
    reconcile = planned.plan.reconcile
    return codec.encode(
        [DRAFT, planned.ledger_id, str(planned.origin), reconcile.hour, list(planned.plan.all_bodies)]
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class OpeningDraft:
    """All that the root key signs to open an era."""

    ledger_id: bytes
    origin: Origin
    hour: EpochHour
    bodies: Sequence[bytes]
    """The opening's records, followed by any revocations that do not fit into it."""


def parse_draft(raw: bytes) -> OpeningDraft:
    """Decode what `format_draft` has encoded; raise `Malformed` if ``raw`` is no draft."""
    match codec.decode(raw, bytes_max=REPAIR_BYTES_MAX):
        case [1, bytes(ledger_id), str(name), int(hour), [*bodies]] if all(
            isinstance(body, bytes) for body in bodies
        ):
            origin = parse_origin(name)
        case _:
            raise Malformed("this file is not a repair plan: create one with `pledger repair -o`")
    records = [parse_governance(body) for body in bodies]
    kinds = [type(record) for record in records]
    if set(kinds[:3]) != {Card, Adopt, Reconcile} or set(kinds[3:]) - {Revoke}:
        raise Malformed(
            "the repair plan is invalid: it must contain a card, a roster adoption and a repair record, and "
            "nothing else except revocations"
        )
    return OpeningDraft(ledger_id=ledger_id, origin=origin, hour=hour, bodies=bodies)


def sign_draft(raw: bytes, root: Signer) -> Entry:
    """Sign a drafted repair with the root key; return the new era's first entry. Needs no other file."""
    return _sign_part(parse_draft(raw), 0, root)


def opening_id(raw: bytes, root_key: bytes) -> bytes:
    """Return the id that a drafted opening will have when this root key has signed it."""
    draft = parse_draft(raw)
    header = make_header(
        sorted(map(public_hash, draft.bodies[:RECORDS_PUBLIC_MAX])),
        AUDIENCE_PUBLIC,
        ledger_id=draft.ledger_id,
        agency=draft.origin.agency,
        created_day=draft.hour // 24,
        author=root_key,
    )
    return header.entry_id


def sign_further_revokes(raw: bytes, root: Signer) -> list[Entry]:
    """Sign the revocations of a drafted repair that do not fit into the era's first entry."""
    draft = parse_draft(raw)
    starts = range(RECORDS_PUBLIC_MAX, len(draft.bodies), RECORDS_PUBLIC_MAX)
    return [_sign_part(draft, start, root) for start in starts]


def _sign_part(draft: OpeningDraft, start: int, root: Signer) -> Entry:
    return sign_public(
        draft.bodies[start : start + RECORDS_PUBLIC_MAX],
        ledger_id=draft.ledger_id,
        agency=draft.origin.agency,
        created_day=draft.hour // 24,
        signer=root,
    )


def check_planned_last(cosignature_history: CosignatureHistory, own: Origin, reconcile: Reconcile) -> None:
    """Raise `Conflict` if a repair's plan is outdated: the log has new keys or cosigned leaves since.

    This is the case if the log has a new card, or if other agencies have cosigned new leaves. The planned era
    would leave out the new leaves. Then the agencies that cosigned them could cosign nothing in the new era.
    And if the new card had dropped a registrar, the registrar would have the right again. New leaves that
    nobody has cosigned are moved to the new era later, but cards never are.

    The node cosigns first, and then asks the others. So its own cosignature counts for those on their way.
    """
    log = cosignature_history.logs.branch(own, MAIN)
    branches = cosignature_history.logs.branches(own.agency)
    if log is None:
        return
    kept = branches.history(reconcile.kept)
    planned = [
        head.size
        for head in (reconcile.kept, *reconcile.closes)
        if head.era == own.era and branches.contains((log.head,), head)
    ]
    card = cosignature_history.logs.state(own).authority.card
    newer_heads = [log.head] if card and card.place >= Place(own.era, max(planned, default=0)) else []
    last = cosignature_history.last_cosigned(own.agency)
    if len(cosignature_history.rosters()[-1].agencies) == 1:
        last.pop(own.agency, None)
    for head in {head for heads in last.values() for head in heads}:
        is_of_log = head.era == own.era and branches.contains((log.head,), head)
        is_closed = any(branches.covers(close, head) for close in reconcile.closes)
        if is_of_log and not branches.contains(kept, head) and not is_closed:
            newer_heads.append(head)
    if newer_heads:
        raise Conflict(
            "the repair plan is out of date, because {own} has since grown to {size} entries. The log is "
            "paused now: plan, sign and apply the repair again",
            own=own,
            size=newer_heads[0].size,
        )
    if not repair.keeps_final(reconcile.kept, cosignature_history.logs.fork_choice(own.agency)):
        raise Conflict(
            "the repair plan is out of date, because it leaves out certified entries of {own}: plan, sign "
            "and apply the repair again",
            own=own,
        )


def leaves_of(
    stored: StoredLogs, origin: Origin, entry: Entry, revocations: Sequence[Entry] = ()
) -> tuple[Reconcile, ChainState, list[bytes]]:
    """Check a signed repair; return the reconcile record, the kept state, and the new era's first leaves.

    Raise `Refused` if the opening breaks a rule or the lists do not fit the closed branches, and
    `MissingData` if a branch is missing.
    """
    reconcile = reconcile_of(entry)
    if reconcile is None:
        raise Malformed("the first entry of a new era must state which part of the old log is kept")
    start = stored.open_era(origin, reconcile.kept)
    seen = stored.seen(stored.below(origin, reconcile.kept))
    first = make_leaf(entry, prev=start.head, received_hour=reconcile.hour)
    opened, [judged] = extend(start, [first.raw], seen)
    if judged.violations:
        raise Refused(judged.violations)
    problems, lists = repair.check_lists(opened, reconcile, stored.branches(origin.agency), seen, verify_many)
    if lists is None:
        raise MissingData(str(problems[0]))
    if problems:
        raise Refused(tuple(problems))
    following = [*(leaf.entry for leaf in lists.moved), *revocations]
    return reconcile, start, opening_leaves(start, entry, following, reconcile.hour)


def card_number(plan: OpeningPlan) -> int:
    """Return the number of the agency's new card (list of keys) in a planned repair."""
    return next(card.number for body in plan.bodies if isinstance(card := parse_governance(body), Card))


def _facts(
    cosignature_history: CosignatureHistory,
    own: Origin,
    hour: EpochHour,
    fork_choice: ForkChoice[StoredBranch],
) -> BranchFacts:
    """Collect what decides which leaves a repair keeps: certified, cosigned and valid sizes of branches."""
    store = cosignature_history.store
    branches = fork_choice.branches
    limits = fork_choice.limits
    signed = {}
    sound = {}
    for branch in branches.all:
        assert isinstance(branch, StoredBranch)
        if fork_choice.is_void(branch.head) or limits.has_ended(branch.head.era):
            sound[branch.head] = 0
            continue
        notes = (
            store.certified_checkpoint(str(branch.origin), branch.name),
            *store.transitions(str(branch.origin), branch.name).values(),
        )
        signed[branch.head] = [size_of(parse_note(raw)) for raw in notes if raw]
        limit = _valid_size(cosignature_history.logs, branch, hour, branches)
        if limit < branch.head.size:
            sound[branch.head] = limit
            if not branch.name:
                # a commit has one hour, so a checkpoint was signed before the first wrong hour
                signed[branch.head].append(limit)
    last = {
        name: max(heads, key=lambda head: (head.era, head.size))
        for name, heads in cosignature_history.last_cosigned(own.agency).items()
        if name != own.agency  # otherwise, with two or four agencies, the owner could outvote the others
    }
    return BranchFacts(
        certified=_final_states(fork_choice),
        last_cosigned=last,
        sound=sound,
        signed=signed,
        final_head=limits.end if limits.has_ended(fork_choice.last_era) else None,
    )


def _valid_size(stored: StoredLogs, branch: StoredBranch, hour: EpochHour, branches: Branches) -> int:
    """Return how many leaves at the start of a branch are valid, so that a repair may keep them.

    These are all leaves before the first leaf that breaks a rule or has a future hour. Return 0 if the era's
    opening has false lists, because that era would exclude entries of the closed branches for ever.
    """
    if branch.kept is not None and _has_false_lists(stored, branch, branches):
        return 0
    return timely_size(branch, stored.valid_size(branch), hour)


def first_leaf_hour(stored: StoredLogs, own: Origin) -> EpochHour:
    """Return the hour at which a log was begun or last repaired, 0 if that leaf is not stored."""
    leaf = stored.leaf(own, Place(own.era, 0))
    return 0 if leaf is None else leaf.received_hour


def _has_false_lists(stored: StoredLogs, branch: StoredBranch, branches: Branches) -> bool:
    """Return whether the repair that began a branch misstates which entries it took over or rejected."""
    reconcile = stored.kept(branch.origin, branch.name)
    if reconcile is None:
        return False
    seen = stored.seen(stored.below(branch.origin, reconcile.kept))
    opened = stored.state(branch.origin, branch.name, 1)
    if opened.moving is None:  # the opening broke a rule: `extend` reports that
        return False
    problems, lists = repair.check_lists(opened, reconcile, branches, seen, verify_many)
    return lists is not None and bool(problems)


def _terms(
    start: ChainState, stored: StoredLogs, rosters: Sequence[Roster], hour: EpochHour, changes: EraChanges
) -> OpeningTerms:
    """Build the content of a repair's first entry: new keys, roster version, revocations, hour, reason."""
    placed = start.authority.card
    last = start.authority.adopt
    model = placed
    if placed is None and START in stored.limits(start.origin.agency).heads:  # a vote has kept nothing
        model = next(iter(stored.state(replace(start.origin, era=1)).authority.cards), None)
    if model is None:
        raise MissingData(
            "this node has no entries of its own log: recover the log from the other agencies first"
        )
    card = replace(
        model.card,
        **{
            "origin": str(start.origin),
            "number": placed.card.number + 1 if placed else 1,
            "prev": placed.hash if placed else None,
            "log_key": changes.log_key,
            "void_from": {},
            **changes.card,
        },
    )
    newest = [roster for roster in rosters if start.origin.agency in roster.agencies][-1]
    if last and (newest.version <= last.adopt.version or _must_pin_first(start, stored, last, rosters)):
        adopt = last.adopt
    else:
        names = set(newest.agencies) - {start.origin.agency}
        pins = last.pins_under(newest) if last else {}
        cards = {name: pins.get(name) for name in sorted(names)}
        adopt = Adopt(version=newest.version, hash=newest.hash, cards=cards)
    return OpeningTerms(
        root_key=newest.agencies[start.origin.agency],
        card=card,
        adopt=adopt,
        revokes=changes.revokes,
        hour=max(hour, start.hour),
        reason_code=changes.reason_code,
    )


def _must_pin_first(
    start: ChainState, stored: StoredLogs, last: PlacedAdopt, rosters: Sequence[Roster]
) -> bool:
    """Return whether a repair must keep roster version ``last``, to record a removed agency's new card first.

    The change of the roster may need that agency's cosignature, and later versions cannot record the card.
    The node then records the card and adopts the later versions, unless only the root key can adopt them.
    """
    agency = start.origin.agency
    later = [roster for roster in rosters if roster.version > last.roster.version]
    if stored.limits(agency).version > last.roster.version:
        return False
    for name in last.roster.agencies.keys() - later[-1].agencies.keys():
        pin = last.adopt.cards.get(name)
        state = stored.fork_choice(name).state
        placed = state.authority.card if state else None
        if placed and (pin is None or pin[0] < placed.card.number):
            return True
    return False
