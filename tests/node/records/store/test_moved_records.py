"""`node.records.store.moved_records`: which records are live after an era into which entries moved."""

from pathlib import Path

import pytest

from ledger.governance.public_records import Revoke
from ledger.records.endings import sort_of
from ledger.records.portfolio import Portfolio
from ledger.records.record import Record
from ledger.records.slip import slip_key
from node.scheduler import finish
from pledger.protocol.submission import Submission
from tests.support.agencies import YEAR, mark
from tests.support.forking_nodes import OWNER, SECOND, fork_with, late_branch, mend, pupils, restart, take
from tests.support.memory_ledger import key, record
from tests.support.portfolios import withdrawal
from tests.support.school import Parent, Staff, opened
from tests.support.staff_requests import HOUR_MS
from tests.support.virtual_network import Net, net_of

THREE = ("centre", "district", "sport")
ANNA = "anna"


def one_entry(net: Net, fact: Record, number: int, by: str = "clerk") -> Submission:
    return net.agencies[OWNER].entry([fact], by=by, number=number)


def portfolio(net: Net, pupil: str = ANNA) -> Portfolio:
    """Return a pupil's portfolio at the owner's node."""
    contents = net.peers[OWNER].node.contents
    return contents.admission().portfolio(mark(pupil).pseudonym, contents.record_schema)


@pytest.mark.slow
def test_after_a_move_each_record_is_judged_where_it_stands_now(net: Net) -> None:
    """A fact of both branches is live once, and moved records can be corrected and withdrawn."""
    wrong = mark(ANNA, number=0)
    kept = [
        mark(ANNA, "physics", number=1, value="4"),
        mark(ANNA, number=2, value="3", supersedes=wrong.hash),
    ]
    made = [
        mark(ANNA, "physics", number=3, value="5"),
        mark(ANNA, number=4, value="2", supersedes=wrong.hash),
        mark(ANNA, "chemistry", number=5),
        mark(ANNA, "history", number=6),
    ]
    lost = [one_entry(net, record, number) for number, record in enumerate(kept, 1)]
    moved = [one_entry(net, record, number) for number, record in enumerate(made, 3)]
    fork_with(net, [net.agencies[OWNER].enrol(ANNA)], lost, moved)
    assert [submission.entry.header.entry_id for submission in moved] == [
        leaf.header.entry_id for leaf in mend(net).plan.lists.moved
    ]
    take(net, lost)  # the restored node has lost their bodies: their authors post them again
    live = set(portfolio(net).live)
    assert {record.hash for record in (*kept, *made[2:])} <= live
    assert not {record.hash for record in (*made[:2], wrong)} & live

    submit = net.peers[OWNER].submit
    assert submit(one_entry(net, mark(ANNA, "chemistry", number=10), 10)) == 409
    assert submit(one_entry(net, mark(ANNA, number=11, supersedes=made[1].hash), 11)) == 409
    for number, old in enumerate((*kept, made[2]), 12):
        code = old.fields["subject_title"]
        right = mark(ANNA, code, number=number, value="2", supersedes=old.hash)
        assert submit(one_entry(net, right, number)) == 200
    assert submit(one_entry(net, withdrawal(made[3], pseudonym=ANNA, period=YEAR), 20)) == 200
    assert submit(one_entry(net, mark(ANNA, "history", number=21), 21)) == 200
    before = portfolio(net)
    restart(net, 10)
    net.wait_for(lambda: net.peers[OWNER].node.own.origin == SECOND, 60)
    assert portfolio(net) == before


@pytest.mark.slow
@pytest.mark.long
def test_a_moved_record_stays_live_if_the_log_has_the_familys_undo_only_after_it(net: Net) -> None:
    printed = slip_key(bytes(16))
    fields = {"holder": "guardian", "scope": "full", "made_by": "agency", "key": printed.public_key.hex()}
    slip = record("family_key", pseudonym=ANNA, printed=printed, **fields)
    fork_with(net, [net.agencies[OWNER].enrol(ANNA), one_entry(net, slip, 1)], pupils(net, [1]), [])
    peer = net.peers[OWNER]
    parent = opened(Parent(net.agencies[OWNER], peer.node, now_ms=peer.now_ms(), seed=bytes(16)))

    def log_requests() -> None:
        net.wait(2 * HOUR_MS / 1000)
        parent.now_ms = peer.now_ms()
        assert not peer.node.stores.journal.waiting()

    restriction = parent.ask("restrict", scope="recording")
    log_requests()
    assert "record" in parent.ask("withdraw", record=restriction["record"])
    physics = mark(ANNA, "physics", number=3)
    take(net, [one_entry(net, physics, 3)])
    log_requests()
    mend(net)
    assert physics.hash in portfolio(net).live and not portfolio(net).is_declined


@pytest.mark.slow
def test_what_was_set_aside_is_no_record_and_a_withdrawal_in_it_acts(net: Net) -> None:
    """The opening revokes the author, so the author's records must be written again."""
    wrong = mark(ANNA, number=0)
    made = [withdrawal(wrong, pseudonym=ANNA, period=YEAR), mark(ANNA, "physics", number=1)]
    moved = [one_entry(net, record, number) for number, record in enumerate(made, 1)]
    fork_with(net, [net.agencies[OWNER].enrol(ANNA)], pupils(net, [1]), moved)
    planned_era = mend(net, revokes=(Revoke(key=key(f"{OWNER} clerk").public_key, suspect_from=None),))
    assert len(planned_era.plan.lists.rejected) == 2
    assert [sort_of(leaf.header) for leaf in planned_era.plan.lists.moved] == ["ending"]
    assert {wrong.hash, made[1].hash}.isdisjoint(portfolio(net).live)
    take(net, [net.agencies[OWNER].grant("second")])
    submit = net.peers[OWNER].submit
    assert submit(one_entry(net, mark(ANNA, number=2, supersedes=wrong.hash), 2, "second")) == 409
    assert submit(one_entry(net, mark(ANNA, "physics", number=3), 3, "second")) == 200
    assert submit(one_entry(net, mark(ANNA, number=4), 4, "second")) == 200


@pytest.mark.slow
def test_a_late_entry_is_appended_and_its_conflicts_are_nobodys_fault(tmp_path: Path) -> None:
    """The entry is appended although the log has other records of the same facts by now."""
    with net_of(tmp_path, *THREE, "youth") as net:
        again = net.agencies[OWNER].enrol("hidden", number=500)
        hidden, _ = late_branch(net, [again])
        contents = net.peers[OWNER].node.contents
        net.wait_for(lambda: contents.is_missing_bodies(hidden.entry.header.entry_id), 30)
        assert contents.awaited().entries == 1
        take(net, [hidden])  # its author posts again what the disk has lost
        assert again.private is not None and hidden.private is not None
        live = set(portfolio(net, "hidden").live)
        marks = [
            next(record for record in submission.private.records if record.kind == "subject_result")
            for submission in (again, hidden)
        ]
        assert marks[0].hash in live and marks[1].hash not in live


@pytest.mark.slow
def test_moved_records_count_again_when_their_lost_grant_is_repeated(net: Net) -> None:
    agency = net.agencies[OWNER]
    moved = agency.enrol(ANNA, by="newcomer")
    fork_with(net, [], pupils(net, [1]), [agency.grant("newcomer"), moved])
    database = net.peers[OWNER].node.stores.database
    with database.transaction():
        database.write("DELETE FROM scope")
    mend(net)
    assert not portfolio(net).live
    take(net, [agency.grant("newcomer", about=None)])
    assert len(portfolio(net).live) == 3


@pytest.mark.slow
def test_a_withdrawal_that_does_not_stand_destroys_nothing(net: Net) -> None:
    """A colleague confirms the withdrawal after the repair has kept a correction instead."""
    agency, wrong = net.agencies[OWNER], mark(ANNA, number=0)
    right = one_entry(net, mark(ANNA, number=1, value="3", supersedes=wrong.hash), 1)
    hidden = record(number=2, supersedes=wrong.hash, period=YEAR, reason_code="misfiled")
    fork_with(net, [agency.enrol(ANNA)], [right], [one_entry(net, hidden, 2)])
    mend(net)
    take(net, [right, agency.grant("deputy")])
    node = net.peers[OWNER].node
    said = Staff(agency, node, "deputy").ask("confirm", request=hidden.hash)
    assert node.stores.bodies.state(wrong.hash) == "held", said


@pytest.mark.slow
def test_a_summary_does_not_stand_in_for_moved_records(net: Net) -> None:
    """Both branches enrol the pupil with the same mark, so the moved records are displaced."""
    agency = net.agencies[OWNER]
    kept = agency.enrol(ANNA)
    fork_with(net, [], [kept], [agency.enrol(ANNA, number=500)])
    mend(net)
    take(net, [kept, one_entry(net, mark(ANNA, "art", number=1), 1)])
    parts = net.peers[OWNER].node.records.requests
    schema = parts.portfolios.record_schema
    pseudonym = mark(ANNA).pseudonym
    assert parts.contents.admission().has_summary(pseudonym, schema)
    assert finish(parts.portfolios.keys_and_enrolments(pseudonym)).live.keys() <= portfolio(net).live.keys()
    assert parts.contents.admission().summaries_without([mark(ANNA)], schema) == {}
