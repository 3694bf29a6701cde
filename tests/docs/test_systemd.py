"""Tests ``docs/systemd``: systemd reads the units, sandboxes the services, and the commands are ours."""

from __future__ import annotations

import re
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.support.agencies import REPOSITORY
from tests.support.operator_commands import say

UNITS = REPOSITORY / "docs" / "systemd"
SERVICES = sorted(UNITS.glob("*.service"))
EXPOSURE_MAX = 15
"""Of 100, as ``systemd-analyze security`` counts; a service without a sandbox has 96."""


@pytest.fixture
def units(tmp_path: Path) -> Path:
    """Return the units of one agency, with a program that is there."""
    for path in UNITS.iterdir():
        text = path.read_text().replace("/opt/pledger/bin/pledger", "/bin/true")
        (tmp_path / path.name.replace("@", "@district")).write_text(text)
    return tmp_path


def test_systemd_reads_the_units_and_shuts_the_services_in(units: Path) -> None:
    if shutil.which("systemd-analyze") is None:
        pytest.skip("no systemd-analyze on PATH (Debian: apt install systemd)")
    read = subprocess.run(
        ["systemd-analyze", "verify", "--man=no", *map(str, sorted(units.iterdir()))], capture_output=True
    )
    assert (read.returncode, read.stderr) == (0, b"")
    for path in SERVICES:
        words = ["security", "--offline=yes", f"--threshold={EXPOSURE_MAX}"]
        judged = subprocess.run(
            ["systemd-analyze", *words, str(units / path.name.replace("@", "@district"))], capture_output=True
        )
        assert judged.returncode == 0, judged.stdout.decode()[-200:] + judged.stderr.decode()


@pytest.mark.parametrize("path", SERVICES, ids=lambda path: path.stem)
def test_the_commands_of_the_units_are_ours(path: Path, tmp_path: Path) -> None:
    """The command gets past its options, and fails only because the agency is missing."""
    [typed] = re.findall(r"^ExecStart=/opt/pledger/bin/pledger (.*)$", path.read_text(), re.MULTILINE)
    words = [re.sub(r"^(%S)?/", f"{tmp_path}/", word) for word in typed.split()]
    assert "pledger init" in say(*words, code=2)
