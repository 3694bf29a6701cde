"""An upgrade of a real node changes both databases or neither, in files and on a server."""

import contextlib
import queue
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from ledger.errors import LedgerError
from node.service import upgrade
from node.store.database import Schema
from tests.support.agencies import DEADLINE_S, Agency, found_agencies, mark
from tests.support.staff_requests import take

pytestmark = pytest.mark.slow


@pytest.fixture(params=["files", "server"])
def agency(request: pytest.FixtureRequest, tmp_path: Path) -> Agency:
    made = found_agencies(tmp_path)["district"]
    if request.param == "server":
        request.getfixturevalue("postgres").keep(made.directory)
    with contextlib.closing(made.node()) as node:
        take(node, made, made.grant(), made.enrol("anna"))
    return made


def with_step(schemas: tuple[Schema, ...], *statements: str) -> tuple[Schema, ...]:
    return (replace(schemas[0], steps=(*schemas[0].steps, statements)), *schemas[1:])


@contextlib.contextmanager
def newer_version(*key_statements: str) -> Iterator[None]:
    """Let the block run a version that has a further step for each database."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(
            upgrade, "SCHEMAS", with_step(upgrade.SCHEMAS, "CREATE TABLE new (id INTEGER PRIMARY KEY)")
        )
        step = ("ALTER TABLE data_keys ADD COLUMN note TEXT", *key_statements)
        patch.setattr(upgrade, "KEY_SCHEMAS", with_step(upgrade.KEY_SCHEMAS, *step))
        yield


def has_its_records(agency: Agency) -> bool:
    with contextlib.closing(agency.node()) as node:
        return node.stores.bodies.state(mark("anna").hash) == "held" and node.own.waiting is None


def test_an_upgrade_that_refuses_anything_changes_nothing(agency: Agency) -> None:
    """After each refusal the older version starts. At last the upgrade succeeds."""
    for name in ("keys/data.key", "keys/erased.txt", "data/log.signed", "era.entry"):
        path = agency.directory / name
        old = path.read_bytes() if path.exists() else None
        path.write_bytes(b"in a format that the newer version does not know\n")
        with newer_version(), pytest.raises(LedgerError, match=path.name):
            agency.node()
        path.unlink()
        if old is not None:
            path.write_bytes(old)
        assert has_its_records(agency)
    for statement in ("UPDATE nowhere SET id = 1", "UPDATE data_keys SET row_number = row_number + 1"):
        with newer_version(statement), pytest.raises(LedgerError):
            agency.node()
        assert has_its_records(agency)
    with newer_version():
        assert has_its_records(agency)
    with pytest.raises(LedgerError, match="upgrade this program"):
        agency.node()


def test_a_database_with_a_store_of_a_later_version_is_refused(agency: Agency) -> None:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(upgrade, "KEY_SCHEMAS", (*upgrade.KEY_SCHEMAS, Schema(part="new", steps=((),))))
        assert has_its_records(agency)
    with newer_version(), pytest.raises(LedgerError, match=r"\(new\): upgrade this program"):
        agency.node()


def test_a_long_upgrade_reports_its_progress(agency: Agency, monkeypatch: pytest.MonkeyPatch) -> None:
    events = queue.Queue[tuple[str, dict[str, object]]]()

    def check_slowly(*_: object) -> None:
        while (event := events.get(timeout=DEADLINE_S))[1]["done"] != ["tables"]:
            assert event[0] == "store.upgrading"

    monkeypatch.setattr(upgrade, "REPORT_S", 0.01)
    monkeypatch.setattr(upgrade.jsonlog, "event", lambda name, **fields: events.put((name, fields)))
    monkeypatch.setattr(upgrade, "_check_everything", check_slowly)
    with newer_version():
        assert has_its_records(agency)
