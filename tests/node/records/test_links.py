"""Links show the records that still hold to anybody who has the link, and to nobody else."""

from __future__ import annotations

import os
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any

import pytest

from ledger import codec, crypto
from ledger.days import day_of
from ledger.origin import Place
from ledger.records.record import Record
from ledger.records.slip import link_key, name_hash, name_secret, seal_name
from node.records.links import DAYS_MAX, LINKS_MAX
from pledger.protocol.messages import ProblemDocument
from tests.support.agencies import mark
from tests.support.family_client import ask_family
from tests.support.memory_ledger import DAY, seed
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
from tests.support.staff_requests import HOUR_MS, MS_PER_DAY, NOW_MS, Person

NAME = "Skazkina Alyona"


@dataclass
class LinkReader(Person):
    """A person who has a link."""

    secret: bytes = b""

    @property
    def signer(self) -> crypto.SigningKey:
        return link_key(self.secret)

    def open(self) -> Mapping[str, Any] | str:
        """Return the content of the link, or the code of the refusal."""
        asker = replace(self.asker(), now_ms=self.now_ms)
        found = self.run(ask_family("shown", {}, asker))
        return found.code if isinstance(found, ProblemDocument) else found

    def marks(self) -> list[str]:
        """Return the marks that the link shows."""
        found = self.open()
        assert isinstance(found, dict), found
        return [seen["fields"]["value"] for seen in found["records"]]


def terms(secret: bytes, *records: Record, days: int = 30, slip: bytes = bytes(16)) -> dict[str, Any]:
    """Return the arguments of a request for a link."""
    link, hashes = link_key(secret).public_key, b"".join(record.hash for record in records or (ANNA[2],))
    name = seal_name(link, NAME, name_secret(slip))
    return {"key": link, "sealed_name": name, "records": hashes, "until": DAY + days}


def show(school: School, parent: Parent, *records: Record, paper: int = 0, **more: Any) -> LinkReader:
    """Return a link that a parent made."""
    secret = os.urandom(16)
    asked = terms(secret, *records, slip=parent.seed, **more)
    assert parent.ask("link", is_paper=paper, **asked) == {}
    return LinkReader(school.agency, school.node, secret=secret)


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
    secret, name = codec.decode(
        crypto.open_sealed(crypto.Sealed.NAME, crypto.sealing_seed_of(link.signer), found["sealed_name"])
    )
    assert name == NAME and name_hash(name, secret).hex() == found["who"]
    school.restart()
    link.node = school.node
    assert link.marks() == ["5"]
    [told] = parent.see()["links"]
    assert told == {
        "key": link.signer.public_key,
        "until": day_of(DAY + 30).isoformat(),
        "openings": 2,
        "is_paper": 0,
        "records": [ANNA[2].hash],
    }


def test_a_link_ends_on_its_day_or_when_the_family_says_so(school: School, parent: Parent) -> None:
    """An ended link says that it has ended, and the node destroys its content within the hour."""
    short, long = show(school, parent, days=1), show(school, parent)
    assert parent.ask("end_link", key=long.signer.public_key) == {}
    short.now_ms = NOW_MS + 2 * MS_PER_DAY
    for _ in range(2):
        assert long.open() == {"ended": 1, "stolen": 0}
        school.node.records.enter_journal(NOW_MS + HOUR_MS)
    rows = school.node.records.requests.access.database.rows("SELECT sealed IS NULL FROM link ORDER BY until")
    assert [bool(row[0]) for row in rows] == [True, False]
    school.node.records.enter_journal(NOW_MS + 2 * MS_PER_DAY)
    assert (
        school.node.records.requests.access.database.rows("SELECT 1 FROM link WHERE sealed IS NOT NULL") == []
    )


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
    link, paper = show(school, parent), show(school, parent, paper=1)
    fathers = show(school, opened(school.print_slip("anna", "father", by_two=True)), paper=1)
    assert parent.open() == {"opened": ""} and link.marks() == paper.marks() == ["5"]
    end_slip(school, key_record(school, parent))
    assert link.open() == paper.open() == {"ended": 1, "stolen": 0}
    assert fathers.marks() == ["5"]


def test_a_pupil_of_age_sees_every_certificate_that_still_works(
    school: School, parent: Parent, office: OfficeStaff
) -> None:
    """The parents' certificates and shares end, and the school's certificate stays."""
    paper, of_school = show(school, parent, paper=1), LinkReader(school.agency, school.node, secret=bytes(16))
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
    assert told["is_paper"] == 1 and parent.ask("end_link", key=told["key"]) == {}
    assert link.open() == {"ended": 1, "stolen": 0}


# Attacks.


def test_nobody_shows_what_is_not_the_familys_to_show(school: School, parent: Parent) -> None:
    """Foreign records, closed kinds, wrong days and invented names are all refused."""
    good = terms(os.urandom(16)) | {"is_paper": 0}
    for wrong in (
        terms(os.urandom(16), BORIS[2]),
        terms(os.urandom(16), ANNA[1]),
        terms(os.urandom(16), ANNA[2], ANNA[2]),
        terms(os.urandom(16), days=-1),
        terms(os.urandom(16), days=DAYS_MAX + 1),
        {"who": bytes(32)},
        {"records": b""},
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
    assert parent.ask("link", is_paper=0, **terms(os.urandom(16))) == "node.unreadable"
    assert parent.ask("end_link", key=links[0].signer.public_key) == {}
    assert parent.ask("link", is_paper=0, **terms(os.urandom(16))) == "node.unreadable"
    school.node.records.enter_journal(NOW_MS + HOUR_MS)
    show(school, parent)


def test_no_clerk_of_another_school_gives_a_certificate(office: OfficeStaff, school: School) -> None:
    asked = terms(os.urandom(16)) | {"pseudonym": ANNA[0].pseudonym, "who": bytes(32)}
    for who in (office.elsewhere, office.deputy):
        assert "only a clerk of the pupil's school can enter a family's form" in str(
            who.ask("certificate", **asked)
        )
    asked |= terms(os.urandom(16), BORIS[2])
    assert "cannot be shown to others now" in str(office.clerk.ask("certificate", **asked))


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
    by_thief = show(school, opened(slip), paper=1)
    school.take(school.agency.revoke("clerk", Place(1, before)))
    assert by_thief.open() == {"ended": 1, "stolen": 0}
    assert link.marks() == ["5"]
    assert [seen["fields"]["subject_title"] for seen in forged.open()["records"]] == ["math"]  # type: ignore[index]
    assert LinkReader(school.agency, school.node, secret=secret).open() == {"ended": 1, "stolen": 0}


def test_no_key_is_accepted_for_a_second_link(school: School) -> None:
    """The father has got the mother's link. Neither he nor she is told that a dead copy of it works."""
    mother, father = two_parents(school)
    asked = terms(b"a link's secret.") | {"is_paper": 0}
    assert mother.ask("link", **asked) == mother.ask("link", **asked) == {}
    assert father.ask("link", **asked) == "node.unreadable"
    assert mother.ask("end_link", key=asked["key"]) == {}
    assert mother.ask("link", **asked) == "node.unreadable"
