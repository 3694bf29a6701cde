"""The door for signed requests: who asks what, what each is told, and what a stranger learns: nothing."""

from __future__ import annotations

import time
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import pytest

from ledger import codec, crypto
from ledger.errors import LedgerError, Malformed, Unproven
from ledger.governance.events import Revoke, format_governance
from ledger.records.record import Record
from node.agency_node import Node
from node.api import routes
from node.protocol.http_client import HttpClient
from node.protocol.messages import PROBLEM, ProblemDocument, Request, Response, parse_problem
from node.protocol.signed_request import (
    AGE_MS_MAX,
    DOMAIN,
    REQUESTS_PATH,
    Check,
    Read,
    ask_check,
    ask_newest,
    ask_news,
    ask_read,
    format_request,
    parse_request,
)
from node.protocol.submission import SUBMISSION_BYTES_MAX, Submission
from tests.node.sequencer.test_admission import dump
from tests.support.agencies import Agency, Nodes, found_agencies, mark, post, records_of
from tests.support.memory_ledger import (
    HOUR,
    portfolio_of,
    record,
    seed,
)
from tests.support.staff_requests import NOW_MS, Person, take

ANNA = records_of("anna")


@dataclass
class Door:
    """A node with four keys granted and one pupil."""

    agency: Agency
    node: Node

    def person(self, name: str = "clerk") -> Person:
        return Person(self.agency, self.node, name)

    def content(self) -> list[str]:
        """All rows of both databases but the nonces."""
        rows = dump(self.agency.log_path) + dump(self.agency.log_path.with_name("keys.db"))
        return [row for row in rows if 'INSERT INTO "nonce"' not in row]


@pytest.fixture
def door(tmp_path: Path) -> Iterator[Door]:
    agency = found_agencies(tmp_path)["district"]
    opened = Door(agency, agency.node())
    take(
        opened.node,
        agency,
        agency.grant("clerk"),
        agency.grant("stranger", unit="school-9"),
        agency.grant("coach", role="coach"),
        agency.grant("awards", kinds=("contest_award",)),
        agency.enrol("anna"),
    )
    yield opened
    opened.node.close()


def test_each_key_is_told_its_own_newest_entry(door: Door) -> None:
    """Somebody with two computers learns at one what the other signed; nobody hears of another's."""
    signed = door.agency.entry([mark("anna", "physics")], number=1)
    take(door.node, door.agency, signed)
    person = door.person()
    assert person.run(ask_newest(person.asker())) == (signed.entry.header.entry_id, HOUR)
    coach = door.person("coach")
    assert coach.run(ask_newest(coach.asker())) is None


def test_each_school_is_told_what_was_destroyed_of_its_own_entries(door: Door) -> None:
    """Its computers have copies, also those of colleagues; another school's question learns nothing."""
    own, other = door.agency.enrol("boris"), door.agency.entry([mark("anna", "physics")], number=1)
    take(door.node, door.agency, own, other, door.agency.grant("elsewhere", unit="school-2"))
    assert own.private is not None
    gone = own.private.records[2].hash
    door.node.bodies.erase([gone])
    asked = [one.entry.header.entry_id for one in (own, other)] + [seed("no entry")]
    for name, known in (("clerk", {gone}), ("coach", {gone}), ("elsewhere", set[bytes]())):
        person = door.person(name)
        assert person.run(ask_news(asked, [], person.asker())) == (known, {}, set(), set())


# check


def test_a_check_says_of_each_record_what_the_door_would_say(door: Door) -> None:
    """New, recorded, conflict and refused, in the order asked, each with rule and standing record."""
    again = records_of("anna", 1)
    asked = [
        mark("anna", "physics"),
        again[2],
        mark("anna", number=2, value="2"),
        mark("nobody"),
        mark("anna", "chemistry", value="17"),
    ]
    verdicts = door.person().check(*asked)
    assert isinstance(verdicts, list)
    existing = ANNA[2].hash
    assert [(one.word, one.rule, one.existing) for one in verdicts] == [
        ("new", None, None),
        ("recorded", "record.identity", existing),
        ("conflict", "record.identity", existing),
        ("refused", "record.notice", None),
        ("refused", "record.fields", None),
    ]
    assert verdicts[4].text and "value" in verdicts[4].text


def test_a_check_and_the_door_agree(door: Door) -> None:
    """What is called new is taken, what is called anything else is refused under that rule."""
    for asked in (
        mark("anna", "physics"),
        mark("anna", number=1),
        mark("anna", number=2, value="2"),
        mark("x"),
    ):
        verdicts = door.person().check(asked)
        assert isinstance(verdicts, list)
        [response] = routes.answer_submissions(
            door.node, [door.agency.seal(door.agency.entry([asked]))], HOUR
        )
        if verdicts[0].word == "new":
            assert response.status == 200
        else:
            assert parse_problem(response).code == verdicts[0].rule


@pytest.mark.parametrize("reason", ["decision_changed", "misfiled"])
def test_a_check_says_that_the_very_fact_was_taken_back(door: Door, reason: str) -> None:
    """Whoever asks, and though the body is gone: a list imported again must not bring it back unnoticed."""
    withdrawal = record(supersedes=ANNA[2].hash, number=9, period=ANNA[2].period, reason_code=reason)
    take(door.node, door.agency, door.agency.entry([withdrawal]))
    if reason == "misfiled":
        door.node.bodies.erase([ANNA[2].hash], is_misfiled=True)
    for again in (mark("anna", number=1), mark("anna", number=2, value="2")):
        asked = door.person().check(again, mark("anna", "physics"))
        assert isinstance(asked, list)
        assert [(one.word, one.text) for one in asked] == [("withdrawn", reason), ("new", None)]
        assert (asked[0].signer is None) == (reason == "misfiled")
    take(door.node, door.agency, door.agency.entry([again], number=1))  # told otherwise, it is taken
    assert [one.word for one in door.person().check(again)] == ["recorded"]  # type: ignore[union-attr]


def test_a_check_judges_a_whole_list_as_one_entry(door: Door) -> None:
    """Notice and enrolment further down in the list hold for the marks above them; a fact twice conflicts."""
    notice, enrolment, math = records_of("boris")
    verdicts = door.person().check(math, enrolment, notice, mark("boris", number=5, value="2"))
    assert isinstance(verdicts, list)
    assert sorted(one.word for one in verdicts) == ["conflict", "new", "new", "new"]
    [conflict] = [one for one in verdicts if one.word == "conflict"]
    assert conflict.existing is None, "a record of the question stands nowhere: no command can correct it"


def test_a_check_writes_nothing(door: Door) -> None:
    """No row but that of the nonce, no leaf, and the same list may be signed and sent afterwards."""
    before, size = door.content(), door.node.sequencer.state.size
    for _ in range(3):
        verdicts = door.person().check(*records_of("boris"))
        assert isinstance(verdicts, list) and {one.word for one in verdicts} == {"new"}
    assert door.content() == before
    assert door.node.sequencer.state.size == size
    take(door.node, door.agency, door.agency.enrol("boris"))


def test_a_check_within_another_scope_is_refused_as_the_door_does(door: Door) -> None:
    """A clerk of another school learns that the rule of scope stands in the way."""
    verdicts = door.person("stranger").check(mark("anna", "physics"))
    assert isinstance(verdicts, list)
    assert [(one.word, one.rule) for one in verdicts] == [("refused", "record.scope")]


@pytest.mark.slow
def test_a_check_of_the_full_4096_records_and_more_is_answered(door: Door) -> None:
    """Two requests, one list of verdicts."""
    asked = [mark("anna", f"s{number // 60}-{number % 60}", number=number) for number in range(4100)]
    verdicts = door.person().check(*asked)
    assert isinstance(verdicts, list)
    assert [one.word for one in verdicts] == ["new"] * 4100


@pytest.mark.parametrize("changes", [{}, {"value": "2"}, {"subject_code": "physics"}])
def test_a_clerk_elsewhere_hears_the_same_of_a_known_child_and_of_an_unknown(
    door: Door, changes: dict[str, str]
) -> None:
    """A child may have been moved for safety: neither a check nor a refused entry tells which school it
    attends."""
    heard = list[object]()
    for child in ("anna", "nobody"):
        asked = mark(child, number=7, **changes)
        [verdict] = door.person("stranger").check(asked)  # type: ignore[misc]
        entry = door.agency.entry([asked], by="stranger", number=70)
        [answer] = routes.answer_submissions(door.node, [door.agency.seal(entry)], HOUR)
        [obstacle] = parse_problem(answer).obstacles
        heard.append((verdict, replace(obstacle, record=None)))
    assert heard[0] == heard[1] and "school-1" not in str(heard)


def test_families_see_who_learned_that_a_fact_stands(door: Door) -> None:
    """One row for each child, asker and hour; what somebody recorded himself is no news to him."""
    journal = door.node.requests.release.journal
    take(door.node, door.agency, door.agency.grant("colleague"))
    again = mark("anna", number=1)
    door.person().check(again)
    assert journal.waiting() == []
    for _ in range(2):
        door.person("colleague").check(again, records_of("anna", 1)[1], mark("anna", "physics"))
    [row] = journal.waiting()
    assert row.record.fields["outcome"] == "confirmed" and row.record.subject == ANNA[0].subject
    assert row.record.fields["kinds"] == ["enrolment", "subject_result"]


# read


def test_a_clerk_reads_the_standing_record(door: Door) -> None:
    """Whole, and it hashes to what was asked for."""
    found = door.person().read(ANNA[2].hash)
    assert found == ANNA[2]


def _forbidden(door: Door) -> dict[str, Response]:
    """Every reading that must be refused, by why."""
    taken_back = record(
        "subject_result", subject="anna", number=8, period="2024/2025",
        supersedes=ANNA[2].hash, reason_code="entered_in_error",
    )  # fmt: skip
    answers = {
        "unknown": door.person().post(door.person().sign(Read(record=seed("nothing")))),
        "another unit": door.person("stranger").post(door.person("stranger").sign(Read(record=ANNA[2].hash))),
        "a role that reads no marks": door.person("coach").post(
            door.person("coach").sign(Read(record=ANNA[2].hash))
        ),
        "a scope without the kind": door.person("awards").post(
            door.person("awards").sign(Read(record=ANNA[2].hash))
        ),
    }
    take(door.node, door.agency, door.agency.entry([taken_back], number=9))
    answers["withdrawn"] = door.person().post(door.person().sign(Read(record=ANNA[2].hash)))
    door.node.bodies.erase([ANNA[1].hash])
    answers["erased"] = door.person().post(door.person().sign(Read(record=ANNA[1].hash)))
    return answers


def test_unknown_and_forbidden_look_the_same_byte_for_byte(door: Door) -> None:
    """Nobody learns from a refusal whether a record exists."""
    answers = _forbidden(door)
    first = answers["unknown"]
    assert (first.status, first.content_type, parse_problem(first).code) == (403, PROBLEM, "node.unreadable")
    assert all(one == first for one in answers.values()), answers


def test_a_record_of_padding_or_a_leaf_hash_is_unknown(door: Door) -> None:
    """Only records are read."""
    for one in (door.agency.enrol("anna").private.hashes[-1], door.node.sequencer.state.head):  # type: ignore
        if one not in {each.hash for each in ANNA}:
            answer = door.person().read(one)
            assert isinstance(answer, ProblemDocument) and answer.code == "node.unreadable"


# who may ask


def test_the_same_request_twice_is_answered_once(door: Door) -> None:
    """A replay learns nothing and leaves no second access record."""
    request = door.person().sign(Read(record=ANNA[2].hash))
    assert door.person().post(request).status == 200
    before = door.content()
    again = door.person().post(request)
    assert (again.status, parse_problem(again).code) == (409, "node.nonce")
    assert door.content() == before


def test_a_nonce_stays_spent_for_as_long_as_its_request_is_fresh(door: Door) -> None:
    """A replay minutes later, or by a clock that was set back meanwhile, is one all the same."""
    request = door.person().sign(Read(record=ANNA[2].hash))
    for minutes in (0, 5, -5):
        person = Person(door.agency, door.node, "clerk", NOW_MS + minutes * 60_000)
        assert (person.post(request).status == 200) == (minutes == 0)
        other = person.sign(Check(records=(mark("anna", "physics"),)), created_ms=person.now_ms)
        assert person.post(other).status == 200


def test_a_nonce_stays_spent_over_a_restart(door: Door) -> None:
    """It lies in the database."""
    request = door.person().sign(Check(records=(mark("anna", "physics"),)))
    assert door.person().post(request).status == 200
    door.node.close()
    door.node = door.agency.node()
    assert parse_problem(door.person().post(request)).code == "node.nonce"


def test_two_people_may_draw_the_same_nonce(door: Door) -> None:
    """A nonce is one key's: nobody spends another's."""
    nonce = seed("nonce")[:16]
    for name in ("clerk", "coach"):
        person = door.person(name)
        assert person.post(person.sign(Check(records=(mark("anna", "art"),)), nonce=nonce)).status == 200


@pytest.mark.parametrize("off_ms", [AGE_MS_MAX + 1, -AGE_MS_MAX - 1])
def test_a_stale_request_is_refused_with_the_nodes_time(door: Door, off_ms: int) -> None:
    """A computer whose clock is wrong is told what the node's says; the nonce is not spent."""
    person = door.person()
    request = person.sign(Read(record=ANNA[2].hash))
    person.now_ms = NOW_MS + max(off_ms, 0)
    if off_ms < 0:
        request = person.sign(Read(record=ANNA[2].hash), created_ms=NOW_MS - off_ms)
    before = dump(door.agency.log_path)
    problem = parse_problem(person.post(request))
    assert (problem.status, problem.code, problem.now_ms) == (403, "node.stale", person.now_ms)
    assert dump(door.agency.log_path) == before


@pytest.mark.parametrize("changes", [{"ledger_id": seed("other ledger")}, {"agency": "sport"}])
def test_a_request_to_another_ledger_or_agency_is_refused(door: Door, changes: dict[str, object]) -> None:
    """What was asked elsewhere is not carried here."""
    before = dump(door.agency.log_path)
    answer = door.person().post(door.person().sign(Read(record=ANNA[2].hash), **changes))
    assert (answer.status, parse_problem(answer).code) == (422, "node.unproven")
    assert dump(door.agency.log_path) == before


@pytest.mark.parametrize(
    ("name", "code"),
    [("nobody", "author.unknown"), ("registrar", "author.office"), ("desk", "author.office")],
)
def test_a_key_without_a_staff_grant_is_refused_and_writes_nothing(door: Door, name: str, code: str) -> None:
    """Not even a nonce, whatever it asks."""
    before = dump(door.agency.log_path)
    person = door.person(name)
    for action in (Read(record=ANNA[2].hash), Read(record=seed("x")), Check(records=(mark("anna", "art"),))):
        answer = person.post(person.sign(action))
        assert (answer.status, parse_problem(answer).code) == (403, code)
    assert dump(door.agency.log_path) == before


def test_a_revoked_key_reads_no_more(door: Door) -> None:
    """From the revocation on."""
    revoke = Revoke(key=door.person().signer.public_key, suspect_from=None)
    take(door.node, door.agency, Submission(entry=door.agency.public([format_governance(revoke)])))
    answer = door.person().read(ANNA[2].hash)
    assert isinstance(answer, ProblemDocument) and answer.code == "author.revoked"


def test_a_request_signed_by_another_key_than_it_names_is_refused(door: Door) -> None:
    """A thief of nothing but the public key."""
    honest = door.person().sign(Read(record=ANNA[2].hash))
    forged = replace(honest, signature=door.person("coach").signer.sign(DOMAIN + honest.raw))
    assert parse_problem(door.person().post(forged)).code == "node.unproven"


def test_an_answer_is_opened_by_the_asker_only(door: Door) -> None:
    """Nothing of the record stands in it in the clear, no other key opens it."""
    person = door.person()
    answer = person.post(person.sign(Read(record=ANNA[2].hash)))
    assert b"math" not in answer.body and ANNA[2].shown_part not in answer.body
    with pytest.raises(Unproven):
        crypto.open_sealed(crypto.sealing_seed_of(door.person("coach").signer), answer.body)
    assert ANNA[2].shown_part in crypto.open_sealed(crypto.sealing_seed_of(person.signer), answer.body)


def test_a_request_shows_nothing_to_whoever_carries_it(door: Door) -> None:
    """Neither who asks nor about what."""
    procedure = ask_check([mark("anna", "physics")], door.person().asker())
    body = next(procedure).body
    for secret in (b"physics", door.person().signer.public_key, portfolio_of("anna"), b"check"):
        assert secret not in body


def test_an_answer_forged_by_somebody_in_between_is_not_believed(door: Door) -> None:
    """Anybody can seal to a staff key; only the node knows the request's id."""
    person = door.person()
    for forged in ({"verdicts": [["recorded", None, None, None]]}, {"parts": [b"", b""]}):
        plain = codec.encode([1, seed("a guess"), forged, b""])
        body = crypto.seal(crypto.sealing_key_of(person.signer.public_key), plain)
        procedure = ask_check([mark("anna", "physics")], person.asker())
        next(procedure)
        with pytest.raises(Unproven, match="another request"):
            procedure.send(Response(status=200, body=body))


def test_an_honest_answer_with_another_record_is_not_believed(door: Door) -> None:
    """What was asked for by its hash must hash to it."""
    person = door.person()
    procedure = ask_read(ANNA[2].hash, person.asker())
    request = next(procedure)
    opened = crypto.open_sealed(seed("district sealing"), request.body)
    plain = codec.encode(
        [1, parse_request(opened).id, {"parts": [ANNA[1].owner_part, ANNA[1].shown_part]}, b""]
    )
    body = crypto.seal(crypto.sealing_key_of(person.signer.public_key), plain)
    with pytest.raises(Unproven, match="another record"):
        procedure.send(Response(status=200, body=body))


def test_garbage_is_a_client_error_and_writes_nothing(door: Door) -> None:
    """Unsealed, sealed to another, cut off, of another form: 4xx, and the node answers on."""
    person, before = door.person(), dump(door.agency.log_path)
    data = format_request(person.sign(Read(record=ANNA[2].hash)))
    answers = [person.post(data[:length]) for length in range(0, len(data), 7)]
    answers += [routes.answer_request(door.node, body, NOW_MS) for body in (b"", data, bytes(100))]
    elsewhere = crypto.seal(crypto.sealing_public_key(seed("another")), data)
    answers.append(routes.answer_request(door.node, elsewhere, NOW_MS))
    assert {one.status for one in answers} <= {400, 422}
    assert dump(door.agency.log_path) == before
    assert person.read(ANNA[2].hash) == ANNA[2]


def test_a_node_whose_clock_stands_behind_its_log_answers_nothing(door: Door) -> None:
    """By a wrong clock no right is judged."""
    take(door.node, door.agency, door.agency.enrol("boris"), hour=HOUR + 5)
    answer = door.person().post(door.person().sign(Read(record=ANNA[2].hash)))
    assert answer.status == 503


def test_a_malformed_answer_is_told_as_that(door: Door) -> None:
    """A node of another version gives an error, no traceback."""
    person = door.person()
    for plain in (b"\x01", codec.encode([2, bytes(32), {}]), codec.encode("hello")):
        procedure = ask_read(ANNA[2].hash, person.asker())
        next(procedure)
        body = crypto.seal(crypto.sealing_key_of(person.signer.public_key), plain)
        with pytest.raises(LedgerError) as caught:
            procedure.send(Response(status=200, body=body))
        assert isinstance(caught.value, Malformed)


def test_over_http_check_read_and_refusals_are_the_same(tmp_path: Path, nodes: Nodes) -> None:
    """The same answers over a real socket; the path takes POST only, and bounded bodies."""
    agency = found_agencies(tmp_path)["district"]
    nodes.serve(agency)
    person = Person(agency, None)  # type: ignore[arg-type]
    asker = replace(person.asker(), now_ms=time.time_ns() // 1_000_000)
    with HttpClient(agency.url) as client:
        for submission in (agency.grant(), agency.enrol("anna")):
            assert isinstance(post(client, agency, submission), bytes)
        [one] = client.run(ask_check([mark("anna", number=1)], asker))
        assert (one.word, one.existing) == ("recorded", ANNA[2].hash)
        assert client.run(ask_read(ANNA[2].hash, asker)) == ANNA[2]
        assert _answer(client, "GET", b"").status == 405
        for size, status in ((1, 422), (SUBMISSION_BYTES_MAX + 1, 413)):
            assert _answer(client, "POST", bytes(size)).status == status
        assert isinstance(client.run(ask_read(ANNA[1].hash, asker)), Record)


def _answer(client: HttpClient, method: str, body: bytes) -> Response:
    def ask() -> Any:
        return (yield Request(method=method, path=REQUESTS_PATH, body=body))

    answer: Response = client.run(ask())
    return answer
