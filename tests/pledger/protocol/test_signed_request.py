"""Signed requests have a single form and signature, and hold for a single ledger and agency."""

from dataclasses import replace
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ledger import codec
from ledger.entry import DOMAIN as ENTRY_DOMAIN
from ledger.errors import LedgerError, Malformed, VerificationError
from ledger.records.record import blank
from ledger.records.requests import DOMAIN
from pledger.protocol.signed_request import (
    AGE_MS_MAX,
    CHECK,
    READ,
    Action,
    Read,
    SignedRequest,
    check_of,
    check_request,
    format_request,
    is_fresh,
    records_in,
    sign_request,
)
from tests.support.agencies import records_of
from tests.support.memory_ledger import key, record, seed
from tests.support.whole_requests import parse_request

LEDGER = seed("ledger")
NOW_MS = 1_788_000_000_000
HEAD = {"ledger_id": LEDGER, "agency": "district"}


def made(action: Action | None = None, **changes: Any) -> SignedRequest:
    fields: dict[str, Any] = {**HEAD, "nonce": seed("nonce")[:16], "created_ms": NOW_MS} | changes
    return sign_request(action or READ.request(Read(seed("record"))), signer=key("clerk"), **fields)


def spoiled(place: int, value: object) -> bytes:
    """Return a request with a part replaced, signed by the honest key."""
    parts = codec.decode(made().raw)
    parts[place] = value
    raw = codec.encode(parts)
    return codec.encode([raw, key("clerk").sign(DOMAIN + raw), b""])


def test_what_is_signed_is_what_is_read() -> None:
    request = made(READ.request(Read(seed("a"))))
    again = parse_request(format_request(request))
    assert again == request
    check_request(again, **HEAD)  # type: ignore[arg-type]


def test_a_check_says_what_the_records_say_and_nothing_that_could_be_kept_of_them() -> None:
    """Each content travels once, and no salt, source or hash travels at all."""
    pupils = [
        *records_of("anna"),
        *records_of("boris"),
        record(supersedes=seed("wrong"))._replace(source="by hand"),
    ]
    again = parse_request(format_request(made(CHECK.request(check_of(tuple(pupils))))))
    check_request(again, **HEAD)  # type: ignore[arg-type]
    asked = records_in(CHECK.question_in(again))
    assert [record.content() for record in asked] == [record.content() for record in pupils]
    assert [record.basis for record in asked] == [record.basis for record in pupils]
    assert len({record.hash for record in asked}) == len(pupils)
    assert len(codec.decode(again.raw)[7]["contents"]) == len(records_of("anna")) + 1
    for fact in pupils:
        assert fact.hash not in again.raw
        assert fact.shown_part[-16:] not in again.raw
    assert b"by hand" not in again.raw


def test_two_nonces_make_two_ids() -> None:
    assert made().id != made(nonce=seed("another")[:16]).id


@pytest.mark.parametrize("changes", [{"ledger_id": seed("other")}, {"agency": "sport"}])
def test_a_request_for_another_ledger_or_agency_is_good_nowhere_else(changes: dict[str, Any]) -> None:
    with pytest.raises(VerificationError, match="another ledger or agency"):
        check_request(made(**changes), **HEAD)  # type: ignore[arg-type]


@pytest.mark.parametrize(("signer", "domain"), [("thief", DOMAIN), ("clerk", ENTRY_DOMAIN)])
def test_a_signature_of_another_key_or_for_an_entry_does_not_hold(signer: str, domain: bytes) -> None:
    request = replace(made(), signature=key(signer).sign(domain + made().raw))
    with pytest.raises(VerificationError):
        check_request(request, **HEAD)  # type: ignore[arg-type]


@pytest.mark.parametrize(("off_ms", "expected"), [(0, True), (AGE_MS_MAX, True), (AGE_MS_MAX + 1, False)])
def test_a_request_is_fresh_for_five_minutes_to_both_sides(off_ms: int, expected: bool) -> None:
    assert is_fresh(made(), NOW_MS + off_ms) is is_fresh(made(), NOW_MS - off_ms) is expected


@pytest.mark.parametrize(
    ("place", "value"),
    [
        (0, 2),
        (1, b"short"),
        (2, "Not A Name"),
        (3, bytes(31)),
        (4, bytes(15)),
        (5, None),
        (6, "erase_everything"),
        (6, "check"),
        (7, {}),
        (7, {"record": bytes(31)}),
        (7, {"record": bytes(32), "pupil": "Anna"}),
        (7, [bytes(32)]),
    ],
)
def test_another_form_is_malformed(place: int, value: object) -> None:
    """Actions and arguments are closed lists, even under an honest signature."""
    with pytest.raises(Malformed):
        parse_request(spoiled(place, value))


ANNA = records_of("anna")[0]
BLANK = [blank(ANNA).owner_part, blank(ANNA).shown_part]


@pytest.mark.parametrize(
    "changes",
    [
        {"records": [], "pseudonyms": b""},
        {"records": [0] * 4097, "pseudonyms": bytes(32 * 4097)},
        {"records": [1]},
        {"records": [b"0"]},
        {"pseudonyms": bytes(31)},
        {"contents": [[b"", b""]]},
        {"contents": [BLANK[:1]]},
        {"contents": [BLANK, BLANK]},
        {"contents": [[ANNA.owner_part, BLANK[1]]]},
        {"contents": [[BLANK[0], ANNA.shown_part]]},
        {"more": 1},
    ],
)
def test_another_form_of_a_check_is_malformed(changes: dict[str, Any]) -> None:
    parts = codec.decode(made().raw)

    def parse(arguments: dict[str, Any]) -> SignedRequest:
        raw = codec.encode([*parts[:6], "check", arguments])
        return parse_request(codec.encode([raw, key("clerk").sign(DOMAIN + raw), b""]))

    honest: dict[str, Any] = {"contents": [BLANK], "records": [0], "pseudonyms": bytes(32)}
    assert parse(honest)
    with pytest.raises(Malformed, match="4096"):  # before a single content is looked at
        parse({"contents": [[b"", b""]], "records": [0] * 4097, "pseudonyms": bytes(32 * 4097)})
    with pytest.raises(Malformed):
        parse(honest | changes)


def test_a_request_cut_off_or_with_bytes_behind_it_is_malformed() -> None:
    data = format_request(made())
    for cut in [data[:length] for length in range(len(data))] + [data + b"\0"]:
        with pytest.raises(Malformed):
            parse_request(cut)


def test_any_byte_flipped_is_refused() -> None:
    data = format_request(made())
    for at in range(len(data)):
        with pytest.raises(LedgerError):
            check_request(parse_request(data[:at] + bytes([data[at] ^ 1]) + data[at + 1 :]), **HEAD)  # type: ignore[arg-type]


@given(st.binary(max_size=200))
def test_no_bytes_give_a_traceback(data: bytes) -> None:
    with pytest.raises(Malformed):
        parse_request(data)
