"""Unlocks an agency's keys, has the operator confirm registrar keys, and writes what the root key signed."""

import os
from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import date
from functools import partial
from pathlib import Path

import click

from cli.commands.agency.new_agency import sheet_of
from cli.commands.agency.node_commands import NodeCommands
from cli.terminal import output
from cli.terminal.lacks import Lack, check_complete
from cli.terminal.options import NODE_PASSPHRASE_OPTION, dir_words
from cli.terminal.prompts import check_wanted, lack_of_passphrase, take_passphrase, unlock
from cli.wording.answer import Table
from ledger.entry import Entry
from ledger.errors import WrongPassphrase
from ledger.governance.public_records import Card
from node.admin.folder.foreign_cards import look_for_foreign_cards
from node.admin.folder.keys import RootKey, Rotation, check_root_key_file, read_root_key
from node.admin.reach.clone_check import CopyCheck
from node.admin.staff.renewal import stored_ending_warnings
from node.directory.config import Config
from node.directory.rosters import load_rosters
from node.directory.stored_passphrase import read_stored_passphrase
from node.service.file_inventory import ROOT_KEY_FILE, SHEET_FILE
from pledger.base import system
from pledger.base.files import PUBLIC_MODE, create_file, is_file, is_present
from pledger.base.keyfile import read_passphrase
from pledger.errors import Usage
from pledger.i18n import say, translated
from pledger.protocol.entries import format_entry_file
from pledger.protocol.messages import Unreachable

NODE_KEYS = "the node's keys"
"""How commands name the keys of node and registrar when they ask for the passphrase."""


def unlock_root_key(path: Path, root_passphrase_file: Path | None) -> RootKey:
    """Return the root key in a key file; raise `Usage` before asking if the file has no root key."""
    what = say("the root key in {path}", path)
    with system.as_caller():
        check_root_key_file(path)
        check_complete(lack_of_root_passphrase(root_passphrase_file))
        try:
            return unlock(partial(read_root_key, path), root_passphrase_file, what, is_root=True)
        except WrongPassphrase as error:
            error.add_note(_sheet_hint())
            raise


def _sheet_hint() -> str:
    """Say where the root key's passphrase was written when the agency was made."""
    directory = click.get_current_context().params.get("directory")
    return say(
        "Unless you chose this passphrase, it was written into {path} when the agency was made: see the "
        "sheet that you were asked to print. Give only the passphrase, not that whole file.",
        (directory and sheet_of(directory)) or SHEET_FILE,
    )


def lack_of_root_passphrase(root_passphrase_file: Path | None) -> Iterator[Lack]:
    """Yield the root key's passphrase, unless a file or the environment has it."""
    for lack in lack_of_passphrase(root_passphrase_file, say("the root key"), is_root=True):
        yield replace(lack, text=f"{lack.text}. {_sheet_hint()}")


def lack_of_root_key(*, has_file: bool, root_passphrase_file: Path | None) -> Iterator[Lack]:
    """Yield what is missing to unlock the root key: its file and its passphrase."""
    if not has_file:
        yield Lack(["--root-key", "ROOT_KEY"], say("the file with the agency's root key"))
    yield from lack_of_root_passphrase(root_passphrase_file)


def lack_of_node_passphrase(directory: Path | None, passphrase_file: Path | None) -> Iterator[Lack]:
    """Yield the passphrase of the node's keys, unless it is given, or stored for ``directory``."""
    for lack in lack_of_passphrase(passphrase_file, translated(NODE_KEYS), option=NODE_PASSPHRASE_OPTION):
        if not (directory and read_stored_passphrase(directory)):
            yield lack


def unlock_agency_root(
    directory: Path, root_key_file: Path | None, root_passphrase_file: Path | None
) -> RootKey:
    """Return the root key: from ``--root-key``, the agency's directory, or a file that a person names."""
    stored = directory / ROOT_KEY_FILE
    if root_key_file is None and not is_file(stored):
        root_key_file = ask_root_key_file()
    return unlock_root_key(root_key_file or stored, root_passphrase_file)


def ask_root_key_file() -> Path | None:
    """Return the root key's file that a person names; None without a terminal, or without an answer."""
    typed = output.ask_optional(say("Path to the agency's root key file on its USB drive (Enter to skip)"))
    return Path(typed).expanduser() if typed else None


def write_entry_file(target: Path, entry: Entry) -> None:
    """Write an entry that the root key signed to a file, to be carried to the node. It contains no secret."""
    create_file(target, format_entry_file(entry), mode=PUBLIC_MODE)


def node_passphrase(directory: Path, passphrase_file: Path | None, *, is_new: bool = False) -> str:
    """Return the passphrase of a node's keys: from the file, the stored passphrase, or `take_passphrase`.

    The stored passphrase comes before the environment, which may hold the passphrase of a staff key.
    """
    stored = None if passphrase_file else read_stored_passphrase(directory)
    return stored or take_passphrase(passphrase_file, NODE_KEYS, is_new=is_new, option=NODE_PASSPHRASE_OPTION)


def known_node_passphrase(directory: Path, passphrase_file: Path | None) -> str | None:
    """Return the node's passphrase from a file or the environment, without prompting, or else None."""
    stored = None if passphrase_file else read_stored_passphrase(directory)
    return stored or read_passphrase(os.environ, passphrase_file)


def warn_of_ending_rights(directory: Path, today: date) -> None:
    """Remind a registrar of the staff keys whose rights end soon."""
    output.remark(*stored_ending_warnings(directory, today))


def warn_of_foreign_cards(directory: Path) -> None:
    """Warn that the root key may be stolen, which no repair or restore with that key can cure."""
    foreign = is_present(directory / "node.toml") and look_for_foreign_cards(directory, output.remark)
    if foreign and not foreign.fits_a_rollback:
        output.remark(
            say(
                "warning: the log has cards that this folder did not make, so the root key may be "
                "stolen: run pledger node doctor"
            )
        )


def forgotten_keys_lines(config: Config) -> list[str]:
    """Warn a ledger's only agency that its restored log may trust keys that it had shut out."""
    if len(load_rosters(config)[0][-1].agencies) > 1:
        return []
    return [
        say(
            "No other agency has this log, so compare pledger staff list with your notes, and repeat the "
            "grants and revocations that it lacks. If the server's keys were stolen since the backup or "
            "snapshot: pledger repair --reason key_stolen --dir {dir}",
            NodeCommands(config.directory).folder,
        )
    ]


def passphrase_for(rotation: Rotation, directory: Path, passphrase_file: Path | None) -> str | None:
    """Return the passphrase of the node's keys; None, without asking, if there is no new key to store."""
    return None if rotation.is_stored else node_passphrase(directory, passphrase_file)


def check_registrars(drafted: Card, named: Sequence[bytes]) -> None:
    """Ask the user to confirm the registrar keys on a drafted card, except the keys in ``named``.

    Raises `click.Abort` if the answer is no, and `Usage` if there is no terminal. The draft comes from a
    file, to which somebody could have added an accomplice's key. Forged node keys need no such check: they
    would be noticed, because the node must have their secrets.
    """
    unknown = [key.hex() for key in drafted.registrar_keys if key not in named]
    if unknown and not output.is_attended():
        raise Usage(
            "the draft allows these keys to grant rights to staff: {unknown}. If they belong to your "
            "registrars, confirm each with --registrar KEY",
            ", ".join(unknown),
        )
    if unknown:
        table = Table(columns=["registrar keys"], rows=[[key] for key in unknown])
        check_wanted(
            "These keys can grant rights to staff. Are they your registrars' keys?", table, yes=False
        )


def sign_command(draft: Path, signed: Path, directory: Path, registrars: Sequence[bytes] = ()) -> str:
    """Return the command that signs a draft. It names the registrars, and so refuses a changed draft."""
    words = ["pledger", "agency", "sign", str(draft), "-o", str(signed)]
    if not is_file(directory / ROOT_KEY_FILE):
        words += ["--root-key", "ROOT_KEY"]
    for key in registrars:
        words += ["--registrar", key.hex()]
    return system.as_typed(words) + dir_words(directory)


def post_line(entry_file: Path, directory: Path) -> str:
    """Return the line with the command that delivers a signed card or repair."""
    post = system.as_typed(["pledger", "agency", "post", str(entry_file)])
    return f"  next, on the node's machine: {post}{dir_words(directory)}"


def copy_check(*, is_ignored: bool, yes: bool) -> CopyCheck:
    """Return the check for another copy of the node. It reports a silent address even with ``yes``."""

    def confirm(silence: Unreachable) -> None:
        output.remark(
            say(
                "Cannot tell whether another copy of this node is running: {problem}",
                translated(silence.args[0]),
            )
        )
        check_wanted(say("Have you made sure that no other copy is running there?"), yes=yes)

    return CopyCheck(is_ignored=is_ignored, on_silence=confirm)
