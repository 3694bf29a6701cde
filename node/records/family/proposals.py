"""Passes families' proposed achievements to the clerk who receives them (the desk), and the answers back.

The messages are in `pledger.protocol.proposal`. One function, `Proposals._current_state`, computes the state
of a stored proposal. It is applied before any proposal is shown, after each request by or for a family, and
once a day. So nothing is shown that should have been destroyed, even after a crash or a restore.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Any

from ledger import codec, crypto
from ledger.days import day_of
from ledger.governance.authorization import Author
from ledger.records.portfolio import Portfolio, portfolio_records
from ledger.records.record import Record
from ledger.records.requests import KEY_KIND, MS_PER_DAY, Envelope, slip_of
from ledger.records.rights import MARK_BYTES, mark_of, may_speak_for
from ledger.records.wishes import current_version, erased_on
from node.records.access.read import RecordAccess
from node.records.store.proposals import WAITING, Proposal, ProposalStore
from node.turns import Steps
from pledger.protocol.proposal import (
    ID_BYTES,
    KINDS,
    SCHOOL_MAX,
    Decision,
    DeskChange,
    Mute,
    NamedProposal,
    Propose,
)
from pledger.protocol.restore import SharedItem

UNDECIDED_MAX = 5
"""Maximum number of unanswered proposals per slip, so that no family can flood the clerk's inbox."""
YEARLY_MAX = 40
DAYS_KEPT = 90
"""Days for which a proposal waits for an answer, and for which the family can then see the outcome."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Proposals:
    """Carries out the requests about proposals on ``day`` (since 1970). None stands for a refusal."""

    access: RecordAccess
    day: int

    # For families.

    def answer_slip(self, asked: Envelope, key: Record, portfolio: Portfolio) -> dict[str, Any] | None:
        """Store a new proposal of the slip with the family's ``key``, or destroy one that it takes back."""
        own = self._of_slip(key, portfolio)
        if asked.name == "propose":
            return self._add(asked, key, portfolio, own)
        wanted = codec.typed(NamedProposal, asked.arguments, asked.name).proposal
        proposal = next((proposal for proposal in own if proposal.id == wanted), None)
        if proposal is None:
            return None
        self._store.replace(proposal.id, None)
        return {"state": proposal.state}

    def _add(
        self, asked: Envelope, key: Record, portfolio: Portfolio, own: Sequence[Proposal]
    ) -> dict[str, Any]:
        sent = codec.typed(Propose, asked.arguments, asked.name)
        desk = self._desk(key.pseudonym)
        if limit := self._limit(key, portfolio, own, desk):
            return {"limit": limit}
        if sent.desk != crypto.sealing_key_of(desk):
            return {"limit": "desk_changed"}
        proposal = Proposal(
            id=self.access.random(ID_BYTES),
            pseudonym=key.pseudonym,
            slip=slip_of(key),
            holder=key.fields["holder"],
            sender=asked.key,
            desk=desk,
            loss=self._loss,
            erasures=tuple(_erasure_requests(portfolio)),
            sent_ms=asked.created_ms,
            changed=self.day,
            note=sent.note,
        )
        with self.access.database.transaction():
            self.access.losses.note_wanted(SharedItem("proposal", proposal.id))
        self._store.add(proposal, sent.sealed)
        return {"proposal": proposal.id}

    def waiting_from(self, key: Record, portfolio: Portfolio) -> list[SharedItem]:
        """Return a slip's proposals that have no answer yet, including those that are paused."""
        own = self._of_slip(key, portfolio)
        return [SharedItem("proposal", proposal.id) for proposal in own if proposal.state == WAITING]

    def view_for_slip(self, key: Record, portfolio: Portfolio) -> dict[str, Any]:
        """Return data for the family's page: whether the slip may send proposals, and those it has sent."""
        desk = self._desk(key.pseudonym)
        own = self._of_slip(key, portfolio)
        kinds = portfolio.record_schema.kinds
        hidden = erased_on(portfolio, day_of(self.day)) if own else {}
        listed = []
        for proposal in sorted(own, key=lambda proposal: -proposal.sent_ms):
            record = current_version(portfolio, proposal.record)
            if not proposal.record or (record is not None and record.hash not in hidden):
                is_paused = proposal.state == WAITING and self._is_paused(proposal.id)
                listed.append(_value_for_slip(proposal, record) | ({"state": "paused"} if is_paused else {}))
        proposing = {
            "desk": desk and crypto.sealing_key_of(desk),
            "earliest": "",  # the pages of releases up to 0.3.0 expect this key
            "kinds": {
                name: list(kinds[name].required)
                for name in self._kinds_of(desk, key.pseudonym)
                if (name, "") not in portfolio.erased
            },
            "limit": self._limit(key, portfolio, own, desk),
        }
        return {"proposing": proposing, "proposals": listed}

    def _limit(self, key: Record, portfolio: Portfolio, own: Sequence[Proposal], desk: bytes) -> str:
        """Return why a slip cannot propose now; "" if it can."""
        store = self._store
        pseudonym = key.pseudonym
        slip = slip_of(key)
        if closed := _why_closed(portfolio):
            return closed
        if not desk:
            return "no_desk"
        if store.is_muted(pseudonym, slip):
            return "muted"
        if sum(proposal.state == WAITING for proposal in own) >= UNDECIDED_MAX:
            return "undecided"
        if store.count_sent(pseudonym, slip, self.day) >= YEARLY_MAX:
            return "yearly"
        is_school_full = len(store.waiting_at(pseudonym)) >= SCHOOL_MAX
        return "full" if is_school_full or store.count_waiting() >= self.access.proposals_max else ""

    # For clerks.

    def change_desk(self, author: Author, change: DeskChange) -> Steps[dict[str, Any] | None]:
        """Make a clerk the recipient of the school's proposals (its desk), or stop accepting proposals."""
        mark = mark_of(change.school)
        if not self._kinds_of(author.key, mark):
            return None
        self._store.set_desk(mark, author.key if change.is_open else b"", self._loss)
        yield from self._waiting_at(mark)
        return {}

    def report(self, author: Author, school: str) -> Steps[dict[str, Any] | None]:
        """Tell a clerk whose key receives the school's proposals; only that key gets the waiting ones."""
        mark = mark_of(school)
        if not self._kinds_of(author.key, mark):
            return None
        waiting = yield from self._waiting_at(mark)
        desk = self._desk(mark)
        is_desk = desk == author.key
        return {
            "desk": desk,
            "loss": self._loss,
            "count": len(waiting),
            "waiting": [_value_for_desk(proposal) for proposal in waiting if is_desk],
            "muted": [list(muted) for muted in self._store.muted_at(mark) if is_desk],
        }

    def facts_for_digest(self, author: Author, marks: Iterable[bytes]) -> list[Any]:
        """Return values that change with the recipient and the waiting proposals of a clerk's schools."""
        own = (mark for mark in marks if self._kinds_of(author.key, mark))
        return [[self._store.desk_of(mark, self._loss), self._not_paused_at(mark)] for mark in own]

    def _not_paused_at(self, mark: bytes) -> list[bytes]:
        return [name for name in self._store.waiting_at(mark) if not self._is_paused(name)]

    def fetch(self, author: Author, proposal_id: bytes) -> dict[str, Any] | None:
        """Return a waiting proposal with its encrypted content; None unless addressed to the author."""
        proposal = self._waiting_for(author, proposal_id)
        content = None if proposal is None else self._store.content(proposal.id)
        if proposal is None or content is None:
            return None
        return _value_for_desk(proposal) | {"sealed": content}

    def decide(self, author: Author, decision: Decision) -> dict[str, Any] | None:
        """Store the clerk's decision on a waiting proposal: declined, or recorded for the same pupil."""
        proposal = self._waiting_for(author, decision.proposal)
        if proposal is None or bool(decision.reason) == bool(decision.record):
            return None
        if decision.reason:
            self._store.replace(proposal.id, self._ended(proposal, "declined", decision.reason))
            return {}
        record = self.access.portfolio(proposal.pseudonym).live.get(decision.record)
        if record is None or record.kind not in KINDS:
            return None
        # Without the note, the title is only in the record, and ends with it.
        recorded = replace(self._ended(proposal, "recorded", ""), note=b"", record=record.hash)
        self._store.replace(proposal.id, recorded)
        return {}

    def mute(self, author: Author, mute: Mute) -> dict[str, Any] | None:
        """Block proposals from a slip and decline its waiting proposals, or unblock the slip."""
        if self._desk(mute.pseudonym) != author.key:
            return None
        held = portfolio_records(self.access.portfolio(mute.pseudonym))
        if mute.is_muted and held.printed(mute.slip) is None:
            return None
        self._store.set_muted(mute.pseudonym, mute.slip, is_muted=bool(mute.is_muted))
        self.update_pupil(mute.pseudonym, held.all_keys())
        return {}

    def _waiting_for(self, author: Author, proposal_id: bytes) -> Proposal | None:
        proposal = self._store.find(proposal_id)
        if proposal is None or proposal.desk != author.key:
            return None
        proposal = self._update(proposal_id)
        is_open = proposal is not None and self._is_offered(proposal) and self._desk(proposal.pseudonym)
        return proposal if is_open else None

    def _is_offered(self, proposal: Proposal) -> bool:
        """Return whether the school may see and answer a proposal."""
        return proposal.state == WAITING and not self._is_paused(proposal.id)

    def _is_paused(self, proposal_id: bytes) -> bool:
        return self.access.losses.is_paused(SharedItem("proposal", proposal_id))

    def _waiting_at(self, mark: bytes) -> Steps[list[Proposal]]:
        """Bring a school's waiting proposals up to date; return those that still wait, the oldest first."""
        waiting = []
        for proposal_id in self._store.waiting_at(mark):
            if (proposal := self._update(proposal_id)) is not None and self._is_offered(proposal):
                waiting.append(proposal)
            yield
        return sorted(waiting, key=lambda proposal: proposal.sent_ms)

    def _desk(self, school: bytes, *, despite_loss: bool = False) -> bytes:
        """Return the key that receives a school's proposals; b"" if none does, or its rights ended.

        A data loss closes the desk until its clerk opens it again. ``despite_loss`` ignores that.
        """
        key = self._store.desk_of(school, None if despite_loss else self._loss)
        return key if self._kinds_of(key, school) and not self.access.has_left() else b""

    def _kinds_of(self, key: bytes, school: bytes) -> list[str]:
        """Return the kinds of proposal that a clerk's key could record at its school; none for others."""
        kinds = self.access.contents.record_schema.kinds
        author = self.access.judge_key(key, self.day) if key else None
        if not isinstance(author, Author) or KEY_KIND not in kinds:
            return []
        scopes = self.access.admission().scopes_of(author)
        here = [scope for scope in scopes if mark_of(scope.unit) == school[:MARK_BYTES]]
        if not any(may_speak_for(scope, kinds[KEY_KIND], school) for scope in here):
            return []
        return [
            name
            for name in KINDS
            if name in kinds
            and any(name in scope.kinds and scope.role in kinds[name].writing_roles for scope in here)
        ]

    # What becomes of a proposal.

    def update_pupil(self, pseudonym: bytes, keys: Iterable[Record]) -> None:
        """Update a pupil's proposals after a family's request, which may have cancelled some of them.

        ``keys`` are the key records of all the family's slips.
        """
        for slip in sorted({slip_of(key) for key in keys}):
            for proposal in self._store.of_slip(pseudonym, slip):
                self._update(proposal.id)

    def update_all(self) -> Steps[None]:
        """Bring each proposal up to date, once a day, even if neither family nor school asks."""
        for proposal_id in self._store.unchecked(self.day):
            self._update(proposal_id)
            yield
        while self._store.delete_uncounted(self.day):
            yield

    def _of_slip(self, key: Record, portfolio: Portfolio) -> list[Proposal]:
        stored = self._store.of_slip(key.pseudonym, slip_of(key))
        return [present for old in stored if (present := self._store_current(old, portfolio))]

    def _update(self, proposal_id: bytes) -> Proposal | None:
        """Update and return a stored proposal; destroy it and return None if it cannot be decrypted."""
        proposal = self._store.find(proposal_id)
        if proposal is None:
            self._store.replace(proposal_id, None)
            return None
        return self._store_current(proposal, self.access.portfolio(proposal.pseudonym))

    def _store_current(self, proposal: Proposal, portfolio: Portfolio) -> Proposal | None:
        present = self._current_state(proposal, portfolio)
        if present != proposal:
            self._store.replace(proposal.id, present)
        return present

    def _current_state(self, proposal: Proposal, portfolio: Portfolio) -> Proposal | None:
        """Return a proposal in the state that it should have now; None if it must be destroyed."""
        is_old = self.day > proposal.changed + DAYS_KEPT
        if proposal.slip not in portfolio_records(portfolio).slips():
            return None
        dropped = _why_dropped(proposal, portfolio)
        if proposal.state != WAITING:
            return None if is_old or (dropped and proposal.note) else proposal
        if dropped:
            return replace(self._ended(proposal, "dropped", dropped), note=b"")
        loss = self.access.losses.newest
        if loss is not None and not loss.is_pausing and proposal.loss != loss.id:
            return self._ended(proposal, "lost", "restored")
        if proposal.desk != self._desk(proposal.pseudonym, despite_loss=True):
            return self._ended(proposal, "lost", "desk")
        if self._store.is_muted(proposal.pseudonym, proposal.slip):
            return self._ended(proposal, "declined", "muted")
        if is_old:
            return self._ended(proposal, "lost", "unconfirmed" if self._is_paused(proposal.id) else "expired")
        return proposal

    def _ended(self, proposal: Proposal, state: str, reason: str) -> Proposal:
        return replace(proposal, state=state, reason=reason, changed=self.day)

    @property
    def _loss(self) -> bytes:
        loss = self.access.losses.newest
        return b"" if loss is None else loss.id

    @property
    def _store(self) -> ProposalStore:
        return ProposalStore(self.access.database, self.access.data_keys, self.access.bodies.eraser.journal)


def _why_closed(portfolio: Portfolio) -> str:
    """Return the code of the reason why a pupil's family cannot send proposals; "" if it can."""
    if portfolio.left_on:
        return "left"
    return "no_recording" if portfolio.is_declined else ""


def _why_dropped(proposal: Proposal, portfolio: Portfolio) -> str:
    """Return the code of the event that deletes a proposal's text and photo; "" if there is none."""
    if closed := _why_closed(portfolio):
        return closed
    if not set(_erasure_requests(portfolio)) <= set(proposal.erasures):
        return "erasure"
    keys_in_force = portfolio_records(portfolio).keys()
    return "" if proposal.sender in keys_in_force else "digits"


def _erasure_requests(portfolio: Portfolio) -> list[bytes]:
    return [request.hash for request in portfolio_records(portfolio).live_of("request")]


def _sent_on(proposal: Proposal) -> str:
    return day_of(proposal.sent_ms // MS_PER_DAY).isoformat()


def _value_for_slip(proposal: Proposal, record: Record | None) -> dict[str, Any]:
    return {
        "proposal": proposal.id,
        "sent_on": _sent_on(proposal),
        "state": proposal.state,
        "reason": proposal.reason,
        "note": proposal.note,
        "record": b"" if record is None else record.hash,
    }


def _value_for_desk(proposal: Proposal) -> dict[str, Any]:
    return {
        "proposal": proposal.id,
        "sent_on": _sent_on(proposal),
        "pseudonym": proposal.pseudonym,
        "slip": proposal.slip,
        "holder": proposal.holder,
    }
