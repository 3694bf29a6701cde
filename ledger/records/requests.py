"""Parses the signed requests of families and staff, and finds the requests behind a portfolio's records.

A family signs a request. The node writes the record that follows from the request, called an *act*, and
stores the request in the act's owner part. Everybody who holds the act can therefore check who signed the
request. PROTOCOL, section 5, specifies the format.
"""

import datetime
import hashlib
import re
from collections.abc import Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any

from ledger import codec
from ledger.caches import erasable_cache
from ledger.crypto import KEY_BYTES, check_signature
from ledger.days import HOURS_A_DAY, day_of
from ledger.entry import check_signature_length
from ledger.errors import UNKNOWN_FORMAT, Malformed
from ledger.origin import check_name
from ledger.records.record import Record
from ledger.schema.record_types import RecordSchema, applied_kind, is_misfiled, is_withdrawal

VERSION = 1
DOMAIN = b"pledger/request/v1\x00"
"""Prefix of the signed bytes. No signature over another kind of message is valid for a request."""
NONCE_BYTES = 16
"""128 random bits: no nonce occurs twice, and only readers of the request can compute the request's id."""
MS_PER_DAY = 86_400_000
KEY_KIND = "family_key"
PAPER = "paper"
"""Name of the request by which staff enter a form that the family signed."""
DISOWN = "disown"
"""Name of the request by which staff end a family's request that rests on a stolen key."""
SLIP_NUMBER_DIGITS = 10
"""Decimal digits of a slip's number, which people read out and compare."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Envelope:
    """A parsed request of any kind. The signature is not checked yet: call `check`."""

    raw: bytes = field(repr=False)
    signature: bytes = field(repr=False)
    ledger_id: bytes
    agency: str
    key: bytes
    nonce: bytes = field(repr=False)
    created_ms: int
    name: str
    """Name of the action."""
    arguments: Mapping[str, Any] = field(repr=False)
    rests_on: bytes = b""
    """The version of the portfolio that a family had before it, if it says so. No record stores this."""

    @property
    def id(self) -> bytes:
        """The request's id: SHA-256 of the signed bytes."""
        return hashlib.sha256(DOMAIN + self.raw).digest()

    @property
    def day(self) -> datetime.date:
        """The day on which the request was made, in UTC."""
        return day_of(self.created_ms // MS_PER_DAY)

    @property
    def hour(self) -> int:
        """The hour in which the request was made, since 1970."""
        return self.created_ms * HOURS_A_DAY // MS_PER_DAY

    def check(self) -> None:
        """Raise `VerificationError` unless ``key`` signed the request."""
        check_signature(self.key, DOMAIN + self.raw, self.signature)


def parse_envelope(raw: bytes, signature: bytes, *, bytes_max: int = codec.BYTES_MAX) -> Envelope:
    """Parse the canonical bytes of a request; raise `Malformed` if the bytes are invalid."""
    check_signature_length(signature)
    match codec.decode(raw, bytes_max=bytes_max):
        case [
            int(version),
            bytes(ledger_id),
            str(agency),
            bytes(key),
            bytes(nonce),
            int(created_ms),
            str(name),
            dict(arguments),
        ]:
            pass
        case _:
            raise Malformed(
                "invalid request: expected [version, ledger, agency, key, nonce, time, action, arguments]"
            )
    if version != VERSION:
        raise Malformed(UNKNOWN_FORMAT, version)
    if (len(ledger_id), len(key), len(nonce)) != (32, KEY_BYTES, NONCE_BYTES):
        raise Malformed("invalid request: ledger id and key must have 32 bytes each, and the nonce 16")
    return Envelope(
        raw=raw,
        signature=signature,
        ledger_id=ledger_id,
        agency=check_name(agency, "agency"),
        key=key,
        nonce=nonce,
        created_ms=created_ms,
        name=name,
        arguments=arguments,
    )


@dataclass(frozen=True, kw_only=True)
class PortfolioRecords:
    """An indexed view of a portfolio's records, for questions about the family's keys, requests and rights.

    Callers ask about each record or request in turn, so every result that needs all records is cached.
    """

    record_schema: RecordSchema
    live: Mapping[bytes, Record]
    ended: Mapping[bytes, tuple[Record | None, Record]]
    """Hash of an ended record to (that record or None, the correction or withdrawal that ended it)."""
    stolen: frozenset[bytes] = frozenset()
    """Hashes of slips and paper forms that were entered with a stolen staff key."""
    original: PortfolioRecords | None = None
    """Set on the copy that `including_ended` returns: the view that was copied."""

    @cached_property
    def known(self) -> Mapping[bytes, Record]:
        """All of the pupil's records whose content is available, current or replaced, by hash."""
        return {name: old for name, (old, _) in self.ended.items() if old is not None} | dict(
            self.live.items()
        )

    def live_of(self, kind: str) -> Sequence[Record]:
        """Return the live records of a kind, in their order."""
        return self._live_by_kind.get(kind, ())

    @cached_property
    def _live_by_kind(self) -> Mapping[str, Sequence[Record]]:
        by_kind = dict[str, list[Record]]()
        for record in self.live.values():
            by_kind.setdefault(record.kind, []).append(record)
        return by_kind

    @cached_property
    def withdrawn_on(self) -> Mapping[bytes, str]:
        """The day (ISO) on which each withdrawn consent was withdrawn, by the consent's hash."""
        withdrawals = (record.fields for record in self.live_of("consent_withdrawal"))
        days = sorted((str(fields["received_on"]), fields["target"]) for fields in withdrawals)
        return {bytes.fromhex(target): day for day, target in reversed(days)}

    def misfiled(self) -> set[bytes]:
        """Return the hashes of the records that staff entered for the wrong child and withdrew.

        The result includes the earlier versions of these records. The family is not shown them, even before a
        colleague confirms that the records are destroyed.
        """
        known = self.known
        hidden = set[bytes]()
        for name, (_, after) in self.ended.items():
            wrong = known.get(name) if is_misfiled(after.fields) else None
            while wrong is not None:  # and its earlier versions
                hidden.add(wrong.hash)
                wrong = known.get(wrong.supersedes or b"")
        return hidden

    def to_erase(self, act: Record) -> list[Record]:
        """Return the records that a family's request to erase covers.

        The request names kinds and perhaps a school year. Records that a law requires are left out. The
        result includes the earlier versions of each record, which would otherwise become live again, and the
        withdrawals of the records.
        """
        covered = dict[bytes, Record]()
        for group in self.groups_to_erase(act):
            covered.update(self.erasable[group])
        return list(covered.values())

    def groups_to_erase(self, act: Record) -> list[tuple[str, str]]:
        """Return the (kind, school year) pairs of `erasable` that a family's request to erase covers."""
        kinds = act.fields.get("kinds", ())
        asked = act.fields.get("period", "")
        return [(kind, period) for kind, period in self.erasable if kind in kinds and asked in ("", period)]

    @cached_property
    def erasable(self) -> Mapping[tuple[str, str], Mapping[bytes, Record]]:
        """The records that a family may have erased, by (kind, school year) and then by hash."""
        groups = dict[tuple[str, str], dict[bytes, Record]]()
        for record in self.known.values():
            kind = self.record_schema.kinds.get(record.kind)
            if kind is not None and applied_kind(kind, record.fields).basis == "law":
                continue
            covered = groups.setdefault((record.kind, record.period), {})
            erased: Record | None = record
            while erased is not None and erased.hash not in covered:
                covered[erased.hash] = erased
                _, after = self.ended.get(erased.hash, (None, None))
                if after is not None and is_withdrawal(after.fields):
                    covered[after.hash] = after
                erased = self.known.get(erased.supersedes or b"")
        return groups

    @cached_property
    def including_ended(self) -> PortfolioRecords:
        """A copy in which the corrected and withdrawn records count as current too.

        The node writes families' requests once an hour. A request stays valid if the key that signed it ends
        meanwhile.
        """
        return replace(self, live=self.known, ended={}, original=self)

    def keys(self) -> dict[bytes, Record]:
        """Map each public key that now opens this portfolio to the record that registered the key.

        Stolen keys are left out.
        """
        records = self.live_of(KEY_KIND)
        return {
            bytes.fromhex(record.fields["key"]): record for record in records if not self.is_stolen(record)
        }

    def ended_keys(self) -> Iterator[tuple[Record, Record]]:
        """Yield the record of each family access key that staff cancelled, with the cancelling record.

        Keys that ended because the family chose new digits for a slip are left out.
        """
        return iter(self._ended_keys)

    @cached_property
    def _ended_keys(self) -> Sequence[tuple[Record, Record]]:
        return [
            (old, after)
            for old, after in self.ended.values()
            if old is not None and old.kind == KEY_KIND and after.fields.get("made_by") != "family"
        ]

    def all_keys(self) -> Sequence[Record]:
        """Return every record that registered an access key for the pupil's family, current or replaced."""
        return self._all_keys

    @cached_property
    def _all_keys(self) -> Sequence[Record]:
        return [record for record in self.known.values() if record.kind == KEY_KIND]

    def key_record(self, key: bytes) -> Record | None:
        """Return the record, current or replaced, that registered a public key; None if there is none."""
        return next((record for record in self.all_keys() if record.fields["key"] == key.hex()), None)

    def slips(self) -> Set[str]:
        """Return the ids of the slips that are neither ended nor stolen."""
        return self._slips

    @cached_property
    def _slips(self) -> Set[str]:
        return {slip_of(key) for key in self.keys().values()}

    def has_slip_ended(self, slip: str) -> bool:
        """Return whether the slip with this id is ended or stolen.

        The answer is the same in `including_ended`.
        """
        return slip not in (self.original or self).slips()

    def printed(self, slip: str) -> Record | None:
        """Return the record by which staff registered the slip with this id; None if there is none."""
        return self._printed.get(slip)

    @cached_property
    def _printed(self) -> Mapping[str, Record]:
        return {slip_of(key): key for key in reversed(self.all_keys()) if key.fields["made_by"] == "agency"}

    def was_opened(self, slip: str) -> bool:
        """Return whether a family has ever activated the slip with this id by choosing a secret number."""
        return any(key.fields["made_by"] == "family" and slip_of(key) == slip for key in self.all_keys())

    def is_stolen(self, key: Record) -> bool:
        """Return whether a family's key descends from an access slip that a stolen staff key registered."""
        return self._is_slip_stolen(slip_of(key))

    def is_suspect(self, act: Record) -> bool:
        """Return whether a stolen staff key has entered or confirmed a request, or printed its slip."""
        return act.hash in self.stolen or (act.request is not None and self._is_slip_stolen(named_slip(act)))

    def _is_slip_stolen(self, slip: str) -> bool:
        printed = self.printed(slip) if self.stolen else None
        return printed is not None and printed.hash in self.stolen

    def acts(self) -> Iterator[tuple[Record, Envelope]]:
        """Yield each record, current or not, that a family's or staff's request created, with the request."""
        for record in self.known.values():
            if record.request is not None:
                yield record, envelope_of(record)

    def has_request(self, asked: Envelope, *, beside: Record) -> bool:
        """Return whether any record except ``beside``, current or not, carries the request ``asked``."""
        others = (record for record in self.known.values() if record.hash != beside.hash)
        return any(record.request is not None and record.request.get("raw") == asked.raw for record in others)

    def asker_of(self, act: Record) -> str:
        """Return the id of the slip for which the family's decision ``act`` counts, or `PAPER` for none.

        Nothing proves who has signed a paper form. So a form counts for the slip that it names only until
        somebody opens this slip. From then on only requests signed with the slip's key count for the slip.
        """
        slip = named_slip(act)
        is_form = envelope_of(act).name == PAPER
        return PAPER if not slip or (is_form and self.was_opened(slip)) else slip


def slip_id(printed_key: bytes) -> str:
    """Return the id of the slip on which staff printed this public key: its SHA-256 in 64 hex digits.

    The id is not the hash of the slip's record, so that it stays the same if staff have to register the slip
    again after a restore.
    """
    return hashlib.sha256(printed_key).hexdigest()


def slip_of(key: Record) -> str:
    """Return the id of the slip to which the record of a family's access key belongs.

    The node copies the id into each key that a family chooses. The chosen key has no influence on the id.
    """
    if key.fields["made_by"] == "family":
        return str(key.fields["slip"])
    return slip_id(bytes.fromhex(key.fields["key"]))


def named_slip(act: Record) -> str:
    """Return the id of the slip whose key signed the request in a record, or which the staff's request names.

    Returns "" if there is none. `PortfolioRecords.asker_of` decides whether the record counts for this slip.
    """
    slip = (act.request or {}).get("slip") or envelope_of(act).arguments.get("slip")
    return slip if type(slip) is str else ""


def wish_in(asked: Envelope) -> tuple[str, Mapping[str, Any]]:
    """Return the action and the arguments of what a family asks for, with its slip or on paper."""
    match asked.arguments:
        case {"action": str(action), "arguments": dict(arguments)} if asked.name == PAPER:
            return action, arguments
    return asked.name, asked.arguments


def slip_number(slip: str) -> str:
    """Return the number that is printed on the slip with this id; "" for no id. It is only a label.

    The number is the id's first four bytes in decimal, because parents read it out on the telephone.
    """
    return f"{int(slip[:8], 16):0{SLIP_NUMBER_DIGITS}}" if re.match("[0-9a-f]{8}", slip) else ""


def number_of(printed_key: bytes) -> str:
    """Return the number that is printed on the slip with this public key."""
    return slip_number(slip_id(printed_key))


def request_value(envelope: Envelope, second: Envelope | None = None) -> dict[str, Any]:
    """Return a signed request as the map that a record stores under ``request``.

    ``second`` is the request by which a colleague confirms the first request.
    """
    value: dict[str, Any] = {"raw": envelope.raw, "signature": envelope.signature}
    return value | ({"second": request_value(second)} if second else {})


def envelope_of(record: Record) -> Envelope:
    """Parse the signed request that is attached to a record; raise `Malformed` if missing or invalid."""
    return _envelope(record.request)


def second_of(record: Record) -> Envelope | None:
    """Parse the colleague's confirmation that is attached to a record's request; None without one."""
    second = (record.request or {}).get("second")
    return None if second is None else _envelope(second)


@erasable_cache(maxsize=1024)
def _stored_envelope(raw: bytes, signature: bytes) -> Envelope:
    """Return `parse_envelope`. A family's page asks several times about each of up to 700 requests."""
    return parse_envelope(raw, signature)


def _envelope(value: object) -> Envelope:
    match value:
        case {"raw": bytes(raw), "signature": bytes(signature), **rest} if set(rest) <= {"second", "slip"}:
            return _stored_envelope(raw, signature)
    raise Malformed("the request attached to the record is invalid: expected {raw, signature}")
