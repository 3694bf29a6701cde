"""Forks District's log with a clone. The copies take turns in the same folder, and at the same address."""

import shutil
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from ledger import codec
from node.partners.last_words import LastWord
from node.partners.segments import LAST_WORDS_FILE
from pledger.base.files import format_toml
from tests.support.agencies import wait_for
from tests.support.operator_commands import accept
from tests.support.partnered import PARTNERS, THREE, District
from tests.support.remedies import stop

type Work = Callable[[], object]


class TwoCopies:
    """District's server, whose folder is in place between two calls, and a clone of it."""

    def __init__(self, district: District) -> None:
        """Stop all nodes, and clone District's folder."""
        self.district = district
        self.directory = district.agency.directory
        district.stop()
        self.stop(*PARTNERS)
        self.clone = shutil.copytree(self.directory, self.directory.with_name("clone"))

    def stop(self, *names: str) -> None:
        for name in names:
            stop(self.district.nodes, self.district.agencies[name])

    def switch_replication_off(self) -> None:
        settings = self.clone / "node.toml"
        settings.write_text(format_toml({"replication": False}, settings.read_text()))

    def work_at_server(self, work: Work = lambda: None) -> None:
        """Let the server record while the others are off. Then they come back."""
        district = self.district
        district.nodes.serve(district.agency, is_vouched=True)
        accept(district.agency, district.agency.grant("at the server"))
        work()
        self.stop("district")
        for name in PARTNERS:
            district.nodes.serve(district.agencies[name])

    @contextmanager
    def clone_in_place(self) -> Iterator[None]:
        server = self.directory.rename(self.directory.with_name("server"))
        self.clone.rename(self.directory)
        yield
        self.stop("district")
        self.directory.rename(self.clone)
        server.rename(self.directory)

    def work_at_clone(self, work: Work = lambda: None) -> None:
        """Let the clone record, and have that certified."""
        with self.clone_in_place():
            self.district.serve("district")
            accept(self.district.agency, self.district.agency.grant("at the clone"))
            work()
            self.district.serve()

    def learn_of_fork(self) -> None:
        """Start the copy that is in place, and wait until all nodes have both histories."""
        self.district.nodes.serve(self.district.agency)
        wait_for(lambda: all(map(self._has_both_histories, THREE)), "the proof of the fork")

    def discover(self, *, tells_clone: bool = True) -> None:
        """Let both copies learn of the fork, and stop them."""
        self.learn_of_fork()
        self.stop("district")
        if tells_clone:
            with self.clone_in_place():
                self.learn_of_fork()

    def fork(self, at_clone: Work = lambda: None, at_server: Work = lambda: None) -> None:
        self.work_at_server(at_server)
        self.work_at_clone(at_clone)
        self.discover()

    def last_words(self, holder: str) -> list[LastWord]:
        path = self.district.folder(holder).path / LAST_WORDS_FILE
        return codec.load(list[LastWord], path.read_bytes(), "last words") if path.exists() else []

    def _has_both_histories(self, name: str) -> bool:
        forks = (log["fork"] for log in self.district.agencies[name].status()["logs"])
        return any(fork and fork["is_proven"] and fork["branches"] for fork in forks)
