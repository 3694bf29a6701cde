"""A clerk's accepted entry is in the log, or she is told. She types only ``outbox send``. Nodes are real."""

import shutil
from dataclasses import replace
from pathlib import Path

import pytest

import pledger
from cli.office.web.jobs import Work
from cli.office.web.sender import OutboxSender
from cli.office.web.state import Office
from cli.terminal.options import now
from ledger.errors import Conflict, VerificationError
from ledger.log.leaf import parse_leaf
from ledger.origin import Head
from ledger.tlog.proof import parse_proof
from pledger.protocol.messages import Response, Unreachable
from pledger.protocol.procedures import checkpoint_in
from pledger.protocol.receipt_checks import prove_place
from pledger.workspace.sync import delivery
from pledger.workspace.sync.catch_up import catch_up
from tests.support.agencies import Nodes, wait_for
from tests.support.changed_answers import changing_answers, lose
from tests.support.clerks import MARK_FIELDS, Clerk, awards, grant
from tests.support.operator_commands import ask, founded, grant_by_command, say
from tests.support.pupil_changes import at_work
from tests.support.rest import at_rest
from tests.support.staff_workspace import PASSPHRASE
from tests.support.town import NAMES, Town

pytestmark = pytest.mark.slow


def town_of(folder: Path, nodes: Nodes, *names: str) -> Town:
    """Return running agencies, a clerk with a class, and a copy of the district's whole folder."""
    town = Town(folder, founded(folder / "agencies", names), nodes)
    town.start(*names)
    at_rest(nodes)
    grant(town.district, "clerk")
    town.clerk("clerk").enrol()
    at_rest(nodes)
    town.stop("district")
    shutil.copytree(town.district.directory, folder / "copy")
    town.start("district")
    at_rest(nodes)
    return town


@pytest.fixture
def alone(tmp_path: Path, nodes: Nodes) -> Town:
    return town_of(tmp_path, nodes, "district")


def clerk_in(town: Town) -> Clerk:
    return Clerk(town.district, "clerk", town.folder / "clerk")


def award(clerk: Clerk, number: int, code: int = 0) -> None:
    clerk.type("import", clerk.file("awards.csv", awards(1, number)), "--yes", code=code)


def put_copy_back(town: Town) -> None:
    town.stop("district")
    shutil.rmtree(town.district.directory)
    shutil.copytree(town.folder / "copy", town.district.directory)


def open_era(town: Town) -> None:
    if "district" in town.running:
        town.stop("district")
    ask("repair", "--dir", town.district.directory, "--reason", "key_lost", "--yes")
    town.running["district"] = town.nodes.serve(town.district, is_vouched=True)
    wait_for(lambda: town.district.status()["is_sequencing"], "the new era")


def test_a_lost_answer_before_a_new_era_blocks_no_outbox(alone: Town) -> None:
    clerk = clerk_in(alone)
    with changing_answers(lose):
        award(clerk, 1, code=5)
        say("staff", "revoke", "--yes", "ab" * 32, "--dir", alone.district.directory, code=5)
    open_era(alone)
    assert clerk.ask("outbox", "send")["recorded"] == 1
    assert clerk.ask("show", clerk.entries()[-1].entry_id.hex())["receipt"]["origin"] == "test/district/1"
    assert "that was waiting to be sent is now recorded" in grant_by_command(alone.district, "colleague")


@pytest.mark.parametrize("has_cards", [True, False])
def test_an_era_that_opens_during_a_command_is_an_ordinary_wait(alone: Town, has_cards: bool) -> None:
    clerk = clerk_in(alone)
    clerk.type("import", clerk.file("awards.csv", awards(1, 1)), "--yes", "--offline")
    with at_work(clerk) as session:
        catch_up(session)
        if not has_cards:
            session.followed = replace(session.follow(), cards=None, is_busy=True)
        open_era(alone)
        sent = catch_up(session, "send").delivery
    assert sent.unproven == {}
    assert isinstance(sent.stopped, Unreachable) and "has just begun a new era" in str(sent.stopped)
    assert clerk.ask("outbox", "send")["recorded"] == 1
    assert set(clerk.states()) == {"accepted"}


def test_an_era_that_opens_during_a_renewal_makes_no_receipt_false(alone: Town) -> None:
    """The first renewal sends the lost entry again, and the second finds it in the new era."""
    clerk = clerk_in(alone)
    award(clerk, 1)
    with at_work(clerk) as session:
        catch_up(session)
        put_copy_back(alone)
        open_era(alone)
        for _ in range(2):
            renewal = catch_up(session, "receipts").renewal
            assert renewal.findings == () and "has just begun a new era" in str(renewal.stopped)
    clerk.type("outbox", "send")
    assert checkpoint_in(clerk.entries()[-1].receipt or b"").origin == "test/district/2"


def test_a_receipt_of_an_era_without_a_card_is_false(alone: Town) -> None:
    def postdate(response: Response) -> Response:
        return replace(response, body=response.body.replace(b"test/district/1", b"test/district/2"))

    clerk = clerk_in(alone)
    with changing_answers(lose):
        award(clerk, 1, code=5)
    with changing_answers(postdate), at_work(clerk) as session:
        sent = catch_up(session, "send").delivery
    [error] = sent.unproven.values()
    assert sent.stopped is None and "has no card for the log test/district/2" in str(error)


def test_the_key_of_an_era_that_is_over_proves_only_what_the_next_era_keeps(alone: Town) -> None:
    """A thief has the old key, and shows a receipt from behind the kept part, or from another history."""
    clerk = clerk_in(alone)
    [stored] = clerk.entries()
    assert stored.receipt is not None
    index, size = parse_proof(stored.receipt).index, checkpoint_in(stored.receipt).size
    open_era(alone)
    with at_work(clerk) as session, session.client() as client:
        cards = session.require_cards()
        assert client.run(prove_place(stored.receipt, stored.entry_id, "district", cards)).index == index
        for kept_size in (index, size):
            kept = Head(era=1, size=kept_size, root=bytes(32))
            eras = {**cards.eras, "test/district/2": replace(cards.eras["test/district/2"], kept=kept)}
            with pytest.raises(VerificationError):
                client.run(
                    prove_place(stored.receipt, stored.entry_id, "district", replace(cards, eras=eras))
                )


def test_a_false_receipt_holds_up_no_other_entry(alone: Town, monkeypatch: pytest.MonkeyPatch) -> None:
    clerk = clerk_in(alone)
    monkeypatch.setattr(delivery, "TOGETHER_MAX", 1)
    with changing_answers(lose):
        award(clerk, 1, code=5)
    enrolment, waiting = clerk.entries()

    def spoil(response: Response) -> Response:
        is_spoiled = parse_leaf(parse_proof(response.body).extra or b"").header.entry_id == waiting.entry_id
        return replace(response, body=enrolment.receipt or b"") if is_spoiled else response

    with changing_answers(spoil):
        award(clerk, 2)
        mark = pledger.Fact("7a-01", "subject_result", dict(field.split("=") for field in MARK_FIELDS))
        pledger.Workspace(clerk.home, passphrase=PASSPHRASE).append(mark)
        assert clerk.ask("outbox", "send", code=1)["waiting"] == 1
    assert clerk.states() == ["accepted", "waiting", "accepted", "accepted"]


def test_what_a_stopped_copy_accepted_in_the_same_era_is_sent_again(alone: Town) -> None:
    clerk = clerk_in(alone)
    award(clerk, 1)
    assert "no entries are waiting" in clerk.type("outbox", "send").stdout
    put_copy_back(alone)
    alone.start("district")
    assert clerk.ask("outbox", "send")["sent_again"] == [clerk.entries()[-1].entry_id.hex()]


def test_a_program_that_waits_for_a_lost_entry_sends_it_again(alone: Town) -> None:
    school = pledger.Workspace(clerk_in(alone).home, passphrase=PASSPHRASE)
    mark = pledger.Fact("7a-01", "subject_result", dict(field.split("=") for field in MARK_FIELDS))
    [record] = school.append(mark).records
    put_copy_back(alone)
    alone.start("district")
    assert school.wait(record).entry == record.entry


def test_without_the_node_nobody_says_that_nothing_waits(alone: Town) -> None:
    alone.stop("district")
    assert "no entries are waiting" not in clerk_in(alone).type("outbox", "send", code=5).output
    assert clerk_in(alone).ask("outbox", "send", code=5)["unconfirmed"] == 1


@pytest.mark.parametrize("is_rival", [False, True])
def test_the_clerk_is_told_if_a_stopped_copy_accepted_in_an_era_of_its_own(
    alone: Town, is_rival: bool
) -> None:
    """Nobody can prove to her which era counts, so the node gets nothing until it opens a later era."""
    clerk = clerk_in(alone)
    open_era(alone)
    award(clerk, 1)
    put_copy_back(alone)
    if is_rival:
        open_era(alone)
    else:
        alone.start("district")
    size = at_rest_size(alone)
    assert clerk.ask("outbox", "send", code=5)["unconfirmed"] == 2
    award(clerk, 2, code=5)
    assert at_rest_size(alone) == size
    office = Office(clerk.home, now, lambda: None)
    OutboxSender(office)._send(clerk.signer, Work(number=0, title=""))
    assert isinstance(office.fault, Conflict)


def at_rest_size(town: Town) -> int:
    at_rest(town.nodes)
    return town.sizes("district")[0]


def test_a_rival_era_that_a_quorum_has_certified_gets_what_the_stopped_copy_accepted(
    tmp_path: Path, nodes: Nodes
) -> None:
    town = town_of(tmp_path, nodes, *NAMES)
    clerk = clerk_in(town)
    town.stop("centre", "sport")
    open_era(town)
    award(clerk, 1)
    entry = clerk.entries()[-1].entry_id.hex()
    put_copy_back(town)
    town.start("centre", "sport")
    open_era(town)
    at_rest(nodes)
    with at_work(clerk) as session:
        assert session.follow().era == "test/district/2"
    assert clerk.ask("show", entry)["receipt"]["origin"] == "test/district/2"
    assert clerk.ask("outbox", "send")["sent_again"] == [entry]
