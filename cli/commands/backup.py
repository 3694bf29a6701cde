"""``pledger backup`` copies a running node, and copies the node's keys to a separate place."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import click

from cli.errors import Usage
from cli.terminal import output
from cli.terminal.options import FOLDER, Decorated, command, directory_option, now, passphrase_option
from cli.terminal.prompts import take_passphrase
from node.config import load_config
from node.ops.backup import SUFFIX, back_up, warnings


def keys_option(*, is_required: bool = True) -> Callable[[Decorated], Decorated]:
    """Return the decorator that adds ``--keys`` to a command."""
    help_text = "The copy of the node's keys folder; keep it apart from the backups."
    return click.option("--keys", required=is_required, type=FOLDER, help=help_text)


@command("backup", "pledger backup --dir district-7 --to /backup --keys /media/apart/district-7")
@directory_option
@click.option("--to", "folder", required=True, type=FOLDER, help="The folder for backups, one file each.")
@keys_option()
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


COMMANDS = [backup_node]
