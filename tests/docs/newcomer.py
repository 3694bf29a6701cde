"""A person who types the commands of README, the index or the tutorial into a terminal."""

import re
from collections.abc import Callable
from pathlib import Path

from cli.terminal.options import now
from pledger.i18n import Language, in_language
from tests.support.agencies import wait_for
from tests.support.documents import read_document
from tests.support.terminal import Terminal

TUTORIAL, ONLY_ONE_JOINS = read_document("TUTORIAL").split("## If only one agency")
"""The last section is an alternative, which is tested with the ledger of docs/index.md."""
PASSPHRASE, OUTSIDERS = "four words of my own", "what only the notary knows"
NAMES = {"en": ("Wrenshire County Council", "St Brendan's School"), "ru": ("Отдел образования", "Школа № 7")}
PRINTED = {"INVITATION": r"http\S+#[a-z2-7]{106,}", "CODE": r": ((?:\w{4,5}-){3,4}\w{4,5})\s"}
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
            "Name of the organisation": school,
            "When did the pupil join? (YYYY-MM-DD)": str(now().date()),
            "Enrolled since when? (YYYY-MM-DD)": str(now().date()),
            "Backup folder": "~",
            "Number of your choice": "1",
            "Has the family been given this notice, and do you want to sign these values?": "y",
            "Vote for version {version} of the roster?": "y",
            "Open a new era of {agency}'s log? This cannot be undone.": "y",
            "Join the ledger with this roster?": "y",
            "Restore the node in {directory}": "y",
        }
        self.answers: dict[str, Callable[[str], str]] = {
            self.words(question): lambda _, answer=answer: answer for question, answer in plain.items()
        }
        heard = self.words("Check code of the recovery key, as its holder reads it to you")
        self.answers[heard] = lambda _: self.known["RECOVERY_CODE"]
        self.secrets = {
            self.words("Passphrase for {what}"): self._passphrase_for,
            self.words("Repeat for confirmation"): lambda _: self._passphrase,
        }

    def words(self, question: str) -> str:
        """Return the first words of a question, in the person's language."""
        return in_language(question, self._language).partition("{")[0]

    def _passphrase_for(self, question: str) -> str:
        """Return the own passphrase, the outsider's, or a root key's from the sheet beside that key."""
        self._passphrase = OUTSIDERS if "recovery.key" in question else PASSPHRASE
        if key := re.search(r"\S*root\.key", question):
            sheet = self._home / re.sub(r"(keys/)?root\.key", "passphrases.txt", key[0])
            self._passphrase = re.findall(r"(?m)^ +(.*)", sheet.read_text("utf-8"))[0]
        return self._passphrase

    def follow(self, shell: Terminal, line: str) -> str:
        """Type a line of a page, and return the screen. The comment says what it prints, or when it works."""
        command, _, comment = line.partition(" # ")
        command = re.sub(r"(?<!\$)\b[A-Z_]{4,}\b", lambda word: self.known[word[0]], command)
        expected = int(named[1]) if (named := re.search(r"exit code (\d)", comment)) else 0
        attempts = [shell.type(command)]
        if "after a few seconds" in comment:
            wait_for(lambda: attempts[-1][0] == expected or attempts.append(shell.type(command)), command)
        code, screen = attempts[-1]
        assert code == expected, screen
        for word in re.findall("prints .* ([A-Z_]+)$", comment):
            self.known[word] = re.findall(PRINTED[word.rpartition("_")[2]], screen)[0]
        return screen
