"""``pledger workspace colleagues``: sets up the exchange with colleagues on a computer without the office."""

from collections.abc import Mapping
from pathlib import Path

import click

from cli.terminal import output
from cli.terminal.options import HEX32, command
from cli.terminal.prompts import with_session
from ledger.days import day_of
from pledger.drafts.cells import clean
from pledger.errors import Usage
from pledger.i18n import say
from pledger.protocol.check_code import parse_code
from pledger.workspace.store.local.colleagues import Terms, read_colleagues, set_folder, write_colleagues
from pledger.workspace.sync.catch_up import fetch_missing_records
from pledger.workspace.sync.colleagues.adding import add_by_code, add_colleague, ask_to_be_added
from pledger.workspace.sync.colleagues.exchange import exchange
from pledger.workspace.sync.colleagues.unknown_pupils import (
    LACKS_PUPILS,
    ask_about_pupils,
    give_up_names,
    lacks_pupils,
)
from pledger.workspace.sync.session import Session

_CODE_CHARS_MAX = 40
"""Longer input is treated as a public key, and not as a check code."""


def _parse_person(context: click.Context, option: click.Parameter, typed: str | None) -> str | bytes | None:
    """Return a typed check code as a text, and a typed key as bytes."""
    if typed is None:
        return None
    key: bytes | None = HEX32.convert(typed, option, context) if len(typed) > _CODE_CHARS_MAX else None
    return key or parse_code(typed)


@command(
    "colleagues", "pledger workspace colleagues", "pledger workspace colleagues --join --shared-folder ."
)
@click.option("--join", is_flag=True, help="Print a check code that a colleague can use to add you.")
@click.option(
    "--add", metavar="CODE|KEY", callback=_parse_person, help="Add the colleague with this check code or key."
)
@click.option("--name", default="", help="The name to show for the colleague whom you add.")
@click.option(
    "--names-only",
    is_flag=True,
    help="Send the added colleague only pupils' names and classes, and no records.",
)
@click.option(
    "--remove",
    metavar="CODE|KEY",
    callback=_parse_person,
    help="Stop sending data to the colleague with this check code or key.",
)
@click.option(
    "--shared-folder",
    "folder",
    type=click.Path(path_type=Path, file_okay=False, exists=True),
    help="A shared folder that your colleagues' computers can also access.",
)
@click.option(
    "--names-lost",
    is_flag=True,
    help="Allow enrolments again, although no colleague and no backup has the names that this computer "
    "lacks. Whoever is enrolled again gets a second portfolio.",
)
@with_session
def colleagues_command(
    session: Session,
    *,
    join: bool,
    add: str | bytes | None,
    name: str,
    names_only: bool,
    remove: str | bytes | None,
    folder: Path | None,
    names_lost: bool,
) -> None:
    """List, add or remove colleagues, and exchange pupils' names and signed entries with them.

    The new member of staff uses --join and reads out the check code; one colleague then enters that code with
    --add. If you use public keys instead of a code, each of you must add the other. An automatic import (a
    feed) receives only the register, and no records.
    """
    if names_only and not add:
        raise Usage("--names-only works only together with --add")
    if folder:
        set_folder(session.store, folder.resolve())
    if isinstance(add, str):
        add_by_code(session, add, Terms(name=clean(name) or say("Colleague"), is_names_only=names_only))
    elif add:
        add_colleague(session, add, clean(name) or add.hex()[:16], is_names_only=names_only)
    if remove:
        known = read_colleagues(session.store)
        others = known.without_greeting(remove) if isinstance(remove, str) else known.without(remove)
        write_colleagues(session.store, others)
    if join:
        ask_to_be_added(session)
    taken = exchange(session)
    fetch_missing_records(session)
    ask_about_pupils(session)
    if names_lost:
        give_up_names(session)
        output.remark(say("You can enrol people again."))
    elif lacks_pupils(session):
        output.remark(say(LACKS_PUPILS))
    _show_colleagues(session, taken)


def _awaited_line(sent: Mapping[str, str], today: str) -> str:
    if sent["until"] < today:
        return f"{sent['check_code']}  {sent['name']}: {say('no answer, and the check code has expired')}"
    return say(
        "{code}  {name}: no answer yet; the code is valid until {day}",
        code=sent["check_code"],
        name=sent["name"],
        day=sent["until"],
    )


def _show_colleagues(session: Session, taken: int) -> None:
    known = read_colleagues(session.store)
    key = session.signer.public_key.hex()
    stage = known.stage(session.now().date())
    code = known.own_code.code if known.own_code and stage == "waiting" else None
    listed = [
        {"key": one.key.hex(), "name": one.name, "is_feed": one.is_feed, "is_names_only": one.is_names_only}
        for one in known.all
    ]
    awaited = [
        {"check_code": sent.code, "name": sent.terms.name, "until": day_of(sent.last_day).isoformat()}
        for sent in known.greetings
    ]
    lines = [say("Your key: {key}", key), say("Shared folder: {folder}", known.folder or "-")]
    if code:
        lines.append(say("Read this check code out to the colleague who adds you: {code}", code))
    if stage == "contested":
        lines.append(say("Two people have used your check code. Get a new one with --join."))
    output.show(
        {
            "key": key,
            "folder": known.folder,
            "colleagues": listed,
            "entries_taken": taken,
            "check_code": code,
            "is_code_contested": stage == "contested",
            "awaited": awaited,
        },
        *lines,
        *(f"{one.key.hex()}  {one.name}" for one in known.all),
        *(_awaited_line(one, session.now().date().isoformat()) for one in awaited),
    )


COMMANDS = [colleagues_command]
