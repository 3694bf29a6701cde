"""Checks the receipts that a node shows, and finds what they prove: the entry's place, and who has cosigned.

All keys are derived from the ledger id: the id gives the rosters, the rosters give the root keys, the root
keys have signed the cards, and the cards contain the keys of logs and witnesses for each era. No node is
trusted. An era gets no more cosignatures after it has ended. An entry in an earlier era is therefore also
certified if a later era keeps the entry, and the opening of that later era is certified.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from ledger.errors import Malformed, VerificationError
from ledger.forks.fork_choice import RosterLimits
from ledger.governance.public_records import Card
from ledger.governance.quorum import (
    OPENINGS_MAX,
    EraKeys,
    is_certified_by_cards,
    parse_card_entries,
    parse_era_keys,
    witness_verifier,
)
from ledger.governance.roster import Roster, last_root_keys, members_of
from ledger.origin import Head, Origin, parse_origin
from ledger.sentence import Sentence
from ledger.tlog.checkpoint import Checkpoint
from ledger.tlog.cosignature import is_cosigned
from ledger.tlog.merkle import check_consistency
from ledger.tlog.note import Note, NoteVerifier, parse_note, verifier_of
from ledger.tlog.proof import parse_proof
from pledger.protocol.messages import ProblemAnswer, Procedure
from pledger.protocol.procedures import (
    check_receipt,
    checkpoint_in,
    fetch_branches,
    fetch_cards,
    fetch_consistency,
    fetch_receipt,
)
from pledger.protocol.target import Target

NO_CARD = Sentence(
    "the node has no card for the log {origin} that is signed with the agency's root key in the roster"
)


@dataclass(frozen=True, slots=True, kw_only=True)
class ProvenPlace:
    """What a receipt proves: the entry's place in the log, and who has cosigned the checkpoint."""

    receipt: bytes
    index: int
    checkpoint: Checkpoint
    is_certified: bool
    cosigned: tuple[str, ...]
    """Agencies that have cosigned the checkpoint, or the opening of a later era that keeps the entry."""
    missing: tuple[str, ...]
    """The agencies of the roster that have not cosigned."""

    @property
    def origin(self) -> Origin:
        """The name of the log (ledger, agency and era) that contains the entry."""
        return parse_origin(self.checkpoint.origin)


@dataclass(frozen=True, slots=True, kw_only=True)
class Cards:
    """The agencies' cards that a node shows, checked with the root keys in the rosters."""

    raw: bytes
    """The file of card entries that the node has shown."""
    rosters: Sequence[Roster]
    """All known versions."""
    newest: Mapping[str, Card]
    """Agency to the newest card, also for an agency that has left."""
    eras: Mapping[str, EraKeys]
    """Origin to the keys of an era, including the earlier eras of the node's own agency."""
    limits: Mapping[str, RosterLimits]
    """Agency to what the rosters say about the end of its log."""
    is_missing_bodies: bool = False
    """Whether the node asks for bodies that it has lost or cannot decrypt any more."""

    @property
    def roster(self) -> Roster:
        """The newest known version."""
        return self.rosters[-1]

    def log(self, origin: Origin) -> NoteVerifier:
        """Return the key that verifies checkpoints of the log ``origin``.

        Raises `VerificationError` if the log is unknown.
        """
        era_keys = self.eras.get(str(origin))
        if era_keys is None and len(self.logs_of(origin.agency)) >= OPENINGS_MAX:
            raise VerificationError(
                "the node lists the keys of only its last {most} eras, and {origin} is not among them",
                most=OPENINGS_MAX,
                origin=origin,
            ).with_advice("receipt.old_era")
        if era_keys is None:
            raise VerificationError(NO_CARD, origin)
        return verifier_of(str(origin), era_keys.card.log_key)

    def logs_of(self, agency: str) -> tuple[NoteVerifier, ...]:
        """Return the keys that verify an agency's checkpoints, before and after each repair, oldest first."""
        origins = sorted(origin for origin in map(parse_origin, self.eras) if origin.agency == agency)
        return tuple(map(self.log, origins))

    def cosigners(self, note: Note, origin: Origin) -> tuple[str, ...]:
        """Return the agencies in the roster that have cosigned a checkpoint of the log ``origin``."""
        cards = self._cards_for(origin)
        ledger = self.roster.ledger
        return tuple(
            name
            for name in self.roster.agencies
            if name in cards and is_cosigned(note, witness_verifier(ledger, name, cards[name]))
        )

    def is_certified(self, note: Note, origin: Origin) -> bool:
        """Return whether a quorum of the agencies has cosigned a checkpoint of the log ``origin``."""
        return is_certified_by_cards(note, self.roster, self._cards_for(origin))

    def is_cut_off(self, origin: Origin, index: int) -> bool:
        """Return whether a roster has ended the log ``origin`` before the entry at ``index``."""
        return self.limits[origin.agency].is_beyond(origin.era, index + 1)

    def eras_keeping(self, origin: Origin, index: int) -> list[EraKeys]:
        """Return the keys of a log's later repairs (eras) that keep the entry at ``index``, newest first."""
        origins = sorted(
            candidate for candidate in map(parse_origin, self.eras) if candidate.agency == origin.agency
        )
        later = [self.eras[str(candidate)] for candidate in reversed(origins) if candidate.era > origin.era]
        return [
            keys for keys in later if keys.kept and keys.kept.era == origin.era and index < keys.kept.size
        ]

    def _cards_for(self, origin: Origin) -> dict[str, Card]:
        """Return each agency's card of keys for checking cosignatures of the log ``origin``.

        The log's own agency may have had another witness key before a repair.
        """
        era_keys = self.eras.get(str(origin))
        newest = self.newest.get(origin.agency)
        if era_keys is None or (newest is not None and newest.origin == str(origin)):
            return dict(self.newest)
        return {**self.newest, origin.agency: era_keys.card}


def read_cards(rosters: Sequence[Roster], ledger_id: bytes) -> Procedure[Cards]:
    """Fetch the agencies' cards of keys from a node, and check them with all known ``rosters``."""
    raw, is_missing_bodies = yield from fetch_cards()
    return replace(parse_cards(raw, rosters, ledger_id), is_missing_bodies=is_missing_bodies)


def parse_cards(raw: bytes, rosters: Sequence[Roster], ledger_id: bytes) -> Cards:
    """Check a file of card entries with all known ``rosters``; raise as `parse_card_entries` does."""
    newest = parse_card_entries(raw, replace(rosters[-1], agencies=last_root_keys(rosters)), ledger_id)
    limits = {agency: RosterLimits(rosters, member) for agency, member in members_of(rosters).items()}

    def is_root_key(origin: Origin, key: bytes) -> bool:
        return origin.agency in limits and limits[origin.agency].is_root_key(origin.era, key)

    eras = parse_era_keys(raw, rosters[0].ledger, ledger_id, is_root_key)
    return Cards(
        raw=raw,
        rosters=tuple(rosters),
        newest={name: entry.card for name, entry in newest.items() if entry.card.origin in eras},
        eras=eras,
        limits=limits,
    )


def target_of(cards: Cards, agency: str, ledger_id: bytes, url: str) -> Target:
    """Return the keys on an agency's newest card, for submitting entries to its node at ``url``."""
    card = cards.newest[agency]
    return Target(
        ledger_id=ledger_id,
        ledger=cards.roster.ledger,
        agency=agency,
        url=url,
        sealing_key=card.sealing_key,
        log=verifier_of(card.origin, card.log_key),
        card=card.number,
        earlier=cards.logs_of(agency),
    )


def judge_receipt(receipt: bytes, entry_id: bytes, cards: Cards) -> ProvenPlace:
    """Check a receipt of an entry, and return the entry's place and the cosigners.

    Raises `VerificationError` or `Malformed` for a false receipt.
    """
    note = parse_note(parse_proof(receipt).checkpoint)
    origin = parse_origin(checkpoint_in(receipt).origin)
    proof, _, checkpoint = check_receipt(receipt, entry_id, cards.log(origin))
    place = ProvenPlace(
        receipt=receipt,
        index=proof.index,
        checkpoint=checkpoint,
        is_certified=cards.is_certified(note, origin) and not cards.is_cut_off(origin, proof.index),
        cosigned=(),
        missing=(),
    )
    return _with_cosigners(place, cards.cosigners(note, origin), cards)


def prove_place(receipt: bytes, entry_id: bytes, agency: str, cards: Cards) -> Procedure[ProvenPlace]:
    """Check a receipt that the node of ``agency`` has just returned; return the entry's place in the log.

    The receipt is signed with the key of the entry's era. The key of an earlier era may have been stolen, so
    such a receipt counts only if it is certified, or if a later era or a roster keeps the entry. Raises
    `VerificationError` or `Malformed` for an invalid receipt.
    """
    place = judge_receipt(receipt, entry_id, cards)
    if place.origin.agency != agency:
        raise VerificationError(
            "the receipt belongs to another agency's log, {origin}", place.checkpoint.origin
        )
    if cards.is_cut_off(place.origin, place.index):
        raise VerificationError("a roster version has ended the log {origin} before this entry", place.origin)
    limits = cards.limits[agency]
    is_newest = cards.logs_of(agency)[-1].name == place.checkpoint.origin
    final = [head for head in limits.heads if head.era == place.origin.era]  # a vote outranks a certificate
    if (place.is_certified and not final) or (is_newest and not limits.has_ended(place.origin.era)):
        return place
    kept = [later.kept for later in cards.eras_keeping(place.origin, place.index) if later.kept]
    for head in final or kept:
        if (yield from _is_kept(place, head)):
            return place
    raise VerificationError(
        "the receipt is from an earlier era ({origin}), and no later era has kept the entry",
        place.checkpoint.origin,
    )


def fetch_place(entry_id: bytes, cards: Cards) -> Procedure[ProvenPlace]:
    """Fetch the newest receipt of an entry from the node, and return what the receipt proves.

    Raises `ProblemAnswer` (404) if the node does not have the entry, and `VerificationError` for a false
    receipt.
    """
    return (
        yield from certify_by_repair(
            judge_receipt((yield from fetch_receipt(entry_id)), entry_id, cards), cards
        )
    )


def certify_by_repair(place: ProvenPlace, cards: Cards) -> Procedure[ProvenPlace]:
    """Return an entry's place as certified if a later repair of the log kept the entry and is certified."""
    if place.is_certified:
        return place
    for later in cards.eras_keeping(place.origin, place.index):
        assert later.opening_id is not None and later.kept is not None
        with suppress(ProblemAnswer, Malformed, VerificationError):
            opening = judge_receipt((yield from fetch_receipt(later.opening_id)), later.opening_id, cards)
            if (opening.checkpoint.origin, opening.index) != (later.card.origin, 0):
                continue
            opening = yield from certify_by_repair(opening, cards)
            if opening.is_certified and (yield from _is_kept(place, later.kept)):
                return replace(_with_cosigners(place, opening.cosigned, cards), is_certified=True)
    return place


def _is_kept(place: ProvenPlace, head: Head) -> Procedure[bool | None]:
    """Return whether the node proves that an entry is in the part of its era that ends at ``head``."""
    kept = Checkpoint(origin=str(place.origin), size=head.size, root=head.root)
    return (yield from is_one_history(place.checkpoint, kept))


def is_one_history(*pair: Checkpoint) -> Procedure[bool | None]:
    """Return whether the node proves that one checkpoint continues the other; None without a proof.

    Both checkpoints belong to the same era, but may belong to different branches.
    """
    old, new = sorted(pair, key=lambda checkpoint: checkpoint.size)
    if old.size == new.size:
        return old.root == new.root
    answers = [(yield from _continues(old, new, ""))]
    if not answers[0]:
        for branch in (yield from _branches(parse_origin(new.origin))):
            answers.append((yield from _continues(old, new, branch)))
    if True in answers:
        return True
    return False if False in answers else None


def _continues(old: Checkpoint, new: Checkpoint, branch: str) -> Procedure[bool | None]:
    """Return whether the node proves that ``new`` extends ``old`` on a branch; None without a proof."""
    try:
        proof = yield from fetch_consistency(parse_origin(new.origin), old.size, new.size, branch)
    except Malformed, VerificationError:
        return None
    try:
        check_consistency(old.size, new.size, proof, old.root, new.root)
    except VerificationError:
        return False
    return True


def _branches(origin: Origin) -> Procedure[list[str]]:
    """Fetch the names of a forked log's further branches; an empty list after a refusal or a bad answer."""
    try:
        return (yield from fetch_branches(origin))
    except ProblemAnswer, Malformed:
        return []


def _with_cosigners(place: ProvenPlace, names: tuple[str, ...], cards: Cards) -> ProvenPlace:
    missing = tuple(name for name in cards.roster.agencies if name not in names)
    return replace(place, cosigned=names, missing=missing)
