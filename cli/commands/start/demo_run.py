"""Runs the commands and the nodes of a demonstration, and waits for them."""

import contextlib
import io
import json
import os
import shlex
import socket
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import click

from cli.samples.countries import AGENCIES, Country
from cli.terminal import output
from ledger.errors import StoreError
from pledger.base import system
from pledger.base.files import open_to_append
from pledger.client.http_client import HttpClient
from pledger.protocol.messages import Unreachable
from pledger.protocol.status import NodeStatus, fetch_status

STOP_TIMEOUT_S = 10
"""A node needs much less time to finish its commit. After this time it is killed."""
WAIT_TIMEOUT_S = 120
POLL_S = 0.05
CLONE = "clone"
"""The folder and process of the node that causes a fork."""
DIPLOMA_AGENCIES = {
    "university": "Marlbrook University",
    "ministry": "Ministry of Education",
    "college": "Hartwell College",
}
"""The titles of the agencies in the second ledger, which has a diploma. The issuer is first."""


@dataclass(frozen=True, slots=True, kw_only=True)
class DemoRun:
    """The folder, the node addresses and the running processes of a demonstration."""

    directory: Path
    """The folder with all files. It is also the working directory, because commands name files in it."""
    urls: Mapping[str, str]
    """The address of each agency's node, and of `CLONE`."""
    country: Country
    start_s: float = field(default_factory=time.monotonic)
    processes: dict[str, subprocess.Popen[bytes]] = field(default_factory=dict)

    def tell(self, text: str) -> None:
        """Print a line of progress on standard error, with the seconds since the demonstration began."""
        output.remark(f"[{time.monotonic() - self.start_s:5.1f} s] {text}")

    def pledger(self, typed: str, code: int = output.DONE) -> dict[str, Any]:
        """Run a command line, and return the JSON object that the command prints.

        The command runs in this process, because starting Python for each command would take half of the
        time.
        """
        self.check_processes()
        with open_to_append(self.directory / "commands.txt") as stream:
            stream.write(f"pledger {typed}\n".encode())
        program = click.get_current_context().find_root().command
        printed = io.StringIO()
        remarks = io.StringIO()
        exit_code = None
        with contextlib.redirect_stdout(printed), contextlib.redirect_stderr(remarks):
            try:
                program.main([*shlex.split(typed), "--json"], prog_name="pledger")
            except SystemExit as end:
                exit_code = end.code
        if exit_code == output.INTERRUPTED:
            raise KeyboardInterrupt
        if exit_code != code:
            raise StoreError(
                "pledger {words} exited with code {returncode}: {said}",
                words=typed,
                returncode=exit_code,
                said=remarks.getvalue(),
            )
        answer: dict[str, Any] = json.loads(printed.getvalue())
        return answer

    def start(self, name: str, *words: str) -> None:
        """Start a pledger command as a separate process with the log file ``NAME.log``."""
        command, environment = system.python_child("pledger", words, os.environ)
        with open_to_append(self.directory / f"{name}.log") as log:
            self.processes[name] = subprocess.Popen(
                command,
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=log,
                start_new_session=True,  # Ctrl-C must not end the process: `stop` does
            )

    def launch(self, *agencies: str) -> None:
        """Start the nodes of some agencies, without waiting for them."""
        for agency in agencies:
            self.start(agency, "node", "run", "--dir", str(self.directory / agency))

    def start_nodes(self, *agencies: str) -> None:
        """Start the nodes of some agencies, and wait until each node accepts entries."""
        self.launch(*agencies)

        def takes_entries(agency: str) -> bool:
            status = self.status(agency)
            return bool(status.size and status.is_sequencing)

        self.wait(lambda: all(map(takes_entries, agencies)))

    def passphrase(self) -> str:
        """Return the passphrase of all clerks."""
        return (self.directory / "passphrase").read_text("utf-8").strip()

    def status(self, agency: str) -> NodeStatus:
        """Return the status of a node. Raises `Unreachable` if the node does not answer."""
        with HttpClient(self.urls[agency]) as client:
            status = client.run(fetch_status())
        assert isinstance(status, NodeStatus), "the demo starts no standby and no reader"
        return status

    def check_processes(self) -> None:
        """Raise `StoreError` with the last lines of the log if a process has ended."""
        for name, process in self.processes.items():
            if process.poll() is not None:
                lines = (self.directory / f"{name}.log").read_text("utf-8", "replace").splitlines()
                raise StoreError(
                    "the node of {agency} has stopped unexpectedly: {lines}",
                    agency=name,
                    lines=" / ".join(lines[-3:]),
                )

    def wait(self, is_done: Callable[[], object]) -> None:
        """Wait until ``is_done`` returns true.

        Raises `StoreError` after `WAIT_TIMEOUT_S`, or if a process ends.
        """
        deadline = time.monotonic() + WAIT_TIMEOUT_S
        while True:
            self.check_processes()
            with contextlib.suppress(Unreachable):
                if is_done():
                    return
            if time.monotonic() > deadline:
                raise StoreError(
                    "the next step of the demonstration did not finish in {seconds} s: see {directory}/*.log",
                    seconds=WAIT_TIMEOUT_S,
                    directory=self.directory,
                )
            time.sleep(POLL_S)

    def stop(self, *names: str) -> None:
        """Stop some processes, and wait until they have ended."""
        for name in names:
            self.processes[name].terminate()
        for name in names:
            try:
                self.processes[name].wait(STOP_TIMEOUT_S)
            except subprocess.TimeoutExpired:
                self.processes[name].kill()
                self.processes[name].wait()
            del self.processes[name]


def free_urls() -> dict[str, str]:
    """Return a URL with a free port for each node. The ports are bound at the same time, so they differ."""
    urls = {}
    with contextlib.ExitStack() as stack:
        for name in (*AGENCIES, CLONE, *DIPLOMA_AGENCIES):
            listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
            urls[name] = f"http://127.0.0.1:{listener.getsockname()[1]}"
    return urls


def found_ledger(run: DemoRun, titles: Mapping[str, str], options: str) -> str:
    """Let the first agency found a ledger with these options, and admit the others; start all nodes.

    Return the ledger id.
    """

    def settings(agency: str) -> str:
        title = shlex.quote(titles[agency])
        return f"--agency {agency} --agency-title {title} --url {run.urls[agency]} --dir {agency}"

    founder, *others = titles
    founded = run.pledger(f"init {settings(founder)} {options}")
    run.tell(f"{founder} founded the ledger: id {founded['ledger_id']}")
    run.start_nodes(founder)
    codes = [
        run.pledger(f"join {system.as_typed([founded['invitation']])} {settings(agency)}")["check_code"]
        for agency in others
    ]
    run.pledger(f"admit {shlex.join(codes)} --yes --dir {founder}")
    for agency in others:
        run.pledger(f"join --yes --dir {agency}")
    run.tell(f"{' and '.join(others)} were admitted to the ledger")
    run.start_nodes(*others)
    return str(founded["ledger_id"])


def wait_until_certified(
    run: DemoRun, at_least: Mapping[str, int], agencies: Sequence[str] = AGENCIES
) -> dict[str, int]:
    """Wait until each node has copied all logs, and a quorum has cosigned them in full. Return their sizes.

    ``at_least`` gives the minimum size of each log that has just grown, because a node's status can lag a
    second behind a receipt.
    """
    sizes = dict[str, int]()

    def is_certified() -> bool:
        """Update ``sizes``, and return whether each node has all logs, long enough and cosigned in full."""
        nodes = [run.status(agency) for agency in agencies]
        sizes.update({node.agency: node.size for node in nodes})
        ends = {(node.origin, node.size) for node in nodes}
        return all(sizes[agency] >= size for agency, size in at_least.items()) and all(
            ends <= {(log.origin, log.certified_size) for log in node.logs} for node in nodes
        )

    run.wait(is_certified)
    return sizes
