"""Follows docs/STAFF_COMMANDS.md and runs every command, in Russian and in English.

An ``sh`` block is a command, with ``# exit 4`` behind it if the exit code is not 0. A ``text`` block is its
output, where … stands for anything. ``csv`` and ``toml`` blocks with a name are files. Words in capitals are
filled in from the registrar's data or from the output of earlier commands.
"""

from __future__ import annotations

import csv
import datetime
import os
import re
import shlex
import subprocess
import sys
from dataclasses import dataclass, field, replace
from pathlib import Path

import openpyxl
import pytest

from pledger.base.keyfile import COST_MIN, write_key_file
from pledger.protocol.invitation import parse_invitation
from tests.support.agencies import DEADLINE_S, PASSPHRASE, REPOSITORY, Agency, Nodes, found_agencies
from tests.support.memory_ledger import seed

DOCUMENT = REPOSITORY / "docs" / "STAFF_COMMANDS.md"
TITLES = {"ru": "## По-русски", "en": "## In English"}
WALKS = ["ru", pytest.param("en", marks=pytest.mark.long)]
"""Both halves have the same steps, so ``make test-all`` runs only the Russian half."""
PROGRAMS = {"ru": "tests.support.windows", "en": "cli.main"}
"""Schools of Russia have Windows."""
ENCODINGS = {"ru": "cp1251", "en": "utf-8"}
"""The encoding in which a program writes to a file or pipe."""
BLOCK = re.compile(r"^```(\w+)(?: (\S+))?\n(.*?)^```$", re.MULTILINE | re.DOTALL)
PLACEHOLDER = re.compile(r"\b[A-Z]{2,}(?:_[A-Z]+)*\b")
EXIT = re.compile(r"#\s*exit (\d+)\s*$")
LEFT_OUT = re.compile(r"…|\b(?=[0-9a-f]*\d)[0-9a-f]{6,}\b")
"""The parts of an output block that are not compared; hashes differ on every computer."""
PRINTED = {
    "CHECK_CODE": (r"join THE_INVITATION(?!.*--home)", r"(?:[0-9A-Z]{4}-){4}[0-9A-Z]{4}"),
    "NEW_CODE": (r"join .*--home NEW_FOLDER", r"(?:[0-9A-Z]{4}-){4}[0-9A-Z]{4}"),
    "YOUR_KEY": (r"staff list", r"\b[0-9a-f]{64}\b"),
    "RECORD": (r"import marks\.csv", r"marks\.csv \S+ 4 .*\b([0-9a-f]{16})$"),
    "ENTRY": (r"outbox send", r"\b[0-9a-f]{16}\b"),
    "SECOND": (r"append .*VSOSH-RUS", r"\b[0-9a-f]{16}$"),
    "SENT": (r"outbox send", r"\b[0-9a-f]{16}$"),
}
"""For each placeholder, the command that prints it and the pattern of its value."""


@dataclass(frozen=True)
class DocumentBlock:
    kind: str
    name: str
    text: str


def half(language: str) -> list[DocumentBlock]:
    """Return the blocks of one half of the document."""
    russian, english = DOCUMENT.read_text().split(f"\n{TITLES['en']}\n")
    return [DocumentBlock(*match) for match in BLOCK.findall({"ru": russian, "en": english}[language])]


def command_of(block: DocumentBlock) -> tuple[str, int]:
    """Return the command of a block on one line, and its exit code."""
    text = block.text.strip().replace("\\\n", " ")
    assert "\n" not in text, f"one command a block: {text}"
    stated = EXIT.search(text)
    return " ".join(EXIT.sub("", text).split()), int(stated[1]) if stated else 0


def typed(
    words: list[str], folder: Path, environment: dict[str, str], program: str
) -> subprocess.CompletedProcess[str]:
    """Run a command at a terminal that answers yes to the first question."""
    assert words[0] == "pledger"
    ours, theirs = os.openpty()
    os.write(ours, b"y\n")
    try:
        return subprocess.run(
            [sys.executable, "-m", program, *words[1:]],
            cwd=folder,
            env=environment,
            stdin=theirs,
            capture_output=True,
            encoding=environment["PYTHONIOENCODING"],
            timeout=DEADLINE_S,
        )
    finally:
        os.close(ours)
        os.close(theirs)


@dataclass
class DocumentReader:
    """Follows the document in an empty folder."""

    folder: Path
    language: str
    known: dict[str, str]
    printed: str = ""
    environment: dict[str, str] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.write("passphrase", PASSPHRASE + "\n")
        (self.folder / "notice.pdf").write_bytes(b"notice to the family")
        unwanted = ("PLEDGER_", "LC_", "LANG")
        self.environment = {
            name: value for name, value in os.environ.items() if not name.startswith(unwanted)
        } | {
            "HOME": str(self.folder),
            "PLEDGER_LANG": self.language,
            "PLEDGER_PASSPHRASE_FILE": str(self.folder / "passphrase"),
            "PYTHONPATH": str(REPOSITORY),
            "PYTHONIOENCODING": ENCODINGS[self.language],
        }

    def follow(self, block: DocumentBlock) -> None:
        """Run a command block, compare an output block, or save a file block."""
        match block.kind:
            case "sh":
                self.run(*command_of(block))
            case "text":
                self.compare(block.text)
            case "csv":
                self.write_list(block)
            case "toml":
                self.write(block.name, block.text)
            case other:
                pytest.fail(f"a block of kind {other!r}")

    def run(self, command: str, code: int) -> None:
        words = shlex.split(PLACEHOLDER.sub(self.value, command))
        done = typed(words, self.folder, self.environment, PROGRAMS[self.language])
        self.printed = done.stdout + done.stderr
        assert done.returncode == code, f"{command}: {done.returncode}\n{self.printed}"
        self.learn(command)

    def learn(self, command: str) -> None:
        for name, (printer, looks) in PRINTED.items():
            if re.search(printer, command) and name not in self.known:
                lines = [line.rstrip() for line in self.printed.splitlines()]
                found = [hit for line in lines if (hit := re.search(looks, line))]
                if found:
                    self.known[name] = found[0][found[0].lastindex or 0]

    def value(self, match: re.Match[str]) -> str:
        """Return the value of a word in capitals; a word that is no placeholder stays."""
        name = match[0]
        return self.known.get(name, name) if "_" in name or name in PRINTED else name

    def compare(self, text: str) -> None:
        """Assert that every phrase of an output block was printed."""
        printed = " ".join(self.printed.split())
        assert LEFT_OUT.sub("", text).strip(), "an output block that says nothing"
        for line in text.splitlines():
            for piece in LEFT_OUT.split(line):
                said = " ".join(PLACEHOLDER.sub(self.value, piece).split())
                assert said in printed, f"{said!r} is not in what was printed:\n{self.printed}"

    def write_list(self, block: DocumentBlock) -> None:
        path = self.folder / block.name
        if path.suffix == ".csv":
            self.write(block.name, block.text, ENCODINGS[self.language])
            return
        book = openpyxl.Workbook()
        for row in csv.reader(block.text.splitlines(), delimiter=";"):
            book.active.append(row)
        book.save(path)

    def write(self, name: str, text: str, encoding: str = "") -> None:
        """Save a text as the system's own editor does."""
        ours, line_end = {"ru": ("utf-8-sig", "\r\n"), "en": ("utf-8", "\n")}[self.language]
        (self.folder / name).write_text(text, encoding=encoding or ours, newline=line_end)


@pytest.fixture
def district(tmp_path: Path, nodes: Nodes) -> Agency:
    """Return a running node and its registrar."""
    agency = found_agencies(tmp_path / "agencies")["district"]
    secret = {"registrar": seed("district registrar")}
    path = agency.directory / "keys" / "registrar.key"
    write_key_file(path, "district", secret, PASSPHRASE, os.urandom, cost=COST_MIN)
    nodes.start(agency)
    return agency


@pytest.mark.slow
@pytest.mark.parametrize("language", WALKS)
def test_it_does_what_it_says(language: str, district: Agency, tmp_path: Path) -> None:
    ledger_id, today = district.world.ledger_id.hex(), datetime.date.today()
    folder = tmp_path / "Рабочий стол"
    folder.mkdir()
    known = {
        "NODE_URL": district.url,
        "LEDGER_ID": ledger_id,
        "THE_INVITATION": district.invitation,
        "FALSE_INVITATION": str(replace(parse_invitation(district.invitation), ledger_id=bytes(32))),
        "AGENCY_DIR": str(district.directory),
        "LAST_DAY": str(today + datetime.timedelta(300)),
        "LOST_DAY": str(today + datetime.timedelta(1)),  # nothing was written since
        "NEW_FOLDER": "new",
    }
    reader = DocumentReader(folder, language, known)
    for block in half(language):
        reader.follow(block)
        if os.environ.get("STAFF_DOC_SHOW") and block.kind == "sh":
            print(f"$ {block.text}{reader.printed}")  # noqa: T201
    assert set(PRINTED) <= set(reader.known)


def test_both_halves_are_one_walk() -> None:
    russian, english = half("ru"), half("en")
    for kinds in (("sh",), ("sh", "text", "csv", "toml")):
        shapes = [
            [(block.kind, block.name) for block in blocks if block.kind in kinds]
            for blocks in (russian, english)
        ]
        assert shapes[0] == shapes[1]
    for kind in ("sh", "csv"):
        ours, theirs = (
            [block.text for block in blocks if block.kind == kind] for blocks in (russian, english)
        )
        assert ours == theirs
    assert len([block for block in russian if block.kind == "sh"]) > 20


def test_every_command_shows_what_it_prints() -> None:
    for language in TITLES:
        blocks = half(language)
        for block, following in zip(blocks, [*blocks[1:], DocumentBlock("", "", "")], strict=True):
            if block.kind == "sh" and block.text.startswith("pledger"):
                assert following.kind == "text", block.text
