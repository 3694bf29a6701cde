"""While a data loss pauses anything, the doctor says how much, and for whom it waits."""

import datetime
import json
import time
from pathlib import Path
from typing import Any

import pytest

from ledger.records.requests import slip_id
from ledger.records.slip import slip_key
from node.store.status_files import PAUSED_FILE
from pledger.workspace.tasks.families.slips import make_certificate
from tests.support.agencies import Nodes, wait_for
from tests.support.clerks import stopped_node
from tests.support.memory_ledger import key
from tests.support.operator_commands import ask, founded, say
from tests.support.pupil_changes import at_work
from tests.support.remedies import ending
from tests.support.served_district import ALENA, MARKS, District, catch_up, today

pytestmark = pytest.mark.slow


@pytest.fixture
def district(tmp_path: Path, nodes: Nodes) -> District:
    return District(founded(tmp_path)["district"], nodes)


def report(district: District) -> dict[str, Any]:
    return ask("node", "doctor", "--dir", district.agency.directory, code=None)


def counted(district: District, **expected: object) -> dict[str, Any]:
    def is_counted() -> bool:
        found = report(district)["paused"]["counted"]
        return found is not None and expected.items() <= found.items()

    wait_for(is_counted, f"the count {expected}")
    return dict(report(district)["paused"]["counted"])


def test_each_pause_is_counted_until_it_ends(district: District) -> None:
    mother, father, directory = district.mother, district.father, district.agency.directory
    until = today() + datetime.timedelta(days=300)
    mother.allow("subject_result", to="district", purpose="admission", until=until)
    ended, _ = mother.allow("subject_result", to="district", purpose="admission", until=until)
    mother.ask("withdraw", {"record": ended})
    with at_work(district.clerk) as session:
        make_certificate(session, session.known_pupil(ALENA), district.marks)
    father.ask("erase", MARKS)
    assert report(district)["paused"] is None
    district.restore(district.back_up())

    clerk_key = key("district clerk").public_key.hex()
    first = counted(district, links=1, shares=1, erasures=1, for_clerks=0, schools={"school-1": 3})
    assert (first["slips"], first["awaited_keys"]) == ({"school-1": 2}, [clerk_key])
    assert first["last_day"] >= until.isoformat()
    said = say("node", "doctor", "--dir", directory, code=3)
    assert "links: 1, shares: 1, erasures: 1. Waiting for families: 3, for clerks: 0" in said
    assert "pages are paused: school-1 (2)" in said and clerk_key[:16] in said
    assert "Ждут семей: 3" in say("node", "doctor", "--dir", directory, code=3, language="ru")
    public = json.dumps(district.node.status() | {"all_clear": None})  # that names keys of the public log
    assert not any(word in public for word in ("school-1", clerk_key, "erasures"))

    district.node.stop()
    said = say("node", "doctor", "--dir", directory, code=3)
    assert "links: 1, shares: 1, erasures: 1" in said and "Affected schools: school-1" in said
    district.serve()
    catch_up(district.clerk)
    counted(district, slips={}, awaited_keys=[], links=1)

    with ending("paused", district.agency) as remedy:
        remedy.quote("confirms or ends its links and shares")
        paused = mother.ask("see")["paused"]
        mother.ask("resume", {"loss": paused["loss"], "items": paused["items"]})
        counted(district, links=0, shares=0, erasures=1, last_day=None)
        remedy.quote("repeats or cancels its request to erase")
        father.ask("erase", MARKS)


def test_a_share_in_the_log_and_a_certificate_without_a_slip_are_counted(district: District) -> None:
    until = today() + datetime.timedelta(days=30)
    district.father.allow("subject_result", to="district", purpose="admission", until=until)
    with at_work(district.clerk) as session:
        make_certificate(session, session.known_pupil(ALENA), district.marks)
    district.enter(ALENA, "end_slip", slip=slip_id(slip_key(district.mother.seed).public_key), reason="court")
    with stopped_node(district.agency, district.nodes) as node:
        with node.stores.database.transaction():
            node.contents.make_entry_due()
        assert node.records.enter_journal(time.time_ns() // 10**6)
    district.serve()
    district.restore(district.back_up())
    counted(district, links=1, shares=1, for_clerks=1)


def test_a_missing_count_is_not_taken_for_no_pause(district: District) -> None:
    district.restore(district.back_up())
    counted(district, links=0)
    district.node.stop()
    (district.agency.directory / "data" / PAUSED_FILE).unlink()
    assert any("has not yet counted the links" in warning for warning in report(district)["warnings"])
    district.serve()
    counted(district, links=0)
