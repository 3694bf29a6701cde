"""A published tree is updated with little work, is complete at every moment, and can be verified."""

from __future__ import annotations

import http.server
import os
import threading
from collections.abc import Callable, Iterator
from functools import cache, partial
from itertools import count
from pathlib import Path
from uuid import uuid4

import fsspec
import pytest

from ledger.errors import VerificationError
from ledger.log.layout import Source
from ledger.tlog.merkle import leaf_hash
from ledger.verify.ledger import quiet, verify
from ledger.verify.report import Report
from pledger.dossier.addresses import open_source
from pledger.dossier.publishing import publish
from pledger.dossier.sources import branches_in
from tests.support.big_log import fill
from tests.support.forked_logs import forked
from tests.support.memory_ledger import MemorySource, World

AGENCY = "sport"


@cache
def grown(entries: int) -> World:
    """Return a ledger with so many private entries. Longer logs begin with the same entries."""
    made = World((AGENCY,))
    fill(made.logs[AGENCY], entries)
    return made


@pytest.fixture(params=["folder", "memory", "s3"])
def place(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[str]:
    """Yield each kind of place for a tree: a folder, fsspec's memory, and an object store."""
    if request.param == "folder":
        yield str(tmp_path / "tree")
    elif request.param == "memory":
        yield f"memory://{uuid4().hex}/tree"
        fsspec.filesystem("memory").store.clear()
    else:
        yield from _bucket()


def _bucket() -> Iterator[str]:
    pytest.importorskip("s3fs", reason="no s3fs: publishing to an object store is not tried")
    moto = pytest.importorskip("moto.server", reason="no moto: publishing to an object store is not tried")
    server = moto.ThreadedMotoServer(ip_address="127.0.0.1", port=0)
    server.start()
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("AWS_ENDPOINT_URL", "http://{}:{}".format(*server.get_host_and_port()))
        patch.setenv("AWS_ACCESS_KEY_ID", "auditor")
        patch.setenv("AWS_SECRET_ACCESS_KEY", "auditor")
        fsspec.get_filesystem_class("s3").clear_instance_cache()  # which knows the last test's server
        bucket = uuid4().hex
        fsspec.filesystem("s3").mkdir(bucket)
        yield f"s3://{bucket}/tree"
    server.stop()


def put(world: World, place: str) -> int:
    return publish(MemorySource(world.tree()), world.ledger_id, lambda _: [], place, quiet).files


def judged(world: World, place: str) -> Report:
    """Return an auditor's report on a published tree."""
    with open_source(place) as source:
        return verify(source, world.ledger_id)


def test_only_what_is_new_is_copied_and_all_of_it_verifies(place: str) -> None:
    first = put(grown(800), place)
    assert judged(grown(800), place).verdict == "verified"
    second = put(grown(810), place)
    report = judged(grown(810), place)
    assert (report.verdict, report.entries, report.warnings) == ("verified", 812, ())
    assert 0 < second < first
    assert put(grown(810), place) == 0


@pytest.mark.slow
def test_a_reader_in_the_middle_sees_the_tree_as_it_was(tmp_path: Path) -> None:
    """Checkpoints are written last, so a stop at any file leaves a tree that verifies."""
    world = grown(520)
    put(grown(10), str(tmp_path))
    before = judged(world, str(tmp_path))
    tree = world.tree()
    for left in count(1):
        try:
            publish(
                FailingSource(MemorySource(tree), left), world.ledger_id, lambda _: [], str(tmp_path), quiet
            )
            break
        except ConnectionError:
            assert judged(world, str(tmp_path)).logs == before.logs
    assert left > 5
    assert (judged(world, str(tmp_path)).verdict, judged(world, str(tmp_path)).entries) == ("verified", 522)


def test_a_source_that_is_behind_takes_nothing_back(tmp_path: Path) -> None:
    """Auditors would see a shrinking log if a timer asked a node that was just restored."""
    put(grown(810), str(tmp_path))
    assert put(grown(800), str(tmp_path)) == 0
    assert judged(grown(810), str(tmp_path)).entries == 812


def test_half_a_file_of_an_interrupted_copy_is_written_again(tmp_path: Path) -> None:
    """``file://``, ``sftp://`` and similar stores write in place."""
    place = f"file://{tmp_path}/tree"
    put(grown(800), place)
    before = {path for path in tmp_path.rglob("*") if path.is_file()}
    checkpoints = {path: path.read_bytes() for path in before if path.name == "checkpoint"}
    put(grown(1100), place)
    for path, data in checkpoints.items():  # as a kill leaves it: some tiles are there, one of them in part
        path.write_bytes(data)
    newest = next(path for path in tmp_path.rglob("entries/*/*") if path not in before and path.is_file())
    newest.write_bytes(newest.read_bytes()[:100])
    put(grown(1100), place)
    assert judged(grown(1100), place).verdict == "verified"


@pytest.mark.parametrize("parts", [[3, 3], [1, 4], [4, 1]])
def test_a_copy_keeps_both_histories_of_a_rewritten_log(parts: list[int], place: str) -> None:
    """The copy then convicts the agency, however often the new history is published."""
    old, new = forked(parts, shared=2)
    world, rewrites = old.world, []
    for log in (old, new, new):
        world.logs["district"] = log
        rewrites.append(
            publish(MemorySource(world.tree()), world.ledger_id, lambda _: [], place, quiet).rewrites
        )
    assert [len(found) for found in rewrites] == [0, 1, 1]
    report = judged(world, place)
    assert {problem.code for problem in report.problems} == {"log.forked"} and report.warnings == ()
    assert old.state.tree.root() in {log.root for log in report.logs}


def test_a_fork_that_the_source_shows_openly_is_no_rewrite(tmp_path: Path) -> None:
    """Each node treats the history that it met first as the main branch."""
    one, other = forked([3, 3], shared=2)
    world = one.world
    for main, side in ((one, other), (other, one)):
        world.logs["district"] = main
        source = MemorySource(world.tree() | side.files(branch=leaf_hash(side.leaves[4])))
        result = publish(source, world.ledger_id, partial(branches_in, source), str(tmp_path), quiet)
    assert (result.files, result.rewrites) == (0, [])


@pytest.mark.parametrize("file", ["checkpoint", "tile/entries/003.p/44"])
def test_a_false_source_does_not_spoil_the_copy(file: str, tmp_path: Path) -> None:
    put(grown(800), str(tmp_path))
    files, path = grown(810).tree(), f"log/{AGENCY}/1/{file}"
    files[path] = files[path][:-10] + (b"A" if files[path][-10:-9] != b"A" else b"B") + files[path][-9:]
    with pytest.raises(VerificationError):
        publish(MemorySource(files), grown(810).ledger_id, lambda _: [], str(tmp_path), quiet)
    assert judged(grown(800), str(tmp_path)).entries == 802
    put(grown(810), str(tmp_path))
    assert judged(grown(810), str(tmp_path)).verdict == "verified"


def test_a_rival_roster_replaces_nothing(tmp_path: Path) -> None:
    first, second = World((AGENCY,)), World((AGENCY,))
    first.next_roster(first.root_names, last_write_day=30_000)
    second.next_roster(second.root_names, last_write_day=30_001)
    put(first, str(tmp_path))
    with pytest.raises(VerificationError, match="another roster"):
        put(second, str(tmp_path))
    assert (tmp_path / "roster/2.json").read_bytes() == first.roster.raw
    assert (tmp_path / "rivals/2.json").read_bytes() == second.roster.raw


class FailingSource:
    """A source that loses the connection after some files."""

    def __init__(self, source: Source, left: int) -> None:
        self._source, self._left = source, left

    def read(self, path: str, offset: int = 0, *, bytes_max: int) -> bytes | None:
        self._left -= 1
        if self._left < 0:
            raise ConnectionError
        return self._source.read(path, offset, bytes_max=bytes_max)

    def names(self) -> list[str] | None:
        return self._source.names()


def test_a_plain_web_server_serves_a_published_tree(tmp_path: Path) -> None:
    put(grown(800), str(tmp_path))
    handler: Callable[..., SilentFileServer] = partial(SilentFileServer, directory=os.fspath(tmp_path))
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        assert judged(grown(800), f"http://127.0.0.1:{server.server_port}").verdict == "verified"
        server.shutdown()


class SilentFileServer(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_: object) -> None:
        """Say nothing."""
