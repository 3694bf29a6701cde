"""A training institute gives out diplomas whose links name their holders, and last."""

import copy
import csv
import datetime
import json
import os
from contextlib import nullcontext
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from cli.terminal import output
from ledger.crypto import SigningKey
from ledger.records.naming import naming_key
from ledger.records.requests import slip_id
from ledger.records.slip import link_key, name_hash, name_secret, open_name, seal_name, slip_key
from node.records.family import links
from pledger import Certificate, Fact, Newcomer
from pledger.protocol.for_families import END_SLIP, SlipEnding
from pledger.protocol.lasting import LinkTerms, ask_to_issue
from pledger.protocol.messages import ProblemAnswer
from pledger.workspace.store.local.colleagues import naming_keys, note_naming_keys
from pledger.workspace.sync import lasting_links
from pledger.workspace.tasks.families.forms import enter
from tests.support.agencies import Nodes
from tests.support.canaries import found_in
from tests.support.clerks import Clerk, clerk_of, colleague_of, grant, live_records, stopped_node
from tests.support.decrypted import opened_by
from tests.support.diplomas import ANA, BRUNO, certificate_file, institute_schema
from tests.support.family_client import ask_family
from tests.support.family_slips import HeldSlip, ask_node, slips_of
from tests.support.moved_clock import MovedClock
from tests.support.operator_commands import accept, ask, back_up, founded, say
from tests.support.programs import FIRST_DAY, NOTICE, program_of
from tests.support.pupil_changes import at_work, rename
from tests.support.rest import at_rest, wait_cleared, wait_published
from tests.support.school_staff import introduce, joined, meet
from tests.support.staff_workspace import PASSPHRASE

pytestmark = pytest.mark.slow

CARLA = "Carla Prueba"
PEOPLE = {"ana": ANA, "bruno": BRUNO, "carla": CARLA}
ENDED = "this link has ended"
PAUSED = "this link is paused"
MALLORY = "Mallory Falsa"


@dataclass
class Institute:
    """The only organisation of a ledger. Its clerk has enrolled the `PEOPLE`."""

    clerk: Clerk
    nodes: Nodes

    def award(self, *people: str, by: Clerk | None = None, title: str = "Welding", **more: Any) -> str:
        """Sign a list of diplomas, by default for everybody; return its entry."""
        fields = {"title": title, "date": FIRST_DAY, **more}
        facts = (Fact(person, "diploma", fields) for person in people or PEOPLE)
        return program_of(by or self.clerk).append(*facts).records[0].entry

    def rows(self, entry: str, by: Clerk | None = None) -> dict[str, Certificate]:
        return {row.number: row for row in program_of(by or self.clerk).certificates(entry)}

    def verify(self, target: Certificate | Path, code: int) -> str:
        """Return what an employer reads about a link or a file, after checking the exit code."""
        wait = wait_cleared if code == 0 else wait_published
        wait(self.clerk.agency)
        given = target.link if isinstance(target, Certificate) else target
        return " ".join(say("verify", given, "--ledger", self.clerk.agency.invitation, code=code).split())

    def shown(self, row: Certificate) -> dict[str, Any]:
        return ask_node(self.clerk.agency.url, key_of(row), partial(ask_family, "shown", {}))

    def save(self, row: Certificate) -> Path:
        """Save the file that a link's page offers."""
        wait_published(self.clerk.agency)
        shown = self.shown(row)
        secret, name = open_name(key_of(row), shown["sealed_name"])
        return self.clerk.file(
            f"{row.number}.json", certificate_file(name, secret, shown["proof"].encode()).decode()
        )

    def opened_slip(self, person: str) -> HeldSlip:
        return slips_of(self.clerk, person)[0].open()

    def back_up(self) -> tuple[object, ...]:
        return back_up(self.clerk.agency, self.clerk.folder / "night")

    def restore(self, command: tuple[object, ...]) -> None:
        for node in self.nodes:
            node.stop()
        ask(*command)
        at_rest([self.nodes.serve(self.clerk.agency)])


def secret_of(row: Certificate) -> bytes:
    return bytes.fromhex(row.link.partition("#")[2])


def key_of(row: Certificate) -> SigningKey:
    return link_key(secret_of(row))


def end(slip: HeldSlip, row: Certificate) -> None:
    slip.ask("end_link", {"key": key_of(row).public_key})


@pytest.fixture
def institute(tmp_path: Path, nodes: Nodes) -> Institute:
    agency = founded(tmp_path, record_schema=institute_schema())["district"]
    nodes.serve(agency)
    grant(agency, "clerk")
    clerk = clerk_of(agency, tmp_path / "clerk")
    newcomers = (Newcomer(number, name, since=FIRST_DAY) for number, name in PEOPLE.items())
    program_of(clerk).enrol(*newcomers, notice=NOTICE)
    return Institute(clerk, nodes)


@pytest.fixture
def clock(institute: Institute, monkeypatch: pytest.MonkeyPatch) -> MovedClock:
    return MovedClock(monkeypatch, institute.clerk.agency, institute.nodes)


# Staff come and go


def test_a_list_of_links_warns_until_its_entry_is_certified(tmp_path: Path, nodes: Nodes) -> None:
    agencies = founded(tmp_path, ("district", "sport", "centre"), record_schema=institute_schema())
    for agency in agencies.values():
        nodes.serve(agency)
    at_rest(nodes)
    grant(agencies["district"], "clerk")
    institute = Institute(clerk_of(agencies["district"], tmp_path / "clerk"), nodes)
    program_of(institute.clerk).enrol(Newcomer("ana", ANA, since=FIRST_DAY), notice=NOTICE)
    certified = institute.award("ana")
    at_rest(nodes)
    for node in nodes.served[1:]:
        node.stop()
    early = institute.award("ana", title="Plumbing")
    for entry, warnings in ((certified, 0), (early, 1)):
        said = institute.clerk.type("prove", entry, "-o", tmp_path / f"{entry}.csv").stderr
        assert said.count("is not known to be certified yet") == warnings


def test_a_list_gives_links_that_name_their_holders(institute: Institute, tmp_path: Path) -> None:
    entry = institute.award()
    institute.clerk.type("prove", entry, "-o", tmp_path / "links.csv")
    table = csv.DictReader((tmp_path / "links.csv").read_text(encoding="utf-8-sig").splitlines())
    rows = institute.rows(entry)
    assert [(line["number"], line["name"], line["title"], line["link"]) for line in table] == [
        (number, name, "Welding", rows[number].link) for number, name in PEOPLE.items()
    ]
    for number, name in PEOPLE.items():
        assert name in institute.verify(rows[number], 0)

    [course] = (
        program_of(institute.clerk).append(Fact("ana", "course", {"title": "A", "date": FIRST_DAY})).records
    )
    assert (
        "lasting = true"
        in institute.clerk.type("prove", course.entry, "-o", tmp_path / "a.csv", code=2).output
    )


def test_the_saved_file_verifies_after_the_issuer_has_closed(institute: Institute, tmp_path: Path) -> None:
    hers = institute.rows(institute.award())["ana"]
    file = institute.save(hers)
    institute.clerk.type("export", "-o", tmp_path / "dossier.zip")
    institute.nodes.end()
    said = say("verify", hers.link, "--ledger", institute.clerk.agency.invitation, code=5)
    assert "saved file" in " ".join(said.split())
    invitation = institute.clerk.agency.invitation.partition("#")[2]
    assert ask("verify", file, "--from", tmp_path / "dossier.zip", "--ledger", invitation)["person"] == {
        "name": ANA
    }


def test_a_successor_who_never_met_the_author_gets_the_same_links(institute: Institute) -> None:
    entry = institute.award()
    never_given = institute.award("ana", title="Rigging")
    rows = institute.rows(entry)
    colleague = joined(institute.clerk, "clerk", "colleague")
    assert institute.rows(entry, colleague) == rows

    accept(institute.clerk.agency, institute.clerk.agency.revoke("clerk"))
    successor = joined(colleague, "clerk", "successor")
    assert institute.rows(entry, successor) == rows
    assert ANA in institute.verify(rows["ana"], 0)
    assert ANA in institute.verify(institute.rows(never_given, successor)["ana"], 0)


def test_a_backup_has_the_naming_keys_of_colleagues(institute: Institute, tmp_path: Path) -> None:
    clerk = institute.clerk
    entry = institute.award()
    rows = institute.rows(entry)
    colleague = colleague_of(clerk)
    (tmp_path / "stick").mkdir()
    colleague.type("workspace", "backup", tmp_path / "stick")
    grant(clerk.agency, "successor")
    successor = clerk_of(clerk.agency, tmp_path / "successor", "successor")
    passphrase = successor.file("passphrase", PASSPHRASE)
    passphrase.chmod(0o600)
    successor.type("workspace", "restore", tmp_path / "stick", "--backup-passphrase-file", passphrase)
    assert institute.rows(entry, successor) == rows


def test_a_feed_gives_its_naming_key_and_gets_none(institute: Institute) -> None:
    clerk = institute.clerk
    feed = joined(clerk, "feed", "feed")
    line = {
        "pupil": "ana",
        "name": ANA,
        "kind": "diploma",
        "fields": {"title": "Brazing", "date": str(FIRST_DAY)},
    }
    night = ("import", feed.file("night.jsonl", json.dumps(line)), "--source", "journal", "--unattended")
    feed.type(*night)
    meet(clerk, feed)
    [signed] = live_records(clerk, "diploma")
    assert ANA in institute.verify(institute.rows(signed.hash.hex())["ana"], 0)
    assert naming_keys(feed.store, feed.signer).keys() == {feed.signer.public_key}

    rename(clerk, "ana", "Ana Nueva")
    meet(clerk)
    assert feed.ask(*night)["unchanged"] == 1


@pytest.mark.parametrize("role", ["feed", "clerk"], ids=["a feed", "a leaver"])
def test_a_feed_or_a_leaver_passes_on_no_key_but_its_own(institute: Institute, role: str) -> None:
    """Anybody can make genuine keys. Too many would make the clerk's files unreadable, for ever."""
    clerk = institute.clerk
    writer = joined(clerk, role)
    invented = (SigningKey(os.urandom(32)) for _ in range(3))
    note_naming_keys(writer.store, {key.public_key: naming_key(key) for key in invented})
    meet(writer)
    if role == "clerk":
        accept(clerk.agency, clerk.agency.revoke(writer.name))
    meet(clerk)
    assert naming_keys(clerk.store, clerk.signer).keys() == {
        clerk.signer.public_key,
        writer.signer.public_key,
    }


def test_a_false_naming_key_is_not_kept(institute: Institute) -> None:
    clerk = institute.clerk
    note_naming_keys(clerk.store, {SigningKey(os.urandom(32)).public_key: naming_key(clerk.signer)})
    assert len(naming_keys(clerk.store, clerk.signer)) == 1


def test_after_a_change_of_name_the_old_link_holds_until_the_record_is_corrected(
    institute: Institute,
) -> None:
    entry = institute.award()
    never_given = institute.award("ana", title="Rigging")
    old = institute.rows(entry)["ana"]
    rename(institute.clerk, "ana", "Ana Nueva")
    marked = institute.rows(entry)["ana"]
    assert (marked.link, marked.name, marked.problem) == (old.link, ANA, "renamed")
    assert ANA in institute.verify(old, 0)
    unsigned = institute.rows(never_given)["ana"]
    assert (unsigned.link, unsigned.problem) == ("", "renamed")

    assert "sign the record again" in marked.advice
    institute.clerk.type("correct", marked.record_id[:16], "--yes")
    said = institute.verify(old, 8)
    assert "REPLACED" in said and "Ask the holder for the new link" in said
    assert "Ana Nueva" in institute.verify(institute.rows(entry)["ana"], 0)


# What a node gets


def test_links_are_sent_in_batches_in_the_order_of_hashes(
    institute: Institute, monkeypatch: pytest.MonkeyPatch
) -> None:
    more = [
        Newcomer(f"p{at}", f"{name} Modelo", since=FIRST_DAY)
        for at, name in enumerate(("Diego", "Elena", "Fabio", "Gala", "Hugo"))
    ]
    program_of(institute.clerk).enrol(*more, notice=NOTICE)
    entry = institute.award(*PEOPLE, *(one.pupil for one in more))
    batches = []
    monkeypatch.setattr(lasting_links, "ISSUED_MAX", 3)
    monkeypatch.setattr(
        lasting_links,
        "ask_to_issue",
        lambda batch, asker: batches.append(batch) or ask_to_issue(batch, asker),
    )
    hashes = sorted(row.record_id for row in institute.rows(entry).values())
    assert [[terms.record.hex() for terms in batch] for batch in batches] == [
        hashes[:3],
        hashes[3:6],
        hashes[6:],
    ]


def test_neither_the_node_nor_the_shared_folder_has_a_name_or_a_secret(institute: Institute) -> None:
    clerk = institute.clerk
    row = institute.rows(institute.award())["ana"]
    introduce(clerk, colleague_of(clerk), clerk.folder / "shared")
    meet(clerk)
    institute.verify(row, 0)
    institute.nodes.end()
    folder = clerk.agency.directory
    files = [path for top in (folder, clerk.folder / "shared") for path in top.rglob("*") if path.is_file()]
    seen = b"".join([*map(Path.read_bytes, files), *opened_by(folder / "data", folder / "keys")])
    secrets = {"key": naming_key(clerk.signer), "link": secret_of(row), "salt": name_secret(secret_of(row))}
    who = name_hash(ANA, secrets["salt"])
    assert found_in(seen, {**PEOPLE, **secrets, "hash": who}) == {"hash"}


# How a link ends


def test_a_link_outlives_a_year_and_tells_its_endings_apart(institute: Institute, clock: MovedClock) -> None:
    next_year = datetime.date.today() + datetime.timedelta(days=400)
    rows = institute.rows(institute.award())
    licence = institute.rows(institute.award("ana", title="Licence", expires=next_year))["ana"]
    institute.verify(licence, 0)
    files = {number: institute.save(row) for number, row in rows.items()}
    program = program_of(institute.clerk)
    program.correct(rows["bruno"].record_id, {}, reason="entered_in_error")
    program.withdraw(rows["carla"].record_id, reason="decision_changed")
    clock.later(days=800)

    assert ANA in institute.verify(rows["ana"], 0)
    assert "EXPIRED" in institute.verify(licence, 8)
    for number, headline in (("bruno", "REPLACED"), ("carla", "WITHDRAWN")):
        unchanged = {"is_unchanged": 1} if number == "bruno" else {}
        shown = institute.shown(rows[number])
        assert shown.pop("issuer")["telephone"] and shown.pop("emblem") == ""
        assert shown == {"ended": 1, "stolen": 0, "fate": headline.lower()} | unchanged
        assert headline in institute.verify(rows[number], 8)
        assert headline in institute.verify(files[number], 8)


def test_a_link_lasts_longer_after_a_vote_has_lengthened_the_retention(
    institute: Institute, clock: MovedClock
) -> None:
    agency = institute.clerk.agency
    rows = institute.rows(institute.award("ana", "bruno"))
    end(institute.opened_slip("bruno"), rows["bruno"])
    last_year = int(institute.shown(rows["ana"])["until"][:4])
    schema = copy.deepcopy(institute_schema())
    schema["kinds"]["diploma"]["retention_months"] += 120
    agency.world.next_roster({"district": "district root"}, record_schema=schema)
    with stopped_node(agency, institute.nodes) as node:
        node.all_logs.add_roster((agency.world.roster.raw, agency.world.versions[-1][1]))
    institute.nodes.serve(agency)
    clock.later(days=1)
    assert int(institute.shown(rows["ana"])["until"][:4]) == last_year + 10
    assert institute.shown(rows["bruno"])["ended"] == 1


def test_only_the_holder_ends_her_link_and_asking_again_does_not_bring_it_back(institute: Institute) -> None:
    entry = institute.award()
    hers = institute.rows(entry)["ana"]
    with pytest.raises(ProblemAnswer):
        end(institute.opened_slip("bruno"), hers)
    with pytest.raises(ProblemAnswer):
        ask_node(
            institute.clerk.agency.url,
            key_of(hers),
            partial(ask_family, "end_link", {"key": key_of(hers).public_key}),
        )
    institute.verify(hers, 0)

    end(institute.opened_slip("ana"), hers)
    again = institute.rows(entry)["ana"]
    assert (again.link, again.problem) == ("", "ended")
    assert ENDED in institute.verify(hers, 3)


def test_an_erasure_destroys_the_link(institute: Institute, clock: MovedClock) -> None:
    agency = institute.clerk.agency
    rows = institute.rows(institute.award())
    sealed = {number: institute.shown(row)["sealed_name"] for number, row in rows.items()}
    institute.opened_slip("ana").ask("erase", {"kinds": ["diploma"], "period": ""})
    assert ENDED in institute.verify(rows["ana"], 3)

    clock.later(days=45)
    assert ENDED in institute.verify(rows["ana"], 3)
    institute.nodes.end()
    kept = b"".join(opened_by(agency.directory / "data", agency.directory / "keys"))
    assert {number for number, name in sealed.items() if name in kept} == {"bruno", "carla"}


# A node loses data


def test_after_a_loss_links_resume_unless_their_holders_could_have_ended_them(
    institute: Institute, clock: MovedClock
) -> None:
    """The author has left. Her successor has given out the second list's links since the backup."""
    old = institute.rows(institute.award())
    entry = institute.award(title="Rigging")
    brunos = institute.opened_slip("bruno")
    slips_of(institute.clerk, "carla")
    colleague = colleague_of(institute.clerk)
    accept(institute.clerk.agency, institute.clerk.agency.revoke("clerk"))
    clock.later(days=2)
    restore = institute.back_up()
    new = institute.rows(entry, colleague)
    end(brunos, new["bruno"])
    institute.restore(restore)
    meet(colleague)
    wait_cleared(institute.clerk.agency)

    for rows in (old, new):
        assert ANA in institute.verify(rows["ana"], 0)
        assert CARLA in institute.verify(rows["carla"], 0)
        assert PAUSED in institute.verify(rows["bruno"], 3)
    assert institute.rows(entry, colleague)["bruno"].problem == "paused"
    end(brunos, new["bruno"])
    paused = brunos.ask("see")["paused"]
    brunos.ask("resume", {"loss": paused["loss"], "items": paused["items"]})
    assert BRUNO in institute.verify(old["bruno"], 0)
    assert ENDED in institute.verify(new["bruno"], 3)


def test_a_link_that_its_holder_has_ended_does_not_return_after_her_slip_has_ended(
    institute: Institute,
) -> None:
    hers = institute.rows(institute.award())["ana"]
    slip = institute.opened_slip("ana")
    restore = institute.back_up()
    end(slip, hers)
    with at_work(institute.clerk) as session:
        lost = slip_id(slip_key(slip.seed).public_key)
        enter(session, END_SLIP, SlipEnding(session.known_pupil("ana").pseudonym, slip=lost, reason="court"))
    institute.restore(restore)
    meet(institute.clerk)
    assert PAUSED in institute.verify(hers, 3)


def test_a_link_that_staff_have_ended_does_not_return_with_a_backup(institute: Institute) -> None:
    rows = institute.rows(institute.award())
    colleague = colleague_of(institute.clerk)
    restore = institute.back_up()
    program_of(colleague).correct(rows["ana"].record_id, {}, reason="entered_in_error")
    institute.restore(restore)
    meet(institute.clerk)
    assert PAUSED in institute.verify(rows["ana"], 3)

    meet(colleague)
    assert "REPLACED" in institute.verify(rows["ana"], 8)
    assert BRUNO in institute.verify(rows["bruno"], 0)


# Staff who try more than they may


def terms_for(clerk: Clerk, row: Certificate, key: SigningKey, name: str) -> LinkTerms:
    """Return what gives a row's record a link with any key and any name."""
    [record] = (one for one in live_records(clerk, "diploma") if one.hash.hex() == row.record_id)
    salt = name_secret(secret_of(row))
    return LinkTerms(
        pseudonym=record.pseudonym,
        record=record.hash,
        key=key.public_key,
        who=name_hash(name, salt),
        sealed_name=seal_name(key.public_key, name, salt),
    )


def issue(clerk: Clerk, terms: LinkTerms) -> str:
    [issued] = ask_node(clerk.agency.url, clerk.signer, partial(ask_to_issue, [terms]))
    return issued.state


def test_a_record_gets_one_link_and_only_with_the_signed_name(
    institute: Institute, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise a stolen key could use up everybody's room for links, for decades and without an entry."""
    clerk = institute.clerk
    hers = institute.rows(institute.award())["ana"]
    other = link_key(os.urandom(16))
    assert issue(clerk, terms_for(clerk, hers, other, MALLORY)) == "nameless"
    assert issue(clerk, terms_for(clerk, hers, other, ANA)) == "ended"
    with pytest.raises(ProblemAnswer):
        ask_node(clerk.agency.url, other, partial(ask_family, "shown", {}))

    monkeypatch.setattr(links, "LASTING_LINKS_MAX", 2)
    later = [institute.rows(institute.award("ana", title=title))["ana"] for title in ("Rigging", "Brazing")]
    assert [row.problem for row in later] == ["", "withheld"]


def test_a_clerk_can_neither_rename_nor_overwrite_a_link(institute: Institute) -> None:
    clerk = institute.clerk
    rows = institute.rows(institute.award())
    hers = rows["ana"]
    issue(clerk, terms_for(clerk, hers, key_of(hers), MALLORY))
    issue(clerk, terms_for(clerk, rows["bruno"], key_of(hers), BRUNO))
    assert ANA in institute.verify(hers, 0)


@pytest.mark.parametrize("scope", [{"unit": "school-2"}, {"role": "feed"}, {"role": "deputy_head"}], ids=str)
def test_only_a_clerk_of_the_organisation_gives_out_links(
    institute: Institute, scope: dict[str, str]
) -> None:
    clerk = institute.clerk
    terms = terms_for(clerk, institute.rows(institute.award())["ana"], link_key(os.urandom(16)), ANA)
    grant(clerk.agency, "other", **scope)
    with pytest.raises(ProblemAnswer, match="only a clerk"):
        issue(Clerk(clerk.agency, "other", clerk.folder / "other"), terms)


def test_the_links_of_a_list_show_progress(institute: Institute, monkeypatch: pytest.MonkeyPatch) -> None:
    steps = list[tuple[str, int, int]]()
    entry = institute.award()
    monkeypatch.setattr(lasting_links, "ISSUED_MAX", 2)
    monkeypatch.setattr(output, "progress", lambda: nullcontext(lambda *step: steps.append(step)))
    institute.clerk.type("prove", entry, "-o", institute.clerk.folder / "links.csv")
    assert [step[1:] for step in steps if step[0] == "Certificates"] == [(0, 3), (2, 3)]
