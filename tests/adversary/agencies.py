"""What a game can do to the honest agencies, and what it can ask them."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from typing import Protocol

from ledger.excerpt.form import Question
from ledger.forks.branches import BranchReader
from ledger.forks.final_head import VoterFacts
from ledger.forks.standing import Standing
from node.reconcile.repair import EraChanges
from tests.adversary.truth import Cosignatures, State
from tests.support.memory_ledger import Files

Cosigner = Callable[[bytes], Sequence[str]]
"""Returns the lines with which the liar cosigns a checkpoint of an honest log."""


class Agencies(Protocol):
    """The honest nodes. They hear from each other only when a method says so."""

    @property
    def running(self) -> Collection[str]:
        """The agencies that run an honest node. The liar's agency is among them after its repair."""

    def start(self, name: str) -> None:
        """Start the node of an agency that the newest roster has admitted."""

    def stop(self, name: str) -> None:
        """Switch a node off for good."""

    def announce(self) -> None:
        """Give every node the newest roster version."""

    def show(self, name: str, state: State, known: Cosignatures) -> None:
        """Serve a node the history of a state as the liar's log, with the certificates in ``known``."""

    def claim(self, name: str, state: State, note: bytes) -> None:
        """Serve a node a checkpoint without leaves, which the log key of ``state`` has signed."""

    def show_forged(self, name: str, state: State, forged: Files) -> None:
        """Serve a node the history of a state, with forged files for its last era."""

    def ask(self, name: str, state: State, known: Cosignatures) -> Sequence[str]:
        """Ask a witness to cosign a state, showing the lines in ``known``; return its lines, if any."""

    def exchange_own_logs(self) -> None:
        """Let the nodes fetch each other's logs, but nothing of the liar's log."""

    def gossip(self, liar: Cosigner, *, is_patient: bool = False) -> None:
        """Let the nodes exchange files, pin cards and cosign each other's logs, until nothing changes.

        With ``is_patient``, wait even for a node that has backed off for minutes.
        """

    def voter_facts(self, name: str, agency: str) -> VoterFacts[BranchReader]:
        """Return what the node ``name`` knows when its operator votes on the end of a log."""

    def repair(self, name: str, changes: EraChanges) -> None:
        """Fetch an agency's log back into an empty node, and open the era that the product plans there."""

    def dossier(self, name: str) -> Files:
        """Return the files that an auditor exports from a node."""

    def excerpt(self, name: str, question: Question) -> bytes:
        """Return a node's answer to a question about single entries."""

    def key_file(self, name: str) -> bytes:
        """Return the card entries that a node gives to staff."""

    def standing(self, name: str, agency: str) -> Standing[BranchReader]:
        """Return what counts in a log, in the opinion of the node ``name``."""
