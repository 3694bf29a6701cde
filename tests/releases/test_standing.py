"""A mark and an award that a release has stored pass after the upgrade and the vote, until they end.

A release has left one proof, ``award.json``. The other files are made here, before and after the vote.
"""

import json
from collections.abc import Sequence
from pathlib import Path

import pytest

from tests.releases.people import People, vote
from tests.releases.release import BEFORE_FORMAT_4, RELEASES, Release, secret_in
from tests.support.family_slips import HeldSlip, in_json
from tests.support.rest import at_rest, wait_cleared

pytestmark = pytest.mark.slow

VOTE = (
    "pledger roster draft --next -o next.json",
    "pledger agency sign next.json --root-key KEYFILE -o AGENCY.sig",
    "pledger agency post next.json AGENCY.sig",
)
IN_CI = (RELEASES[0], BEFORE_FORMAT_4[-1], RELEASES[-1])
"""The other releases are long."""


def hand_out(release: Release, people: People, records: dict[str, str], when: str) -> dict[str, Path]:
    """Save a proof of each record, and the family's file. Return the paths by name."""
    files = {name: Path(f"{name}-{when}.json") for name in (*records, "saved")}
    for name, record in records.items():
        people.ask("prove", record, "-o", files[name])
    slip = HeldSlip(people.url(), secret_in(release.facts["slip"]), release.facts["digits"])
    files["saved"].write_text(json.dumps(in_json(slip.ask("see", {"proofs": 1}))))
    return files


def check_verdicts(release: Release, people: People, files: Sequence[Path], code: int) -> None:
    """Assert the exit code of each file for an outsider, who asks the issuer or the other agency."""
    at_rest(people.nodes)
    for file in files:
        for url in (people.url(), people.url("sport")):
            people.user.say("verify", file, "--ledger", release.facts["ledger_id"], "--from", url, code=code)


@pytest.mark.parametrize(
    "release",
    [pytest.param(release, marks=() if release in IN_CI else pytest.mark.long) for release in RELEASES],
    ids=str,
)
def test_a_stored_mark_and_award_pass_until_they_are_withdrawn(release: Release, tmp_path: Path) -> None:
    """Until the vote, no withdrawal of the mark would be logged, so its proof is incomplete."""
    with release.unpacked(tmp_path / "copy") as people:
        people.serve()
        at_rest(people.nodes)
        people.ask("outbox", "send")
        stored = people.ask("portfolio", "p1")["records"]
        [mark] = (record["id"] for record in stored if record["kind"] == "subject_result")
        records = {"mark": mark, "award": release.facts["prize"]}
        before = hand_out(release, people, records, "before")
        if release in BEFORE_FORMAT_4:
            check_verdicts(release, people, [before["mark"], before["saved"]], 3)
            vote(people, *VOTE)
            at_rest(people.nodes)
        wait_cleared(people.agency("district"))
        after = hand_out(release, people, records, "after")
        marks = [before["mark"], after["mark"]]
        awards = [Path("award.json"), before["award"], after["award"]]
        saved = [before["saved"], after["saved"]]
        check_verdicts(release, people, [*marks, *awards, *saved], 0)

        people.ask("withdraw", records["mark"], "--reason", "entered_in_error", "--yes")
        check_verdicts(release, people, [*marks, *saved], 8)
        check_verdicts(release, people, awards, 0)
        people.ask("withdraw", records["award"], "--reason", "entered_in_error", "--yes")
        check_verdicts(release, people, awards, 8)
