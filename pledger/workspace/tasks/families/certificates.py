"""Gives out the certificates of lasting records: for each, a link that shows the record with its name."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from ledger.records.record import Record
from ledger.sentence import Sentence
from pledger.errors import Usage
from pledger.i18n import say
from pledger.workspace.model.pupil import Pupil, by_name
from pledger.workspace.store.history import History
from pledger.workspace.store.local.families import EMAILS
from pledger.workspace.store.outbox import OutboxEntry
from pledger.workspace.sync.colleagues.thefts import fetch_suspect
from pledger.workspace.sync.lasting_links import LastingLink, ensure_links
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.families.slips import CERTIFICATE_PAGE, address_for_families
from pledger.workspace.tasks.reading import current_view

ADVICE: Mapping[str, Sentence] = {
    "renamed": Sentence(
        "The register has another name now than was signed. For a link with the new name, sign the record "
        "again"
    ),
    "paused": Sentence(
        "The link is paused, because the node has lost data. Ask its holder to confirm it on the page of "
        "their slip, or sign the record again"
    ),
    "ended": Sentence(
        "The link has ended: its holder has ended it, or a stolen key has made it. For a new link, sign the "
        "record again"
    ),
    "withheld": Sentence(
        "The record may not be shown now: its holder has objected to it or restricted it, or a colleague "
        "has changed it. Verify the record to see which. After a theft, look under “Suspect records”"
    ),
    "suspect": Sentence(
        "The record was signed with a key that has been reported stolen. Keep or undo it in the office, "
        "under “Signed” and “Suspect records”"
    ),
    "unknown": Sentence("The node does not have the record. Send it, and try again"),
    "no_key": Sentence(
        "This computer lacks the naming key of the record's author. Exchange files with a colleague who has "
        "it, or sign the record again"
    ),
    "no_person": Sentence(
        "The register on this computer lacks the person. Exchange files with a colleague, and try again"
    ),
    "wrong_name": Sentence(
        "The node has a name for this link that was not signed. Tell the agency's operator, and sign the "
        "record again"
    ),
    "withdrawn": Sentence("The record was withdrawn, so it has no certificate. Leave this row out"),
    "gone": Sentence(
        "A record of this list was erased, or corrected and then moved to another person. If it was moved, "
        "open that person for its certificate"
    ),
}
"""What to do about each problem of a certificate."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Certificate:
    """The certificate of a lasting record, or the reason why there is none.

    Example::

        for certificate in school.certificates(entry_id):
            print(certificate.name, certificate.link or certificate.advice)
    """

    number: str
    """The person's local id."""
    name: str = field(repr=False)
    """The name that was signed with the record. Without a link, the name in the register."""
    title: str
    """The record's field ``title``."""
    link: str = field(repr=False)
    """The secret address that shows record and name to anybody who has it; empty if there is none."""
    problem: str
    """Empty, or renamed, paused, ended, withheld, suspect, withdrawn, gone, unknown, no_key, no_person or
    wrong_name. A renamed or paused certificate can have a link."""
    advice: str
    """What to do about the problem, as a sentence for people."""
    record_id: str
    """The id of the record's latest version, as 64 hex digits."""
    email: str = field(default="", repr=False)
    """The person's address from an imported list of people; empty if this computer has none."""


def issue_certificates(session: Session, records: Iterable[Record]) -> list[tuple[Certificate, Record]]:
    """Return the certificate of each lasting record's latest version with that version, sorted by name.

    Asking again gives the same links, also on a colleague's computer. Raises `Usage` if no record is lasting.
    """
    history = current_view(session).history
    session.require_cards()
    kinds = session.record_schema.lasting
    lasting = [record for record in records if record.kind in kinds]
    if not lasting:
        raise Usage(
            "no certificate was made, because only a kind with lasting = true gets a list of links. For "
            "other records, print a certificate on the person's page in the office"
        )
    page = address_for_families(session) + CERTIFICATE_PAGE
    latest = {record.hash: history.newest(record) for record in lasting}
    live = {newest.hash: newest.pseudonym for newest in latest.values() if newest}
    held = history.of_pupils(set(live.values()), None, kinds)
    links = ensure_links(session, [indexed for indexed in held if indexed.record.hash in live])
    suspect = fetch_suspect(session, [link.record.hash for link in links if link.problem])
    problems = [(link, "suspect" if link.record.hash in suspect else str(link.problem)) for link in links]
    linked = {link.record.hash for link in links}
    for record in lasting:
        if (newest := latest[record.hash]) is None or newest.hash not in linked:  # the latter is hidden
            link = LastingLink(record=record, person=session.register.person(record.pseudonym))
            problems.append((link, "withheld" if newest else "withdrawn"))
    problems.sort(key=lambda pair: (_order_of(pair[0].person), pair[0].record.hash))
    emails = EMAILS.read(session.store)
    return [(_certificate_of(link, problem, page, emails), link.record) for link, problem in problems]


def gone_certificates(history: History, entries: Iterable[OutboxEntry]) -> list[Certificate]:
    """Return a row for each record of a list of which only the hash is left, so that none is just missing."""
    return [
        Certificate(
            number="",
            name="",
            title="",
            link="",
            problem="gone",
            advice=say(ADVICE["gone"]),
            record_id=name.hex(),
        )
        for name in history.untraced(entries)
    ]


def _order_of(person: Pupil | None) -> tuple[str, str]:
    return by_name(person) if person else ("", "")


def _certificate_of(link: LastingLink, problem: str, page: str, emails: Mapping[bytes, str]) -> Certificate:
    record_id = link.record.hash.hex()
    return Certificate(
        number=link.person.local_id if link.person else "",
        name=link.signed_name or (link.person.name if link.person else ""),
        title=link.record.fields.get("title", ""),
        link=f"{page}#{link.secret.hex()}" if link.secret else "",
        problem=problem,
        advice=problem and say(ADVICE[problem]),
        record_id=record_id,
        email=emails.get(link.person.pseudonym, "") if link.person else "",
    )
