"""Lists and explains the forks that a node knows, and exports and checks their evidence.

A fork accuses a key, not a person: a cloned machine and a thief look the same. Evidence has less than 4 KiB
and no personal data, and only the public keys of the ledger are needed to check it. So it can be sent by
letter.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from cli.terminal import output
from cli.terminal.options import ADDRESS, EXISTING_FILE, FILE, HEX32, command, directory_option, group
from ledger.errors import MissingData
from ledger.forks.evidence import Fork, SuspectKeys, accused_key, check_evidence, parse_evidence
from ledger.log.layout import EVIDENCE_BYTES_MAX
from ledger.origin import Origin, check_name, is_era
from ledger.verify.ledger import open_agencies
from ledger.verify.rosters import read_checked_rosters
from pledger.answer import Part, Table
from pledger.base.files import PUBLIC_MODE, read_file, replace_file
from pledger.base.workers import verify_many
from pledger.dossier.addresses import open_source
from pledger.errors import Usage

if TYPE_CHECKING:  # an auditor's ``forks check`` loads no server code
    from node.admin.forks import ForkReport

_PROVES = {
    "size": "two checkpoints of {index} entries with different roots, both signed by the log key of {origin}",
    "leaf": "two checkpoints signed by the log key of {origin}, with different entries at index {index}",
    "opening": "two openings of {origin} with different log keys, both signed by the agency's root key",
}
"""Kind of evidence to a sentence that explains it."""


url_option = click.option("--url", help="Ask the node at this URL instead of reading files.")


@command("list", "pledger forks list --dir district-7", "pledger forks list --url http://127.0.0.1:8700")
@url_option
@directory_option
def list_command(url: str | None, directory: Path) -> None:
    """List the logs that have forked, as far as this node knows. Exit code 3: there are some."""
    forks = _known_forks(url, directory)
    rows = [
        (
            fork.origin,
            accused_key(fork.evidence) or "unexplained",
            len(fork.evidence),
            fork.unexplained,
            len(fork.branches),
            "" if fork.contested_from is None else fork.contested_from,
        )
        for fork in forks
    ]
    columns = ["log", "accused", "evidence", "unexplained", "branches", "contested from"]
    output.show(
        {"forks": [fork.value for fork in forks]},
        *([Table(columns=columns, rows=rows)] if rows else ["no fork is known here"]),
        *(f"  next: pledger forks show {fork.origin.agency}:{fork.origin.era}" for fork in forks),
    )
    if forks:
        output.finish(output.INCOMPLETE)


@command("show", "pledger forks show sport:1 --dir district-7")
@click.argument("log", metavar="AGENCY[:ERA]")
@url_option
@directory_option
def show(log: str, url: str | None, directory: Path) -> None:
    """Describe one fork: which key, where the branches part, which entries are contested, what to do."""
    fork = _find_fork(log, _known_forks(url, directory))
    output.show(fork.value, *_describe_fork(fork))


@command("export", "pledger forks export sport:1 --dir district-7 -o sport.fork")
@click.argument("log", metavar="AGENCY[:ERA]")
@click.option("-o", "target", required=True, type=FILE, help="The evidence: one file under 4 KiB.")
@url_option
@directory_option
def export(log: str, target: Path, url: str | None, directory: Path) -> None:
    """Write the evidence of one fork into a file that anybody can check without a network."""
    fork = _find_fork(log, _known_forks(url, directory))
    if not fork.evidence:
        raise MissingData(
            "{origin}: a checkpoint without its leaves proves nothing: there is no evidence yet", fork.origin
        )
    raw = fork.evidence[0]
    replace_file(target, raw, mode=PUBLIC_MODE)
    output.show(
        {"evidence": str(target), "bytes": len(raw), **_fork_value(parse_evidence(raw))},
        f"wrote {target} ({len(raw)} bytes): {_explanation(parse_evidence(raw))}",
        f"  check it anywhere: pledger forks check {target} --keys dossier.zip --ledger (the ledger id)",
    )


@command(
    "check",
    "pledger forks check sport.fork --keys dossier.zip --ledger 3f9c...",
    "pledger forks check sport.fork --keys district-7 --ledger 3f9c...",
)
@click.argument("file", type=EXISTING_FILE)
@click.option("--ledger", "ledger_id", type=HEX32, required=True, help="The ledger id (64 hex digits).")
@click.option(
    "--keys",
    type=ADDRESS,
    required=True,
    help="The source of the agencies' keys: a dossier, directory or URL.",
)
def check(file: Path, ledger_id: bytes, keys: str) -> None:
    """Check the evidence of a fork against a ledger id. With a dossier or directory it works offline."""
    raw = read_file(file, bytes_max=EVIDENCE_BYTES_MAX)
    fork = check_evidence(raw, suspects_of(keys, ledger_id, parse_evidence(raw).origin))
    output.show(
        {"verdict": "proven", "bytes": len(raw), **_fork_value(fork)},
        f"PROVEN: {_explanation(fork)}",
        "It accuses a key, not a person: a cloned or restored machine and a thief look the same.",
    )


COMMANDS = [
    group("forks", "Forks of any log: list, show, export and check.", list_command, show, export, check)
]


def suspects_of(keys: str, ledger_id: bytes, origin: Origin) -> SuspectKeys:
    """Return the log keys and root keys that evidence of a fork of ``origin`` can accuse.

    ``keys`` is a node's directory or any source of logs. Raises `VerificationError` for another ledger.
    """
    if (Path(keys) / "node.toml").is_file():
        from node.admin.forks import stored_suspects

        return stored_suspects(Path(keys), ledger_id, origin)
    with open_source(keys) as source:
        rosters = read_checked_rosters(source, ledger_id)
        agencies = open_agencies(source, ledger_id, rosters, verify_many)
        histories = [
            agency
            for agency in agencies
            if agency.agency == origin.agency and rosters[0].ledger == origin.ledger
        ]
        for history in histories:
            history.run()
        logs = [log for history in histories for log in history.logs if log.origin == origin]
        return SuspectKeys(
            ledger_id=ledger_id,
            log_keys={key for log in logs for key in log.log_keys()},
            root_keys={
                roster.agencies[origin.agency] for roster in rosters if origin.agency in roster.agencies
            },
        )


def _known_forks(url: str | None, directory: Path) -> list[ForkReport]:
    """Return the known forks: from the node at ``url``, or from the files in ``directory``."""
    from node.admin.forks import known_forks

    return known_forks(url, directory)


def _find_fork(log: str, known: Sequence[ForkReport]) -> ForkReport:
    """Return the fork that AGENCY[:ERA] names. Without an era, return the newest fork."""
    agency, _, era = log.partition(":")
    check_name(agency, "agency")
    if era and not is_era(era):
        raise Usage("{log}: give AGENCY or AGENCY:ERA", repr(log))
    fitting = [fork for fork in known if fork.origin.agency == agency and era in ("", str(fork.origin.era))]
    if not fitting:
        raise Usage("no fork of {log} is known here: `pledger forks list` shows the known forks", log)
    return max(fitting, key=lambda fork: fork.origin.era)


def _describe_fork(report: ForkReport) -> Iterator[Part]:
    """Yield lines and a table that explain a forked log to operators: evidence, branches, and what to do."""
    for fork in map(parse_evidence, report.evidence[:1]):
        yield f"{report.origin} has forked: {_explanation(fork)}"
        yield "  it accuses a key, not a person: a cloned or restored machine and a thief look the same"
    if not report.evidence:
        yield (
            f"{report.origin}: {report.unexplained} checkpoints whose entries nobody shows; "
            "no fork is proven yet"
        )
    if report.contested_from is not None:
        yield f"  contested: every entry from index {report.contested_from} on; earlier entries are not"
    fields = ("size", "parts_at", "certified_size", "status")
    rows = [
        [branch["name"][:16] or "main", *(branch.get(name, "") for name in fields)]
        for branch in report.branches
    ]
    yield Table(columns=["branch", "entries", "parts at", "certified", "is"], rows=rows)
    if not report.is_open:
        yield "  repaired: a later era continues the log; the rest of this era is closed or late"
        return
    if report.newest == report.origin:
        yield f"  what to do: {report.origin.agency} opens a new era on its node: pledger era plan"
    else:
        yield f"  {report.newest} is open, and repairs the fork when enough agencies have cosigned it"
        yield f"  if that takes long, {report.origin.agency} looks for the reason: pledger node doctor"
    yield "  no other log is affected; no entry is lost: both branches are kept and served"


def _explanation(fork: Fork) -> str:
    """Return a sentence that says what the evidence of a fork proves."""
    return _PROVES[fork.kind].format(index=fork.index, origin=fork.origin)


def _fork_value(fork: Fork) -> dict[str, Any]:
    """Return a proven fork for ``--json``: the log's name, the sort of fork, its index, and the accused
    key."""
    accused = accused_key([fork.evidence])
    return {"origin": str(fork.origin), "kind": fork.kind, "index": fork.index, "accused": accused}
