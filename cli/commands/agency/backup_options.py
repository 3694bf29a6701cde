"""Declares the options that name a backup, a replica or another source of a node."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import click

from cli.terminal.options import ADDRESS, HEX32
from pledger.base.system import check_disk_answers


class _FolderOnAnotherDisk(click.Path):
    """A folder whose disk is asked first, with a time limit, because click's own checks would hang."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        check_disk_answers(Path(value))
        return super().convert(value, param, ctx)


OTHER_DISK = _FolderOnAnotherDisk(path_type=Path, file_okay=False)


ignore_replicas_option = click.option(
    "--ignore-replicas",
    "ignores_replicas",
    is_flag=True,
    help="Give up what only the partners hold. This is for a break-in, because a thief can change replicas.",
)


def source_options[Decorated: Callable[..., Any]](function: Decorated) -> Decorated:
    """Add the options that name a source, and those with which a lost folder is rebuilt."""
    options = [
        click.option(
            "--from",
            "source",
            type=ADDRESS,
            metavar="INVITATION",
            is_eager=True,
            help="Another agency's node to rebuild from, if the folder is lost: its invitation, or its URL.",
        ),
        click.option("--ledger", "ledger_id", type=HEX32, help="With --from URL: the ledger id."),
        click.option("--url", "own_url", help="With --from: this node's URL, if it has changed."),
        click.option(
            "--listen",
            help="With --from: address and port to listen on. Default: taken from the agency's card.",
        ),
        click.option(
            "--replica",
            "choice",
            type=click.IntRange(min=1),
            metavar="N",
            help="Take the replica with this number in the printed list. Default: the newest.",
        ),
        click.option(
            "--new-keys",
            "has_new_keys",
            is_flag=True,
            help="The last resort, without a replica or a backup: give up the node's keys, and all that "
            "staff cannot send again.",
        ),
    ]
    for option in reversed(options):
        function = option(function)
    return function


def keys_option[Decorated: Callable[..., Any]](
    *, is_required: bool = True
) -> Callable[[Decorated], Decorated]:
    """Return the option ``--keys``."""
    help_text = "The copy of the node's keys folder; keep it apart from the backups."
    return click.option("--keys", required=is_required, type=OTHER_DISK, help=help_text)
