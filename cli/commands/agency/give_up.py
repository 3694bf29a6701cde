"""The command ``pledger staff give-up``, which ends the all-clear's wait for a computer that is gone."""

from collections.abc import Sequence
from pathlib import Path

import click

from cli.terminal import output
from cli.terminal.options import as_folder_owner, command, directory_option, yes_option
from cli.terminal.prompts import check_wanted
from pledger.errors import Usage
from pledger.i18n import say
lazy from node.admin.staff.lone_rights import give_up, unheard_keys
lazy from node.directory.config import load_config

DIGITS_MIN = 16


@command("give-up", "pledger staff give-up KEY")
@click.argument("typed", metavar="KEY...", nargs=-1, required=True)
@yes_option
@directory_option
@as_folder_owner
def give_up_command(*, typed: Sequence[str], yes: bool, directory: Path) -> None:
    """After a restore, stop waiting for the lost work of a staff KEY; its first 16 characters are enough.

    In a ledger of one agency, earlier records read INCOMPLETE after a restore until each key's computer has
    resent its withdrawals and corrections. Give a key up only if its computer and its backups are gone, or
    if it is revoked. The key keeps its rights: to end them, use pledger staff revoke.
    """
    config = load_config(directory)
    awaited = unheard_keys(config)
    keys = [_awaited_key(digits.lower(), awaited) for digits in typed]
    output.remark(
        *keys,
        say(
            "Withdrawals and corrections that these keys signed after the restored backup may be lost for "
            "good. Outsiders would then be told that a withdrawn or wrong record stands."
        ),
        say(
            "First let each colleague open pledger office, which resends what that computer has of this "
            "work. Then ask the organisation to repeat whatever is still missing."
        ),
    )
    check_wanted(say("Give up the lost work of these keys?"), yes=yes)
    give_up(config, keys)
    others = [key for key in awaited if key not in keys]
    output.show(
        {"keys": keys, "awaited": others},
        say("keys given up: {given_up}, still awaited: {awaited}", given_up=len(keys), awaited=len(others)),
    )


def _awaited_key(digits: str, awaited: Sequence[str]) -> str:
    if len(digits) < DIGITS_MIN:
        raise Usage("give at least the first 16 characters of the key: pledger staff list shows the keys")
    match [key for key in awaited if key.startswith(digits)]:
        case [key]:
            return key
        case []:
            raise Usage(
                "the node does not wait for the key {key}. While it runs, pledger node doctor names the keys "
                "for which it waits",
                digits,
            )
    raise Usage("several keys begin with {key}: give the whole key from pledger staff list", digits)
