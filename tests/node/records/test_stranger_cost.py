"""A stranger's request causes the same work however much the node holds. Work is counted, not timed."""

import base64
import gzip
import json
import os
from collections.abc import Callable

import pytest

from ledger.records.open_badge import place_of
from ledger.records.record import Record
from node.scheduler import finish
from pledger.protocol.signed_request import CHECK, check_of
from tests.support.agencies import mark
from tests.support.eras import Era
from tests.support.memory_ledger import HOUR
from tests.support.school import ANNA, OfficeStaff, Parent, School, slip_of
from tests.support.work import steps_of

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def _in_each_era(school: School, era: Era) -> None:
    era.begin(school)


def work_of(ask: Callable[[], object]) -> int:
    """Return the steps of a request, once the caches are filled."""
    ask()
    return steps_of(ask)


def test_an_unknown_key_is_not_compared_with_all_that_waits(
    school: School, office: OfficeStaff, parent: Parent
) -> None:
    """Slips wait for a colleague, and access records for the hourly entry."""
    stranger = Parent(school.agency, school.node, seed=bytes(16))
    before = work_of(lambda: stranger.ask("slip_state"))
    drawn = [os.urandom(16) for _ in range(35)]
    for seed in drawn:
        assert "waits" in office.clerk.ask("slip", **slip_of(seed), holder="guardian", scope="full")
        assert isinstance(office.clerk.read(ANNA[2].hash), Record)
    assert work_of(lambda: stranger.ask("slip_state")) < 1.05 * before
    assert stranger.ask("slip_state") == "node.unreadable"
    assert Parent(school.agency, school.node, seed=drawn[20]).ask("slip_state")["state"] == "waits"


def test_a_strangers_check_is_refused_before_its_records_are_parsed(school: School) -> None:
    stranger = school.person("stranger")

    def work(count: int) -> int:
        records = tuple(mark("anna", f"subject{number}", number=number) for number in range(count))
        request = stranger.sign(CHECK.request(check_of(records)))
        assert stranger.post(request).status == 403
        return steps_of(lambda: stranger.post(request))

    assert work(200) - work(100) < 100 * 100, "parsing a record takes some hundred steps"


def revoked_places(school: School) -> int:
    """Return how many awards the first status list calls revoked."""
    packed = json.loads(school.get("/award/status/1").body)["credentialSubject"]["encodedList"]
    bits = gzip.decompress(base64.urlsafe_b64decode(packed[1:] + "=="))
    return int.from_bytes(bits).bit_count() // 2  # an award has two bits


def test_the_status_list_is_not_made_for_each_reader(school: School) -> None:
    empty = work_of(lambda: school.get("/award/status/1"))
    database = school.node.stores.database
    with database.transaction():
        database.insert("open_list", number=0, loss=b"", used=3000)
        rows = [(place_of(number), os.urandom(32) if number % 3 else None) for number in range(3000)]
        database.write_many("INSERT INTO award (place, hour, record) VALUES (?, 0, ?)", rows)
    assert work_of(lambda: school.get("/award/status/1")) <= empty
    assert revoked_places(school) == 1000


def test_the_status_list_shows_each_change_at_once(school: School, parent: Parent) -> None:
    awards, second = school.node.records.requests.awards, mark("anna", "art", number=4)
    school.enter(second, number=4)
    for record in (ANNA[2], second):
        assert isinstance(parent.ask("award", record=record.hash, lang="en"), dict)
        assert revoked_places(school) == 0
    school.enter(mark("anna", number=5, supersedes=ANNA[2].hash, value="4"), number=5)
    for hour in range(24):
        finish(awards.revoke_outdated(HOUR + hour))
    assert revoked_places(school) == 1
    assert awards.status_list(0, HOUR + 1, "")["validFrom"] > awards.status_list(0, HOUR, "")["validFrom"]
