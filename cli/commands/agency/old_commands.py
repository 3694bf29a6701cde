"""Keeps four commands of 0.2.0, hidden, because their successors behave differently.

This module goes together with `cli.terminal.old_names`.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable
from pathlib import Path
from typing import Any

import click

from cli.commands.agency import roster, signing
from cli.commands.agency.agency_prompts import copy_check
from cli.commands.agency.repair import repair_command
from cli.commands.agency.repair_steps import SecretFiles, post_repair, run_repair, show_plan
from cli.commands.agency.roster_steps import install_roster, sign_roster
from cli.terminal.old_names import warn
from cli.terminal.options import EXISTING_FILE, Command, refuse_options
from node.admin.eras import EraDecision
from node.directory.config import load_config


def _plan(target: Path | None, directory: Path, passphrase_file: Path | None, **decided: Any) -> None:
    show_plan(load_config(directory), EraDecision(**decided), None, target, passphrase_file)


def _open(
    file: Path | None,
    root_key_file: Path | None,
    ignores_copy: bool,
    directory: Path,
    passphrase_file: Path | None,
    root_passphrase_file: Path | None,
    yes: bool,
    **decided: Any,
) -> None:
    if file:
        refuse_options([*decided, "root_key_file"], str(file))
        post_repair(file, None, ignores_copy, yes, directory)
        return
    config = load_config(directory)
    copies = copy_check(is_ignored=ignores_copy, yes=yes)
    copies.check(config)
    secrets = SecretFiles(root_key=root_key_file, passphrase=passphrase_file, root=root_passphrase_file)
    run_repair(config, EraDecision(**decided), secrets, None, copies=copies, yes=yes)


def _keep(
    old: str, new: str, step: Callable[..., None], like: click.Command, *arguments: click.Argument
) -> None:
    """Add the hidden command ``old``, with those options of ``like`` that its step takes."""

    def run(**options: Any) -> None:
        warn(f"pledger {old}", f"pledger {new}")
        step(**options)

    taken = {*inspect.signature(step).parameters, "reason_code", "rotate", "revoke", "as_json", "lang"}
    options = [param for param in like.params if isinstance(param, click.Option) and param.name in taken]
    group, name = old.split()
    hidden = Command(name, callback=run, params=[*arguments, *options], epilog=like.epilog, hidden=True)
    _GROUPS[group].add_command(hidden)


_GROUPS = {"repair": repair_command, "roster": roster.COMMANDS[0]}
_ENTRY = click.Argument(["file"], type=EXISTING_FILE, required=False)
_ROSTER = click.Argument(["roster_file"], type=EXISTING_FILE)
_SIGNATURES = click.Argument(["signatures"], type=EXISTING_FILE, nargs=-1, required=True)
_keep("repair plan", "repair --dry-run / pledger repair -o FILE", _plan, repair_command)
_keep("repair open", "repair / pledger agency post FILE", _open, repair_command, _ENTRY)
_keep("roster sign", "agency sign", sign_roster, signing.sign, _ROSTER)
_keep("roster finish", "agency post", install_roster, signing.post, _ROSTER, _SIGNATURES)
COMMANDS: list[click.Command] = []
