"""Awards for wallets: a node signs only the family's own records, and only of open kinds."""

from __future__ import annotations

import base64
import gzip
import json

import pytest

from ledger.records import credential
from node.records.family.awards import Awards
from node.turns import finish
from tests.support.agencies import mark
from tests.support.memory_ledger import HOUR
from tests.support.school import ANNA, BORIS, Parent, School, opened
from tests.support.staff_requests import HOUR_MS, NOW_MS

pytestmark = pytest.mark.slow


def place_of(parent: Parent, record: bytes) -> str:
    """Return the place of an award in the public list."""
    answer = parent.ask("award", record=record, lang="ru")
    assert isinstance(answer, dict), answer
    award = json.loads(answer["file"])
    assert award["name"].startswith("math: ") and "school-1" not in json.dumps(award["credentialSubject"])
    return str(award["credentialStatus"]["statusListIndex"])


def test_nobody_has_an_award_signed_that_is_not_the_familys_to_show(school: School, parent: Parent) -> None:
    """Foreign records, closed kinds, disputed marks and slips that only see are all refused."""
    for wrong in (BORIS[2].hash, ANNA[1].hash, bytes(32)):
        assert parent.ask("award", record=wrong, lang="en") == "node.unreadable"
    child = opened(school.print_slip("anna", "child", by_two=True, scope="see_only"))
    assert child.ask("award", record=ANNA[2].hash, lang="en") == "node.unreadable"
    assert isinstance(parent.ask("dispute", record=ANNA[2].hash, reason="wrong_fact"), dict)
    assert parent.ask("award", record=ANNA[2].hash, lang="en") == "node.unreadable"


def test_an_award_has_one_place_until_its_record_ends(school: School, parent: Parent) -> None:
    place = place_of(parent, ANNA[2].hash)
    assert place_of(parent, ANNA[2].hash) == place
    corrected = mark("anna", number=5, supersedes=ANNA[2].hash, value="4")
    school.enter(corrected, number=5)
    awards: Awards = school.node.records.requests.awards
    database = school.node.records.requests.access.database
    for hour in range(24):
        finish(awards.revoke_outdated(HOUR + hour))
    assert database.rows("SELECT place, record FROM award") == [(int(place), None)]
    assert place_of(parent, corrected.hash) != place
    school.node.records.enter_journal(NOW_MS + HOUR_MS)


def test_an_award_is_revoked_even_if_the_node_is_off_at_its_hour(school: School, parent: Parent) -> None:
    place = place_of(parent, ANNA[2].hash)
    awards, database = school.node.records.requests.awards, school.node.records.requests.access.database
    [(own_hour,)] = database.rows("SELECT hour FROM award")
    evening = HOUR - HOUR % 24 + own_hour - 1
    finish(awards.revoke_outdated(evening))
    school.enter(mark("anna", number=5, supersedes=ANNA[2].hash, value="4"), number=5)
    finish(awards.revoke_outdated(evening + 12))
    assert database.rows("SELECT place, record FROM award") == [(int(place), None)]


def test_a_status_list_reads_the_same_from_both_ends_of_a_byte() -> None:
    """No two awards share a bit, however a wallet counts."""
    places = [credential.place_of(number) for number in range(credential.LIST_PLACES)]
    assert len({*places, *(place ^ 7 for place in places)}) == credential.LIST_SIZE
    valid = places[::3]
    packed = credential.status_list("", "", valid, ("", ""))["credentialSubject"]["encodedList"]
    bits = gzip.decompress(base64.urlsafe_b64decode(packed[1:] + "=="))
    assert [place for place in places if not bits[place // 8] & 0x80 >> place % 8] == valid
    assert [place for place in places if not bits[place // 8] & 0x01 << place % 8] == valid
