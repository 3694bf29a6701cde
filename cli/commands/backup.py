"""Backs up a node, restores a node, and moves a node's databases.

``pledger backup`` copies a running node, and copies the node's keys to a separate place.

``pledger restore`` restores a node from a backup, or with the root key alone. With the root key the command
also copies the node's log back from the other agencies, and signs the opening of a new era in which the log
continues. After that the user only has to start the node.

``pledger store copy`` moves a node's databases to a PostgreSQL server, or back into files.
"""

from __future__ import annotations

import datetime
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import click

from cli.commands.agency import ROTATED
from cli.commands.agency_new import NODE_KEYS, listen_address, make_keys, read_root_key, same_passphrase_error
from cli.commands.era import EraDecision, check_can_open, check_root_key, confirm_and_sign
from cli.terminal import output
from cli.terminal.options import (
    ADDRESS,
    EXISTING_FILE,
    FOLDER,
    HEX32,
    Decorated,
    command,
    directory_option,
    group,
    now,
    passphrase_option,
    root_passphrase_option,
    yes_option,
)
from cli.terminal.prompts import check_wanted, take_passphrase
from ledger.crypto import SigningKey, verify_many
from ledger.errors import Malformed, StoreError, VerificationError
from ledger.governance.quorum import parse_card_entries
from ledger.log.layout import RosterPath
from ledger.log.layout import read_file as read_tree_file
from ledger.log.leaf import parse_leaf
from ledger.origin import Origin
from ledger.verify.rosters import read_checked_rosters
from node.admin.backup import SUFFIX, back_up, check_backup, restore, warnings
from node.admin.recovery import fetch_back, put_aside
from node.admin.store_copy import copy_stores
from node.api.listen_address import bind
from node.directory.config import FILE_NAME, format_config, load_config
from node.directory.opening_file import save_era_opening, save_opening
from node.directory.rosters import ROSTER_DIRECTORY, save_roster
from node.replicas.replica import fetch_opening
from pledger.base import system
from pledger.base.files import create_file, disk_errors, make_folder
from pledger.base.keyfile import is_passphrase_of
from pledger.client.http_client import HttpClient
from pledger.dossier.sources import HttpSource
from pledger.errors import Usage
from pledger.protocol.procedures import fetch_cards


def _keys_option(*, is_required: bool = True) -> Callable[[Decorated], Decorated]:
    """Return the decorator that adds ``--keys`` to a command."""
    help_text = "The copy of the node's keys folder; keep it apart from the backups."
    return click.option("--keys", required=is_required, type=FOLDER, help=help_text)


@command("backup", "pledger backup --dir district-7 --to /backup --keys /media/apart/district-7")
@directory_option
@click.option("--to", "folder", required=True, type=FOLDER, help="The folder for backups, one file each.")
@_keys_option()
@passphrase_option
def backup_node(directory: Path, folder: Path, keys: Path, passphrase_file: Path | None) -> None:
    """Back up a node, even while it runs, and update the copy of its keys.

    The file is encrypted, and opens only with the keys. 30 days after an erasure, older backups no longer
    open.
    """
    config, time = load_config(directory), now()
    if not folder.is_dir():
        raise Usage("{folder} is not a folder: is the disk for backups mounted?", folder)
    passphrase = take_passphrase(passphrase_file, f"the node of {config.agency}")
    target = folder / f"{config.agency}-{time:%Y-%m-%d-%H%M%S}{SUFFIX}"
    back_up(config, passphrase, target, keys, int(time.timestamp()))
    size, remarks = target.stat().st_size, warnings(config, (folder, keys))
    output.show(
        {"backup": str(target), "bytes": size, "keys": str(keys), "warnings": remarks},
        f"wrote {target}: {size / 1e6:.1f} MB",
        *(f"  warning: {remark}" for remark in remarks),
        f"  check that it can be restored: pledger restore {target} --keys {keys} --check",
    )


BEHIND_A_WEB_SERVER = "127.0.0.1:8700"
"""Address on which a node listens if its public address leads to a web server."""


@command(
    "restore",
    "pledger restore district-7-2026-12-20-030000.backup --keys /media/apart/district-7 --check",
    "pledger restore district-7-2026-12-20-030000.backup --keys /media/apart/district-7 --dir district-7 "
    "--root-key /media/stick/root.key",
    "pledger restore --dir district-7 --root-key /media/stick/root.key",
)
@click.argument("file", type=EXISTING_FILE, required=False, metavar="[FILE]")
@_keys_option(is_required=False)
@click.option("--dir", "directory", type=FOLDER, help="The folder of the agency.")
@click.option(
    "--check",
    "is_check",
    is_flag=True,
    help="Restore into a temporary folder, verify everything, keep nothing.",
)
@click.option("--root-key", type=EXISTING_FILE, help="Open the new era too: the agency's root key file.")
@click.option("--from", "url", metavar="URL", help="If nothing is left: the node of another agency.")
@click.option("--ledger", "ledger_id", type=HEX32, help="With --from: the ledger id.")
@click.option("--listen", help="With --from: address and port to bind, if not those of the agency's card.")
@passphrase_option
@root_passphrase_option
@yes_option
def restore_node(
    file: Path | None,
    keys: Path | None,
    directory: Path | None,
    is_check: bool,
    root_key: Path | None,
    url: str | None,
    ledger_id: bytes | None,
    listen: str | None,
    passphrase_file: Path | None,
    root_passphrase_file: Path | None,
    yes: bool,
) -> None:
    """Restore a node from a backup, or without a backup from its root key.

    Without FILE the node gets new keys and a new passphrase, its log comes back from the other agencies, and
    staff send the contents again. With --check the command only tests whether a backup would work.
    """
    if (directory is None) != is_check:
        raise Usage("give either --check, or the folder with --dir")
    if (file is None) != (keys is None):
        raise Usage("a backup opens only with the copy of its keys: give FILE and --keys, or neither")
    if directory is None:
        if file is None or keys is None:
            raise Usage("--check is for a backup: give FILE and --keys")
        _check_backup(file, keys, take_passphrase(passphrase_file, NODE_KEYS))
        return
    _check_stopped(directory)
    root = None if root_key is None else read_root_key(root_key, root_passphrase_file)
    if file is not None and keys is not None:
        made, said = _unpack(file, keys, directory, root, passphrase_file, yes=yes)
        is_whole = False
        if root is None:
            output.show(
                {"directory": str(directory), "made": made},
                *said,
                f"  what comes next: pledger node doctor --dir {directory}",
            )
            return
        wish = EraDecision(reason_code="restored", rotate=(), revoke=())
    elif root is None or root_key is None:
        raise Usage("give a backup, or the root key with --root-key")
    else:
        is_lost = not (directory / FILE_NAME).exists()
        if is_lost:
            if url is None or ledger_id is None:
                raise Usage("{directory} has no {file}: add --from and --ledger", directory, FILE_NAME)
            _make_directory(url, ledger_id, root.public_key, directory, listen)
        check_root_key(load_config(directory), root)
        is_whole, said = _renew_keys(directory, root_key, passphrase_file, yes=yes)
        if is_lost:
            said.append(f"  {FILE_NAME} is new: write your own settings into it again, such as proxies")
        wish = EraDecision(reason_code="key_lost", rotate=ROTATED, revoke=())
    origin = _open_era(directory, wish, root, passphrase_file, is_whole=is_whole)
    output.show(
        {"directory": str(directory), "origin": str(origin)},
        *said,
        f"  it goes on as {origin}: pledger node run --dir {directory}",
    )


def _check_stopped(directory: Path) -> None:
    """Raise `Usage` if the port of the node in a directory is in use: the node probably runs."""
    try:
        config = load_config(directory)
    except Malformed:
        return  # the directory is lost too
    try:
        bind(config.host, config.port).close()
    except StoreError as error:
        raise Usage(
            "stop the node first (systemctl stop pledger@{agency}): {problem}", config.agency, error
        ) from None


def _lost_suffix() -> str:
    """Return the suffix ``.lost-`` with the current date and time, for renaming the files that a restore
    replaces."""
    return f".lost-{now():%Y-%m-%d-%H%M%S}"


def _unpack(
    file: Path,
    keys: Path,
    directory: Path,
    root: SigningKey | None,
    passphrase_file: Path | None,
    *,
    yes: bool,
) -> tuple[int, list[str]]:
    """Unpack a backup into a directory; return its time (seconds since 1970) and the lines to show.

    If an agency is in the directory, the directory is renamed first. It gets its name back after an error,
    for example if the directory, the backup and ``root`` do not belong to the same agency.
    """
    passphrase, directory = take_passphrase(passphrase_file, NODE_KEYS), directory.resolve()
    resident = None
    with suppress(Malformed):  # the directory is lost or broken
        resident = load_config(directory).agency

    def check_agency() -> None:
        """Raise `Usage` if the unpacked backup is of another agency than the directory or the root key."""
        config = load_config(directory)
        if resident not in (None, config.agency):
            raise Usage(
                "{directory} is the folder of {resident}, and the backup is of {agency}: give the right "
                "folder with --dir",
                directory,
                resident,
                config.agency,
            )
        if root is not None:
            check_root_key(config, root)

    if not (directory / FILE_NAME).exists():
        made, renamed = restore(file, keys, passphrase, directory, check=check_agency), []
    else:
        old = directory.with_name(directory.name + _lost_suffix())
        check_wanted(f"Rename {directory} to {old.name}, and restore the backup in its place?", yes=yes)
        with disk_errors(directory):
            system.move(directory, old)
        try:
            made = restore(file, keys, passphrase, directory, check=check_agency)
        except BaseException:
            system.move(old, directory)
            raise
        renamed = [f"  the old folder is now {old}"]
    return made, [f"restored {directory} as it was on {_time_text(made)} UTC", *renamed]


def _open_era(
    directory: Path, wish: EraDecision, root: SigningKey, passphrase_file: Path | None, *, is_whole: bool
) -> Origin:
    """Sign the first entry of the log's repaired continuation (era), and store it for the node's next start.

    Returns the name of the new era. Before that the log is copied back from the other agencies, unless the
    node has the whole log (``is_whole``).
    """
    config = load_config(directory)
    if not is_whole:
        fetch_back(config, take_passphrase(passphrase_file, NODE_KEYS))
    entry, _ = confirm_and_sign(config, wish, root, passphrase_file, yes=True)
    origin = check_can_open(config, entry)
    save_era_opening(config.directory, entry)
    return origin


def _renew_keys(
    directory: Path, root_key: Path, passphrase_file: Path | None, *, yes: bool
) -> tuple[bool, list[str]]:
    """Make new keys for a node, and rename the old keys and databases.

    Returns whether the node still has its whole log, and the messages for the administrator.
    """
    config, suffix = load_config(directory), _lost_suffix()
    question = f"Make new keys for {config.agency}? The old files in {directory} are renamed to ...{suffix}."
    check_wanted(question, yes=yes)
    passphrase = take_passphrase(passphrase_file, NODE_KEYS, is_new=True)
    if is_passphrase_of(root_key, passphrase):
        raise same_passphrase_error()
    is_whole = put_aside(config, suffix, int(now().timestamp() * 1000))
    make_keys(directory, config.agency, passphrase)
    return is_whole, [
        f"{config.agency} has new keys; the old files in {directory} now end in {suffix}",
        f"  write the new passphrase into /etc/pledger/{config.agency}.passphrase",
        "  the next backup replaces the copy of the old keys; older backups open only with that copy",
        "  once the node runs, grant each member of staff the rights again (pledger staff grant); then they "
        "open pledger office, which sends the contents again",
    ]


def _make_directory(url: str, ledger_id: bytes, root: bytes, directory: Path, listen: str | None) -> None:
    """Rebuild a lost agency directory from the rosters, keys and first entry at another agency's node."""
    with HttpClient(url) as client:
        source = HttpSource(client)
        rosters = read_checked_rosters(source, ledger_id)
        agency = next((name for name, key in rosters[-1].agencies.items() if key == root), None)
        if agency is None:
            raise Usage("no agency of the ledger has this root key")
        pairs = [
            (roster.raw, read_tree_file(source, RosterPath(roster.version, is_note=True)) or b"")
            for roster in rosters
        ]
        cards = parse_card_entries(client.run(fetch_cards())[0], rosters[-1], ledger_id)
        raw = client.run(fetch_opening(Origin(rosters[0].ledger, agency)))
    if agency not in cards or raw is None:
        raise Usage("{url} has no log of {agency}: name the node of another agency", url, agency)
    opening = parse_leaf(raw).entry
    if opening.header.ledger_id != ledger_id or not all(verify_many([opening.signed_message])):
        raise VerificationError(
            "{url} shows a false opening of {agency}: name the node of another agency", url, agency
        )
    [own_url, *_] = cards[agency].card.urls
    peers = {name: list(placed.card.urls) for name, placed in cards.items() if name != agency}
    default = BEHIND_A_WEB_SERVER if own_url.startswith("https") else listen_address(own_url)
    text = format_config(
        ledger=rosters[0].ledger, agency=agency, url=own_url, listen=listen or default, peers=peers
    )
    make_folder(directory / "keys", mode=0o700)
    make_folder(directory / ROSTER_DIRECTORY)
    for number, pair in enumerate(pairs, 1):
        save_roster(directory, number, pair)
    save_opening(directory, opening)
    create_file(directory / FILE_NAME, text.encode())


def _check_backup(file: Path, keys: Path, passphrase: str) -> None:
    """Verify a backup, and show whether it can be restored."""
    with output.progress() as step:
        found = check_backup(file, keys, passphrase, step)
    held, missing = found.records["held"], found.records["missing"]
    is_false = found.report.verdict == "failed"
    verdict = "contains false data: keep it, and restore another backup" if is_false else "can be restored"
    problems = [f"{problem.log or '-'}: {problem.violation}" for problem in found.report.problems]
    output.show(
        {
            "made": found.made,
            "origin": str(found.origin),
            "size": found.size,
            "records": dict(found.records),
            "report": found.report.value(),
        },
        f"{file} of {_time_text(found.made)} UTC {verdict}: {found.origin} has {found.size} entries",
        f"  {held} records open, {found.records['erased']} are erased, {missing} are missing",
        f"  all logs in it: {found.report.verdict}",
        *(f"  {problem}" for problem in problems),
    )
    if is_false:
        output.finish(output.FAILED)
    elif missing:
        output.finish(output.INCOMPLETE)


def _time_text(seconds: int) -> str:
    """Return a time (seconds since 1970) as text in UTC."""
    return datetime.datetime.fromtimestamp(seconds, datetime.UTC).strftime("%Y-%m-%d %H:%M")


@command(
    "copy",
    "pledger store copy --log-store postgresql://node@db/log --key-store postgresql://node@vault/keys "
    "--dir district-7",
    "pledger store copy --dir district-7",
)
@directory_option
@click.option("--log-store", type=ADDRESS, default="", help="An empty database for logs and records.")
@click.option(
    "--key-store",
    type=ADDRESS,
    default="",
    help="A second empty database for the keys, best on another server.",
)
def copy(directory: Path, log_store: str, key_store: str) -> None:
    """Move a stopped node to a PostgreSQL server, or without addresses back into files.

    The copy is read back and compared before the node uses it.
    """
    config = load_config(directory)
    old_databases = f"{config.log_database} and {config.keys_database}"
    with output.progress() as step:
        rows = copy_stores(config, log_store, key_store, step)
    output.show(
        {"rows": rows, "left": [str(config.log_database), str(config.keys_database)]},
        f"copied {rows} rows and compared them; start the node again: pledger node run --dir {directory}",
        f"  once it runs, destroy what is left in {old_databases}: erasures do not reach those copies",
    )


COMMANDS = [
    backup_node,
    restore_node,
    group("store", "Move a node's databases to PostgreSQL, and back.", copy),
]
