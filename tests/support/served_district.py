"""A served agency with a school and two families, for tests in which the node loses data."""

import datetime
import os
import time
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from ledger.days import day_number
from ledger.records.erasure import ErasureProof
from ledger.records.requests import MS_PER_DAY, PAPER, slip_id
from ledger.records.slip import slip_key
from node.scheduler import finish
from pledger.protocol.environment import HOUR_MS
from pledger.protocol.for_families import ADD_SLIP, END_SLIP, ENTER_FORM
from pledger.protocol.signed_request import ask_erasure_proofs
from pledger.workspace.tasks.families.forms import EnteredRequest, enter
from tests.support.agencies import Agency, Nodes, ServedNode
from tests.support.clerks import RESULTS, Clerk, clerk_of, grant, stopped_node
from tests.support.family_slips import HeldSlip, slips_of
from tests.support.operator_commands import ask, back_up, destroy_left_overs
from tests.support.pupil_changes import at_work
from tests.support.rest import at_rest

ALENA, TIKHON = "7a-01", "7a-02"
MARKS = {"kinds": ["subject_result"], "period": ""}


def today() -> datetime.date:
    return datetime.datetime.now(datetime.UTC).date()


@dataclass
class District:
    """A served agency with a clerk, a class with marks, and two parents who have opened their slips."""

    agency: Agency
    nodes: Nodes
    clerk: Clerk = field(init=False)
    node: ServedNode = field(init=False)

    def __post_init__(self) -> None:
        self.serve()
        grant(self.agency, "clerk")
        self.clerk = clerk_of(self.agency, self.agency.directory.with_name("clerk"))
        self.clerk.enrol()
        self.clerk.ask("import", "--yes", self.clerk.file("marks.csv", RESULTS))
        self.mother, self.father = (slip.open() for slip in slips_of(self.clerk, ALENA, TIKHON))
        self.marks = [self.mother.record("subject_result")]

    def serve(self) -> None:
        self.node = self.nodes.serve(self.agency)
        at_rest([self.node])

    def back_up(self, name: str = "night") -> tuple[object, ...]:
        return back_up(self.agency, self.agency.directory.with_name(name))

    def restore(self, command: tuple[object, ...]) -> None:
        """Restore a backup after the loss of the disk, and so of the list of the newest erasures."""
        self.node.stop()
        (self.agency.directory / "keys" / "erased.txt").unlink(missing_ok=True)
        ask(*command)
        destroy_left_overs(self.agency)
        self.serve()

    def enter(self, local_id: str, name: str, by: Clerk | None = None, **arguments: Any) -> EnteredRequest:
        with at_work(by or self.clerk) as session:
            action = next(one for one in (ADD_SLIP, END_SLIP, ENTER_FORM) if one.name == name)
            return enter(
                session, action, action.question(session.known_pupil(local_id).pseudonym, **arguments)
            )

    def form(self, local_id: str, action: str, arguments: dict[str, Any], **by: Clerk) -> EnteredRequest:
        form = {"scan": os.urandom(32), "signed_on": today().isoformat(), "slip": ""}
        return self.enter(local_id, PAPER, action=action, arguments=arguments, **form, **by)

    def bar_father(self, by: Clerk | None = None) -> None:
        self.enter(
            TIKHON, "end_slip", by, slip=slip_id(slip_key(self.father.seed).public_key), reason="court"
        )

    def waiting_schools(self) -> list[str]:
        """Return what the doctor says about schools that wait."""
        findings = ask("node", "doctor", "--dir", self.agency.directory, code=None)["findings"]
        return [finding["detail"] for finding in findings if finding["state"] == "schools_wait"]

    def destroy_now(self) -> None:
        """Let the node carry out the erasure that was just asked for, as if a week had passed."""
        with stopped_node(self.agency, self.nodes) as node:
            with node.stores.database.transaction():
                node.stores.journal.set_entry_made(0)  # the hourly entry is due
            node.records.enter_journal(int(time.time() * 1000))
            assert finish(node.records.requests.families.erase_due(day_number(today()) + 7)) == 1
        self.serve()

    def proof_about(self, local_id: str) -> ErasureProof:
        """Fetch the proof of an erasure, without keeping it in the workspace."""
        with at_work(self.clerk) as session:
            [proof] = session.ask(partial(ask_erasure_proofs, [session.known_pupil(local_id).pseudonym]))
        return proof

    def marks_in_a_week(self) -> set[str]:
        """Stop all nodes, let this node work eight days later, and return the states of Alena's marks."""
        with stopped_node(self.agency, self.nodes) as node:
            later_ms = int(time.time() * 1000) + 8 * MS_PER_DAY
            node.records.enter_journal(later_ms)
            node.records.enter_journal(later_ms + HOUR_MS)
            return {node.stores.bodies.state(mark) for mark in self.marks}


def catch_up(*clerks: Clerk) -> None:
    for clerk in clerks:
        clerk.type("outbox", "send")


def kinds_seen(slip: HeldSlip) -> set[str]:
    return {record["kind"] for record in slip.ask("see").get("records", ())}
