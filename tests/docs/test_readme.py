"""Types all of README into a real terminal, in an empty home folder, as a newcomer does.

``pytest -s`` prints how long the five commands took.
"""

from __future__ import annotations

import re
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from pledger.i18n import Language, in_language
from tests.support.agencies import REPOSITORY, wait_for
from tests.support.terminal import Terminal, terminal

README = (REPOSITORY / "README.md").read_text("utf-8")
TRY, FIVE, SECOND, PYTHON = re.findall(r"(?ms)^```(?:sh|python)\n(.*?)^```$", README)
PASSPHRASE, OUTSIDERS = "four words of my own", "what only the notary knows"
NAMES = {"en": ("Wrenshire County Council", "St Brendan's School"), "ru": ("Отдел образования", "Школа № 7")}
VERIFIED = {"en": "VERIFIED", "ru": "ПРОВЕРЕНО"}
PRINTED = {"INVITATION": r"http\S+#[a-z2-7]{106}", "CODE": r": ((?:\w{4,5}-){3,4}\w{4,5})\s"}
"""How each word in capitals looks when a command prints it."""


class Newcomer:
    """Knows the answers to the commands' questions, and remembers what the commands have printed."""

    def __init__(self, home: Path, language: Language) -> None:
        self._home, self._language = home, language
        self.known: dict[str, str] = {}
        self._passphrase = ""
        agency, school = NAMES[language]
        plain = {
            "Name of the agency that runs the node": agency,
            "Name of the school": school,
            "Its town (or nothing)": "",
            "Its telephone, for families (or nothing)": "01632 960123",
            "Has the family been given this notice?": "y",
            "Vote for version {version} of the roster?": "y",
            "Join the ledger with this roster?": "y",
        }
        self.answers: dict[str, Callable[[str], str]] = {
            self.words(question): lambda _, answer=answer: answer for question, answer in plain.items()
        }
        heard = self.words("Check code of the recovery key, as its holder reads it to you")
        self.answers[heard] = lambda _: self.known["RECOVERY_CODE"]
        self.secrets = {
            self.words("Passphrase for {what}"): self._passphrase_for,
            self.words("Repeat for confirmation"): lambda _: self._passphrase,
            "Password": lambda _: PASSPHRASE,
        }

    def words(self, question: str) -> str:
        """Return the first words of a question, in the person's language."""
        return in_language(question, self._language).partition("{")[0]

    def _passphrase_for(self, question: str) -> str:
        """Return the own passphrase, the outsider's, or a root key's from the sheet beside that key."""
        self._passphrase = OUTSIDERS if "recovery.key" in question else PASSPHRASE
        if key := re.search(r"\S*root\.key", question):
            sheet = (self._home / key[0]).parents[1] / "passphrases.txt"
            self._passphrase = re.findall(r"(?m)^ +(.*)", sheet.read_text("utf-8"))[0]
        return self._passphrase

    def follow(self, shell: Terminal, line: str) -> str:
        """Type a line of README, and return the screen. The comment says what it prints, or when it works."""
        command, _, comment = line.partition(" # ")
        command = re.sub(r"\b[A-Z_]{4,}\b", lambda word: self.known[word[0]], command)
        attempts = [shell.type(command)]
        if "after a few seconds" in comment:
            wait_for(lambda: attempts[-1][0] == 0 or attempts.append(shell.type(command)), command)
        code, screen = attempts[-1]
        assert code == 0, screen
        for word in re.findall("prints .* ([A-Z_]+)$", comment):
            self.known[word] = re.findall(PRINTED[word.removeprefix("RECOVERY_")], screen)[0]
        return screen


def test_readme_shows_things_in_the_order_in_which_a_newcomer_needs_them() -> None:
    marks = ("pledger keeps", "![", "make demo", "make test", "pledger init", "gossip\n", "```python")
    assert sorted(marks, key=README.index) == list(marks)
    assert (len(FIVE.splitlines()), len(PYTHON.splitlines())) == (5, 8)
    links = re.findall(r"\]\(([^)#]+)\)", README)
    assert [link for link in links if not (REPOSITORY / link).exists()] == []


def test_make_knows_the_first_commands() -> None:
    """``make test`` runs this very test, and ``tests/cli/commands/test_demo.py`` runs the demo."""
    targets = re.findall(r"(?m)^make (\w+)", TRY)
    planned = subprocess.run(
        ["make", "--dry-run", *targets], cwd=REPOSITORY, capture_output=True, text=True, check=True
    )
    assert "/bin/pledger demo" in planned.stdout and "/bin/pytest" in planned.stdout


@pytest.mark.slow
@pytest.mark.parametrize(("language", "goes_on"), [("en", True), ("ru", False)])
def test_a_newcomer_gets_from_nothing_to_a_verified_entry(
    language: Language, goes_on: bool, tmp_path: Path
) -> None:
    """No command waits for the one before. In English the newcomer goes on to the end of README."""
    person = Newcomer(tmp_path / "home", language)
    with terminal(tmp_path, language, person.answers, person.secrets) as shell:
        start_s = time.monotonic()
        screens = [person.follow(shell, line) for line in FIVE.splitlines()]
        print(*screens, f"five commands: {time.monotonic() - start_s:.1f} s", sep="\n")  # noqa: T201
        assert NAMES[language][1] in screens[2], "the model notice has the school's name"
        assert VERIFIED[language] in screens[4] and "pledger invite" in screens[4]
        [index] = re.findall(r"[0-9a-f]{16}\D+(\d+), \w+ [0-9a-f]{16}", screens[3])
        [size] = re.findall(r"(?m)^(\d+) (?:entries|пакет)", screens[4])
        assert int(size) > int(index), "the verdict covers the new entry"
        assert shell.asked.count(person.words("Passphrase for {what}")) == 3  # init, enrol and append
        assert "Maths" in person.follow(shell, "pledger portfolio p1")
        if goes_on:
            go_on(person, shell, tmp_path / "home")


def go_on(person: Newcomer, shell: Terminal, home: Path) -> None:
    """Let a second agency join, and run the lines of Python."""
    screens = [person.follow(shell, line) for line in SECOND.splitlines()]
    print(*screens, sep="\n")  # noqa: T201
    assert "VERIFIED" in screens[-1] and "portfolio/lyceum/1" in screens[-1]
    (home / "prize.py").write_text(PYTHON)
    assert re.search(r"(?s)cosigned by [^\n]*lyceum.*\nverified", person.follow(shell, "python prize.py"))
