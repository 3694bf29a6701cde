"""``pledger staff colleagues``: sets up the exchange with colleagues on a computer without the office."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import click

from cli.terminal import output
from cli.terminal.options import HEX32, command
from cli.terminal.prompts import with_session
from pledger.drafts.cells import clean
from pledger.i18n import say
from pledger.workspace.colleagues.exchange import add_colleague, exchange, read_colleagues, write_colleagues
from pledger.workspace.sync.session import Session


@command("colleagues", "pledger staff colleagues", "pledger staff colleagues --folder .")
@click.option("--add", type=HEX32, metavar="KEY", help="Add the colleague with this key.")
@click.option("--name", default="", help="What to call that colleague here.")
@click.option("--remove", type=HEX32, metavar="KEY", help="Send this colleague nothing new.")
@click.option(
    "--folder",
    type=click.Path(path_type=Path, file_okay=False, exists=True),
    help="A folder that the colleagues' computers see too.",
)
@with_session
def colleagues_command(
    session: Session, add: bytes | None, name: str, remove: bytes | None, folder: Path | None
) -> None:
    """List or change the colleagues, and exchange names and entries with them.

    Each of two colleagues adds the key of the other. A feed gets the class register, and no records.
    """
    if add:
        add_colleague(session, add, clean(name) or add.hex()[:16])
    if remove:
        write_colleagues(session.store, read_colleagues(session.store).without(remove))
    if folder:
        write_colleagues(session.store, replace(read_colleagues(session.store), folder=str(folder.resolve())))
    taken, known, key = exchange(session), read_colleagues(session.store), session.signer.public_key.hex()
    listed = [{"key": one.key.hex(), "name": one.name, "is_feed": one.is_feed} for one in known.all]
    output.show(
        {"key": key, "folder": known.folder, "colleagues": listed, "entries_taken": taken},
        say("Your key: {key}", key),
        say("Shared folder: {folder}", known.folder or "-"),
        *(f"{one.key.hex()}  {one.name}" for one in known.all),
    )


COMMANDS = [colleagues_command]
