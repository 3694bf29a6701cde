"""Finds the cards and eras that the agency's root key has signed elsewhere. They may be a thief's."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from itertools import dropwhile
from pathlib import Path

from ledger.errors import LedgerError
from ledger.governance.authorization import PlacedCard
from ledger.origin import Place, format_place
from ledger.sentence import Sentence
from node.admin.folder.keys import stored_keys
from node.directory.config import Config, load_config
from node.directory.opening_file import load_era_opening
from node.directory.own_cards import is_own_card
from node.service.agency_files import AgencyFiles
from node.service.file_inventory import NODE_KEY_FILE
from node.service.health import HealthFinding
from node.store import rollback_guard


@dataclass(frozen=True, slots=True, kw_only=True)
class ForeignCards:
    """The cards that this folder did not make, oldest first, and what a vote on a new root key needs."""

    config: Config
    title: str
    cards: Sequence[PlacedCard]
    last_own_era: int
    is_superseded: bool
    """Whether the log has gone on in a foreign era, and no repair waits to take it back."""
    fits_a_rollback: bool
    """Whether a later state of this very folder explains all these cards."""

    @property
    def finding(self) -> HealthFinding:
        """The doctor's finding, which says where the cards begin, and whom the newest of them names."""
        first = self.cards[0]
        newest = self.cards[-1].card
        detail = Sentence(
            "the first unknown card is number {number}, at {place} in the log. The newest lists the "
            "addresses {urls} and the registrars {registrars}",
            number=first.card.number,
            place=format_place(self.config.agency, first.place),
            urls=", ".join(newest.urls) or "-",
            registrars=", ".join(key.hex() for key in newest.registrar_keys),
        )
        return HealthFinding("foreign_era" if self.is_superseded else "foreign_card", detail)


def find_foreign_cards(config: Config) -> ForeignCards | None:
    """Return the foreign cards of the present root key on all stored branches; None if there are none.

    A later card of this folder does not excuse them, because it inherits their registrars and addresses.
    """
    with AgencyFiles(config) as files:
        roster = files.rosters[-1]
        cards = _stored_cards(files)
        own = {placed.hash for placed in cards if is_own_card(config.directory, placed.card)}
        foreign = [
            placed
            for placed in dropwhile(lambda placed: placed.hash not in own, cards)
            if placed.hash not in own and placed.author == roster.agencies.get(config.agency)
        ]
        if not foreign:
            return None
        last_own_era = max(placed.place.era for placed in cards if placed.hash in own)
        is_repaired = load_era_opening(config.directory, files.origin) is not None
        return ForeignCards(
            config=config,
            title=roster.titles[config.agency],
            cards=foreign,
            last_own_era=last_own_era,
            is_superseded=last_own_era < files.origin.era and not is_repaired,
            fits_a_rollback=all(_fits_a_rollback(config, placed) for placed in foreign),
        )


def _fits_a_rollback(config: Config, placed: PlacedCard) -> bool:
    """Return whether this folder may have made a card after the state to which it has gone back.

    In its own era, only its log key can have appended the card. A later era must keep its address, and the
    keys that open what staff and partners send. A thief of the root key alone would get nothing from that.
    """
    guard = rollback_guard.read_if_sound(config.data)
    if guard is None or placed.place < Place(guard.era, guard.size):
        return False
    held = stored_keys(config.directory / NODE_KEY_FILE).values()
    card = placed.card
    keeps_keys = card.node_key in held and card.sealing_key in held
    return placed.place.era == guard.era or (keeps_keys and card.urls == (config.url,))


def look_for_foreign_cards(directory: Path, on_failure: Callable[[str], object]) -> ForeignCards | None:
    """Return the foreign cards of a folder that may be damaged. Tell ``on_failure`` if it cannot be read."""
    try:
        return find_foreign_cards(load_config(directory))
    except LedgerError:  # its advice, such as to join a ledger, would mislead during a restore
        on_failure(Sentence("this folder's log cannot be read, so it was not checked for a stolen root key"))
        return None


def _stored_cards(files: AgencyFiles) -> list[PlacedCard]:
    """Return the agency's cards on all branches that are not void, oldest first."""
    branches = files.history.logs.fork_choice(files.config.agency).live
    states = (branch.state_at(branch.head.size) for branch in branches)
    cards = {placed.hash: placed for state in states for placed in state.authority.cards}
    return sorted(cards.values(), key=lambda placed: placed.place)
