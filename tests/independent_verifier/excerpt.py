"""The independent verifier, sections 12.2, 13.4 and 14.1 of docs/FORMAT.md: the reader of an excerpt."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from tests.independent_verifier.eras import AgencyReading, is_signed, parse_evidence
from tests.independent_verifier.formats import (
    NAME,
    Files,
    H,
    check_consistency,
    includes,
    is_bytes,
    is_hashes,
    is_text,
    need,
    parse_checkpoint,
    root_of,
    signers,
    unpack,
    verifies,
)
from tests.independent_verifier.log import (
    DOMAIN,
    Head,
    LogPrefix,
    Writers,
    head_of,
    parse_body,
    parse_header,
    parse_leaf,
)
from tests.independent_verifier.roster import f, q
from tests.independent_verifier.standing import EMPTY, holder_of
from tests.independent_verifier.tree import BranchVerifier, Claim

Place = tuple[int, int]
"""Era and index."""


def is_retired(roster: dict[str, Any], trusted: dict[str, Any]) -> bool:
    departed = roster["roots"].items() - trusted["roots"].items()
    is_weak = q(len(roster["roots"])) - len(departed) <= f(len(trusted["roots"]))
    return roster["version"] < trusted["version"] and is_weak


def row(value: Any, *types: type) -> list[Any]:
    """Return a list whose items have exactly these types."""
    need(type(value) is list and tuple(map(type, value)) == types)
    return value


def era_in(origin: str, name: str = "") -> int:
    """Return the era of an origin. With ``name``, it must be of this ledger and agency."""
    start, _, era = origin.rpartition("/")
    need(is_text(origin, f"{NAME.pattern}/{NAME.pattern}/[1-9][0-9]{{0,3}}") and name in ("", start))
    return int(era)


def parse_notes(items: list[Any]) -> list[Claim]:
    need(all(type(item) is bytes for item in items))
    return [parse_checkpoint(item) for item in items]


def parse_plain_checkpoint(raw: bytes) -> Claim:
    """Parse a checkpoint that has no extension line."""
    origin, size, root, note = parse_checkpoint(raw)
    need(note[0].count("\n") == 3)
    return origin, size, root, note


def parse_card_entries(raw: bytes, ledger_id: bytes, ledger: str) -> dict[bytes, dict[str, Any]]:
    """Return the cards by record hash, each with the authors of all entries that have it."""
    items = unpack(raw, 69_729_240)
    need(type(items) is list and len(items) <= 1064)
    cards: dict[bytes, dict[str, Any]] = {}
    for item in items:
        raw_header, signature, bodies = row(item, bytes, bytes, list)
        header = parse_header(raw_header)
        need(header["public"] and header["ledger"] == ledger_id)
        need(verifies(header["author"], DOMAIN + raw_header, signature))
        row(bodies, *[bytes] * header["count"])
        hashes = [body if is_bytes(body) else H(b"\0" + body) for body in bodies]
        need(hashes == sorted(set(hashes)) and root_of(hashes) == header["root"])
        records = [parse_body(body) for body in bodies if not is_bytes(body)]
        [card] = row([record for record in records if record["kind"] == "agency.card"], dict)
        era_in(card["origin"], f"{ledger}/{header['agency']}")
        known = cards.setdefault(card["record_hash"], card | {"authors": set()})
        known["authors"].add(header["author"])
    return cards


class ShownPrefix(LogPrefix):
    """The state after leaves with gaps between them (step 3)."""

    def take(self, leaf: dict[str, Any], index: int) -> None:
        need(not self._judge_entry(leaf, index, leaf["prev"], is_moved=1 <= index <= self.announced))
        self.hour = leaf["hour"]

    def _judge_moved(self, *, is_moved: bool) -> set[str]:
        return set()


class ShownBranch(BranchVerifier):
    """A branch of which only some leaves and some roots are known (steps 1 to 3)."""

    has_valid_opening = True
    is_proven = True
    state: ShownPrefix
    claim: Claim

    def __init__(self, value: Any, excerpt: Excerpt) -> None:
        checkpoint, leaves, states, certificates = row(value, bytes, list, list, list)
        claim = parse_plain_checkpoint(checkpoint)
        origin, _, _, note = claim
        era_in(origin, excerpt.name)
        super().__init__(
            excerpt.files, ShownPrefix(excerpt.ledger_id, origin, excerpt.rosters), excerpt.versions
        )
        self.claim = claim
        self.shown: dict[int, dict[str, Any]] = {}
        """The leaves by index, each with its bytes, its place, its records, and the writers after it."""
        self._read_shown(leaves)
        self._read_states(states)
        if self.era > 1:
            self._start_on(excerpt.logs)
        for index, leaf in self.shown.items():
            self.state.take(leaf, index)
            leaf["who"] = self.state.who
        signers(note, {origin: self.card["log_key"]})
        self.whos = {size: self.last_below(size)["who"] for size in self.roots}
        self.certificates = parse_notes(certificates)
        for its_origin, size, root, certificate in self.certificates:
            need(self.has((era_in(its_origin), size, root)))
            if its_origin == origin:
                self.good.append((certificate, size))

    def _read_shown(self, leaves: list[Any]) -> None:
        _, size, root = self.head
        for item in leaves:
            index, raw, path = row(item, int, bytes, list)
            need(index > max(self.shown, default=-1))
            need(is_hashes(path, 64) and includes(H(b"\0" + raw), index, size, path, root))
            leaf = parse_leaf(raw)
            records = [parse_body(body) for body in leaf["bodies"]]
            self.shown[index] = leaf | {"bytes": raw, "place": (self.era, index), "records": records}
        need(0 in self.shown)

    def _read_states(self, states: list[Any]) -> None:
        _, own_size, own_root = self.head
        self.roots = {1: H(b"\0" + self.shown[0]["bytes"]), own_size: own_root}
        for item in states:
            size, root, proof = row(item, int, bytes, list)
            need(is_bytes(root) and is_hashes(proof, 64))
            check_consistency(size, root, own_size, own_root, proof)
            self.roots[size] = root

    def _start_on(self, earlier: list[ShownBranch]) -> None:
        [reconcile] = row([one for one in self.shown[0]["records"] if one["kind"] == "log.reconcile"], dict)
        kept = head_of(reconcile["kept"])
        self.state.kept = kept
        if kept != EMPTY:
            holder = holder_of(kept, earlier)
            need(holder and holder.era < self.era)
            last = holder.last_below(kept[1])
            self.state.who = last["who"]
            self.state.hour = last["hour"]

    def last_below(self, size: int) -> dict[str, Any]:
        return self.shown[max(index for index in self.shown if index < size)]

    @property
    def head(self) -> Head:
        return self.era, self.claim[1], self.claim[2]

    def head_at(self, size: int) -> Head:
        return self.era, size, self.roots[size]

    def has(self, head: Head) -> bool:
        era, size, root = head
        return era == self.era and self.roots.get(size) == root


class Excerpt(AgencyReading):
    """An accepted excerpt. The constructor raises `Bad` if a reader must refuse it."""

    logs: list[ShownBranch]

    def __init__(self, raw: bytes, question: bytes, versions: list[dict[str, Any]]) -> None:
        """The question must name the agency, and no card that the asker has already."""
        _, agency, _, _, sizes, trusted, _ = unpack(question, 2**24)
        ledger = versions[0]["ledger"]
        super().__init__(Files({}), versions[0]["hash"], f"{ledger}/{agency}", versions)
        version, branches, cards, evidence, unexplained = row(
            unpack(raw, 2**24), int, list, bytes, list, list
        )
        need(version == 1 and all(type(item) is bytes for item in evidence))
        for branch in branches:
            self.logs.append(ShownBranch(branch, self))
        need(len({log.head for log in self.logs}) == len(self.logs))
        notes = parse_notes(unexplained)
        self._check_roots(sizes, notes)
        self._find_standing(parse_card_entries(cards, self.ledger_id, ledger), trusted)
        self._check_newest_final_head()
        need(self.standing.log and not self.found)
        self.leaves = self._leaves_of_log()
        self.forks = self._find_forks(evidence, notes)
        """Each as rule and era."""
        self.confirmations = list(self._find_confirmations(versions[trusted - 1]))
        """Each as its place, and the last roster version that the log may have adopted before it."""
        self.confirmed_end = max((end for end, _ in self.confirmations), default=(1, 0))
        self.who = self.leaves[-1]["who"] if self.leaves else Writers((), (), {}, {})

    def _check_roots(self, asked: list[int], notes: list[Claim]) -> None:
        """Step 4."""
        wanted = {(head.era, head.size) for head in self.final_heads}
        wanted |= {(era_in(origin), size) for origin, size, _, _ in notes}
        for log in self.logs:
            wanted |= {log.head[:2], (log.state.kept or EMPTY)[:2]}
            wanted |= {(log.era, size) for _, size, _, _ in log.certificates}
            wanted |= {(log.era, size) for size in asked}
        for log in self.logs:
            need(
                all(size in log.roots for era, size in wanted if era == log.era and 1 <= size <= log.head[1])
            )

    def _leaves_of_log(self) -> list[dict[str, Any]]:
        """Step 6."""
        leaves = {}
        for log in self.standing.not_void:
            kept = self.standing.kept_of(log)
            leaves |= {leaf["place"]: leaf for index, leaf in log.shown.items() if index < kept}
        return [leaves[place] for place in sorted(leaves)]

    def _find_forks(self, evidence: list[bytes], notes: list[Claim]) -> set[tuple[str, int]]:
        """Step 7."""
        forks = {("log.forked", log.era) for log in self.logs if self.standing.kind_of(log) == "open fork"}
        for piece in map(parse_evidence, evidence):
            era = era_in(piece["origin"], self.name)
            if not forks and not self.standing.is_repaired(era):
                self._check_piece(piece, era)
                forks.add(("log.forked", era))
        for note in filter(self.is_contradicted_by, notes):
            forks.add(("log.unexplained", era_in(note[0], self.name)))
        return forks

    def has_signed(self, checkpoint: Claim) -> bool:
        """Return whether the log key of a branch that is not void has signed a checkpoint of its era."""
        origin, _, _, note = checkpoint
        branches = [log for log in self.standing.not_void if log.origin == origin]
        return any(is_signed(note, origin, log.card["log_key"]) for log in branches)

    def is_contradicted_by(self, checkpoint: Claim) -> bool:
        if not self.has_signed(checkpoint):
            return False
        origin, size, root, _ = checkpoint
        era = era_in(origin, self.name)
        roots = {log.roots[size] for log in self._not_void(era) if size in log.roots}
        return bool(roots) and root not in roots and not self.standing.is_repaired(era)

    def _find_confirmations(self, trusted: dict[str, Any]) -> Iterable[tuple[Place, int]]:
        for log in self.logs:
            is_on_log = log.certified and self.standing.is_on_log(log.head_at(log.certified))
            if is_on_log and not is_retired(log.whos[log.certified].roster, trusted):
                yield (log.era, log.certified), log.whos[log.certified].roster["version"]
        for head in self.final_heads[-1:]:
            before, stating = self.versions[head.version - 2 : head.version]
            if len(before["roots"]) > 1 or self.agency not in stating["roots"]:
                yield (head.era, head.size), len(self.versions)
