"""Words the plan of a repair: its source, what is kept, moved and rejected, and whether anything pauses."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from cli.commands.agency.loss_text import pause_lines
from cli.commands.agency.source_text import replica_line, time_text
from cli.wording.answer import Part, Table
from ledger.days import hour_text
from ledger.entry import Entry
from ledger.forks.reasons import KEY_STOLEN
from ledger.governance.public_records import HEADS_MAX
from ledger.rules import RULES
from node.admin.repair.eras import opening_parts
from node.admin.repair.plan import Backup, Database, LostDecisions, NewKeys, RepairPlan, Replica
from node.reconcile import new_era
from pledger.i18n import current, say, translated
from pledger.theme.fork_drawing import fork_lines

ENTRIES_SHOWN = 50
"""Maximum number of entry ids in the table. ``--json`` shows all of them."""
_REASON = {
    "fork": "the log has two histories",
    "key_lost": "the log key is lost",
    "key_stolen": "somebody else has the server's keys",
    "restored": "the node was restored from a backup, or rebuilt, or its database went back",
    "wrong_hour": "the last entries are dated in the future",
    "invalid_tail": "the log ends with an invalid entry",
    "root_changed": "the agency has a new root key",
}
"""The explanation of each reason for a new era."""
_SOURCES = {Database: "database", Backup: "backup", Replica: "replica", NewKeys: "new_keys"}


def plan_value(plan: RepairPlan) -> dict[str, Any]:
    """Return a plan's source and pause as JSON. The pause is unknown if the source was not opened."""
    return {
        "source": _SOURCES[type(plan.source)],
        "made": plan.made_s,
        "is_paused": None if plan.doubts is None else bool(plan.doubts),
        "doubts": plan.doubts,
    }


def describe_plan(plan: RepairPlan) -> list[Part]:
    """Describe a plan in words, alike for the question and for a preview."""
    parts: list[Part] = [*_source_lines(plan), *(_describe_era(plan.era) if plan.era else ())]
    if plan.doubts is None:
        return [*parts, say("To see what is kept, and whether anything pauses, add --root-key.")]
    return [*parts, *pause_lines(plan.doubts, has_new_keys=isinstance(plan.source, NewKeys))]


def _source_lines(plan: RepairPlan) -> Iterator[str]:
    made = time_text(plan.made_s) if plan.made_s else "?"
    match plan.source:
        case Backup(file):
            yield say("The node would go on from the backup {file}, of {made} UTC.", file=file, made=made)
        case Replica():
            yield say("The node would go on from the replica of {made} UTC.", made)
            yield say(
                "A thief of the node's keys can change its replicas. After a break-in, restore a backup "
                "instead, with --ignore-replicas."
            )
        case NewKeys() if plan.given_up:
            yield f"new keys give up {replica_line(plan.given_up)}"


def describe_lost_decisions(plan: LostDecisions) -> list[str]:
    """Describe what is done about confirmed decisions that only a partner holds."""
    lines = [
        say(
            "{agency} holds confirmed decisions up to {made} UTC, which this node lacks.",
            agency=agency,
            made=time_text(time_s),
        )
        for agency, time_s in plan.replicas.items()
    ]
    if plan.families is None:
        return [*lines, say("That replica was not opened, so no family can be named.")]
    found = say("Families whose requests or links differ: {count}. Only they can repeat them.", plan.families)
    return [*lines, found]


def _describe_era(next_era: new_era.PlannedEra) -> list[Part]:
    value = next_era.value
    return [
        f"{next_era.origin} would be opened at {hour_text(value['hour'])}: {_REASON[value['reason_code']]}",
        *fork_lines(next_era.graph, current()),
        *_describe_rejected(value["rejected"]),
        *(
            f"  the revoked staff key {key[:16]}… would be valid again: add --revoke {key}"
            for key in value["lost_revokes"]
        ),
        *_describe_unclosed(next_era),
        *([_authors_table(next_era)] if value["reason_code"] == KEY_STOLEN else []),
    ]


def _describe_unclosed(next_era: new_era.PlannedEra) -> Iterator[str]:
    if next_era.unclosed:
        yield say(
            "  branches left out: {branches}. A repair closes at most {most}, and only those of earlier "
            "eras. If your staff have recorded there, repeat the repair afterwards with --reason fork",
            branches=next_era.unclosed,
            most=HEADS_MAX,
        )


def _authors_table(next_era: new_era.PlannedEra) -> Table:
    """Count the kept and the moved entries of each key, so that the operator can spot a thief's entries."""
    kept = Counter(next_era.kept_by_author)
    moved = Counter(leaf.header.author for leaf in next_era.plan.lists.moved)
    rows = [[key.hex(), kept[key], moved[key]] for key in kept + moved]
    return Table(columns=["author", "kept", "moved"], rows=rows)


def plan_tables(next_era: new_era.PlannedEra) -> Iterator[Part]:
    """Yield the table of the entries that a repair would move and reject."""
    value = next_era.value
    entries = [[entry_id[:16], "moved", ""] for entry_id in value["moved"]]
    entries += [[entry["entry_id"][:16], "rejected", entry["rule"]] for entry in value["rejected"]]
    if entries:
        yield Table(columns=["entry", "would be", "rule"], rows=entries[:ENTRIES_SHOWN])
    if len(entries) > ENTRIES_SHOWN:
        yield f"and {len(entries) - ENTRIES_SHOWN} more entries (--json lists them)"


def opening_value(entry: Entry) -> dict[str, Any]:
    """Summarise the first entry of a repaired log as JSON: reason, and kept, moved and rejected entries."""
    card, reconcile = opening_parts(entry.bodies)
    return {
        "entry_id": entry.header.entry_id.hex(),
        "origin": card.origin,
        "card": card.number,
        "reason_code": reconcile.reason_code,
        "kept": new_era.head_value(reconcile.kept),
        "closes": [new_era.head_value(head) for head in reconcile.closes],
        "moved": reconcile.moved[0],
        "rejected": reconcile.rejected[0],
    }


def describe_opening(bodies: Sequence[bytes]) -> list[Part]:
    """Describe the first entry of a repaired log in words: reason, and kept, moved and rejected entries."""
    card, reconcile = opening_parts(bodies)
    kept = reconcile.kept
    return [
        f"{card.origin}, card {card.number}: {_REASON[reconcile.reason_code]}",
        f"  kept: the first {kept.size} entries of era {kept.era}, root {kept.root.hex()[:16]}…",
        f"  branches closed: {len(reconcile.closes)}; entries moved from them: {reconcile.moved[0]}, "
        f"rejected: {reconcile.rejected[0]}",
    ]


def _describe_rejected(entries: Sequence[Mapping[str, str]]) -> Iterator[str]:
    """Yield a line for each broken rule, with the number of entries that the repair rejects for this rule."""
    if not entries:
        yield "  rejected: nothing"
    for rule, count in sorted(Counter(entry["rule"] for entry in entries).items()):
        yield say(
            "  rejected: {entries}, because {reason} ({rule})",
            entries=_count_text(count),
            reason=translated(RULES[rule].text),
            rule=rule,
        )


def _count_text(number: int) -> str:
    return f"{number} {'entry' if number == 1 else 'entries'}"
