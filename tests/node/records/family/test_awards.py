"""Awards for wallets: a node signs only the family's own records, and only of open kinds."""

from __future__ import annotations

import base64
import gzip
import json
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from ledger.records import open_badge
from node.records.family.awards import Awards
from node.scheduler import finish
from tests.support.agencies import mark
from tests.support.memory_ledger import HOUR, record
from tests.support.school import ANNA, BORIS, CERTIFICATE, Parent, School, new_school, opened
from tests.support.staff_requests import HOUR_MS, NOW_MS

pytestmark = pytest.mark.slow


def place_of(parent: Parent, name: bytes) -> str:
    """Return the place of an award in the public list."""
    answer = parent.ask("award", record=name, lang="ru")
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


def valid_bits(school: School, **headers: str) -> int:
    """Return how many bits of the first status list say "valid". An award has two."""
    response = school.get("/award/status/1", **headers)
    assert response.headers["Cache-Control"] == "no-store"
    packed = json.loads(response.body)["credentialSubject"]["encodedList"]
    return (
        open_badge.LIST_SIZE
        - int.from_bytes(gzip.decompress(base64.urlsafe_b64decode(packed[1:] + "=="))).bit_count()
    )


@pytest.mark.parametrize(
    "change",
    [{"reason_code": "decision_changed"}, CERTIFICATE | {"result": "Silver"}],
    ids=["withdrawn", "corrected"],
)
def test_an_award_is_revoked_with_its_ending(school: School, parent: Parent, change: dict[str, Any]) -> None:
    """No hourly work runs, and the lists of the present and a former address are in the cache."""
    school.move_to("https://old.example")
    school.move_to("https://new.example")
    paper = record("certificate", number=80, **CERTIFICATE, date="2026-09-02")
    school.enter(paper, number=4)
    for name in (paper.hash, ANNA[2].hash):
        assert "file" in parent.ask("award", record=name, lang="en")
    assert (valid_bits(school), valid_bits(school, Host="old.example")) == (4, 4)
    fields = change if "reason_code" in change else change | {"date": "2026-09-02"}
    school.enter(record("certificate", number=81, supersedes=paper.hash, **fields), number=5)
    assert (valid_bits(school), valid_bits(school, Host="old.example")) == (2, 2)
    school.restart()
    assert valid_bits(school) == 2


@pytest.mark.parametrize(("roster_format", "bits"), [(3, 2), (4, 0)])
def test_the_list_shows_when_a_mark_was_corrected_only_if_the_log_does(
    tmp_path: Path, roster_format: int, bits: int
) -> None:
    school = new_school(tmp_path, roster_format)
    place_of(opened(school.print_slip("anna")), ANNA[2].hash)
    school.enter(mark("anna", number=5, supersedes=ANNA[2].hash, value="4"), number=5)
    school.restart()
    with closing(school.node):
        assert valid_bits(school) == bits


@pytest.mark.parametrize(
    ("host", "named"),
    [
        ("old.example", "old.example"),
        ("OLD.example:443", "old.example"),
        ("new.example", "new.example"),
        ("old.example:8443", "new.example"),
        ("evil.example", "new.example"),
        ("", "new.example"),
    ],
)
def test_only_the_agencys_own_addresses_name_the_issuer(school: School, host: str, named: str) -> None:
    """A stranger's ``Host`` gets into no signed list."""
    school.move_to("https://old.example")
    school.move_to("https://new.example")
    keys = json.loads(school.get("/.well-known/did.json", Host=host).body)
    listed = json.loads(school.get("/award/status/1", Host=host).body)
    assert keys["id"] == listed["issuer"] == f"did:web:{named}"
    assert listed["id"] == f"https://{named}/award/status/1"
    assert listed["proof"][0]["verificationMethod"] in keys["assertionMethod"]


def test_a_status_list_reads_the_same_from_both_ends_of_a_byte() -> None:
    """No two awards share a bit, however a wallet counts."""
    places = [open_badge.place_of(number) for number in range(open_badge.LIST_PLACES)]
    assert len({*places, *(place ^ 7 for place in places)}) == open_badge.LIST_SIZE
    valid = places[::3]
    packed = open_badge.status_list("", "", valid, ("", ""))["credentialSubject"]["encodedList"]
    bits = gzip.decompress(base64.urlsafe_b64decode(packed[1:] + "=="))
    assert [place for place in places if not bits[place // 8] & 0x80 >> place % 8] == valid
    assert [place for place in places if not bits[place // 8] & 0x01 << place % 8] == valid
