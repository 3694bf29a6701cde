"""Whatever a stolen key can change has a row in the review, or a reason why it has none."""

from dataclasses import fields
from pathlib import Path
from typing import get_args

import pytest

from cli.office.parts.suspect import _SECTIONS
from node.records.actions import ACTIONS, Requester
from pledger.workspace.model.pupil import Pupil
from pledger.workspace.store.local.edits import Setting
from pledger.workspace.sync.colleagues.file import ColleagueFile
from pledger.workspace.sync.colleagues.settings import SETTINGS
from tests.lives.thefts import DEEDS, Theft
from tests.support.agencies import Nodes
from tests.support.clerks import enrolled_clerk
from tests.support.home_folder import empty_backup_folder

RECORDS = "the signed lists"
ROWS = {
    "actions": {
        "certificate": "link",
        "issue": "link",
        "emblem": "emblem",
        "slip": "slip",
        "end_slip": "slip",
        "paper": "request",
        "disown": "lifted",
        "confirm": "request",
    },
    "file": {
        "entries": RECORDS,
        "pupils": "name",
        "no_marks": "no_mark",
        "lists": "listed",
        "decided": "feed_row",
        "feed_lists": "feed_row",
    },
    "pupil": {
        "name": "name",
        "former_names": "former_names",
        "second_number": "second_number",
        "returned_as": "returned_as",
        "local_id": "own_number",
        "former_id": "own_number",
        "movements": "class_name",
    },
}
"""The group of the page that lists each action of staff, each field of a colleague's file, and of a pupil."""
REASONS = {
    "actions": {
        "It reads, which the page says once.": """check read hidden portfolio prove sample letterheads digest
            news replaced newest scopes keys erased erasures backup latest enrolled copies origin suspects
            family suspect_acts waiting proposals losses slips paused""",
        "It reaches only a key that still has rights, for a theft that is reported.": "disown_link",
        "It writes the records of other keys' requests, which are judged by those keys.": "resend",
        "It ends the pause after a data loss, which the page says once.": "resent confirm_slips resume_for",
        "It changes only what another agency tells its families.": "query ended destroyed",
    },
    "file": {
        "It says how to read the other fields.": "made_ms pupils_use is_names_only",
        "A stolen key's word does not count, or adds only its own name.": "checked naming_keys edits",
        "A false one only makes a person decide about an erasure.": "slip_events",
        "A false one only offers a new slip.": "cancelled_slips",
    },
    "pupil": {
        "It names the line.": "pseudonym",
        "It follows from another field.": "number_version return_version id_holder",
        "The node's news replace it.": "is_declined",
        "It follows from a leaving and an enrolment, which are records.": "is_former",
    },
}
"""Why the others have no row. Each is named once."""
ALL = {
    "actions": {
        name for name, row in ACTIONS.items() if row.who in (Requester.STAFF, Requester.OTHER_AGENCY)
    },
    "file": {field.name for field in fields(ColleagueFile)},
    "pupil": {field.name for field in fields(Pupil)},
}


@pytest.mark.parametrize("part", ALL)
def test_all_that_a_key_can_change_has_a_row_or_a_reason(part: str) -> None:
    explained = [name for names in REASONS[part].values() for name in names.split()]
    assert sorted([*ROWS[part], *explained]) == sorted(ALL[part])
    assert set(ROWS[part].values()) <= {*_SECTIONS, RECORDS}


def test_every_setting_has_a_group_and_a_deed() -> None:
    """A feed's rows have their own tests, beside those of the feed."""
    assert set(get_args(Setting)) - SETTINGS.keys() == {"approval"} and SETTINGS.keys() <= _SECTIONS.keys()
    assert SETTINGS.keys() - {word for uses in DEEDS.values() for word in uses.split()} == {"feed_row"}


@pytest.mark.slow
@pytest.mark.parametrize(
    "seed", [1, *(pytest.param(seed, marks=pytest.mark.long) for seed in (0, *range(2, 12)))]
)
def test_after_the_review_the_school_is_as_without_the_thief(
    tmp_path: Path, nodes: Nodes, monkeypatch: pytest.MonkeyPatch, seed: int
) -> None:
    monkeypatch.setattr("cli.office.web.state.NEWS_WAIT_S", 60.0)
    states = []
    for has_thief in (False, True):
        with empty_backup_folder():  # both schools have the same keys
            theft = Theft(enrolled_clerk(tmp_path / str(has_thief), nodes), seed, has_thief=has_thief)
            theft.play()
            states.append(theft.state())
    assert states[1] == states[0], "\n".join(theft.story)
