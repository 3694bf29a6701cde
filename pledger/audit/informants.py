"""Gets the answers about an entry: from a copy of the ledger, or from the nodes of two agencies.

A node can leave a report of theft out of its excerpt, so a second agency is asked. A node also learns which
entry is being checked, and the child's own agency knows whose it is. So an outsider asks that agency last.
For a family's file the nodes' logs are fetched whole, and the questions never leave this computer.
"""

import random
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, replace

from ledger.errors import LedgerError, MissingData, Violation
from ledger.excerpt.answers import Answers, unshown_roots
from ledger.excerpt.form import Question
from ledger.excerpt.view import Informant, LogView, check_excerpt
from ledger.excerpt.whole import WholeLog, read_whole
from ledger.governance.authorization import SignedCard
from ledger.governance.quorum import parse_card_entries
from ledger.log.layout import Source
from ledger.origin import Head
from ledger.proofs.fate import AGENCIES_WANTED, all_clear_question, ending_questions
from ledger.proofs.record_proof import RecordProof
from ledger.sentence import Sentence
from ledger.tlog.note import Note
from ledger.verify.report import FORKED
from ledger.verify.trust import Trust, TrustedSource
from pledger.audit.addresses import open_named_node, open_source
from pledger.audit.sources import HttpSource
from pledger.base.workers import verify_many
from pledger.client.networks import Network
from pledger.protocol.messages import MSGPACK, OtherAnswer, Procedure, Request
from pledger.protocol.node_name import NodeName, name_in
from pledger.protocol.procedures import fetch_excerpt

TRIES_MAX = 5
"""Most addresses that are tried beside the user's own choice."""
TIMEOUT_S = 10
"""For each request to such an address. Another node can take its place."""
_SIZES_AT_ONCE = 24
"""Twice as many must fit into a short message, whose lists the codec bounds."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Inquiry:
    """What to ask about a log, and where to begin."""

    trust: Trust
    place: str
    """A dossier, a folder or an address."""
    is_chosen: bool
    """See `Informant.is_chosen`."""
    questions: Sequence[Question]
    records: Sequence[RecordProof] = ()
    """The records for whose endings each informant is asked."""
    needs_certificate: bool = True
    receipts: Collection[Note] = ()
    networks: Sequence[Network] = ()
    """The private networks in which other agencies' nodes may be asked."""
    is_private: bool = False
    """Whether no node may see the questions, because they show which entries are one child's."""


def inquire(inquiry: Inquiry) -> Answers | Violation:
    """Return the answers, or why the rosters at the first place are refused; raise `Unreachable` if it is."""
    trust = inquiry.trust
    with open_source(inquiry.place) as source:
        node = source.client.run(fetch_introduction()) if isinstance(source, HttpSource) else None
        if node is None:
            copy = trust.open(source)
            return copy if isinstance(copy, Violation) else _read_whole(inquiry, copy)
        rosters = trust.own_rosters
        if not rosters or node[0].ledger_id != trust.ledger_id:
            rosters, violations = trust.read(source)
            if not rosters:  # a false later version only makes this node useless, as the round will find
                return violations[0]
        ledger = trust.admit(source, rosters)
        while True:
            answers = _Round(inquiry, ledger, *node).run()
            if len(answers.ledger.rosters) > len(ledger.rosters):
                ledger = answers.ledger  # a later vote may have ended the log that the first node has shown
            elif answers.log and not inquiry.questions[0].agency:
                named = Question(
                    agency=answers.log.authority.origin.agency, entries=inquiry.questions[0].entries
                )
                inquiry = replace(inquiry, questions=[named])  # so nodes without the entry can report a fork
            else:
                return answers


def fetch_introduction() -> Procedure[tuple[NodeName, bytes] | None]:
    """Return the name that a node gives itself, and its card entries; None if the server has only files."""
    try:
        response = yield Request(method="GET", path="/v1/cards", media_type=MSGPACK)
    except OtherAnswer:
        return None
    name = name_in(response)
    return (name, response.body) if name and response.is_success else None


def silence_of(url: str, problem: LedgerError | str) -> str:
    """Return the note that a node was asked in vain."""
    return Sentence("{url} gave no usable answer: {problem}", url=url, problem=problem)


def _read_whole(inquiry: Inquiry, ledger: TrustedSource) -> Answers:
    version = ledger.trusted.version

    def follow_up(view: LogView) -> list[Question]:
        return [question.from_reader(version) for question in ending_questions(inquiry.records, view)]

    questions = [question.from_reader(version) for question in inquiry.questions]
    informant = Informant(inquiry.place, is_chosen=inquiry.is_chosen)
    return read_whole(ledger, informant, questions, verify_many, inquiry.receipts, follow_up=follow_up)


class _Round:
    """Asks one node after another, under one list of roster versions."""

    def __init__(self, inquiry: Inquiry, ledger: TrustedSource, first: NodeName, card_entries: bytes) -> None:
        self._inquiry = inquiry
        self._ledger = ledger
        self._answers = Answers(ledger=ledger)
        self._whole_logs: dict[Informant, WholeLog] = {}
        self._cards: Mapping[str, SignedCard] = {}
        try:
            self._cards = parse_card_entries(card_entries, ledger.rosters[-1], ledger.ledger_id)
        except LedgerError as error:  # the roster has addresses too
            self._note_silence(inquiry.place, error)
        place = inquiry.place
        self._own_agency = inquiry.trust.own_agency if place == inquiry.trust.url else None
        is_named = place.rstrip("/") in self._addresses(first.agency)  # a node can give itself any name
        agency = self._own_agency or (first.agency if is_named else None)
        self._first = Informant(place, agency, is_chosen=inquiry.is_chosen)

    def run(self) -> Answers:
        """Return what the nodes have proven; nothing but the rosters as soon as a node has later ones."""
        finished = set[Informant]()
        for informant in self._informants():
            if any(informant.agency == view.informant.agency for view in self._answers.views):
                continue
            try:
                with self._connect(informant) as source:
                    ledger = self._ledger.continued_at(source)
                    if len(ledger.rosters) > len(self._ledger.rosters):
                        return Answers(ledger=replace(ledger, source=self._ledger.source))
                    for question in self._questions(source):
                        view = self._ask(source, informant, question)
                        self._answers = replace(self._answers, views=[*self._answers.views, view])
                finished.add(informant)
            except LedgerError as error:
                self._note_silence(informant.place, error)
            self._compare()
            if self._has_enough(finished):
                break
        return self._answers

    def _questions(self, source: Source) -> Iterator[Question]:
        """Yield the questions for one node. The last ones depend on the cards that it has just shown."""
        yield from self._inquiry.questions
        view = self._answers.views[-1]
        if self._inquiry.is_private and self._inquiry.records:  # its files do not show that a node is behind
            assert isinstance(source, HttpSource)
            source.client.run(fetch_excerpt(all_clear_question(view)))
        yield from ending_questions(self._inquiry.records, view)

    def _informants(self) -> list[Informant]:
        """Return the user's node and some others, each at one of its addresses, in the order of asking."""
        issuer = self._inquiry.questions[0].agency
        agencies = [name for name in self._ledger.rosters[-1].agencies if name != self._first.agency]
        random.shuffle(agencies)
        ranked = [
            (rank, Informant(url, name))
            for name in agencies
            for rank, url in enumerate(self._addresses(name))
        ]
        ranked.sort(key=lambda pair: (pair[1].agency == issuer, pair[0]))
        others = [informant for _, informant in ranked[:TRIES_MAX]]
        is_last = self._first.agency in (issuer, None) and not self._own_agency
        return [*others, self._first] if is_last else [self._first, *others]

    def _addresses(self, agency: str) -> list[str]:
        """Return the addresses on an agency's card, or else that in the roster."""
        card = self._cards.get(agency)
        urls = card.card.urls if card else [self._ledger.rosters[-1].urls.get(agency, "")]
        return [url.rstrip("/") for url in urls if url.startswith(("http://", "https://"))]

    def _has_enough(self, finished: set[Informant]) -> bool:
        """Return whether two agencies have shown each entry, with its certificate; for a bare id, its log.

        Only the ``finished`` informants count. Another may have stopped before the question for the ending.
        One who does not know the newest system key was not asked for all endings either.
        """
        if self._inquiry.questions[0].agency and len(finished) < AGENCIES_WANTED:
            return False  # before the answers are joined, which judges all of their leaves again
        log = self._answers.log
        if log is None or not self._inquiry.questions[0].agency:
            return log is not None
        first = log.first_wanted(self._inquiry.questions[0])
        if first is None:
            return False
        keys = {*log.authority.system_keys}
        asked = {view.informant for view in self._answers.views if keys <= {*view.authority.system_keys}}
        finished = finished & asked
        wanted = [name for question in self._inquiry.questions for name in question.entries]
        for entry_id in (first.leaf.header.entry_id, *wanted[1:]):
            agencies = {one.agency for one in finished & {*self._answers.informants_of(entry_id)}} - {None}
            if len(agencies) < AGENCIES_WANTED or (
                self._inquiry.needs_certificate and not log.confirms(entry_id)
            ):
                return False
        return True

    def _connect(self, informant: Informant) -> AbstractContextManager[Source]:
        if informant == self._first:
            return nullcontext(self._ledger.source)
        name = NodeName(str(informant.agency), self._ledger.ledger_id)
        return open_named_node(
            informant.place, self._inquiry.place, self._inquiry.networks, TIMEOUT_S, node=name
        )

    def _ask(self, source: Source, informant: Informant, bare: Question) -> LogView:
        """Ask a question, and also for the roots that link the answer to the one before."""
        assert isinstance(source, HttpSource)
        cards = list(self._cards.values())
        before = [
            one.head.size for view in self._answers.views[-1:] for one in view.fragments[-_SIZES_AT_ONCE:]
        ]
        version = self._ledger.trusted.version
        if self._inquiry.is_private:
            return self._whole_log(source, informant).ask(bare.from_reader(version, [], before))
        question = bare.from_reader(version, [card.hash for card in cards], before)
        excerpt = source.client.run(fetch_excerpt(question))
        return check_excerpt(excerpt, question, self._ledger, informant, cards)

    def _whole_log(self, source: Source, informant: Informant) -> WholeLog:
        """Fetch a node's logs once. Raise `MissingData` for a damaged copy, since another node may do."""
        if informant not in self._whole_logs:
            ledger = replace(self._ledger, source=source)
            about = self._inquiry.questions[0]
            log = WholeLog(ledger, informant, about, verify_many, self._inquiry.receipts)
            if damage := next((problem for problem in log.problems if problem.code not in FORKED), None):
                raise MissingData(str(damage))
            self._whole_logs[informant] = log
        return self._whole_logs[informant]

    def _compare(self) -> None:
        """Let each node with a longer log show its roots at the sizes that the others have shown.

        A node is left out only if it was asked in vain. Otherwise a liar could have bad news discarded.
        """
        while lacking := unshown_roots(self._answers.views):
            (informant, head), sizes = lacking.popitem()
            try:
                views = self._with_roots(informant, head, sorted(sizes)[-_SIZES_AT_ONCE:])
            except LedgerError as error:
                self._note_silence(informant.place, error)
                views = [view for view in self._answers.views if view.informant != informant]
            self._answers = replace(self._answers, views=views)

    def _with_roots(self, informant: Informant, head: Head, sizes: Sequence[int]) -> list[LogView]:
        """Return all views with further roots of one branch; raise a `LedgerError` if they are not shown."""
        question = Question(agency=self._inquiry.questions[0].agency, sizes=(*sizes, head.size))
        with self._connect(informant) as source:
            later = self._ask(source, informant, question)
        if not any(fragment.has(head) for fragment in later.fragments):
            raise MissingData("its second answer does not continue its first")
        return [view.with_roots_of(later) for view in self._answers.views]

    def _note_silence(self, url: str, error: LedgerError) -> None:
        self._answers = replace(self._answers, silent=[*self._answers.silent, silence_of(url, error)])
