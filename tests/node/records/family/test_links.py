"""Links show the records that still hold to anybody who has the link, and to nobody else."""

import os
from datetime import date
from operator import itemgetter
from typing import Any

import pytest

from ledger import codec, crypto
from ledger.days import day_number, day_of
from ledger.origin import Place
from ledger.records.slip import SEALED_BYTES, name_hash, name_secret
from ledger.schema.record_types import school_year
from node.records.family import stored_links
from node.records.family.links import DAYS_MAX, LINKS_MAX
from node.records.family.stored_links import Link, link_table
from node.scheduler import finish
from tests.support.agencies import mark
from tests.support.links import NAME, OF_FAMILY, LinkReader, show, terms
from tests.support.memory_ledger import DAY, record, seed
from tests.support.school import (
    ANNA,
    BORIS,
    SHARED,
    OfficeStaff,
    Parent,
    School,
    come_of_age,
    end_slip,
    key_record,
    opened,
    two_parents,
)
from tests.support.staff_requests import HOUR_MS, MS_PER_DAY, NOW_MS

pytestmark = pytest.mark.slow


@pytest.fixture
def parent(school: School) -> Parent:
    """Return Anna's parent, with a slip that has the hash of Anna's name."""
    who = name_hash(NAME, name_secret(seed("slip anna ")[:16]))
    return opened(school.print_slip("anna", who=who.hex()))


def test_who_has_a_link_sees_the_records_and_the_name_that_the_school_meant(
    school: School, parent: Parent
) -> None:
    """The link survives a restart, and the family sees how often the link was opened."""
    link = show(school, parent)
    found = link.open()
    assert isinstance(found, dict) and (found["agency"], found["school"]) == ("district", "school-1")
    assert [seen["kind"] for seen in found["records"]] == ["subject_result"] and found["missing"] == 0
    padded = crypto.open_sealed(
        crypto.SealPurpose.NAME, crypto.sealing_seed_of(link.signer), found["sealed_name"]
    )
    secret, name, *_ = codec.decode(padded[2 : 2 + int.from_bytes(padded[:2])])
    assert name == NAME and name_hash(name, secret).hex() == found["who"]
    school.restart()
    link.node = school.node
    assert link.marks() == ["5"]
    [told] = parent.see()["links"]
    assert told == {
        "key": link.signer.public_key,
        "until": day_of(DAY + 30).isoformat(),
        "openings": 2,
        "visits": [[NOW_MS // HOUR_MS, 2]],
        "by_school": 0,
        **OF_FAMILY,
        "records": [ANNA[2].hash],
        "state": "active",
        "shown": 1,
        "turn": "",
        "day": day_of(DAY + 30).isoformat(),
        "by": "you",
        "actions": ["undo"],
        "own": told["own"],
    }


def test_the_preview_is_what_the_reader_gets(school: School, parent: Parent) -> None:
    """It stores nothing, and shows no record of another child."""
    school.enter(mark("anna", "art"), number=7)
    previewed = parent.ask("preview", records=ANNA[2].hash)
    assert parent.see()["links"] == []
    shown = show(school, parent).open()
    assert isinstance(shown, dict) and shown["years"][0]["held"] == 2
    assert previewed == {name: shown[name] for name in shown.keys() - {"until", "sealed_name", "who"}}
    other = parent.ask("preview", records=BORIS[2].hash)
    assert isinstance(other, dict) and (other["records"], other["missing"]) == ([], 1)
    child = opened(school.print_slip("anna", "child", by_two=True, holder="pupil", scope="see_only"))
    assert child.ask("preview", records=ANNA[2].hash) == "node.unreadable"


def test_the_node_says_why_a_link_and_a_share_show_nothing(school: School) -> None:
    mother, father = two_parents(school)
    show(school, mother)
    father.ask("allow", **SHARED)
    father.ask("restrict", scope="showing")
    [link], [share] = mother.see()["links"], mother.see()["shares"]
    assert (link["state"], link["shown"]) == ("restricted", 0)
    assert (share["state"], share["by"], share["recipient"]) == ("restricted", "other_parent", "")


def stored(school: School) -> list[Link]:
    table = link_table(school.node.stores.database, school.node.stores.data_keys)
    return [Link.of(*parts) for parts, _ in table.find("TRUE ORDER BY until")]


def test_an_ended_link_loses_its_name_and_stays_in_the_list(school: School, parent: Parent) -> None:
    hour = NOW_MS // HOUR_MS
    short, long = show(school, parent, days=1), show(school, parent)
    assert short.marks() and long.marks() and long.marks()
    assert parent.ask("end_link", key=long.signer.public_key) == {}
    parent.now_ms = short.now_ms = long.now_ms = NOW_MS + 2 * MS_PER_DAY
    expected = {
        long.signer.public_key: ("", "you", hour, [[hour, 2]]),
        short.signer.public_key: (day_of(DAY + 1).isoformat(), "", 0, [[hour, 1]]),
    }
    for _ in range(2):
        assert long.open() == short.open() == {"ended": 1, "stolen": 0}
        assert parent.ask("end_link", key=short.signer.public_key) == {}
        seen = parent.see()
        ended = {
            one["key"]: itemgetter("day", "ended_by", "ended_hour", "visits")(one)
            for one in seen["ended_links"]
        }
        assert (seen["links"], ended) == ([], expected)
        school.node.records.enter_journal(parent.now_ms)
    assert [link.terms.keys() for link in stored(school)] == [{"note", "is_part", "records"}] * 2
    assert parent.ask("link", **OF_FAMILY, **terms(short.secret, days=9)) == "node.unreadable"
    finish(school.node.records.requests.links.clear(day_number(date(2030, 8, 31))))
    assert len(stored(school)) == 2
    finish(school.node.records.requests.links.clear(day_number(date(2030, 9, 1))))
    assert stored(school) == []


def test_only_the_newest_ended_links_are_kept(
    school: School, parent: Parent, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(stored_links, "ENDED_MAX", 2)
    keys = [show(school, parent).signer.public_key for _ in range(3)]
    for key in keys:
        parent.ask("end_link", key=key)
        finish(school.node.records.requests.links.clear(DAY))
    assert {one["key"] for one in parent.see()["ended_links"]} == set(keys[1:])


def test_a_flood_of_visits_adds_no_row_and_nothing_open(
    school: School, parent: Parent, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(stored_links, "VISITED_HOURS_MAX", 2)
    link = show(school, parent)
    query = "SELECT key, owner, until, openings, data_key, length(sealed) FROM link"
    before = school.node.stores.database.rows(query), school.node.own.sequencer.state.size
    for hour in (0, 1, 2):
        link.now_ms = parent.now_ms = NOW_MS + hour * HOUR_MS
        assert all(link.marks() for _ in range(5))
    [(*columns, length)] = school.node.stores.database.rows(query)
    assert tuple(columns) == before[0][0][:-1] and length - before[0][0][-1] <= 64
    assert school.node.own.sequencer.state.size == before[1]
    [told] = parent.see()["links"]
    assert (told["openings"], told["visits"]) == (15, [[NOW_MS // HOUR_MS + hour, 5] for hour in (1, 2)])


def test_a_slip_gets_the_readers_answer_of_its_own_link_without_a_visit(school: School) -> None:
    mother, father = two_parents(school)
    link = show(school, mother)
    key = link.signer.public_key
    assert mother.ask("preview", link=key) == link.open()
    assert mother.see()["links"][0]["openings"] == 1
    assert father.ask("preview", link=key) == "node.unreadable"
    assert mother.ask("preview", link=key, records=b"") == "node.malformed"


def test_what_ends_a_record_ends_it_in_every_link(school: School, parent: Parent) -> None:
    """Corrections and erasures remove a record; disputes and restrictions hide it while they stand."""
    physics = mark("anna", "physics", number=4)
    school.enter(physics, number=4)
    link = show(school, parent, ANNA[2], physics)
    assert link.marks() == ["5", "5"]
    disputed = parent.ask("dispute", record=physics.hash, reason="wrong_fact")
    assert isinstance(disputed, dict) and link.marks() == ["5"]
    parent.ask("withdraw", record=disputed["record"])
    corrected = mark("anna", number=5, supersedes=ANNA[2].hash, value="4")
    school.enter(corrected, number=5)
    found = link.open()
    assert isinstance(found, dict) and found["missing"] == 1
    assert [seen["fields"]["subject_title"] for seen in found["records"]] == ["physics"]
    no = parent.ask("restrict", scope="showing")
    assert isinstance(no, dict) and link.open() == {"ended": 1, "stolen": 0}
    parent.ask("withdraw", record=no["record"])
    parent.ask("erase", kinds=["subject_result"], period="")
    assert link.marks() == []


def test_a_barred_parents_links_and_certificates_end_with_the_slip(school: School, parent: Parent) -> None:
    """New digits end nothing, and the other parent's certificate stays."""
    link, part = show(school, parent), show(school, parent, is_part=1)
    fathers = show(school, opened(school.print_slip("anna", "father", by_two=True)), is_part=1)
    assert parent.open() == {"opened": ""} and link.marks() == part.marks() == ["5"]
    end_slip(school, key_record(school, parent))
    assert link.open() == part.open() == {"ended": 1, "stolen": 0}
    assert fathers.marks() == ["5"]


def test_a_pupil_of_age_sees_every_certificate_that_still_works(
    school: School, parent: Parent, office: OfficeStaff
) -> None:
    """The parents' certificates and shares end, and the school's certificate stays."""
    paper, of_school = (
        show(school, parent, is_part=1),
        LinkReader(school.agency, school.node, secret=bytes(16)),
    )
    assert (
        office.clerk.ask("certificate", **terms(bytes(16)), pseudonym=ANNA[0].pseudonym, who=bytes(32)) == {}
    )
    assert isinstance(parent.ask("allow", **SHARED), dict) and school.shows_marks()
    anna = opened(come_of_age(office))
    assert not school.shows_marks()
    assert paper.open() == {"ended": 1, "stolen": 0} and of_school.marks() == ["5"]
    assert [link["key"] for link in anna.see()["links"]] == [of_school.signer.public_key]


def test_the_office_gives_a_certificate_that_the_family_sees_and_can_end(
    school: School, parent: Parent, office: OfficeStaff
) -> None:
    asked = terms(secret := os.urandom(16)) | {"pseudonym": ANNA[0].pseudonym, "who": bytes(32)}
    assert office.clerk.ask("certificate", **asked) == {}
    link = LinkReader(school.agency, school.node, secret=secret)
    assert link.marks() == ["5"] and link.open()["who"] == "00" * 32  # type: ignore[index]
    seen = parent.see()
    assert [look["outcome"] for look in seen["looks"]] == ["confirmed"]
    [told] = seen["links"]
    assert told["by_school"] == 1 and parent.ask("end_link", key=told["key"]) == {}
    assert link.open() == {"ended": 1, "stolen": 0}


def test_a_part_counts_no_openings_and_a_first_link_needs_no_records(school: School, parent: Parent) -> None:
    part, first = show(school, parent, is_part=1), LinkReader(school.agency, school.node, secret=bytes(16))
    assert parent.ask("link", **terms(bytes(16)) | OF_FAMILY | {"records": b""}) == {}
    assert (part.field("is_part"), first.field("is_part"), first.marks()) == (1, 0, [])
    assert {link["is_part"]: link["openings"] for link in parent.see()["links"]} == {1: 0, 0: 2}


def test_only_the_slip_that_made_a_link_replaces_its_note(school: School) -> None:
    mother, father = two_parents(school)
    link, note = show(school, mother), os.urandom(SEALED_BYTES)
    assert father.ask("link", key=link.signer.public_key, note=note) == "node.unreadable"
    assert mother.ask("link", key=link.signer.public_key, note=note) == {}
    assert [told["note"] for told in mother.see()["links"]] == [note] and link.marks() == ["5"]


@pytest.mark.parametrize(("day", "level"), [("2021-09-01", 6), ("2022-08-28", 0), ("2022-09-01", 0)])
def test_a_year_has_only_the_level_of_its_own_enrolment(
    school: School, parent: Parent, day: str, level: int
) -> None:
    """An enrolment in August states the class of the next school year."""
    period = "2022/2023" if day == "2022-09-01" else "2021/2022"
    old = record("subject_result", period="2021/2022", **{**ANNA[2].fields, "school_year": "2021/2022"})
    school.enter(record("enrolment", period=period, date=day, class_level=6), old, number=4)
    assert show(school, parent, old).field("levels") == {old.period: {old.fields["term"]: level}}


def test_the_marks_of_a_year_are_counted_at_each_opening(school: School, parent: Parent) -> None:
    """A mark that is left out, added later or disputed counts, also if the link shows no mark any more."""
    link = show(school, parent)
    year = {"period": ANNA[2].period, "has_gaps": 0, "later": 0}
    assert link.field("years") == [year | {"held": 1}]
    school.enter(mark("anna", "physics", number=4), number=4)
    assert link.marks() == ["5"] and link.field("years") == [year | {"held": 2}]
    parent.ask("dispute", record=ANNA[2].hash, reason="wrong_fact")
    assert link.marks() == [] and link.field("years") == [year | {"held": 2}]


def test_only_a_new_mark_of_a_later_term_is_called_later(school: School, parent: Parent) -> None:
    link = show(school, parent)
    school.enter(mark("anna", "physics", number=4), number=4)
    school.enter(mark("anna", number=5, term="q2"), number=5)
    [year] = link.field("years")
    assert (year["held"], year["later"]) == (3, 1)


def test_a_term_that_had_a_mark_when_the_link_was_made_is_never_later(school: School, parent: Parent) -> None:
    """The family leaves out a bad mark. Neither its correction nor the term's next mark ends the warning."""
    bad = mark("anna", number=4, term="q2", value="2")
    school.enter(bad, number=4)
    link = show(school, parent)
    assert link.field("years")[0]["later"] == 0
    school.enter(mark("anna", number=5, term="q2", value="3", supersedes=bad.hash), number=5)
    school.enter(mark("anna", "physics", number=6, term="q2"), number=6)
    [year] = link.field("years")
    assert (year["held"], year["later"]) == (3, 0)


@pytest.mark.parametrize(
    ("action", "arguments", "when_undone"),
    [("restrict", {"scope": "recording"}, 1), ("erase", {"kinds": ["subject_result"], "period": ""}, 0)],
)
def test_a_year_in_which_the_family_forbade_marks_has_gaps(
    school: School, parent: Parent, action: str, arguments: dict[str, Any], when_undone: int
) -> None:
    """Undoing the ban brings no mark back. An erasure that is undone in time has destroyed nothing."""
    year = school_year(day_of(DAY))
    recent = record("subject_result", pseudonym="anna", number=4, period=year, school_year=year)
    school.enter(recent, number=4)
    link = show(school, parent, recent)
    wish = parent.ask(action, **arguments)
    assert isinstance(wish, dict) and link.field("years")[0]["has_gaps"] == 1
    assert year in parent.see()["years_with_gaps"]
    parent.now_ms += MS_PER_DAY
    parent.ask("withdraw", record=wish["record"])
    assert link.field("years")[0]["has_gaps"] == when_undone


def test_an_objection_of_a_lost_slip_is_undone_with_another_slip(school: School, office: OfficeStaff) -> None:
    """The log takes the withdrawal too. A ban on showing outlasts the slip."""
    mother, father = two_parents(school)
    objection = mother.ask("dispute", record=ANNA[2].hash, reason="wrong_fact")
    ban = mother.ask("restrict", scope="showing")
    assert isinstance(objection, dict) and isinstance(ban, dict)
    assert father.ask("withdraw", record=objection["record"]) == "node.unreadable"
    for hours in range(1, 5):  # a record enters the log up to an hour after the record that it rests on
        office.later(hours=hours)
    end_slip(school, key_record(school, mother), father.now_ms)
    may_undo = {record["record"]: record["may_undo"] for record in father.see()["records"]}
    assert (may_undo[objection["record"]], may_undo[ban["record"]]) == (1, 0)
    assert isinstance(father.ask("withdraw", record=objection["record"]), dict)
    assert not any(record["disputed"] for record in father.see()["records"])
    assert school.node.records.enter_journal(father.now_ms + HOUR_MS).kept_back == 0


# Attacks.


def test_what_an_issuer_adds_after_the_child_has_left_is_shown_only_to_the_issuer(
    school: School, parent: Parent
) -> None:
    """The result would tell a violent parent, or the former school, where the child lives now."""
    exam = {"result_type": "exam_oge", "scale": "pt100", "value": "80", "term": "year", "issuer": "exams"}
    early, late = mark("anna", "russian", number=82, **exam), mark("anna", "physics", number=83, **exam)
    school.take(school.agency.grant("board", unit="exams", role="examiner", is_issuer=True))
    school.enter(early, by="board", number=82)
    left = {"date": day_of(DAY).isoformat(), "from_org": "school-1", "exit_type": "transferred"}
    school.enter(record("transfer", **left), number=90)
    school.enter(late, by="board", number=83)
    assert school.reads("board", late) and school.reads("clerk", early) and not school.reads("clerk", late)
    saved = parent.ask("see", proofs=1)
    assert isinstance(saved, dict) and repr(early.shown_part) in repr(saved)
    assert "physics" not in repr(saved) and repr(late.shown_part) not in repr(saved)
    assert "exams" not in [look["school"] for look in saved["looks"]]
    assert parent.ask("link", **terms(os.urandom(16), late), **OF_FAMILY) == "node.unreadable"
    assert show(school, parent, early).field("years")[0]["held"] == 2


@pytest.mark.parametrize("trick", ["withdraw", "correct"])
def test_the_former_school_uncovers_nothing_by_taking_the_leaving_back(
    school: School, parent: Parent, trick: str
) -> None:
    """What the issuer adds while the child is back is shown as usual."""
    exam = {"result_type": "exam_oge", "scale": "pt100", "value": "80", "term": "year", "issuer": "exams"}
    late, back = mark("anna", "physics", number=83, **exam), mark("anna", "russian", number=84, **exam)
    school.take(school.agency.grant("board", unit="exams", role="examiner", is_issuer=True))
    today = day_of(DAY).isoformat()
    left: dict[str, Any] = {"from_org": "school-1", "exit_type": "transferred"}
    transfer = record("transfer", date=day_of(DAY - 1).isoformat(), **left)
    school.enter(transfer, number=90)
    school.enter(late, by="board", number=83)
    assert school.reads("board", late)
    tricks = {
        "withdraw": record("transfer", number=91, supersedes=transfer.hash, reason_code="decision_changed"),
        "correct": record("transfer", number=91, supersedes=transfer.hash, date=today, **left),
    }
    school.enter(tricks[trick], number=91)
    seen = parent.see()
    assert "physics" not in repr(seen) and "exams" not in [look["school"] for look in seen["looks"]]
    assert not school.reads("clerk", late)
    school.enter(back, by="board", number=84)
    assert bool(school.reads("clerk", back)) == (trick == "withdraw")


def test_nobody_shows_what_is_not_the_familys_to_show(school: School, parent: Parent) -> None:
    """Foreign records, closed kinds, wrong days and invented names are all refused."""
    good = terms(os.urandom(16)) | OF_FAMILY
    for wrong in (
        terms(os.urandom(16), BORIS[2]),
        terms(os.urandom(16), ANNA[1]),
        terms(os.urandom(16), ANNA[2], ANNA[2]),
        terms(os.urandom(16), days=-1),
        terms(os.urandom(16), days=DAYS_MAX + 1),
        {"who": bytes(32)},
        {"records": b"", "is_part": 1},
        {"sealed_name": bytes(SEALED_BYTES - 1)},
        {"note": b""},
        {"records": b"x"},
    ):
        assert parent.ask("link", **good | wrong) == "node.unreadable"
    child = opened(school.print_slip("anna", "child", by_two=True, scope="see_only"))
    assert child.ask("link", **good) == "node.unreadable"
    assert parent.see()["links"] == []


def test_no_slip_ends_or_sees_the_links_of_another(school: School, parent: Parent) -> None:
    """A parent must not learn to whom the other parent shows records."""
    link, father = show(school, parent), opened(school.print_slip("anna", "father", by_two=True))
    assert father.see()["links"] == []
    assert father.ask("end_link", key=link.signer.public_key) == "node.unreadable" and link.marks() == ["5"]


def test_a_secret_that_was_changed_opens_nothing(school: School, parent: Parent) -> None:
    link = show(school, parent)
    for at in range(16):
        link.secret = bytes(byte ^ (at == place) for place, byte in enumerate(link.secret))
        assert link.open() == "node.unreadable"


def test_no_family_fills_the_node_with_links(school: School, parent: Parent) -> None:
    """An ended link makes room only with the next hourly entry."""
    links = [show(school, parent) for _ in range(LINKS_MAX)]
    assert parent.ask("link", **OF_FAMILY, **terms(os.urandom(16))) == "node.unreadable"
    assert parent.ask("end_link", key=links[0].signer.public_key) == {}
    assert parent.ask("link", **OF_FAMILY, **terms(os.urandom(16))) == "node.unreadable"
    school.node.records.enter_journal(NOW_MS + HOUR_MS)
    show(school, parent)


def test_no_clerk_of_another_school_gives_a_certificate(office: OfficeStaff, school: School) -> None:
    asked = terms(os.urandom(16)) | {"pseudonym": ANNA[0].pseudonym, "who": bytes(32)}
    for who in (office.elsewhere, office.deputy):
        assert "only a clerk of the pupil's organisation can enter a family's form" in str(
            who.ask("certificate", **asked)
        )
    asked |= terms(os.urandom(16), BORIS[2])
    assert "the certificate cannot be made" in str(office.clerk.ask("certificate", **asked))


def test_what_a_thief_of_a_staff_key_signed_is_shown_to_nobody(
    office: OfficeStaff, school: School, parent: Parent
) -> None:
    """Links show neither the thief's marks nor the thief's certificates."""
    link, before = show(school, parent), school.node.own.sequencer.state.size
    physics = mark("anna", "physics", number=4)
    school.enter(physics, number=4)
    forged = show(school, parent, ANNA[2], physics)
    asked = terms(secret := os.urandom(16)) | {"pseudonym": ANNA[0].pseudonym, "who": bytes(32)}
    assert office.clerk.ask("certificate", **asked) == {}
    slip = school.print_slip("anna", "thief", by_two=True)
    assert school.node.records.enter_journal(NOW_MS + HOUR_MS).kept_back == 0
    by_thief = show(school, opened(slip), is_part=1)
    school.take(school.agency.revoke("clerk", Place(1, before)))
    assert by_thief.open() == {"ended": 1, "stolen": 0, "fate": "suspect"}
    assert link.marks() == ["5"]
    assert [seen["fields"]["subject_title"] for seen in forged.open()["records"]] == ["math"]  # type: ignore[index]
    assert LinkReader(school.agency, school.node, secret=secret).open() == by_thief.open()
    listed = {told["key"]: told.get("stolen") for told in parent.see()["links"]}
    assert listed == {
        link.signer.public_key: None,
        forged.signer.public_key: [physics.hash],
        asked["key"]: [ANNA[2].hash],
    }


def test_no_key_is_accepted_for_a_second_link(school: School) -> None:
    """The father has got the mother's link. Neither he nor she is told that a dead copy of it works."""
    mother, father = two_parents(school)
    asked = terms(b"a link's secret.") | OF_FAMILY
    assert mother.ask("link", **asked) == mother.ask("link", **asked) == {}
    assert father.ask("link", **asked) == "node.unreadable"
    assert mother.ask("end_link", key=asked["key"]) == {}
    assert mother.ask("link", **asked) == "node.unreadable"
