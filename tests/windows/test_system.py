"""Open files and child processes, as Windows treats them."""

from pathlib import Path

import pytest

from tests.windows.wine import Windows

pytestmark = [pytest.mark.slow, pytest.mark.windows]


def test_a_file_that_a_scanner_holds_is_replaced_and_deleted_a_moment_later(windows: Windows) -> None:
    """The scanner closes the file during the first pause."""
    script = """
import pathlib, time
from pledger.base import files, system

system.HELD_S = 60
path = pathlib.Path("scanned")
time.sleep = lambda _: print("waited") or scanner.close()
files.replace_file(path, b"old")
scanner = path.open()
files.replace_file(path, b"new")
print(path.read_text())
scanner = path.open()
files.remove_files(path)
print(path.exists())
"""
    assert windows.run("python", "-c", script)[0].split() == ["waited", "new", "waited", "False"]


def test_a_file_that_stays_open_is_not_written_over(windows: Windows, url: str, dossier: Path) -> None:
    script = """
import subprocess, sys

with open(sys.argv[-1]):
    sys.exit(subprocess.run(sys.argv[1:]).returncode)
"""
    before = dossier.stat().st_ino
    export = ("pledger", "export", "--from", url, "-o", dossier.relative_to(windows.profile))
    assert "is open in another program" in windows.run("python", "-c", script, *export, code=5)[1]
    assert [path.stat().st_ino for path in dossier.parent.iterdir()] == [before]


def test_a_child_that_reads_for_too_long_is_ended(windows: Windows) -> None:
    script = """
import sys
from pledger.errors import ListMalformed
from pledger.sheets import reader

reader.python_child = lambda *_: ([sys.executable, "-c", "import time; time.sleep(3600)"], None)
reader.TIME_S_MAX, reader._WAIT_FACTOR = 5, 1
try:
    reader.read_sheets(b"name;value", "list.csv")
except ListMalformed as error:
    print(error.problems[0].text)
"""
    assert "not be read within 5 seconds" in windows.run("python", "-c", script)[0]
