"""``pledger show`` opens any entry of the ledger, or a record of the workspace.

An entry gets the same verdict as in ``pledger verify``. What the workspace has needs no network.
"""

import re
from collections.abc import Sequence
from pathlib import Path

import click

from cli.commands.auditor.chain_text import entry_facts, entry_value
from cli.commands.auditor.file_text import status_facts
from cli.commands.auditor.verdict_output import finish_by, single_answer
from cli.commands.school.own_records import describe_own
from cli.terminal import output
from cli.terminal.options import (
    ADDRESS,
    command,
    home_option,
    network_option,
    parse_networks,
    passphrase_option,
)
from cli.terminal.prompts import open_session
from cli.terminal.trust import await_published, find_ledger, ledger_option, node_option, one_place
from cli.wording.answer import Answer
from ledger.errors import LedgerError
from ledger.origin import Place, format_place
from ledger.proofs.verdict import FileReport
from pledger.audit.addresses import open_source
from pledger.audit.log_tail import TailReader
from pledger.audit.verify_record import SingleVerifier
from pledger.errors import Usage
from pledger.i18n import say, translated
from pledger.protocol.node_name import NodeName

_INDEX = re.compile("([0-9]{1,4}/)?[0-9]{1,12}")
"""A place without its agency, as ``append`` and ``log`` print it."""


@command(
    "show",
    "pledger show RECORD",
    "pledger show district/1/2",
    "pledger show ENTRY --ledger INVITATION",
    "pledger show ENTRY dossier.zip --ledger LEDGER_ID",
)
@click.argument("name", metavar="RECORD|ENTRY")
@click.argument("dossier", type=ADDRESS, metavar="[DOSSIER|FOLDER]", required=False)
@node_option
@ledger_option
@network_option
@home_option
@passphrase_option
def show_command(
    *,
    name: str,
    dossier: str | None,
    url: str | None,
    ledger: str | None,
    networks: Sequence[str],
    home: Path,
    passphrase_file: Path | None,
) -> None:
    """Show an entry of any log: its author, signature, hashes and cosigners. Or show one of your records.

    ENTRY is a place, as append and log print it: AGENCY/ERA/INDEX. In your own agency's log the index is
    enough. An entry's id of 16 digits works too. The entry is checked as by pledger verify, and needs no
    workspace.

    Only the workspace knows a RECORD, and the records of an entry. It is opened, with its passphrase, if you
    give an id and no other source. There the first six digits are enough.
    """
    name = name.lower()
    trust, place, own_node = find_ledger(one_place(dossier, url), ledger, home)
    verifier = SingleVerifier(trust=trust, place=place, networks=parse_networks(networks))
    if own_node is not None and re.fullmatch("[0-9a-f]{6,64}", name):
        with open_session(home, passphrase_file) as session:
            own = describe_own(session, name) if session.history().entries_about(name) else None
        if own is not None:
            _show_own(own, name, verifier, own_node)
            return
    name = _own_place(name, verifier) if _INDEX.fullmatch(name) else name
    report = verifier.verify_entry(name)
    answer = _entry_answer(name, report)
    output.show(answer.value, *answer.parts)
    finish_by(report)


def _show_own(own: Answer, name: str, verifier: SingleVerifier, node: NodeName) -> None:
    """Print what the workspace has; before it, for an accepted entry, what the ledger says."""
    entry_id = own.value["entry_id"]
    if own.value["receipt"] is None:
        output.show(own.value, *own.parts)
    elif not entry_id.startswith(name):
        hint = say("To see its entry in the chain, type: pledger show {entry}", entry_id[:16])
        output.show(own.value, *own.parts, hint)
    else:
        try:
            await_published(verifier.place, node, bytes.fromhex(entry_id))
            logged = _entry_answer(name, verifier.verify_entry(entry_id))
        except LedgerError as error:
            output.remark(say("warning: the log was not checked: {problem}", output.text_of(error)))
            output.show(own.value, *own.parts)
        else:
            output.show(logged.value | own.value, *logged.parts, "", say("In this workspace:"), *own.parts)


def _own_place(name: str, verifier: SingleVerifier) -> str:
    """Complete ``INDEX`` or ``ERA/INDEX`` for the own agency; raise `Usage` if several entries fit."""
    with open_source(verifier.place) as source:
        reader = TailReader(source, verifier.trust)
        agency = reader.own_agency
        if agency is None:
            raise Usage("{name} does not say which log you mean: give AGENCY/ERA/INDEX", name)
        if "/" in name:
            return f"{agency}/{name}"
        *earlier, newest = reader.read(agency, last=0).history
    index = int(name)
    states = [state for state in (*earlier, newest) if index < state.size] or [newest]
    places = [format_place(agency, Place(state.era, index)) for state in states]
    if len(places) > 1:
        raise Usage("the log was repaired, so this index occurs in several eras: {places}", ", ".join(places))
    return places[0]


def _entry_answer(name: str, report: FileReport) -> Answer:
    """Describe an entry below its verdict, even if it awaits cosignatures, or its log has forked."""
    proven = next(iter(report.proven), None)
    facts = entry_facts(report.named, report.named_sort, proven) if report.named else ()
    verdict = single_answer(
        name, report, list(map(translated, report.caveats)), [*facts, *status_facts(report)]
    )
    value = {
        "headline": report.headline,
        "entry": entry_value(report.named, report.named_sort) if report.named else None,
        "cosigners": list(proven.confirmation.cosigners) if proven and proven.confirmation else [],
        "report": verdict.value,
    }
    return Answer(value=value, parts=verdict.parts)


COMMANDS = [show_command]
