"""``pledger family check``: checks whether the files that a family saved prove that a node cheated."""

from __future__ import annotations

import sys
from collections.abc import Mapping
from pathlib import Path

import click

from cli.terminal import output
from cli.terminal.options import ADDRESS, EXISTING_FILE, FILE_OR_STDIN, HEX32, command, group
from ledger.log.layout import Progress, Source
from ledger.records.credential import is_award, parse_award
from ledger.verify.inventory import (
    FILE_BYTES_MAX,
    Conviction,
    LogNotes,
    SavedRecords,
    check_saved,
    convictions,
    parse_saved,
)
from ledger.verify.rosters import read_checked_rosters
from pledger.base.files import read_file
from pledger.dossier.addresses import open_source
from pledger.errors import Usage
from pledger.i18n import say
from pledger.workspace.public_log import read_log


@command(
    "check",
    "pledger family check held.json --keys https://school.example --ledger 3f9c...",
    "pledger family check held.json other.json --keys dossier.zip --ledger 3f9c...",
)
@click.argument("path", metavar="FILE", type=FILE_OR_STDIN)
@click.argument("other", metavar="[FILE|PROOF]", type=EXISTING_FILE, required=False)
@click.option(
    "--keys",
    type=ADDRESS,
    required=True,
    help="Where the log is: a node's URL, a dossier or a directory.",
)
@click.option("--ledger", "ledger_id", type=HEX32, required=True, help="The ledger id (64 hex digits).")
def check_command(path: Path, other: Path | None, keys: str, ledger_id: bytes) -> None:
    """Check a file that a family saved; with a second file, check whether the node hides records.

    The family gets the file with "Save everything as a file".

    The second file is another file of the same child, or the proof of a record (pledger prove --for-family).
    Give - as the first file to read standard input.
    """
    names = [path, *([other] if other else [])]
    files = {str(name): parse_saved(_read_saved_file(name)) for name in names}
    with open_source(keys) as source, output.progress() as progress:
        convicted = judge_saved(files, source, ledger_id, progress)
    value = [
        {"what": file.what, "file": file.file, "records": [record.hex() for record in file.records]}
        for file in convicted
    ]
    verdict = list(map(_accusation, convicted)) or [say("These files show no fault of the node.")]
    unchecked = say(
        "Not checked: the parts of the file that have no proof, "
        "and whether a key that signed a record was stolen."
    )
    output.show({"convicted": value}, *(_summary(*file) for file in files.items()), *verdict, unchecked)
    output.finish(output.FAILED if convicted else output.DONE)


def _read_saved_file(path: Path) -> bytes:
    """Return the content of a file, or of standard input for ``-``. Standard input is cut after the size
    limit."""
    if str(path) == "-":
        return sys.stdin.buffer.read(FILE_BYTES_MAX)
    data = read_file(path, bytes_max=FILE_BYTES_MAX)
    proof, award = parse_award(data) if is_award(data) else (data, None)
    if award is not None:
        raise Usage("{path} is an award: check it with pledger verify", path)
    return proof


def _summary(name: str, saved: SavedRecords) -> str:
    """Summarise a family's saved file: how many records, and whether the node signed a list of them."""
    stand = say(
        "{path}: {count} record, which is in the log",
        name,
        len(saved.records),
        plural="{path}: {count} records, all of which are in the log",
    )
    if saved.inventory is None:
        return say("{text}; without a signed inventory", stand)
    return say(
        "{text}; with the inventory that the node signed at {size} entries", stand, saved.inventory.size
    )


def _accusation(conviction: Conviction) -> str:
    """Say in a sentence how the node cheated: it left records out, or signed contradicting lists."""
    names = ", ".join(record.hex()[:16] for record in conviction.records)
    if conviction.what == "contradiction":
        return say(
            "PROVEN FALSE: the node signed two inventories of one child at one state of its log. Only one of "
            "them has {records}",
            names,
        )
    return say(
        "PROVEN FALSE: the node signed {path} without {records}, which was in its log by then",
        conviction.file,
        names,
    )


COMMANDS = [group("family", "Check the files that a family saved of a node's answers.", check_command)]


def judge_saved(
    files: Mapping[str, SavedRecords], source: Source, ledger_id: bytes, progress: Progress
) -> list[Conviction]:
    """Check a family's saved ``files`` (by name) against the log; return proofs that the node hid records.

    Raises `VerificationError` if a record is not in the log, or if another node signed an inventory. Raises
    `Usage` if the files are about different children.
    """
    agencies = {proof.leaf.header.agency for file in files.values() for proof in file.proofs.values()}
    if len(agencies) > 1 or len({file.pseudonym for file in files.values()}) > 1:
        raise Usage("these files are not about the same child at the same agency, so they cannot be compared")
    entries = {proof.leaf.header.entry_id for file in files.values() for proof in file.proofs.values()}
    notes = LogNotes(entries, {file.inventory.head for file in files.values() if file.inventory})
    rosters = read_checked_rosters(source, ledger_id)
    log = read_log(source, ledger_id, rosters, agencies.pop(), progress)
    broken = log.broken()
    for place, raw in log.leaves():
        notes.add_leaf(place, raw, is_valid=place not in broken)
    system_keys = {key for placed in log.authority.cards for key in placed.card.system_keys}
    for file in files.values():
        check_saved(file, system_keys, notes)
    return convictions(files, notes, [roster.record_schema for roster in rosters])
