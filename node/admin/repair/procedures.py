"""Carries out a repair from any source: the own database, a backup, a replica, or with new keys.

Each procedure prepares its databases, and ends in `_Repair._open_era`, which plans the era, decides on the
pause, asks the operator, and signs. Another source is prepared in a staging folder, so a refusal or a preview
changes no file of the node.
"""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from tempfile import TemporaryDirectory

from ledger.errors import Malformed, MissingData, StoreError
from ledger.forks.reasons import AFTER_A_THEFT
from ledger.sentence import Sentence
from node.admin.folder.keys import RootKey, check_root_key
from node.admin.membership.ballots import fetch_rosters
from node.admin.reach.clone_check import CopyCheck
from node.admin.repair import completeness, diagnosis, eras, restore
from node.admin.repair.completeness import Evidence, doubts_about, judge_era
from node.admin.repair.diagnosis import EraOutcome
from node.admin.repair.left_behind import note_old_stores
from node.admin.repair.limits import limit_warnings
from node.admin.repair.lost_decisions import settle_lost_decisions
from node.admin.repair.plan import (
    NO_CHANGES,
    Backup,
    BetterReplica,
    Database,
    LostDecisions,
    NeedsStop,
    NewerReplica,
    NewKeys,
    Operator,
    Rebuild,
    Repaired,
    RepairPlan,
    Replica,
    Wishes,
)
from node.admin.repair.rebuild_log import fetch_back, own_leaves
from node.admin.repair.recovery import (
    Recovery,
    ask_partners,
    check_heard,
    check_nothing_given_up,
    choose_source,
)
from node.admin.repair.replicas import asked_offers, choose_replica, downloaded, unpack_replica
from node.admin.repair.sources import HeldCopies, extent_of, held_copies
from node.admin.repair.unpacking import offer_settings
from node.directory.config import FILE_BYTES_MAX, FILE_NAME, Config, load_config, parse_config
from node.directory.opening_file import SignedRepair
from node.directory.rosters import ROSTER_DIRECTORY, has_left, load_rosters
from node.directory.running import running_process
from node.partners.segments import Header
from node.reconcile import new_era
from node.reconcile.pause import NO_PROOF, Pause, read_pause, write_pause
from node.service.agency_files import AgencyFiles, peer_addresses
from node.service.file_inventory import check_root_meets_no_link
from node.store.rollback_guard import read_if_sound
from pledger.base.files import read_file
from pledger.errors import Usage

PLANS_MAX = 3
"""Maximum number of attempts. A running node may append entries after the first plan, which outdates it, but
not while an opening is waiting."""
_PLAIN = ("", diagnosis.RESTORED, eras.FORK)
"""The reasons that a repair from another source serves too."""
_REPLACING = Sentence("the node's database has to be replaced, which takes the root key and a stopped node")


class _Previewed(Exception):
    """Ends a preview, so that its staging folder is deleted."""

    def __init__(self, plan: RepairPlan) -> None:
        self.plan = plan


def repair(wishes: Wishes, operator: Operator) -> Repaired | LostDecisions | None:
    """Mend a node as far as the goal says; return None if it needs nothing."""
    recovery = Recovery(source=wishes.source)
    if wishes.source is None:
        with rebuilt_if_lost(wishes.directory, wishes.rebuild) as config:
            if wishes.fetches:
                fetch_rosters(config)
            if (wishes.is_restore or wishes.rebuild) and (root := operator.root_key()):
                check_root_key(config, root)
            if wishes.rebuild is None:
                wishes.copies.check(config)
            recovery = choose_source(config, wishes, operator)
        if recovery.source is None:
            is_plain = wishes.decision == NO_CHANGES and not wishes.is_restore
            return settle_lost_decisions(config, wishes, operator) if is_plain else None
    try:
        return _Repair(wishes, operator, recovery).run()
    except _Previewed as previewed:
        return Repaired(plan=previewed.plan)


def post_opening(config: Config, signed: SignedRepair, copies: CopyCheck) -> tuple[bool, EraOutcome]:
    """Install a draft that was signed elsewhere; return whether it pauses, and what the node has done."""
    _, reconcile = eras.opening_parts(signed.opening.bodies)
    pause = read_pause(config.data, signed.opening) or judge_era(config, reconcile, Evidence())[0]
    eras.install_opening(config, signed, copies=copies)
    return pause.is_paused, diagnosis.wait_for_era(config, signed.opening)


@contextmanager
def rebuilt_if_lost(directory: Path, rebuild: Rebuild | None) -> Iterator[Config]:
    """Yield a node's settings: those in its folder, or those that ``rebuild`` writes into a temporary one."""
    if rebuild is None:
        yield load_config(directory)
        return
    with TemporaryDirectory(prefix="pledger-") as name:  # it gets only public files
        rebuild(Path(name))
        yield load_config(Path(name))


@dataclass(frozen=True, slots=True)
class _Repair:
    wishes: Wishes
    operator: Operator
    recovery: Recovery

    def run(self) -> Repaired:
        source = self.recovery.source
        assert source is not None, "something has to be done"
        if isinstance(source, Database):
            return self._keep_database(source)
        self._check_replaceable()
        folder = restore.plan_restore(self.wishes.directory, self.operator.now())
        if isinstance(source, Backup):
            return self._from_backup(source, folder)
        if (root := self.operator.root_key()) is None:
            raise self._without_root_key(source, folder)
        if isinstance(source, Replica):
            return self._from_replica(source, folder, root)
        return self._with_new_keys(folder, root)

    def _check_replaceable(self) -> None:
        wishes = self.wishes
        if (
            replace(wishes.decision, reason_code="") != NO_CHANGES
            or wishes.decision.reason_code not in _PLAIN
        ):
            raise Usage(
                "the node's database has to be replaced first, so nothing was changed. Repair once "
                "without --reason, --rotate, --revoke and --registrar, and then type this command again"
            )
        if wishes.goal == "preview":
            return
        resident = restore.plan_restore(wishes.directory, self.operator.now()).resident
        if wishes.goal == "draft" or (resident and running_process(resident.data)):
            raise NeedsStop(_REPLACING)
        check_root_meets_no_link(wishes.directory)
        restore.check_stopped(wishes.directory)

    def _without_root_key(self, source: Replica | NewKeys, folder: restore.RestorePlan) -> Exception:
        if self.wishes.goal != "preview" or folder.resident is None:
            return NeedsStop(_REPLACING)
        head = self.recovery.held.newest
        made_s = head.time_ms // 1000 if head else None
        return _Previewed(
            RepairPlan(source=source, config=folder.resident, decision=restore.RESTORED, made_s=made_s)
        )

    # The four procedures

    def _keep_database(self, source: Database) -> Repaired:
        wishes = self.wishes
        config = load_config(wishes.directory)
        decision = replace(wishes.decision, reason_code=source.reason)
        if wishes.fetches:
            self._fetch_own_log(config, source.reason)
        if in_doubt := eras.registrars_in_doubt(config, decision, self.operator.now()):
            decision = self.operator.review_registrars(in_doubt, decision)
        for warning in limit_warnings(config, self.operator.see_warning):
            self.operator.see_warning(warning)
        evidence = Evidence(
            proof="fork" if self.recovery.is_fork else "none",
            held=self.recovery.held,
            gives_up_replicas=wishes.ignores_replicas or source.reason in AFTER_A_THEFT,
        )
        return self._open_era(RepairPlan(source=source, config=config, decision=decision), evidence)

    def _from_backup(self, source: Backup, folder: restore.RestorePlan) -> Repaired:
        wishes = self.wishes
        passphrase = self.operator.passphrase()
        root = self.operator.root_key()
        staged = restore.staged_backup(
            folder, source.file, source.keys, passphrase, root, copies=wishes.copies
        )
        with staged as (config, made_s):
            held = self.recovery.held
            if wishes.source and not (wishes.ignores_replicas or _has_left(config)):
                held = ask_partners(config, wishes, self.operator)
                self.operator.see_sources(held, None)
            plan = RepairPlan(
                source=source,
                config=config,
                decision=restore.RESTORED,
                better=_compare_with_replica(folder, source, config, held, made_s),
                made_s=made_s,
                lost_name=folder.lost_name if folder.replaced else "",
                old_stores=note_old_stores(
                    folder.resident or _settings_in_copy(source.keys), folder.directory, config.directory
                ),
            )
            if root is not None and not _has_left(config):
                self._fetch_log(config)  # also the rosters: the agency may have left since the backup
            evidence = Evidence(doubts=[completeness.OF_A_BACKUP], gives_up_replicas=wishes.ignores_replicas)
            return self._open_staged_era(replace(plan, is_closed=_has_left(config)), evidence)

    def _from_replica(self, source: Replica, folder: restore.RestorePlan, root: RootKey) -> Repaired:
        operator = self.operator
        shown = self.recovery.held.newest
        with restore.staged_for_replica(folder, root, self.wishes.rebuild) as (config, address):
            self.wishes.copies.check(config)
            with asked_offers(config, folder.resident, operator, by_root=True) as offers:
                offer = choose_replica(config, offers, source.number, operator)
                held = held_copies(config, offers)
                check_heard(held.silent, self.wishes)
                _check_reaches(offer.head, shown)
                with downloaded(offers, offer, config.data, operator) as download:
                    _check_reaches(download.head, shown)
                    if download.head != offer.head:
                        operator.see_warning(
                            Sentence("no agency could give the newest changes of this replica")
                        )
                    replica = unpack_replica(download, config, root, operator)
            check_nothing_given_up(config, self.recovery)
            restore.keep_later_erasures(folder, config.directory)
            old = offer_settings(replica.settings, config.directory)
            if address:
                address.check(old.config)
            plan = RepairPlan(
                source=source,
                config=config,
                decision=restore.RESTORED,
                made_s=download.head.time_ms // 1000,
                records=replica.records,
                lost_name=folder.lost_name if folder.replaced else "",
                old_stores=note_old_stores(folder.resident or old.config, folder.directory, config.directory),
                old_settings=old,
            )
            evidence = Evidence(proof="fork", held=held, restored=download.last.extent)
            if self.recovery.is_fork:
                self._fetch_log(config)
                return self._open_staged_era(plan, evidence)
            guard = read_if_sound(folder.data)
            doubts = [*doubts_about(config, download, offers, replica.confirming_roster, guard)]
            doubts += [completeness.LOG_WENT_ON] if self._fetch_log(config) else []
            return self._open_staged_era(plan, replace(evidence, proof="replica", doubts=doubts))

    def _with_new_keys(self, folder: restore.RestorePlan, root: RootKey) -> Repaired:
        operator = self.operator
        with restore.staged_without_keys(folder) as (stage, data):
            if self.wishes.rebuild and (address := self.wishes.rebuild(stage)):
                address.check(None)
            config = restore.staged_config(folder, stage)
            restore.check_new_keys(folder, config, root)
            self.wishes.copies.check(config)
            with asked_offers(config, folder.resident, operator, by_root=True) as offers:
                held = held_copies(config, offers)
            operator.see_sources(held, None)
            is_whole = restore.make_new_keys(config, data, root, operator.passphrase(), operator.now())
            config = replace(config, data=data)
            if not is_whole:
                self._fetch_log(config)
            plan = RepairPlan(
                source=NewKeys(),
                config=config,
                decision=restore.KEYS_LOST,
                given_up=held if held.newest else None,
                lost_name=folder.lost_name,
                has_new_settings=folder.resident is None,
            )
            evidence = Evidence(doubts=[completeness.OF_NEW_KEYS], gives_up_replicas=True)
            return self._open_staged_era(plan, evidence)

    def _fetch_own_log(self, config: Config, reason: str) -> None:
        """Fetch the rest of the log into the node's database. A preview can do without it."""
        is_preview = self.wishes.goal == "preview"
        try:
            diagnosis.fetch_own_log(config, reason, self.operator.passphrase, is_preview=is_preview)
        except MissingData as error:
            if not is_preview:
                raise
            self.operator.see_warning(Sentence("the plan may lack entries: {problem}", error))

    def _fetch_log(self, staged: Config) -> bool:
        """Fetch the rest of the log into a staging folder; return whether there was any."""
        if self.wishes.goal == "preview":  # the node may be running
            staged = replace(staged, port=0, metrics=None)
        before = _count_own_leaves(staged)
        with self.operator.step("fetching"):
            fetch_back(staged, self.operator.passphrase())
        return _count_own_leaves(staged) != before

    # The new era

    def _open_staged_era(self, plan: RepairPlan, evidence: Evidence) -> Repaired:
        """Open the era if that is possible now. Otherwise only the files are restored."""
        root = None if plan.is_closed else self.operator.root_key()
        if root is not None:
            check_root_key(plan.config, root)
            if not eras.registrars_in_doubt(plan.config, plan.decision, self.operator.now()):
                return self._open_era(plan, evidence)
        plan = replace(plan, doubts=evidence.doubts or [NO_PROOF])
        if self.wishes.goal == "preview":
            raise _Previewed(plan)
        self.operator.approve(plan)
        return Repaired(plan=plan)

    def _open_era(self, plan: RepairPlan, evidence: Evidence) -> Repaired:
        operator = self.operator
        config = plan.config
        plan = replace(plan, decision=diagnosis.complete_decision(config, plan.decision, operator.now()))
        if self.wishes.goal == "preview":
            era = eras.preview_era(config, plan.decision, operator.now())
            raise _Previewed(
                replace(plan, era=era, doubts=judge_era(config, era.plan.reconcile, evidence)[1])
            )
        planned, plan, pause = self._plan_era(plan, evidence)
        if self.wishes.goal == "draft":
            return Repaired(plan=plan, draft=self._draft(config, planned, pause))
        operator.approve(plan)
        root = operator.root_key()
        assert root is not None, "nobody confirms a plan that she cannot sign"
        check_root_key(config, root)
        self._draft(config, planned, pause)
        for _ in range(PLANS_MAX):
            earlier = plan
            planned, plan, pause = self._plan_era(plan, evidence)  # same keys, but the log may have grown
            operator.approve(plan, earlier)
            signed = eras.sign_opening(self._draft(config, planned, pause), root)
            eras.install_opening(config, signed, copies=self.wishes.copies)
            if (outcome := diagnosis.wait_for_era(config, signed.opening)).state != "refused":
                break
        return Repaired(plan=plan, signed=signed, outcome=outcome)

    def _plan_era(self, plan: RepairPlan, evidence: Evidence) -> tuple[eras.EraPlan, RepairPlan, Pause]:
        planned = eras.plan_era(plan.config, plan.decision, self.operator.now())
        pause, doubts = judge_era(plan.config, planned.era.plan.reconcile, evidence)
        return planned, replace(plan, era=planned.era, doubts=doubts), pause

    def _draft(self, config: Config, planned: eras.EraPlan, pause: Pause) -> bytes:
        """Store an era's new keys, and the decision on its pause; return what the root key has to sign."""
        draft = eras.apply_era(planned, None if planned.rotation.is_stored else self.operator.passphrase())
        root_key = load_rosters(config)[0][-1].agencies[config.agency]
        write_pause(config.data, new_era.opening_id(draft, root_key), pause)
        return draft


def _has_left(config: Config) -> bool:
    return has_left(config.agency, load_rosters(config)[0])


def _compare_with_replica(
    folder: restore.RestorePlan, source: Backup, backup: Config, held: HeldCopies, made_s: int
) -> BetterReplica | None:
    """Raise `NewerReplica` if a partner has more than an unpacked backup; return a replica as new as it."""
    if held.newest is None:
        return None
    is_lost = folder.resident is None or any(name.startswith(ROSTER_DIRECTORY) for name in folder.damaged)
    url, *_ = peer_addresses(backup)[held.holders[0]]
    better = BetterReplica(
        held=held,
        file=source.file,
        backup=extent_of(backup),
        made_s=made_s,
        holder=(url, load_rosters(backup)[0][0].hash) if is_lost else None,
        settings=backup if folder.resident is None else None,
    )
    if held.go_beyond(better.backup, made_s):
        raise NewerReplica(better)
    return better if held.newest.extent == better.backup else None


def _check_reaches(head: Header, shown: Header | None) -> None:
    """Raise `MissingData` if a replica ends before the one that the operator was told is the newest."""
    if shown and head.extent.lacks_part_of(shown.extent):
        raise MissingData(
            "no agency gives the end of the newest replica now, so nothing was changed: type the command "
            "again. To give those changes up, add --replica 1"
        )


def _settings_in_copy(keys: Path) -> Config | None:
    """Return the settings in a backup's copy of the keys. Only these name the databases on a server."""
    with suppress(Malformed, StoreError):
        return parse_config(read_file(keys / FILE_NAME, bytes_max=FILE_BYTES_MAX), keys)
    return None


def _count_own_leaves(config: Config) -> int:
    with AgencyFiles(config) as files:
        return own_leaves(files)
