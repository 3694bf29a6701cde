"""Finds the problems that come with time: damaged files and rows, old backups, and forgotten old databases.

Like `node.service.health` it only reads, and works whether the node runs or not.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path

from ledger.errors import LedgerError, StoreError
from ledger.sentence import Sentence
from node.directory.config import Config
from node.directory.opening_file import OPENING_FILE
from node.service import folder, notes
from node.service.folder import NODE_KEY_FILE, WRAPPING_KEYS_FILE, Damage, Facts
from node.service.health import SECONDS_IN_DAY, HealthFinding, make_finding
from node.service.upgrade import KEY_SCHEMAS, SCHEMAS
from node.store.connect import open_read_only
from node.store.database import Damaged, Database
from node.store.datakeys import KeyStore
from node.store.records import read_scope_openings
from node.store.scrub import read_only_scrub
from node.store.wrapping_keys import WrappingKeys
from pledger.base.keyfile import read_key_file

BACKUP_AGE_MAX_S = 2 * SECONDS_IN_DAY
"""Age from which on the last backup is a finding. A machine may have been off for a night."""


def damage_findings(directory: Path, config: Config | None) -> list[HealthFinding]:
    """Return the damaged and the missing files of an agency's folder, each with its remedy.

    ``config`` is None if the settings cannot be read.
    """
    data, facts = directory / "data" if config is None else config.data, Facts()
    if config is not None:
        with contextlib.suppress(LedgerError), _open_databases(config) as databases:
            facts = folder.facts_of(*databases)
    backup = notes.read_note(data / notes.LAST_BACKUP_FILE, notes.BackupNote)
    copy = {}
    with contextlib.suppress(OSError):  # its disk may be gone
        copy = {} if backup is None else folder.files_in_copy(Path(backup.keys))
    return list(
        map(_finding_of, folder.find_damage(directory, folder.files_in(directory, data), copy, facts))
    )


def _finding_of(damage: Damage) -> HealthFinding:
    """Return the finding about a file, with the command that restores or deletes the file."""
    if damage.copy is not None:
        owner = damage.path.parents[damage.name.count("/")].stat()
        mend = (
            "install",
            "-D",
            "-m",
            "600",
            "-o",
            owner.st_uid,
            "-g",
            owner.st_gid,
            damage.copy,
            damage.path,
        )
        return make_finding("file", damage.error.args[0], *mend)
    command = ("rm", damage.path) if damage.sort.state == "spare" else ()
    return make_finding(damage.sort.state, damage.error.args[0], *command)


def sample_findings(config: Config, passphrase: str | None) -> list[HealthFinding]:
    """Check the first rows of each table now; with a ``passphrase`` also open the keys, and decrypt rows."""
    wrapping = None
    try:
        with _open_databases(config) as (log, keys), log.snapshot(), keys.snapshot():
            log.tables()  # the first query fixes a snapshot, and the keys must not be older than the log
            keys.tables()
            with contextlib.suppress(LedgerError):  # the checks of the key files report the problem
                wrapping = None if passphrase is None else _wrapping_keys(config, passphrase)
            read_only_scrub(log, keys, wrapping).check_sample()
    except Damaged as error:
        return [make_finding("damaged", error.args[0])]
    except StoreError:
        pass  # `node.service.health` reports a database that is missing or cannot be reached
    return []


def stored_scope_openings(config: Config, passphrase: str) -> list[bytes]:
    """Decrypt the openings of all grants that the node has; raise a `LedgerError` if its keys do not open."""
    wrapping = _wrapping_keys(config, passphrase)
    with _open_databases(config) as (log, keys):
        return read_scope_openings(log, KeyStore(keys, wrapping, os.urandom, is_read_only=True))


def _wrapping_keys(config: Config, passphrase: str) -> WrappingKeys:
    master = read_key_file(config.directory / NODE_KEY_FILE, passphrase)["master"]
    wrapping = WrappingKeys(config.directory / WRAPPING_KEYS_FILE, master, os.urandom)
    wrapping.load()
    return wrapping


@contextlib.contextmanager
def _open_databases(config: Config) -> Iterator[tuple[Database, Database]]:
    with (
        open_read_only(config.log_database, SCHEMAS) as log,
        open_read_only(config.keys_database, KEY_SCHEMAS) as keys,
    ):
        yield log, keys


def noted_findings(config: Config, now_s: int) -> Iterator[HealthFinding]:
    """Yield the damage that the scrubbing or a backup has found, and a backup that has failed or is old."""
    scrub = notes.read_note(config.data / notes.SCRUB_FILE, notes.ScrubNote)
    for damage in () if scrub is None else scrub.damage.values():
        yield make_finding("damaged", damage)
    failure = notes.read_note(config.data / notes.FAILED_BACKUP_FILE, notes.FailureNote)
    if failure is not None:
        detail = Sentence(
            "{age}. The last attempt failed: {problem}", backup_age(config, now_s), failure.problem
        )
        yield (
            make_finding("damaged", failure.problem) if failure.is_damage else make_finding("backup", detail)
        )
    elif now_s - (notes.last_backup_s(config.data) or _founded_s(config, now_s)) > BACKUP_AGE_MAX_S:
        yield make_finding("backup", backup_age(config, now_s))


def _founded_s(config: Config, now_s: int) -> int:
    """Return when the log's opening came into this folder, or ``now_s`` if it has not."""
    with contextlib.suppress(OSError):
        return int((config.directory / OPENING_FILE).stat().st_mtime)
    return now_s


def backup_age(config: Config, now_s: int) -> Sentence:
    """Return a sentence with the age of the last good backup."""
    made_s = notes.last_backup_s(config.data)
    if not made_s:
        return Sentence("no backup is known")
    days, hours = divmod(max(0, now_s - made_s) // 3600, 24)
    return Sentence("the last good backup was made {days} d {hours} h ago", days, hours)


def scrub_age(config: Config, now_s: int) -> Sentence:
    """Return a sentence that says since when the node has checked all its rows."""
    scrub = notes.read_note(config.data / notes.SCRUB_FILE, notes.ScrubNote)
    if scrub is None or not scrub.checked_s:
        return Sentence("the node has not yet checked all its stored data")
    days, hours = divmod(max(0, now_s - scrub.checked_s) // 3600, 24)
    return Sentence("the node has checked all its stored data within {days} d {hours} h", days, hours)


def left_over_findings(config: Config) -> list[HealthFinding]:
    """Return a finding with the old databases that a restore, or a move to a server, has left."""
    paths = folder.lost_folders(config.directory, config.data)
    if config.log_store:
        paths += sorted(config.data.glob("*.db*"))
    return [make_finding("left_over", ", ".join(map(str, paths)), "rm", "-r", *paths)] if paths else []
