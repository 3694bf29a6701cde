"""Reading records: the access journal, the hourly entry, and the destruction of misfiled records."""

import os
import re
import signal
import sqlite3
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest

from ledger.errors import Conflict, StoreError
from ledger.log.leaf import Leaf, parse_leaf
from ledger.records.record import Record, make_record
from ledger.verify.ledger import verify
from node.records.store.access_journal import AccessJournal
from node.service.node import Node
from node.store import lease
from node.store.lease import Lease
from node.store.sqlite import SqliteDatabase
from pledger.client.http_client import HttpClient
from pledger.protocol.messages import ProblemDocument, parse_problem
from pledger.protocol.signed_request import READ, Read, ask_read
from tests import clock
from tests.simulator.rereading import Tree
from tests.support.agencies import REPOSITORY, Agency, Nodes, found_agencies, mark
from tests.support.canaries import forms
from tests.support.memory_ledger import HOUR, key, portfolio_of, record, seed
from tests.support.operator_commands import accept
from tests.support.raw_requests import ask_staff
from tests.support.school import ANNA, BORIS
from tests.support.staff_requests import HOUR_MS, NOW_MS, LocalAgency, Person

pytestmark = pytest.mark.slow


def now_ms() -> int:
    return time.time_ns() // 1_000_000


class WatchedAgency(LocalAgency):
    """An agency with access to the leaves and the access journal."""

    def family_sees(self, pupil: str = "anna") -> list[Record]:
        """Return the access records among all that the node holds about a pupil."""
        bodies, keys = self.node.stores.bodies, self.node.records.requests.stores.data_keys
        found = bodies.portfolios.records_under(keys.pseudonym_tag(portfolio_of(pupil)))
        return [record for record in found if record.kind == "access"]

    def leaves(self) -> list[Leaf]:
        store = self.node.stores.leaves
        return [
            parse_leaf(raw)
            for raw in store.leaves(str(self.agency.origin), 0, self.node.own.sequencer.state.size)
        ]

    def rows(self) -> int:
        """Count the rows of the access journal."""
        with (
            closing(sqlite3.connect(f"file:{self.agency.log_path}?mode=ro", uri=True)) as connection,
            connection,
        ):
            count: int = connection.execute("SELECT count(*) FROM access_journal").fetchone()[0]
        connection.close()
        return count


@pytest.fixture
def local(local: LocalAgency) -> Iterator[WatchedAgency]:
    """Yield an agency with four staff keys and two pupils. The first hour has begun."""
    agency, watched = local.agency, WatchedAgency(local.agency, local.node)
    local.take(agency.grant("clerk"), agency.grant("stranger", unit="school-9"))
    local.take(agency.grant("coach", role="coach"), agency.grant("deputy", role="deputy_head"))
    local.take(agency.enrol("anna"), agency.enrol("boris"))
    assert local.node.records.enter_journal(NOW_MS) is None
    yield watched
    watched.node.close()


def confirm(node: Node, agency: Agency, hidden: Record) -> None:
    """Let a colleague confirm that a record of the wrong child is destroyed."""
    deputy = Person(agency, node, "deputy")
    answer = deputy.run(ask_staff("confirm", {"request": hidden.hash}, deputy.asker()))
    assert answer == {"record": hidden.hash}


def withdraw(old: Record, reason: str, number: int = 7) -> Record:
    return record(old.kind, number=number, period=old.period, supersedes=old.hash, reason_code=reason)


def misfile(wrong: Record) -> Record:
    return withdraw(wrong, "misfiled")


# The journal and the hour's entry


def test_the_family_sees_who_read_in_the_next_hours_entry(local: WatchedAgency) -> None:
    assert isinstance(local.person().read(ANNA[2].hash), Record)
    assert local.family_sees() == []
    entered = local.node.records.enter_journal(NOW_MS + HOUR_MS)
    assert entered is not None and (entered.rows, entered.kept_back) == (1, 0)
    [seen] = local.family_sees()
    assert {name: seen.fields[name] for name in seen.fields if name != "request_id"} == {
        "requester": local.person().signer.public_key.hex(),
        "role": "clerk",
        "school": "school-1",
        "purpose": "portfolio",
        "kinds": ["subject_result"],
        "basis_ref": "273-fz",
        "outcome": "shown",
        "hour": HOUR,
    }
    assert local.leaves()[-1].header.author == key("district system").public_key
    assert local.rows() == 0


def test_a_refusal_about_a_child_is_seen_too_and_repetitions_count_once(local: WatchedAgency) -> None:
    """Repeated requests must fill neither a child's history nor the store of data keys."""
    keys = local.node.records.requests.stores.data_keys
    first = keys.new_keys(1)[0].number
    for _ in range(5):
        assert isinstance(local.person("coach").read(ANNA[2].hash), ProblemDocument)
    assert isinstance(local.person("coach").read(ANNA[0].hash), ProblemDocument)  # another kind
    last = keys.new_keys(1)[0].number
    local.node.records.enter_journal(NOW_MS + HOUR_MS)
    assert not [number for number in range(first + 1, last) if isinstance(keys.key(number), bytes)]
    found = sorted((record.fields["kinds"], record.fields["outcome"]) for record in local.family_sees())
    assert found == [(["notice"], "refused"), (["subject_result"], "refused")]
    assert local.family_sees("boris") == []


def test_a_refusal_about_nobody_is_counted_and_names_nobody(local: WatchedAgency) -> None:
    for number in range(3):
        assert isinstance(local.person().read(seed(f"nothing {number}")), ProblemDocument)
    assert local.rows() == 0
    with closing(sqlite3.connect(local.agency.log_path)) as connection, connection:
        assert connection.execute("SELECT hour, times FROM unknown_refusals").fetchall() == [(HOUR, 3)]
    connection.close()


def test_an_hour_in_which_nobody_asked_looks_like_any_other(local: WatchedAgency) -> None:
    """Author, count and size of the hourly entry must not tell whether anybody read. The log verifies."""
    local.node.records.enter_journal(NOW_MS + HOUR_MS)
    local.person().read(ANNA[2].hash)
    local.node.records.enter_journal(NOW_MS + 2 * HOUR_MS)
    quiet, busy = local.leaves()[-2:]
    assert quiet.header.records_count == busy.header.records_count == 4
    assert (quiet.header.author, len(quiet.raw)) == (busy.header.author, len(busy.raw))
    local.node.all_logs.publish()
    report = verify(Tree(local.node.all_logs.published.read), local.agency.world.ledger_id)
    assert (report.verdict, report.problems) == ("verified", ())


def test_one_entry_an_hour_however_often_the_system_key_looks_or_the_node_starts(
    local: WatchedAgency,
) -> None:
    size = local.node.own.sequencer.state.size
    for minute in range(0, 121, 7):
        local.node.records.enter_journal(NOW_MS + minute * 60_000)
        if minute % 2:
            local.restart()
    assert local.node.own.sequencer.state.size == size + 1


def test_a_clock_set_back_by_a_day_does_not_stop_the_entries(local: WatchedAgency) -> None:
    journal = local.node.records.requests.stores.journal
    with local.node.records.requests.stores.database.transaction():
        journal.set_entry_made(NOW_MS + 30 * HOUR_MS)
    assert local.node.records.enter_journal(NOW_MS) is not None


def test_an_overtaken_process_shows_nothing(local: WatchedAgency) -> None:
    """The access record of an overtaken process would never reach the log."""
    parts = local.node.records.requests
    asked = local.person().sign(READ.request(Read(ANNA[2].hash)))
    author = local.node.records.requests._staff(asked.key, HOUR // 24)
    assert parts.reading.read(asked, author, ANNA[2].hash, HOUR) is not None
    with SqliteDatabase(local.agency.log_path, [lease.SCHEMA]) as other:
        Lease(other, "another process")
    for record_hash in (ANNA[2].hash, bytes(32)):
        with pytest.raises(Conflict, match="another process"):
            parts.reading.read(asked, author, record_hash, HOUR)


def test_nothing_is_shown_if_the_journal_cannot_be_written(
    local: WatchedAgency, monkeypatch: pytest.MonkeyPatch
) -> None:
    """With a full disk the node answers 503, for refusals too."""

    def full(self: AccessJournal, *_: object) -> None:
        raise StoreError("log.db: the disk is full")

    for name in ("add", "count_unknown"):
        monkeypatch.setattr(AccessJournal, name, full)
    for record_hash in (ANNA[2].hash, seed("nothing")):
        answer = local.person().post(local.person().sign(READ.request(Read(record_hash))))
        assert answer.status == 503 and ANNA[2].shown_part not in answer.body


def test_nothing_is_shown_that_the_family_could_not_be_told_of(local: WatchedAgency) -> None:
    """Without a notice the log takes no access record."""
    local.enter(withdraw(ANNA[0], "entered_in_error"), number=3)
    answer = local.person().read(ANNA[2].hash)
    assert isinstance(answer, ProblemDocument) and answer.code == "node.unreadable"


def test_a_row_that_the_rules_refuse_waits_and_the_others_enter(local: WatchedAgency) -> None:
    """The notice is withdrawn between the reading and the hourly entry."""
    assert isinstance(local.person().read(ANNA[2].hash), Record)
    assert isinstance(local.person().read(BORIS[2].hash), Record)
    local.enter(withdraw(ANNA[0], "entered_in_error"), number=3)
    entered = local.node.records.enter_journal(NOW_MS + HOUR_MS)
    assert entered is not None and (entered.rows, entered.kept_back) == (1, 1)
    assert len(local.family_sees("boris")) == 1 and local.rows() == 1
    again = record("notice", number=10, period="2024/2025", shown_on="2024-09-01")
    local.take(local.agency.entry([again], number=4), hour=HOUR + 1)
    local.node.records.enter_journal(NOW_MS + 2 * HOUR_MS)
    assert len(local.family_sees("anna")) == 1 and local.rows() == 0


def test_the_journal_shows_nothing_in_the_files(local: WatchedAgency) -> None:
    local.person().read(ANNA[2].hash)
    local.person("stranger").read(ANNA[2].hash)
    local.node.close()
    data = b"".join(path.read_bytes() for path in local.agency.log_path.parent.iterdir())
    secrets = [portfolio_of("anna"), b"subject_result", b"refused", b"clerk"]
    for secret in secrets:
        assert not any(form in data for form in forms(secret)), secret
    local.node = local.agency.node()


def test_a_failed_entry_leaves_every_row_and_is_made_at_the_next_look(
    local: WatchedAgency, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Rows leave the journal in the same transaction as the entry."""
    local.person().read(ANNA[2].hash)
    size = local.node.own.sequencer.state.size
    with monkeypatch.context() as patch:
        patch.setattr(AccessJournal, "set_entry_made", _fail)
        with pytest.raises(StoreError):
            local.node.records.enter_journal(NOW_MS + HOUR_MS)
    assert (local.node.own.sequencer.state.size, local.rows()) == (size, 1)
    local.restart()
    local.node.records.enter_journal(NOW_MS + HOUR_MS)
    assert len(local.family_sees()) == 1


def test_a_stop_before_the_rows_are_cleared_doubles_nothing(
    local: WatchedAgency, monkeypatch: pytest.MonkeyPatch
) -> None:
    local.person().read(ANNA[2].hash)
    with monkeypatch.context() as patch:
        patch.setattr(AccessJournal, "clear", lambda self: iter(()))
        local.node.records.enter_journal(NOW_MS + HOUR_MS)
    local.restart()
    assert local.rows() == 1
    local.node.records.enter_journal(NOW_MS + 2 * HOUR_MS)
    assert (len(local.family_sees()), local.rows()) == (1, 0)


def _fail(*_: object) -> None:
    raise StoreError("the disk is full")


def test_an_hour_with_more_than_one_entry_holds_is_told_whole(local: WatchedAgency) -> None:
    """4,100 rows are padded to 8,192, and need 16 entries in the same hour."""
    assert isinstance(local.person().read(ANNA[2].hash), Record)
    parts = local.node.records.requests
    [first] = [row.record for row in parts.stores.journal.waiting()]
    with parts.stores.database.transaction():
        for number in range(4099):
            parts.stores.journal.add(_like(first, number))
    size = local.node.own.sequencer.state.size
    local.node.records.enter_journal(NOW_MS + HOUR_MS)
    assert local.node.own.sequencer.state.size == size + 16
    assert (len(local.family_sees()), local.rows()) == (4100, 0)


def _like(access: Record, number: int) -> Record:
    """Return the access record of another request."""
    return make_record(
        pseudonym=access.pseudonym,
        kind="access",
        period=access.period,
        fields=access.fields | {"request_id": seed(f"request {number}").hex()},
        basis=access.basis,
        salts=(seed(f"a {number}")[:16], seed(f"b {number}")[:16]),
    )


def test_a_kill_between_journal_and_log_loses_no_access_record(tmp_path: Path, nodes: Nodes) -> None:
    agency = found_agencies(tmp_path)["district"]
    answered = 0
    for _ in range(2):
        node = nodes.start(agency)
        accept(agency, agency.grant(), agency.enrol("anna"))
        asker = replace(Person(agency, None).asker(), now_ms=now_ms())  # type: ignore[arg-type]
        with HttpClient(agency.url) as client:
            for _ in range(5):
                assert client.run(ask_read(ANNA[2].hash, asker)) == ANNA[2]
                answered += 1
        node.kill()
    opened = WatchedAgency(agency, agency.node(found=False))
    try:
        assert opened.rows() == answered
        opened.node.records.enter_journal(now_ms() + HOUR_MS)
        assert len(opened.family_sees()) == answered and opened.rows() == 0
    finally:
        opened.node.close()


def test_a_stopped_node_enters_what_is_due_before_it_ends(tmp_path: Path, nodes: Nodes) -> None:
    agency = found_agencies(tmp_path)["district"]
    node = nodes.serve(agency)
    accept(agency, agency.grant())
    node.stop()  # the first hour begins
    node = nodes.serve(agency)
    accept(agency, agency.enrol("anna"))
    with closing(sqlite3.connect(agency.log_path, timeout=10)) as connection, connection:
        connection.execute("UPDATE hourly_entry SET made_ms = made_ms - ?", (2 * HOUR_MS,))
    connection.close()
    node.stop()
    opened = agency.node(found=False)
    try:
        assert opened.own.sequencer.state.size == 4
    finally:
        opened.close()


def test_only_the_listed_modules_open_bodies() -> None:
    """A new way to show records must first write an access record."""
    opening = {
        path.relative_to(REPOSITORY).as_posix()
        for path in (REPOSITORY / "node").rglob("*.py")
        if re.search(r"\bbodies\.(get|record)\(|(open|unlock)_body\(|journal\.waiting\(", path.read_text())
    }
    # admission judges by them, hourly_entry enters the journal, retention destroys, endings and
    # missed_endings look at the kind, earlier_records indexes, record_healing finds damage, and a backup is
    # proved by what opens: none of these answers anybody
    assert opening == {
        "node/records/intake/admission.py",
        "node/records/intake/earlier_records.py",
        "node/records/intake/endings.py",
        "node/records/sync/missed_endings.py",
        "node/records/store/body_encryption.py",
        "node/records/intake/record_healing.py",
        "node/records/store/record_rows.py",
        "node/records/store/bodies.py",
        "node/records/store/scopes.py",
        "node/records/access/hourly_entry.py",
        "node/records/store/record_stores.py",
        "node/records/erasure/retention.py",
        "node/admin/backups/backup.py",
    }


# Misfiled


def test_a_misfiled_body_is_gone_when_a_colleague_has_confirmed_it(local: WatchedAgency) -> None:
    right = mark("boris", "physics", number=1)
    wrong = mark("anna", "physics")
    local.enter(wrong, number=1)
    hidden, bodies = misfile(wrong), local.node.stores.bodies
    local.enter(hidden, right, number=2)
    confirm(local.node, local.agency, hidden)
    assert [bodies.state(record.hash) for record in (wrong, right)] == ["erased", "held"]
    answer = local.person().read(wrong.hash)
    assert isinstance(answer, ProblemDocument)
    local.take(local.agency.entry([wrong], number=1))  # posted again: stays gone
    assert bodies.state(wrong.hash) == "erased"


def test_what_a_misfiled_record_had_corrected_goes_with_it(local: WatchedAgency) -> None:
    """Otherwise the older mark would be live again for the wrong child."""
    first = mark("anna", "physics", value="4")
    second = mark("anna", "physics", number=5, supersedes=first.hash, value="5")
    local.enter(first, number=1)
    local.enter(second, number=2)
    hidden = misfile(second)
    local.enter(hidden, number=3)
    confirm(local.node, local.agency, hidden)
    assert {local.node.stores.bodies.state(record.hash) for record in (first, second)} == {"erased"}
    live = local.node.records.requests.portfolios.of(portfolio_of("anna")).live
    assert first.hash not in live and second.hash not in live


@pytest.mark.parametrize("reason", ["entered_in_error", "decision_changed", "court"])
def test_other_withdrawals_erase_nothing(local: WatchedAgency, reason: str) -> None:
    local.enter(withdraw(ANNA[2], reason), number=3)
    assert local.node.stores.bodies.state(ANNA[2].hash) == "held"


def test_a_refused_withdrawal_erases_nothing(local: WatchedAgency) -> None:
    """A clerk of another school cannot destroy a body."""
    refused = local.agency.entry([misfile(ANNA[2])], by="stranger", number=3)
    [response] = local.submit(refused)
    assert parse_problem(response).code == "record.scope"
    local.node.records.enter_journal(NOW_MS)
    assert local.node.stores.bodies.state(ANNA[2].hash) == "held"


def test_a_misfiled_body_that_a_reader_of_the_file_keeps_alive_is_tried_again(
    local: WatchedAgency, monkeypatch: pytest.MonkeyPatch
) -> None:
    """While a backup reads the file, the body no longer opens but its bytes remain."""
    monkeypatch.setitem(SqliteDatabase.__init__.__kwdefaults__, "busy_timeout_ms", 50)
    local.restart()
    hidden = misfile(ANNA[2])
    local.enter(hidden, number=3)
    reader = sqlite3.connect(local.agency.log_path, isolation_level=None)
    reader.execute("BEGIN")
    reader.execute("SELECT count(*) FROM record").fetchone()
    deputy = local.person("deputy")
    asked = ask_staff("confirm", {"request": hidden.hash}, deputy.asker())
    assert isinstance(deputy.run(asked), ProblemDocument)
    assert local.node.stores.bodies.state(ANNA[2].hash) == "erased"
    with pytest.raises(StoreError):
        local.node.records.enter_journal(NOW_MS)
    reader.close()
    local.node.records.enter_journal(NOW_MS)


@pytest.mark.parametrize(
    ("moment", "state"),
    [
        ("ErasureJournal.add", "held"),
        ("KeyStore.blank", "erased"),
        ("Eraser._delete", "erased"),
        ("SqliteDatabase.checkpoint", "erased"),
    ],
)
def test_kill_9_at_the_moment_of_the_erasure(tmp_path: Path, moment: str, state: str) -> None:
    """The next start finishes the erasure; if the erasure was not noted yet, the colleague repeats it."""
    agency = found_agencies(tmp_path)["district"]
    script = (
        "import os, signal, sys\n"
        "from pathlib import Path\n"
        "from node.records.store.eraser import Eraser, ErasureJournal, KeyStore\n"
        "from node.store.sqlite import SqliteDatabase\n"
        "from tests.support.agencies import found_agencies, records_of\n"
        "from tests.support.staff_requests import take\n"
        "from tests.node.records.access.test_read import confirm, misfile\n"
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
        env=os.environ | clock.variables(REPOSITORY),
        timeout=60,
    )
    assert ended.returncode == -signal.SIGKILL
    opened = replace(agency, directory=other / "district").node(found=False)
    try:
        assert opened.own.sequencer.state.size == 6, "the withdrawal and its ending are in the log"
        assert opened.stores.bodies.state(ANNA[2].hash) == state
        if state == "held":
            confirm(opened, agency, misfile(ANNA[2]))
            assert opened.stores.bodies.state(ANNA[2].hash) == "erased"
    finally:
        opened.close()
