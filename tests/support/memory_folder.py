"""Replaces pytest's ``tmp_path`` by a folder in memory. ``tests/system`` keeps the real disk."""

import os
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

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
