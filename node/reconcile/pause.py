"""Decides whether a new era pauses families' pages, links and erasures. No other module does.

A plan decides, shows its `Pause` to the operator, and leaves it for the node. The node obeys. If the plan has
promised no pause, and the databases have changed since, the node refuses the opening instead of pausing.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Literal

from ledger.entry import Entry
from ledger.governance.public_records import Reconcile
from ledger.log.chain import ChainState, head_of
from ledger.origin import Head, Place
from ledger.sentence import Sentence
from node.records.store.losses import LossReason
from node.records.store.record_places import base_of, place_of_entry
from node.store.database import Database
from node.store.extent import Extent
from node.store.log_state import StoredLogs
from node.store.logs import MAIN
from node.store.status_files import WHOLE_FILE, WholeNote, read_note, write_note

type Proof = Literal["none", "replica", "fork", "opening"]
"""What shows that stopped databases have all that was confirmed.

- replica: they come from the newest replica.
- fork: the other copies of the node have given their last words.
- opening: only the beginning of this very opening has stopped them.
"""

LOSS_REASONS: dict[str, LossReason] = {"restored": "restore", "fork": "fork"}
"""The reason codes of a repair which imply that the node may have lost data."""
NO_PROOF = Sentence("nothing shows that this database has all that the node has confirmed")
OTHER_DATABASE = Sentence("this database is older than the one for which the repair was planned")
CLOSES_ANOTHER = Sentence("the new era closes a history that this database did not write")
ENTRIES_REJECTED = Sentence("the new era rejects entries")


@dataclass(frozen=True, slots=True, kw_only=True)
class OwnDatabase:
    """The log's database with which a node goes on."""

    logs: StoredLogs
    database: Database
    state: ChainState
    is_stopped: bool
    """Whether it may never write in its era again."""

    def has_written(self, head: Head) -> bool:
        """Return whether a branch ends with an entry whose content this database has stored at that place."""
        origin = replace(self.state.origin, era=head.era)
        place = Place(head.era, head.size - 1)
        leaf = self.logs.leaf(origin, place)
        if leaf is None or MAIN not in self.logs.holders(origin, head.size, head.root):
            return False
        return place_of_entry(self.database, leaf.header.entry_id) == base_of(place)


def decide_pause(own: OwnDatabase, era: Reconcile, proof: Proof, doubts: Sequence[str] = ()) -> list[str]:
    """Return why an era pauses families; nothing if it does not. ``doubts`` are those about its source."""
    found = [*doubts]
    if proof == "none" and not found and (own.is_stopped or era.reason_code in LOSS_REASONS):
        found.append(NO_PROOF)
    closed = set(era.closes) - {head_of(own.state)}
    if proof == "fork":  # the last words speak for the branches of this era
        closed = {head for head in closed if head.era != own.state.origin.era}
    if not all(map(own.has_written, closed)):
        found.append(CLOSES_ANOTHER)
    if era.rejected[0]:
        found.append(ENTRIES_REJECTED)
    return list(dict.fromkeys(found))


@dataclass(frozen=True, slots=True, kw_only=True)
class Pause:
    """What a plan has decided about an era, and on what that rests."""

    is_paused: bool
    proof: Proof
    seen: Extent
    """The last decision in the plan's databases, and the most entries that the plan has seen anywhere."""
    gives_up_replicas: bool
    """Whether the operator has given up whatever the partners hold."""

    @property
    def rests_on_partners(self) -> bool:
        """Whether the era may open only while no partner holds more than the plan has seen."""
        return not self.is_paused and self.proof in ("replica", "fork")


def write_pause(data: Path, opening_id: bytes, pause: Pause) -> None:
    """Leave the decision on an opening where the node finds it."""
    note = WholeNote(
        opening=opening_id.hex(),
        proof=pause.proof,
        is_paused=pause.is_paused,
        gives_up_replicas=pause.gives_up_replicas,
        **pause.seen._asdict(),
    )
    write_note(data / WHOLE_FILE, note)


def read_pause(data: Path, opening: Entry) -> Pause | None:
    """Return what `write_pause` has left for an opening; None if it was planned elsewhere."""
    note = read_note(data / WHOLE_FILE, WholeNote)
    if note is None or note.opening != opening.header.entry_id.hex():
        return None
    return Pause(
        is_paused=note.is_paused,
        proof=note.proof,
        seen=Extent(note.era, note.decisions, note.entries),
        gives_up_replicas=note.gives_up_replicas,
    )
