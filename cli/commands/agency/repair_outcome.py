"""Prints what has become of a repair, and the next steps."""

import datetime
import os
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from cli.commands.agency.agency_prompts import forgotten_keys_lines, sign_command, warn_of_foreign_cards
from cli.commands.agency.node_commands import NodeCommands
from cli.commands.agency.repair_text import (
    describe_lost_decisions,
    describe_plan,
    opening_value,
    plan_tables,
    plan_value,
)
from cli.commands.agency.signed_records import plan_table
from cli.commands.agency.source_text import time_text
from cli.commands.agency.theft_text import grant_lines, new_root_lines, secret_lines, theft_value
from cli.terminal import output
from cli.wording.answer import Part
from ledger.errors import StoreError
from ledger.forks.reasons import AFTER_A_THEFT, KEY_STOLEN
from ledger.governance.public_records import card_in
from node.admin.repair.diagnosis import RESTORED, EraOutcome
from node.admin.repair.eras import FORK
from node.admin.repair.plan import Backup, Database, LostDecisions, NewKeys, Repaired, RepairPlan, Wishes
from node.admin.repair.theft import report_theft
from node.admin.repair.unpacking import OldSettings
from node.directory.config import FILE_NAME, load_config
from node.directory.opening_file import ERA_FILE, SignedRepair
from node.directory.stored_passphrase import read_stored_passphrase, store_passphrase, stored_passphrase_path
from node.service.file_inventory import NODE_KEY_FILE
from pledger.base.files import free_name
from pledger.base.system import as_typed
from pledger.i18n import say, translated


def show_plan(wishes: Wishes, plan: RepairPlan, stolen_on: datetime.date | None, draft: Path | None) -> None:
    """Print a plan that is not signed: a preview, or one whose ``draft`` has been written."""
    value = plan_value(plan) | {"draft": draft and str(draft)}
    parts = describe_plan(plan)
    if era := plan.era:
        registrars = card_in(era.plan.bodies).registrar_keys
        value = era.value | value | {"registrars": [key.hex() for key in registrars]}
        parts += plan_tables(era)
        if draft:  # otherwise the new keys are placeholders
            parts.append(plan_table(era, is_full=True))
        if plan.decision.reason_code in AFTER_A_THEFT:
            theft = report_theft(plan.config, era.plan.all_bodies, stolen_on)
            value |= theft_value(theft)
            parts += grant_lines(plan.config, theft)
    output.show(value, *parts, *_next_steps(wishes, plan, stolen_on, draft))


def _next_steps(
    wishes: Wishes, plan: RepairPlan, stolen_on: datetime.date | None, draft: Path | None
) -> Iterator[str]:
    directory = wishes.directory
    if draft and plan.era:
        if plan.decision.reason_code == KEY_STOLEN:
            yield say("The old registrar key is refused from now on, so finish the repair soon.")
        registrars = card_in(plan.era.plan.bodies).registrar_keys
        sign = sign_command(draft, free_name(Path("era.entry")), directory, registrars)
        yield f"drafted: {draft}; the new keys are in {directory / NODE_KEY_FILE}"
        yield f"  next, where the root key is kept: {sign}"
    elif isinstance(plan.source, Database):
        options = repair_options(wishes, plan, stolen_on)
        yield "Nothing was changed. To continue, run one of these:"
        yield f"  if the root key is here: pledger repair {options}"
        yield f"  if it is on another machine: pledger repair {options} -o era.draft"
    else:
        yield say("Nothing was changed. To continue, stop the node, and type this command without --dry-run.")


def repair_options(wishes: Wishes, plan: RepairPlan, stolen_on: datetime.date | None) -> str:
    """Return the options with which ``pledger repair`` makes a plan on the present database again."""
    decision = plan.decision
    words = ["--dir", str(wishes.directory), "--reason", decision.reason_code]
    for use in decision.rotate:
        words += ["--rotate", use]
    for key in decision.revoke:
        words += ["--revoke", key.hex()]
    for key in decision.registrars:
        words += ["--registrar", key.hex()]
    if decision.drops_other_registrars:
        words.append("--drop-other-registrars")
    words += ["--ignore-replicas"] if wishes.ignores_replicas else []
    for name in wishes.without:
        words += ["--without", name]
    if stolen_on:
        words += ["--stolen-on", stolen_on.isoformat()]
    return as_typed(words)


def show_opening(
    directory: Path,
    signed: SignedRepair,
    outcome: EraOutcome,
    value: Mapping[str, Any],
    shown: Sequence[Part] = (),
    *,
    stolen_on: datetime.date | None,
) -> None:
    """Print whether the node has applied the repair, and the next steps. Exit with code 3 if it failed to."""
    config = load_config(directory)
    value = _signed_value(directory, signed, outcome) | dict(value)
    commands = NodeCommands(config.directory)
    lines = {
        "open": say("The log is repaired. The node now writes to {origin}.", value["origin"]),
        "signed": say("The repair is signed. To apply it, start the node: {command}", commands.start),
    }
    not_open = say(
        "The repair is signed, but the node has not applied it: {reason}. Next: pledger node doctor "
        "--dir {dir}",
        reason=translated(outcome.reason),
        dir=commands.folder,
    )
    advice = []
    if value["reason_code"] in (FORK, RESTORED):
        advice.append(say("Ask each clerk to open pledger office, or to type: pledger outbox send"))
    if value["reason_code"] == RESTORED:
        advice += forgotten_keys_lines(config)
    if value["reason_code"] in AFTER_A_THEFT:
        theft = report_theft(config, signed.bodies, stolen_on)
        value |= theft_value(theft)
        advice += grant_lines(config, theft)
        if theft.has_new_root:
            advice += new_root_lines(config, theft)
        if value["reason_code"] == KEY_STOLEN:
            advice += secret_lines(config, theft)
    output.show(value, *shown, lines.get(outcome.state, not_open), *advice)
    if outcome.state not in lines:
        output.finish(output.INCOMPLETE)


def _signed_value(directory: Path, signed: SignedRepair, outcome: EraOutcome) -> dict[str, Any]:
    opening = str(directory.resolve() / ERA_FILE)
    return opening_value(signed.opening) | {"opening": opening, "is_open": outcome.state == "open"}


def show_restored(wishes: Wishes, repaired: Repaired, passphrase: str) -> None:
    """Print that a node's databases were replaced, and the next step."""
    directory = wishes.directory
    plan = repaired.plan
    commands = NodeCommands(directory)
    value = plan_value(plan) | {"directory": str(directory)}
    advice = []
    if plan.is_closed:
        step = f"next: {commands.first_start()}"
    elif repaired.signed and repaired.outcome:
        warn_of_foreign_cards(directory)
        value |= _signed_value(directory, repaired.signed, repaired.outcome)
        step = f"the log continues as {value['origin']}; start the node: {commands.first_start()}"
        advice = forgotten_keys_lines(load_config(directory))
    else:  # what the operator has chosen among the replicas must not be compared with them again
        has_chosen = wishes.ignores_replicas or not isinstance(plan.source, Backup)
        step = f"next: pledger repair --dir {commands.folder}{' --ignore-replicas' if has_chosen else ''}"
    lines = _new_keys_lines(plan) if isinstance(plan.source, NewKeys) else _restored_lines(directory, plan)
    output.show(value, *lines, *_store_passphrase(directory, passphrase), f"  {step}", *advice)


def _restored_lines(directory: Path, plan: RepairPlan) -> Iterator[str]:
    made = time_text(plan.made_s or 0)
    if plan.records is None:
        yield f"restored {directory.resolve()} as it was on {made} UTC"
    else:
        yield f"restored {directory.resolve()} as it was on {made} UTC, with {plan.records} records"
    if not plan.doubts:
        yield "  nothing that the node had confirmed is missing, so nothing is paused"
    if plan.lost_name:
        yield _left_over_line(plan.lost_name)
    if plan.old_stores:
        yield (
            f"  the node now uses files. Its old databases, {' and '.join(plan.old_stores)}, may still "
            "have all records, and erasures do not affect them"
        )
        yield (
            f"  if that server has survived, it may be newer. To compare, write these addresses into "
            f"{FILE_NAME} as log_store and key_store before you start the node, and type: pledger repair "
            f"--root-key ROOT_KEY --dir {NodeCommands(directory.resolve()).folder}"
        )
    if plan.old_settings:
        yield from _settings_lines(plan.old_settings)


def _new_keys_lines(plan: RepairPlan) -> Iterator[str]:
    yield f"{plan.config.agency} has new keys"
    yield _left_over_line(plan.lost_name)
    yield (
        "  the next backup sets the old keys aside, so earlier backups can still be opened, for up to 30 "
        "days after the last one was made"
    )
    yield (
        "  once the node is running, grant all staff their rights again (pledger staff grant); when they "
        "open pledger office, it uploads their records again. The records of staff who have left stay "
        "only on the school's computers"
    )
    if plan.has_new_settings:
        yield (
            f"  {FILE_NAME} was recreated for {plan.config.url}: add your own settings again, such as "
            "notify, or a load balancer in proxies"
        )
        yield (
            "  replication is on: if families have not had the notice that names the replicas, write "
            f"replication = false into {FILE_NAME} before you start the node"
        )


def _settings_lines(old: OldSettings) -> Iterator[str]:
    """Say what has become of the settings in a replica."""
    if old.offered:
        names = " and ".join(old.offered)
        yield f"  the replica's settings were not installed: read {names}, and copy what you need"
    if old.proxies:
        yield (
            f"  the node trusted these proxies too: {', '.join(old.proxies)}. If they are yours, add them to "
            f"proxies in {FILE_NAME}, or all visitors share one rate limit"
        )
    if old.stolen_keys:
        yield f"  {FILE_NAME} lists these stolen_keys again: {', '.join(old.stolen_keys)}"
    if old.config is None:
        yield f"  the replica has no valid {FILE_NAME}: if yours listed stolen_keys, add them again"


def _left_over_line(lost_name: str) -> str:
    return f"  erasures do not affect the old files in {lost_name}: to delete them, see pledger node doctor"


def _store_passphrase(directory: Path, passphrase: str) -> Iterator[str]:
    """Store the node's passphrase as ``init`` does, so that the node starts; yield what has happened.

    A stored passphrase is never replaced, because earlier backups may need it.
    """
    path = stored_passphrase_path(directory)
    if not os.path.lexists(path):
        try:
            store_passphrase(directory, passphrase)
        except StoreError as error:
            yield f"  the node's passphrase cannot be stored ({error}): write it into {path}"
        else:
            yield f"  the node's passphrase is now in {path}, so that the node starts without a question"
    elif read_stored_passphrase(directory) not in (None, passphrase):
        yield f"  {path} has another passphrase: move that file elsewhere, and write the node's into it"


def show_lost_decisions(plan: LostDecisions, *, is_done: bool) -> None:
    """Print what was done about confirmed decisions that only a partner holds, or what would be done."""
    value = {"origin": None, "lost_decisions": dict(plan.replicas), "families": plan.families}
    if not is_done:
        output.show(value, *describe_lost_decisions(plan), say("Nothing was changed."))
    elif plan.families:
        told = say("For 30 days, pledger office shows the clerks of these families' schools whom to ask.")
        output.show(
            value, told, say("Ask each clerk to open pledger office, or to type: pledger outbox send")
        )
    elif plan.families is None:
        output.show(value, say("Tell the schools that any family may have to repeat its recent changes."))
    else:
        output.show(value, say("No family has lost a request or a link, so nobody has to be asked."))
