"""Follows the remedies that the doctor prints, and checks that their findings end."""

from __future__ import annotations

import re
import shlex
import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from cli.commands.agency.doctor_text import DOCTOR_DO
from node.service.health import STATES
from tests.support.agencies import Agency, Nodes, wait_for
from tests.support.operator_commands import ask, say
from tests.support.staff_workspace import attended

Finding = dict[str, Any]
STOP = "stop the node if it runs"


@dataclass
class Remedy:
    """The text of a finding, and the advice below it."""

    agency: Agency
    text: str
    advice: str

    def quote(self, pattern: str) -> str:
        """Return a part of the advice. A test quotes each step that it takes by hand."""
        found = re.search(pattern, self.advice)
        assert found is not None, self.advice
        return found[0]

    def type(self, start: str, nodes: Nodes | None = None, **blanks: object) -> None:
        """Type the advised line that begins with ``start``, fill in its blanks, and answer yes."""
        line = self.quote(rf"{start}.*?(?=[.,;] |$)")
        if f"{STOP}, then: {line}" in self.advice:
            assert nodes is not None
            stop(nodes, self.agency)
        for command in line.split(" && "):
            program, *words = (str(blanks.get(word, word)) for word in shlex.split(command))
            if program != "pledger":
                subprocess.run([program, *words], check=True)
            elif words[:2] == ["node", "run"]:
                assert nodes is not None and words[2:] == ["--dir", str(self.agency.directory)]
                nodes.serve(self.agency)
            else:
                answers = f"{blanks['root_key']}\ny\n" if "root_key" in blanks else "y\n"
                with attended(answers):
                    say(*words, answer=answers, code=None if "doctor" in words else 0)


def stop(nodes: Nodes, agency: Agency) -> None:
    for node in list(nodes):
        if node.agency.directory == agency.directory:
            node.stop()


@contextmanager
def ending(
    remedy: str,
    agency: Agency,
    doctor: Callable[[], Finding] | None = None,
    wait: Callable[[Callable[[], object]], object] = wait_for,
) -> Iterator[Remedy]:
    """Wait until the doctor prints a remedy of `DOCTOR_DO`. After the block, wait until its finding is gone.

    A finding that has only moved behind another is not gone.
    """
    wording = re.sub(r"\\\{\w+\\\}", ".*", re.escape(DOCTOR_DO[remedy]))
    examine = doctor or (lambda: ask("node", "doctor", "--dir", agency.directory, code=None))
    found: list[Finding] = []

    def is_printed() -> bool:
        for finding in examine()["findings"]:
            if re.fullmatch(wording, finding["do"]) and (remedy == finding["state"] or remedy not in STATES):
                found.append(finding)
        return bool(found)

    def is_gone() -> bool:
        report = examine()
        return found[0]["state"] not in [*report["later"], *(other["state"] for other in report["findings"])]

    wait(is_printed)
    yield Remedy(agency, found[0]["text"], found[0]["do"])
    wait(is_gone)
