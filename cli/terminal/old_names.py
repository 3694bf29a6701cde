"""Keeps the commands and options of release 0.2.0 working after they were renamed.

They are in no help, and print a warning. CHANGELOG.md announces that the next release removes them.
"""

from __future__ import annotations

from itertools import islice
from pathlib import Path

import click

from cli.terminal import output
from pledger.i18n import say

OLD_COMMANDS: dict[str, str] = {
    "node moved": "node restore --moved",
    "node status": "node doctor --status",
    "outbox wait": "prove --receipt",
    "repair export": "repair show",
    "repair list": "repair show",
    "repair sign": "agency sign",
    "roster post": "agency post",
    "roster recovery-key": "join --recovery",
    "staff backup": "workspace backup",
    "staff colleagues": "workspace colleagues",
    "staff lost": "workspace restore --lost",
    "staff restore": "workspace restore",
    "staff widen": "staff renew --widen",
}
"""Maps the old words of a command to the words that take the same arguments now."""
LEFT_TO_OFFICE = {"marksheets": "cli.commands.school.marksheets"}
"""Maps each hidden command that the office replaces to its module."""
_NODE = {"--passphrase-file": "--node-passphrase-file"}
_RECOVERY = {"--passphrase-file": "--recovery-passphrase-file"}
_REGISTRAR = {"--agency-dir": "--dir", **_NODE}
OLD_OPTIONS: dict[str, dict[str, str]] = {
    "admit": _NODE,
    "agency card": _NODE,
    "agency new": {"--ledger": "--ledger-name", "--title": "--agency-title", **_NODE},
    "agency passphrase": {"--passphrase-file": "--old-passphrase-file"},
    "demo": {"--dir": "--folder"},
    "init": {"--ledger": "--ledger-name"},
    "node doctor": _NODE,
    "node install": _NODE,
    "node restore": _NODE,
    "outbox hidden": {"--keep": "--unhide"},
    "repair": _NODE,
    "repair open": _NODE,
    "repair plan": _NODE,
    "roster sign": _RECOVERY,
    "staff grant": {"--from": "--since", **_REGISTRAR},
    "staff list": {"--agency-dir": "--dir"},
    "staff recorded": _REGISTRAR,
    "staff renew": _REGISTRAR,
    "staff revoke": _REGISTRAR,
    "verify": {"--since": "--earlier", "--keys": "--log-keys"},
    "workspace colleagues": {"--folder": "--shared-folder"},
}
"""Maps the present name of a command to its renamed options, each from the old name to the new one."""


def warn(old: str, new: str) -> None:
    """Say that the words ``old`` are about to go, and that the words ``new`` replace them."""
    output.remark(say("warning: the next release will remove {old}. Use {new}", old=old, new=new))


def with_new_command(words: list[str]) -> list[str]:
    """Return a command line in which the command has its present name. ``words`` begins with the command."""
    if words[0] in LEFT_TO_OFFICE:
        warn(f"pledger {words[0]}", "pledger office")
    index = 1  # of the subcommand, which may follow the options of its group
    while index < len(words) and words[index].partition("=")[0] in ("--json", "--lang"):
        index += 2 if words[index] == "--lang" else 1
    old = " ".join([words[0], *words[index : index + 1]])
    if old not in OLD_COMMANDS:
        return words
    warn(f"pledger {old}", f"pledger {OLD_COMMANDS[old]}")
    return [*OLD_COMMANDS[old].split(), *words[1:index], *words[index + 1 :]]


def with_new_options(context: click.Context, words: list[str]) -> list[str]:
    """Return the arguments of a command with the present names of its options.

    Values stay as they are, and so do the words after ``--`` or after a subcommand.
    """
    command = context.command_path.partition(" ")[2]
    renamed = OLD_OPTIONS.get(command, {})
    options = [param for param in context.command.params if isinstance(param, click.Option)]
    with_value = {name for option in options if not option.is_flag for name in option.opts}
    current = list[str]()
    rest = iter(words)
    for word in rest:
        if word == "--" or (isinstance(context.command, click.Group) and not word.startswith("-")):
            return [*current, word, *rest]
        name, mark, value = word.partition("=")
        if name in renamed:
            warn(f"{command} {name}", renamed[name])
        current.append(renamed.get(name, name) + mark + value)
        if current[-1] in with_value:
            current += islice(rest, 1)
    return current


def old_passphrase_file(path: Path | None, new: str) -> Path | None:
    """Return a ``--passphrase-file`` that stands for the option ``new``, in a command that has both."""
    if path is not None:
        warn(say("this use of {option}", "--passphrase-file"), new)
    return path
