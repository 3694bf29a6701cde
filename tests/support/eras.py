"""Runs a test of costs twice: in a log's first era and, among the long tests, after a repair."""

import os
from contextlib import closing
from dataclasses import dataclass

import pytest

from node.directory.opening_file import save_era_opening
from node.reconcile import new_era
from node.service.file_inventory import NODE_KEY_FILE
from pledger.base.keyfile import read_key_file, write_key_file
from tests.support.agencies import PASSPHRASE, Agency, Nodes
from tests.support.forked_logs import reopened
from tests.support.memory_ledger import Log, key, seed
from tests.support.rest import at_rest
from tests.support.staff_requests import LocalAgency


@dataclass(frozen=True)
class Era:
    """The era in which a test measures."""

    number: int
    reason_code: str = "key_lost"

    def begin(self, local: LocalAgency) -> None:
        """Bring a log from the era before into this one. All that the log has so far is kept."""
        if self.number == 1:
            return
        agency = local.agency
        node = local.node
        path = agency.directory / NODE_KEY_FILE
        name = f"log.{self.number}"
        secrets = {**read_key_file(path, PASSPHRASE), name: seed(f"{agency.name} {name}")}
        path.unlink()
        write_key_file(path, agency.name, secrets, PASSPHRASE, os.urandom)
        node.own.keyring.add(secrets)
        changes = new_era.EraChanges(
            log_key=key(f"{agency.name} {name}").public_key, reason_code=self.reason_code
        )
        state = node.own.sequencer.state
        planned = new_era.plan(node.witnessing.cosignature_history, state.origin, state.hour, changes)
        opening = new_era.sign_draft(new_era.format_draft(planned), key(f"{agency.name} root"))
        save_era_opening(agency.directory, opening)
        assert node.eras.look_for_opening() and node.eras.open_waiting_era()
        assert node.own.origin.era == self.number

    def begin_stopped(self, agency: Agency) -> None:
        """Do what `begin` does, for an agency whose node is not running."""
        with closing(agency.node()) as node:
            self.begin(LocalAgency(agency, node))

    def begin_served(self, agency: Agency, nodes: Nodes) -> None:
        """Do what `begin` does, for the agency that ``nodes`` has served last."""
        if self.number > 1:
            nodes.served[-1].stop()
            self.begin_stopped(agency)
            at_rest([nodes.serve(agency)])

    def continuing(self, log: Log) -> Log:
        """Return this era of a log in memory."""
        return log if self.number == 1 else reopened([log], hour=log.state.hour, reason_code=self.reason_code)


@pytest.fixture(
    params=[1, pytest.param(2, marks=[pytest.mark.slow, pytest.mark.long])],
    ids="era{}".format,
    scope="module",
)
def era(request: pytest.FixtureRequest) -> Era:
    return Era(request.param)
