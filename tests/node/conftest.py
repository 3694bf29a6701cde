"""Fixtures for the tests of `node`."""

import os
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.agencies import found_agencies
from tests.support.school import office, parent, school
from tests.support.staff_requests import LocalAgency
from tests.support.virtual_network import Net, net_of

__all__ = ["office", "parent", "school"]

MEMORY = Path("/dev/shm")
FREE_BYTES_MIN = 2**30
"""A container often has only 64 MB there."""


@pytest.fixture
def tmp_path(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """Yield an empty folder, in memory if there is room. On a disk, nodes wait for fsync most of the time."""
    if os.access(MEMORY, os.W_OK) and shutil.disk_usage(MEMORY).free >= FREE_BYTES_MIN:
        with tempfile.TemporaryDirectory(prefix="pledger-test-", dir=MEMORY) as folder:
            yield Path(folder)
    else:
        yield tmp_path_factory.mktemp("test")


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
