"""Tests whether the node's replica can be restored, and whether that would pause. The node may run."""

from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass

from ledger.errors import LedgerError, MissingData
from node.admin.backups.backup import verify_logs
from node.admin.folder.keys import check_root_key
from node.admin.folder.scratch import scratch_folder
from node.admin.repair.completeness import LOG_WENT_ON, Evidence, doubts_about, judge_era
from node.admin.repair.eras import preview_era
from node.admin.repair.offers import Offer, Offers, SealedReplica
from node.admin.repair.plan import Operator, Replica, Wishes
from node.admin.repair.procedures import rebuilt_if_lost
from node.admin.repair.rebuild_log import public_end
from node.admin.repair.recovery import compare_sources
from node.admin.repair.replicas import (
    UnpackedReplica,
    asked_offers,
    choose_replica,
    downloaded,
    in_scratch,
    partners_without,
    unpack_replica,
)
from node.admin.repair.restore import RESTORED, plan_restore
from node.admin.repair.sources import extent_of, held_copies
from node.directory.config import Config
from node.directory.rosters import load_rosters
from node.directory.running import running_process
from node.partners.partner import LATE_MS
from node.partners.segments import PADDED_BYTES_MIN, SegmentFolder, intact_header
from node.service.node import open_node
from node.store import status_files
from node.store.rollback_guard import read_if_sound
from pledger.base.files import disk_errors, is_folder

ROOM_FACTOR = 3
"""Room for the test of a replica, as a multiple of its size: the download, and the databases."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Rehearsal:
    """What the test of a replica has found."""

    made_s: int
    records: int | None
    """None if the replica was not opened, for lack of the root key."""
    faults: Sequence[str]
    """Why its log fails verification."""
    weak: Mapping[str, str]
    """The agencies that should hold a whole, current copy and do not, with the reason."""
    doubts: Sequence[str]
    """Why a restore now would pause families."""
    has_lost_decisions: bool
    """Whether an earlier repair has given up confirmed decisions that a partner holds."""


def rehearse(wishes: Wishes, operator: Operator) -> Rehearsal:
    """Test each holder's copy of a replica; with the root key, also restore it into a temporary folder.

    What the node shows of its own state is read first, or the replica would seem to lag.
    """
    folder = plan_restore(wishes.directory, operator.now())
    guard = read_if_sound(folder.data)
    with rebuilt_if_lost(wishes.directory, wishes.rebuild) as config:
        if root := operator.root_key():
            check_root_key(config, root)
        log_end = (0, 0)
        with suppress(MissingData):  # the silent agencies are named below
            log_end = public_end(config)
        with asked_offers(config, config, operator) as offers:
            doubts = list[str]()
            if not (wishes.source or running_process(folder.data)):
                sources = compare_sources(config, held_copies(config, offers), wishes, operator)
                doubts += [f"the {sources.newest} is newer"] if sources.newest != "replica" else []
            number = wishes.source.number if isinstance(wishes.source, Replica) else 1
            offer = choose_replica(config, offers, number, operator)
            with scratch_folder(folder.data, ROOM_FACTOR * _size_of(config, offer)) as stage:
                download, found, faults = _try_restore(in_scratch(config, stage), offers, offer, operator)
        last = download.last
        promise = found.confirming_roster if found else len(load_rosters(config)[0]) * bool(last.entries)
        doubts += doubts_about(config, download, offers, promise, guard)
        doubts += [LOG_WENT_ON] if last.entries and log_end > (last.era, last.entries) else []
        evidence = Evidence(proof="replica", doubts=doubts, restored=last.extent)
        rehearsal = Rehearsal(
            made_s=download.head.time_ms // 1000,
            records=found.records if found else None,
            faults=faults,
            weak=_weak_copies(config, offers, offer),
            doubts=_with_era(config, evidence, operator),
            has_lost_decisions=bool(status_files.read_late_note(folder.data).found),
        )
    if found and not faults and is_folder(folder.data):
        note = status_files.RehearsalNote(checked_s=int(operator.now().timestamp()))
        status_files.write_note(folder.data / status_files.REHEARSAL_FILE, note)
    return rehearsal


def _with_era(config: Config, evidence: Evidence, operator: Operator) -> Sequence[str]:
    """Return all doubts of a restore. Its era is planned on the node's own copy of the log, if it has one."""
    with suppress(LedgerError):
        if extent_of(config) == evidence.restored:
            era = preview_era(config, RESTORED, operator.now()).plan.reconcile
            return judge_era(config, era, evidence)[1]
    return evidence.doubts


def _try_restore(
    stage: Config, offers: Offers, offer: Offer, operator: Operator
) -> tuple[SealedReplica, UnpackedReplica | None, list[str]]:
    """Download a replica, and open it if there is a root key; also return why its log fails verification."""
    with downloaded(offers, offer, stage.data, operator) as download:
        if (root := operator.root_key()) is None:
            return download, None, []
        found = unpack_replica(download, stage, root, operator)
    with (
        closing(open_node(stage, operator.passphrase(), is_vouched=False)) as node,
        operator.step("verifying") as progress,
    ):
        report = verify_logs(node, progress)
    problems = report.problems if report.verdict == "failed" else ()  # a replica has no other logs
    return download, found, [f"{problem.log or '-'}: {problem}" for problem in problems]


def _size_of(config: Config, offer: Offer) -> int:
    """Return the size of a replica: that of the node's own segments, or else the least that it can have."""
    own = SegmentFolder(config.data, config.agency).path_of(offer.head.generation, 1).parent
    with disk_errors(own):
        return max(sum(path.stat().st_size for path in own.glob("*")), offer.head.number * PADDED_BYTES_MIN)


def _weak_copies(config: Config, offers: Offers, offer: Offer) -> dict[str, str]:
    """Return the agencies that should hold a whole, current copy of a replica and do not, with the reason."""
    newest_ms = max(offer.head.time_ms, _last_written_ms(config))
    late = (copy for copy in offer.copies if newest_ms - copy.head.time_ms >= LATE_MS)
    return {
        **dict.fromkeys(partners_without(config, offers, [offer]), "it does not have this replica"),
        **{copy.source.agency: "its copy lacks the newest changes" for copy in late},
        **offers.silent,
        **offers.faults,
    }


def _last_written_ms(config: Config) -> int:
    """Return the time of the last state that the node has prepared for its partners; 0 if there is none."""
    folder = SegmentFolder(config.data, config.agency)
    for generation in folder.generations()[-1:]:
        for number in folder.numbers(generation)[-1:]:
            if header := intact_header(folder.read(generation, number), generation, number):
                return header.time_ms
    return 0
