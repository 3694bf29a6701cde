"""Runs the program of a release from the repository's history, which a shallow clone lacks."""

import json
import select
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests import clock
from tests.support.agencies import DEADLINE_S, PASSPHRASE, REPOSITORY
from tests.support.distribution import run
from tests.support.office_client import OfficeClient

COMMITS = {
    "0.1.0": "9aa0664d",
    "0.2.0": "4cb2811d",
    "0.3.0": "7b9edefd",
    "0.4.0": "e764fc9e",
    "0.5.0": "a9578e7d",
    "0.6.0": "5f60341a",
    "0.7.0": "9be6078f",
    "0.8.0": "def18cfa2",
}
PREVIOUS = list(COMMITS)[-1]


@dataclass(frozen=True)
class Program:
    """A version of pledger: the Python that runs it, and the folder that holds its packages."""

    executable: Path
    packages: Path

    @property
    def python(self) -> tuple[str, ...]:
        """The command for a Python that finds no other version by PYTHONPATH or the working directory."""
        return "env", f"--chdir={self.packages}", f"PYTHONPATH={clock.FOLDER}", str(self.executable)

    def check_imports(self) -> None:
        """Assert that all four packages come from this program's folder."""
        script = "import cli, ledger, node, pledger\nfor p in cli, ledger, node, pledger: print(*p.__path__)"
        paths = run(*self.python, "-c", script, cwd=REPOSITORY).splitlines()
        assert {Path(path).resolve().parent for path in paths} == {self.packages.resolve()}

    def command(self, *words: object) -> list[str]:
        """Return a command line that asks for JSON."""
        return [*self.python, "-m", "cli.main", *map(str, words), "--json"]

    def ask(self, *words: object, code: int = 0) -> dict[str, Any]:
        """Run a command, check its exit code, and return its JSON."""
        command = self.command(*words)
        done = subprocess.run(command, input="", capture_output=True, text=True, timeout=2 * DEADLINE_S)
        assert done.returncode == code, f"{command}\n{done.stdout}{done.stderr}"
        return dict(json.loads(done.stdout))

    @contextmanager
    def office(self, home: Path) -> Iterator[OfficeClient]:
        """Run and unlock the office of a workspace."""
        command = self.command("office", "--no-browser", "--home", home)
        with subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True
        ) as process:
            try:
                assert process.stderr and select.select([process.stderr], [], [], DEADLINE_S)[0]
                with OfficeClient(address=process.stderr.readline().split()[-1]) as office:
                    office.press("Open", passphrase=PASSPHRASE)
                    yield office
            finally:
                process.terminate()


NEW = Program(Path(sys.executable), REPOSITORY)


def archive_of(release: str, folder: Path) -> Path:
    """Write an archive with the source of a release in its folder ``release``; return its path."""
    archive, commit = folder / "release.tar.gz", COMMITS[release]
    command = ["git", "archive", "--prefix=release/", "-1", f"--output={archive}", commit]
    done = subprocess.run(command, cwd=REPOSITORY, capture_output=True, text=True)
    advice = f"This test needs commit {commit}. In a shallow clone: git fetch --unshallow"
    assert done.returncode == 0, f"{advice}\n{done.stderr}"
    return archive


def source_of(release: str, folder: Path) -> Path:
    """Unpack the source of a release in a folder; return its root."""
    subprocess.run(["tar", "-xf", archive_of(release, folder)], cwd=folder, check=True)
    return folder / "release"
