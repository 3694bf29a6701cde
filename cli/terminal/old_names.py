"""Keeps the commands and options of release 0.2.0 working after they were renamed.

They are in no help, and print a warning. CHANGELOG.md announces that the next release removes them.
"""

from __future__ import annotations

from cli.terminal import output
from pledger.i18n import say

OLD_COMMANDS: dict[str, str] = {}
"""Maps the old words of a command to the words that take the same arguments now."""
OLD_OPTIONS: dict[str, dict[str, str]] = {}
"""Maps the present name of a command to its renamed options, each from the old name to the new one."""


def warn(old: str, new: str) -> None:
    """Say that the words ``old`` are about to go, and that the words ``new`` replace them."""
    output.remark(say("warning: the next release will remove {old}. Use {new}", old=old, new=new))


def with_new_command(words: list[str]) -> list[str]:
    """Return a command line in which the command has its present name. ``words`` begins with the command."""
    old = " ".join(words[:2])
    if old not in OLD_COMMANDS:
        return words
    warn(f"pledger {old}", f"pledger {OLD_COMMANDS[old]}")
    return [*OLD_COMMANDS[old].split(), *words[2:]]


def with_new_options(command: str, words: list[str]) -> list[str]:
    """Return the arguments of a command, such as ``staff grant``, with the present names of its options."""
    renamed = OLD_OPTIONS.get(command, {})
    current = []
    for word in words:
        name, mark, value = word.partition("=")
        if name in renamed:
            warn(f"{command} {name}", renamed[name])
        current.append(renamed.get(name, name) + mark + value)
    return current
