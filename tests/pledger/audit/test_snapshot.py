"""A busy ledger verifies as certified, and the wait for that leaves out nothing that matters."""

import http.server
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from itertools import count
from pathlib import Path
from unittest.mock import Mock

import pytest

from ledger.log.chain import head_of
from ledger.tlog.checkpoint import parse_checkpoint
from ledger.tlog.note import parse_note
from ledger.verify.report import Level, Report
from pledger.audit import snapshot
from pledger.audit.verify_ledger import verify_place
from pledger.protocol.heads import HEADS_PATH, HeadList, HeadRow, digest_of, encode_head_list
from pledger.protocol.messages import MSGPACK
from tests.support.agencies import Agency, Nodes, found_agencies, wait_for
from tests.support.forked_logs import reopened, work
from tests.support.ledger_files import ALL, certified, codes, ended_at, pinned, tree
from tests.support.memory_ledger import Files, Log, World
from tests.support.operator_commands import accept, answer_to, ask, founded, say
from tests.support.rest import at_rest
from tests.support.town import Town
from tests.support.web_pages import SilentFileServer

pytestmark = pytest.mark.slow

CERTIFIED = "log/district/1/checkpoint.certified"


def head_list(files: Files) -> bytes:
    rows = []
    for name in files:
        match name.split("/"):
            case ["log", agency, era, "checkpoint"]:
                head = parse_checkpoint(parse_note(files[name]).text)
                forks = sum(other.startswith(f"log/{agency}/{era}/branch/") for other in files)
                rows.append(HeadRow(agency=agency, era=int(era), size=head.size, root=head.root, forks=forks))
    rows.sort(key=lambda row: row.log)
    roster = sum(name.endswith(".json") for name in files), bytes(32)
    return encode_head_list(
        HeadList(
            ledger_id=bytes(32),
            now_s=0,
            digest=digest_of(roster, rows),
            roster=roster,
            is_whole=True,
            rows=tuple(rows),
        )
    )


@contextmanager
def node_showing(*stages: Files) -> Iterator[str]:
    """Yield the address of a server that adds the next files each time that it is asked for its heads."""
    files = dict(stages[0])
    later = iter(stages)

    class Server(SilentFileServer):
        def do_GET(self) -> None:
            if self.path == HEADS_PATH:
                files.update(next(later, {}))
            body = head_list(files) if self.path == HEADS_PATH else files.get(self.path[1:])
            self.send_response(404 if body is None else 200)
            self.send_header("Content-Type", MSGPACK)
            self.end_headers()
            self.wfile.write(body or b"")

    with http.server.HTTPServer(("127.0.0.1", 0), Server) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def branches(*parts: int) -> list[Log]:
    """Return branches of the district's log that share three leaves. The other logs are certified."""
    logs = pinned(list(parts))
    for name in ("centre", "sport"):
        other = logs[0].world.logs[name]
        other.take(other.leaf(other.entry([other.adopt(cards=other.pins())])))
        other.kept = {"checkpoint.certified": other.cosigned(ALL)}
    return logs


def stage(log: Log, size: int, certified_size: int) -> Files:
    return (
        tree(log)
        | log.files(certified_size)
        | log.files(size)
        | {CERTIFIED: log.cosigned(ALL, certified_size)}
    )


def judged(*stages: Files, level: Level = "certified") -> tuple[Report, int]:
    """Verify a node; return the report, and the size at which the district's last era was read."""
    with node_showing(*stages) as url:
        report = verify_place(url, World().ledger_id, level)
    return report, [log.size for log in report.logs if log.agency == "district"][-1]


@pytest.fixture(autouse=True)
def _short_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(snapshot, "POLL_S", 0.02)


def test_a_log_stops_at_the_first_certificate_that_covers_its_first_head() -> None:
    [log] = branches(4)
    witnessed = {"log/district/1/checkpoint.witnessed": log.cosigned(["notary"])}
    report, size = judged(stage(log, 5, 3), stage(log, 6, 4), stage(log, 7, 6) | witnessed)
    assert (codes(report), size) == ([], 6)


def test_no_card_is_left_beyond_the_stop() -> None:
    [log] = branches(1)
    log.take(log.leaf(log.entry([log.next_card()])))
    work(log)
    report, size = judged(stage(log, 4, 3), stage(log, 5, 4), stage(log, 5, 4), stage(log, 6, 5))
    assert (codes(report), size) == ([], 5)


def test_no_leaf_that_a_new_branch_may_contradict_is_left_beyond_the_stop() -> None:
    log, other = branches(2, 1)
    assert judged(stage(log, 4, 3), tree(log, other, shared=3) | stage(log, 5, 4), stage(log, 5, 5))[1] == 5


def test_a_certificate_of_another_history_is_no_stop(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(snapshot, "WAIT_MAX_S", 0)
    log, other = branches(2, 1)
    report, size = judged(stage(log, 4, 3), stage(other, 4, 4) | tree(log))
    assert size == 5 and "checkpoint.root" in codes(report)


def test_nobody_waits_at_the_level_leaf() -> None:
    [log] = branches(2)
    assert judged(*[stage(log, 4, 3)] * 2, stage(log, 5, 5), level="leaf")[1] == 4


def test_nobody_waits_for_a_log_that_a_roster_has_ended_or_for_a_void_era(tmp_path: Path) -> None:
    [log] = branches(1)
    files = tree(log, eras=(reopened([log], era=3),)) | ended_at(log, head_of(log.state), 2)
    with node_showing(files) as url:
        assert ask("export", "--from", url, "-o", tmp_path)["uncertified"] == {}
    assert (tmp_path / "log/district/3/checkpoint").exists()


@pytest.mark.parametrize("target", ["dossier.zip", "folder"])
def test_an_era_that_only_the_list_of_heads_reveals_is_read(target: str, tmp_path: Path) -> None:
    [log] = branches(1)
    era = reopened([log], era=40)
    with node_showing(certified(tree(log, eras=(era,)), era)) as url:
        ask("export", "--from", url, "-o", tmp_path / target)
        for place in (url, str(tmp_path / target)):
            assert 40 in {line.era for line in verify_place(place, log.world.ledger_id, "leaf").logs}


@contextmanager
def recording(*agencies: Agency) -> Iterator[None]:
    """Send entries to the agencies' nodes without a pause."""
    is_over = threading.Event()

    def send(agency: Agency) -> None:
        for number in count():
            assert isinstance(answer_to(agency, agency.enrol(f"pupil {number}", number=number)), bytes)
            if is_over.is_set():
                return

    with ThreadPoolExecutor() as pool:
        senders = pool.map(send, agencies)
        try:
            yield
        finally:
            is_over.set()
        list(senders)


def test_busy_nodes_verify_every_time_until_an_agency_falls_silent(
    tmp_path: Path, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    centre, district, sport = found_agencies(tmp_path, ALL).values()
    silent, *_ = [nodes.serve(agency) for agency in (centre, district, sport)]
    at_rest(nodes)
    accept(district, district.grant())
    dossier = tmp_path / "dossier.zip"
    demand = "--ledger", district.world.ledger_id.hex(), "--level", "certified"
    with recording(district):
        for sources in ([district], [sport], [district, centre]):
            ask("verify", sources[0].url, *demand)
            dossier.unlink(missing_ok=True)
            for target in (dossier, tmp_path / "folder"):
                ask("export", *(f"--from={source.url}" for source in sources), "-o", target)
                ask("verify", target, *demand)
    at_rest(nodes)
    silent.stop()
    accept(district, district.grant("late"))
    monkeypatch.setattr(snapshot, "WAIT_MAX_S", 0.5)
    dossier.unlink()
    assert "centre" in ask("export", "--from", district.url, "-o", dossier)["uncertified"]["district"]
    for place in (dossier, district.url):
        assert [problem["code"] for problem in ask("verify", place, *demand, code=3)["problems"]] == [
            "log.level"
        ]


def forked_town(folder: Path, nodes: Nodes) -> Town:
    """Return running agencies, of which the district has signed two histories."""
    town = Town(folder, founded(folder, ALL), nodes)
    town.start(*ALL)
    at_rest(nodes)
    town.stop("district")
    town.back_up()
    town.start("district")
    at_rest(nodes)
    accept(town.district, town.district.grant("first"))
    at_rest(nodes)
    town.stop(*ALL)
    town.restore()
    town.running["district"] = nodes.serve(town.district, is_vouched=True)
    accept(town.district, town.district.grant("second"))
    town.start("centre", "sport")
    wait_for(
        lambda: any(log["fork"] and log["fork"]["branches"] for log in town.district.status()["logs"]),
        "the district to hold both histories",
    )
    return town


def test_an_export_says_forked_without_waiting_until_the_repair_is_certified(
    tmp_path: Path, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The stopped district cosigns nothing either, so no log of the three can get its quorum."""
    town = forked_town(tmp_path, nodes)
    district, centre = town.district, town.agencies["centre"]
    accept(centre, centre.grant())
    ledger = "--ledger", district.world.ledger_id.hex()

    def exported(agency: Agency, name: str) -> tuple[str, str]:
        said = say("export", "--from", agency.url, "-o", tmp_path / name)
        return said, say("verify", tmp_path / name, *ledger, code=None)

    wait_for(lambda: any(log["fork"] and log["fork"]["branches"] for log in centre.status()["logs"]), "news")
    with monkeypatch.context() as patch:
        clock = Mock(wraps=time)
        patch.setattr(snapshot, "time", clock)
        for agency in (district, centre):
            said, verdict = exported(agency, f"{agency.name}.zip")
            assert "the log of district has forked, so pledger verify will say FORKED" in said
            assert "INCOMPLETE" not in said and "FORKED" in verdict
        clock.sleep.assert_not_called()

    town.stop("district")
    ask("repair", "--dir", district.directory, "--yes")
    town.start("district")
    at_rest(nodes)
    said, verdict = exported(district, "repaired.zip")
    assert "note:" not in said and "FORKED" not in verdict
