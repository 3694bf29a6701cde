"""Opens a new era of the agency's log. This repairs a damaged log.

The steps are the same for a fork, a lost or stolen log key, a restored or rebuilt node, a wrong hour, and an
invalid end of the log:
- ``repair plan`` shows which entries would be kept, moved and rejected, and makes the new keys.
- ``repair sign`` signs the opening on the machine with the root key, which needs no network.
- ``repair open`` stores the signed opening for the node's next start.

The files that pass between the machines contain no secrets. Planning changes only the key files.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import click

from cli.terminal import output
from cli.terminal.agency_prompts import (
    check_registrars,
    passphrase_for,
    registrar_option,
    registrar_options,
    unlock_agency_root,
    unlock_root_key,
    write_entry_file,
)
from cli.terminal.answer import Part, Table
from cli.terminal.options import (
    EXISTING_FILE,
    FILE,
    HEX32,
    command,
    directory_option,
    now,
    passphrase_option,
    root_key_option,
    root_passphrase_option,
    yes_option,
)
from cli.terminal.prompts import check_wanted
from ledger.days import hour_text
from ledger.entry import Entry
from ledger.governance.events import REASONS
from node.admin.cards import read_entry_file
from node.admin.eras import (
    EraDecision,
    apply_era,
    install_opening,
    opening_parts,
    plan_era,
    planned_card,
    preview_era,
    sign_opening,
)
from node.admin.keys import ROTATED, RootKey, check_root_key
from node.directory.config import Config, load_config
from node.directory.opening_file import card_of
from node.reconcile import repair
from node.service.folder import NODE_KEY_FILE, ROOT_KEY_FILE
from pledger.base.files import PUBLIC_MODE, read_file, replace_file
from pledger.errors import Usage

ENTRIES_SHOWN = 50
"""Most entry ids in the table. ``--json`` shows all of them."""
_REASON = {
    "fork": "the log has two histories",
    "key_lost": "the log key is lost",
    "key_stolen": "somebody else has the log key",
    "restored": "the node was restored from a backup, or rebuilt",
    "wrong_hour": "the log ends with hours in the future",
    "invalid_tail": "the log ends with a leaf that breaks a rule",
    "root_changed": "the agency has another root key",
}
"""Reason for a new era to the sentence that explains it."""


def decision_options(function: Any) -> Any:
    """Add ``--reason``, ``--rotate`` and ``--revoke``, the options for a log's repair, to a command."""
    for option in (
        click.option(
            "--reason",
            "reason_code",
            type=click.Choice(REASONS),
            help="The reason; not needed for a known fork.",
        ),
        click.option(
            "--rotate", multiple=True, type=click.Choice(ROTATED), help="Another key to replace as well."
        ),
        click.option("--revoke", multiple=True, type=HEX32, help="A staff key to revoke with the opening."),
    ):
        function = option(function)
    return function


@command(
    "plan",
    "pledger repair plan --reason restored",
    "pledger repair plan --reason key_stolen --rotate node --rotate witness -o era.draft",
)
@decision_options
@click.option(
    "-o", "target", type=FILE, help="The draft, for `pledger repair sign`; without it the plan is only shown."
)
@directory_option
@passphrase_option
def plan(
    reason_code: str | None,
    rotate: Sequence[str],
    revoke: Sequence[bytes],
    target: Path | None,
    directory: Path,
    passphrase_file: Path | None,
) -> None:
    """Show what a new era of the log would keep, move and reject, and why; draft its opening with -o.

    With -o the new keys are made and kept in keys/node.key. Needs no root key, and works while the node runs.
    """
    decision = EraDecision(reason_code=reason_code, rotate=rotate, revoke=revoke)
    config = load_config(directory)
    if target is None:
        next_era = preview_era(config, decision, now())
    else:
        planned = plan_era(config, decision, now())
        draft = apply_era(planned, passphrase_for(planned.rotation, config.directory, passphrase_file))
        replace_file(target, draft, mode=PUBLIC_MODE)
        next_era = planned.era
    registrars = [key.hex() for key in planned_card(next_era).registrar_keys]
    output.show(
        next_era.value | {"draft": None if target is None else str(target), "registrars": registrars},
        *_describe_plan(next_era),
        *(_next_steps(directory, target, next_era)),
    )


@command("sign", "pledger repair sign era.draft --root-key /media/stick/root.key -o era.entry")
@click.argument("draft", type=EXISTING_FILE)
@root_key_option
@click.option("-o", "target", required=True, type=FILE, help="The signed opening.")
@registrar_option
@directory_option
@root_passphrase_option
def sign(
    draft: Path,
    root_key_file: Path | None,
    target: Path,
    registrars: Sequence[bytes],
    directory: Path,
    root_passphrase_file: Path | None,
) -> None:
    """Sign a drafted opening with the root key. Needs only the draft and the key file."""
    raw = read_file(draft, bytes_max=repair.DRAFT_BYTES_MAX)
    entry = sign_opening(raw, unlock_agency_root(directory, root_key_file, root_passphrase_file))
    check_registrars(card_of(entry), registrars)
    write_entry_file(target, entry)
    output.show(
        {"entry": str(target), **_opening_value(entry)},
        *_describe_opening(entry),
        f"signed in ledger {entry.header.ledger_id.hex()}: {target}",
        f"  next, on the node's machine: pledger repair open {target} --dir (the agency's directory)",
    )


@command(
    "open",
    "pledger repair open era.entry",
    "pledger repair open --reason key_lost --root-key /media/stick/root.key",
)
@click.argument("entry_file", type=EXISTING_FILE, required=False, metavar="[FILE]")
@decision_options
@click.option(
    "--root-key", "key_file", type=EXISTING_FILE, help="Without FILE: the root key, if not in --dir."
)
@directory_option
@passphrase_option
@root_passphrase_option
@yes_option
def open_command(
    entry_file: Path | None,
    reason_code: str | None,
    rotate: Sequence[str],
    revoke: Sequence[bytes],
    key_file: Path | None,
    directory: Path,
    passphrase_file: Path | None,
    root_passphrase_file: Path | None,
    yes: bool,
) -> None:
    """Open a new era: give the node FILE, the opening that the root key signed.

    Without FILE the command does every step on this machine: it plans the era, shows the plan, asks, and
    signs with the root key.
    """
    config = load_config(directory)
    if entry_file is not None:
        if reason_code or rotate or revoke or key_file:
            raise Usage(
                "FILE is signed already: --reason, --rotate, --revoke and --root-key cannot be used with it"
            )
        entry = read_entry_file(entry_file)
        shown: list[Part] = _describe_opening(entry)
    else:
        decision = EraDecision(reason_code=reason_code, rotate=rotate, revoke=revoke)
        key_file = key_file or directory / ROOT_KEY_FILE
        if not key_file.is_file():
            raise Usage(
                "{key_file} is not here: plan with `pledger repair plan -o era.draft`, sign that where the "
                "root key is kept, and give the signed file; or name the key with --root-key",
                key_file,
            )
        root = unlock_root_key(key_file, root_passphrase_file)
        entry, shown = _confirm_and_sign(config, decision, root, passphrase_file, yes)
    origin = install_opening(config, entry)
    output.show(
        _opening_value(entry) | {"opening": str(config.directory / "era.entry")},
        *shown,
        f"the opening of era {origin.era} is put in {config.directory}",
        f"  next: stop the node and start it again: pledger node run --dir {directory}",
        f"  then: pledger node doctor --dir {directory}",
    )


COMMANDS = [plan, sign, open_command]


def _describe_plan(next_era: repair.PlannedEra) -> list[Part]:
    """Describe a planned repair: which entries are kept, moved and rejected, and where the branches part."""
    value = next_era.value
    kept, moved, rejected = value["kept"], value["moved"], value["rejected"]
    certified = value["certified"]
    parts: list[Part] = [
        f"{next_era.origin} would be opened at {hour_text(value['hour'])}: {_REASON[value['reason_code']]}",
        f"  kept: the first {kept['size']} entries of era {kept['era']}, root {kept['root'][:16]}…"
        + (f"; of era {certified['era']}, {certified['size']} are certified" if certified else ""),
        f"  moved: {_count_text(len(moved))} that the kept part lacks; same entries, same signatures",
        *_describe_rejected(rejected),
    ]
    columns = ("size", "parts_at", "certified_size", "status")
    branches = [
        [branch["era"], branch["name"][:16] or "main", *(branch[name] for name in columns)]
        for branch in value["branches"]
    ]
    if len(branches) > 1:
        parts.append(
            Table(
                columns=["era", "branch", "entries", "parts at", "certified", "is"],
                rows=branches,
                title="branches",
            )
        )
    entries = [[entry_id[:16], "moved", ""] for entry_id in moved]
    entries += [[entry["entry_id"][:16], "rejected", entry["rule"]] for entry in rejected]
    if entries:
        parts.append(Table(columns=["entry", "would be", "rule"], rows=entries[:ENTRIES_SHOWN]))
    if len(entries) > ENTRIES_SHOWN:
        parts.append(f"and {len(entries) - ENTRIES_SHOWN} more entries (--json lists them)")
    parts += [
        f"  the staff key {key[:16]}… would be valid again: add --revoke {key}"
        for key in value["lost_revokes"]
    ]
    return parts


def _confirm_and_sign(
    config: Config, decision: EraDecision, root: RootKey, passphrase_file: Path | None, yes: bool
) -> tuple[Entry, list[Part]]:
    """Show the plan for a log's repair, ask the user, then make new keys and sign the new era's first entry.

    Returns this entry and the description of the plan. The description is empty if the user has seen it.
    Nothing changes before the user agrees.
    """
    check_root_key(config, root)
    question = f"Open a new era of {config.agency}'s log? It cannot be taken back."
    check_wanted(question, *_describe_plan(preview_era(config, decision, now())), yes=yes)
    planned = plan_era(config, decision, now())
    entry = sign_opening(
        apply_era(planned, passphrase_for(planned.rotation, config.directory, passphrase_file)), root
    )
    return entry, _describe_plan(planned.era) if yes else []


def _opening_value(entry: Entry) -> dict[str, Any]:
    """Summarise the first entry of a repaired log as JSON: reason, and kept, moved and rejected entries."""
    card, reconcile = opening_parts(entry)
    return {
        "entry_id": entry.header.entry_id.hex(),
        "origin": card.origin,
        "card": card.number,
        "reason_code": reconcile.reason_code,
        "kept": repair.head_value(reconcile.kept),
        "closes": [repair.head_value(head) for head in reconcile.closes],
        "moved": reconcile.moved[0],
        "rejected": reconcile.rejected[0],
    }


def _describe_opening(entry: Entry) -> list[Part]:
    """Describe the first entry of a repaired log in words: reason, and kept, moved and rejected entries."""
    value = _opening_value(entry)
    kept = value["kept"]
    return [
        f"{value['origin']}, card {value['card']}: {_REASON[value['reason_code']]}",
        f"  kept: the first {kept['size']} entries of era {kept['era']}, root {kept['root'][:16]}…",
        f"  closed: {len(value['closes'])} other ends of the log; moved from them: {value['moved']} "
        f"entries, rejected: {value['rejected']}",
    ]


def _describe_rejected(entries: Sequence[Mapping[str, str]]) -> Iterator[str]:
    """Yield a line for each broken rule, with the number of entries that the repair rejects for this rule."""
    if not entries:
        yield "  rejected: nothing"
    for rule, count in sorted(Counter(entry["rule"] for entry in entries).items()):
        yield f"  rejected: {_count_text(count)} under {rule}; may be appended later"


def _count_text(number: int) -> str:
    """Return "1 entry" or "N entries"."""
    return f"{number} {'entry' if number == 1 else 'entries'}"


def _next_steps(directory: Path, target: Path | None, next_era: repair.PlannedEra) -> list[str]:
    """Return the lines that say which command to type after ``repair plan``."""
    if target is None:
        return [
            "Nothing was changed. Next, one of:",
            f"  pledger repair plan --dir {directory} -o era.draft     (the root key is on another machine)",
            f"  pledger repair open --dir {directory}                  (the root key is here)",
        ]
    return [
        f"drafted: {target}; the new keys are in {directory / NODE_KEY_FILE}",
        f"  next, where the root key is kept: pledger repair sign {target} --root-key root.key -o era.entry "
        f"{registrar_options(planned_card(next_era))}",
    ]
