"""Draws sequences from seeds, and plays them. As text, a sequence is "3 marks dead_disk remedy:2 reboot"."""

import tempfile
import traceback
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from random import Random

from tests.drill.accidents import Drill
from tests.drill.clones import WAYS
from tests.drill.confirmed import Excuses
from tests.drill.damage import HARMS, PAGED_TABLES, STATES
from tests.drill.destruction import CIRCUMSTANCES
from tests.drill.families import Families
from tests.drill.oracle import check_end
from tests.drill.pauses import Repair
from tests.drill.region import Region
from tests.support.home_folder import empty_backup_folder

WORK = ("marks", "new_clerk", "backup", "reboot")
RESTORES = ("dead_disk", "lost_databases", "lost_databases_and_boot", "backup_cut_short", "lost_server")
OF_TWO_PARTNERS = ("partners_restart", "late_partner")
"""The disk dies, and both partners have a part in the accident."""
SNAPSHOTS = ("snapshot_put_back", "snapshot_put_back_and_boot", "early_snapshot_put_back")
CLONES = ("two_copies", "decision_at_clone")
SIGNINGS = (
    *SNAPSHOTS,
    *CLONES,
    "stolen_folder",
    "new_address",
    "address_in_settings",
    "all_addresses",
)
THIEFS_ERAS = ("thiefs_era", "thiefs_era_and_stop", "stop_and_thiefs_era")
ROOT_THEFTS = ("thiefs_card", "thiefs_card_and_stop", *THIEFS_ERAS)
SEQUELS = {
    "stolen_folder": ("forged_entries", "forged_branch", "late_branch"),
    "thiefs_card": ("voided_grant",),
    **dict.fromkeys(THIEFS_ERAS, ("forged_era",)),
}
"""What a thief may do right after each theft."""
KILLS = ("killed_command", "killed_node")
OF_PARTNERS = ("partner_vanishes", "agency_leaves", "partners_dead_disk")
HEALING = ("damaged_leaf", "damaged_hash", "damaged_copy", "damaged_copy_hash", "damaged_record")
LASTING = ("damaged_only_leaf", "damaged_own_record", "malformed_page")
DAMAGE = (*HEALING, *LASTING)
"""The damage that must heal, and the damage that needs a restore."""
ACCIDENTS = (
    *DAMAGE,
    *RESTORES,
    *OF_TWO_PARTNERS,
    *SIGNINGS,
    *ROOT_THEFTS,
    *KILLS,
    *OF_PARTNERS,
    "lost_answer",
    "lost_laptop",
    "expired_certificate",
    "restore_beside",
    "database_goes_back",
    "killed_in_decision",
    "new_keys",
)
"""The accidents of which two or three are drawn. A server with partners is also `destroyed`."""
HARMLESS = (
    *HEALING,
    *KILLS,
    *OF_PARTNERS,
    "killed_in_decision",
    "lost_answer",
    "lost_laptop",
    "expired_certificate",
    "restore_beside",
    "new_address",
    "address_in_settings",
    "all_addresses",
    "new_keys",
)
"""The accidents in which the district loses nothing, so that they must pause nothing."""
ON_POSTGRES = {
    *HARMLESS,
    *LASTING,
    *OF_TWO_PARTNERS,
    "database_goes_back",
    "dead_disk",
    "backup_cut_short",
    "lost_server",
} - {"restore_beside", "malformed_page"}
"""The other accidents copy, delete or change the databases as files in the folder."""
FROM_REPLICA = (*LASTING, "lost_server", "partners_restart")
"""The accidents after which a replica has to bring back everything."""
KEEP_CONFIRMED = {*HARMLESS, *RESTORES, *OF_TWO_PARTNERS, *SNAPSHOTS, *CLONES, "destroyed"} - {
    *HEALING,
    *OF_PARTNERS,
}
"""The accidents after which the partners have all that was confirmed, so that no pause excuses a loss."""
NEED_RESENDING = {*CLONES, *HEALING, *ROOT_THEFTS, "stolen_folder", "database_goes_back"}
"""The accidents after which the log may have entries whose content only the staff's computers have."""
WITH_FAMILIES = ("families", "killed_in_decision", "destroyed", "decision_at_clone", *OF_TWO_PARTNERS)
LONG_REMEDIES = (*RESTORES, *OF_TWO_PARTNERS, *LASTING, *ROOT_THEFTS, "stolen_folder")
GUARD_OPERATIONS = 2
"""The rollback guard is renamed, and then its folder is synced."""
RESTORE_OPERATIONS = 50
SIGNING_OPERATIONS = 6
"""About how many file operations a restore or the cure of a theft takes, and how many a repair."""


def draw_sequence(seed: int) -> str:
    """Return the number of agencies, and two or three accidents with work and remedies between them."""
    random = Random(seed)
    agencies = random.randint(1, 4)
    accidents = list[str]()
    has_postgres = random.random() < 0.25
    steps = ["postgres"] if has_postgres else []
    has_replicas = agencies > 1 and random.random() < 0.75
    if agencies > 1 and not has_replicas:
        steps.append("replication_off")
    for _ in range(random.randint(2, 3)):
        possible = _possible(agencies, accidents, has_replicas=has_replicas)
        accident = random.choice([name for name in possible if name in ON_POSTGRES or not has_postgres])
        if accident in KILLS:
            is_long = accident == "killed_command" and accidents[-1] in LONG_REMEDIES
            operations = RESTORE_OPERATIONS if is_long else SIGNING_OPERATIONS
            steps.append(f"{accident}:{random.randrange(operations)}")
        else:
            needs_partner = {"lost_server", *DAMAGE} if agencies == 2 else {"damaged_copy_hash"}
            takes_last_copy = accident in OF_PARTNERS and needs_partner & set(accidents)
            if set(accidents) & {*ROOT_THEFTS, "late_partner"} or takes_last_copy:
                steps.append("remedy")
            elif accidents:
                steps += random.choice([[], [f"remedy:{random.randint(1, 2)}"], ["remedy"]])
            steps += _work_before(accident, random)
            steps.append(":".join(map(str, [accident, *_arguments(accident, random)])))
        accidents.append(accident)
    steps = list(_with_sequels(agencies, steps, Random(f"thieves {seed}")))
    if has_replicas:
        steps = _with_destruction(agencies, steps, Random(f"destruction {seed}"))
    return " ".join([str(agencies), *steps])


def _with_destruction(agencies: int, steps: Sequence[str], random: Random) -> list[str]:
    """Destroy the server before or after the other accidents. A restored node has left PostgreSQL."""
    possible = [name for name in CIRCUMSTANCES if name != "holder_silent" or agencies > 2]
    destruction = [f"destroyed:{random.choice(possible)}:{random.randrange(1000)}"]
    if random.random() < 0.2:
        destruction.append(f"killed_command:{random.randrange(RESTORE_OPERATIONS)}")
    keeps_partners = not {"partner_vanishes", "agency_leaves"} & set(steps)
    if keeps_partners and (steps[0] == "postgres" or random.random() < 0.5):
        return [*steps, "remedy", *destruction]
    return [*destruction, "remedy", *steps]


def _arguments(accident: str, random: Random) -> list[str | int]:
    if accident == "killed_in_decision":
        return [random.randrange(GUARD_OPERATIONS)]
    if accident == "late_partner":
        return [random.randrange(1000)]
    if accident == "decision_at_clone":
        return [random.choice(WAYS)]
    if accident == "malformed_page":
        return [random.choice(PAGED_TABLES), random.choice(STATES)]
    if accident in DAMAGE:
        return [random.choice(HARMS), random.choice(STATES), random.randrange(1000)]
    return []


def _with_sequels(agencies: int, steps: Sequence[str], random: Random) -> Iterator[str]:
    """Yield the steps, and after most thefts what the thief does next."""
    for index, step in enumerate(steps):
        sequels = list(SEQUELS.get(step, ()))
        if agencies - steps[:index].count("partner_vanishes") == 1:  # nobody would copy the thief's log
            sequels = [sequel for sequel in sequels if sequel == "voided_grant"]
        if any(later.startswith(KILLS) for later in steps[index + 1 : index + 2]):  # it needs the remedy
            sequels = [sequel for sequel in sequels if sequel != "late_branch"]
        if not sequels or random.random() < 0.2:
            yield step
        elif (sequel := random.choice(sequels)) == "voided_grant":
            yield from (step, sequel)
        else:
            yield from ("accomplice", step, sequel)


def _work_before(accident: str, random: Random) -> list[str]:
    families = "families_say_no" if random.random() < 0.2 else f"families:{random.randrange(1000)}"
    work = [*random.sample(WORK, random.randint(0, 2)), families]
    random.shuffle(work)
    if accident == "database_goes_back":
        work.insert(random.randint(0, work.index(families)), random.choice(["log_copied", "keys_copied"]))
    return work


def _possible(agencies: int, before: Sequence[str], *, has_replicas: bool) -> list[str]:
    """Return the accidents that can come next. A kill needs a remedy to strike, and is then likely."""
    impossible = set(KILLS)
    if agencies == 1 or set(before) & set(OF_PARTNERS):  # the rest must stay enough for a vote
        impossible.update(OF_PARTNERS)
    if "agency_leaves" in before:
        impossible.update(("stolen_folder", "lost_laptop", "new_address", "new_keys"))  # these write entries
        impossible.update(("damaged_hash", "damaged_copy_hash", "damaged_own_record"))  # and these may
    is_alone = agencies - before.count("partner_vanishes") == 1
    if is_alone or "agency_leaves" in before or not has_replicas:
        impossible.add("lost_server")
    if is_alone or "agency_leaves" in before:  # the clone would not record
        impossible.add("decision_at_clone")
    if agencies < 3 or set(before) & set(OF_PARTNERS) or not has_replicas:
        impossible.update(OF_TWO_PARTNERS)
    impossible.update(
        ("damaged_leaf", "damaged_copy", "damaged_copy_hash") if is_alone else ["damaged_only_leaf"]
    )
    if agencies == 1:  # nobody would hear of the era
        impossible.update(THIEFS_ERAS)
    if set(before) & {*ROOT_THEFTS, "agency_leaves", "partner_vanishes"}:
        impossible.update(ROOT_THEFTS)
    if agencies == 1 and set(before) & set(ROOT_THEFTS):  # only the lost folder would have the vote
        impossible.update((*RESTORES, *LASTING, *SNAPSHOTS))
    possible = [accident for accident in ACCIDENTS if accident not in impossible]
    possible += 5 * ["database_goes_back"]  # it stands for two databases in two stores
    possible += 4 * possible.count("lost_server") * ["lost_server"]  # the only accident that needs a replica
    possible += 2 * [accident for accident in possible if accident in DAMAGE]  # each has four forms
    possible += 5 * [name for name in possible if name in (*OF_TWO_PARTNERS, "decision_at_clone", "new_keys")]
    if "new_keys" in before:
        possible += 15 * [name for name in possible if name in SNAPSHOTS]
    if before and before[-1] in (*RESTORES, *OF_TWO_PARTNERS, *LASTING, *SIGNINGS, *ROOT_THEFTS):
        possible += 4 * ["killed_command"] + 2 * ["killed_node"]
    elif before and before[-1] not in KILLS:
        possible += 2 * ["killed_command"]
    return possible


@dataclass(frozen=True, kw_only=True)
class Outcome:
    """How a sequence has ended. ``failure`` is empty if all is well."""

    failure: str
    transcript: str
    decisions: set[str]
    commands: Mapping[tuple[str, ...], int]
    kills: int
    unnoticed: set[str]
    found: Sequence[str]
    """What had been confirmed, and was found after a repair."""
    repairs: Sequence[Repair]
    """The repairs that have opened an era."""


def play(sequence: str, *, has_fresh_processes: bool = False) -> Outcome:
    agencies, *steps = sequence.split()
    failure = ""
    with (
        tempfile.TemporaryDirectory(prefix="drill-") as folder,
        empty_backup_folder(),
        Region(Path(folder)) as region,
    ):
        has_tls = "expired_certificate" in steps
        families = Families(region)
        has_families = any(step.startswith(WITH_FAMILIES) for step in steps)
        drill = Drill(region, families)
        region.confirmed.excuses = partial(_excuses, drill)
        region.found(
            int(agencies),
            has_tls=has_tls,
            has_replicas="replication_off" not in steps,
            has_fresh_processes=has_fresh_processes,
            before_backups=families.begin if has_families else lambda: None,
        )
        try:
            for step in (*steps, "remedy"):
                _take_step(drill, step)
                _visit(drill, families)
            drill.visitors.check_end()
            check_end(region)
        except Exception as error:  # noqa: BLE001 - any error is the outcome of the drill
            failure = f"{type(error).__name__}: {error}".partition("\n")[0]
            region.note(traceback.format_exc(-3))
    return Outcome(
        failure=failure,
        transcript="\n".join(region.transcript),
        decisions=drill.operators.decisions,
        commands=drill.commands,
        kills=region.district.kills,
        unnoticed=drill.visitors.unnoticed,
        found=region.confirmed.found,
        repairs=region.pauses.opened,
    )


def _excuses(drill: Drill) -> Excuses:
    region = drill.region
    unmended = set(drill.unmended)
    is_held = region.is_replicated and not unmended & set(OF_PARTNERS)
    losses = set[str]()
    if "database_goes_back" in unmended:
        losses |= {"rollback", "keys"}
    if unmended & {*CLONES, "late_partner"}:  # another copy has written, and the plan may not have heard it
        losses |= {"late branch", "late partner"}
    return Excuses(
        may_pause=unmended - set(KILLS) != {"partners_restart"},
        may_lose=not (is_held and unmended <= KEEP_CONFIRMED),
        may_go_unnoticed=not is_held and bool(unmended & set(SNAPSHOTS)),
        needs_resending=bool(unmended & NEED_RESENDING),
        losses=frozenset(losses),
    )


def _take_step(drill: Drill, step: str) -> None:
    name, *arguments = step.split(":")
    drill.region.check_confirmed()
    drill.region.note(f"== {step}")
    getattr(drill, name)(*(int(word) if word.isdigit() else word for word in arguments))
    if name in (*ACCIDENTS, "destroyed", "lost_server_and_replicas"):
        drill.unmended.append(name)
    if name in ACCIDENTS and name not in HARMLESS:
        drill.healing = None
        if name not in FROM_REPLICA:
            drill.survivors = None


def _visit(drill: Drill, families: Families) -> None:
    if not drill.unmended:
        drill.visitors.check_wanted_work()
    elif not set(drill.unmended) <= set(HARMLESS):
        families.expect_loss()
    drill.let_strangers_try()
