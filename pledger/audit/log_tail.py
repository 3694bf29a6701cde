"""Reads the last entries of logs, for ``pledger log`` and `pledger.api.logs.read_log`.

A copy of the ledger is verified whole. A node is asked for excerpts, so the cost does not grow with the log.
They prove the chain, the signatures and the checkpoint, but not the rights: one node can omit a revocation.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import islice
from tempfile import TemporaryFile

from ledger.errors import Malformed, MissingData, Refused, VerificationError
from ledger.excerpt.form import WANTED_MAX, Question
from ledger.excerpt.view import Confirmation, Informant, LogView, check_excerpt, confirmation_of_whole
from ledger.forks.branches import START, History
from ledger.forks.fork_choice import limits_of
from ledger.forks.graph import ForkGraph, fork_graph
from ledger.governance.authorization import Authority, SignedCard
from ledger.governance.roster import AGENCIES_MAX
from ledger.log.layout import Progress, Source
from ledger.log.leaf import Leaf, parse_leaf
from ledger.origin import Origin, Place, format_place
from ledger.records.endings import Sort, sort_in
from ledger.sentence import Sentence
from ledger.verify.agency import AgencyVerifier
from ledger.verify.ledger import OLDER, Audit, audit, cards_of, quiet
from ledger.verify.report import FORKED, LogProblem, Repair
from ledger.verify.thefts import theft_behind
from ledger.verify.trust import Trust
from pledger.audit.informants import fetch_introduction
from pledger.audit.snapshot import snapshot_of
from pledger.audit.sources import HttpSource
from pledger.base.workers import verify_many
from pledger.protocol.procedures import fetch_excerpt

LAST_DEFAULT = 30
_BEGINNING = Place(1, 0)
_OF_EXCERPTS = Sentence(
    "Checked at one node: chain and signatures. Not checked: rights, newer entries, forks."
)
_OF_WHOLE = Sentence("Checked: every entry of this copy. The copy may lack newer entries, or hide a fork.")
_FORKED = Sentence("Warning: this log has forked, and only one of its histories is shown.")
_STOLEN = Sentence("Warning: a thief may have written {places}.")
_FAULTY = Sentence(
    "Warning: this copy of the ledger has problems. It may also lack newer entries, or hide a fork."
)
_ABSENT = Sentence(
    "the log of {agency} is not available here yet: ask that agency's operator to check its node"
)


@dataclass(frozen=True, slots=True)
class TailRow:
    """A leaf of a log. In a copy that was read whole, it may break a rule."""

    place: Place
    leaf: Leaf | None
    """None if the bytes are no leaf."""
    key_role: str | None
    problem: str | None = None
    is_suspect: bool = False
    """Whether a thief had the author's key, or gave it its rights."""
    sort: Sort | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class LogTail:
    """The last entries of an agency's log, the oldest first."""

    origin: Origin
    history: History
    """The last state of each era."""
    rows: Sequence[TailRow]
    confirmation: Confirmation | None
    problems: Sequence[LogProblem]
    """Open forks; of a copy that was read whole, the problems of all its logs."""
    caveats: Sequence[str]
    repairs: Sequence[Repair]
    graph: ForkGraph | None = None
    """Only a whole log can be drawn."""

    @property
    def size(self) -> int:
        """The number of entries in all eras."""
        return sum(state.size for state in self.history)

    @property
    def is_forked(self) -> bool:
        """Whether this log has two histories, and no certified repair."""
        return any(one.code in FORKED and one.agency == self.origin.agency for one in self.problems)

    @property
    def warnings(self) -> list[str]:
        """The warnings of an open fork, and of rows that a report of theft covers."""
        texts: list[str] = [_FORKED] if self.is_forked else []
        if places := [format_place(self.origin.agency, row.place) for row in self.rows if row.is_suspect]:
            texts.append(Sentence(_STOLEN, ", ".join(places)))
        return texts

    def is_certified(self, place: Place) -> bool:
        """Return whether other agencies have signed for an entry."""
        return self.confirmation is not None and place < self.confirmation.end


class TailReader:
    """Reads logs from one source."""

    def __init__(self, source: Source, trust: Trust, progress: Progress = quiet) -> None:
        """Check the source's rosters; raise a `LedgerError` if they are not those of the trusted ledger."""
        self.ledger = trust.require(source)
        self._trust = trust
        self._progress = progress
        self._cards: Mapping[bytes, SignedCard] = {}
        self._audit: Audit | None = None
        introduction = source.client.run(fetch_introduction()) if isinstance(source, HttpSource) else None
        self.holder = introduction[0].agency if introduction else None
        """The agency that the node claims to belong to; None if the source has only files."""

    @property
    def own_agency(self) -> str | None:
        """Whose log a user means who names none: for a member that of the node, or else her own."""
        if len(self.ledger.agencies) == 1:
            return self.ledger.agencies[0]
        return self._trust.own_agency and (self.holder or self._trust.own_agency)

    @property
    def agencies(self) -> list[str]:
        """All agencies but those that a vote has dropped without any entry."""
        limits = {agency: limits_of(self.ledger.rosters, agency) for agency in self.ledger.agencies}
        return [agency for agency, one in limits.items() if not (one.is_dropped and one.heads == [START])]

    def read(self, agency: str, last: int, since: Place = _BEGINNING) -> LogTail:
        """Return the ``last`` entries of a log, but none before ``since``.

        Raise `Malformed` for an unknown agency, `MissingData` if the source lacks the log, and another
        `LedgerError` for a node's false answer.
        """
        self.ledger.check_agency(agency)
        choose = partial(_last_indexes, last=last, since=since)
        if self.holder:
            tail = self._read_excerpts(self._ask(Question(agency=agency)), choose)
        else:
            tail = self._read_whole(agency, choose)
        if not tail.size:
            raise MissingData("a vote has ended the log of {agency} before its first entry", agency)
        return tail

    def reconnect(self, source: HttpSource) -> None:
        """Go on with a new connection to the same node, and with any later roster versions that it has."""
        self.ledger = self.ledger.continued_at(source)
        self._audit = None
        self._progress = quiet

    def _ask(self, bare: Question) -> LogView:
        """Return what the node proves."""
        source = self.ledger.source
        assert isinstance(source, HttpSource)
        question = bare.from_reader(self.ledger.trusted.version, self._cards)
        excerpt = source.client.run(fetch_excerpt(question))
        if not excerpt.branches:
            raise MissingData(_ABSENT, bare.agency)
        informant = Informant(source.client.base_url)
        try:
            view = check_excerpt(excerpt, question, self.ledger, informant, self._cards.values())
        except (Malformed, Refused) as error:  # these would blame the user's own input
            text = Sentence("{origin}: {problem}", origin=bare.agency, problem=error)
            if isinstance(error, Refused) and any(one.rule.error is MissingData for one in error.violations):
                raise MissingData(text) from None  # such as a roster version that has just arrived
            raise VerificationError(text) from None
        self._cards = dict(list(view.cards.items())[-AGENCIES_MAX:])
        return view

    def _read_excerpts(self, view: LogView, choose: Callable[[History], Mapping[int, range]]) -> LogTail:
        end = view.fork_choice.end
        origin = view.origin(end.era)
        wanted = choose(view.fork_choice.history)
        # The owner can sign any size, so only rows that are proven and linked may take memory.
        places = (Place(era, index) for era, indexes in wanted.items() for index in indexes)
        rows = []
        before = None
        while batch := tuple(islice(places, WANTED_MAX)):
            later = self._ask(Question(agency=origin.agency, places=batch, sizes=(end.size,)))
            if not (later.has_state(end.size, end.root) and later.leaves.keys() >= set(batch)):
                raise MissingData("the node's answers about {origin} do not fit together: try again", origin)
            for place in batch:
                leaf = later.leaves[place].leaf
                if before not in (None, leaf.prev):
                    raise VerificationError(
                        "entry {place} does not link to the entry before it",
                        format_place(origin.agency, place),
                    )
                before = leaf.hash
                rows.append(_row(later.authority, place, leaf))
            self._progress(str(origin), len(rows), sum(map(len, wanted.values())))
        return LogTail(
            origin=origin,
            history=view.fork_choice.history,
            rows=rows,
            confirmation=view.confirmation,
            problems=view.problems,
            caveats=[*self.ledger.caveats(), _OF_EXCERPTS],
            repairs=list(view.repairs()),
        )

    def _read_whole(self, agency: str, choose: Callable[[History], Mapping[int, range]]) -> LogTail:
        self._audit = self._audit or audit(
            snapshot_of(self.ledger.source, self.ledger.ledger_id, waits=False),
            self._trust,
            check_signatures=verify_many,
            scratch=TemporaryFile,
            progress=self._progress,
        )
        problems = self._audit.report.problems
        verifier = next((one for one in self._audit.agencies if one.agency == agency), None)
        if verifier is None or verifier.fork_choice.state is None or verifier.fork_choice.lacks_final_head:
            reason = next((problem for problem in problems if problem.agency in (agency, "")), None)
            if reason is None:
                raise MissingData(_ABSENT, agency)
            raise (VerificationError if reason.is_false else MissingData)(str(reason))
        rosters = self._audit.rosters  # the audit has read them again
        ledger = self._trust.admit(self.ledger.source, rosters)
        older = [Sentence(OLDER, len(rosters))] if len(rosters) < len(self.ledger.rosters) else []
        fork_choice = verifier.fork_choice
        state = verifier.fork_choice.state
        return LogTail(
            origin=state.origin,
            history=fork_choice.history,
            rows=list(_whole_rows(verifier, state.authority, choose(fork_choice.history))),
            confirmation=confirmation_of_whole(ledger, fork_choice, cards_of(self._audit.agencies)),
            problems=problems,
            caveats=[*ledger.caveats(), *older, _FAULTY if problems else _OF_WHOLE],
            repairs=verifier.repairs(),
            graph=fork_graph(state.origin.agency, fork_choice),
        )


def _last_indexes(history: History, last: int, since: Place) -> dict[int, range]:
    """Return the indexes of a log's last entries by era, the oldest era first."""
    indexes = {}
    for state in reversed(history):
        if state.era >= since.era:
            first = since.index if state.era == since.era else 0
            indexes[state.era] = range(max(first, state.size - last), state.size)
            last -= len(indexes[state.era])
    return dict(reversed(indexes.items()))


def _whole_rows(
    verifier: AgencyVerifier, authority: Authority, wanted: Mapping[int, range]
) -> Iterable[TailRow]:
    for log, _ in verifier.counted():
        era = log.origin.era
        indexes = wanted.get(era, range(0))
        broken = {problem.index: str(problem) for problem in log.problems()}
        for index, raw in enumerate(log.leaves(indexes.start, indexes.stop), indexes.start):
            try:
                yield _row(authority, Place(era, index), parse_leaf(raw), broken.get(index))
            except Malformed as error:
                yield TailRow(Place(era, index), None, None, broken.get(index, str(error)))


def _row(authority: Authority, place: Place, leaf: Leaf, problem: str | None = None) -> TailRow:
    is_suspect = theft_behind(authority, place, leaf) is not None
    key_role = _use_of_key(authority, leaf.header.author)
    return TailRow(place, leaf, key_role, problem, is_suspect, sort_in(authority, leaf.header))


def _use_of_key(authority: Authority, key: bytes) -> str | None:
    """Return the purpose that a key has or had at an agency, such as staff, root or registrar."""
    if use := authority.uses.get(key):
        return use
    if key in authority.grants:
        return "staff"
    roots = {roster.agencies.get(authority.origin.agency) for roster in authority.rosters.values()}
    return "root" if key in roots else None
