"""Opens a new era of the agency's log. This repairs a damaged log.

The steps are the same for a fork, a lost or stolen log key, a restored or rebuilt node, a wrong hour, and an
invalid end of the log:
- ``era plan`` shows which entries would be kept, moved and rejected, and makes the new keys.
- ``era sign`` signs the opening on the machine with the root key, which needs no network.
- ``era open`` stores the signed opening where the node reads it at the next start.

The files that pass between the machines contain no secrets. Planning changes only the key files.
"""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import click

from cli.commands.agency import (
    ROTATED,
    CardChanges,
    check_registrars,
    new_keys,
    registrar_option,
    registrar_options,
)
from cli.commands.agency_new import ROOT_KEY_FILE, read_root_key
from cli.terminal import output
from cli.terminal.options import (
    EXISTING_FILE,
    FILE,
    HEX32,
    command,
    directory_option,
    group,
    now,
    passphrase_option,
    root_passphrase_option,
    yes_option,
)
from cli.terminal.prompts import check_wanted
from ledger.crypto import SEED_BYTES, SigningKey
from ledger.days import hour_text
from ledger.errors import MissingData
from ledger.governance.authorization import PlacedCard
from ledger.governance.events import KEYS_MAX, REASONS, Card, Reconcile, Revoke, parse_governance
from ledger.origin import Origin, parse_origin
from ledger.records.entry import Entry
from node.directory.config import Config, load_config
from node.directory.opening_file import card_of, save_era_opening
from node.directory.rosters import load_rosters
from node.own_log.keyring import needed_keys
from node.reconcile import repair
from node.service.health import open_cosignature_history
from node.service.node import NODE_KEY_FILE
from node.witness.cosignature_history import CosignatureHistory
from pledger.answer import Part, Table
from pledger.base.files import PUBLIC_MODE, read_file, replace_file
from pledger.base.keyfile import SEALING, public_key_of, read_public_keys, use_of
from pledger.errors import Usage
from pledger.protocol.submission import ENTRY_FILE_BYTES_MAX, format_entry_file, parse_entry_file

FORK = "fork"
SECONDS_IN_HOUR = 3600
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
_TWO_WITNESSES = (FORK, "restored")
"""Reasons after which the witness key needs to be replaced. Another machine, or this machine before, may have
cosigned checkpoints that the node does not know. The node must not sign with the same key again."""


@dataclass(frozen=True, slots=True, kw_only=True)
class EraDecision:
    """The operator's decisions about a new era."""

    reason_code: str | None
    rotate: Sequence[str]
    """Uses of the keys to replace together with the log key."""
    revoke: Sequence[bytes]
    """Staff keys to revoke."""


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
    "pledger era plan --dir district-7 -o era.draft",
    "pledger era plan --dir district-7 --reason key_stolen --rotate node --rotate witness -o era.draft",
)
@decision_options
@click.option(
    "-o", "target", type=FILE, help="The draft, for `pledger era sign`; without it the plan is only shown."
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
    wish = EraDecision(reason_code=reason_code, rotate=rotate, revoke=revoke)
    foreseen = plan_era(load_config(directory), wish, passphrase_file if target else None, make=bool(target))
    if target is not None:
        replace_file(target, repair.format_draft(foreseen), mode=PUBLIC_MODE)
    registrars = [key.hex() for key in _planned_card(foreseen).registrar_keys]
    output.show(
        foreseen.value | {"draft": None if target is None else str(target), "registrars": registrars},
        *describe_plan(foreseen),
        *(_next_steps(directory, target, foreseen)),
    )


@command("sign", "pledger era sign era.draft --root-key /media/stick/root.key -o era.entry")
@click.argument("draft", type=EXISTING_FILE)
@click.option(
    "--root-key", "key_file", type=EXISTING_FILE, help="The root key's file; otherwise that of --dir."
)
@click.option("-o", "target", required=True, type=FILE, help="The signed opening.")
@registrar_option
@directory_option
@root_passphrase_option
def sign(
    draft: Path,
    key_file: Path | None,
    target: Path,
    registrars: Sequence[bytes],
    directory: Path,
    root_passphrase_file: Path | None,
) -> None:
    """Sign a drafted opening with the root key. Needs only the draft and the key file."""
    raw = read_file(draft, bytes_max=repair.DRAFT_BYTES_MAX)
    entry = repair.sign_draft(raw, read_root_key(key_file or directory / ROOT_KEY_FILE, root_passphrase_file))
    check_registrars(card_of(entry), registrars)
    replace_file(target, format_entry_file(entry), mode=PUBLIC_MODE)
    output.show(
        {"entry": str(target), **_opening_value(entry)},
        *_describe_opening(entry),
        f"signed in ledger {entry.header.ledger_id.hex()}: {target}",
        f"  next, on the node's machine: pledger era open {target} --dir (the agency's directory)",
    )


@command(
    "open",
    "pledger era open era.entry --dir district-7",
    "pledger era open --dir district-7 --root-key /media/stick/root.key",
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
        entry = parse_entry_file(read_file(entry_file, bytes_max=ENTRY_FILE_BYTES_MAX), str(entry_file))
        shown: list[Part] = _describe_opening(entry)
    else:
        wish = EraDecision(reason_code=reason_code, rotate=rotate, revoke=revoke)
        key_file = key_file or directory / ROOT_KEY_FILE
        if not key_file.is_file():
            raise Usage(
                "{key_file} is not here: plan with `pledger era plan -o era.draft`, sign that where the root "
                "key is kept, and give the signed file; or name the key with --root-key",
                key_file,
            )
        root = read_root_key(key_file, root_passphrase_file)
        entry, shown = confirm_and_sign(config, wish, root, passphrase_file, yes)
    origin = check_can_open(config, entry)
    save_era_opening(config.directory, entry)
    output.show(
        _opening_value(entry) | {"opening": str(config.directory / "era.entry")},
        *shown,
        f"the opening of era {origin.era} is put in {config.directory}",
        f"  next: stop the node and start it again: pledger node run --dir {directory}",
        f"  then: pledger node doctor --dir {directory}",
    )


COMMANDS = [group("era", "Repair the log with a new era: plan, sign, open.", plan, sign, open_command)]


def plan_era(
    config: Config, wish: EraDecision, passphrase_file: Path | None, *, make: bool
) -> repair.PlannedEra:
    """Plan the repair of the agency's log: which entries a new era keeps, moves and rejects.

    With ``make``, also make the new keys and store them in the key files. Raises `MissingData` if the node
    has nothing of its log, and `Usage` if no reason is known.
    """
    with open_cosignature_history(config) as cosignature_history:
        eras = cosignature_history.logs.eras(config.agency)
        if not eras and len(cosignature_history.rosters()[-1].agencies) == 1:
            raise MissingData(
                "the log of {agency} is not here, and no other agency has it: restore the newest backup "
                "(pledger restore)",
                config.agency,
            )
        if not eras:
            raise MissingData(
                "the log of {agency} is not here: start the node first (pledger node run), so that it "
                "fetches it back from the other agencies",
                config.agency,
            )
        newest, reason = eras[-1], _repair_reason(cosignature_history, eras, wish)
        if reason in _TWO_WITNESSES:
            wish = replace(wish, rotate=tuple(dict.fromkeys((*wish.rotate, "witness"))))
        before = cosignature_history.logs.state(newest).authority.card
        if before is None:
            raise MissingData(
                "{own} has no card: start the node first, so that it fetches its log back", newest
            )
        number = repair.next_number(cosignature_history.logs, newest)
        made = (
            _make_era_keys(config, before, wish, passphrase_file, number) if make else _placeholder_keys(wish)
        )
        changes = repair.EraChanges(
            log_key=made["log"],
            reason_code=reason,
            card=_card_changes(before.card, made),
            revokes=tuple(Revoke(key=key, suspect_from=None) for key in wish.revoke),
        )
        return repair.plan(cosignature_history, newest, int(now().timestamp()) // SECONDS_IN_HOUR, changes)


def describe_plan(foreseen: repair.PlannedEra) -> list[Part]:
    """Describe a planned repair: which entries are kept, moved and rejected, and where the branches part."""
    value = foreseen.value
    kept, moved, rejected = value["kept"], value["moved"], value["rejected"]
    certified = value["certified"]
    parts: list[Part] = [
        f"{foreseen.origin} would be opened at {hour_text(value['hour'])}: {_REASON[value['reason_code']]}",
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


def check_can_open(config: Config, entry: Entry) -> Origin:
    """Check that this node can restart its log with a signed first entry; return the name of the new era.

    Raises `Usage` if the entry is for another node, if it is old, or if this node does not have its keys.
    """
    card = card_of(entry)
    origin = parse_origin(card.origin)
    if (origin.ledger, origin.agency) != (config.ledger, config.agency):
        raise Usage(
            "this opens {origin}, but {directory} belongs to {ledger}/{agency}",
            origin,
            config.directory,
            config.ledger,
            config.agency,
        )
    with open_cosignature_history(config) as cosignature_history:
        newest = max((origin.era for origin in cosignature_history.logs.eras(config.agency)), default=0)
    if origin.era <= newest:
        raise Usage(
            "era {newest} of {agency} is here already: this opening of era {era} is old",
            newest,
            config.agency,
            origin.era,
        )
    path = config.directory / NODE_KEY_FILE
    stored = {(use_of(name), key) for name, key in read_public_keys(path).keys.items()}
    if missing := [use for use, key in needed_keys(card) if (use, key) not in stored]:
        raise Usage(
            "{path} lacks the {lacking} key that this opening names: put the key file there that "
            "`pledger era plan` changed, or plan again",
            path,
            ", ".join(missing),
        )
    return origin


def check_root_key(config: Config, root: SigningKey) -> None:
    """Raise `Usage` unless the newest roster in an agency's directory names this root key for the agency."""
    if load_rosters(config)[0][-1].agencies.get(config.agency) != root.public_key:
        raise Usage(
            "this is not the root key of {agency}: give the right file with --root-key", config.agency
        )


def confirm_and_sign(
    config: Config, wish: EraDecision, root: SigningKey, passphrase_file: Path | None, yes: bool
) -> tuple[Entry, list[Part]]:
    """Show the plan for a log's repair, ask the user, then make new keys and sign the new era's first entry.

    Returns this entry and the description of the plan. The description is empty if the user has seen it.
    Nothing changes before the user agrees.
    """
    check_root_key(config, root)
    question = f"Open a new era of {config.agency}'s log? It cannot be taken back."
    check_wanted(question, *describe_plan(plan_era(config, wish, None, make=False)), yes=yes)
    foreseen = plan_era(config, wish, passphrase_file, make=True)
    entry = repair.sign_draft(repair.format_draft(foreseen), root)
    return entry, describe_plan(foreseen) if yes else []


def _repair_reason(cosignature_history: CosignatureHistory, eras: Sequence[Origin], wish: EraDecision) -> str:
    """Return why the log is repaired: the operator's reason, or a known fork; else raise `Usage`."""
    if wish.reason_code is not None:
        return wish.reason_code
    if cosignature_history.forks.is_forked(eras[-1]):
        return FORK
    raise Usage(
        "no fork of {eras} is known here: give the reason with --reason ({reasons})",
        eras[-1],
        ", ".join(REASONS),
    )


def _make_era_keys(
    config: Config, before: PlacedCard, wish: EraDecision, passphrase_file: Path | None, number: int
) -> dict[str, bytes]:
    """Make new keys for the repaired log, store them in the key files, and return the public keys by use.

    Raises `Usage` if the node's key file is missing.
    """
    path = config.directory / NODE_KEY_FILE
    if not path.exists():
        raise Usage(
            "{path} is not here: put back the copy that was kept apart, even an old one; its log "
            "key may be lost, but without its master key no record in the key database opens",
            path,
        )
    changes = CardChanges(rotate=["log", *wish.rotate], add=(), drop=(), void_from=None, urls=())
    return new_keys(config.directory, before, changes, passphrase_file, number)


def _placeholder_keys(wish: EraDecision) -> dict[str, bytes]:
    """Return random public keys for a plan that is only shown. Nobody has the secrets of these keys."""
    return {use: public_key_of(use, os.urandom(SEED_BYTES)) for use in ("log", *wish.rotate)}


def _card_changes(card: Card, made: Mapping[str, bytes]) -> dict[str, Any]:
    """Return the fields of the agency's card that change because keys were made anew, except the log key."""
    changed: dict[str, Any] = {}
    for use in ("witness", "node", SEALING):
        if use in made:
            changed[f"{use}_key"] = made[use]
    if "desk" in made:
        changed["desk_keys"] = (made["desk"], *card.desk_keys)[:KEYS_MAX]
    if "registrar" in made:
        changed["registrar_keys"] = (made["registrar"],)
    return changed


def _opening_parts(entry: Entry) -> tuple[Card, Reconcile]:
    """Return the card and the `Reconcile` record in the first entry of a repaired log; else raise `Usage`."""
    records = [parse_governance(body) for body in entry.bodies]
    reconcile = next((record for record in records if isinstance(record, Reconcile)), None)
    if reconcile is None:
        raise Usage("this is not the opening of a later era: it does not say what is kept")
    return card_of(entry), reconcile


def _opening_value(entry: Entry) -> dict[str, Any]:
    """Summarise the first entry of a repaired log as JSON: reason, and kept, moved and rejected entries."""
    card, reconcile = _opening_parts(entry)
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


def _planned_card(foreseen: repair.PlannedEra) -> Card:
    """Return the agency's new card of keys from the plan for a log's repair."""
    records = map(parse_governance, foreseen.plan.bodies)
    return next(record for record in records if isinstance(record, Card))


def _next_steps(directory: Path, target: Path | None, foreseen: repair.PlannedEra) -> list[str]:
    """Return the lines that say which command to type after ``era plan``."""
    if target is None:
        return [
            "Nothing was changed. Next, one of:",
            f"  pledger era plan --dir {directory} -o era.draft     (the root key is on another machine)",
            f"  pledger era open --dir {directory}                  (the root key is here)",
        ]
    return [
        f"drafted: {target}; the new keys are in {directory / NODE_KEY_FILE}",
        f"  next, where the root key is kept: pledger era sign {target} --root-key root.key -o era.entry "
        f"{registrar_options(_planned_card(foreseen))}",
    ]
