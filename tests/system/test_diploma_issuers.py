"""A diploma names its issuer as it was signed, and a wallet's file only the holder whom staff have signed."""

import json
import re
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from ledger.governance.public_records import parse_scope
from ledger.proofs.claim import parse_claim
from ledger.records import open_badge
from ledger.records.slip import link_key, name_secret
from ledger.schema.vocabulary import UnitDetails
from pledger import Certificate, Fact, Newcomer
from pledger.protocol.letterhead import EMBLEM, EmblemRequest, ask_letterheads, emblem_address
from pledger.protocol.messages import ProblemAnswer
from tests.support.agencies import SCHOOL, Agency, Nodes, wait_for
from tests.support.canaries import found_in
from tests.support.clerks import Clerk, clerk_of, colleague_of, grant
from tests.support.decrypted import opened_by
from tests.support.diplomas import ANA, BRUNO, institute_schema
from tests.support.emblems import picture
from tests.support.family_client import ask_family
from tests.support.family_slips import ask_node
from tests.support.memory_ledger import key
from tests.support.office_client import unlocked_office
from tests.support.operator_commands import founded, public, say
from tests.support.programs import FIRST_DAY, NOTICE, program_of
from tests.support.pupil_changes import at_work, rename
from tests.support.rest import at_rest
from tests.support.stolen_laptop import NOTHING_LEFT, School, decide

pytestmark = pytest.mark.slow

UNIT = "school-1"


@dataclass
class University:
    """An organisation of the agency ``district``, whose clerk has enrolled `ANA`."""

    clerk: Clerk
    nodes: Nodes

    def award(self, title: str) -> Certificate:
        program = program_of(self.clerk)
        [record] = program.append(Fact("ana", "diploma", {"title": title, "date": FIRST_DAY})).records
        at_rest(self.nodes)
        return program.certificates(record.entry)[0]

    def ask(self, row: Certificate, action: str, **arguments: object) -> dict[str, Any]:
        """Send a request as the reader of a link."""
        return ask_node(
            self.clerk.agency.url, link_key(secret_of(row)), partial(ask_family, action, arguments)
        )

    def wallet(self, row: Certificate, name: str = ANA) -> str:
        return str(
            self.ask(row, "named_award", name=name, name_secret=name_secret(secret_of(row)), lang="en")[
                "file"
            ]
        )

    def verify(self, target: object, code: int = 0) -> str:
        return say("verify", target, "--ledger", self.clerk.agency.invitation, code=code)


def secret_of(row: Certificate) -> bytes:
    return bytes.fromhex(row.link.partition("#")[2])


def university_in(folder: Path, nodes: Nodes, agencies: dict[str, Agency], about: UnitDetails) -> University:
    for agency in agencies.values():
        nodes.serve(agency)
    at_rest(nodes)
    grant(agencies["district"], "clerk", about=about)
    clerk = clerk_of(agencies["district"], folder / "clerk")
    program_of(clerk).enrol(Newcomer("ana", ANA, since=FIRST_DAY), notice=NOTICE)
    return University(clerk, nodes)


@pytest.fixture
def university(tmp_path: Path, nodes: Nodes) -> University:
    agencies = founded(tmp_path, record_schema=institute_schema(), titles={"district": "Crafts Council"})
    return university_in(tmp_path, nodes, agencies, SCHOOL)


def test_new_names_of_organisation_and_agency_change_nothing_old(
    university: University, tmp_path: Path
) -> None:
    clerk, agency = university.clerk, university.clerk.agency

    def named_by(row: Certificate) -> tuple[str, ...]:
        """Return organisation, agency and emblem, on which link, office and wallet must agree."""
        shown, wallet = university.ask(row, "shown"), university.wallet(row)
        with at_work(clerk) as session:
            heads = session.ask(partial(ask_letterheads, [bytes.fromhex(row.record_id)]))
        [issuer], proof = heads.issuers, parse_claim(wallet.encode()).record
        assert proof and proof.scope and (about := parse_scope(proof.scope).about)
        assert shown["issuer"]["title"] == issuer.title == about.title
        assert (
            shown["issuer"]["registered_by"] == issuer.registered_by == json.loads(wallet)["issuer"]["name"]
        )
        assert shown["emblem"] == emblem_address(heads.emblems[issuer.title])
        return issuer.title, issuer.registered_by, shown["emblem"]

    old = university.award("Welding")
    with at_work(clerk) as session:
        session.ask(partial(EMBLEM.ask, EmblemRequest(UNIT, picture())))
    clerk.type("prove", old.record_id, "-o", tmp_path / "before.csv")

    grant(agency, "clerk", about=UnitDetails(title="Harbour University"))
    draft, vote, here = tmp_path / "next.json", tmp_path / "next.sig", ("--dir", agency.directory)
    say("roster", "draft", "--next", public("district", tmp_path, url=agency.url), *here, "-o", draft)
    say("agency", "sign", "--yes", draft, *here, "-o", vote)
    say("agency", "post", draft, vote, *here)
    wait_for(lambda: university.ask(old, "shown")["about"]["registered_by"] == "district", "the new roster")

    assert named_by(old) == (SCHOOL.title, "Crafts Council", emblem_address(picture()))
    assert named_by(university.award("Diving")) == ("Harbour University", "district", "")
    clerk.type("prove", old.record_id, "-o", tmp_path / "after.csv")
    assert (tmp_path / "after.csv").read_bytes() == (tmp_path / "before.csv").read_bytes()
    assert ANA in university.verify(clerk.file("award.json", university.wallet(old)))


def test_an_agency_whose_name_is_borrowed_is_only_called_a_witness(tmp_path: Path, nodes: Nodes) -> None:
    agencies = founded(tmp_path, ("district", "sport", "centre"), record_schema=institute_schema())
    university = university_in(tmp_path, nodes, agencies, UnitDetails(title="sport"))
    row = university.award("Doctor of Engineering")
    said = university.verify(row.link)
    assert "sport (clerk), as registered by district" in said and "confirm" not in said
    assert re.search("witnessed +by centre and sport", said)
    assert university.ask(row, "shown")["issuer"]["registered_by"] == "district"


def test_only_an_organisations_own_clerk_gets_its_letterhead_and_sets_its_emblem(
    university: University, tmp_path: Path
) -> None:
    row = university.award("Welding")
    grant(university.clerk.agency, "stranger", unit="school-2")
    stranger = partial(ask_node, university.clerk.agency.url, key("district stranger"))
    with pytest.raises(ProblemAnswer, match="only a clerk"):
        stranger(partial(EMBLEM.ask, EmblemRequest(UNIT, picture())))
    for record in (bytes.fromhex(row.record_id), bytes(32)):
        with pytest.raises(ProblemAnswer) as refused:
            stranger(partial(ask_letterheads, [record]))
        assert refused.value.problem.code == "node.unreadable"
    with at_work(university.clerk) as session, pytest.raises(ProblemAnswer, match="PNG or JPEG"):
        session.ask(partial(EMBLEM.ask, EmblemRequest(UNIT, b"<svg onload='print()'/>")))
    assert university.ask(row, "shown")["emblem"] == ""


def test_the_node_signs_only_the_signed_name_and_keeps_none(university: University) -> None:
    row = university.award("Welding")
    for name in (BRUNO, "", "Ana Ejemplo "):
        with pytest.raises(ProblemAnswer):
            university.wallet(row, name)
    assert ANA in university.wallet(row)

    university.clerk.type("correct", row.record_id, "--yes")
    with pytest.raises(ProblemAnswer):
        university.wallet(row)

    university.nodes.end()
    folder = university.clerk.agency.directory
    files = [path.read_bytes() for path in folder.rglob("*") if path.is_file()]
    assert not found_in(b"".join([*files, *opened_by(folder / "data", folder / "keys")]), {"name": ANA})


def test_not_even_the_nodes_key_puts_another_name_into_a_wallets_file(university: University) -> None:
    file = university.wallet(university.award("Welding"))
    edited = university.clerk.file("edited.json", file.replace(ANA, BRUNO))
    assert BRUNO not in university.verify(edited, 1)

    _, found = open_badge.parse_award(file.encode())
    assert found and found.award.holder
    award = replace(found.award, holder=found.award.holder._replace(name=BRUNO))
    forged = open_badge.signed(
        open_badge.award_document(award), award.issuer, key("district system"), award.valid_from
    )
    said = university.verify(university.clerk.file("forged.json", open_badge.award_text(forged)), 1)
    assert "staff did not sign this name" in " ".join(said.split())


@pytest.mark.parametrize("button", ["Keep", "Undo"])
def test_a_thiefs_link_and_emblem_never_become_sound(university: University, button: str) -> None:
    clerk = university.clerk
    honest, signed = university.award("Diving"), university.award("Welding")
    with at_work(clerk) as session:
        session.ask(partial(EMBLEM.ask, EmblemRequest(UNIT, picture())))
    university.award("Rowing")
    school = School(clerk, colleague_of(clerk, "laptop"))
    school.steal()
    rename(school.laptop, "ana", "Eve Thief")
    [again] = program_of(school.laptop).correct(signed.record_id, {}, reason="entered_in_error").records
    [thiefs] = program_of(school.laptop).certificates(again.id)
    with at_work(school.laptop) as session:
        for image in (picture("JPEG"), b""):
            session.ask(partial(EMBLEM.ask, EmblemRequest(UNIT, image)))
    school.report()
    assert university.ask(honest, "shown")["emblem"] == emblem_address(picture())
    with unlocked_office(clerk.home) as office:
        decide(office, "Done", "The emblem")
        decide(office, button, "Welding")
        office.press("Sign")
        assert NOTHING_LEFT in office.get("suspect")
    assert university.ask(thiefs, "shown")["fate"] == "suspect"
