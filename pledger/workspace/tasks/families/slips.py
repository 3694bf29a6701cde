"""Makes slips and certificates for families.

A slip is drawn, printed, and only then registered. Until then no node knows its key, so a print that was
abandoned opens nothing. Only the paper has the secret of a slip. The workspace keeps the numbers of the slips
that are known to be open, and of those that were cancelled to be replaced.
"""

import base64
import os
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import date, timedelta
from functools import partial
from typing import Any
from urllib.parse import urlsplit

from ledger.days import day_number
from ledger.records.requests import KEY_KIND, slip_id, slip_number
from ledger.records.rights import SLIP_DOMAIN, last_day_of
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
from pledger.client.networks import is_on_loopback
from pledger.drafts.rows import Draft, make_records
from pledger.errors import Usage
from pledger.protocol.for_families import ADD_SLIP, END_SLIP, NewSlip, SlipEnding
from pledger.protocol.showing import MAKE_CERTIFICATE, CertificateTerms
from pledger.workspace.model.pupil import Pupil
from pledger.workspace.store.encrypted import SealedStore
from pledger.workspace.store.from_node.missing import MISSING
from pledger.workspace.store.local.families import CANCELLED, OPENED, UNPRINTED, note_slips
from pledger.workspace.sync.school_name import refresh_registration
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.families.forms import ENDED, EnteredRequest, enter, family_of
from pledger.workspace.tasks.recording.submit import SubmitResult, record_drafts, typed_draft

PAGE = "/family"
CERTIFICATE_PAGE = "/check"
CERTIFICATE_DAYS = 365
"""A certificate works until the last end of a month within so many days, as the links of families do."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Slip:
    """The printed sheet with the secret code by which a family opens a child's records."""

    pupil: Pupil
    seed: bytes = field(repr=False)
    page: str = ""
    """The address of the family's page, without the secret."""
    holder: str
    scope: str
    needs_colleague: bool = False
    """Whether a second member of staff has to confirm the slip."""
    entered: EnteredRequest = field(default_factory=EnteredRequest)
    """Once such a slip is registered: the number of the request, and the last day to confirm."""

    @property
    def link(self) -> str:
        """The address in the QR code. Browsers send no server the part after the ``#``."""
        return f"{self.page}#{self.seed.hex()}+{encode_name(self.pupil.name)}"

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


def draw_slips(
    session: Session, pupils: Sequence[Pupil], *, holder: str, scope: str, with_further: bool
) -> list[Slip]:
    """Return new access slips to print for families. They work only after `register_slips`.

    If a family has opened a slip already, it gets a further slip only with ``with_further``. Raises `Usage`
    if the agency has signed no address for families.
    """
    drawn = [Slip(pupil=pupil, seed=os.urandom(SEED_BYTES), holder=holder, scope=scope) for pupil in pupils]
    checked = _checked(session, drawn)
    page = address_for_families(session) + PAGE
    refresh_registration(session)  # the sheets name the school and its telephone
    slips = [replace(slip, page=page) for slip in checked]
    if with_further:
        return slips
    note_slips(session.store, OPENED, (slip.pupil.slip for slip in slips if slip.needs_colleague))
    return [slip for slip in slips if not slip.needs_colleague]


def register_slips(session: Session, slips: Sequence[Slip]) -> tuple[SubmitResult, list[Slip]]:
    """Make printed slips work; return the node's result, and the slips with their requests for a colleague.

    No slips are returned unless the node has recorded the keys.
    """
    slips = _checked(session, slips)  # a family may have opened a slip since these were drawn
    drafts = _drafts(session, [slip for slip in slips if not slip.needs_colleague])
    result = record_drafts(session, drafts) if drafts else SubmitResult()
    if result.errors:
        return result, []
    return result, [_ask_colleague(session, slip) if slip.needs_colleague else slip for slip in slips]


def make_slips(
    session: Session, pupils: Sequence[Pupil], *, holder: str, scope: str, with_further: bool
) -> tuple[SubmitResult, list[Slip]]:
    """Draw slips and register them at once, for callers that print nothing."""
    drawn = draw_slips(session, pupils, holder=holder, scope=scope, with_further=with_further)
    return register_slips(session, drawn)


def _checked(session: Session, slips: Sequence[Slip]) -> list[Slip]:
    """Ask the node which of the slips a colleague has to confirm."""
    verdicts = session.check(make_records(_drafts(session, slips), os.urandom))
    return [
        replace(slip, needs_colleague=verdict.rule == "record.family_key")
        for slip, verdict in zip(slips, verdicts, strict=True)
    ]


def _drafts(session: Session, slips: Sequence[Slip]) -> list[Draft]:
    writer = session.writer()
    drafts = []
    for slip in slips:
        cells = {
            "key": slip_key(slip.seed).public_key.hex(),
            "holder": slip.holder,
            "scope": slip.scope,
            "made_by": "agency",
            "who": _name_hash(slip).hex(),
        }
        draft = typed_draft(writer, KEY_KIND, slip.pupil.local_id, cells, slip.pupil.local_id)
        drafts.append(draft._replace(slip_signature=_signature(slip)))
    return drafts


def _ask_colleague(session: Session, slip: Slip) -> Slip:
    question = NewSlip(
        slip.pupil.pseudonym,
        key=slip_key(slip.seed).public_key,
        slip_signature=_signature(slip),
        holder=slip.holder,
        scope=slip.scope,
        who=_name_hash(slip),
    )
    entered = enter(session, ADD_SLIP, question)
    note_slips(session.store, OPENED, [slip.pupil.slip])
    return replace(slip, entered=entered)


def cancel_slip(session: Session, pupil: Pupil, slip: Mapping[str, Any], why: str) -> None:
    """Cancel a slip that `family_of` has listed. ``why`` is a key of `ENDED`."""
    enter(session, END_SLIP, SlipEnding(pupil.pseudonym, slip=slip["slip"], reason=ENDED[why]))
    if why != "court":
        note_slips(session.store, CANCELLED, [slip["number"]])


def cancel_unprinted(session: Session) -> None:
    """Cancel the `UNPRINTED` slips that nobody has opened, because their sheets may be in the waste paper."""
    if not (unprinted := UNPRINTED.read(session.store)):
        return
    for pupil in sorted(session.register.pupils.values(), key=lambda pupil: pupil.pseudonym):
        if any(movement.facts.get("slip") in unprinted for movement in pupil.movements):
            for slip in family_of(session, pupil).slips:
                if slip["number"] in unprinted and slip["state"] == "ready":
                    cancel_slip(session, pupil, slip, "lost")
                elif slip["state"] == "opened":
                    note_slips(session.store, OPENED, [pupil.slip])
    UNPRINTED.write(session.store, frozenset())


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
    terms = CertificateTerms(
        pseudonym=pupil.pseudonym,
        key=link,
        who=name_hash(pupil.name, name_secret),
        sealed_name=seal_name(link, pupil.name, name_secret),
        records=b"".join(records),
        until=day_number(beyond.replace(day=1)) - 1,
    )
    session.ask(partial(MAKE_CERTIFICATE.ask, terms))
    return f"{address}{CERTIFICATE_PAGE}#{secret.hex()}"


def without_slip(store: SealedStore, pupils: Iterable[Pupil], day: date) -> list[Pupil]:
    """Return the pupils whose families need a slip (a printed access code) on ``day``.

    They have no slip, or their newest slip is void or has lapsed. Pupils are left out if their family is
    known to have opened a slip, or if their records, and so their slips, are still to be fetched.
    """
    void = UNPRINTED.read(store) | CANCELLED.read(store)
    opened = OPENED.read(store)
    missing = MISSING.read(store)
    return [
        pupil
        for pupil in pupils
        if not missing.is_still_to_fetch(pupil.pseudonym) and pupil.slip not in opened
        if not pupil.slip or pupil.slip in void or last_day_of(pupil.slip_year) < day
    ]


def _signature(slip: Slip) -> bytes:
    return slip_key(slip.seed).sign(SLIP_DOMAIN + slip.pupil.pseudonym)


def _name_hash(slip: Slip) -> bytes:
    """Hash the pupil's name with a secret from the slip's seed, so that the slip's record hides the name."""
    return name_hash(slip.pupil.name, name_secret(slip.seed))


def encode_name(name: str) -> str:
    """Return a pupil's name for a slip's link: UTF-8, encoded as base64url without padding."""
    return base64.urlsafe_b64encode(name.encode()).rstrip(b"=").decode()


def address_for_families(session: Session) -> str:
    """Return the https address of the node, as signed in the agency's newest card.

    The address in the workspace is not used. A person typed that address, and it could lead to a false page
    that stores the family's secrets. Only a trial gets a loopback address, as the last resort.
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
        if is_on_loopback(url) and not session.workspace.is_trial():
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
