"""An option means the same in every command: it takes one kind of value, and its help names one thing."""

import re
from collections.abc import Iterable

import click
import pytest

from cli.terminal.options import FILE, FOLDER, ISO_DATE
from tests.support.advised_options import all_commands

MEANINGS = {
    "--add": "^add ",
    "--again": "^also .*(withdrawn|refused)",
    "--agency": "agency",
    "--agency-title": "name .*agency",
    "--class": "class",
    "--confirm": "^(confirm|accept) ",
    "--dir": "agency's directory|folder of the agency",
    "--dry-run": "show (what would|the plan)",
    "--from": "node.*(dossier|rebuild from)",
    "--issuer": "issuer|examination office",
    "--key": "(staff|public) key",
    "--kinds": "kinds of records",
    "--last-write-day": "last day on which staff",
    "--leave": "an agency",
    "--ledger": "ledger id",
    "--ledger-name": "name of the ledger",
    "--listen": "address and port",
    "--node": "node's URL|URL of .*node",
    "--node-passphrase-file": "node's passphrase",
    "--output": "write|save",
    "--reason": "why|reason",
    "--record-schema": "kinds of records",
    "--registrar": "confirm a registrar's public key",
    "--remove": "^(remove|stop) ",
    "--role": "role in the record schema",
    "--root-key": "root key|sign the card with this key",
    "--rotate": "keys? to replace",
    "--school": "organisation",
    "--shown-on": "day .*notice",
    "--since": "first day|day since",
    "--skip-bad": "^sign .*(skip the rows|discard only the records)",
    "--telephone": "telephone",
    "--town": "town",
    "--until": "last day",
    "--url": "node.*(URL|address)|URL.*node",
    "--verbose": "show .*all ",
    "--wait": "until",
    "--yes": "ask.* confirmation",
    "-o": "write|create|save|export",
    "-v": "show .*all ",
}
"""What the help of an option must say, if commands word it differently. Any other option has a single text.

If a new use does not fit, give it another name.
"""
SHOWN = [
    param
    for command in all_commands().values()
    for param in command.params
    if isinstance(param, click.Option) and not param.hidden
]


def kind_of(option: click.Option) -> str:
    """Return the kind of value. Files, ids and choices are text, since some commands also take a URL."""
    return "text" if option.type.name in ("file", "HEX", "choice") else option.type.name


def ambiguous(options: Iterable[click.Option]) -> set[str]:
    """Return the names that have more than one meaning."""
    meanings = dict[str, set[tuple[str, str | None]]]()
    for option in options:
        for name in option.opts:
            fits = name in MEANINGS and re.search(MEANINGS[name], option.help or "", re.IGNORECASE)
            meanings.setdefault(name, set()).add((kind_of(option), MEANINGS[name] if fits else option.help))
    return {name for name, its in meanings.items() if len(its) > 1}


def test_each_option_has_one_meaning() -> None:
    assert not ambiguous(SHOWN)


def test_only_a_command_with_a_workspace_offers_its_passphrase() -> None:
    for path, command in all_commands().items():
        names = {name for param in command.params if param in SHOWN for name in param.opts}
        assert "--home" in names or "--passphrase-file" not in names, path


@pytest.mark.parametrize(
    "second",
    [
        click.Option(["--home"], type=FOLDER, help="The home of the node."),
        click.Option(["--dir"], type=FOLDER, help="A new directory for all files of the demo."),
        click.Option(["--ledger"], help="Name of the ledger."),
        click.Option(["--from"], type=ISO_DATE, help="The first day of the rights."),
        click.Option(["--since"], type=FILE, help="The dossier of the first day."),
        click.Option(["--passphrase-file"], type=FILE, help="File with the node's passphrase."),
        click.Option(["--sheet"], help="The sheet of passphrases."),
    ],
    ids=lambda option: option.name,
)
def test_a_second_meaning_is_noticed(second: click.Option) -> None:
    assert ambiguous([*SHOWN, second]) == set(second.opts)
