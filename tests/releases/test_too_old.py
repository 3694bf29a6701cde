"""What is older than release 0.6.0 is refused with advice, and stays as it is."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from ledger.errors import EarlyRelease
from node.service.upgrade import KEY_SCHEMAS, SCHEMAS, check_not_early
from node.store.connect import open_database, open_for_reader
from node.store.database import Schema
from tests.releases.people import People
from tests.releases.release import HERE, RELEASES, Release, file_hashes
from tests.support.agencies import found_agencies
from tests.support.office_client import OfficeClient

pytestmark = pytest.mark.slow

ADVICE = "with release 0.6.0 first"
NODE_BACKUP = "backups/district-2026-12-28-080013.backup"
WORKSPACE_BACKUP = "backups/oakfield-3277c94b-2026-12-28-080013.pledger-backup"


@pytest.fixture
def people(tmp_path: Path) -> Iterator[People]:
    """Yield the people of release 0.5.0, and assert afterwards that their files have not changed."""

    def files() -> dict[str, str]:
        hashes = file_hashes(tmp_path)
        return {
            name: digest for name, digest in hashes.items() if not name.endswith(("-wal", "-shm", ".lock"))
        }

    with Release(HERE / "0.5.0").unpacked(tmp_path / "copy", is_upgraded=False) as unpacked:
        before = files()
        yield unpacked
        assert files() == before


@pytest.mark.parametrize(
    ("line", "named", "code"),
    [
        ("node run --dir district", "log.db", 5),
        ("node doctor --dir district", "log.db", 3),
        ("node backup --dir district --to backups --keys backup-keys", "district/data/log.db", 5),
        ("node restore --moved --dir district --yes", "log.db", 5),
        ("node restore --dir district --root-key district/keys/root.key --yes", "log.db", 5),
        (f"node restore {NODE_BACKUP} --keys backup-keys --dir district --yes", NODE_BACKUP, 5),
        (f"node restore {NODE_BACKUP} --keys backup-keys --dir district --check", NODE_BACKUP, 5),
        ("repair --dir district --yes", "log.db", 5),
        ("staff list --dir district", "log.db", 5),
        ("join", "workspace.db", 5),
        ("status", "workspace.db", 3),
        ("pupils", "workspace.db", 5),
        ("outbox send", "workspace.db", 5),
        ("workspace backup backups", "workspace.db", 5),
        (f"workspace restore {WORKSPACE_BACKUP}", WORKSPACE_BACKUP, 5),
        (f"workspace restore {WORKSPACE_BACKUP} --home new", WORKSPACE_BACKUP, 5),
    ],
)
def test_a_command_names_the_file_and_the_way_out(people: People, line: str, named: str, code: int) -> None:
    said = " ".join(people.user.say(*line.split(), code=code).split())
    assert f"{named} is from a release" in said and ADVICE in said, said


def test_the_office_names_the_way_out(people: People) -> None:
    with OfficeClient(people.folder / "clerk") as office:
        text = office.press("Open", passphrase=people.passphrases[0])
        assert ADVICE in text and "Free some space" not in text, text


def schemas_of(release: Release, database: str, schemas: Sequence[Schema]) -> list[Schema]:
    """Return the schemas with only the steps that a release had."""
    pinned = release.facts["steps"]
    counts = [len(pinned.get(f"{database} in SQLite: {schema.part}", ())) for schema in schemas]
    pairs = zip(schemas, counts, strict=True)
    return [replace(schema, steps=schema.steps[:count], version_min=1) for schema, count in pairs if count]


@pytest.mark.parametrize("store", ["SQLite", "PostgreSQL"])
@pytest.mark.parametrize("release", [release for release in RELEASES if release.is_early], ids=str)
def test_the_tables_of_each_early_release_are_refused(
    release: Release, store: str, tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    agency = found_agencies(tmp_path)["district"]
    if store == "PostgreSQL":
        request.getfixturevalue("postgres").keep(agency.directory)
    config = agency.config()
    config.data.mkdir(exist_ok=True)
    old = {
        config.log_database: schemas_of(release, "log", SCHEMAS),
        config.keys_database: schemas_of(release, "keys", KEY_SCHEMAS),
    }
    for place, schemas in old.items():
        open_database(place, schemas).close()
    with pytest.raises(EarlyRelease):
        agency.node()
    with pytest.raises(EarlyRelease):
        check_not_early(config)
    if store == "PostgreSQL":
        with pytest.raises(EarlyRelease):
            open_for_reader(config.log_store, SCHEMAS)
    for place, schemas in old.items():
        with open_database(place, ()) as database:
            assert not database.outdated(schemas)
