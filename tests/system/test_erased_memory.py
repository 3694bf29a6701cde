"""After an erasure, no object of a running node, office or program has the record's text."""

from contextlib import closing
from pathlib import Path

import pytest

from node.scheduler import finish
from tests.support.agencies import Nodes, found_agencies, mark
from tests.support.clerks import Clerk, awards, enrolled_at, live_records
from tests.support.live_objects import holders_of
from tests.support.office_client import _read_page, unlocked_office
from tests.support.office_pages import fill_in, open_pupil, say_what_is_wrong
from tests.support.programs import program_of
from tests.support.pupil_changes import at_work
from tests.support.region import Region, answered

pytestmark = pytest.mark.slow


@pytest.mark.long
def test_a_node_forgets_text_and_data_key(tmp_path: Path) -> None:
    agency = found_agencies(tmp_path)["district"]
    region = Region(agency, agency.node())
    canary = b"Node", b"canary"
    with closing(region.node):
        region.add_schools(1)
        [family] = region.enrol(1)
        family.marks.append(mark(family.name, b"".join(canary).decode()))
        sealed = agency.seal(region.entry(1, family.marks[-1]))
        assert region.post(sealed)[0].is_success
        stores = region.node.stores
        key = stores.data_keys.key(stores.database.value("SELECT data_key FROM record ORDER BY place DESC"))
        key = key[:16], key[16:]
        parent = region.open_slip(family)
        answered(parent.ask("see", proofs=1))
        answered(parent.ask("award", record=family.marks[-1].hash, lang="en"))
        answered(region.staff(1).ask("portfolio", pseudonym=family.pseudonym))
        assert holders_of(*key)
        region.erase_a_mark(family)
        assert holders_of(*canary) == holders_of(*key) == []

        assert region.post(sealed)[0].is_success  # the school sends the entry again
        finish(region.node.records.tidy_up(region.now_ms))
        assert holders_of(*canary) == []


def test_a_node_forgets_the_records_of_a_request_that_failed(tmp_path: Path) -> None:
    """The error's traceback leads to the whole portfolio."""
    agency = found_agencies(tmp_path)["district"]
    region = Region(agency, agency.node())
    canary = b"Fault", b"canary"
    with closing(region.node):
        region.add_schools(1)
        [family] = region.enrol(1)
        family.marks.append(mark(family.name, b"".join(canary).decode()))
        region.take(region.entry(1, family.marks[-1]))
        region.open_slip(family).see()
        with region.node.stores.database.transaction():
            region.node.stores.database.write("UPDATE visits SET sealed = ?", (bytes(100),))
        assert family.parent.ask("see") == "node.damaged"
        region.node.records.requests.portfolios.erase([family.marks.pop().hash])
        assert holders_of(*canary) == []


def test_a_node_forgets_the_pseudonym_of_an_expired_portfolio(tmp_path: Path) -> None:
    agency = found_agencies(tmp_path)["district"]
    region = Region(agency, agency.node(), _pupils=iter([7_654_321]))
    with closing(region.node):
        region.add_schools(1)
        [family] = region.enrol(1, marks=0)
        region.open_slip(family).see()
        answered(region.staff(1).ask("portfolio", pseudonym=family.pseudonym))
        region.next_hour()
        answered(region.parent(family).ask("see", proofs=1))
        parts = region.node.records.requests
        tag = parts.stores.data_keys.pseudonym_tag(family.pseudonym)
        region.node.records.requests.retention.destroy(parts.stores.bodies.portfolios.records_under(tag))
        assert holders_of(family.pseudonym[:16], family.pseudonym[16:]) == []


@pytest.fixture
def clerk(tmp_path: Path, nodes: Nodes) -> Clerk:
    """A clerk whose node has its own process, and so empties no cache of this process."""
    agency = found_agencies(tmp_path / "agencies")["district"]
    nodes.start(agency)
    return enrolled_at(agency, tmp_path / "clerk")


def award_list(canary: tuple[bytes, bytes]) -> bytes:
    return awards(1).encode().replace(b"CONTEST-0", b"".join(canary))


def erase_award(clerk: Clerk) -> None:
    """Destroy the award in a session of its own, as another process does."""
    [award] = live_records(clerk, "contest_award")
    with at_work(clerk) as session:
        assert session.outbox.forget([award.hash]) == 1


def test_an_office_forgets_what_a_command_has_erased(clerk: Clerk) -> None:
    canary = b"Office", b"canary"
    with unlocked_office(clerk.home) as office:
        office.get("import")
        office.press("Next", files={"file": ("awards.csv", award_list(canary))})
        office.press("Sign 1 record")
        open_pupil(office, "Сказкина Алёна")
        assert "canary" in office.text
        erase_award(clerk)
        office.get("classes")
        _read_page.cache_clear()  # the test's browser
        assert holders_of(*canary) == []


def test_a_refused_form_does_not_bring_back_an_erased_record(clerk: Clerk) -> None:
    canary = b"Form", b"canary"
    clerk.ask("import", clerk.file("awards.csv", award_list(canary).decode()), "--yes")
    with unlocked_office(clerk.home) as office:
        open_pupil(office, "Сказкина Алёна")
        say_what_is_wrong(office, "canary", "fields")
        fill_in(office, {"result": "Bronze"})
        preview = office.html, office.url
        erase_award(clerk)
        office.get("classes")
        office.html, office.url = preview
        del preview
        assert "out of date" in office.press("Sign") and "canary" not in office.html
        office.get("classes")
        _read_page.cache_clear()
        assert holders_of(*canary) == []


def test_a_program_forgets_what_a_command_has_erased(clerk: Clerk) -> None:
    canary = b"Program", b"canary"
    clerk.ask("import", clerk.file("awards.csv", award_list(canary).decode()), "--yes")
    program = program_of(clerk)
    assert program.portfolio("7a-01")
    erase_award(clerk)
    assert program.portfolio("7a-01")
    assert holders_of(*canary) == []


def test_an_erasure_spares_slips_that_wait_for_the_printer(clerk: Clerk) -> None:
    clerk.type("import", clerk.file("awards.csv", awards(1)), "--yes")
    with unlocked_office(clerk.home) as office:
        office.get("classes")
        office.press("7а: make and print slips (2)")
        sheets = "print/" + office.url.rpartition("/")[2]
        erase_award(clerk)
        office.get(sheets)
        assert office.html.count("<img") == 2
