"""A school whose laptop is stolen, and the steps on the office's page of suspect records."""

import os
from dataclasses import dataclass
from typing import Any

from ledger.origin import Place
from ledger.records.record import SALT_BYTES, Record, make_record
from ledger.tlog.proof import parse_proof
from pledger.protocol.for_families import ENTER_FORM, PaperForm
from pledger.workspace.tasks.families.forms import EnteredRequest, countersign, enter, find_waiting
from pledger.workspace.tasks.recording.submit import sign_entries, submit_entries
from tests.support.clerks import Clerk, exchange, live_records, sign_marks
from tests.support.office_client import OfficeClient, ParsedPage
from tests.support.operator_commands import accept
from tests.support.pupil_changes import at_work

NOTHING_LEFT = "Nothing is left to check."
WARNING = "left to check"


@dataclass
class School:
    """A clerk, and a colleague whose laptop is going to be stolen."""

    clerk: Clerk
    laptop: Clerk
    stolen_from: Place | None = None

    def steal(self) -> None:
        """Note the place after both computers' entries. The registrar will distrust the laptop from there."""
        entries = (*self.clerk.entries(), *self.laptop.entries())
        self.stolen_from = Place(1, max(parse_proof(stored.receipt or b"").index for stored in entries) + 1)

    def report(self) -> str:
        """Revoke the laptop's key, and let the clerk's computer catch up. Return what it prints."""
        accept(self.clerk.agency, self.clerk.agency.revoke("laptop", self.stolen_from))
        return self.clerk.type("outbox", "send").output

    def steal_after_a_mark(self) -> Record:
        """Steal the laptop when it has the clerk's honest 5 in physics; return that mark."""
        sign_marks(self.clerk, "Физика", 5)
        exchange(self.clerk, self.laptop)
        self.steal()
        [mark] = live_records(self.laptop, "subject_result")
        return mark

    def forge(self, *records: Record) -> None:
        """Sign any records in one entry with the laptop's key."""
        with at_work(self.laptop) as session:
            entries = sign_entries(session, records, [""] * len(records))
            assert not submit_entries(session, entries).is_refused

    def marks(self) -> list[tuple[str, str]]:
        """Return subject and value of the live marks on the clerk's computer."""
        marks = live_records(self.clerk, "subject_result")
        return sorted((mark.fields["subject_title"], mark.fields["value"]) for mark in marks)

    def suspect(self, pupil: str = "7a-01") -> dict[str, bool]:
        """Return whether the node calls each of a pupil's marks and awards suspect, by subject or title."""
        fields = [(one["fields"], one["is_suspect"]) for one in self.clerk.ask("portfolio", pupil)["records"]]
        return {name: is_suspect for one, is_suspect in fields if (name := _name_in(one))}


def _name_in(fields: dict[str, Any]) -> str:
    return str(fields.get("subject_title") or fields.get("title") or "")


def like(old: Record, supersedes: bytes | None = None, **fields: str) -> Record:
    """Return a new record that differs from ``old`` in some fields."""
    return make_record(
        pseudonym=old.pseudonym,
        kind=old.kind,
        period=old.period,
        basis=old.basis,
        fields={**old.fields, **fields},
        supersedes=supersedes,
        salts=(os.urandom(SALT_BYTES), os.urandom(SALT_BYTES)),
    )


def enter_form(clerk: Clerk, pupil: str, action: str, scan: bytes = b"", **arguments: Any) -> EnteredRequest:
    """Enter a form that a family has signed today."""
    with at_work(clerk) as session:
        form = {"scan": scan or os.urandom(32), "signed_on": session.now().date().isoformat(), "slip": ""}
        return enter(
            session,
            ENTER_FORM,
            PaperForm(session.known_pupil(pupil).pseudonym, action=action, arguments=arguments, **form),
        )


def confirm(clerk: Clerk, number: str) -> bytes:
    """Confirm a colleague's request, and return the hash of its record."""
    with at_work(clerk) as session:
        return countersign(session, find_waiting(session, number)).record


def decide(office: OfficeClient, button: str, *texts: str) -> str:
    """Open the suspect records, and press a button for the rows with all ``texts`` in their first group."""
    office.get("suspect")
    for section in office.html.split("<section")[1:]:
        rows = [
            row for row in section.split("<tr>")[2:] if all(text in ParsedPage(row).text for text in texts)
        ]
        if rows:
            office.html = "<section" + section
            return office.press(button, item=[row.split('value="')[1].split('"')[0] for row in rows])
    raise AssertionError(f"no row has {texts}: {office.text}")
