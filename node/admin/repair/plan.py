"""Defines what goes into a repair and what comes out: the operator's wishes, the plan, and its outcome."""

import datetime
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path
from typing import Literal, Protocol

from ledger.log.layout import Progress
from node.admin.folder.keys import RootKey
from node.admin.reach.clone_check import CopyCheck
from node.admin.repair.diagnosis import EraOutcome
from node.admin.repair.eras import EraDecision
from node.admin.repair.offers import Offers
from node.admin.repair.restore import AddressFromCard
from node.admin.repair.sources import FindBackup, HeldCopies, Sources
from node.admin.repair.unpacking import OldSettings
from node.directory.config import Config
from node.directory.opening_file import SignedRepair
from node.reconcile.new_era import PlannedEra
from node.store.extent import Extent
from pledger.errors import Usage

type Rebuild = Callable[[Path], AddressFromCard | None]
"""Writes a lost folder's settings and rosters into a folder, as `restore.rebuild_directory` does."""
type Goal = Literal["sign", "draft", "preview"]
type Step = Literal["downloading", "unpacking", "fetching", "verifying"]


@dataclass(frozen=True, slots=True)
class Backup:
    """A backup, and the copy of its keys."""

    file: Path
    keys: Path


@dataclass(frozen=True, slots=True)
class Replica:
    """A replica, by its number in the list. The newest is the first."""

    number: int = 1


@dataclass(frozen=True, slots=True)
class NewKeys:
    """No source but the public log."""


@dataclass(frozen=True, slots=True)
class Database:
    """The folder's own databases, and why they need a new era."""

    reason: str


type Source = Database | Backup | Replica | NewKeys

NO_CHANGES = EraDecision(reason_code="", rotate=(), revoke=())


@dataclass(frozen=True, slots=True, kw_only=True)
class Wishes:
    """What the operator has said."""

    directory: Path
    copies: CopyCheck
    goal: Goal = "sign"
    source: Backup | Replica | NewKeys | None = None
    """None leaves the choice to the plan."""
    rebuild: Rebuild | None = None
    """Only if the folder's settings or rosters are lost."""
    decision: EraDecision = NO_CHANGES
    """For an era on the present database. The reason may be empty."""
    ignores_replicas: bool = False
    without: Collection[str] = ()
    """The partners that need not answer."""
    fetches: bool = True
    """Whether the rest of the log is fetched from the other agencies."""
    is_restore: bool = False
    """Whether the newest source is wanted even without a fault. Then a silent partner only pauses."""


@dataclass(frozen=True, slots=True, kw_only=True)
class BetterReplica:
    """A replica that has all that a named backup has, and what a command needs to restore it."""

    held: HeldCopies
    file: Path
    backup: Extent | None
    made_s: int
    """The time of the backup."""
    holder: tuple[str, bytes] | None
    """An address and the ledger id, if the folder has to be rebuilt."""
    settings: Config | None
    """The backup's settings, if the folder has none."""


class NewerReplica(Usage):
    """A partner has what a named backup lacks. It is not simply taken, because it may be a thief's."""

    def __init__(self, better: BetterReplica) -> None:
        super().__init__("a partner has something newer than this backup, so nothing was changed")
        self.better = better


class NeedsStop(Usage):
    """The plan can go on only while the node is off, and only with the root key."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RepairPlan:
    """All that the operator is asked about."""

    source: Source
    config: Config
    """The settings of the folder in which the era is planned. For another source that is a staging folder."""
    decision: EraDecision
    era: PlannedEra | None = None
    """None without the root key, for a closed log, or while a person has to decide about registrars."""
    doubts: Sequence[str] | None = None
    """Why families will be paused; None if that is unknown, because the source was not opened."""
    made_s: int | None = None
    """The time up to which a backup or a replica goes."""
    records: int | None = None
    lost_name: str = ""
    """The name of the folders to which the replaced files go; empty if there are none."""
    old_stores: Sequence[str] = ()
    """The databases on a server that the node will no longer use."""
    old_settings: OldSettings | None = None
    has_new_settings: bool = False
    is_closed: bool = False
    """Whether the agency has left the ledger."""
    better: BetterReplica | None = None
    given_up: HeldCopies | None = None
    """The replica that new keys give up."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Repaired:
    """A plan, and what has become of it."""

    plan: RepairPlan
    draft: bytes | None = None
    signed: SignedRepair | None = None
    outcome: EraOutcome | None = None
    """What the node has done with the ``signed`` opening."""


@dataclass(frozen=True, slots=True, kw_only=True)
class LostDecisions:
    """The plan for confirmed decisions that only replicas of an earlier era have."""

    replicas: Mapping[str, int]
    """For each holder, the time up to which its replica goes."""
    families: int | None
    """How many families have to be asked; None if a replica was given up, or has expired."""


class Operator(Protocol):
    """The person who repairs. A secret is asked for once, and only if the plan needs it."""

    find_backup: FindBackup

    def now(self) -> datetime.datetime:
        """Return the time."""

    def passphrase(self) -> str:
        """Return the passphrase of the node's keys."""

    def root_key(self) -> RootKey | None:
        """Return the root key; None if it is not here."""

    def review_registrars(self, in_doubt: Mapping[bytes, int], decision: EraDecision) -> EraDecision:
        """Say which of the registrars that a new root key would drop are the agency's."""

    def see_sources(self, held: HeldCopies, sources: Sources | None) -> None:
        """Learn who is silent, and how far each source goes if they were compared."""

    def see_replicas(self, offers: Offers, without: Sequence[str]) -> None:
        """Learn which replicas there are, and which partners are ``without`` one."""

    def see_faults(self, offers: Offers) -> None:
        """Learn which agencies have sent something false."""

    def see_warning(self, warning: str) -> None:
        """Learn of something that does not stop the repair."""

    def step(self, step: Step) -> AbstractContextManager[Progress]:
        """Follow a step that may take long."""

    def approve(self, plan: RepairPlan | LostDecisions, earlier: RepairPlan | None = None) -> None:
        """Read a plan, and raise unless it is wanted. ``earlier`` was confirmed before the log went on."""
