"""A flipped bit in an open column hides no record and no request of a family: the damage is found."""

from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

import pytest

from ledger.origin import Place
from node.records.store.checksums import COVERED
from node.records.store.losses import Loss
from node.records.store.scrub import Scrub
from node.scheduler import finish
from node.store.database import Damaged
from tests.support.agencies import found_agencies
from tests.support.links import show
from tests.support.school import ANNA, MARKS, OfficeStaff, Parent, School
from tests.support.staff_requests import MS_PER_DAY, NOW_MS, take

pytestmark = pytest.mark.slow

TODAY = NOW_MS // MS_PER_DAY
OF_REQUESTS = ("access_journal", "erasure_asked", "unconfirmed")


@pytest.fixture(params=["sqlite", "postgres"])
def school(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[School]:
    agency = found_agencies(tmp_path)["district"]
    if request.param == "postgres":
        request.getfixturevalue("postgres").keep(agency.directory)
    made = School(agency, agency.node())
    take(made.node, agency, agency.grant("clerk"), agency.enrol("anna"))
    made.node.records.enter_journal(NOW_MS)
    yield made
    made.node.close()


@pytest.fixture
def waiting(school: School, office: OfficeStaff, parent: Parent) -> School:
    """Return the school with a request to erase that waits for the log, and a form for a colleague."""
    assert isinstance(parent.ask("erase", **MARKS), dict)
    assert "waits" in office.clerk.form({"action": "erase", "arguments": MARKS})
    return school


def scrub(school: School) -> None:
    stores = school.node.stores
    Scrub(stores.database, stores.keys_database, stores.data_keys).check_all()


def flip(school: School, table: str, column: str, bit: int = 0) -> Callable[[], None] | None:
    """Flip a bit in a column's largest value; return a function that undoes it, or None without a value."""
    database = school.node.stores.database
    values = database.column(f"SELECT {column} FROM {table} WHERE {column} IS NOT NULL")
    if not values:
        return None
    sound = max(values)
    damaged = sound[:-1] + bytes([sound[-1] ^ 1 << bit % 8]) if isinstance(sound, bytes) else sound ^ 1 << bit

    def change(old: object, new: object) -> None:
        with database.transaction():
            database.write(f"UPDATE {table} SET {column} = ? WHERE {column} = ?", (new, old))

    change(sound, damaged)
    return partial(change, damaged, sound)


def check_each_flip_is_found(school: School) -> None:
    for table in OF_REQUESTS:
        for column in COVERED[table]:
            scrub(school)
            if undo := flip(school, table, column, bit=20):
                with pytest.raises(Damaged, match=table):
                    scrub(school)
                undo()
            else:
                assert column in ("pupil", "about", "new_key")


def test_the_scrub_finds_a_flipped_bit_in_a_waiting_request(waiting: School) -> None:
    waiting.node.stores.journal.postpone_erasures(TODAY + 30)
    check_each_flip_is_found(waiting)


def test_the_rows_of_the_release_before_get_their_checksums_and_still_act(
    waiting: School, office: OfficeStaff
) -> None:
    database = waiting.node.stores.database
    with database.transaction():
        for name in database.trigger_names():
            if "outage" in name:
                database.drop_trigger(name)
        for table in (*OF_REQUESTS, "erasure_reason"):
            database.write(f"ALTER TABLE {table} DROP COLUMN checksum")
        database.write("DROP TABLE outage")
        database.write("UPDATE store_version SET version = 5 WHERE part = 'journal'")
    scrub(waiting)
    waiting.restart()
    check_each_flip_is_found(waiting)
    office.later(hours=2)
    office.later(days=7)
    assert waiting.node.stores.bodies.state(ANNA[2].hash) == "erased"


@pytest.mark.parametrize("table", OF_REQUESTS)
def test_the_scrub_finds_that_a_row_is_gone_which_the_disk_has_lost(waiting: School, table: str) -> None:
    database = waiting.node.stores.database
    scrub(waiting)
    with database.transaction():
        counted = database.value("SELECT counted FROM row_count WHERE name = ?", (table,))
        assert database.write(f"DELETE FROM {table}") == counted > 0
        database.upsert("row_count", name=table, counted=counted)  # a disk fires no trigger
    waiting.restart()
    with pytest.raises(Damaged, match=f"{table} lacks a row"):
        scrub(waiting)


def test_a_damaged_day_does_not_open_a_disabled_link(school: School, parent: Parent) -> None:
    link = show(school, parent)
    assert parent.ask("end_link", key=parent.see()["links"][0]["key"]) == {}
    with school.node.stores.database.transaction():
        school.node.stores.database.write("UPDATE link SET until = ?", (TODAY + 9,))
    assert link.open()["ended"]
    with pytest.raises(Damaged, match="link"):
        scrub(school)


def test_a_change_of_a_damaged_row_does_not_make_it_look_sound(waiting: School) -> None:
    flip(waiting, "erasure_asked", "act")
    waiting.node.stores.journal.postpone_erasures(TODAY + 30)
    with pytest.raises(Damaged, match="erasure_asked"):
        scrub(waiting)


@pytest.mark.parametrize(("column", "bit"), [("is_settled", 0), ("is_settled", 1), ("data_key", 30)])
def test_a_node_does_not_answer_as_if_a_damaged_request_had_not_been_made(
    waiting: School, parent: Parent, column: str, bit: int
) -> None:
    flip(waiting, "access_journal", column, bit)
    waiting.restart()
    assert parent.ask("see") == "node.damaged"


def test_a_request_that_only_looks_logged_is_not_destroyed(waiting: School) -> None:
    stores = waiting.node.stores
    before = stores.database.column("SELECT data_key FROM access_journal")
    flip(waiting, "access_journal", "is_settled")
    with pytest.raises(Damaged):
        finish(stores.journal.clear())
    assert all(isinstance(stores.data_keys.key(number), bytes) for number in before)


@pytest.mark.parametrize(("table", "column"), [("record", "data_key"), ("body_entry", "entry_id")])
def test_after_a_loss_a_flipped_bit_does_not_pass_for_a_lost_record(
    school: School, table: str, column: str
) -> None:
    end = Place(1, school.node.own.sequencer.state.size)
    school.node.stores.losses.note(Loss(id=bytes(32), reason="keys", day=1, since=0, place=end))
    scrub(school)
    flip(school, table, column, bit=30)
    with pytest.raises(Damaged):
        scrub(school)
