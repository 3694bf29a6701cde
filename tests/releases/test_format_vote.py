"""A ledger of an earlier release gets other scripts and old dates by the vote that its refusals name."""

import json
import re
import shlex
from pathlib import Path

import pytest

from tests.releases.people import People
from tests.releases.release import BEFORE_FORMAT_4, Release
from tests.support.agencies import wait_for

pytestmark = pytest.mark.slow

KIND = """
[kinds.diploma]
title = "Diploma"
explanation = "A diploma at the end of a course."
kept_years = 50
law = "training"
[laws.training]
title = "Training Act"
number = "1"
date = 2001-01-01
article = "s. 1"
"""


def vote(people: People, propose: str, agree: str) -> str:
    """Type one command at each agency, and return what the proposer has read."""
    told = people.user.say(*shlex.split(propose)[1:], "--yes", "--dir", "district")
    status = json.loads(people.user.run("status", "--dir", "sport", "--json", code=None).stdout)
    [proposal] = status["agency"]["votes"]["proposals"]
    people.user.say(*shlex.split(agree)[1:], proposal["code"], "--yes", "--dir", "sport")
    wait_for(lambda: people.agency("district").status()["condition"]["roster_version"] == proposal["version"])
    return told


@pytest.mark.parametrize("release", [BEFORE_FORMAT_4[0], BEFORE_FORMAT_4[-1]], ids=str)
def test_the_refusal_names_a_vote_after_which_the_record_is_accepted(
    release: Release, tmp_path: Path
) -> None:
    with release.unpacked(tmp_path / "copy") as people:
        people.serve()
        award = ("append", "contest_award", "--pupil", "p1", "title=国际象棋", "date=2026-12-01")
        propose, agree = re.findall("“(pledger [^”]+)”", people.user.say(*award, code=4))

        Path("kinds.toml").write_text(KIND)
        assert "2000" not in vote(people, f"{agree} --record-schema kinds.toml", agree)
        people.ask("staff", "renew", "--widen", "--yes", "--dir", "district")
        diplomas = [
            ("append", "diploma", "--pupil", "p1", "title=Welding", f"date={date}")
            for date in ("1995-11-20", "2000-06-15")
        ]
        for diploma in diplomas:
            wait_for(lambda: propose in people.user.run(*diploma, code=None).output, "the new kind")  # noqa: B023
        Path("list.csv").write_text("Pupil number,Title,Date\np1,Welding,20.11.1995\n")
        options = ("--kind", "diploma", "--set", "columns=exact", "--yes")
        assert propose in people.user.say("import", "list.csv", *options, code=4)

        told = vote(people, propose, agree)
        assert "in any script" in told and "before 2000" in told and "pattern" not in told
        wait_for(lambda: people.user.run(*award, code=None).exit_code == 0, "the new format")
        for diploma in diplomas:
            people.ask(*diploma)
