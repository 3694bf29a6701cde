"""Finds the instructions in printed English: who is to do what, and on which condition."""

import re
from collections.abc import Iterator
from dataclasses import dataclass

import click

from cli.main import pledger

EMPTY_FILE = re.compile(r"(\S+) is empty\. If an interrupted command has left it, delete it")
_START = re.compile(r"\b(?:pledger|systemctl|certbot|rm|install -D) ")
_SHELL = re.compile(
    r"systemctl \w+(?: --now)? \S+@\w+|certbot renew|(?:rm(?: -r)?|install -D(?: -\w \d+)+)(?: /\S+\w)+"
)
_ARGUMENT = re.compile(r".*[/.].*|[A-Z_]+|[0-9a-f]{16,}")
_CONDITION = re.compile(
    r"(?:^|[;:] )((?:[Ii]f|Only if|[Oo]nce|[Ww]hen|For a|after|or|ask the registrar|[Aa]sk the operator"
    r"|[Tt]o) [^:,]*)"
)
_IN_WORDS = re.compile(
    r"under \[peers\]|(?:restart|(?<=, )start) (?:the|their) nodes?(?!: systemctl)"
    r"|restarts its node|[Mm]ake a backup(?!, because)|its cosign_first line"
    r"|again with the newest good backup|put this line at the top|archive = true|renewing its certificate"
    r"|confirm the list of slips|write its address into|[Pp]ut (?:that|their) passphrase into"
    r"|Give your public key to the registrar|again without the root key|add --cut-off|address with --url"
    r"|Copy the settings that you need|restore with --new-keys"
    r"|(?:stop the node and )?add:? (?:--ignore-replicas|--replica 1|--without \w+(?: --without \w+)*)"
)
_LOOKS = re.compile(
    r"pledger (?:node doctor|office|outbox list|staff list|show|log|status)\b|.*--help|pledger roster draft$"
)
"""Commands that change nothing, or are only named. The operator runs the doctor again anyway."""
_STEP = re.compile(r"\n  \d\. |\. (?=Then start another era)")
"""Begins a step that continues the sentence above, under the same condition."""
_TYPE = re.compile(r"(?<=, type:)\n +")
"""Puts a command on a line of its own, below its condition."""
_NOT_DRILLED = re.compile(
    r"(?m)^.*(?:TweetNaCl.*|not compared: .*|The root key is not in.*(?:\n  \d\. .*)*|may pause nothing:\n.*)"
)
"""Lines that name commands for other cases. The drill needs no npm, and no root key lies on a server."""


@dataclass(frozen=True, kw_only=True)
class Instruction:
    """Commands that are joined by "&&", or a step in ``words``."""

    commands: tuple[str, ...] = ()
    words: str = ""
    lead_in: str
    """The sentence up to the instruction, which says who is meant."""

    @property
    def conditions(self) -> list[str]:
        return [found.lower() for found in _CONDITION.findall(self.lead_in)]


@dataclass(frozen=True)
class Advice:
    """A printed line that may say what to do, and the problem that the doctor has named above it."""

    text: str
    problem: str = ""

    @property
    def gist(self) -> tuple[str, ...]:
        """What makes two pieces of advice the same: of the problem's details, only the keys count."""
        return self.problem.partition(":")[0], *re.findall(r"\b[0-9a-f]{64}\b", self.problem), self.text

    def instructions(self) -> Iterator[Instruction]:
        for sentence in re.split(r"\. (?=[A-Z])", self.text):
            in_words = (
                Instruction(words=found[0].lower(), lead_in=sentence[: found.start()])
                for found in _IN_WORDS.finditer(sentence)
            )
            yield from sorted([*in_words, *_commands_in(sentence)], key=lambda found: len(found.lead_in))


def read_screen(text: str) -> list[Advice]:
    text = _STEP.sub("; ", _TYPE.sub(" ", _NOT_DRILLED.sub("", text)))
    found = re.findall(r"(?m)^(?:- (.*)\n)? *(.+)", text)
    return [Advice(line, problem) for problem, line in found]


def _commands_in(sentence: str) -> Iterator[Instruction]:
    for start in _START.finditer(sentence):
        lead_in = sentence[: start.start()]
        if lead_in.endswith("&& "):
            continue
        rest = sentence[start.start() :]
        commands = []
        while command := _command_at(rest):
            commands.append(command)
            rest = rest.removeprefix(command).removeprefix(" && ")
        if commands and not _LOOKS.match(commands[0]):
            yield Instruction(commands=tuple(commands), lead_in=lead_in)


def _command_at(text: str) -> str:
    """Return the command with which a text begins, or "". Options and names of files belong to it."""
    if not text.startswith("pledger "):
        return found[0] if (found := _SHELL.match(text)) else ""
    words = re.split(r"[,;)`]|(?<!\.)[.:](?: |$)", text)[0].split()
    command: click.Command = pledger
    size = 1
    while size < len(words):
        word = words[size]
        if isinstance(command, click.Group) and word in command.commands:
            command = command.commands[word]
        elif word.startswith("-"):
            size += _takes_value(command, word)
        elif not _ARGUMENT.fullmatch(word) and words[size - 1] != "new":  # or it names the agency
            break
        size += 1
    return "" if command is pledger else " ".join(words[:size])


def _takes_value(command: click.Command, name: str) -> bool:
    options = (option for option in command.params if isinstance(option, click.Option))
    return any(name in option.opts and not option.is_flag for option in options)
