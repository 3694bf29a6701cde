"""``pledger portfolio --shared``: records that a family shows to another agency, and takes back."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from pledger.workspace.families.shares import QUERIES, AnsweredQuery
from tests.support.agencies import Nodes
from tests.support.sharing_parties import UNTIL, SharingParties, sharing_parties


@pytest.fixture
def region(tmp_path: Path, nodes: Nodes) -> SharingParties:
    return sharing_parties(tmp_path, nodes)


@pytest.mark.slow
def test_a_family_shares_for_one_purpose_and_ends_it(region: SharingParties) -> None:
    """After the share has ended, the other agency is told to destroy its notes."""
    sport, slip = region.sport, region.slip
    share, number = slip.allow("subject_result", to="sport", purpose="admission", until=UNTIL)
    spaced = [number[at : at + 4] for at in range(0, 16, 4)]
    seen = sport.ask("portfolio", "--shared", *spaced)  # of two agencies it can only be the other one
    assert [record["kind"] for record in seen["records"]] == ["subject_result"]
    assert seen["until"] == str(UNTIL)
    looks = slip.ask("see")["looks"]
    assert [(look["agency"], look["outcome"]) for look in looks] == [("sport", "shown")]
    assert "No family has stopped sharing records" in sport.type("portfolio", "--shared").stdout
    assert "will remove portfolio --shared" in sport.type("portfolio", "--shared").stderr
    ending = number[-4:]
    assert (
        "still sharing these records"
        in sport.type("portfolio", "--shared", ending, "--destroyed", code=2).stderr
    )

    slip.ask("withdraw", {"record": share})
    for told in (
        sport.type("portfolio", "--shared", number, "--at", "district").stdout,
        sport.type("portfolio", "--shared").stdout,
        sport.type("outbox", "send").stderr,
    ):
        assert "destroy all your notes" in told and ending in told and "pledger office" in told
    assert [share["keeping"] for share in slip.ask("see")["shares"]] == [[["clerk", "school-1"]]]
    [own] = QUERIES.read(sport.store)
    other = replace(own, share="00" * 32)
    QUERIES.write(sport.store, [other, own])
    sport.type("portfolio", "--shared", number, "--destroyed")
    assert QUERIES.read(sport.store) == [other], "another family's number ends in the same digits"
    QUERIES.write(sport.store, [])
    assert [share["keeping"] for share in slip.ask("see")["shares"]] == [[]]
    assert sport.ask("portfolio", "--shared") == {"ended": []}
    again = sport.type("portfolio", "--shared", number).stdout
    assert "no notes to destroy" in again and "--destroyed" not in again


@pytest.mark.slow
def test_wrong_numbers_and_unknown_agencies_are_explained(region: SharingParties) -> None:
    """A former agency or a damaged list of queries does not stop sending."""
    sport = region.sport
    assert "16 digits" in sport.type("portfolio", "--shared", "1234", "--at", "district", code=None).stderr
    assert (
        "the known agencies are"
        in sport.type("portfolio", "--shared", "0" * 16, "--at", "nowhere", code=2).stderr
    )
    assert (
        "Ask the family" in sport.type("portfolio", "--shared", "0" * 16, "--at", "district", code=2).stderr
    )
    assert (
        "no shared records were viewed"
        in sport.type("portfolio", "--shared", "3452", "--destroyed", code=2).stderr
    )
    QUERIES.write(sport.store, [AnsweredQuery(agency="gone", share="00", ending="3452", day="2026-09-01")])
    sport.type("outbox", "send")
    assert "the address of agency gone is unknown" in sport.type("portfolio", "--shared", code=2).stderr
    with sport.store.writing() as database:
        database.execute("UPDATE sealed_rows SET sealed = x'00' WHERE kind = 'queries'")
    assert "is damaged" in sport.type("outbox", "send").stderr
    assert "is damaged" in sport.type("portfolio", "--shared", code=None).stderr
