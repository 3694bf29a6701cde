"""What was taken back does not return when its list is imported again, with or without a network.

Through the command line, judged by a real node.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from cli.workspace import outbox
from cli.workspace.outbox import Outbox, Stored
from tests.support.clerks import MARK_FIELDS, RESULTS, Clerk, colleague_of
from tests.support.pupil_changes import move_up, refile


@pytest.fixture(autouse=True)
def _marks(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Record two marks, in an outbox that has an index unless the test says otherwise."""
    if getattr(request, "param", "index") == "index":
        monkeypatch.setattr(outbox, "WORTH_INDEXING_BYTES", 0)
    request.getfixturevalue("two_marks")


with_and_without_index = pytest.mark.parametrize("_marks", ["index", "all opened"], indirect=True)


def marks(clerk: Clerk, rows: int = 2) -> tuple[str | Path, ...]:
    """The command that imports the first rows of the list."""
    text = "".join(RESULTS.splitlines(keepends=True)[: rows + 1])
    return ("import", clerk.file("marks.csv", text), "--yes")


def recorded(clerk: Clerk) -> list[str]:
    """The records of the list, as one types them."""
    return [record.hash.hex() for record in clerk.records() if record.kind == "subject_result"]


@pytest.mark.slow
@pytest.mark.parametrize("rows", [1, 2])
@with_and_without_index
def test_not_even_if_all_of_it_was_withdrawn(clerk: Clerk, rows: int) -> None:
    """Online, offline and from a colleague's computer, until somebody says that it is right after all."""
    colleague = colleague_of(clerk)
    clerk.type("withdraw", *recorded(clerk), "--reason", "decision_changed", "--yes")
    for one, words in ((clerk, ()), (clerk, ("--offline",)), (colleague, ())):
        before = one.entries()
        value = one.ask(*marks(one, rows), *words, code=4)
        problems = value.get("refused") or value["problems"]
        assert len(problems) == rows and "withdrawn from this pupil since" in problems[0]["text"]
        assert one.entries() == before
    assert colleague.ask(*marks(colleague, rows), "--again")["recorded"] == rows
    assert clerk.ask(*marks(clerk, rows))["already_recorded"] == rows


@with_and_without_index
def test_no_earlier_list_is_read_for_that(clerk: Clerk, monkeypatch: pytest.MonkeyPatch) -> None:
    """An import takes as long after a hundred lists as after none."""
    clerk.type("withdraw", recorded(clerk)[0], "--reason", "court", "--yes")
    opened, read = list[Stored](), Outbox._read

    def note_read(outbox: Outbox, path: Path, data: bytes) -> Stored:
        opened.append(read(outbox, path, data))
        return opened[-1]

    monkeypatch.setattr(Outbox, "_read", note_read)
    clerk.type("import", clerk.file("next.csv", RESULTS.replace("q1", "q2")), "--yes")
    assert opened == []


@pytest.mark.slow
def test_not_by_what_a_colleague_signed_without_a_network(clerk: Clerk) -> None:
    """What waits is asked about before it goes; whoever says so sends it all the same."""
    colleague = colleague_of(clerk)
    clerk.type("withdraw", *recorded(clerk), "--reason", "decision_changed", "--yes")
    colleague.type(*marks(colleague), "--offline")
    held = colleague.type("outbox", "send")
    assert "was withdrawn from its pupil since" in held.stderr and "To send, type" not in held.stdout
    assert colleague.states() == ["refused"]
    assert colleague.ask("outbox", "send", "--again")["recorded"] == 2


@pytest.mark.slow
def test_who_took_it_back_signs_it_anew_without_a_network(clerk: Clerk) -> None:
    """On purpose: the list with --again, and a mark that goes back to its right pupil."""
    first, second = recorded(clerk)
    clerk.type("withdraw", first, second, "--reason", "court", "--yes")
    clerk.type(*marks(clerk, 1), "--again", "--offline")
    assert clerk.ask("outbox", "send")["recorded"] == 1
    name = clerk.entries()[-1].records[0].hash.hex()
    moved = refile(clerk, name, "7a-02")[1]["record"]
    refile(clerk, moved, "7a-01", offline=True)
    assert clerk.ask("outbox", "send")["recorded"] == 2


@pytest.mark.slow
@with_and_without_index
def test_not_after_it_was_moved_to_its_right_pupil(clerk: Clerk) -> None:
    """The content is gone at the node and here; that it stood with the wrong child is still known."""
    colleague = colleague_of(clerk)
    first, second = recorded(clerk)
    clerk.type("withdraw", second, "--reason", "court", "--yes")  # the right pupil has one of this subject
    refile(clerk, first, "7a-02")
    for one, words in ((clerk, ()), (clerk, ("--offline",)), (colleague, ())):
        refused = one.type(*marks(one, 1), *words, code=4)
        assert "withdrawn from this pupil since" in refused.output


@with_and_without_index
def test_a_list_that_waits_is_not_contradicted_by_the_next(clerk: Clerk) -> None:
    """The node would refuse the second as a whole, days later."""
    rows = "".join(RESULTS.splitlines(keepends=True)[:2]).replace(";q1;", ";q2;")
    clerk.type("import", clerk.file("first.csv", rows), "--yes", "--offline")
    words = ("import", clerk.file("next.csv", rows.replace(";5;", ";4;")), "--yes")
    command = clerk.ask(*words, "--offline", code=4)["refused"][0]["text"].partition("pledger ")[2]
    clerk.type(*command.split(), "--yes", "--offline")
    clerk.type(*words, "--offline")
    assert clerk.ask("outbox", "send")["recorded"] == 2


@pytest.mark.slow
def test_a_single_fact_typed_again_is_refused_too(clerk: Clerk) -> None:
    """Whoever types it once more is told, a colleague too, and says that it is meant."""
    colleague = colleague_of(clerk)
    clerk.type("withdraw", recorded(clerk)[0], "--reason", "court", "--yes")
    typed = ("append", "subject_result", *MARK_FIELDS, "--pupil", "7a-01")
    for one in (clerk, colleague):
        assert "--again" in one.type(*typed, code=4).stderr
    assert clerk.ask(*typed, "--again")["recorded"] == 1


@pytest.mark.slow
def test_a_move_taken_back_can_be_made_anew(clerk: Clerk) -> None:
    """Nobody is asked for a flag to do a thing right that was done wrong."""
    entry = move_up(clerk, "7", "8", "2025-09-01").value["entries"][0]["entry_id"]
    clerk.type("withdraw", entry, "--reason", "entered_in_error", "--yes")
    assert move_up(clerk, "7", "8", "2025-09-01").value["recorded"] == 3
