"""Fixtures for the tests of `node`."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.agencies import found_agencies
from tests.support.memory_folder import tmp_path
from tests.support.school import office, parent, school
from tests.support.shares import region
from tests.support.staff_requests import LocalAgency
from tests.support.virtual_network import Net, net_of

__all__ = ["office", "parent", "region", "school", "tmp_path"]


@pytest.fixture
def local(tmp_path: Path) -> Iterator[LocalAgency]:
    """Yield a single agency with a log that has just been opened."""
    agency = found_agencies(tmp_path)["district"]
    local = LocalAgency(agency, agency.node())
    yield local
    local.node.close()


@pytest.fixture
def net(tmp_path: Path) -> Iterator[Net]:
    """Yield three agencies on virtual time. No node is started yet."""
    with net_of(tmp_path, "centre", "district", "sport") as net:
        yield net
