"""Forks a log of the demonstration as it happens in real life: a node is cloned, and both copies record."""

import contextlib
import csv
import secrets
import shlex
import shutil
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from cli.commands.start.demo_run import CLONE, DemoRun, wait_until_certified
from cli.samples.countries import AGENCIES
from cli.terminal.options import now
from ledger.errors import LedgerError
from node.directory.config import FILE_NAME, load_config, with_address
from node.directory.stored_passphrase import stored_passphrase_path
from node.service.agency_files import AgencyFiles
from pledger.base.files import is_present, replace_file
from pledger.errors import Usage


@dataclass(frozen=True, slots=True, kw_only=True)
class CausedFork:
    """The log that has forked."""

    origin: str
    records: int
    """The number of records in the two new entries."""
    award: str
    """The id of the award that the first clerk recorded at the node. A repair will move it."""


def fork_by_clone(run: DemoRun, agency: str) -> CausedFork:
    """Let an agency's node and a clone of it each accept an entry; return when all nodes have the proof.

    Raises `Usage` while another fork is not repaired, because nothing is certified then.
    """
    for name in AGENCIES:
        if not run.status(name).is_sequencing:
            raise Usage("the node of {agency} does not record: type pledger node doctor --dir {agency}", name)
    origin = run.status(agency).origin
    suffix = secrets.token_hex(2)  # a visitor may fork the same log again
    wait_until_certified(run, {})
    others = [name for name in AGENCIES if name != agency]
    # The copies take turns, so that neither hears of the other before it has recorded.
    with _stopped(run, *AGENCIES):
        _copy_folder(run, agency)
        with _running(run, agency, "--alone"):
            run.wait(lambda: run.status(agency).is_sequencing)
            at_node = _record_award(run, agency, f"{run.country.contest} {suffix}")
        run.launch(*others)
        with _running(run, CLONE):  # at the node's address
            run.wait(lambda: run.status(agency).is_sequencing and _reaches_partners(run, agency))
            at_clone = _enrol(run, f"new-{suffix}", f"{agency}-clerk-2")
            wait_until_certified(run, {agency: at_clone["entries"][0]["index"] + 1})
        run.launch(agency)
    run.tell(f"{agency}: its node recorded an award while it was cut off, and its clone a new pupil")
    _move_clone(run, agency)
    with _running(run, CLONE):
        run.wait(lambda: all(_has_proof(run, name, origin) for name in (*AGENCIES, CLONE)))
    run.tell(f"gossip brought both histories of {origin} to every node: the fork is proven")
    records = at_clone["recorded"] + at_node["recorded"]
    [award] = at_node["entries"][0]["records"]
    return CausedFork(origin=origin, records=records, award=award[:16])


def wait_for_all_clear(run: DemoRun, agency: str, origin: str) -> int:
    """Wait until a repaired log has the all-clear, before which no moved record passes; return its size."""
    run.wait(lambda: run.status(agency).origin == origin)
    run.wait(lambda: run.status(agency).all_clear is None)
    with AgencyFiles(load_config(run.directory / agency)) as files:  # a status shows only what is published
        return files.state.size


def resend_as_colleagues(run: DemoRun, agency: str) -> None:
    """Do what a repair asks of each clerk, for all of an agency's clerks but the first."""
    for home in sorted(run.directory.glob(f"{agency}-*clerk*")):
        if home.name != f"{agency}-clerk":
            run.pledger(f"outbox send --home {home.name}")


@contextlib.contextmanager
def _stopped(run: DemoRun, *agencies: str) -> Iterator[None]:
    """Stop some nodes for a block, which starts them again. After a `LedgerError`, start the others."""
    run.stop(*agencies)
    try:
        yield
    except LedgerError:
        run.launch(*(name for name in agencies if name not in run.processes))
        raise


def _copy_folder(run: DemoRun, agency: str) -> None:
    """Make the folder `CLONE` a copy of an agency's folder."""
    original = run.directory / agency
    clone = run.directory / CLONE
    if is_present(clone):
        shutil.rmtree(clone)
    shutil.copytree(original, clone)
    shutil.copy(stored_passphrase_path(original), stored_passphrase_path(clone))


def _move_clone(run: DemoRun, agency: str) -> None:
    """Give the clone another port to listen on, so that it can run beside the agency's node."""
    path = run.directory / CLONE / FILE_NAME
    listen = run.urls[CLONE].removeprefix("http://")
    replace_file(path, with_address(path.read_text("utf-8"), run.urls[agency], listen).encode())


@contextlib.contextmanager
def _running(run: DemoRun, folder: str, *options: str) -> Iterator[None]:
    run.start(folder, "node", "run", "--dir", str(run.directory / folder), *options)
    try:
        yield
    finally:
        run.stop(folder)


def _record_award(run: DemoRun, agency: str, title: str) -> dict[str, Any]:
    """Let an agency's first clerk record an award of the last pupil in the class list; return the answer."""
    class_list = run.country.folder / f"{run.country.schools[agency].samples[0]}.csv"
    *_, pupil = csv.DictReader(class_list.read_text("utf-8").replace(";", ",").splitlines())
    fields = f"title={shlex.quote(title)} level=school result={run.country.prize} date={now().date()}"
    return run.pledger(f"append contest_award {fields} --pupil {pupil['local_id']} --home {agency}-clerk")


def _enrol(run: DemoRun, local_id: str, home: str) -> dict[str, Any]:
    """Enrol a new pupil, and return the command's answer."""
    today = now().date()
    pupil = f"{local_id} {shlex.quote(run.country.newcomer)} --confirm pupil.namesake"
    terms = f"--class 8 --since {today} --how new --notice notice.txt --shown-on {today}"
    return run.pledger(f"enrol {pupil} {terms} --home {home}")


def _reaches_partners(run: DemoRun, agency: str) -> bool:
    """Return whether both partners take a node's changes. If one lacks them, the repair pauses families."""
    replication = run.status(agency).replication
    partners = replication.partners if replication else []
    return bool(partners) and all(one.has_replica and not one.problem for one in partners)


def _has_proof(run: DemoRun, agency: str, origin: str) -> bool:
    """Return whether an agency's node has proven the fork of a log, and has stored the second branch."""
    forks = [log.fork for log in run.status(agency).logs if log.origin == origin]
    return any(fork and fork.is_proven and fork.branches for fork in forks)
