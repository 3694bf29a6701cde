"""Deletes an agency's folder in the demonstration, and restores its node from the partners' replicas."""

from __future__ import annotations

import contextlib
import io
import shutil

from cli.commands.start.demo_run import DemoRun, wait_until_certified
from cli.terminal.prompts import open_session
from node.service.file_inventory import ROOT_KEY_FILE
from pledger.base.system import as_typed
from pledger.workspace.recording.portfolio import fetch_portfolio

PUPIL = "sp-01"
"""A pupil with an award in the sample lists of the lost agency, in both countries."""


def lose_and_restore(run: DemoRun, agency: str, partner: str) -> int:
    """Restore an agency with its root key and an invitation from ``partner``; then read a pupil's records.

    Return how many records the restored node has shown. No staff computer has sent anything to it by then.
    """
    sizes = wait_until_certified(run, {})
    run.wait(lambda: _is_replicated(run, agency))
    run.stop(agency)
    folder = run.directory / agency
    safe = run.directory / f"{agency}-root.key"
    shutil.move(folder / ROOT_KEY_FILE, safe)
    shutil.rmtree(folder)
    run.tell(f"{agency}: its folder was deleted, and there is no backup")
    invitation = as_typed([run.pledger(f"invite --dir {partner}")["invitation"]])
    restored = run.pledger(f"node restore --from {invitation} --root-key {safe.name} --yes --dir {agency}")
    shutil.move(safe, folder / ROOT_KEY_FILE)  # a visitor's repair looks for it there
    run.start_nodes(agency)
    run.tell(f"restored as {restored['origin']} from the encrypted replicas at the other two agencies")
    count = _read_records(run, agency)
    run.tell(f"the restored node shows {count} records of a pupil, which no staff computer has sent again")
    # the other agencies adopt the new card, each by an entry in its own log
    wait_until_certified(run, {name: size + 1 for name, size in sizes.items() if name != agency})
    return count


def _read_records(run: DemoRun, agency: str) -> int:
    """Ask the node for a pupil's records, and count them. A command would first resend what was lost."""
    with (
        contextlib.redirect_stderr(io.StringIO()),
        open_session(run.directory / f"{agency}-clerk", None) as clerk,
    ):
        return len(fetch_portfolio(clerk, clerk.known_pupil(PUPIL)))


def _is_replicated(run: DemoRun, agency: str) -> bool:
    replication = run.status(agency).replication
    partners = replication.partners if replication else []
    return bool(partners) and all(partner.has_replica and not partner.behind_s for partner in partners)
