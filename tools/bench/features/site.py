"""A ledger with its node and a clerk, made and used only as users can, so that any release can run it."""

import json
import os
import pty
import re
import select
import shlex
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from functools import cached_property
from itertools import count
from pathlib import Path
from typing import Any

from tests.support.agencies import PASSPHRASE, ROOT_PASSPHRASE, wait_for
from tests.support.ports import free_ports
from tools.bench import starting
from tools.bench.features.desk import Desk
from tools.bench.features.waits import Failed, Wait
from tools.bench.measuring import children_s, processor_s, tree_s
from tools.bench.revisions import Side
from tools.bench.scrubs import put_off_scrubs

PROGRAM = Path(__file__).with_name("program.py")
TITLE = "Elmfield"
SILENCE_S_MAX = 300
"""Seconds after which a silent command is given up, so that a run always ends."""


class Site:
    """A ledger of one agency and one organisation, in a home folder of its own."""

    def __init__(self, side: Side, folder: Path, record_schema: str, stack: ExitStack) -> None:
        """Found the ledger with the code of ``side``. All processes end with ``stack``."""
        self.folder = folder
        self.stack = stack
        self._numbers = count()
        self._environment = _environment(side, folder)
        (folder / "backups").mkdir(parents=True)
        (folder / "notice.txt").write_text("What the school records, and why.")
        [port] = free_ports(1)
        self.url = f"http://127.0.0.1:{port}"
        self.invitation: str = self.ask(
            f"init --agency district --agency-title District --school elm --school-title {TITLE} "
            f"--record-schema {record_schema} --url {self.url} --listen 127.0.0.1:{port}"
        )["invitation"]
        put_off_scrubs(folder)
        self._node_pid, _ = self.serve("node run", "is served")
        self._program = self._start([str(PROGRAM)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert Path(self.evaluate("pledger.__file__")).is_relative_to(side.tree)
        self.evaluate("school.set_backup_folder('backups')")

    @cached_property
    def desk(self) -> Desk:
        """The clerk's office, which stays open from its first use on."""
        pid, output = self.serve("office --no-browser", "http://")
        desk = self.stack.enter_context(Desk(pid, re.findall(r"http://\S+", output)[0]))
        desk.send("unlock", passphrase=PASSPHRASE)
        wait_for(lambda: TITLE in desk.get("settings"), "the office's first exchange with the node")
        return desk

    def new_name(self) -> str:
        """Return a name that no file here has."""
        return f"file{next(self._numbers)}"

    def write(self, text: str, suffix: str = ".csv") -> str:
        """Write a new file, and return its name."""
        name = self.new_name() + suffix
        (self.folder / name).write_text(text)
        return name

    def ask(self, line: str) -> Any:
        """Run a command as a script does, and return its JSON."""
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        with self._popen(_command(f"{line} --json"), **pipes) as process:
            output, errors = process.communicate()
        if process.returncode:
            raise Failed(f"pledger {line}: exit code {process.returncode}: {(output + errors)[-1000:]!r}")
        return json.loads(output.splitlines()[-1])

    def type(self, line: str) -> Wait:
        """Run a command whose output goes to a terminal."""
        screen, terminal = pty.openpty()
        before_s = children_s()
        shown = b""
        with (
            open(screen, "rb", buffering=0) as reader,
            self.timing() as wait,
            self._popen(_command(line), stdout=terminal, stderr=terminal) as process,
        ):
            os.close(terminal)
            wait.signs_s.append(time.monotonic())
            with suppress(OSError):  # the command has closed the terminal
                while select.select([reader], [], [], SILENCE_S_MAX)[0]:
                    shown = (shown + reader.read(1 << 16))[-1000:]
                    wait.signs_s.append(time.monotonic())
                process.kill()
            wait.signs_s.append(time.monotonic())
        wait.program_s = children_s() - before_s
        if process.returncode:
            raise Failed(f"pledger {line}: exit code {process.returncode}: {shown.decode(errors='replace')}")
        return wait

    def evaluate(self, expression: str) -> Any:
        """Return the value of an expression in the clerk's `program`."""
        assert self._program.stdin is not None and self._program.stdout is not None
        self._program.stdin.write(f"{expression}\n")
        self._program.stdin.flush()
        answer = json.loads(self._program.stdout.readline())
        if "error" in answer:
            raise Failed(f"{expression[:200]}: {answer['error']}")
        return answer["value"]

    def call(self, expression: str) -> Wait:
        """Let the clerk's program evaluate an expression."""
        with self.timing(self._program.pid) as wait:
            self.evaluate(expression)
        return wait

    def serve(self, line: str, ready: str) -> tuple[int, str]:
        """Start a server; return its process id and its output, once that has the text ``ready``."""
        log = self.folder / f"{self.new_name()}.log"
        with log.open("wb") as file:
            process = self._start(_command(line), stdout=file, stderr=file)
        wait_for(lambda: ready in log.read_text() or process.poll() is not None, line)
        if process.returncode is not None:
            raise Failed(f"pledger {line}: {log.read_text()}")
        return process.pid, log.read_text()

    @contextmanager
    def timing(self, pid: int | None = None) -> Iterator[Wait]:
        """Yield a wait that gets the block's time, and the processor times of the node and ``pid``."""
        wait = Wait()
        program_s = tree_s(pid) if pid else 0
        node_s = processor_s(self._node_pid)
        start_s = time.monotonic()
        yield wait
        wait.clock_s = time.monotonic() - start_s
        wait.node_s = processor_s(self._node_pid) - node_s
        wait.program_s = tree_s(pid) - program_s if pid else 0

    def _start(self, arguments: Sequence[str], **streams: Any) -> subprocess.Popen[Any]:
        process = self.stack.enter_context(self._popen(arguments, **streams))
        self.stack.callback(process.kill)
        return process

    def _popen(self, arguments: Sequence[str], **streams: Any) -> subprocess.Popen[Any]:
        streams.setdefault("stdin", subprocess.DEVNULL)
        command = [sys.executable, "-P", *arguments]
        return subprocess.Popen(command, cwd=self.folder, env=self._environment, **streams)


def _command(line: str) -> list[str]:
    return ["-m", "cli.main", *shlex.split(line)]


def _environment(side: Side, folder: Path) -> dict[str, str]:
    """Return the variables of a user whose home is ``folder``."""
    inherited = starting.environment(side.tree, side.libraries)
    return {name: value for name, value in inherited.items() if not name.startswith(("PLEDGER_", "XDG_"))} | {
        "HOME": str(folder),
        "TERM": "xterm",
        "PLEDGER_LANG": "en",
        "PLEDGER_PASSPHRASE": PASSPHRASE,
        "PLEDGER_ROOT_PASSPHRASE": ROOT_PASSPHRASE,
    }
