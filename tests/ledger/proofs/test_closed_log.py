"""A record outlives an agency that has left with a complete log. No other end of a log counts as closed."""

from collections.abc import Iterator
from dataclasses import replace
from typing import Any

import pytest

from ledger.days import day_of
from tests.forger.doors import Doors, open_doors
from tests.forger.files import Entered, certify
from tests.forger.scene import Scene
from tests.forger.stories.endings import Issuer
from tests.support.forked_logs import cut, work
from tests.support.ledger_files import tree
from tests.support.lying import expel
from tests.support.memory_ledger import Files

pytestmark = pytest.mark.slow

AFTER_END = "A vote has ended the log of district, and later entries may be cut off"


@pytest.fixture
def doors() -> Iterator[Doors]:
    with open_doors() as opened:
        yield opened


def verdicts(doors: Doors, scene: Scene, won: Entered, files: Files) -> list[dict[str, Any]]:
    """Return the JSON of ``verify`` with a dossier, and with two nodes."""
    answers = map(doors.ask, scene.both_ways(won.proof(), files, None))
    return [answer.value | {"exit_code": answer.exit_code} for answer in answers]


def closing_days(verdict: dict[str, Any]) -> list[str]:
    return [proven["closed_on"] for proven in verdict.get("proven", ()) if proven["closed_on"]]


def test_a_record_of_a_closed_log_stands_without_a_doubt_about_later_withdrawals(doors: Doors) -> None:
    scene = Issuer()
    won = scene.record()
    work(scene.log, hour=scene.log.state.hour + 48)
    certify(scene.log)
    expel(scene.log)
    for verdict in verdicts(doors, scene, won, scene.publish()):
        assert verdict["exit_code"] == 0
        assert closing_days(verdict) == [str(day_of(scene.log.state.hour // 24))]
        assert not any("withdraw" in text for text in verdict["unchecked"])


def test_a_withdrawal_in_the_last_entry_counts(doors: Doors) -> None:
    scene = Issuer()
    won = scene.record()
    scene.withdraw(won)
    expel(scene.log)
    for verdict in verdicts(doors, scene, won, scene.publish()):
        assert (verdict["headline"], closing_days(verdict)) == ("withdrawn", [])


def test_a_withdrawal_beyond_the_voted_end_keeps_the_log_from_being_complete(doors: Doors) -> None:
    """Nobody has cosigned the later entry, and no reader can tell what it is."""
    scene = Issuer()
    won = scene.record()
    longer = cut(scene.log)
    work(longer)
    expel(scene.log)
    for verdict in verdicts(doors, scene, won, scene.publish(longer)):
        assert (verdict["exit_code"], closing_days(verdict)) == (3, [])
        assert AFTER_END in verdict["problems"][0]["text"]


def test_a_copy_without_the_end_of_the_log_proves_nothing(doors: Doors) -> None:
    scene = Issuer()
    won = scene.record()
    shorter = replace(cut(scene.log), kept=scene.log.kept)
    scene.withdraw(won)
    expel(scene.log)
    scene.world.logs["district"] = shorter
    for verdict in verdicts(doors, scene, won, scene.publish()):
        assert verdict["exit_code"] != 0 and closing_days(verdict) == []


def test_the_other_side_of_a_fork_keeps_the_log_from_being_complete(doors: Doors) -> None:
    scene = Issuer()
    won = scene.record()
    rival = cut(scene.log)
    work(rival)
    scene.record()
    expel(scene.log)
    for verdict in verdicts(doors, scene, won, tree(scene.log, rival, shared=len(rival.leaves) - 1)):
        assert (verdict["exit_code"], closing_days(verdict)) == (3, [])
        assert AFTER_END in verdict["problems"][0]["text"]


def test_closing_does_not_clear_a_stolen_key_s_record(doors: Doors) -> None:
    scene = Issuer()
    won = scene.record()
    scene.report_theft(won)
    certify(scene.log)
    expel(scene.log)
    for verdict in verdicts(doors, scene, won, scene.publish()):
        assert (verdict["headline"], closing_days(verdict)) == ("disputed", [])


def test_neither_silence_nor_a_new_root_key_closes_a_log(doors: Doors) -> None:
    scene = Issuer()
    won = scene.record()
    silent = verdicts(doors, scene, won, scene.publish())
    scene.replace_root()
    for verdict in (*silent, *verdicts(doors, scene, won, scene.publish())):
        assert verdict["is_genuine"] and closing_days(verdict) == []
