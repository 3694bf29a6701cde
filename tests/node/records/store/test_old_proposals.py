"""The upgrade from release 0.5.0 destroys the families' proposals, and tells the operator."""

from __future__ import annotations

import time
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest

from node.admin.server.doctor import examine_directory
from node.records.store import old_proposals
from node.records.store.datakeys import KeyAbsence
from node.records.store.sealed_table import SealedTable
from tests.support.agencies import Agency, Nodes, found_agencies, mark
from tests.support.going_back import DatabaseCopy
from tests.support.staff_requests import take

OLD_TABLES = {"proposal", "proposal_content", "proposal_total", "desk", "muted_slip"}
WAITING = 2


@pytest.fixture(params=["files", pytest.param("server", marks=pytest.mark.slow)])
def agency(request: pytest.FixtureRequest, tmp_path: Path) -> Agency:
    made = found_agencies(tmp_path)["district"]
    if request.param == "server":
        request.getfixturevalue("postgres").keep(made.directory)
    return made


@pytest.fixture
def data_keys(agency: Agency) -> list[int]:
    """Give the node the tables of 0.5.0, with rows of every sort; return the numbers of their data keys."""
    with closing(agency.node()) as node:
        take(node, agency, agency.grant(), agency.enrol("anna"))
        database = node.stores.database
        with database.transaction():
            database.write("DROP TABLE proposal_key")
            database.write("DELETE FROM store_version WHERE part = 'proposals'")
        database.migrate([replace(old_proposals.SCHEMA, steps=old_proposals.SCHEMA.steps[:1])])
        tables = {
            name: SealedTable(database, node.stores.data_keys, name)
            for name in OLD_TABLES - {"proposal_total"}
        }
        parts = (b"a photo", b"")
        with database.transaction():
            for number in range(WAITING):
                tables["proposal"].add(parts, id=bytes([number]), owner=b"", sent=0, checked=0)
                tables["proposal_content"].add(parts, id=bytes([number]), school=b"")
            tables["proposal"].add(parts, id=b"declined", owner=b"", sent=0, checked=0)
            database.insert("proposal", id=b"taken back", owner=b"", sent=0, checked=0)
            tables["desk"].add(parts, school=b"")
            tables["muted_slip"].add(parts, owner=b"", school=b"")
        return [number for table in tables.values() for number in table.data_keys("1 = 1")]


def test_the_upgrade_erases_every_data_key_also_in_an_older_copy(
    agency: Agency, data_keys: list[int]
) -> None:
    older_keys = DatabaseCopy(agency.config().keys_database)
    with closing(agency.node()) as node:
        assert set(map(node.stores.data_keys.key, data_keys)) == {KeyAbsence.ERASED}
        assert not OLD_TABLES & node.stores.database.tables().keys()
        assert node.stores.bodies.state(mark("anna").hash) == "held"
        old_proposals.tell_operator(node.stores.database)  # now only the erasure journal names the keys
    older_keys.put_back()
    with closing(agency.node()) as node:
        assert set(map(node.stores.data_keys.key, data_keys)) == {KeyAbsence.ERASED}


@pytest.mark.slow
@pytest.mark.parametrize("agency", ["files"], indirect=True)
@pytest.mark.usefixtures("data_keys")
def test_the_operator_is_told_the_number_once_and_of_the_old_setting_at_each_start(
    agency: Agency, nodes: Nodes
) -> None:
    agency.change_config("[peers]", "proposals_max = 10000\n[peers]")
    agency.node().close()  # a command without a log is the first to open the database
    for _ in range(2):
        node = nodes.start(agency)
        assert node.stop() == 0
    events = node.events()  # of both starts
    assert [event["count"] for event in events if event["event"] == "proposals.destroyed"] == [WAITING]
    first, second = (event["detail"] for event in events if event["event"] == "settings.outdated")
    assert first == second and "proposals_max has no effect" in first
    assert first in examine_directory(agency.directory, None, int(time.time())).warnings
