"""Every finding of the doctor can end: a test causes it, follows the printed remedy, and sees it go.

Many of these tests stand beside others that bring about the same state. All use `ending`.
"""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from tests.support.agencies import Nodes
from tests.support.clerks import RESULTS, Clerk, clerk_of
from tests.support.operator_commands import ask, back_up, founded, grant_by_command, say
from tests.support.remedies import ending, stop
from tests.support.rest import at_rest

pytestmark = pytest.mark.slow


@pytest.fixture
def newcomer(tmp_path: Path, nodes: Nodes) -> Clerk:
    """A clerk who was admitted, and enrolled a class, between the last backup and the loss of the disk."""
    agencies = founded(tmp_path, ("district", "sport"))
    for agency in agencies.values():
        nodes.serve(agency)
    at_rest(nodes)
    district = agencies["district"]
    *_, backup, _, keys, _, _, _, root_key, _ = back_up(district, tmp_path / "night")
    grant_by_command(district, "clerk")
    clerk = clerk_of(district, tmp_path / "clerk")
    clerk.enrol()
    at_rest(nodes)
    stop(nodes, district)
    shutil.rmtree(district.directory)
    with ending("lost_folder", district) as remedy:
        remedy.type("pledger node restore", nodes, BACKUP=backup, COPY_OF_KEYS=keys, root_key=root_key)
    at_rest(nodes)
    return clerk


def test_a_clerk_who_was_admitted_since_the_backup_works_again(newcomer: Clerk) -> None:
    newcomer.type("import", "--yes", "--offline", newcomer.file("marks.csv", RESULTS))
    said = newcomer.type("outbox", "send", code=None).output
    assert f"ask to have key {newcomer.key} granted again" in said and "need not" not in said
    with ending("grant_again", newcomer.agency) as remedy:
        remedy.type("pledger staff grant", ROLE="clerk", SCHOOL="school-1", TITLE="Oakfield")
        newcomer.type(*remedy.quote("outbox send").split())
    kinds = {record["kind"] for record in newcomer.ask("portfolio", "7a-01")["records"]}
    assert kinds >= {"enrolment", "subject_result"}
    report = ask("node", "doctor", "--dir", newcomer.agency.directory)
    assert newcomer.key not in str(report["lost"])


@pytest.mark.parametrize("is_granted_again", [False, True])
def test_entries_that_nobody_can_resend_are_listed_as_lost(newcomer: Clerk, is_granted_again: bool) -> None:
    district = newcomer.agency
    doctor = ("node", "doctor", "--dir", district.directory)
    [entry_id] = [entry.entry_id.hex() for entry in newcomer.entries()]
    if is_granted_again:
        grant_by_command(district, "clerk")
    assert entry_id not in str(ask(*doctor, code=3)["lost"])
    with ending("keys_behind" if is_granted_again else "grant_again", district) as remedy:
        remedy.type("pledger staff revoke", KEY=remedy.quote("[0-9a-f]{64}"))
    assert entry_id in str(ask(*doctor, code=None)["lost"])
    assert entry_id[:16] in say(*doctor, code=None)
