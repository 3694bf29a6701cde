"""Records that were entered for the wrong pupil, at a real node: moved, swapped, or taken from one of two."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from cli.workspace.corrections import read_signed
from ledger.records.record_types import is_withdrawal
from tests.support.agencies import Nodes
from tests.support.agencies import nodes as nodes
from tests.support.clerks import Clerk, enrolled_clerk
from tests.support.office_client import OfficeClient
from tests.support.office_pages import chosen, open_pupil, press_record
from tests.support.pupil_changes import at_work
from tests.support.staff_workspace import PASSPHRASE

ALENA, TIHON = "Сказкина Алёна", "Небывалов Тихон"
AWARDS = (
    "local_id;event_code;subject_code;level;status;date\n"
    "7a-01;VSOSH;История;school;winner;2026-10-12\n"
    "7a-02;VSOSH;История;school;participant;2026-10-12\n"
)


@pytest.fixture
def clerk(tmp_path: Path, nodes: Nodes) -> Clerk:
    """A clerk who has recorded the results of two pupils in one contest."""
    made = enrolled_clerk(tmp_path, nodes)
    made.type("import", made.file("awards.csv", AWARDS), "--yes")
    return made


@pytest.fixture
def office(clerk: Clerk) -> Iterator[OfficeClient]:
    client = OfficeClient(clerk.home)
    client.press("Open", passphrase=PASSPHRASE)
    yield client
    client.close()


def awards(clerk: Clerk) -> dict[str, str]:
    """The results that stand, by pupil."""
    with at_work(clerk) as session:
        live = read_signed(session.outbox.entries(), session.record_schema).live()
        names = {one.pseudonym: one.name for one in session.register.pupils.values()}
        found = [one for one in live if one.kind == "contest_award" and not is_withdrawal(one.fields)]
    return {names[one.subject]: one.fields["status"] for one in found}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("right", "results"),
    [
        ("swapped", {ALENA: "participant", TIHON: "winner"}),
        ("other", {TIHON: "winner"}),
        ("leave", {ALENA: "winner", TIHON: "participant"}),
    ],
)
def test_two_pupils_whose_results_were_mixed_up(
    clerk: Clerk, office: OfficeClient, right: str, results: dict[str, str]
) -> None:
    """Both have a result, so none can simply be moved: the page asks what is right."""
    open_pupil(office, ALENA)
    press_record(office, "VSOSH")
    text = office.press("Check it", wrong="pupil", other=chosen(office, f"{TIHON} · 7a-02"))
    assert f"{TIHON} has such a record too" in text
    office.press("Check it", right=right)
    assert awards(clerk) == {ALENA: "winner", TIHON: "participant"}, "nothing is signed yet"
    if right != "leave":
        assert f"{TIHON}: Result took part won" in office.text
        assert "Recorded." in office.press("Sign")
    assert awards(clerk) == results
