"""Lets a second terminal play with the running demonstration, and has ``pledger demo fork``.

That command only leaves a request in the demo's folder. The demonstration forks one of the nodes that it has
started itself, so no other ledger can be forked by mistake.
"""

import contextlib
import json
import os
import shlex
import sysconfig
import time
from collections.abc import Iterator
from dataclasses import asdict
from pathlib import Path

from cli.commands.start.demo_fork import fork_by_clone, resend_as_colleagues
from cli.commands.start.demo_run import POLL_S, DemoRun
from cli.samples.countries import AGENCIES
from cli.terminal import output
from cli.terminal.options import DEMO_VARIABLE, command, default_directory
from ledger.errors import LedgerError
from node.directory.running import noted_as_running, running_process
from pledger.base.files import create_file, is_file, remove_files, replace_file
from pledger.base.system import BACKUP_VARIABLE, PASSPHRASE_FILE_VARIABLE, ROOT_PASSPHRASE_VARIABLE
from pledger.errors import Usage

BACKUPS = "backups"
"""The backup folder of all clerks, inside the demo's folder. So nobody is asked for one."""
LOOK_S = 0.5
"""Seconds between two looks for a request or a repair."""


def variables_of(folder: Path, agency: str) -> dict[str, str]:
    """Return the environment in which commands act for an agency of the demo, and for its first clerk."""
    return {
        DEMO_VARIABLE: str(folder),
        "PLEDGER_DIR": str(folder / agency),
        "PLEDGER_HOME": str(folder / f"{agency}-clerk"),
        BACKUP_VARIABLE: str(folder / BACKUPS),
        PASSPHRASE_FILE_VARIABLE: str(folder / "passphrase"),
        f"{ROOT_PASSPHRASE_VARIABLE}_FILE": str(folder / "root-passphrase"),
    }


@contextlib.contextmanager
def open_for_play(run: DemoRun) -> Iterator[str]:
    """Write a shell script for each agency, and yield the line that runs the district's."""
    for agency in AGENCIES:
        create_file(run.directory / f"{agency}.sh", _script(run, agency).encode())
    with noted_as_running(run.directory, "demo"):
        yield f". {shlex.quote(str(run.directory / 'district.sh'))}"


def _script(run: DemoRun, agency: str) -> str:
    """Return the commands that set up a POSIX shell for an agency."""
    variables = variables_of(run.directory, agency) | {name.upper(): run.urls[name] for name in AGENCIES}
    variables["INVITATION"] = run.pledger(f"invite --dir {agency}")["invitation"]
    others = " or ".join(f'". ./{name}.sh"' for name in AGENCIES if name != agency)
    lines = [
        *(f"export {name}={shlex.quote(value)}" for name, value in variables.items()),
        f'export PATH={shlex.quote(sysconfig.get_path("scripts"))}:"$PATH"',
        f'cd "${DEMO_VARIABLE}"',
        ': "${prompt_before_demo=$PS1}"',
        f'PS1="(demo {agency}) $prompt_before_demo"',
        f"echo 'You are the operator of {agency} and one of its clerks. To switch, type {others}.'",
        'echo "This shell has moved to the folder of the demo: $PWD"',
        "echo 'The nodes are at $DISTRICT, $SPORT and $CENTRE.'",
    ]
    return "".join(f"{line}\n" for line in lines)


def play(run: DemoRun) -> None:
    """Fork a log on request, and play the other clerks after each repair, until the process is stopped."""
    origins = {agency: run.status(agency).origin for agency in AGENCIES}
    while True:
        time.sleep(LOOK_S)
        run.check_processes()
        for agency in AGENCIES:
            try:
                if origins[agency] != (origin := run.status(agency).origin):
                    origins[agency] = origin
                    resend_as_colleagues(run, agency)
                    run.tell(f"repaired as {origin}; your colleagues have resent their records")
            except LedgerError as error:  # the visitor may have revoked a colleague's key
                run.tell(output.text_of(error))
            _answer_request(run, agency)


def _mailbox(folder: Path, agency: str) -> tuple[Path, Path]:
    """Return the files for the request to fork an agency's log, and for the answer."""
    return folder / f"{agency}.request", folder / f"{agency}.answer"


def _answer_request(run: DemoRun, agency: str) -> None:
    request, answer = _mailbox(run.directory, agency)
    if not is_file(request):
        return
    try:
        value = asdict(fork_by_clone(run, agency))
    except LedgerError as error:
        value = {"error": output.text_of(error)}
    replace_file(answer, json.dumps(value).encode())
    remove_files(request)


@command("fork", "pledger demo fork")
def fork() -> None:
    """Fork a log of the running demonstration: clone your agency's node, and let both copies record."""
    directory = default_directory()
    agency = directory.name
    request, answer = _mailbox(directory.parent, agency)
    _check_running(directory)
    replace_file(request, b"")
    while is_file(request):
        time.sleep(POLL_S)
        _check_running(directory)
    value = json.loads(answer.read_bytes())
    if "error" in value:
        raise Usage("the demo cannot fork this log: {problem}", value["error"])
    output.show(
        value,
        f"The node of {agency} was cloned. A colleague enrolled a pupil at the clone.",
        f"Your workspace recorded an award at the node, while it was cut off: {value['award']}",
        "Gossip has brought the proof to all three nodes. The clone is stopped.",
        "Next: pledger verify, then pledger repair",
    )


def _check_running(directory: Path) -> None:
    """Raise `Usage` unless ``directory`` belongs to an agency of this terminal's running demonstration."""
    is_of_demo = str(directory.parent) == os.environ.get(DEMO_VARIABLE) and directory.name in AGENCIES
    if not is_of_demo or running_process(directory.parent) is None:
        raise Usage(
            "this terminal has no running demo: start pledger demo --keep-running in another terminal, and "
            "paste the line that it prints into this one"
        )
