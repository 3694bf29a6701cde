"""Checks an excerpt, and returns what it proves about the log.

This module has no rules of its own. `ledger.log.state` judges the leaves, `ledger.governance.quorum` the
certificates, and `ledger.forks.standing` the branches, exactly as in a whole log. An excerpt with any false
part is refused whole, and accuses nobody.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from ledger.errors import Malformed, MissingData, VerificationError
from ledger.excerpt.form import Excerpt, Question, ShownBranch, ShownLeaf, compared_states, root_sizes
from ledger.forks.branches import START
from ledger.forks.evidence import check_evidence, parse_evidence
from ledger.forks.standing import ProvenBranch, Standing, limits_of, standing_of
from ledger.governance import quorum
from ledger.governance.authorization import Author, Authority, SignedCard, cards_by_hash
from ledger.governance.quorum import head_in
from ledger.governance.roster import Roster
from ledger.log.leaf import Leaf, parse_leaf
from ledger.log.state import ChainState, extend, open_era, open_log, reconcile_of, skipped_to
from ledger.origin import Head, Origin, Place, parse_origin
from ledger.rules import check_none, violation
from ledger.sentence import Sentence
from ledger.tlog.checkpoint import open_checkpoint, parse_checkpoint
from ledger.tlog.merkle import check_consistency, check_inclusion
from ledger.tlog.note import Note, NoteVerifier, is_signed, parse_note, verifier_of
from ledger.verify.checkpoints import log_key_of, read_claim
from ledger.verify.report import LogProblem, Repair, problems_of, repair_by
from ledger.verify.trust import TrustedSource

_INCOMPLETE = Sentence("the excerpt lacks a part of the log that it depends on")
_FOREIGN = Sentence("the excerpt contains a part of another log")
TWO_HISTORIES = Sentence("the log's key has signed two different histories")


@dataclass(frozen=True, slots=True, kw_only=True)
class LoggedLeaf:
    """A leaf that breaks no rule, as far as the excerpt shows the leaves before it."""

    place: Place
    leaf: Leaf
    author: Author


@dataclass(frozen=True, slots=True, kw_only=True)
class Confirmation:
    """The signatures of other agencies on all leaves before ``end``: a certificate, or a vote."""

    end: Place
    roster: Roster
    """The version whose quorum has cosigned, or which has the final head."""
    cosigners: Sequence[str] = ()
    """Empty for a vote."""


@dataclass(frozen=True, slots=True)
class Informant:
    """Where a log was read. Each informant can leave bad news out, so a verdict names them."""

    place: str
    """A path or an address."""
    agency: str | None = None
    """The agency whose node has answered, if its signed card or a roster names that address."""
    last_day: int | None = None
    """The day (since 1970) of the last entry if the log was read whole; None for a node's excerpt."""


class _Branch:
    """A branch of which some leaves and roots are proven."""

    def __init__(self, shown: ShownBranch, empty: ChainState, earlier: Sequence[_Branch]) -> None:
        """Check a branch that may continue an ``earlier`` branch; raise a `LedgerError` if it is false."""
        claimed = read_claim(shown.checkpoint)
        self.head = Head(parse_origin(claimed.origin).era, claimed.size, claimed.root)
        if any(branch.head == self.head for branch in earlier):
            raise Malformed("the excerpt repeats a branch")
        if not shown.leaves or shown.leaves[0].index != 0:
            raise MissingData(_INCOMPLETE)
        opening = parse_leaf(shown.leaves[0].raw)
        self.reconcile = reconcile_of(opening.entry)
        self.kept = self.reconcile.kept if self.reconcile else None
        self.parent = next((branch for branch in earlier if self.kept and branch.has(self.kept)), None)

        self.logged: list[LoggedLeaf] = []
        self._states = [self._start(empty)]
        for leaf in shown.leaves:
            self._add(leaf)
        key = log_key_of(self._states[1])
        assert key is not None, "a valid opening has a card"
        _, self.checkpoint = open_checkpoint(shown.checkpoint, key)
        self._log_key = key.public_key

        self.roots = {1: opening.hash, self.head.size: self.head.root}
        for root in shown.roots:
            check_consistency(root.size, self.head.size, root.path, root.root, self.head.root)
            self.roots[root.size] = root.root
        self.notes = list(map(parse_note, shown.certificates))
        if not all(self.has(head_in(note)) for note in self.notes):
            raise VerificationError(_FOREIGN)
        self.certified = quorum.CertifiedExtent(size=0, transitions={})

    def has(self, state: Head) -> bool:
        return state.era == self.head.era and self.root_at(state.size) == state.root

    def root_at(self, size: int) -> bytes | None:
        return self.roots.get(size)

    def leaves(self, start: int, end: int) -> Iterable[bytes]:
        raise MissingData(_INCOMPLETE)

    def state_at(self, size: int) -> ChainState:
        """Return the state after the shown leaves below ``size``."""
        return self._states[bisect_left(self.logged, size, key=lambda logged: logged.place.index)]

    def certify(self, cards: Mapping[bytes, SignedCard], trusted_version: int) -> Confirmation | None:
        """Judge the certificates, after those of the parent; return the newest that counts."""
        inherited = self.parent.certified.transitions if self.parent else {}
        before = {
            version: note
            for version, note in inherited.items()
            if not quorum.is_beyond(note, self.kept or START)
        }
        authority = self._states[-1].authority
        self.certified = quorum.certify(self.notes, authority, cards, before, trusted_version)
        note = self.certified.newest
        if note is None:
            return None
        terms = quorum.deciding_terms(note, authority, self.certified.transitions, trusted_version)
        return Confirmation(
            end=Place(self.head.era, self.certified.size),
            roster=terms[0].roster,
            cosigners=sorted(quorum.cosigning_agencies(note, authority, cards, terms)),
        )

    def as_proven(self) -> ProvenBranch[_Branch]:
        roster = self._states[1].authority.roster
        assert roster is not None, "a valid opening adopts a roster"
        return ProvenBranch(
            reader=self,
            log_key=self._log_key,
            opened_under=roster,
            certified_size=self.certified.size,
            state_at=self.state_at,
        )

    def _start(self, empty: ChainState) -> ChainState:
        if self.head.era == 1:
            return empty
        if self.kept == START:
            return open_era(empty, self.head.era)
        if self.kept is None or self.parent is None:
            raise MissingData(_INCOMPLETE)
        return replace(open_era(self.parent.state_at(self.kept.size), self.head.era), kept=self.kept)

    def _add(self, shown: ShownLeaf) -> None:
        leaf = parse_leaf(shown.raw)
        check_inclusion(leaf.hash, shown.index, self.head.size, shown.path, self.head.root)
        before = skipped_to(self._states[-1], shown.index, leaf, self.reconcile)
        after, [judged] = extend(before, [shown.raw], lambda _: False)
        check_none(judged.violations)
        assert judged.author is not None, "a leaf without an author breaks a rule"
        self._states.append(after)
        self.logged.append(
            LoggedLeaf(place=Place(self.head.era, shown.index), leaf=leaf, author=judged.author)
        )


@dataclass(frozen=True, kw_only=True)
class LogView:
    """What one informant has proven about an agency's log."""

    ledger: TrustedSource
    informant: Informant
    standing: Standing[_Branch]
    authority: Authority
    """The cards, grants and revocations that are shown, at the log's end."""
    confirmations: Sequence[Confirmation]
    """Those that lie on the log, even if their roster version has retired."""
    problems: Sequence[LogProblem] = ()
    """Open forks; of a log that was read whole, all problems."""

    @cached_property
    def leaves(self) -> dict[Place, LoggedLeaf]:
        """The shown leaves that belong to the log."""
        return {
            logged.place: logged
            for branch in self.standing.live
            for logged in branch.reader.logged
            if logged.place.index < self.standing.kept_size(branch.reader)
        }

    @cached_property
    def entries(self) -> dict[bytes, LoggedLeaf]:
        """The same leaves by entry id. Of a repeated entry, the first leaf counts."""
        return {
            logged.leaf.header.entry_id: logged for _, logged in sorted(self.leaves.items(), reverse=True)
        }

    @cached_property
    def valid_confirmations(self) -> list[Confirmation]:
        """Those that have not retired, the furthest first. A vote never retires."""
        valid = (
            one for one in self.confirmations if not (one.cosigners and self.ledger.is_retired(one.roster))
        )
        return sorted(valid, key=lambda one: one.end, reverse=True)

    @property
    def checkpoint(self) -> Note:
        """The owner's checkpoint of the branch on which the log ends."""
        assert self.standing.log is not None, "an excerpt without a log is refused"
        return self.standing.log.reader.checkpoint

    @property
    def confirmed_end(self) -> Place:
        """The first place that no other agency has confirmed."""
        return self.valid_confirmations[0].end if self.valid_confirmations else Place(1, 0)

    def origin(self, era: int) -> Origin:
        """Return the name of the log in an era."""
        return replace(self.authority.origin, era=era)

    def last_place_of(self, size: int, root: bytes) -> Place | None:
        """Return the place of the last leaf of a state, if that is shown to lie on the log in any era."""
        for branch in self.standing.live:
            if size <= self.standing.kept_size(branch.reader) and branch.reader.root_at(size) == root:
                return Place(branch.head.era, size - 1)
        return None

    def has_signed(self, note: Note) -> bool:
        """Return whether a checkpoint has the signature of a shown log key of its era."""
        return any(is_signed(note, key) for key in self.keys_named_by(note))

    def keys_named_by(self, note: Note) -> list[NoteVerifier]:
        """Return the shown log keys that a checkpoint of this log claims to be signed by."""
        origin = parse_origin(parse_checkpoint(note.text).origin)
        if origin != self.origin(origin.era):
            return []
        keys = (verifier_of(str(origin), key) for key in self.standing.suspects(origin.era).log_keys)
        named = {(line.name, line.key_id) for line in note.lines}
        return [key for key in keys if (key.name, key.key_id) in named]

    def refutes(self, head: Head) -> bool:
        """Return whether an era that is not repaired is shown to have only other roots at a state's size."""
        roots = self._roots.get((head.era, head.size), ())
        return bool(roots) and head.root not in roots and not self.standing.is_repaired(head.era)

    @cached_property
    def _roots(self) -> dict[tuple[int, int], set[bytes]]:
        roots: dict[tuple[int, int], set[bytes]] = {}
        for branch in self.standing.live:
            for size, root in branch.reader.roots.items():
                roots.setdefault((branch.head.era, size), set()).add(root)
        return roots

    def problem(self, era: int, rule: str) -> LogProblem:
        """Return the problem that an era has two histories."""
        [problem] = problems_of(str(self.origin(era)), [violation(rule, TWO_HISTORIES)])
        return problem

    def repairs(self) -> Iterator[Repair]:
        """Yield the repairs of the log, the oldest first."""
        for place, logged in sorted(self.leaves.items()):
            if place.index == 0 and (reconcile := reconcile_of(logged.leaf.entry)):
                yield repair_by(reconcile, self.origin(place.era), self.standing.settled_era)


def check_excerpt(
    excerpt: Excerpt,
    question: Question,
    ledger: TrustedSource,
    informant: Informant,
    known_cards: Iterable[SignedCard] = (),
) -> LogView:
    """Return what an excerpt proves. Raise a `LedgerError` if it is false, or proves no log.

    ``known_cards`` are the cards that the question has named.
    """
    if not excerpt.branches:
        raise MissingData("the log or the entry is not there")
    name = ledger.rosters[0].ledger
    agency = question.agency or parse_origin(read_claim(excerpt.branches[0].checkpoint).origin).agency
    limits = limits_of(ledger.rosters, agency)
    empty = open_log(
        ledger.ledger_id, Origin(name, agency), {roster.hash: roster for roster in ledger.rosters}
    )
    branches: list[_Branch] = []
    for shown in excerpt.branches:
        branches.append(_Branch(shown, empty, branches))

    unexplained = list(map(parse_note, excerpt.unexplained))
    notes = [note for branch in branches for note in branch.notes]
    compared = [*compared_states(branches, limits), *map(head_in, (*notes, *unexplained))]
    if any(root_sizes(branch.head, compared, question) - branch.roots.keys() for branch in branches):
        raise MissingData(_INCOMPLETE)

    cards = cards_by_hash([*known_cards, *quorum.parse_signed_cards(excerpt.cards, name, ledger.ledger_id)])
    certificates = {branch: branch.certify(cards, ledger.trusted.version) for branch in branches}
    standing = standing_of(limits, [branch.as_proven() for branch in branches])
    if standing.state is None or standing.lacks_final_head:
        raise MissingData(_INCOMPLETE)
    view = LogView(
        ledger=ledger,
        informant=informant,
        standing=standing,
        authority=standing.state.authority,
        confirmations=list(_confirmations(ledger, standing, certificates)),
    )
    if not question.agency and question.entries[0] not in view.entries:  # only the entry names the right log
        raise MissingData("the log or the entry is not there")
    return replace(view, problems=list(_open_forks(view, excerpt.evidence, unexplained)))


def _confirmations(
    ledger: TrustedSource, standing: Standing[_Branch], certificates: Mapping[_Branch, Confirmation | None]
) -> Iterator[Confirmation]:
    for branch, certificate in certificates.items():
        if certificate and standing.contains(standing.branches.head_at(branch, certificate.end.index)):
            yield certificate
    limits = standing.limits
    if limits.end is not None:
        voters, voted = ledger.rosters[limits.version - 2 : limits.version]
        if len(voters.agencies) > 1 or limits.is_dropped:  # a lone agency votes on its own new root key
            yield Confirmation(end=Place(limits.end.head.era, limits.end.head.size), roster=voted)


def _open_forks(
    view: LogView, evidence: Iterable[bytes], unexplained: Iterable[Note]
) -> Iterator[LogProblem]:
    """Yield the forks that nobody has closed. Raise a `LedgerError` for false evidence."""
    standing = view.standing
    eras = {branch.head.era for branch in standing.open_branches()}
    for piece in evidence:
        origin = parse_evidence(piece).origin
        if origin != view.origin(origin.era):
            raise VerificationError(_FOREIGN)
        if eras or standing.is_repaired(origin.era):  # its key may be that of a rival that is not shown
            continue
        check_evidence(piece, standing.suspects(origin.era))
        eras.add(origin.era)
    yield from (view.problem(era, "log.forked") for era in sorted(eras))
    for note in unexplained:
        if view.refutes(head_in(note)) and view.has_signed(note):
            yield view.problem(head_in(note).era, "log.unexplained")
