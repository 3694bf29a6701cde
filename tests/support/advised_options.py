"""Options that messages advise: each must exist in the command that prints it, or in the one named before."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

import click

from cli.main import pledger

_MENTION = re.compile(
    r"(?P<end>[;)\x22\n]|\.(?= ))|\bpledger(?P<words>(?: [a-z][a-z-]*)+)|(?<![\w-])(?P<option>--[a-z][a-z-]*)"
)


def command_of(words: Sequence[str]) -> click.Command:
    """The command that words of a line begin with."""
    found: click.Command = pledger
    for word in words:
        if isinstance(found, click.Group) and word in found.commands:
            found = found.commands[word]
    return found


def unknown_options(command: click.Command, text: str) -> Iterator[str]:
    """The options that a text of a command names and that nobody can type."""
    named = command
    for mention in _MENTION.finditer(text):
        if mention["words"]:
            named = command_of(mention["words"].split())
        elif mention["end"]:
            named = command
        elif mention["option"] not in {"--help", *(name for one in named.params for name in one.opts)}:
            yield f"{named.name} {mention['option']}"


def all_commands(command: click.Command = pledger, path: str = "") -> dict[str, click.Command]:
    """Return every command and group, by the words that are typed after ``pledger``."""
    found = {path: command}
    for name, below in command.commands.items() if isinstance(command, click.Group) else ():
        found |= all_commands(below, f"{path} {name}".strip())
    return found
