"""What leaves the node, and that the family sees it: journal, hourly desk entry, misfiled bodies."""

from __future__ import annotations

import os
import re
import signal
import sqlite3
import subprocess
import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

from ledger.errors import Conflict, StoreError
from ledger.log.leaf import Leaf, parse_leaf
from ledger.records.portfolio import Portfolio, add
from ledger.records.record import Record, make_record, parse_record
from ledger.verify.ledger import verify
from node.access.access_log import AccessJournal
from node.agency_node import Node
from node.api import routes
from node.protocol.http_client import HttpClient
from node.protocol.messages import ProblemDocument, parse_problem
from node.protocol.signed_request import Read, ask_read, ask_staff
from node.sequencer import lease
from node.sequencer.lease import Lease
from node.store.sqlite import SqliteDatabase
from tests.support.agencies import REPOSITORY, Agency, Nodes, found_agencies, mark, post, records_of, wait_for
from tests.support.canaries import forms
from tests.support.memory_ledger import (
    HOUR,
    key,
    portfolio_of,
    record,
    seed,
)
from tests.support.staff_requests import NOW_MS, Person, take

ANNA, BORIS = records_of("anna"), records_of("boris")
HOUR_MS = 3_600_000


def now_ms() -> int:
    """Milliseconds since 1970 by the clock that the node's process has too."""
    return time.time_ns() // 1_000_000


@dataclass
class Office:
    """A node in this process, whose desk has begun to count its hours."""

    agency: Agency
    node: Node

    def person(self, name: str = "clerk") -> Person:
        return Person(self.agency, self.node, name)

    def again(self) -> None:
        """Stop without any care, and start."""
        self.node.close()
        self.node = self.agency.node()

    def family_sees(self, pupil: str = "anna") -> list[Record]:
        """The access records among all that the node holds about a pupil."""
        bodies, keys = self.node.bodies, self.node.requests.release.data_keys
        held = bodies.bodies_of(keys.subject_tag(portfolio_of(pupil)))
        found = (parse_record(one.owner, one.shown) for one in held)
        return [one for one in found if one.kind == "access"]

    def leaves(self) -> list[Leaf]:
        store = self.node.store
        return [
            parse_leaf(raw)
            for raw in store.leaves(str(self.agency.origin), 0, self.node.sequencer.state.size)
        ]

    def rows(self) -> int:
        """Rows of the journal."""
        with sqlite3.connect(f"file:{self.agency.log_path}?mode=ro", uri=True) as connection:
            count: int = connection.execute("SELECT count(*) FROM access_journal").fetchone()[0]
        connection.close()
        return count


@pytest.fixture
def office(tmp_path: Path) -> Iterator[Office]:
    agency = found_agencies(tmp_path)["district"]
    opened = Office(agency, agency.node())
    take(opened.node, agency, agency.grant("clerk"), agency.grant("stranger", unit="school-9"))
    take(opened.node, agency, agency.grant("coach", role="coach"), agency.grant("deputy", role="deputy_head"))
    take(opened.node, agency, agency.enrol("anna"), agency.enrol("boris"))
    assert opened.node.enter_journal(NOW_MS) is None
    yield opened
    opened.node.close()


def confirm(node: Node, agency: Agency, hidden: Record) -> None:
    """Let a colleague confirm that a record of the wrong child is destroyed."""
    deputy = Person(agency, node, "deputy")
    assert deputy.run(ask_staff("confirm", {"request": hidden.hash}, deputy.asker())) == {
        "record": hidden.hash
    }


def misfile(wrong: Record, number: int = 7) -> Record:
    """The withdrawal of a record as one of another child."""
    return record(
        wrong.kind, subject="anna", number=number, period=wrong.period, supersedes=wrong.hash,
        reason_code="misfiled",
    )  # fmt: skip


# The journal and the hour's entry


def test_the_family_sees_who_read_in_the_next_hours_entry(office: Office) -> None:
    """Key, role, purpose, kind and hour; under the desk's signature, in the log."""
    assert isinstance(office.person().read(ANNA[2].hash), Record)
    assert office.family_sees() == []
    entered = office.node.enter_journal(NOW_MS + HOUR_MS)
    assert entered is not None and (entered.rows, entered.kept_back) == (1, 0)
    [seen] = office.family_sees()
    assert {name: seen.fields[name] for name in seen.fields if name != "request_id"} == {
        "requester": office.person().signer.public_key.hex(),
        "role": "clerk",
        "unit": "school-1",
        "purpose": "teaching",
        "kinds": ["subject_result"],
        "basis_ref": "273-fz",
        "outcome": "shown",
        "hour": HOUR,
    }
    assert office.leaves()[-1].header.author == key("district desk").public_key
    assert office.rows() == 0


def test_a_refusal_about_a_child_is_seen_too_and_repetitions_count_once(office: Office) -> None:
    """Nobody fills a child's history by knocking; the next hour it is told again."""
    for _ in range(5):
        assert isinstance(office.person("coach").read(ANNA[2].hash), ProblemDocument)
    assert isinstance(office.person("coach").read(ANNA[0].hash), ProblemDocument)  # another kind
    office.node.enter_journal(NOW_MS + HOUR_MS)
    found = sorted((one.fields["kinds"], one.fields["outcome"]) for one in office.family_sees())
    assert found == [(["notice"], "refused"), (["subject_result"], "refused")]
    assert office.family_sees("boris") == []


def test_knocking_leaves_no_keys(office: Office) -> None:
    """The row of the first refusal has one; when the hour is over, none is left."""
    keys = office.node.requests.release.data_keys
    first = keys.new_keys(1)[0].number
    for _ in range(5):
        office.person("coach").read(ANNA[2].hash)
    last = keys.new_keys(1)[0].number
    office.node.enter_journal(NOW_MS + HOUR_MS)
    assert not [one for one in range(first + 1, last) if isinstance(keys.key(one), bytes)]


def test_a_refusal_about_nobody_is_counted_and_names_nobody(office: Office) -> None:
    """No row with a subject, only a number for the hour."""
    for number in range(3):
        assert isinstance(office.person().read(seed(f"nothing {number}")), ProblemDocument)
    assert office.rows() == 0
    with sqlite3.connect(office.agency.log_path) as connection:
        assert connection.execute("SELECT hour, times FROM unknown_refusals").fetchall() == [(HOUR, 3)]
    connection.close()


def test_an_hour_in_which_nobody_asked_looks_like_any_other(office: Office) -> None:
    """Always one entry, of the same author, count and size, so that its being there tells nothing."""
    office.node.enter_journal(NOW_MS + HOUR_MS)
    office.person().read(ANNA[2].hash)
    office.node.enter_journal(NOW_MS + 2 * HOUR_MS)
    quiet, busy = office.leaves()[-2:]
    assert quiet.header.records_count == busy.header.records_count == 4
    assert (quiet.header.author, len(quiet.raw)) == (busy.header.author, len(busy.raw))


def test_one_entry_an_hour_however_often_the_desk_looks_or_the_node_starts(office: Office) -> None:
    """The hour counts from the last entry, over restarts too."""
    size = office.node.sequencer.state.size
    for minute in range(0, 121, 7):
        office.node.enter_journal(NOW_MS + minute * 60_000)
        if minute % 2:
            office.again()
    assert office.node.sequencer.state.size == size + 1


def test_a_clock_set_back_by_a_day_does_not_stop_the_entries(office: Office) -> None:
    """The time of the last entry may lie in what is now the future."""
    journal = office.node.requests.release.journal
    with office.node.requests.release.database.transaction():
        journal.set_entry_made(NOW_MS + 30 * HOUR_MS)
    assert office.node.enter_journal(NOW_MS) is not None


def test_the_log_with_desk_entries_verifies(tmp_path: Path, office: Office) -> None:
    """An entry of padding alone is an entry like any other to everybody outside."""
    office.node.enter_journal(NOW_MS + HOUR_MS)
    office.person().read(ANNA[2].hash)
    office.node.enter_journal(NOW_MS + 2 * HOUR_MS)
    office.node.publish()

    class Source:
        def read(self, path: str, offset: int = 0, *, bytes_max: int) -> bytes | None:
            data = office.node.tree.read(path)
            return None if data is None else data[offset:]

        def names(self) -> list[str] | None:
            return None

    report = verify(Source(), office.agency.world.ledger_id)
    assert (report.verdict, report.problems) == ("verified", ())


def test_an_overtaken_process_shows_nothing(office: Office) -> None:
    """Taken over after the nonce was spent: no access record of it would be in the log, so no body leaves."""
    release = office.node.requests.release
    asked = office.person().sign(Read(record=ANNA[2].hash))
    author = office.node.requests._staff(asked.key, HOUR // 24)
    assert release.read(asked, author, ANNA[2].hash, HOUR) is not None
    with SqliteDatabase(office.agency.log_path, [lease.SCHEMA]) as other:
        Lease(other, "another process")
    for record_hash in (ANNA[2].hash, bytes(32)):
        with pytest.raises(Conflict, match="another process"):
            release.read(asked, author, record_hash, HOUR)


def test_nothing_is_shown_if_the_journal_cannot_be_written(
    office: Office, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A full disk at that very moment: 503 and not a byte of the record, for a refusal too."""

    def full(self: AccessJournal, *_: object) -> None:
        raise StoreError("log.db: the disk is full")

    for name in ("add", "count_unknown"):
        monkeypatch.setattr(AccessJournal, name, full)
    for record_hash in (ANNA[2].hash, seed("nothing")):
        answer = office.person().post(office.person().sign(Read(record=record_hash)))
        assert answer.status == 503 and ANNA[2].shown_part not in answer.body


def test_nothing_is_shown_that_the_family_could_not_be_told_of(office: Office) -> None:
    """Without a notice no access record may stand: then there is no reading either."""
    withdrawn = record(
        "notice", subject="anna", number=9, period="2024/2025", supersedes=ANNA[0].hash,
        reason_code="entered_in_error",
    )  # fmt: skip
    take(office.node, office.agency, office.agency.entry([withdrawn], number=3))
    answer = office.person().read(ANNA[2].hash)
    assert isinstance(answer, ProblemDocument) and answer.code == "node.unreadable"


def test_a_row_that_the_rules_refuse_waits_and_the_others_enter(office: Office) -> None:
    """The notice was withdrawn between the reading and the hour: told to the operator, never dropped."""
    assert isinstance(office.person().read(ANNA[2].hash), Record)
    assert isinstance(office.person().read(BORIS[2].hash), Record)
    withdrawn = record(
        "notice", subject="anna", number=9, period="2024/2025", supersedes=ANNA[0].hash,
        reason_code="entered_in_error",
    )  # fmt: skip
    take(office.node, office.agency, office.agency.entry([withdrawn], number=3))
    entered = office.node.enter_journal(NOW_MS + HOUR_MS)
    assert entered is not None and (entered.rows, entered.kept_back) == (1, 1)
    assert len(office.family_sees("boris")) == 1 and office.rows() == 1
    take(office.node, office.agency, office.agency.entry([_notice_again()], number=4), hour=HOUR + 1)
    office.node.enter_journal(NOW_MS + 2 * HOUR_MS)
    assert len(office.family_sees("anna")) == 1 and office.rows() == 0


def _notice_again() -> Record:
    return record("notice", subject="anna", number=10, period="2024/2025", shown_on="2024-09-01")


def test_the_journal_shows_nothing_in_the_files(office: Office) -> None:
    """Neither child, kind, role nor requester stands in the databases in the clear."""
    office.person().read(ANNA[2].hash)
    office.person("stranger").read(ANNA[2].hash)
    office.node.close()
    data = b"".join(path.read_bytes() for path in office.agency.log_path.parent.iterdir())
    secrets = [portfolio_of("anna"), b"subject_result", b"refused", b"clerk"]
    for secret in secrets:
        assert not any(form in data for form in forms(secret)), secret
    office.node = office.agency.node()


def test_a_failed_entry_leaves_every_row_and_is_made_at_the_next_look(
    office: Office, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The rows leave the journal in the transaction of the entry, or not at all."""
    office.person().read(ANNA[2].hash)
    size = office.node.sequencer.state.size
    with monkeypatch.context() as patch:
        patch.setattr(AccessJournal, "set_entry_made", _fail)
        with pytest.raises(StoreError):
            office.node.enter_journal(NOW_MS + HOUR_MS)
    assert (office.node.sequencer.state.size, office.rows()) == (size, 1)
    office.again()
    office.node.enter_journal(NOW_MS + HOUR_MS)
    assert len(office.family_sees()) == 1


def test_a_stop_before_the_rows_are_cleared_doubles_nothing(
    office: Office, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The log has them; what is left of the journal is cleared at the next look."""
    office.person().read(ANNA[2].hash)
    with monkeypatch.context() as patch:
        patch.setattr(AccessJournal, "clear", lambda self: None)
        office.node.enter_journal(NOW_MS + HOUR_MS)
    office.again()
    assert office.rows() == 1
    office.node.enter_journal(NOW_MS + 2 * HOUR_MS)
    assert (len(office.family_sees()), office.rows()) == (1, 0)


def _fail(*_: object) -> None:
    raise StoreError("the disk is full")


@pytest.mark.slow
def test_an_hour_with_more_than_one_entry_holds_is_told_whole(office: Office) -> None:
    """4,100 rows: two entries of one hour, and none is left behind."""
    assert isinstance(office.person().read(ANNA[2].hash), Record)
    release = office.node.requests.release
    [first] = [row.record for row in release.journal.waiting()]
    with release.database.transaction():
        for number in range(4099):
            release.journal.add(_like(first, number))
    size = office.node.sequencer.state.size
    office.node.enter_journal(NOW_MS + HOUR_MS)
    assert office.node.sequencer.state.size == size + 2
    assert (len(office.family_sees()), office.rows()) == (4100, 0)


def _like(access: Record, number: int) -> Record:
    """The access record of another request."""
    return make_record(
        subject=access.subject,
        kind="access",
        period=access.period,
        fields=access.fields | {"request_id": seed(f"request {number}").hex()},
        basis=access.basis,
        salts=(seed(f"a {number}")[:16], seed(f"b {number}")[:16]),
    )


@pytest.mark.slow
def test_a_kill_between_journal_and_log_loses_no_access_record(tmp_path: Path, nodes: Nodes) -> None:
    """Every answered reading is in the journal after kill -9, and in the log an hour later."""
    agency = found_agencies(tmp_path)["district"]
    node = nodes.start(agency)
    with HttpClient(node.url) as client:
        for submission in (agency.grant(), agency.enrol("anna")):
            assert isinstance(post(client, agency, submission), bytes)
    answered = 0
    for _ in range(3):
        asker = replace(Person(agency, None).asker(), now_ms=now_ms())  # type: ignore[arg-type]
        with HttpClient(agency.url) as client:
            for _ in range(5):
                assert client.run(ask_read(ANNA[2].hash, asker)) == ANNA[2]
                answered += 1
        node.kill()
        node = nodes.start(agency)
    node.kill()
    opened = Office(agency, agency.node(found=False))
    try:
        assert opened.rows() == answered
        opened.node.enter_journal(now_ms() + HOUR_MS)
        assert len(opened.family_sees()) == answered and opened.rows() == 0
    finally:
        opened.node.close()


@pytest.mark.slow
def test_a_stopped_node_enters_what_is_due_before_it_ends(tmp_path: Path, nodes: Nodes) -> None:
    """SIGTERM after the hour: the entry is made on the way out."""
    agency = found_agencies(tmp_path)["district"]
    node = nodes.start(agency)
    with HttpClient(node.url) as client:
        assert isinstance(post(client, agency, agency.grant()), bytes)
    wait_for(lambda: _entry_made(agency), "the desk's first look")
    with sqlite3.connect(agency.log_path, timeout=10) as connection:
        connection.execute("UPDATE desk_entry SET made_ms = made_ms - ?", (2 * HOUR_MS,))
    connection.close()
    assert node.stop() == 0
    opened = agency.node(found=False)
    try:
        assert opened.sequencer.state.size == 3
    finally:
        opened.close()


def _entry_made(agency: Agency) -> bool:
    with sqlite3.connect(f"file:{agency.log_path}?mode=ro", uri=True) as connection:
        found = connection.execute("SELECT 1 FROM desk_entry").fetchone()
    connection.close()
    return found is not None


def test_bodies_are_opened_by_the_door_and_by_the_release_only() -> None:
    """Whoever writes another way out meets this test, and the families' right to know who looked."""
    opening = {
        path.relative_to(REPOSITORY).as_posix()
        for path in (REPOSITORY / "node").rglob("*.py")
        if re.search(r"\bbodies\.get\(|_open_body\(|journal\.waiting\(", path.read_text())
    }
    # admission judges by them, desk_entries enters the journal, and a backup is proved by what opens: none of
    # these answers anybody
    assert opening == {
        "node/sequencer/admission.py",
        "node/store/records.py",
        "node/access/hourly_entry.py",
        "node/access/read.py",
        "node/ops/backup.py",
    }


# Misfiled


@pytest.mark.slow
def test_a_misfiled_body_is_gone_when_a_colleague_has_confirmed_it(office: Office) -> None:
    """Erased, in every file of both databases' folder; the right child's record stands."""
    right = mark("boris", "physics", number=1)
    wrong = mark("anna", "physics")
    take(office.node, office.agency, office.agency.entry([wrong], number=1))
    hidden, bodies = misfile(wrong), office.node.bodies
    take(office.node, office.agency, office.agency.entry([hidden, right], number=2))
    confirm(office.node, office.agency, hidden)
    assert [bodies.state(one.hash) for one in (wrong, right)] == ["erased", "held"]
    answer = office.person().read(wrong.hash)
    assert isinstance(answer, ProblemDocument)
    take(office.node, office.agency, office.agency.entry([wrong], number=1))  # posted again: stays gone
    assert bodies.state(wrong.hash) == "erased"


def test_what_a_misfiled_record_had_corrected_goes_with_it(office: Office) -> None:
    """Else the older mark would stand as live again with the wrong child once its correction has no body."""
    first = mark("anna", "physics", value="4")
    second = record(
        "subject_result", subject="anna", number=5, period="2024/2025", supersedes=first.hash,
        **(first.fields | {"value": "5"}),
    )  # fmt: skip
    take(office.node, office.agency, office.agency.entry([first], number=1))
    take(office.node, office.agency, office.agency.entry([second], number=2))
    hidden = misfile(second)
    take(office.node, office.agency, office.agency.entry([hidden], number=3))
    confirm(office.node, office.agency, hidden)
    assert {office.node.bodies.state(one.hash) for one in (first, second)} == {"erased"}
    live = _portfolio(office).live
    assert first.hash not in live and second.hash not in live


def _portfolio(office: Office) -> Portfolio:
    bodies, keys = office.node.bodies, office.node.requests.release.data_keys
    portfolio = Portfolio(record_schema=office.node.sequencer.record_schema)
    for one in bodies.bodies_of(keys.subject_tag(portfolio_of("anna"))):
        portfolio = add(portfolio, parse_record(one.owner, one.shown))
    return portfolio


@pytest.mark.parametrize("reason", ["entered_in_error", "decision_changed", "court"])
def test_other_withdrawals_erase_nothing(office: Office, reason: str) -> None:
    """What was taken back stays to be seen."""
    taken_back = record(
        "subject_result", subject="anna", number=7, period="2024/2025", supersedes=ANNA[2].hash,
        reason_code=reason,
    )  # fmt: skip
    take(office.node, office.agency, office.agency.entry([taken_back], number=3))
    assert office.node.bodies.state(ANNA[2].hash) == "held"


def test_a_refused_withdrawal_erases_nothing(office: Office) -> None:
    """A clerk of another school destroys no body."""
    refused = office.agency.entry([misfile(ANNA[2])], by="stranger", number=3)
    [response] = routes.answer_submissions(office.node, [office.agency.seal(refused)], HOUR)
    assert parse_problem(response).code == "record.scope"
    office.node.enter_journal(NOW_MS)
    assert office.node.bodies.state(ANNA[2].hash) == "held"


@pytest.mark.slow
def test_a_misfiled_body_that_a_reader_of_the_file_keeps_alive_is_tried_again(office: Office) -> None:
    """A backup in the middle of a read: the body does not open, the bytes in the files follow later."""
    hidden = misfile(ANNA[2])
    take(office.node, office.agency, office.agency.entry([hidden], number=3))
    reader = sqlite3.connect(office.agency.log_path, isolation_level=None)
    reader.execute("BEGIN")
    reader.execute("SELECT count(*) FROM record").fetchone()
    deputy = office.person("deputy")
    asked = ask_staff("confirm", {"request": hidden.hash}, deputy.asker())
    assert isinstance(deputy.run(asked), ProblemDocument)
    assert office.node.bodies.state(ANNA[2].hash) == "erased"
    with pytest.raises(StoreError):
        office.node.enter_journal(NOW_MS)
    reader.close()
    office.node.enter_journal(NOW_MS)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("moment", "state"),
    [
        ("ErasureJournal.add", "held"),
        ("KeyStore.blank", "erased"),
        ("BodyStore._delete", "erased"),
        ("SqliteDatabase.checkpoint", "erased"),
    ],
)
def test_kill_9_at_the_moment_of_the_erasure(tmp_path: Path, moment: str, state: str) -> None:
    """A process that dies by SIGKILL inside the erasure: after the next start no byte of the body is left.

    If it dies before the erasure is noted, the colleague has no answer, and confirms again.
    """
    agency = found_agencies(tmp_path)["district"]
    script = (
        "import os, signal, sys\n"
        "from pathlib import Path\n"
        "from node.store.records import BodyStore, ErasureJournal, KeyStore\n"
        "from node.store.sqlite import SqliteDatabase\n"
        "from tests.support.agencies import found_agencies, records_of\n"
        "from tests.support.staff_requests import take\n"
        "from tests.node.access.test_read import confirm, misfile\n"
        "agency = found_agencies(Path(sys.argv[1]))['district']\n"
        "node = agency.node()\n"
        "grants = agency.grant(), agency.grant('deputy', role='deputy_head')\n"
        "take(node, agency, *grants, agency.enrol('anna'))\n"
        "hidden = misfile(records_of('anna')[2])\n"
        "take(node, agency, agency.entry([hidden], number=3))\n"
        f"{moment} = lambda *_, **__: os.kill(os.getpid(), signal.SIGKILL)\n"
        "confirm(node, agency, hidden)\n"
    )
    other = tmp_path / "killed"
    ended = subprocess.run(
        [sys.executable, "-c", script, str(other)],
        cwd=REPOSITORY,
        env=os.environ | {"PYTHONPATH": str(REPOSITORY)},
        timeout=60,
    )
    assert ended.returncode == -signal.SIGKILL
    opened = replace(agency, directory=other / "district").node(found=False)
    try:
        assert opened.sequencer.state.size == 5
        assert opened.bodies.state(ANNA[2].hash) == state
        if state == "held":
            confirm(opened, agency, misfile(ANNA[2]))
            assert opened.bodies.state(ANNA[2].hash) == "erased"
    finally:
        opened.close()
