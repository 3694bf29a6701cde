"""Runs a test of costs twice: in a log's first era, and after a repair."""

from __future__ import annotations

import os
from dataclasses import dataclass

import pytest

from node.directory.opening_file import save_era_opening
from node.reconcile import repair
from node.service.folder import NODE_KEY_FILE
from pledger.base.keyfile import read_key_file, write_key_file
from tests.support.agencies import PASSPHRASE
from tests.support.memory_ledger import key, seed
from tests.support.staff_requests import LocalAgency


@dataclass(frozen=True)
class Era:
    """The era in which a test measures."""

    number: int

    def begin(self, local: LocalAgency) -> None:
        """Bring a log of the first era into this era. All that the log has so far is kept."""
        if self.number == 1:
            return
        agency = local.agency
        node = local.node
        path = agency.directory / NODE_KEY_FILE
        secrets = {**read_key_file(path, PASSPHRASE), "log.2": seed("log.2")}
        path.unlink()
        write_key_file(path, agency.name, secrets, PASSPHRASE, os.urandom)
        node.own.keyring.add(secrets)
        changes = repair.EraChanges(log_key=key("log.2").public_key, reason_code="key_lost")
        state = node.own.sequencer.state
        planned = repair.plan(node.witnessing.cosignature_history, state.origin, state.hour, changes)
        opening = repair.sign_draft(repair.format_draft(planned), key(f"{agency.name} root"))
        save_era_opening(agency.directory, opening)
        assert node.eras.look_for_opening() and node.eras.open_waiting_era()
        assert node.own.origin.era == self.number


@pytest.fixture(params=[1, 2], ids="era{}".format, scope="module")
def era(request: pytest.FixtureRequest) -> Era:
    return Era(request.param)
