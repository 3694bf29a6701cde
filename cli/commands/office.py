"""``pledger office``: opens the school office in the browser. Its pages are served only to this computer."""

from __future__ import annotations

from pathlib import Path

import click

from cli.office.run import run_office
from cli.terminal import output
from cli.terminal.browser import show_in_browser
from cli.terminal.options import command, home_option, now
from pledger.i18n import say


@command("office", "pledger office", "pledger office --no-browser")
@click.option("--no-browser", is_flag=True, help="Only print the address; it opens the pages once.")
@home_option
def office_command(no_browser: bool, home: Path) -> None:
    """Do the work of a school office in the browser: lists, pupils, slips, and checking files.

    The pages come from this computer, and only this computer can open them. If the office runs already, the
    command opens it again.
    """

    def show(address: str) -> None:
        """Open the address in the browser, or print it if no browser is wanted or found."""
        if no_browser or not show_in_browser(address):
            output.remark(say("Open this address in the browser; it works once: {address}", address))

    run_office(home, now, show)


COMMANDS = [office_command]
