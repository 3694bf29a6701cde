"""Shares: a family shows records to another agency by a number, for a purpose, until the share ends."""

import shutil

import pytest

from ledger import codec
from ledger.records.slip import share_of, share_tag
from pledger.protocol.signed_request import (
    FAMILY_ANSWER_BYTES,
    FAMILY_REQUEST_BYTES,
    Query,
    ask_scopes,
    format_request,
)
from tests.support.agencies import SCHOOL, mark
from tests.support.school import opened
from tests.support.shares import NUMBER, OTHER, TERMS, SharingLedger
from tests.support.staff_requests import HOUR_MS, MS_PER_DAY, NOW_MS, Person, take

pytestmark = pytest.mark.slow

MARK = mark("anna")


def test_the_recipient_sees_what_the_family_named_and_the_family_sees_that(region: SharingLedger) -> None:
    """The answer contains nothing by which two agencies could match a child."""
    clerk, consent = region.visitor(), region.allow()
    for hour in (0, 1):
        answer = clerk.ask()
        assert isinstance(answer, dict)
        [shown] = answer["records"]
        assert shown.pop("by")["title"] == SCHOOL.title
        assert shown == {"kind": "subject_result", "period": MARK.period, "fields": MARK.fields}
        seen = codec.encode(answer)
        assert not any(secret in seen for secret in (MARK.hash, MARK.pseudonym, MARK.shown_part[-16:]))
        looks = [look for look in region.parent.see()["looks"] if look["agency"] == "sport"]
        assert {(look["role"], look["purpose"], look["outcome"], look["act"]) for look in looks} == {
            ("clerk", "admission", "shown", consent.hex())
        }
        assert region.school.node.records.enter_journal(NOW_MS + (hour + 1) * HOUR_MS).kept_back == 0


def test_numbers_that_are_not_for_the_asker_have_one_answer(region: SharingLedger) -> None:
    """Unknown and foreign numbers get the same refusal, and the family hears of existing numbers."""
    region.allow()
    clerk, stranger = region.visitor(), region.visitor("centre")
    assert clerk.ask(OTHER) == stranger.ask() == "node.unreadable"
    assert clerk.ask(agency="centre") == "author.unknown"
    assert clerk.ask(scopes=(region.ledger.agencies["centre"].scope_opening("clerk"),)) == "node.unreadable"
    [look] = region.parent.see()["looks"]
    assert (look["agency"], look["outcome"]) == ("centre", "refused")


def test_a_role_that_the_list_does_not_name_for_the_purpose_sees_nothing(region: SharingLedger) -> None:
    region.allow()
    assert region.visitor(name="coach", role="coach").marks() == []
    assert [look["outcome"] for look in region.parent.see()["looks"]] == ["refused"], "nothing was shown"


def test_no_other_no_of_the_family_ends_by_sharing(region: SharingLedger) -> None:
    """Restrictions, erasures and objections hold, whether they came before or after the share."""
    clerk, parent = region.visitor(), region.parent
    region.allow()
    for act, arguments in {
        "restrict": {"scope": "showing"},
        "erase": {"kinds": ["subject_result"], "period": ""},
        "dispute": {"record": MARK.hash, "reason": "wrong_fact"},
    }.items():
        no = parent.ask(act, **arguments)
        assert isinstance(no, dict)
        assert clerk.marks() == [], act
        assert isinstance(parent.ask("withdraw", record=no["record"]), dict)
        assert clerk.marks(), act
    assert isinstance(parent.ask("restrict", scope="showing"), dict)
    assert isinstance(parent.ask("erase", kinds=["project"], period=""), dict)
    assert clerk.marks() == []


def test_a_withdrawn_number_is_dead_and_whoever_saw_something_destroys_notes(region: SharingLedger) -> None:
    """The family sees who still keeps notes, and staff who saw nothing learn nothing of the consent."""
    clerk, late, parent = region.visitor(), region.visitor(name="late"), region.parent
    consent = region.allow()
    assert isinstance(clerk.ask(), dict)
    share = {"record": consent, "by": "you", "turn": "", "kinds": ["subject_result"]}
    share |= {"recipient": "sport", "purpose": "admission"}
    active = {"state": "active", "day": "2026-12-31", "actions": ["undo"], "ended": "", "keeping": []}
    assert parent.see()["shares"] == [share | active | {"ended_by": "", "ended_hour": 0}]
    assert isinstance(parent.ask("withdraw", record=consent), dict)
    assert clerk.ask() == {"ended": "2026-09-04"} and late.ask() == "node.unreadable"
    ended = {"state": "ended", "day": "2026-09-04", "actions": [], "ended": "2026-09-04"}
    ended |= {"ended_by": "you", "ended_hour": NOW_MS // HOUR_MS}
    assert parent.see()["shares"] == [share | ended | {"keeping": [["clerk", "school-1"]]}]
    kept_back = [
        region.school.node.records.enter_journal(NOW_MS + hour * HOUR_MS).kept_back for hour in (1, 2)
    ]
    assert kept_back[-1] == 0
    clerk.now_ms = late.now_ms = parent.now_ms = NOW_MS + 2 * HOUR_MS
    assert late.ask(word="destroyed") == late.ask(word="ended") == "node.unreadable"
    assert clerk.ask(word="destroyed") == {"ended": "2026-09-04"}
    assert parent.see()["shares"][0]["keeping"] == []


def test_a_consent_ends_on_its_last_day(region: SharingLedger) -> None:
    clerk = region.visitor()
    region.allow(until="2026-09-10")
    assert isinstance(clerk.ask(), dict)
    looks = region.parent.see()["looks"]
    assert clerk.ask(word="ended") == {"ended": ""} and region.parent.see()["looks"] == looks
    clerk.now_ms = NOW_MS + 7 * MS_PER_DAY
    assert clerk.ask() == clerk.ask(word="ended") == {"ended": "2026-09-10"}


def test_a_number_leads_to_one_child(region: SharingLedger) -> None:
    """A second family that draws the same number must draw again."""
    region.allow()
    other = opened(region.school.print_slip("boris"))
    share = share_of(NUMBER, region.school.agency.world.ledger_id, "district")
    terms = TERMS | {"kinds": ["subject_result"], "share": share_tag(share)}
    for hour in (1, 2):
        assert other.ask("allow", **terms) == "node.unreadable"
        assert region.school.node.records.enter_journal(NOW_MS + hour * HOUR_MS).kept_back == 0


def test_staff_learn_from_their_own_node_what_to_show_elsewhere(region: SharingLedger) -> None:
    agency = region.school.agency
    take(region.school.node, agency, agency.grant("other"))
    scopes = Person(agency, region.school.node).run(ask_scopes(Person(agency, region.school.node).asker()))
    assert scopes == (agency.scope_opening("clerk"),)


def test_a_revoked_key_asks_in_vain(region: SharingLedger) -> None:
    region.allow()
    clerk, home = region.visitor(), region.ledger.agencies["sport"]
    assert isinstance(clerk.ask(), dict)
    region.ledger.append("sport", home.revoke())
    region.ledger.copy_log("district", "sport")
    assert clerk.ask() == "author.revoked"


def test_whoever_destroys_notes_before_the_end_and_looks_again_has_notes(region: SharingLedger) -> None:
    """Otherwise all staff would report the destruction after the first look."""
    clerk, consent = region.visitor(), region.allow()
    assert isinstance(clerk.ask(), dict)
    assert clerk.ask(word="destroyed") == {"ended": ""}
    assert "records" in clerk.ask()
    assert isinstance(region.parent.ask("withdraw", record=consent), dict)
    assert region.parent.see()["shares"][0]["keeping"] == [["clerk", "school-1"]]


def test_who_destroys_the_notes_of_two_numbers_at_once_keeps_none(region: SharingLedger) -> None:
    """The second report within an hour is about another number, so the report is no repetition."""
    clerk, numbers = region.visitor(), (NUMBER, OTHER)
    for number in numbers:
        consent = region.allow(number)
        assert isinstance(clerk.ask(number), dict)
        assert isinstance(region.parent.ask("withdraw", record=consent), dict)
    for number in numbers:
        assert clerk.ask(number, word="destroyed") == {"ended": "2026-09-04"}
    assert [share["keeping"] for share in region.parent.see()["shares"]] == [[], []]


def test_nobody_elsewhere_fills_a_childs_page_by_looking(region: SharingLedger) -> None:
    """Equal looks within an hour are recorded once, so that they hide no other looks."""
    clerk, _ = region.visitor(), region.allow()
    assert all("records" in clerk.ask() for _ in range(3))
    assert len(region.parent.see()["looks"]) == 1


def test_an_exam_that_no_family_can_erase_can_be_shared(region: SharingLedger) -> None:
    school, agency = region.school, region.school.agency
    take(school.node, agency, agency.grant("examiner", unit="exams", role="examiner", is_issuer=True))
    terms = {"term": "year", "result_type": "exam_ege", "scale": "pt100", "value": "87"}
    exam = mark("anna", "rus", number=50, issuer="exams", **terms)
    take(school.node, agency, agency.entry([exam], by="examiner", number=50))
    assert isinstance(region.parent.ask("erase", kinds=["subject_result"], period=""), dict)
    region.allow()
    assert region.visitor().marks() == ["87"]


def test_a_disputed_mark_that_is_recorded_again_is_still_disputed(region: SharingLedger) -> None:
    """The dispute ends only when the school records the value that the family named."""
    clerk, _, school = region.visitor(), region.allow(), region.school
    assert isinstance(region.parent.ask("dispute", record=MARK.hash, reason="wrong_fact", right="3"), dict)
    again = mark("anna", number=5, supersedes=MARK.hash)
    school.enter(again, number=5)
    assert clerk.marks() == []
    other = mark("anna", number=6, supersedes=again.hash, value="3")
    school.enter(other, number=6)
    assert clerk.marks() == ["3"]


def test_no_agency_makes_its_staff_a_guardian(region: SharingLedger) -> None:
    """Another agency can write a family's role into its own grants."""
    region.allow(kinds=["enrolment"], purpose="portfolio")
    assert region.visitor(name="false parent", role="guardian").marks() == []


def test_a_no_that_was_lost_with_keys_is_no_yes(region: SharingLedger) -> None:
    """An older ``keys.db`` opens the consent, but not the withdrawal of the consent."""
    clerk, consent, school = region.visitor(), region.allow(), region.school
    assert school.node.records.enter_journal(NOW_MS + HOUR_MS).kept_back == 0
    keys = school.agency.log_path.with_name("keys.db")
    school.node.close()
    shutil.copy(keys, keys.with_name("older"))
    school.node = clerk.node = region.parent.node = region.ledger.nodes["district"] = school.agency.node()
    assert "records" in clerk.ask()
    assert isinstance(region.parent.ask("withdraw", record=consent), dict)
    assert school.node.records.enter_journal(NOW_MS + 2 * HOUR_MS).kept_back == 0
    school.node.close()
    shutil.copy(keys.with_name("older"), keys)
    school.node = clerk.node = region.ledger.nodes["district"] = school.agency.node()
    clerk.now_ms = NOW_MS + 2 * HOUR_MS
    assert clerk.ask() == "node.unreadable"


def test_nobody_on_the_way_sees_by_its_length_what_a_query_finds(region: SharingLedger) -> None:
    clerk, consent = region.visitor(), region.allow()
    assert clerk.home is not None
    share = share_of(NUMBER, region.school.agency.world.ledger_id, "district")
    asked = {"agency": "sport", "share": share, "scopes": (clerk.home.scope_opening("clerk"),)}
    assert len(format_request(clerk.sign(Query(**asked)))) == FAMILY_REQUEST_BYTES
    sizes = [len(clerk.post(clerk.sign(Query(**asked))).body)]
    assert isinstance(region.parent.ask("withdraw", record=consent), dict)
    sizes += [len(clerk.post(clerk.sign(Query(word=word, **asked))).body) for word in ("query", "ended")]
    assert sizes == [FAMILY_ANSWER_BYTES + 48] * 3


def test_whoever_reads_a_consent_cannot_ask_by_it(region: SharingLedger) -> None:
    """A clerk of the school may read the consent, and may have a friend at the other agency."""
    consent = region.school.node.records.requests.stores.journal.pending
    clerk, name = region.visitor(), region.allow()
    [given] = [record for record in consent() if record.hash == name]
    assert clerk.ask(share=bytes.fromhex(given.fields["share"])) == "node.unreadable"
    assert "records" in clerk.ask()
