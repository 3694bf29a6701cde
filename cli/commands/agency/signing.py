"""``agency sign`` and ``agency post``: the one way to use an offline key, for a card, a repair or a roster.

Each kind of file has a function for each step. Its parameters are the options that apply to that kind, and
all other options are refused.
"""

import inspect
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Any

import click

from cli.commands.agency.card_steps import post_card, sign_drafted_card
from cli.commands.agency.repair_steps import post_repair, sign_repair, stolen_on_option
from cli.commands.agency.roster_steps import (
    cut_off_option,
    install_roster,
    post_votes,
    previous_option,
    shorten_option,
    sign_roster,
)
from cli.terminal.options import (
    ADDRESS,
    EXISTING_FILE,
    HEX32,
    OUTPUT_FILE,
    command,
    directory_option,
    ignore_copy_option,
    overrule_option,
    recovery_passphrase_option,
    refuse_options,
    root_key_option,
    root_passphrase_option,
    yes_option,
)
from ledger.errors import Malformed
from node.admin.folder.carried_files import kind_of_file
from node.admin.membership.roster_votes import is_later_version, read_roster
from pledger.i18n import say


@command(
    "sign",
    "pledger agency sign card.draft --root-key /media/stick/root.key -o card.entry",
    "pledger agency sign roster-2.json --root-key /media/stick/root.key -o district.sig",
    "pledger agency sign roster.json --dir lyceum --root-key /media/stick/lyceum.key -o lyceum.sig",
)
@click.argument("draft", type=EXISTING_FILE)
@click.option("-o", "target", required=True, type=OUTPUT_FILE, help="Write the signature to this file.")
@root_key_option
@click.option(
    "--registrar",
    "registrars",
    multiple=True,
    type=HEX32,
    help="Confirm a registrar's public key in the draft. Without a terminal, you must confirm every key this "
    "way.",
)
@click.option(
    "--recovery-key-file",
    type=EXISTING_FILE,
    help="Sign with the recovery key instead of an agency's root key.",
)
@previous_option
@shorten_option
@cut_off_option
@overrule_option
@yes_option
@directory_option
@recovery_passphrase_option
@root_passphrase_option
def sign(draft: Path, **options: Any) -> None:
    """Show the draft of a card, a repair or a roster, and sign it. Needs no network.

    A card or a repair needs only the draft and the root key. A roster also needs the agency's directory, or
    else the recovery key and the previous version.
    """
    match kind_of_file(draft):
        case "card_draft":
            _run(partial(sign_drafted_card, draft), say("a card"), options)
        case "repair_draft":
            _run(partial(sign_repair, draft), say("a repair"), options)
        case "roster":
            if options["recovery_key_file"]:
                refuse_options(["root_key_file", "may_cut_off"], "--recovery-key-file")
            else:
                refuse_options(["recovery_passphrase_file"], say("a root key"))
            _run(partial(sign_roster, draft), say("a roster"), options)
        case "card" | "repair":
            raise Malformed("{path} is signed already: deliver it with pledger agency post", draft)
        case None:
            raise Malformed(
                "{path} is not a draft of a card, a repair or a roster: give the file that -o wrote",
                draft,
            )


@command(
    "post",
    "pledger agency post card.entry",
    "pledger agency post roster-2.json district.sig",
    "pledger agency post roster.json lyceum.sig --dir lyceum --root-key /media/stick/lyceum.key",
)
@click.argument("file", type=EXISTING_FILE)
@click.argument("signatures", nargs=-1, type=EXISTING_FILE)
@click.option("--url", help="The node's URL. Default: the URL in node.toml.")
@stolen_on_option
@ignore_copy_option
@cut_off_option
@yes_option
@click.option(
    "--peer",
    "peers",
    multiple=True,
    metavar="AGENCY=URL",
    help="Reach an agency at this URL instead of its address in the roster.",
)
@click.option(
    "--from",
    "place",
    type=ADDRESS,
    metavar="URL|PATH",
    help="For a joining agency: a node or dossier that has the earlier roster versions.",
)
@click.option(
    "--ledger",
    "ledger_id",
    type=HEX32,
    help="For a joining agency: the ledger id, from an independent source.",
)
@root_key_option
@directory_option
@root_passphrase_option
def post(file: Path, signatures: Sequence[Path], **options: Any) -> None:
    """Give your agency's node a signed card, a signed repair, or a roster followed by its signatures.

    The nodes collect the remaining votes for a roster. An agency that founds or joins a ledger needs all
    votes at once, and its root key, which signs the first entry of its log.
    """
    match kind_of_file(file):
        case "card" if not signatures:
            _run(partial(post_card, file), say("a card"), options)
        case "repair" if not signatures:
            _run(partial(post_repair, file), say("a repair"), options)
        case "roster" if signatures:
            roster = read_roster(file)
            if roster.version == 1:
                refuse_options(["place", "ledger_id"], say("a ledger's first roster"))
            if is_later_version(options["directory"], roster):
                _run(partial(post_votes, file, signatures), say("a member's vote"), options)
            else:
                _run(partial(install_roster, file, signatures), say("an agency's first roster"), options)
        case "card_draft" | "repair_draft":
            raise Malformed("{path} is a draft that nobody has signed yet: see pledger agency sign", file)
        case _:
            raise Malformed(
                "cannot post {path}: give one signed card or repair, or a roster followed by its signatures",
                file,
            )


COMMANDS = [sign, post]


def _run(step: Callable[..., None], subject: str, options: dict[str, Any]) -> None:
    """Call a step with the options that it takes; raise `Usage` if another option was typed."""
    taken = inspect.signature(step).parameters
    refuse_options(options.keys() - {*taken, "yes"}, subject)
    step(**{name: options[name] for name in taken})
