"""Lets release 0.6.0 upgrade the folders of the earlier releases, and keeps the files that it has changed.

This has written the folder ``through_0_6_0``. It needs the code and the fixtures of 0.6.0, so run it in a
checkout of that release::

    .venv/bin/python - TARGET < THIS_FILE

Each database is only opened, so that as much as possible stays in its old form. The registrar's outbox is not
even opened.
"""

from __future__ import annotations

import shutil
import sys
import tempfile
from pathlib import Path
from unittest import mock

from node.directory.stored_passphrase import read_stored_passphrase
from node.service.node import open_node
from pledger.workspace.store.folder import open_workspace
from tests.releases.people import AGENCIES, People
from tests.releases.release import RELEASES, UPGRADED, file_hashes


def main(target: Path) -> None:
    """Write a folder for each release before 0.6.0 into ``target``."""
    shutil.copytree(UPGRADED, target)  # the changes of the upgrades before
    for release in RELEASES[:-1]:
        with tempfile.TemporaryDirectory() as scratch, release.unpacked(Path(scratch, "copy")) as people:
            before = file_hashes(people.folder)
            _upgrade(people)
            for name, digest in file_hashes(people.folder).items():
                if digest != before.get(name) or "/data/" in name:
                    kept = target / str(release) / name
                    kept.parent.mkdir(parents=True, exist_ok=True)
                    shutil.copyfile(people.folder / name, kept)


def _upgrade(people: People) -> None:
    with mock.patch("socket.gethostname", return_value="release"):
        for name in AGENCIES:
            passphrase = read_stored_passphrase(people.folder / name) or ""
            open_node(people.agency(name).config(), passphrase, is_vouched=False).close()
    open_workspace(people.folder / "clerk").rosters()


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve())
