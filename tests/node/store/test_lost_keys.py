"""An older ``keys.db`` beside a newer ``log.db``: what it lacks is named, and comes back."""

from __future__ import annotations

import contextlib
import shutil
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

from ledger.errors import StoreError
from ledger.records.record import Record
from node.agency_node import Node
from node.api import routes
from node.protocol.client import parse_names
from node.protocol.messages import Request
from node.protocol.submission import Submission
from node.store import datakeys, lost_keys
from node.store.sqlite import SqliteDatabase
from tests.support.agencies import Agency, found_agencies, mark, records_of
from tests.support.memory_ledger import HOUR
from tests.support.staff_requests import NOW_MS, Person, take

HOUR_MS = 3_600_000


@dataclass
class Session:
    """A node in this process, and a copy of its ``keys.db`` as it was before anybody was enrolled."""

    agency: Agency
    node: Node

    @property
    def keys(self) -> Path:
        return self.agency.log_path.with_name("keys.db")

    @property
    def copy(self) -> Path:
        return self.agency.directory / "older"

    def put_back(self) -> None:
        """Stop, put the older copy in place, start."""
        self.node.close()
        shutil.copy(self.copy, self.keys)
        self.node = self.agency.node()

    def listed(self) -> set[bytes]:
        """The entries for whose bodies the node asks."""
        answer = routes.answer(self.node, Request(method="GET", path="/v1/lacking"), HOUR)
        return set(parse_names(answer.body, 100))

    def lost_rows(self) -> list[int]:
        with contextlib.closing(SqliteDatabase(self.keys, [datakeys.SCHEMA])) as keys:
            return lost_keys.lost_rows(self.node._database, keys)


@pytest.fixture
def session(tmp_path: Path) -> Iterator[Session]:
    agency = found_agencies(tmp_path)["district"]
    node = agency.node()
    take(node, agency, agency.grant("clerk"))
    node.close()
    opened = Session(agency, agency.node())
    opened.node.close()
    shutil.copy(opened.keys, opened.copy)
    opened.node = agency.node()
    yield opened
    opened.node.close()


def id_of(submission: Submission) -> bytes:
    return submission.entry.header.entry_id


def test_what_is_lacking_is_asked_for_until_it_is_back(session: Session) -> None:
    """Each entry by its id, and no longer than it is lacking; then new records rest on it as before."""
    agency = session.agency
    boris, vera = agency.enrol("boris"), agency.enrol("vera")
    take(session.node, agency, boris, vera)
    assert session.listed() == set()
    session.put_back()
    assert session.listed() == {id_of(boris), id_of(vera)}
    take(session.node, agency, boris)
    assert session.listed() == {id_of(vera)}
    session.node.close()
    session.node = agency.node()
    assert session.listed() == {id_of(vera)}
    take(session.node, agency, vera, agency.entry([mark("vera", "phys")]))
    assert session.listed() == set()
    session.node.close()
    session.node = agency.node()
    assert session.lost_rows() == [], "looked for no more"


def test_an_erased_record_is_not_asked_for_and_does_not_come_back(session: Session) -> None:
    """Its key was destroyed after the copy was made, which has it: the rest of its entry comes alone."""
    agency = session.agency
    boris, vera = agency.enrol("boris"), agency.enrol("vera")
    take(session.node, agency, boris)
    session.node._keys_database.checkpoint()
    shutil.copy(session.keys, session.copy)
    session.node.close()
    session.node = agency.node()
    bodies = session.node.bodies
    take(session.node, agency, vera)
    gone = [records_in(boris)[2], records_in(vera)[2]]
    bodies.erase([one.hash for one in gone])
    session.put_back()
    bodies = session.node.bodies
    assert session.listed() == {id_of(vera)}
    assert vera.private is not None
    kept = replace(vera.private, records=records_in(vera)[:2])
    take(session.node, agency, replace(vera, private=kept))
    assert session.listed() == set()
    assert [bodies.state(one.hash) for one in records_in(vera)] == ["held", "held", "erased"]
    take(session.node, agency, vera, boris)
    assert [bodies.state(one.hash) for one in gone] == ["erased", "erased"]


def test_what_comes_back_after_its_last_day_is_destroyed_at_once(session: Session) -> None:
    """It did not open when its day was over, and its author still has it."""
    boris = session.agency.enrol("boris")
    take(session.node, session.agency, boris)
    assert session.node.enter_journal(NOW_MS) is None
    session.put_back()
    later = NOW_MS + 5 * 366 * 24 * HOUR_MS
    session.node.enter_journal(later)
    take(session.node, session.agency, boris, hour=later // HOUR_MS)
    assert session.node.bodies.state(records_in(boris)[2].hash) == "held"
    session.node.enter_journal(later + HOUR_MS)
    assert [session.node.bodies.state(one.hash) for one in records_in(boris)] == ["held", "held", "erased"]


def records_in(submission: Submission) -> list[Record]:
    assert submission.private is not None
    return list(submission.private.records)


def test_a_crash_between_the_two_databases_is_no_loss(
    session: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The keys are on disk, what they seal is not yet: nothing rests on them."""
    agency = session.agency

    def die(*_: object) -> None:
        raise StoreError("killed")

    with monkeypatch.context() as patch:
        patch.setattr(session.node.store, "put_checkpoint", die)
        [answer] = routes.answer_submissions(session.node, [agency.seal(agency.enrol("boris"))], HOUR)
        assert answer.status == 503
    assert session.lost_rows() == [] and session.listed() == set()


def test_a_reading_that_no_key_opens_does_not_hold_up_those_after_it(session: Session) -> None:
    """Who read before the copy was put back is known to nobody else; who reads afterwards enters the log."""
    agency = session.agency
    anna = records_of("anna")
    take(session.node, agency, agency.enrol("anna"))
    assert session.node.enter_journal(NOW_MS) is None
    session.node.close()
    shutil.copy(session.keys, session.copy)
    session.node = agency.node()
    assert isinstance(Person(agency, session.node).read(anna[2].hash), Record)
    entered = session.node.enter_journal(NOW_MS + HOUR_MS)
    assert entered is not None and entered.rows == 1
    assert isinstance(Person(agency, session.node).read(anna[2].hash), Record)
    session.put_back()
    assert session.listed() == set(), "nobody but the desk has them"
    assert isinstance(Person(agency, session.node).read(anna[2].hash), Record)
    entered = session.node.enter_journal(NOW_MS + 2 * HOUR_MS)
    assert entered is not None and (entered.rows, entered.kept_back) == (1, 1)
