"""The proposals that an upgrade has kept reach their clerk, and end as the families were promised."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from ledger import codec, crypto
from ledger.records.requests import MS_PER_DAY
from node.records.family.proposals import DAYS_KEPT
from node.records.store.datakeys import KeyAbsence
from node.records.store.sealed_table import SealedTable
from pledger.protocol.proposals import PAGE_MAX, SealedProposal, ask_proposals, open_proposal
from tests.support.going_back import DatabaseCopy
from tests.support.proposals import go_back_to_proposals
from tests.support.school import OfficeStaff, Parent, School, end_slip, key_record
from tests.support.staff_requests import NOW_MS

pytestmark = pytest.mark.slow

TODAY = NOW_MS // MS_PER_DAY


def upgrade_with(school: School, parent: Parent, count: int = 1) -> list[int]:
    """Store proposals as 0.5.0 did, and upgrade the node; return their data keys."""
    stores, clerk = school.node.stores, school.person().signer.public_key
    pseudonym = key_record(school, parent).pseudonym
    go_back_to_proposals(stores.database)
    details, contents = (
        SealedTable(stores.database, stores.data_keys, name) for name in ("proposal", "proposal_content")
    )
    typed = codec.encode([parent.slip, "contest_award", {"title": "Chess"}, b"a photo"])
    sealed = crypto.seal(crypto.SealPurpose.PROPOSAL, crypto.sealing_key_of(clerk), typed)
    with stores.database.transaction():
        for number in range(count):
            name = number.to_bytes(16)
            stored = {
                "id": name,
                "pseudonym": pseudonym,
                "slip": parent.slip,
                "holder": "guardian",
                "sender": parent.signer.public_key,
                "desk": clerk,
                "loss": b"",
                "erasures": [],
                "sent_ms": NOW_MS,
                "changed": TODAY,
                "note": b"",
                "state": "waiting",
                "reason": "",
                "record": b"",
            }
            details.add((codec.encode(stored), b""), id=name, owner=b"", sent=TODAY, checked=TODAY)
            contents.add((sealed, b""), id=name, school=stores.data_keys.school_tag(pseudonym, "proposals"))
    data_keys = [*details.data_keys("1 = 1"), *contents.data_keys("1 = 1")]
    school.restart()
    return data_keys


def proposals_for(school: School, name: str = "clerk") -> list[SealedProposal]:
    person = school.person(name)
    proposals = person.run(ask_proposals(person.asker()))
    assert isinstance(proposals, list), proposals
    return proposals


def test_only_its_clerk_gets_a_proposal(school: School, parent: Parent, office: OfficeStaff) -> None:
    upgrade_with(school, parent, PAGE_MAX + 1)
    school.node.records.enter_journal(NOW_MS + MS_PER_DAY // 24)
    proposals = proposals_for(school)
    assert [proposal.id for proposal in proposals] == [number.to_bytes(16) for number in range(PAGE_MAX + 1)]
    achievement = open_proposal(proposals[0], school.person().signer)
    assert (achievement.fields, achievement.photo) == ({"title": "Chess"}, b"a photo")
    assert proposals_for(school, office.deputy.name) == []


@pytest.mark.parametrize(
    "end",
    [
        lambda _, parent: parent.ask("erase", kinds=["subject_result"], period=""),
        lambda school, parent: end_slip(school, key_record(school, parent)),
    ],
    ids=["erasure", "end of the slip"],
)
def test_a_proposal_that_has_ended_is_destroyed_also_in_an_older_copy(
    school: School, parent: Parent, end: Callable[[School, Parent], object]
) -> None:
    data_keys = upgrade_with(school, parent)
    older_keys = DatabaseCopy(school.agency.config().keys_database)
    end(school, parent)
    assert proposals_for(school) == []
    school.node.records.enter_journal(NOW_MS + MS_PER_DAY // 24)
    assert not school.node.stores.database.rows("SELECT id FROM kept_proposal_content")
    school.node.close()
    older_keys.put_back()
    school.node = school.agency.node()
    assert set(map(school.node.stores.data_keys.key, data_keys)) == {KeyAbsence.ERASED}


def test_a_proposal_waits_for_ninety_days(school: School, parent: Parent) -> None:
    data_keys = upgrade_with(school, parent)
    for days, is_erased in ((DAYS_KEPT, False), (DAYS_KEPT + 1, True)):
        school.node.records.enter_journal(NOW_MS + days * MS_PER_DAY)
        keys = map(school.node.stores.data_keys.key, data_keys)
        assert {key is KeyAbsence.ERASED for key in keys} == {is_erased}
