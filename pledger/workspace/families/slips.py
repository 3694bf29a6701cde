"""Makes slips and certificates for families. The log has a slip's key before the slip is printed.

Only the paper has the secret of a slip, so a slip that the printer did not print has to be made again. The
workspace keeps the numbers of all slips until somebody confirms that they are printed. A slip
that the family does not open ends with the school year, and then has to be made again too. The workspace also
keeps the numbers of slips that are known to be open.
"""

from __future__ import annotations

import base64
import os
import tempfile
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from datetime import date, timedelta
from pathlib import Path
from urllib.parse import urldefrag, urlsplit

from ledger.days import day_number
from ledger.records.record import Record
from ledger.records.requests import KEY_KIND, number_of, slip_id, slip_number
from ledger.records.rights import SLIP_DOMAIN
from ledger.records.slip import (
    LINK_RECORDS_MAX,
    SECRET_BYTES,
    SEED_BYTES,
    format_seed,
    link_key,
    name_hash,
    name_secret,
    seal_name,
    slip_key,
)
from ledger.schema.record_types import school_year
from pledger.client.networks import is_on_loopback
from pledger.drafts.rows import Draft, make_records
from pledger.errors import Usage
from pledger.protocol.signed_request import ask_staff
from pledger.workspace.families.forms import EnteredRequest, enter
from pledger.workspace.model.pupil import Pupil
from pledger.workspace.recording.submit import SubmitResult, record_drafts, typed_draft
from pledger.workspace.store.encrypted import SealedStore, SealedValue
from pledger.workspace.store.missing import MISSING
from pledger.workspace.sync.school_name import refresh_registration
from pledger.workspace.sync.session import Session

PAGE = "/family"
_TRIAL_LEDGERS = ("demo", "trial")
"""The names that the demonstration and the trial with Docker give their ledgers."""
_TEMPORARY_FOLDERS = ("/tmp", "/dev/shm")
"""Folders that the system empties, whatever ``TMPDIR`` says."""
CERTIFICATE_PAGE = "/check"
CERTIFICATE_DAYS = 365
"""A certificate works until the last end of a month within so many days, as the links of families do."""
UNPRINTED = SealedValue("unprinted_slips", frozenset[str])
OPENED = SealedValue("opened_slips", frozenset[str])


@dataclass(frozen=True, slots=True, kw_only=True)
class Slip:
    """The printed sheet with the secret code by which a family opens a child's records."""

    pupil: Pupil
    seed: bytes = field(repr=False)
    link: str = field(repr=False)
    """The address of the family's page. Browsers send no server the part after the ``#``, with the seed and
    the names."""
    entered: EnteredRequest
    """If a colleague has to confirm the slip: the number of the request, and the last day to confirm."""

    @property
    def page(self) -> str:
        """The address of the family's page, without the secret."""
        return urldefrag(self.link).url

    @property
    def groups(self) -> str:
        """The slip's secret as groups of digits that the family can type."""
        return format_seed(self.seed)

    @property
    def id(self) -> str:
        """The id by which requests name the slip."""
        return slip_id(slip_key(self.seed).public_key)

    @property
    def number(self) -> str:
        """The number by which school and family name the slip."""
        return slip_number(self.id)


def make_slips(
    session: Session,
    pupils: Sequence[Pupil],
    *,
    holder: str,
    scope: str,
    with_further: bool,
) -> tuple[SubmitResult, list[Slip]]:
    """Make access slips for families and record their keys; return the node's result, and the slips to print.

    No slips are returned unless the node has recorded all keys. If a family has opened a slip already, a
    further slip is made only with ``with_further``, and a colleague has to confirm the slip. Raises `Usage`
    if the agency has signed no address for families.
    """
    seeds = [os.urandom(SEED_BYTES) for _ in pupils]
    signatures = [
        slip_key(seed).sign(SLIP_DOMAIN + pupil.pseudonym) for pupil, seed in zip(pupils, seeds, strict=True)
    ]
    drafts = list[Draft]()
    writer = session.writer()
    for pupil, seed, signature in zip(pupils, seeds, signatures, strict=True):
        cells = {
            "key": slip_key(seed).public_key.hex(),
            "holder": holder,
            "scope": scope,
            "made_by": "agency",
            "who": _name_hash(pupil, seed).hex(),
        }
        draft = typed_draft(writer, KEY_KIND, pupil.local_id, cells, pupil.local_id)
        drafts.append(draft._replace(slip_signature=signature))
    records = make_records(drafts, os.urandom)
    takes_two = [verdict.rule == "record.family_key" for verdict in session.check(records)]
    url = address_for_families(session)
    refresh_registration(session)  # the sheets name the school and its telephone
    if not with_further:  # a family that has opened a slip has the slip on paper
        opened = [pupil.slip for pupil, is_further in zip(pupils, takes_two, strict=True) if is_further]
        confirm_printed(session, opened)
        OPENED.write(session.store, OPENED.read(session.store).union(opened))
    first = [position for position, is_further in enumerate(takes_two) if not is_further]
    result = SubmitResult()
    if first:
        numbers = [number_of(slip_key(seeds[position]).public_key) for position in first]
        UNPRINTED.write(session.store, UNPRINTED.read(session.store).union(numbers))
        result = _record_keys(
            session, [drafts[position] for position in first], [records[position] for position in first]
        )
        if result.errors:
            confirm_printed(session, numbers)
            return result, []
    slips = []
    for pupil, seed, signature, is_further in zip(pupils, seeds, signatures, takes_two, strict=True):
        if is_further and not with_further:
            continue
        key = slip_key(seed).public_key
        entered = EnteredRequest()
        if is_further:
            details = {"holder": holder, "scope": scope, "who": _name_hash(pupil, seed)}
            entered = enter(session, pupil, "slip", key=key, slip_signature=signature, **details)
        link = f"{url}{PAGE}#{seed.hex()}+{encode_name(pupil.name)}"
        slips.append(Slip(pupil=pupil, seed=seed, link=link, entered=entered))
    return result, slips


def make_certificate(session: Session, pupil: Pupil, records: Sequence[bytes]) -> str:
    """Have the node make a secret link that shows these records (hashes) for a year; return the link.

    The node does not receive the pupil's name. The family sees who made the certificate. Raises
    `ProblemAnswer` if a record may not be shown, and `Usage` if there are too many.
    """
    if len(records) > LINK_RECORDS_MAX:
        raise Usage(
            "{name}: you chose {size} records, but a certificate holds at most {most}. Tick only some "
            "years instead of everything, and make another certificate for the rest.",
            name=pupil.name,
            size=len(records),
            most=LINK_RECORDS_MAX,
        )
    address = address_for_families(session)
    secret = os.urandom(SECRET_BYTES)
    name_secret = os.urandom(SECRET_BYTES)
    link = link_key(secret).public_key
    beyond = session.now().date() + timedelta(days=CERTIFICATE_DAYS + 1)
    terms = {
        "pseudonym": pupil.pseudonym,
        "key": link,
        "who": name_hash(pupil.name, name_secret),
        "sealed_name": seal_name(link, pupil.name, name_secret),
        "records": b"".join(records),
        "until": day_number(beyond.replace(day=1)) - 1,
    }
    session.ask(lambda asker: ask_staff("certificate", terms, asker))
    return f"{address}{CERTIFICATE_PAGE}#{secret.hex()}"


def confirm_printed(session: Session, numbers: Iterable[str]) -> None:
    """Remove ``numbers`` from the workspace's list of slips that are not printed yet."""
    UNPRINTED.write(session.store, UNPRINTED.read(session.store).difference(numbers))


def without_slip(store: SealedStore, pupils: Iterable[Pupil], day: date) -> list[Pupil]:
    """Return the pupils whose families need a slip (a printed access code) in the school year of ``day``.

    They have no slip that was printed in this school year. Pupils are left out if their family is known to
    have opened an earlier slip, or if their records, and so their slips, are still to be fetched.
    """
    lost = UNPRINTED.read(store)
    opened = OPENED.read(store)
    year = school_year(day)
    missing = MISSING.read(store)
    return [
        pupil
        for pupil in pupils
        if not missing.is_still_to_fetch(pupil.pseudonym)
        if pupil.slip in lost or (pupil.slip_year != year and pupil.slip not in opened)
    ]


def _name_hash(pupil: Pupil, seed: bytes) -> bytes:
    """Hash a pupil's name with a secret from the access slip's ``seed``.

    Because of the secret, the slip's record does not reveal the name.
    """
    return name_hash(pupil.name, name_secret(seed))


def encode_name(name: str) -> str:
    """Return a pupil's name for a slip's link: UTF-8, encoded as base64url without padding."""
    return base64.urlsafe_b64encode(name.encode()).rstrip(b"=").decode()


def address_for_families(session: Session) -> str:
    """Return the https address of the node, as signed in the agency's newest card.

    The address in the workspace is not used. A person typed that address, and it could lead to a false page
    that stores the family's secrets. Only a trial (`_is_trial`) gets a loopback address, as the last resort.
    Raises `Usage` without such an address, or a current card.
    """
    cards = session.follow().cards
    target = session.workspace.target()
    card = cards.newest.get(target.agency) if cards else None
    if card is None or card.number < target.card:
        raise Usage(
            "slips cannot be printed: the node did not provide its agency's newest card, which has the "
            "address for families"
        )
    for url in sorted(card.urls, key=is_on_loopback):
        if is_on_loopback(url) and not _is_trial(session):
            raise Usage(
                "nothing was made, because the address {url} works only on this computer, so nobody else "
                "could open the link. Ask the agency's operator to give the node a public https:// address",
                url,
            )
        if urlsplit(url).scheme == "https" or is_on_loopback(url):
            return url.rstrip("/")
    signed = ", ".join(card.urls) or "-"
    raise Usage(
        "slips cannot be printed: families need an https:// address, but the agency's card lists only {urls}",
        signed,
    )


def _is_trial(session: Session) -> bool:
    """Return whether a ledger calls itself a trial, or the workspace is where nobody keeps real records."""
    home = session.workspace.home.resolve()
    folders = (Path(folder).resolve() for folder in (tempfile.gettempdir(), *_TEMPORARY_FOLDERS))
    return session.workspace.target().ledger in _TRIAL_LEDGERS or any(map(home.is_relative_to, folders))


def _record_keys(session: Session, drafts: Sequence[Draft], records: Sequence[Record]) -> SubmitResult:
    """Sign and send the records with the public keys of new access slips; return the node's result.

    Keys that the node has not accepted are deleted from the outbox, because nobody prints their slips.
    """
    before = {stored.entry_id for stored in session.outbox.waiting(with_refused=True)}
    result = record_drafts(session, drafts, records, offline=False)
    for stored in session.outbox.waiting(with_refused=True):
        if stored.entry_id not in before:
            session.outbox.drop(stored)
    return result
