"""Tests the rights to a child's records on served nodes, against everybody who would like more rights.

Kim leaves school-7 and is moved to another school. The former school knows the names of all portfolios and
records, and must gain nothing by that.
"""

import base64
import datetime
import itertools
import os
import re
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from ledger import codec
from ledger.crypto import SigningKey, sealing_public_key
from ledger.errors import Malformed
from ledger.governance.public_records import Place
from ledger.origin import parse_origin
from ledger.records.family import OPEN_DOMAIN
from ledger.records.record import Record
from ledger.records.rights import SLIP_DOMAIN
from ledger.records.slip import share_of, share_tag
from node.api import routes
from node.scheduler import Steps, finish
from node.service.process import SystemEnvironment
from node.store.sqlite import SqliteDatabase
from pledger.client.http_client import HttpClient
from pledger.protocol.messages import ProblemAnswer, ProblemDocument, Procedure, Request, Response
from pledger.protocol.procedures import check_receipt, submit
from pledger.protocol.signed_request import (
    Asker,
    NewsCursor,
    Query,
    ask_check,
    ask_keys,
    ask_newest,
    ask_news,
    ask_query,
    ask_read,
    ask_scopes,
)
from tests.support.agencies import Agency, Nodes, found_agencies, mark, post, records_of
from tests.support.family_client import ask_family
from tests.support.memory_ledger import key, portfolio_of, record, seed
from tests.support.operator_commands import accept
from tests.support.raw_requests import ask_staff
from tests.support.rest import at_rest

pytestmark = pytest.mark.slow

OLD, SCHOOLS, RECIPIENTS = "school-7", ("school-8", "school-9"), ("north", "south")
TODAY = datetime.datetime.now(datetime.UTC).date()
TERMS = {"kinds": ["subject_result"], "purpose": "admission", "text": "ab" * 32, "lang": "ru"}
TERMS |= {"until": (TODAY + datetime.timedelta(days=30)).isoformat()}
FORM = {"signed_on": TODAY.isoformat(), "slip": ""}
NO = {"action": "restrict", "arguments": {"scope": "showing"}}
MARKS = {"kinds": ["subject_result"], "period": ""}
NUMBERS = ("1234567890123452", "0000000000000000")
"""The numbers by which other agencies find the records that a parent shares."""
STAFF = {"anna7": OLD, "boris7": OLD, "clara8": SCHOOLS[0], "vera9": SCHOOLS[1]}
_padding = itertools.count()


class MeasuringClient(HttpClient):
    """A client that records the length of each answer."""

    lengths: list[int]

    async def _carry(self, url: str, request: Request) -> Response:
        response = await super()._carry(url, request)
        self.lengths.append(len(response.body))
        return response


@dataclass
class Caller:
    """The holder of a key, who sends requests to an agency's served node."""

    agency: Agency
    signer: SigningKey
    name: str = ""
    """The name, if the caller is a member of staff."""
    lengths: list[int] = field(default_factory=list)
    """Bytes of each answer."""

    def run[Result](self, ask: Callable[[Asker], Procedure[Result]]) -> Result | ProblemDocument:
        """Return the answer, or the problem document."""
        asker = Asker(
            signer=self.signer,
            ledger_id=self.agency.world.ledger_id,
            agency=self.agency.name,
            sealing_key=sealing_public_key(seed(f"{self.agency.name} sealing")),
            now_ms=int(time.time() * 1000),
            random=os.urandom,
        )
        with MeasuringClient(self.agency.url) as client:
            client.lengths = self.lengths
            try:
                return client.run(ask(asker))
            except ProblemAnswer as answer:
                return answer.problem

    def ask(self, name: str, **arguments: Any) -> dict[str, Any] | ProblemDocument:
        """Ask as a family."""
        return self.run(lambda asker: ask_family(name, arguments, asker))

    def do(self, name: str, **arguments: Any) -> dict[str, Any]:
        """Ask as a family, and assert that the node grants the request."""
        answer = self.ask(name, **arguments)
        assert isinstance(answer, dict), answer
        return answer

    def enter(self, name: str, **arguments: Any) -> dict[str, Any] | ProblemDocument:
        """Ask as staff."""
        return self.run(lambda asker: ask_staff(name, arguments, asker))

    def post(self, records: Sequence[Record]) -> ProblemDocument | None:
        """Submit records as staff; return the refusal, or None."""
        entry = self.agency.entry(records, by=self.name, number=next(_padding))
        with MeasuringClient(self.agency.url) as client:
            client.lengths = self.lengths
            answer = post(client, self.agency, entry)
        return answer if isinstance(answer, ProblemDocument) else None


@dataclass
class SchoolDistrict:
    """An agency's node with three schools, and Kim at the first."""

    agencies: Mapping[str, Agency]

    @property
    def agency(self) -> Agency:
        """The schools' agency."""
        return self.agencies["district"]

    def staff(self, name: str) -> Caller:
        """Return a member of the staff."""
        return Caller(self.agency, key(f"district {name}"), name)

    def opened_slip(self, school: str, *staff: str, printed: SigningKey | None = None) -> Caller:
        """Let one or two members of staff print a slip of Kim's; return the parent who opened it."""
        printed = printed or SigningKey(os.urandom(32))
        fields = {"holder": "guardian", "scope": "full"}
        if len(staff) == 1:
            fields |= {"key": printed.public_key.hex(), "made_by": "agency"}
            slip = record("family_key", pseudonym="kim", school=school, printed=printed, **fields)
            assert self.staff(*staff).post([slip]) is None
        else:
            self.by_two(staff, "slip", **fields, **slip_of(printed, school))
        own = SigningKey(os.urandom(32))
        key_signature = own.sign(OPEN_DOMAIN + printed.public_key)
        parent = Caller(self.agency, printed)
        assert parent.do("open", key=own.public_key, key_signature=key_signature) == {"opened": ""}
        parent.signer = own
        return parent

    def by_two(self, staff: Sequence[str], name: str, **arguments: Any) -> dict[str, Any]:
        """Let one member of the staff enter something for a family, and the other confirm it."""
        asked = self.staff(staff[0]).enter(name, **arguments)
        assert isinstance(asked, dict), asked
        done = self.staff(staff[1]).enter("confirm", request=asked["waits"])
        assert isinstance(done, dict), done
        return done

    def form(self, action: str, arguments: Mapping[str, Any], slip: str = "") -> object:
        """Let two of the staff enter a form about Kim; return the last answer, which may be a refusal."""
        form = FORM | {"pseudonym": portfolio_of("kim", OLD), "scan": os.urandom(32), "slip": slip}
        asked = self.staff("anna7").enter("paper", **form, action=action, arguments=dict(arguments))
        if isinstance(asked, ProblemDocument):
            return asked
        return self.staff("boris7").enter("confirm", request=asked["waits"])

    def share(self, parent: Caller, recipient: str) -> bytes:
        """Let a parent show the marks to another agency; return the consent."""
        number = NUMBERS[RECIPIENTS.index(recipient)]
        share = share_tag(share_of(number, self.agency.world.ledger_id, "district"))
        given = parent.do("allow", **TERMS, recipient=recipient, share=share)
        return bytes(given["record"])

    def look(self, recipient: str, nodes: Nodes) -> None:
        """Let a clerk of another agency read the records that a parent shares."""
        home = self.agencies[recipient]
        nodes.serve(home, is_vouched=True)
        accept(home, home.grant("clerk"))
        number = NUMBERS[RECIPIENTS.index(recipient)]
        share = share_of(number, self.agency.world.ledger_id, "district")
        query = Query(agency=recipient, share=share, scopes=(home.scope_opening("clerk"),))
        clerk = Caller(self.agency, key(f"{recipient} clerk"))
        at_rest(node for node in nodes if node.agency.world is home.world)  # a test may run two ledgers
        assert isinstance(clerk.run(partial(ask_query, query)), dict)


def slip_of(printed: SigningKey, school: str) -> dict[str, bytes]:
    """Return how staff name a further slip of Kim's in a request."""
    pseudonym = portfolio_of("kim", school)
    slip_signature = printed.sign(SLIP_DOMAIN + pseudonym)
    return {
        "pseudonym": pseudonym,
        "key": printed.public_key,
        "slip_signature": slip_signature,
        "who": bytes(32),
    }


def is_shared(parent: Caller, consent: bytes) -> bool:
    """Return whether a consent is in force, as a parent's page says."""
    [ended] = [share["ended"] for share in parent.do("see")["shares"] if share["record"] == consent]
    return not ended


def live_records(parent: Caller) -> set[bytes]:
    """Return the hashes of the records that a parent's page shows as in force."""
    return {shown["record"] for shown in parent.do("see")["records"] if shown["state"] == "live"}


def found_town(folder: Path, nodes: Nodes) -> SchoolDistrict:
    town = SchoolDistrict(found_agencies(folder, ("district", *RECIPIENTS)))
    agency = town.agency
    nodes.serve(agency, is_vouched=True)
    accept(agency, *(agency.grant(name, unit=school) for name, school in STAFF.items()))
    assert town.staff("anna7").post(records_of("kim", school=OLD)) is None
    return town


@pytest.fixture
def town(tmp_path: Path, nodes: Nodes) -> SchoolDistrict:
    return found_town(tmp_path, nodes)


def move(town: SchoolDistrict, school: str, clerk: str) -> list[Record]:
    """Let Kim leave school-7, and another school begin its own portfolio; return the new records."""
    left = leaving(OLD)
    new = records_of("kim", school=school)
    assert town.staff("anna7").post([left]) is None
    assert town.staff(clerk).post(new) is None
    return new


def leaving(school: str) -> Record:
    """Return the record that Kim has left a school."""
    return record("transfer", pseudonym="kim", school=school, date=TODAY.isoformat(), from_org=school,
                  exit_type="transferred")  # fmt: skip


def refusal(answer: object) -> str:
    """Return the code of a refusal, or "" for any other answer."""
    return answer.code if isinstance(answer, ProblemDocument) else ""


def test_the_former_school_neither_reads_nor_changes_what_the_new_school_has(town: SchoolDistrict) -> None:
    """The former clerk knows the portfolio's name and all record hashes, and claims that Kim is back."""
    new = move(town, "school-8", "clara8")
    mother = town.opened_slip("school-8", "clara8")
    before, clerk = mother.do("see")["records"], town.staff("anna7")
    lists = {
        "comes back": [records_of("kim", 1, OLD)[1]],
        "comes back there": [records_of("kim", 1, "school-8")[1]],
        "a mark": [mark("kim", "history", school="school-8")],
        "a mark withdrawn": [record("subject_result", pseudonym="kim", school="school-8",
                                    period=new[2].period,
                                    supersedes=new[2].hash, reason_code="entered_in_error")],
        "a transfer": [leaving("school-8")],
        "an award": [record("certificate", pseudonym="kim", school="school-8", title="Diploma",
                            date="2026-09-02", document_no="A-1")],
    }  # fmt: skip
    assert {name: refusal(clerk.post(records)) for name, records in lists.items()} == {
        name: "record.enrolment" if name == "comes back" else "record.scope" for name in lists
    }
    pseudonym = portfolio_of("kim", "school-8")
    requests = [
        clerk.enter("slip", holder="guardian", scope="full", **slip_of(key("clerk's slip"), "school-8")),
        clerk.enter("family", pseudonym=pseudonym),
        clerk.enter("paper", pseudonym=pseudonym, scan=seed("form"), **FORM, **NO),
        clerk.run(lambda asker: ask_read(new[2].hash, asker)),
    ]
    assert [refusal(answer) for answer in requests] == ["record.scope"] * 3 + ["node.unreadable"]
    assert mother.do("see")["records"] == before and mother.do("see")["looks"] == []


def test_what_rests_on_a_stolen_key_ends_with_it(town: SchoolDistrict) -> None:
    """The slip that the thief confirmed ends, with its consents and the forms that the thief confirmed."""
    mother = town.opened_slip(OLD, "anna7")
    with HttpClient(town.agency.url) as client:
        grant = town.agency.grant("thief", unit=OLD)
        receipt = client.run(submit(town.agency.seal(grant)))
        proof, _, checkpoint = check_receipt(receipt, grant.entry.header.entry_id, town.agency.verifier)
        false_slip = town.opened_slip(OLD, "anna7", "thief")
        consents = [town.share(mother, "north"), town.share(false_slip, "south")]
        form = {"pseudonym": portfolio_of("kim", OLD), "scan": seed("false form"), **FORM, "action": "allow"}
        terms = TERMS | {"recipient": "south", "share": "cd" * 32}
        consents.append(town.by_two(("anna7", "thief"), "paper", **form, arguments=terms)["record"])
        assert [is_shared(mother, consent) for consent in consents] == [True] * 3
        place = Place(parse_origin(checkpoint.origin).era, proof.index)
    accept(town.agency, town.agency.revoke("thief", place))
    assert false_slip.ask("see") == {"ended": 1, "stolen": 1}
    assert [is_shared(mother, consent) for consent in consents] == [True, False, False]


def test_what_a_barred_parent_shared_ends_with_the_slip(town: SchoolDistrict) -> None:
    """One clerk ends the slip when a court has decided; what the other parent shares stays."""
    mother, father = town.opened_slip(OLD, "anna7"), town.opened_slip(OLD, "anna7", "boris7")
    consents = [town.share(mother, "north"), town.share(father, "south")]
    ending = {"pseudonym": portfolio_of("kim", OLD), "slip": father.do("see")["key"]["slip"]}
    assert isinstance(town.staff("anna7").enter("end_slip", **ending, reason="court"), dict)
    assert father.ask("see") == {"ended": 1, "stolen": 0}
    assert [is_shared(mother, consent) for consent in consents] == [True, False]


def test_a_no_entered_by_one_clerk_is_ended_by_the_family_alone(town: SchoolDistrict) -> None:
    mother = town.opened_slip(OLD, "anna7")
    no = town.staff("anna7").enter("paper", pseudonym=portfolio_of("kim", OLD), scan=seed("no"), **FORM, **NO)
    assert isinstance(no, dict)
    assert no["record"] in live_records(mother)
    mother.do("withdraw", record=no["record"])
    assert no["record"] not in live_records(mother)


def test_no_name_of_another_sort_silences_a_family(town: SchoolDistrict) -> None:
    """A clerk registers the hash of a mark as a slip's key; the family can still dispute the mark."""
    wrong = records_of("kim", school=OLD)[2]
    fields = {"key": wrong.hash.hex(), "made_by": "agency", "holder": "guardian", "scope": "full"}
    slip = record("family_key", pseudonym="kim", school=OLD, printed=key("another"), **fields)
    assert refusal(town.staff("anna7").post([slip])) == "record.family_key"
    mother = town.opened_slip(OLD, "anna7")
    mother.do("dispute", record=wrong.hash, reason="wrong_fact")
    assert [shown["disputed"] for shown in mother.do("see")["records"] if shown["record"] == wrong.hash] == [
        1
    ]


# One parent against the other.


def rekey(parent: Caller, new: SigningKey) -> dict[str, Any] | ProblemDocument:
    """Ask for new digits with a key of the parent's choice, and go on with this key if the node takes it."""
    key_signature = new.sign(OPEN_DOMAIN + parent.signer.public_key)
    answer = parent.ask("open", key=new.public_key, key_signature=key_signature)
    if answer == {"opened": ""}:
        parent.signer = new
    return answer


def days_of_destruction(parent: Caller) -> list[str]:
    """Return the day on which each hidden record is destroyed; "" while a parent has not agreed."""
    return [shown["destroyed_on"] for shown in parent.do("see")["records"] if shown["is_hidden"]]


@pytest.mark.parametrize("spent", ["printed", "first digits"])
def test_no_parent_takes_the_others_place_with_a_spent_key(town: SchoolDistrict, spent: str) -> None:
    """The father has seen the mother's paper, or the digits that she has changed since."""
    printed = SigningKey(os.urandom(32))
    mother, father = town.opened_slip(OLD, "anna7", printed=printed), town.opened_slip(OLD, "anna7", "boris7")
    known = printed if spent == "printed" else mother.signer
    assert rekey(mother, SigningKey(os.urandom(32))) == {"opened": ""}
    town.share(mother, "north")
    no, own = mother.do("restrict", scope="showing")["record"], father.do("see")["key"]
    assert refusal(rekey(father, known)) == "node.unreadable"
    seen = father.do("see")
    assert seen["key"] == own and not any("recipient" in shown["fields"] for shown in seen["records"])
    assert refusal(father.ask("withdraw", record=no)) == "node.unreadable"
    father.do("erase", **MARKS)
    assert days_of_destruction(mother) == [""]


def test_no_form_speaks_for_the_other_parents_opened_slip(town: SchoolDistrict) -> None:
    """The father writes her slip's number or id on a form, or nothing. The staff are honest."""
    mother, father = town.opened_slip(OLD, "anna7"), town.opened_slip(OLD, "anna7", "boris7")
    father.do("erase", **MARKS)
    seen = father.do("see")
    [hers] = [slip for slip in seen["keys"] if slip != seen["key"]]
    for name in ("number", "slip"):
        answer = town.form("erase", MARKS, slip=hers[name])
        assert days_of_destruction(mother) == [""] and refusal(answer) == "record.request"
    assert isinstance(town.form("erase", MARKS), dict) and days_of_destruction(mother) == [""]
    mother.do("erase", **MARKS)
    assert days_of_destruction(mother) > [""]


def test_no_form_takes_back_the_no_of_a_slip_in_force(town: SchoolDistrict) -> None:
    mother = town.opened_slip(OLD, "anna7")
    no = mother.do("restrict", scope="showing")["record"]
    assert refusal(town.form("withdraw", {"record": no})) == "record.request"
    assert no in live_records(mother)


# Twin worlds: in one the child moves to school-8, in the other to school-9.


@dataclass
class Observations:
    """The answers that a caller gets in one of the two worlds."""

    said: list[object] = field(default_factory=list)
    lengths: list[int] = field(default_factory=list)
    rows: int = 0
    """The number of rows that the node read for these answers."""


def blank(value: object) -> object:
    """Return an answer with placeholders for hashes, keys, signatures and random values.

    Encoded values are opened, so that no placeholder hides what they say. Lists are put in one order, and
    a record's position in its entry is left out: both follow from the hashes.
    """
    match value:
        case bytes():
            try:
                inner = codec.decode(value)
            except Malformed:
                return f"{len(value)} bytes"
            return blank(inner) if isinstance(inner, dict | list) else f"{len(value)} bytes"
        case str() if re.fullmatch("[0-9a-f]{8,}", value):
            return f"{len(value)} hex digits"
        case str() if re.fullmatch("[A-Za-z0-9+/]{24,}=*", value):
            return blank(base64.b64decode(value))
        case str() if "\n" in value:
            return [blank(word) for word in value.split()]
        case Record():
            return blank([value.kind, value.period, value.fields])
        case ProblemDocument():
            return [value.status, value.code, blank(value.detail)]
        case NewsCursor():
            return blank([value.since, list(value.quiet)])
        case Mapping():
            return {blank(name): blank(inner) for name, inner in value.items() if name != "position"}
        case list() | tuple():
            return sorted(map(blank, value), key=repr)
    return value


@contextmanager
def counted_rows(monkeypatch: pytest.MonkeyPatch) -> Iterator[list[int]]:
    """Count the rows that the node reads while it answers; it answers in one thread."""
    counts, is_answering = [0], threading.local()
    read = SqliteDatabase.rows

    def rows(database: SqliteDatabase, *query: Any) -> Any:
        found = read(database, *query)
        counts[0] += len(found) if getattr(is_answering, "now", False) else 0
        return found

    def counting(answer: Callable[..., Any]) -> Callable[..., Any]:
        def answered(*arguments: Any) -> Any:
            is_answering.now = True
            try:
                return answer(*arguments)
            finally:
                is_answering.now = False

        return answered

    in_steps = routes.answer_request_in_steps

    def in_one_step(*arguments: Any) -> Steps[Any]:
        yield
        return counting(finish)(in_steps(*arguments))

    with monkeypatch.context() as patch:
        patch.setattr(SqliteDatabase, "rows", rows)
        patch.setattr(routes, "answer_request_in_steps", in_one_step)
        patch.setattr(routes, "answer_submissions", counting(routes.answer_submissions))
        yield counts


def test_a_refused_entry_reads_nothing_of_a_portfolio_elsewhere(
    town: SchoolDistrict, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise the time of the answer would tell whether the portfolio exists."""
    counts = []
    for pupil in ("whoever", "kim", "nobody"):  # the first time the clerk's grant is read too
        with counted_rows(monkeypatch) as rows:
            assert refusal(town.staff("clara8").post([mark(pupil, school=OLD)])) == "record.scope"
        counts.append(rows[0])
    assert counts[1] == counts[2]


def asks_as_staff(clerk: Caller) -> Iterator[object]:
    """Ask all that the former school's clerk can, about each school where the child may be."""
    for request in (ask_newest, ask_scopes, ask_keys):
        yield clerk.run(request)
    for school in (OLD, *SCHOOLS):
        pseudonym, records = portfolio_of("kim", school), records_of("kim", school=school)
        yield clerk.run(partial(ask_check, records))
        yield clerk.run(partial(ask_check, [mark("kim", "history", school=school)]))
        yield from (clerk.run(partial(ask_read, known.hash)) for known in records)
        yield clerk.run(partial(ask_news, [], [pseudonym]))
        yield clerk.enter("family", pseudonym=pseudonym)
        yield clerk.enter("paper", pseudonym=pseudonym, scan=seed(f"form {school}"), **FORM, **NO)
        yield clerk.enter("slip", holder="guardian", scope="full", **slip_of(key("a slip"), school))
        yield clerk.post([mark("kim", "history", school=school)])
        yield clerk.post([records_of("kim", 1, school)[1]])
        yield clerk.post([leaving(school)])


def asks_as_father(father: Caller) -> Iterator[object]:
    """Ask all that the other parent can by the slip of the former school."""
    yield father.ask("see")
    yield father.ask("see", proofs=1)
    for school in (OLD, *SCHOOLS):
        yield from (
            father.ask("dispute", record=known.hash, reason="wrong_fact")
            for known in records_of("kim", school=school)
        )
    yield father.ask("restrict", scope="showing")
    for share in father.do("see")["shares"]:
        yield father.ask("withdraw", record=share["record"])
    yield father.ask("erase", kinds=["certificate"], period="")
    yield father.ask("see")


def live_in(
    folder: Path, nodes: Nodes, monkeypatch: pytest.MonkeyPatch, school: str, clerk: str, recipient: str
) -> dict[str, Observations]:
    """Let Kim move to a school, and the mother show marks to an agency, whose staff look at them.

    Return what the former school's clerk, the father and, to compare, the mother hear then.
    """
    town = found_town(folder, nodes)
    mother, father = town.opened_slip(OLD, "anna7"), town.opened_slip(OLD, "anna7", "boris7")
    move(town, school, clerk)
    town.opened_slip(school, clerk).do("see")
    town.share(mother, recipient)
    town.look(recipient, nodes)
    found = {}
    for name, caller, ask in (
        ("mother", mother, lambda caller: iter([caller.ask("see")])),
        ("clerk", town.staff("boris7"), asks_as_staff),
        ("father", father, asks_as_father),
    ):
        caller.lengths = []
        with counted_rows(monkeypatch) as rows:
            said = [blank(answer) for answer in ask(caller)]
        found[name] = Observations(said, caller.lengths, rows[0])
    return found


def test_those_who_stay_behind_do_not_hear_where_the_child_is(
    tmp_path: Path, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Former school and other parent get the same answers, of the same lengths, from as many rows."""
    now_ms = time.time_ns() // 1_000_000
    monkeypatch.setattr(
        SystemEnvironment, "now_ms", lambda _: now_ms
    )  # no new hour begins between the worlds
    one, other = (
        live_in(tmp_path / school, nodes, monkeypatch, school, clerk, recipient)
        for school, clerk, recipient in zip(SCHOOLS, ("clara8", "vera9"), RECIPIENTS, strict=True)
    )
    assert one["mother"].said != other["mother"].said  # who may know is told
    for name in ("clerk", "father"):
        assert one[name].said == other[name].said
        assert one[name].lengths == other[name].lengths and one[name].rows == other[name].rows > 0
