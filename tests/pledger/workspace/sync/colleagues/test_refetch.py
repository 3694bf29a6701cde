"""A new computer or key that has the class register gets the school's records back from the node."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from cli.office.web import server
from cli.terminal.options import now
from ledger.entry import sign_public
from ledger.governance.public_records import Grant, format_governance, scope_commitment
from ledger.log.leaf import make_leaf
from ledger.records.record import Record, parse_record
from ledger.records.state import Use
from node.records.access.refetch import Refetch
from pledger.protocol.messages import ProblemAnswer
from pledger.protocol.refetch import LATEST, ORIGIN, LatestQuestion, ask_copies
from pledger.protocol.signed_request import Read, StaffAction
from pledger.workspace.backup.save import count_unsaved_names
from pledger.workspace.store.encrypted import SealedValue
from pledger.workspace.store.from_node.hidden import HIDDEN
from pledger.workspace.store.from_node.missing import BACKUP, MISSING, NAMES_SAVED, MissingRecords
from pledger.workspace.sync.catch_up import catch_up
from pledger.workspace.sync.colleagues import refetch
from pledger.workspace.sync.colleagues.completeness import queue_pupils
from pledger.workspace.sync.colleagues.file import ColleagueFile, seal_colleague_file
from pledger.workspace.sync.colleagues.merge import add_file
from pledger.workspace.sync.colleagues.reading_rights import reading_rights
from pledger.workspace.sync.school_name import refresh_registration
from pledger.workspace.tasks.families.slips import without_slip
from pledger.workspace.view.workspace_view import WorkspaceView
from tests.support.agencies import Nodes, wait_for
from tests.support.clerks import (
    RESULTS,
    Clerk,
    awards,
    clerk_of,
    colleague_of,
    enrolled_clerk,
    exchange,
    give_names,
    grant,
    live_records,
)
from tests.support.family_slips import HeldSlip, slips_of
from tests.support.memory_ledger import key
from tests.support.moved_clock import MovedClock
from tests.support.office_client import unlocked_office
from tests.support.office_pages import open_pupil
from tests.support.pupil_changes import at_work, leave, refile
from tests.support.staff_workspace import UNIT

pytestmark = pytest.mark.slow

MORE = RESULTS.replace("Алгебра", "Геометрия")
ACTIONS = ("latest", "copies", "origin")


@pytest.fixture
def clerk(tmp_path: Path, nodes: Nodes) -> Clerk:
    """A clerk with three pupils, two marks and an award."""
    made = enrolled_clerk(tmp_path, nodes)
    for text in (RESULTS, awards(1)):
        sign(made, text)
    return made


@pytest.fixture
def family(clerk: Clerk) -> HeldSlip:
    """The family of the first pupil."""
    return slips_of(clerk, "7a-01")[0].open()


@pytest.fixture
def asked(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The names of the requests for missing records that the node has answered."""
    names = list[str]()
    for name in ACTIONS:
        honest = getattr(Refetch, name)
        monkeypatch.setattr(
            Refetch, name, lambda *given, name=name, honest=honest: (names.append(name), honest(*given))[1]
        )
    return names


def sign(member: Clerk, text: str) -> None:
    member.type("import", member.file("list.csv", text), "--yes")


def member_of(clerk: Clerk, name: str, **scope: Any) -> Clerk:
    grant(clerk.agency, name, **scope)
    return clerk_of(clerk.agency, clerk.home.with_name(name), name)


def new_key(clerk: Clerk, *, head_reads: str = "contest_award", **scope: Any) -> Clerk:
    """Return a new key that got the class register from a head who may read only one kind of record."""
    head = member_of(clerk, "head", role="deputy_head", kinds=(head_reads,))
    exchange(clerk, head)
    new = member_of(clerk, "new", **scope)
    exchange(head, new)
    return new


def fetch(member: Clerk) -> MissingRecords:
    with at_work(member) as session:
        assert catch_up(session, "records").recovery_error is None
        return MISSING.read(session.store)


def view_of(member: Clerk) -> WorkspaceView:
    return WorkspaceView(member.workspace, member.store)


def shown_at(member: Clerk) -> dict[bytes, tuple[Record, bool]]:
    """Return each record that a member's pages can show, and whether it is live."""
    view = view_of(member)
    records = (held.record for held in view.history.of_pupils(view.register.all_pseudonyms()))
    return {record.hash: (record, view.history.allows(record, Use.READ)) for record in records}


def marks_at(member: Clerk) -> list[str]:
    return sorted(record.fields["value"] for record in live_records(member, "subject_result"))


def copies_seen_by(family: HeldSlip) -> list[dict[str, Any]]:
    return [look for look in family.ask("see")["looks"] if look.get("is_copy")]


def mark_of(member: Clerk, value: str) -> Record:
    return next(mark for mark in live_records(member, "subject_result") if mark.fields["value"] == value)


def test_a_new_key_whose_only_colleague_is_the_head_works_as_before(clerk: Clerk, family: HeldSlip) -> None:
    sign(clerk, MORE)
    clerk.type("correct", mark_of(clerk, "5").hash.hex(), "value=3", "--yes")
    clerk.type("withdraw", mark_of(clerk, "4").hash.hex(), "--reason", "entered_in_error", "--yes")
    leave(clerk, "7b-01", "2026-10-01")
    new = new_key(clerk)
    view = view_of(new)
    assert all(map(view.is_still_to_fetch, view.register.pupils.values())) and not marks_at(new)
    assert not without_slip(new.store, view.register.pupils.values(), now().date()), "that is not known yet"

    assert fetch(new) == MissingRecords()

    assert shown_at(new) == shown_at(clerk) and marks_at(new) == ["3", "4", "5"]
    assert new.register().pupils == clerk.register().pupils, "with the slip, and the way of leaving"
    [look] = family.ask("see")["looks"]
    assert look["is_copy"] and "subject_result" in look["kinds"]
    cards = []
    for member in (clerk, new):
        with at_work(member) as session:
            refresh_registration(session)
        with unlocked_office(member.home) as office:
            open_pupil(office, "Сказкина")
            cards.append(office.follow("Report card").partition("Сказкина")[2])
    assert cards[0] == cards[1] and "Геометрия" in cards[0]
    new.type("correct", mark_of(new, "3").hash.hex()[:12], "value=2", "--yes")
    assert marks_at(new) == ["2", "4", "5"]


def test_the_office_says_how_many_pupils_are_left_and_goes_on_by_itself(
    clerk: Clerk, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(refetch, "ROUND_S", 0.0)
    monkeypatch.setattr(server, "SWEEP_S", 0.05)
    new = new_key(clerk)
    assert len(fetch(new).queued) == 2, "a round ends in time, and the next goes on from there"
    with unlocked_office(new.home) as office:
        wait_for(lambda: "to go" not in office.get("classes"), "the office has fetched all")
    assert shown_at(new) == shown_at(clerk)


def test_colleagues_who_were_given_their_records_read_nothing_at_the_node(
    clerk: Clerk, family: HeldSlip, asked: list[str]
) -> None:
    teacher = member_of(clerk, "teacher", role="class_teacher", kinds=("subject_result",))
    exchange(clerk, teacher)
    members = [clerk, teacher, colleague_of(clerk)]
    once = ["origin", "latest"] * 2  # each asks for the clerk's grants, and whether an entry is missing
    assert asked == once
    assert [fetch(member) for member in members] == [MissingRecords()] * 3
    assert asked == once and not family.ask("see")["looks"]


def give_register_without_records(giver: Clerk, taker: Clerk) -> None:
    with at_work(giver) as session:
        nothing = reading_rights(session, [], taker.signer.public_key)
        file = nothing.register_part(ColleagueFile(made_ms=1, pupils=tuple(session.register.pupils.values())))
    with at_work(taker) as session:
        add_file(session, seal_colleague_file(file, giver.signer, nothing.key), giver.signer.public_key)


@pytest.mark.parametrize("give", [give_names, give_register_without_records])
def test_a_key_that_was_given_only_names_fetches_nothing(
    clerk: Clerk, asked: list[str], give: Callable[[Clerk, Clerk], None]
) -> None:
    other = member_of(clerk, "other")
    give(clerk, other)
    with at_work(other) as session:
        queue_pupils(session, session.register.all_pseudonyms())
    assert fetch(other) == MissingRecords() and not asked and not shown_at(other)


def test_only_what_a_colleague_has_missed_is_fetched(clerk: Clerk, family: HeldSlip) -> None:
    colleague, [other_family] = colleague_of(clerk), slips_of(clerk, "7b-01")
    exchange(clerk, colleague)
    sign(clerk, MORE)
    clerk.type("correct", mark_of(colleague, "5").hash.hex(), "value=3", "--yes")
    clerk.type("correct", mark_of(clerk, "3").hash.hex(), "value=2", "--yes")
    new = member_of(clerk, "new")
    exchange(colleague, new)
    new.type("outbox", "send")
    assert shown_at(new) == shown_at(clerk)
    assert [look["kinds"] for look in copies_seen_by(family)] == [["subject_result"]]
    assert not other_family.open().ask("see")["looks"]


def test_an_old_backup_gets_the_later_records_and_classes(clerk: Clerk, tmp_path: Path) -> None:
    (stick := tmp_path / "stick").mkdir()
    NAMES_SAVED.remove(clerk.store, [BACKUP])  # as without a backup folder
    assert count_unsaved_names(view_of(clerk), None, now().date()) == 3
    clerk.type("workspace", "backup", stick)
    assert count_unsaved_names(view_of(clerk), None, now().date()) == 0
    sign(clerk, MORE)
    leave(clerk, "7b-01", "2026-10-01")
    new = Clerk(clerk.agency, clerk.name, tmp_path / "new")
    assert new.ask("workspace", "restore", stick)["to_fetch"] == 0
    assert shown_at(new) == shown_at(clerk) and new.register().pupils == clerk.register().pupils


def test_a_key_gets_only_what_it_may_read(clerk: Clerk, family: HeldSlip) -> None:
    teacher = new_key(clerk, role="class_teacher", kinds=("subject_result", "family_key"))
    assert fetch(teacher) == MissingRecords()
    assert {record.kind for record, _ in shown_at(teacher).values()} == {"subject_result"}
    mark, [award] = mark_of(clerk, "5"), live_records(clerk, "contest_award")
    writer = member_of(clerk, "writer", role="subject_teacher", kinds=("subject_result",))
    stranger = member_of(clerk, "stranger", unit="school-2")
    for member in (writer, stranger):
        with at_work(member) as session:
            for school in (UNIT, "school-2"):
                assert not session.ask(partial(ask_copies, school, mark.pseudonym, ())).records
            with pytest.raises(ProblemAnswer):
                session.ask(partial(ORIGIN.ask, Read(award.hash)))
    with at_work(stranger) as session:
        assert not session.ask(partial(LATEST.ask, LatestQuestion(UNIT))).entries
    assert len(family.ask("see")["looks"]) == 1


def test_what_was_recorded_about_the_wrong_child_does_not_come_back(clerk: Clerk) -> None:
    wrong = mark_of(clerk, "5")
    refile(clerk, wrong.hash.hex(), "7b-01")
    new = new_key(clerk)
    fetch(new)
    assert wrong.hash not in shown_at(new) and marks_at(new) == ["4", "5"]


def test_records_that_a_family_hides_stay_away_until_it_changes_its_mind(
    clerk: Clerk, family: HeldSlip
) -> None:
    request = family.ask("erase", {"kinds": ["subject_result"], "period": ""})["record"]
    new = new_key(clerk)
    assert not fetch(new).waiting and not fetch(new).waiting and marks_at(new) == ["4"]
    with at_work(new) as session:
        assert len(session.outbox.index.marks("2024/2025")) == 1, "not even on the disk"
    family.ask("withdraw", {"record": request})
    assert fetch(new) == MissingRecords() and marks_at(new) == ["4", "5"]
    family.ask("erase", {"kinds": ["subject_result"], "period": ""})
    fetch(new)
    assert marks_at(new) == ["4"]


def test_fetched_records_are_destroyed_on_proof_like_all_others(
    clerk: Clerk, family: HeldSlip, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    new = new_key(clerk)
    fetch(new)
    family.ask("erase", {"kinds": ["subject_result"], "period": ""})
    clock = MovedClock(monkeypatch, clerk.agency, nodes)
    clock.later(45)
    fetch(new)
    clock.later(45)
    fetch(new)
    view = view_of(new)
    assert len(view.index.marks("2024/2025")) == 1 and not view.cases and not HIDDEN.read(view.store).hashes()


@contextmanager
def changed(action: str, change: Callable[[dict[str, Any]], dict[str, Any]]) -> Iterator[None]:
    """Let the node change its answers to an action."""
    honest = StaffAction.value_of

    def value_of(asked: StaffAction, answer: Any) -> dict[str, Any]:
        value = honest(asked, answer)
        return value | change(value) if asked.name == action else value

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(StaffAction, "value_of", value_of)
        yield


def test_a_lying_node_plants_no_record(clerk: Clerk) -> None:
    new = new_key(clerk, head_reads="sport_award")  # there is none, so nothing proves the clerk's rights yet
    mark = mark_of(clerk, "5")
    forged = mark.shown_part.replace(b"q1", b"q2")
    forged_hash = parse_record(mark.owner_part, forged).hash
    opening = clerk.agency.scope_opening("clerk")
    invented = Grant(
        key=clerk.signer.public_key, scope=scope_commitment(opening), valid_from=0, valid_until=1
    )
    entry = sign_public(
        [format_governance(invented)],
        ledger_id=clerk.workspace.ledger_id,
        agency=clerk.agency.name,
        created_day=0,
        signer=key("the node"),
    )
    own_grant = [make_leaf(entry, prev=bytes(32), received_hour=0).raw, opening]

    def with_forged(answer: dict[str, Any]) -> dict[str, Any]:
        rows = answer["records"]
        return {"records": [[row[0], forged, *row[2:]] if row[1] == mark.shown_part else row for row in rows]}

    def with_forged_hash(answer: dict[str, Any]) -> dict[str, Any]:
        return {"hashes": [forged_hash if name == mark.hash else name for name in answer["hashes"]]}

    @contextmanager
    def origin_of_mark() -> Iterator[None]:
        honest = Refetch.origin
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(
                Refetch, "origin", lambda *given: honest(*given) or honest(given[0], given[1], mark.hash)
            )
            yield

    lies = [  # those about rights come first, because the workspace remembers rights that were once proven
        [changed("origin", lambda _: {"grants": [own_grant]})],
        [changed("origin", lambda _: {"cards": []})],
        [changed("copies", with_forged), origin_of_mark()],
        [changed("copies", with_forged), origin_of_mark(), changed("origin", with_forged_hash)],
    ]
    for lie in lies:
        with ExitStack() as stack:
            for change in lie:
                stack.enter_context(change)
            missing = fetch(new)
        assert mark.pseudonym in missing.failed and not missing.waiting
        assert "5" not in marks_at(new)
        with at_work(new) as session:
            queue_pupils(session, missing.failed)
    with changed("copies", with_forged):
        fetch(new)
    with unlocked_office(new.home) as office:
        assert "could not prove" in office.get("classes")
        assert "could not prove" not in office.press("Try again")
    assert shown_at(new) == shown_at(clerk)


def test_the_missing_records_that_release_0_5_0_has_stored_are_read(clerk: Clerk) -> None:
    stored = {"queued": [b"pupil"], "is_node_too_old": True}
    SealedValue(MISSING.name, dict, MISSING.backup).write(clerk.store, stored)
    assert MISSING.read(clerk.store) == MissingRecords(queued=frozenset({b"pupil"}))
