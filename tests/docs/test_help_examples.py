"""Runs every example of every ``--help`` on a ledger that ``init`` has made, with the pupil p1 and an award.

The examples of a group share a ledger, and run in the order of the help. The person has copied the root key
to the stick, takes the first choice, and answers yes. Words in capitals stand for what an earlier command has
printed.
"""

import json
import re
import shlex
import shutil
from collections.abc import Callable, Iterator
from itertools import pairwise
from pathlib import Path

import click
import openpyxl
import pytest

from cli.main import pledger
from ledger.schema.program_kinds import shipped_text
from node.directory.stored_passphrase import read_stored_passphrase
from tests.support.advised_options import all_commands
from tests.support.agencies import PASSPHRASE, Nodes
from tests.support.memory_ledger import key
from tests.support.new_users import LAST_DAY, NewUser
from tests.support.rest import wait_published

COMMANDS = {path: found for path, found in all_commands().items() if not isinstance(found, click.Group)}
COMMANDS["repair"] = pledger.commands["repair"]
GROUPS = {
    "school": [],
    **{name: [] for name, made in pledger.commands.items() if isinstance(made, click.Group)},
}
for path in COMMANDS:
    GROUPS.get(path.split()[0], GROUPS["school"]).append(path)

ELSEWHERE = {
    "demo fork": "tests/docs/test_readme.py",
    "office": "tests/browser",
    "node run": "tests/docs/test_readme.py",
    "node install": "tests/docs/test_operator.py",
    "node tweetnacl": "tests/node/admin/server/test_tweetnacl.py",
    "node store copy": "tests/node/admin/backups/test_store_copy.py",
}
"""Commands that run until they are stopped, or need a server. Their examples are only parsed here."""
AFTER_TROUBLE = {
    "repair show district": ("no fork of", 2),
    "roster leave": ("is the only agency", 2),
    "staff give-up": ("does not wait for the key", 2),
    "node restore --from": ("is the newest source", 2),
    "repair --from": ("stop the node first", 2),
    "node restore --check": ("no agency has a replica", 3),
    "correct ENTRY": ("only a lasting or a suspect record", 2),
    "prove ENTRY -o certificates.csv": ("lasting = true", 2),
    "verify LINK": ("nothing was found for this link", 3),
}
"""Commands for a trouble, partner or kind that this ledger lacks: what they say, and the exit code."""


def examples_of(path: str) -> list[str]:
    """Return the examples in the help of a command, without the remarks behind them."""
    return [
        line.partition("   (")[0] for line in re.findall("(?m)^ *pledger (.*)", COMMANDS[path].epilog or "")
    ]


class Reader:
    """Types examples in the folder ``folder``, which also stands for the root of the file system."""

    def __init__(self, folder: Path, nodes: Nodes) -> None:
        self.folder, self.nodes, self.user = folder, nodes, NewUser(folder / "home")
        made = self.user.init("--school", "school-1")
        for path in ("media/stick", "media/apart", "backup"):
            (folder / path).mkdir(parents=True)
        shutil.copy(made["key_files"][0], folder / "media/stick/root.key")
        self.node = self.user.serve(nodes)
        entry = ("--since", "2026-09-01", "--how", "transfer")
        notice = ("--notice", "model", "--shown-on", "2026-09-01")
        self.user.run("enrol", "p1", "Nadia Fernleigh", "--class", "10A", *entry, *notice)
        self.known = {
            "INVITATION": made["invitation"],
            "LEDGER_ID": made["ledger_id"],
            "LAST_DAY": LAST_DAY,
            "LINK": f"{self.user.url}/check#{bytes(16).hex()}",
            "KEY": key("colleague").public_key.hex(),
        }
        self._awards, self._guests = 0, 0
        self.add_award()

    def add_award(self, *options: str) -> None:
        """Append another award, and let RECORD and ENTRY name it."""
        self._awards += 1
        fields = (f"title=Maths Challenge {self._awards}", "result=Gold", "date=2026-09-21")
        [entry] = self.user.ask("append", "contest_award", "--pupil", "p1", *fields, *options)["entries"]
        self.known |= {"ENTRY": entry["entry_id"][:16], "RECORD": entry["records"][0][:16]}

    def guest(self) -> NewUser:
        """Return somebody else with an empty home folder."""
        self._guests += 1
        return NewUser(self.folder / f"guest-{self._guests}")

    def ask_to_join(self, name: str, *words: str) -> None:
        """Let a guest ask to join, and remember the check code under ``name``."""
        self.known[name] = self.guest().ask("join", self.known["INVITATION"], *words)["check_code"]

    def words(self, example: str) -> list[str]:
        """Return the words of an example, with this test's folders, address and values."""
        line = re.sub(r"\b[A-Z_]{3,}\b", lambda word: self.known.get(word[0], word[0]), example)
        line = line.replace("http://127.0.0.1:8700", self.user.url)
        line = line.replace("https://new.example", self.user.url.replace("127.0.0.1", "localhost"))
        return [f"{self.folder}{word}" if word.startswith("/") else word for word in shlex.split(line)]

    def type(self, example: str) -> None:
        """Run an example, after what has to happen before it."""
        for start, prepare in BEFORE.items():
            if example.startswith(start):
                prepare(self)
        words = self.words(example)
        for option, name in pairwise(words):
            if option in ("-o", "--report") and (self.folder / name).is_file():  # of another example
                (self.folder / name).unlink()
        if words == ["init"]:
            self.guest().run(*words, answers=["Wrenshire Council", "Oakfield School"])
        elif words[0] in ("init", "join"):  # in a script, so that no agency waits for the votes
            self.guest().run(*words)
        elif words[:3] == ["append", "-", "<"]:
            award = {"pupil": "p1", "kind": "contest_award", "fields": {"title": "Go", "date": "2026-09-21"}}
            self.user.run(*words[:2], answers=[json.dumps(award)])
        elif troubles := [found for path, found in AFTER_TROUBLE.items() if example.startswith(path)]:
            text, code = troubles[0]
            assert text in self.user.say(*words, code=code, answers=[] if "restore" in words else None)
        else:
            answers = [f"{PASSPHRASE} for {example}"] * 2 if "passphrase" in words else ["1", "y"] * 3
            if words[0] == "enrol" and "--since" not in words:
                answers.insert(0, "2026-09-01")
            printed = self.user.say(*words, answers=answers)
            if backup := re.search(r"\S+\.backup", printed):
                self.known["BACKUP"] = backup[0].removeprefix(str(self.folder))


def write_lists(reader: Reader) -> None:
    """Write the files that the examples of ``import`` name."""
    book = openpyxl.Workbook()
    book.active.append(["Name", "School year", "Term", "Subject", "Scale", "Final grade"])
    book.active.append(["Nadia Fernleigh", "2026/2027", "Autumn", "History", "a_level", "A*"])
    book.save(reader.folder / "export.xlsx")
    (reader.folder / "class.csv").write_text("Name,Class,Year of study\nMoonbeam Oswin,9C,9\n")
    (reader.folder / "notice.pdf").write_bytes(b"What we record")


def write_kinds(reader: Reader) -> None:
    """Write the example of a kinds file, for a ledger that has classes."""
    (reader.folder / "kinds.toml").write_text(
        re.sub("school = false|lasting = true", "", shipped_text("example.toml"))
    )


def ask_to_join_as_agency(reader: Reader) -> None:
    reader.ask_to_join("CODE", "--agency", "sport", "--url", reader.guest().url)
    reader.ask_to_join("OTHER_CODE", "--recovery", "--keys-to", str(reader.folder / "backup"))


def choose_record(reader: Reader) -> None:
    reader.add_award()
    (reader.folder / "chosen.txt").write_text(reader.known["RECORD"])


def prepare_sample(reader: Reader) -> None:
    """Let the school and the agency make their files, and then export the dossier."""
    reader.type("prove --ids chosen.txt -o sample.zip")
    reader.type("staff list -o grants.json")
    reader.type(examples_of("export")[0])


def prepare_restore(reader: Reader) -> None:
    """Stop the node, and read its passphrase on the sheet."""
    reader.node.stop()
    reader.user.environment["PLEDGER_PASSPHRASE"] = read_stored_passphrase(reader.user.directory)


BEFORE: dict[str, Callable[[Reader], object]] = {
    "import": write_lists,
    "kinds kinds.toml": write_kinds,
    "roster draft --next": write_kinds,
    "roster vote --record-schema": write_kinds,
    "correct": Reader.add_award,
    "withdraw": Reader.add_award,
    "verify RECORD": Reader.add_award,
    "show": Reader.add_award,
    "show ENTRY": lambda reader: wait_published(reader.user.agency),
    "show ENTRY dossier.zip": lambda reader: reader.type(examples_of("export")[0]),
    "outbox discard": lambda reader: reader.add_award("--offline"),
    "prove --receipt ENTRY": Reader.add_award,
    "admit CODE --role": lambda reader: reader.ask_to_join("CODE", "--school", "school-1"),
    "admit CODE OTHER_CODE": ask_to_join_as_agency,
    "verify dossier.zip": lambda reader: reader.type(examples_of("export")[0]),
    "prove --ids": choose_record,
    "verify sample.zip": prepare_sample,
    "roster draft lyceum": lambda reader: reader.type(examples_of("agency new")[0]),
    "agency sign roster-2": lambda reader: reader.type(examples_of("roster draft")[1]),
    "agency sign roster.json": lambda reader: reader.user.run(*reader.words(examples_of("roster draft")[0])),
    "node restore": prepare_restore,
    "workspace backup-folder": lambda reader: reader.user.environment.update(PLEDGER_BACKUP_FOLDER=None),
}
"""The start of an example, and what the person has done before."""


def in_order(paths: list[str]) -> Iterator[str]:
    """Yield the examples of some commands; those that change the ledger or stop the node come last."""
    for path in sorted(paths, key=lambda path: path in ("admit", "agency passphrase", "workspace restore")):
        if path not in ELSEWHERE:  # `log --follow` never ends either, and has its own tests
            yield from (example for example in examples_of(path) if "--follow" not in example)


@pytest.mark.slow
@pytest.mark.parametrize("group", GROUPS)
def test_every_example_works(
    group: str, tmp_path: Path, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    reader, failures = Reader(tmp_path, nodes), {}
    for example in in_order(GROUPS[group]):
        try:
            reader.type(example)
        except AssertionError as error:
            failures[example] = str(error)[-900:]
    assert not failures, "\n\n".join(f"pledger {example}\n{error}" for example, error in failures.items())


@pytest.mark.parametrize("path", [*ELSEWHERE, "log"])
def test_the_other_examples_are_understood(path: str) -> None:
    for example in examples_of(path):
        COMMANDS[path].make_context(path, shlex.split(example.removeprefix(path)))
