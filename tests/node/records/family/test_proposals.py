"""Proposals go from an opened slip to its school's desk and back, and end when they have to."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from ledger import crypto
from ledger.origin import Place
from node.directory.banned_keys import ban_keys
from node.records.family import proposals
from node.records.family.proposals import DAYS_KEPT, UNDECIDED_MAX
from node.records.store.datakeys import KeyAbsence
from node.records.store.losses import Loss
from node.records.store.wrapping_keys import GONE_AFTER_DAYS, RENEWED_AFTER_DAYS
from pledger.protocol.proposal import SEALED_BYTES_MAX, open_content
from tests.support.memory_ledger import DAY, record, seed
from tests.support.portfolios import withdrawal
from tests.support.proposals import CHESS, NOTE, jpeg, proposal_terms, propose
from tests.support.region import answered
from tests.support.school import (
    ANNA,
    OfficeStaff,
    Parent,
    School,
    Staff,
    end_slip,
    key_record,
    opened,
    two_parents,
)

SCHOOL = {"school": "school-1"}
AWARD = record("contest_award", **CHESS)
ERASE_AWARDS: dict[str, Any] = {"kinds": ["contest_award"], "period": ""}


@pytest.fixture
def desk(office: OfficeStaff) -> Staff:
    assert office.clerk.ask("desk", is_open=1, **SCHOOL) == {}
    return office.clerk


def second_clerk(school: School) -> Staff:
    school.take(school.agency.grant("second"))
    return Staff(school.agency, school.node, "second")


def states(parent: Parent) -> list[tuple[str, str, bool]]:
    return [(sent["state"], sent["reason"], bool(sent["note"])) for sent in parent.see()["proposals"]]


def stored(school: School) -> tuple[int, int]:
    """Return how many states and how many contents the node has."""
    count = "SELECT count(*) FROM {} WHERE sealed IS NOT NULL".format
    database = school.node.stores.database
    return database.value(count("proposal")), database.value(count("proposal_content"))


def is_refused(answer: object) -> bool:
    return isinstance(answer, str)


def try_to_propose(parent: Parent, desk: Staff) -> object:
    return parent.ask("propose", **proposal_terms(crypto.sealing_key_of(desk.signer.public_key), parent.slip))


def test_a_proposal_reaches_the_desk_with_the_pupil_that_the_node_names(
    school: School, desk: Staff, parent: Parent
) -> None:
    offered = parent.see()["proposing"]
    assert (offered["limit"], offered["earliest"]) == ("", "")
    assert offered["kinds"]["contest_award"] == ["title", "date"] and "certificate" not in offered["kinds"]
    idle = answered(desk.ask("digest", schools=[]))["digest"]
    sent = propose(parent)
    assert answered(desk.ask("digest", schools=[]))["digest"] != idle
    school.restart()
    desk.node = school.node
    [listed] = answered(desk.ask("proposals", **SCHOOL))["waiting"]
    assert (listed["proposal"], listed["pseudonym"], listed["slip"]) == (sent, ANNA[0].pseudonym, parent.slip)
    content = open_content(answered(desk.ask("proposal", proposal=sent))["sealed"], desk.signer)
    assert (content.fields, content.photo) == (CHESS, jpeg())
    assert [(seen["state"], seen["note"]) for seen in parent.see()["proposals"]] == [("waiting", NOTE)]


def test_without_a_desk_nothing_is_taken(office: OfficeStaff, parent: Parent) -> None:
    assert parent.see()["proposing"] == {
        "desk": b"",
        "earliest": "",
        "kinds": {},
        "limit": "no_desk",
    }
    assert try_to_propose(parent, office.clerk) == {"limit": "no_desk"}


def test_every_opened_slip_proposes_and_sees_only_its_own(school: School, desk: Staff) -> None:
    pupil, unopened = (
        opened(school.print_slip("anna", holder="pupil", scope="see_only")),
        school.print_slip("boris"),
    )
    mother, sent = opened(school.print_slip("anna", "mother", by_two=True)), propose(pupil)
    assert try_to_propose(unopened, desk) == "node.unreadable"
    assert states(mother) == [] and mother.ask("take_back", proposal=sent) == "node.unreadable"
    assert pupil.ask("take_back", proposal=sent) == {"state": "waiting"}
    assert stored(school) == (0, 0) and is_refused(
        desk.ask("answer", proposal=sent, reason="original", record=b"")
    )


def test_only_a_clerk_of_the_school_opens_the_desk_and_only_the_desk_reads(
    school: School, office: OfficeStaff, desk: Staff, parent: Parent
) -> None:
    sent, second = propose(parent), second_clerk(school)
    for outsider in (office.deputy, office.elsewhere):
        assert is_refused(outsider.ask("desk", is_open=1, **SCHOOL))
        assert is_refused(outsider.ask("proposals", **SCHOOL))
    for other in (office.deputy, office.elsewhere, second):
        assert is_refused(other.ask("proposal", proposal=sent))
        assert is_refused(other.ask("answer", proposal=sent, reason="original", record=b""))
        assert is_refused(other.ask("mute", is_muted=1, pseudonym=ANNA[0].pseudonym, slip=parent.slip))
    told = answered(second.ask("proposals", **SCHOOL))
    assert (told["desk"], told["count"], told["waiting"]) == (desk.signer.public_key, 1, [])


def test_an_answer_names_a_reason_or_an_achievement_of_the_same_pupil(
    school: School, desk: Staff, parent: Parent
) -> None:
    sent, of_boris = propose(parent), record("contest_award", pseudonym="boris", **CHESS)
    school.enter(AWARD, of_boris, number=5)
    for reason, name in (
        ("", b""),
        ("", of_boris.hash),
        ("", ANNA[2].hash),
        ("original", AWARD.hash),
        ("?", b""),
    ):
        assert is_refused(desk.ask("answer", proposal=sent, reason=reason, record=name))
    assert desk.ask("answer", proposal=sent, reason="unreadable", record=b"") == {}
    assert states(parent) == [("declined", "unreadable", True)] and stored(school) == (1, 0)
    assert is_refused(desk.ask("answer", proposal=sent, reason="", record=AWARD.hash))


@pytest.mark.parametrize("end", ["withdrawn", "erased"])
def test_a_recorded_proposal_keeps_no_title_and_ends_with_its_record(
    school: School, desk: Staff, parent: Parent, end: str
) -> None:
    sent = propose(parent)
    corrected = record("contest_award", number=1, supersedes=AWARD.hash, **{**CHESS, "result": "1st place"})
    school.enter(AWARD, number=5)
    assert desk.ask("answer", proposal=sent, reason="", record=AWARD.hash) == {}
    school.enter(corrected, number=6)
    [seen] = parent.see()["proposals"]
    assert (seen["state"], seen["note"], seen["record"]) == ("recorded", b"", corrected.hash)
    if end == "withdrawn":
        school.enter(withdrawal(corrected), number=7)
    else:
        answered(parent.ask("erase", **ERASE_AWARDS))
    assert states(parent) == []


def test_the_limits_of_a_slip_a_school_and_the_node(
    school: School, desk: Staff, parent: Parent, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Taking back makes room among those that wait, but not in the year."""
    monkeypatch.setattr(proposals, "YEARLY_MAX", UNDECIDED_MAX + 1)
    sent, other = [propose(parent) for _ in range(UNDECIDED_MAX)], opened(school.print_slip("boris"))
    assert try_to_propose(parent, desk) == {"limit": "undecided"}
    with monkeypatch.context() as patch:
        patch.setattr(proposals, "SCHOOL_MAX", UNDECIDED_MAX)
        assert try_to_propose(other, desk) == {"limit": "full"}
    object.__setattr__(school.node.records.requests.access, "proposals_max", UNDECIDED_MAX)
    assert try_to_propose(other, desk) == {"limit": "full"}
    answered(parent.ask("take_back", proposal=sent[0]))
    answered(parent.ask("take_back", proposal=propose(parent)))
    assert try_to_propose(parent, desk) == {"limit": "yearly"}
    too_large = proposal_terms(other.see()["proposing"]["desk"], "") | {"sealed": bytes(SEALED_BYTES_MAX + 1)}
    assert other.ask("propose", **too_large) == "node.malformed"


def test_a_muted_slip_is_declined_until_the_desk_takes_it_again(desk: Staff, parent: Parent) -> None:
    slip = {"pseudonym": ANNA[0].pseudonym, "slip": parent.slip}
    propose(parent)
    assert desk.ask("mute", is_muted=1, **slip) == {}
    assert states(parent) == [("declined", "muted", True)] and try_to_propose(parent, desk) == {
        "limit": "muted"
    }
    assert answered(desk.ask("proposals", **SCHOOL))["muted"] == [list(slip.values())]
    assert desk.ask("mute", is_muted=0, **slip) == {}
    propose(parent)


def restore(office: OfficeStaff) -> None:
    node, loss = office.school.node, seed("loss")
    node.stores.losses.note(
        Loss(id=loss, reason=None, day=DAY, since=0, place=Place(1, node.own.sequencer.state.size))
    )
    answered(office.clerk.ask("resent", loss=loss))


def ban_clerk(office: OfficeStaff) -> None:
    ban_keys(office.school.agency.directory, [office.clerk.signer.public_key])


LOSSES: dict[str, tuple[Callable[[OfficeStaff], object], str, str]] = {
    "closed": (lambda office: office.clerk.ask("desk", is_open=0, **SCHOOL), "desk", "no_desk"),
    "taken over": (lambda office: second_clerk(office.school).ask("desk", is_open=1, **SCHOOL), "desk", ""),
    "revoked": (lambda office: office.school.take(office.school.agency.revoke("clerk")), "desk", "no_desk"),
    "banned": (ban_clerk, "desk", "no_desk"),
    "restored by release 0.4.0": (restore, "restored", "no_desk"),
    "expired": (lambda office: office.later(days=DAYS_KEPT + 1), "expired", ""),
}


@pytest.mark.parametrize("event", LOSSES)
def test_a_lost_proposal_has_no_content_and_its_sender_is_told(
    office: OfficeStaff, desk: Staff, parent: Parent, event: str
) -> None:
    happen, reason, limit = LOSSES[event]
    propose(parent)
    happen(office)
    assert states(parent) == [("lost", reason, True)] and stored(office.school) == (1, 0)
    assert parent.see()["proposing"]["limit"] == limit
    if event == "taken over":
        assert try_to_propose(parent, desk) == {"limit": "desk_changed"}


def leave(office: OfficeStaff, *_: Parent) -> None:
    transfer = record("transfer", from_org="school-1", exit_type="transferred", date="2026-09-03")
    office.school.enter(transfer, number=5)
    answered(office.clerk.ask("proposals", **SCHOOL))


def erase_on_paper(office: OfficeStaff, *_: Parent) -> None:
    office.both(office.clerk.form({"action": "erase", "arguments": ERASE_AWARDS}))


DROPS: dict[str, tuple[Callable[[OfficeStaff, Parent, Parent], object], str]] = {
    "no": (lambda _, __, father: father.ask("restrict", scope="recording"), "no_recording"),
    "erasure": (lambda _, __, father: father.ask("erase", **ERASE_AWARDS), "erasure"),
    "erasure on paper": (erase_on_paper, "erasure"),
    "new digits": (lambda _, mother, __: mother.open(), "digits"),
    "leaving": (leave, "left"),
}


@pytest.mark.parametrize("event", DROPS)
def test_a_no_an_erasure_new_digits_or_leaving_destroy_content_and_title(
    office: OfficeStaff, desk: Staff, event: str
) -> None:
    (happen, reason), (mother, father) = DROPS[event], two_parents(office.school)
    answered(desk.ask("answer", proposal=propose(mother), reason="original", record=b""))
    propose(mother)
    happen(office, mother, father)
    assert stored(office.school)[1] == 0
    assert states(mother) == [("dropped", reason, False)] and stored(office.school) == (1, 0)
    assert mother.see()["proposing"]["limit"] == (reason if event in ("no", "leaving") else "")


def test_the_end_of_a_slip_destroys_its_proposals(school: School, desk: Staff, parent: Parent) -> None:
    propose(parent)
    end_slip(school, key_record(school, parent))
    assert stored(school) == (0, 0) and try_to_propose(parent, desk) == {"ended": 1, "stolen": 0}


def test_upkeep_destroys_what_nobody_asks_about(office: OfficeStaff, desk: Staff, parent: Parent) -> None:
    propose(parent)
    for days, left in ((DAYS_KEPT, (1, 1)), (DAYS_KEPT + 1, (1, 0)), (2 * DAYS_KEPT + 2, (0, 0))):
        office.later(days=days)
        assert stored(office.school) == left
    office.later(days=365)
    assert office.school.node.stores.database.rows("SELECT 1 FROM proposal") == []


def test_a_destroyed_proposal_is_erased_from_older_copies_like_a_record(
    office: OfficeStaff, desk: Staff, parent: Parent
) -> None:
    """The journal lists its keys, so a restore erases them again, and the wrapping key expires."""
    stores, sent = office.school.node.stores, propose(parent)
    keys = stores.database.column("SELECT data_key FROM proposal UNION SELECT data_key FROM proposal_content")
    wrapping, _ = stores.data_keys.backup_secret(b"", 0)
    answered(parent.ask("take_back", proposal=sent))
    assert [stores.data_keys.key(number) for number in keys] == [KeyAbsence.ERASED] * 2
    assert sorted(stores.erasures.since(None).data_keys) == sorted(keys)
    for days in (0, RENEWED_AFTER_DAYS, GONE_AFTER_DAYS):
        office.later(days=days, hours=1)
    assert stores.data_keys.backup_secret(b"", wrapping) == (wrapping, None)


def test_after_the_agency_has_left_no_desk_is_open(school: School, desk: Staff, parent: Parent) -> None:
    propose(parent)
    school.leave()
    assert states(parent) == [("lost", "desk", True)] and try_to_propose(parent, desk) == "node.left"
    assert is_refused(desk.ask("desk", is_open=1, **SCHOOL))
