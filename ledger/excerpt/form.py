"""Defines the question about an entry, and the excerpt that answers it (FORMAT.md, section 14.1).

An excerpt is an agency's log with nearly all leaves left out. Nobody signs it: it holds only what others have
signed, so anybody who has the log can cut one. It proves that leaves are present, never that one is absent.
"""

from collections.abc import Iterable, Mapping, Set
from typing import Annotated, Literal

from ledger import codec
from ledger.codec import Hash, ListForm, Natural, Positive, bounded
from ledger.entry import SHORT_ID_BYTES
from ledger.governance.roster import AGENCIES_MAX
from ledger.origin import Head, Place

WANTED_MAX = 64
"""Most entries in a question, so that a stranger cannot keep a node busy. A family's file needs several."""
BRANCHES_OF_ERA_MAX = 8
"""Most branches in an era, and most that continue an era. Each branch costs other nodes a proof."""

type _Id = Annotated[bytes, bounded(SHORT_ID_BYTES, 32)]
type _Path = Annotated[list[Hash], bounded(0, 64)]


class Question(ListForm, frozen=True, kw_only=True):
    """What an excerpt has to show."""

    version: Literal[1] = 1
    agency: str
    """Empty for the agency whose log has the first entry."""
    entries: Annotated[tuple[_Id, ...], bounded(0, WANTED_MAX)] = ()
    """Their ids, whole or shortened."""
    places: Annotated[tuple[Place, ...], bounded(0, WANTED_MAX)] = ()
    sizes: Annotated[tuple[Positive, ...], bounded(0, 2 * WANTED_MAX)] = ()
    """The asker holds states of these sizes, and wants to compare their roots with the log's."""
    trusted_version: Positive = 1
    """The asker trusts this roster version, and so needs only the transitions into later ones."""
    known_cards: Annotated[tuple[Hash, ...], bounded(0, AGENCIES_MAX)] = ()
    """The record hashes of cosigners' cards that the asker has already."""

    @property
    def asks_for_endings(self) -> bool:
        """Whether the asker relies on what is absent. Only then it wants both entries and a dated leaf."""
        return bool(self.entries and self.places)

    def from_reader(
        self, trusted_version: int, known_cards: Iterable[bytes] = (), sizes: Iterable[int] = ()
    ) -> Question:
        """Return the same question from a reader who trusts a roster version, and has cards and states."""
        return Question(
            agency=self.agency,
            entries=self.entries,
            places=self.places,
            sizes=tuple(sorted({*self.sizes, *sizes})),
            trusted_version=trusted_version,
            known_cards=tuple(known_cards),
        )


class ShownLeaf(ListForm, frozen=True):
    """A leaf, and its inclusion path to the branch's checkpoint."""

    index: Natural
    raw: bytes
    path: _Path


class ShownRoot(ListForm, frozen=True):
    """An earlier root, and its consistency proof to the branch's checkpoint."""

    size: Positive
    root: Hash
    path: _Path


class ShownBranch(ListForm, frozen=True):
    """The owner's checkpoint of a branch, and what is shown below it."""

    checkpoint: bytes
    leaves: list[ShownLeaf]
    roots: list[ShownRoot]
    certificates: list[bytes]


class Excerpt(ListForm, frozen=True, kw_only=True):
    """A node's answer to a `Question`."""

    version: Literal[1] = 1
    branches: list[ShownBranch]
    """The earliest era first. There are none if the node has no such log."""
    cards: bytes
    """The cosigners' cards, as a file of card entries."""
    evidence: list[bytes]
    unexplained: list[bytes]
    """Checkpoints that the log's key has signed for leaves that nobody has shown."""


def format_message(message: Question | Excerpt) -> bytes:
    """Return the canonical bytes of a question or an excerpt."""
    return codec.encode(codec.plain(message))


def parse_question(data: bytes) -> Question:
    """Return the question in ``data``; raise `Malformed` for any other form."""
    return codec.typed(Question, codec.decode(data), "question")


def parse_excerpt(data: bytes) -> Excerpt:
    """Return the excerpt in ``data``, unchecked; raise `Malformed` for any other form."""
    return codec.typed(Excerpt, codec.decode(data), "excerpt")


def sizes_by_era(states: Iterable[Head]) -> dict[int, set[int]]:
    """Return the sizes of some states, as `root_sizes` takes them."""
    sizes: dict[int, set[int]] = {}
    for state in states:
        sizes.setdefault(state.era, set()).add(state.size)
    return sizes


def root_sizes(head: Head, compared: Mapping[int, Set[int]], asked: Iterable[int] = ()) -> set[int]:
    """Return the sizes at which a branch that ends at ``head`` has to show its root.

    Without these, a node could make two copies of one history look like a fork.
    """
    sizes = {*asked, *compared.get(head.era, ())}
    return {size for size in sizes if 1 < size < head.size}
