"""Founds a ledger of one agency, and gives its founder a workspace with the rights of a school's clerk.

The ledger is like any other: the root key signs the first roster, and the registrar's key signs the grant.
"""

from __future__ import annotations

import contextlib
import datetime
import os
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from ledger.schema.vocabulary import Scope
from node.admin.folder import setup
from node.admin.folder.agency import AgencyPlan, write_public_file
from node.admin.folder.setup import ChosenPassphrases
from node.admin.membership.roster_drafts import DraftChanges, first_roster
from node.admin.membership.roster_votes import apply_install, plan_install, vote_as_agency
from node.admin.reach.temporary_node import temporary_node
from node.admin.staff.grants import grant_key, open_agency
from node.directory.config import Config, parse_config
from node.directory.rosters import load_rosters
from pledger.audit.sources import DirectorySource
from pledger.base.files import is_present
from pledger.client.http_client import HttpClient
from pledger.errors import Usage
from pledger.protocol.messages import Unreachable
from pledger.protocol.node_name import fetch_identity
from pledger.workspace.store.folder import (
    KEY_FILE,
    Settings,
    connect_workspace,
    make_workspace,
    open_workspace,
)
from pledger.workspace.sync.receipts import LOOK_TIMEOUT_S

FIRST_ROLE = "clerk"
GRANT_DAYS_MIN = 90
"""Shortest grant that is proposed. In summer, a grant should last through the coming school year."""


@dataclass(frozen=True, slots=True, kw_only=True)
class FirstClerk:
    """The founder as a member of staff: the folder of the workspace, and the rights."""

    home: Path
    scope: Scope
    valid_until: datetime.date


def end_of_school_year(today: datetime.date) -> datetime.date:
    """Return the default last day of a grant: the first 31 August at least `GRANT_DAYS_MIN` days away."""
    earliest = today + datetime.timedelta(days=GRANT_DAYS_MIN)
    end = datetime.date(earliest.year, 8, 31)
    return end if end >= earliest else end.replace(year=end.year + 1)


def found_ledger(
    plan: AgencyPlan,
    record_schema: dict[str, Any],
    recovery_key_file: Path,
    chosen: ChosenPassphrases,
    now: datetime.datetime,
) -> None:
    """Make an agency's keys and the recovery key, and sign the first roster and the opening of the log.

    After an error the function can be called again, see `node.admin.folder.setup`.
    """
    keys = setup.make_new_keys(plan, chosen, recovery_key_file=recovery_key_file, invitation="")
    config = parse_config(plan.config_text.encode(), plan.directory)
    changes = DraftChanges(
        public=[write_public_file(plan, keys.root.signer.public_key)],
        record_schema=record_schema,
        recovery_key=keys.recovery_key,
        last_write_day=None,
    )
    roster = first_roster(changes)
    vote = vote_as_agency(roster, plan.ledger, config, keys.root)
    apply_install(
        plan_install(config, roster, {plan.agency: vote.signed_note}, None, None), keys.root, {}, now
    )
    setup.begin(plan)


def open_first_workspace(
    config: Config, clerk: FirstClerk, passphrase: str, node_passphrase: str, now: datetime.datetime
) -> None:
    """Create the founder's workspace, or reuse that of an earlier attempt, and have its key granted.

    Raises `Usage` if the folder has the workspace of another ledger or school.
    """
    agency = open_agency(config.directory)
    settings = Settings(
        ledger_id=agency.target.ledger_id.hex(),
        agency=config.agency,
        unit=clerk.scope.unit,
        has_own_node=True,
    )
    if is_present(clerk.home / KEY_FILE):
        workspace = open_workspace(clerk.home)
        if (workspace.settings.ledger_id, workspace.settings.unit) != (settings.ledger_id, settings.unit):
            raise Usage("{home} already contains a staff key: choose another folder", clerk.home).with_advice(
                "workspace.other_folder"
            )
        workspace.unlock(passphrase)
    else:
        workspace = make_workspace(clerk.home, settings, passphrase, os.urandom)
    workspace = connect_workspace(
        workspace, DirectorySource(config.directory), agency.target, len(agency.rosters)
    )
    registrar = agency.unlock(node_passphrase)
    key = workspace.public_key()
    days = {"valid_from": now.date(), "valid_until": clerk.valid_until}
    with contextlib.ExitStack() as stack:
        url = config.url
        if not _is_running(config):
            _, url = stack.enter_context(temporary_node(config, node_passphrase))
        grant_key(open_agency(config.directory, url), registrar, key, clerk.scope, now, **days).receipt()


def _is_running(config: Config) -> bool:
    """Return whether a node of this ledger answers at the agency's address."""
    if is_present(config.data):
        with contextlib.suppress(Unreachable), HttpClient(config.url, LOOK_TIMEOUT_S) as client:
            ledger_id = client.run(fetch_identity()).ledger_id
            return ledger_id == load_rosters(config)[0][0].hash.hex()
    return False
