"""``pledger store copy``: moves a node's databases to a PostgreSQL server, or back into files."""

from __future__ import annotations

from pathlib import Path

import click

from cli.terminal import output
from cli.terminal.options import ADDRESS, command, directory_option, group
from node.config import load_config
from node.ops.store_copy import copy_stores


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


COMMANDS = [group("store", "Move a node's databases to PostgreSQL, and back.", copy)]
