"""``pledger agency``: makes an agency, issues the next card, and changes the passphrases of key files.

A card has new keys, registrars or addresses. The root key signs the card. There are three steps, on the same
machine or on separate machines:
- ``agency card`` makes the new secrets and drafts the card, on the machine with the key files of node and
  registrar.
- ``agency sign`` signs the draft, on the machine with the root key.
- ``agency post`` sends the signed card to the node.

With the root key at hand, ``agency card --root-key`` does all three.
"""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import click

from cli.commands.agency.agency_prompts import (
    NODE_KEYS,
    passphrase_for,
    sign_command,
    unlock_root_key,
)
from cli.commands.agency.card_steps import show_posted
from cli.commands.agency.node_commands import NodeCommands
from cli.commands.agency.signed_records import records_table
from cli.terminal import output
from cli.terminal.options import (
    EXISTING_FILE,
    FILE,
    HEX32,
    LOG_PLACE,
    NODE_PASSPHRASE_OPTION,
    OUTPUT_FILE,
    TypedPlace,
    as_folder_owner,
    command,
    directory_option,
    group,
    new_directory_option,
    node_passphrase_option,
    now,
    root_passphrase_option,
    yes_option,
)
from cli.terminal.prompts import ask_new_passphrase, check_wanted, take_passphrase
from node.admin.folder.agency import PUBLIC_FILE, plan_agency, public_value
from node.admin.folder.cards import (
    CardChanges,
    apply_card,
    moved_config,
    plan_card,
    post_entry,
    sign_card,
)
from node.admin.folder.foreign_cards import find_foreign_cards
from node.admin.folder.keys import ROTATED, apply_passphrase_change, plan_passphrase_change
from node.admin.folder.new_address import try_address
from node.admin.folder.setup import ChosenPassphrases, make_agency
from node.admin.reach.local_address import own_client
from node.directory.config import load_config, parse_config
from node.directory.own_cards import note_own_cards
from node.directory.rosters import load_rosters
from node.directory.stored_passphrase import read_stored_passphrase, store_passphrase
from pledger.base import system
from pledger.base.files import PUBLIC_MODE, create_file, free_name
from pledger.base.keyfile import (
    read_passphrase,
)
from pledger.errors import Usage
from pledger.i18n import say
from pledger.protocol.node_name import NodeName, fetch_identity


@command(
    "new",
    "pledger agency new lyceum --agency-title 'Wrenshire Lyceum' --ledger-name portfolio "
    "--url https://lyceum.example --dir lyceum --root-key /media/stick/lyceum.key",
)
@click.argument("agency")
@click.option("--agency-title", "title", required=True, help="The name by which families know the agency.")
@click.option(
    "--ledger-name", "ledger", required=True, help="Name of the ledger, the same for all its agencies."
)
@click.option("--url", required=True, help="The URL at which the other agencies reach this node.")
@click.option("--listen", help="Address and port to listen on. Default: taken from --url.")
@click.option(
    "--root-key", "root_key_file", type=FILE, help="Where to write the root key; otherwise into --dir."
)
@new_directory_option
@node_passphrase_option
@root_passphrase_option
def new(
    *,
    agency: str,
    title: str,
    ledger: str,
    url: str,
    listen: str | None,
    root_key_file: Path | None,
    directory: Path,
    passphrase_file: Path | None,
    root_passphrase_file: Path | None,
) -> None:
    """Create an agency: its directory, its configuration, the node's keys and the root key."""
    plan = plan_agency(
        directory,
        ledger=ledger,
        agency=agency,
        title=title,
        url=url,
        listen=listen,
        root_key_file=root_key_file,
    )

    def ask_passphrases() -> ChosenPassphrases:
        return ChosenPassphrases(
            node=take_passphrase(passphrase_file, NODE_KEYS, is_new=True, option=NODE_PASSPHRASE_OPTION),
            root=take_passphrase(root_passphrase_file, "the root key", is_new=True, is_root=True),
        )

    public = make_agency(plan, ask_passphrases)
    is_on_server = system.is_on_one_disk(plan.root_key_file, directory)
    output.show(
        public_value(public) | {"directory": str(directory), "is_root_key_on_server": is_on_server},
        f"created agency {agency} in {directory}",
        f"  the root key is {plan.root_key_file}: keep it and its passphrase away from the server, "
        "in two copies",
        *(
            ["  warning: the root key is on the node's own disk: move it to a USB drive now"]
            if is_on_server
            else []
        ),
        f"  send {directory / PUBLIC_FILE} to the colleague who drafts the roster (pledger roster draft)",
    )


@command("passphrase", "pledger agency passphrase", "pledger agency passphrase /media/stick/root.key")
@click.argument("files", nargs=-1, type=EXISTING_FILE)
@click.option(
    "--new-passphrase-file",
    type=EXISTING_FILE,
    help="File with the new passphrase; otherwise the command asks for it.",
)
@directory_option
@click.option("--old-passphrase-file", "passphrase_file", type=FILE, help="File with the present passphrase.")
def passphrase(
    files: Sequence[Path], new_passphrase_file: Path | None, directory: Path, passphrase_file: Path | None
) -> None:
    """Change the passphrase of the node's keys, or of the key files that are named, such as the root key.

    Existing copies of the key files still open with the old passphrase.
    """
    plan = plan_passphrase_change(directory, files)
    stored = None if files or passphrase_file else read_stored_passphrase(directory)
    what = f"the keys in {plan.paths[0]}" if files else NODE_KEYS
    old = stored or take_passphrase(
        passphrase_file, what, is_root=plan.is_root, option="--old-passphrase-file"
    )
    if new_passphrase_file is None and not output.is_attended():
        raise Usage("no new passphrase, and no terminal to ask for it: give --new-passphrase-file FILE")
    new = read_passphrase({}, new_passphrase_file) or ask_new_passphrase("New passphrase")
    changed = apply_passphrase_change(plan, old, new)
    is_stored = not files and read_stored_passphrase(directory) is not None
    if is_stored:
        store_passphrase(directory, new)
    if plan.is_root:
        advice = "  next: replace the other copies of this file"
    elif is_stored:
        advice = f"  next: make a backup, and restart the node: {NodeCommands(directory).restart}"
    else:
        advice = (
            "  next: save it in /var/lib/pledger/AGENCY.passphrase, restart the service and make a backup"
        )
    output.show({"changed": list(map(str, changed))}, *(f"changed {path}" for path in changed), advice)


@command(
    "card",
    "pledger agency card --url https://new.example --root-key /media/stick/root.key",
    "pledger agency card --rotate witness --rotate node --root-key /media/stick/root.key",
    "pledger agency card --rotate witness -o card.draft",
)
@click.option(
    "--rotate", multiple=True, type=click.Choice(ROTATED), help="Which of the agency's keys to replace."
)
@click.option("--add-registrar", "add", multiple=True, type=HEX32, help="Public key of a registrar to add.")
@click.option(
    "--drop-registrar", "drop", multiple=True, type=HEX32, help="Public key of a registrar to remove."
)
@click.option(
    "--void-from",
    type=LOG_PLACE,
    help="Cancel the grants that the removed registrars made from this place in the log onwards.",
)
@click.option("--url", "urls", multiple=True, help="The node's new URL.")
@click.option("--listen", help="The new address and port to bind; only with --url and --root-key.")
@click.option(
    "--untried", "is_untried", is_flag=True, help="Sign a new URL even if it does not answer this machine."
)
@click.option(
    "-o", "target", type=OUTPUT_FILE, help="Write the draft to this file, for `pledger agency sign`."
)
@click.option(
    "--root-key",
    "key_file",
    type=EXISTING_FILE,
    help="Sign the card with this key and post it, without a draft.",
)
@directory_option
@node_passphrase_option
@root_passphrase_option
def card(
    *,
    rotate: Sequence[str],
    add: Sequence[bytes],
    drop: Sequence[bytes],
    void_from: TypedPlace | None,
    urls: Sequence[str],
    listen: str | None,
    is_untried: bool,
    target: Path | None,
    key_file: Path | None,
    directory: Path,
    passphrase_file: Path | None,
    root_passphrase_file: Path | None,
) -> None:
    """Give the node new keys or a new address, by signing the agency's next card.

    A new address is tried first. Any new keys are stored in the key files. The current keys stay in the
    files, so nothing changes until the card is in the log.
    """
    if (target is None) == (key_file is None):
        raise Usage("give either --root-key FILE, to sign and post the card now, or -o FILE for a draft")
    if listen and not (urls and key_file):
        raise Usage("give --listen only with --url and --root-key; otherwise write it into node.toml")
    config = load_config(directory)
    place = void_from.in_log_of(config.agency) if void_from else None
    plan = plan_card(config, CardChanges(rotate=rotate, add=add, drop=drop, void_from=place, urls=urls))
    if urls:
        moved = parse_config(moved_config(config, urls[0], listen), directory)
        for url in () if is_untried else (url for url in urls if url not in plan.before.urls):
            try_address(url, NodeName(config.agency, plan.draft.ledger_id), config, moved)
    following = plan.draft.card
    table = records_table(plan.draft.ledger_id, [following], plan.before)
    if key_file:
        if not plan.rotation.is_stored:  # store no keys for a card that cannot be posted
            with own_client(config) as client:
                client.run(fetch_identity())
        output.remark_parts(table)
    root = unlock_root_key(key_file, root_passphrase_file) if key_file else None
    draft = apply_card(plan, passphrase_for(plan.rotation, directory, passphrase_file))
    if root is not None:
        posted = post_entry(config, sign_card(plan.draft, root, now()), listen=listen)
        show_posted(config, posted)
        if rotate:
            output.remark(say("Make a backup now, so that the copy of the keys has the new ones."))
        return
    assert target is not None
    create_file(target, draft, mode=PUBLIC_MODE)
    signed = free_name(Path("card.entry"))
    output.show(
        {"draft": str(target), "number": following.number, "rotated": sorted(rotate)},
        f"drafted card {following.number} of {config.agency}: {target}",
        table,
        f"  next: {sign_command(target, signed, directory, following.registrar_keys)}",
    )


@command("confirm", "pledger agency confirm")
@directory_option
@yes_option
@as_folder_owner
def confirm(*, directory: Path, yes: bool) -> None:
    """Confirm that the cards which the doctor does not know are yours, and not a thief's."""
    foreign = find_foreign_cards(load_config(directory))
    if foreign is None:
        output.show({"confirmed": []}, "this folder knows all of the agency's cards")
        return
    cards = [placed.card for placed in foreign.cards]
    table = records_table(load_rosters(foreign.config)[0][0].hash, cards)
    output.remark_parts(replace(table, title=say("The root key has signed:")))
    check_wanted("Did your agency sign all of these cards?", yes=yes)
    note_own_cards(directory, cards)
    output.show(
        {"confirmed": [confirmed.number for confirmed in cards]},
        f"confirmed; next: pledger node doctor --dir {NodeCommands(directory).folder}",
    )


COMMANDS = [
    group(
        "agency",
        "Create an agency, change its keys and addresses, and sign and post drafts.",
        new,
        card,
        confirm,
        passphrase,
    )
]
