"""The family's page in a real browser, against a small node that can also lose answers and be an hour off."""

from __future__ import annotations

import base64
import hashlib
import json
import os
from collections.abc import Iterator
from datetime import date
from pathlib import Path

import pytest
from nacl.bindings import crypto_scalarmult

from ledger import codec, crypto
from ledger.records.requests import number_of
from ledger.records.slip import groups_of, share_of, slip_key
from node.web.page import page_at
from tests.browser.chromium import OTHER_HOST, Browser
from tests.browser.family_steps import (
    DIGITS_ASKED,
    HOME,
    LOOKED,
    WAYS,
    ask_to_erase,
    begin,
    open_new,
    type_digits,
    undo_all,
    write_down,
)
from tests.browser.stub_node import FAMILY_PATH, TODAY, ServedStub, StubNode, StubPupil, made_up
from tests.cli.test_typed_digits import KEYBOARDS, on_keyboard
from tests.ledger.records.test_record_types import GOOD
from tests.ledger.test_crypto import RFC8032, SMALL_ORDER_X25519
from tests.support.family_client import family_key

pytestmark = pytest.mark.slow

SEED = bytes(range(16))
DIGITS = "4539148803436467"
"""16 digits that pass the check of the last."""
SIGN = """
const [seed, message] = Array.from(arguments, unhex);
return edwardsSecrets(seed)
  .then(({scalar}) => edwardsPublicKey(scalar))
  .then((key) => edwardsSignature(seed, key, message).then((signature) => [hex(key), hex(signature)]));
"""
SHARE = "return hex(montgomeryMultiple(unhex(arguments[0]), unhex(arguments[1])))"
RFC7748 = (
    (
        "a546e36bf0527c9d3b16154b82465edd62144c0ac1fc5a18506a2244ba449ac4",
        "e6db6867583030db3594c1a424b15f7c726624ec26b3353b10a903a6d0ab1c4c",
        "c3da55379de9c6908e94ea4df28d084f32eccf03491c71f754b4075577a28552",
    ),
    (
        "4b66e9d4d1b4673c5ad22691957d6af5c11b6421e0ea01d42ca4169e7918ba0d",
        "e5210f12786811d3f4b7959d0538ae2c31dbe7106fc03c3efc4cd549c715a493",
        "95cbde9476e8907d7aade45cb4b873f88b595a68799fa152e6f8f7647aac7957",
    ),
)
"""Secret, point and what they give."""
LOST = ("ERR_EMPTY_RESPONSE",)


@pytest.fixture
def stub() -> Iterator[ServedStub]:
    """A node with one child whose slip was opened."""
    served = ServedStub(StubNode([opened(SEED)]))
    yield served
    served.stop()


def opened(seed: bytes, digits: str = DIGITS, **more: object) -> StubPupil:
    """A child whose family has its digits."""
    return StubPupil(seed, key=family_key(seed, digits).public_key, opened="2026-12-01", **more)  # type: ignore[arg-type]


def hour_of(day: str) -> int:
    """The first hour of a day, since 1970."""
    return (date.fromisoformat(day) - date(1970, 1, 1)).days * 24


def address(stub: ServedStub, seed: bytes = SEED) -> str:
    """What the square code on the slip says."""
    return f"{stub.url}{FAMILY_PATH}#{seed.hex()}"


def enter(browser: Browser, stub: ServedStub, seed: bytes = SEED) -> None:
    """Open the page with the digits of a slip."""
    browser.open(address(stub, seed))
    type_digits(browser, DIGITS)


# What page and node have to compute alike


def test_keys_and_sealed_bytes_are_those_of_python(
    browser: Browser, stub: ServedStub, has_curves: bool
) -> None:
    """The page beside hashlib, libsodium and OpenSSL."""
    browser.open(address(stub))
    is_known = "return browserKey('Ed25519', new Uint8Array(32), 'sign').then(() => true, () => false)"
    assert browser.run(is_known) == has_curves
    for seed, digits in ((SEED, DIGITS), (bytes(16), "0" * 16), (b"\xff" * 16, "9" * 16)):
        made = browser.run(
            "const seed = unhex(arguments[0]);"
            "return Promise.all([slipKey(seed), familyKey(seed, arguments[1])])"
            ".then((keys) => keys.map((key) => hex(key.publicKey)))",
            seed.hex(),
            digits,
        )
        assert made == [slip_key(seed).public_key.hex(), family_key(seed, digits).public_key.hex()]
    secret, key = os.urandom(32), family_key(SEED, DIGITS)
    for size in (0, 1, 1024, 70_000):
        plain = os.urandom(size)
        sealed = browser.run(
            "return seal(unhex(arguments[0]), unhex(arguments[1])).then(hex)",
            crypto.sealing_public_key(secret).hex(),
            plain.hex(),
        )
        assert crypto.open_sealed(secret, bytes.fromhex(sealed)) == plain
        answer = crypto.seal(crypto.sealing_key_of(key.public_key), plain)
        opening = (
            "return openSealed({seed: unhex(arguments[0])}, unhex(arguments[1])).then(hex, () => 'changed')"
        )
        assert browser.run(opening, key.seed.hex(), answer.hex()) == plain.hex()
        assert browser.run(opening, key.seed.hex(), answer[:-1].hex()) == "changed"


def test_nothing_is_sealed_to_a_key_that_anybody_opens(
    browser: Browser, stub: ServedStub, has_curves: bool
) -> None:
    """A node that names such a key would show the request to everybody on the line."""
    browser.open(address(stub))
    for key in SMALL_ORDER_X25519:
        sealing = "return seal(unhex(arguments[0]), new Uint8Array(9)).then(hex, (problem) => problem.code)"
        assert browser.run(sealing, key.hex()) == "strange"


def test_the_pages_own_curves_are_those_of_the_rfcs(browser: Browser, stub: ServedStub) -> None:
    """Ed25519 of RFC 8032, section 7.1; X25519 of RFC 7748, section 5.2."""
    browser.open(address(stub))
    for vector in RFC8032:
        assert browser.run(SIGN, vector["seed"], vector["message"]) == [
            vector["public_key"],
            vector["signature"],
        ]
    for secret, point, shared in RFC7748:
        assert browser.run(SHARE, secret, point) == shared


def test_the_pages_own_curves_are_those_of_libsodium(browser: Browser, stub: ServedStub) -> None:
    """Whatever key, message and point come; also points that are not in their shortest form."""
    browser.open(address(stub))
    edges = [
        bytes([low]) + b"\xff" * 30 + bytes([high]) for low in (0xEB, 0xEF, 0xFF) for high in (0x7F, 0xFF)
    ]
    for point in [*edges, *(os.urandom(32) for _ in range(20))]:
        seed, message = os.urandom(32), os.urandom(point[0])
        key = crypto.SigningKey(seed)
        signed = browser.run(SIGN, seed.hex(), message.hex())
        assert signed == [key.public_key.hex(), key.sign(message).hex()], (seed, message)
        shared = browser.run(SHARE, seed.hex(), point.hex())
        assert shared == crypto_scalarmult(seed, point).hex(), (seed, point)


def test_msgpack_is_canonical(browser: Browser, stub: ServedStub) -> None:
    """The node refuses a longer form; what it answers is read back."""
    browser.open(address(stub))
    numbers = [0, 127, 128, 255, 256, 65_535, 65_536, 2**32 - 1, 2**32, 1_797_751_891_513]
    texts = ["", "a" * 31, "a" * 32, "ё" * 128, "я" * 40_000]
    value = {"b": numbers, "a": texts, "long": [{"x": one} for one in range(20)], "": {}}
    assert bytes.fromhex(browser.run("return hex(encode(arguments[0]))", value)) == codec.encode(value)
    more = {"none": None, "bytes": b"\0" * 300, **value}
    read = (
        "return JSON.stringify(decode(unhex(arguments[0])),"
        " (_, one) => one instanceof Uint8Array ? one.length : one)"
    )
    assert codec.encode(json.loads(browser.run(read, codec.encode(more).hex()))) == codec.encode(
        {**more, "bytes": 300}
    )


def test_every_request_is_as_long_as_the_others(browser: Browser, stub: ServedStub) -> None:
    """1,024 bytes, whatever is asked; twice as many where that is too short."""
    browser.open(address(stub))
    sizes = range(600, 1_020)
    packed = browser.run(
        "return arguments[0].map((size) => hex(filled(new Uint8Array(size), new Uint8Array(64))))", [*sizes]
    )
    for size, one in zip(sizes, map(bytes.fromhex, packed), strict=True):
        request, signature, fill = codec.decode(one)
        assert (len(request), len(signature), fill.strip(b"\0")) == (size, 64, b"")
        assert len(one) == 1024 or (len(one) == 2048 and size > 680)


def test_drawn_digits_pass_the_check_of_the_last(browser: Browser, stub: ServedStub) -> None:
    """And one mistyped digit, or two that changed places, does not."""
    browser.open(address(stub))
    drawn = browser.run("return Array.from({length: 200}, drawDigits)")
    assert len(set(drawn)) == 200 and all(len(one) == 16 and one.isdecimal() for one in drawn)
    assert browser.run("return arguments[0].map(luhn)", drawn) == [0] * 200
    typed = [f"{DIGITS[:at]}{(int(DIGITS[at]) + 1) % 10}{DIGITS[at + 1 :]}" for at in range(16)]
    assert 0 not in browser.run("return arguments[0].map(luhn)", typed)


# A family's way through the page


@pytest.mark.usefixtures("has_curves")
def test_a_slip_is_opened_once(browser: Browser, stub: ServedStub) -> None:
    """The digits are shown, written down, typed; whoever comes later is told when it was opened."""
    seed = os.urandom(16)
    stub.node.children.append(StubPupil(seed))
    browser.open(address(stub, seed))
    open_new(browser)
    digits = browser.one(".digits").text.replace("\n", " ")
    browser.press("I have written them down")
    browser.type("digits", digits[:-1] + str((int(digits[-1]) + 1) % 10))
    browser.press("Open the slip")
    browser.wait_error("One of the digits is not as on the slip")
    assert browser.focused() == "digits"
    browser.type("digits", digits)
    browser.press("Open the slip", HOME)
    assert stub.node.children[-1].key == family_key(seed, digits.replace(" ", "")).public_key

    browser.open(address(stub, seed))
    browser.wait_heading(DIGITS_ASKED)
    assert "If that was not your family, ring the school today" in browser.text


def test_who_writes_digits_down_too_late_is_told_so(browser: Browser, stub: ServedStub) -> None:
    """Somebody else opened the slip in that minute."""
    seed = os.urandom(16)
    stub.node.children.append(StubPupil(seed))
    browser.open(address(stub, seed))
    open_new(browser)
    write_down(browser)
    stub.node.children[-1] = opened(seed)
    browser.press("Open the slip", DIGITS_ASKED)
    assert "If that was not your family, ring the school today" in browser.text


@pytest.mark.parametrize(
    ("state", "said"),
    [
        ("waits", "A second member of staff has to confirm it, by 28 December 2026."),
        ("ended", "The school ended it on 12 December 2026."),
        ("of_age", "your slip ended on 12 December 2026. Nothing was wrong with it."),
        ("lapsed", "It could be opened until 12 December 2026."),
        ("other_opened", "If it was not your family, tell the school today."),
        ("stolen", "It is not your fault"),
    ],
)
def test_no_digits_are_drawn_or_asked_for_a_slip_that_opens_nothing(
    browser: Browser, stub: ServedStub, state: str, said: str
) -> None:
    """The node is asked first, and the page says what is the matter."""
    days = {"on": "", "until": "2026-12-28"} if state == "waits" else {"on": "2026-12-12", "until": ""}
    stub.node.children[0].state = {"state": state, **days}
    browser.open(address(stub))
    browser.wait(lambda: said in browser.text)
    assert browser.buttons == [] and not browser.driver.find_elements("css selector", "#page input")


def test_a_slip_that_no_school_knows_is_told_so(chromium: Browser, stub: ServedStub) -> None:
    """And one whose node gives no answer can be tried again."""
    stub.node.dropping.add("slip_state")
    chromium.open(address(stub))
    chromium.wait_error("No answer came")
    chromium.press("Go on", DIGITS_ASKED)
    chromium.open(address(stub, bytes(16)))
    chromium.wait_heading("The school does not know this slip")
    assert chromium.complaints(but=["403", *LOST]) == []


def test_a_family_sees_disputes_and_undoes(browser: Browser, stub: ServedStub) -> None:
    """Each act is asked for once, and is to be seen after it."""
    enter(browser, stub)
    browser.press("Math", "Math")
    browser.press("This is wrong", "What is wrong with this record?")
    browser.press("Say that it is wrong")
    browser.wait_error("Choose an answer")
    assert stub.node.asked.count("dispute") == 0, "nothing is chosen beforehand"
    browser.choose("it holds no more")
    browser.press("Say that it is wrong", "It is marked as disputed")
    browser.press("Back", HOME)
    assert "disputed" in browser.text
    undo_all(browser)
    assert "disputed" not in browser.text
    assert [stub.node.asked.count(one) for one in ("dispute", "withdraw")] == [1, 1]


def test_the_first_page_is_the_child(browser: Browser, stub: ServedStub) -> None:
    """Marks, awards and what is new since the last visit; names have spaces."""
    [child] = stub.node.children
    child.visits = [hour_of("2026-11-20"), hour_of("2026-12-01") + 3, hour_of(TODAY) + 8, hour_of(TODAY) + 9]
    del child.looks[2:]
    child.looks[0]["hour"], child.looks[1]["hour"] = hour_of("2026-12-01") + 1, hour_of("2026-11-30") + 23
    child.records[0]["fields"]["subject_code"], child.records[0]["on"] = "social_studies", "2026-12-01"
    award = next(one for one in child.records if one["kind"] == "contest_award")
    award["fields"]["event_code"] = "city_mathematics_olympiad"
    wish = made_up("restriction", "2026/2027", on="2026-12-02", scope="showing", **{"from": "2026-12-02"})
    child.records.append(wish | {"asked_by": "0a1b2c3d"})
    enter(browser, stub)
    assert "New since 1 December 2026" in browser.text
    assert "Undo" not in browser.buttons, "only the other parent takes this no back"
    news = browser.texts(".news li")
    for text, expected in zip(news, ("The other parent", "social studies", "class teacher"), strict=True):
        assert expected in text
    rows = [row.split() for row in browser.texts("tbody tr")]
    assert ["Social", "studies", "5"] in rows and ["Biology", "3"] in rows
    assert "Won a prize · city mathematics olympiad" in browser.buttons
    assert "of a town or district, 21 November 2026" in browser.text
    child.visits = [hour_of(TODAY)]
    enter(browser, stub)
    assert "New since" not in browser.text, "all is new on the first day"


def test_looks_at_the_schools_own_copies_are_not_listed_and_the_page_says_so(
    browser: Browser, stub: ServedStub
) -> None:
    """Also where nobody else has looked."""
    stub.node.children[0].looks.clear()
    enter(browser, stub)
    browser.press(LOOKED, LOOKED)
    assert "Who looks at those is not listed here." in browser.text


def test_a_consent_that_ended_cannot_be_undone(browser: Browser, stub: ServedStub) -> None:
    """It stays on the list, for those who still have notes."""
    [child] = stub.node.children
    consent = made_up(
        "consent", "2026/2027", on=TODAY, purpose="admission", kinds=["project"], recipient="sport"
    )
    child.records.append(consent | {"asked_by": number_of(child.key)})
    child.shares.append({"record": consent["record"], "ended": TODAY, "keeping": []})
    enter(browser, stub)
    assert "Undo" not in browser.buttons


def test_erasing_and_restricting_are_checked_first(browser: Browser, stub: ServedStub) -> None:
    """Nothing is asked of the node before the last page; refusing is one press everywhere."""
    enter(browser, stub)
    begin(browser, "Say no", "What do you want to forbid?")
    browser.choose("Show the records to nobody outside the school")
    browser.press("Go on", "Forbid this?")
    browser.press("Leave it as it is", HOME)
    ask_to_erase(browser)
    assert "27 December 2026" in browser.text
    assert set(stub.node.asked) == {"slip_state", "see"}
    browser.press("Erase", "The records are hidden")
    assert stub.node.asked.count("erase") == 1


def test_no_day_is_promised_where_the_other_parent_decides_too(browser: Browser, stub: ServedStub) -> None:
    """Neither before the records are hidden nor after."""
    stub.node.children[0].other_scope = "full"
    enter(browser, stub)
    ask_to_erase(browser)
    before = browser.text
    browser.press("Erase", "The records are hidden")
    for text in (before, browser.text):
        assert "when the other parent has asked for it too" in text and "December 2026" not in text


def test_what_the_other_parent_has_hidden_can_be_shown_again_after_the_week(
    browser: Browser, stub: ServedStub
) -> None:
    """Nothing of it was destroyed: this parent has not asked for that."""
    days = {"received_on": "2026-11-20", "deadline": "2026-11-27"}
    kinds = {"type": "erase", "state": "open", "kinds": ["gto_badge"]}
    records = stub.node.children[0].records
    records.append(
        made_up("request", "2026/2027", on="2026-11-20", **days, **kinds) | {"asked_by": "0a1b2c3d"}
    )
    for shown in records:
        shown["is_hidden"] = int(shown["kind"] == "gto_badge")
    enter(browser, stub)
    browser.press("Undo", "Undo this?")


def test_markup_in_a_field_is_text(browser: Browser, stub: ServedStub) -> None:
    """Whoever writes a record writes no page."""
    markup = "<img src=x onerror=document.title='taken'><script>document.title='taken'</script>"
    child = stub.node.children[0]
    child.records[0]["fields"]["subject_code"] = markup
    child.records[0]["fields"][markup] = markup
    child.looks[0]["unit"] = child.unit = markup
    enter(browser, stub)
    for page in (markup, LOOKED):
        assert markup in browser.text
        browser.press(page, page)
        browser.unfold()
        assert markup in browser.text
        assert not browser.driver.find_elements("css selector", "img, #page script")
        assert browser.driver.title == f"{page} – pledger"
        browser.press("Back", HOME)


def test_two_children_in_two_tabs_never_mix(browser: Browser, stub: ServedStub) -> None:
    """What one tab knows the other does not; another slip in the same tab begins anew."""
    other = os.urandom(16)
    stub.node.children.append(opened(other, unit="school-99", level=3, records=[]))
    enter(browser, stub)
    first = browser.driver.current_window_handle
    browser.driver.switch_to.new_window("tab")
    try:
        enter(browser, stub, other)
        assert "school-99" in browser.text and "No marks are recorded yet." in browser.text
        browser.driver.switch_to.window(first)
        assert "school-12" in browser.text and "No marks are recorded yet." not in browser.text
        browser.run("location.hash = arguments[0]", other.hex())
        browser.wait_heading(DIGITS_ASKED)
        assert "school-12" not in browser.text and number_of(slip_key(other).public_key) in browser.text
        assert browser.run("return [tab.seen, tab.key]") == [None, None]
    finally:
        browser.driver.switch_to.window(next(one for one in browser.driver.window_handles if one != first))
        browser.driver.close()
        browser.driver.switch_to.window(first)


@pytest.mark.parametrize("way", ["Finish", "another slip", "Back"])
def test_who_comes_next_sees_nothing_though_the_node_is_silent(
    browser: Browser, stub: ServedStub, way: str
) -> None:
    """Of a shared computer: the page cannot be loaded anew, and Esc stops the browser's waiting for it."""
    enter(browser, stub)
    stop = "const stop = () => setTimeout(() => window.stop());"
    if way == "Back":
        browser.run(stop + "addEventListener('pageshow', stop)")
        browser.driver.get(stub.url.replace("127.0.0.1", OTHER_HOST) + FAMILY_PATH)
        stub.fall_silent()
        browser.driver.back()
    else:
        stub.fall_silent()
        browser.run(stop + "addEventListener('click', stop); addEventListener('hashchange', stop)")
        if way == "Finish":
            browser.press("Finish")
        else:
            browser.run("location.hash = 'ab'.repeat(16)")
    assert "school-12" not in browser.text and HOME not in browser.text
    assert browser.run("return [tab.seen, tab.key]") == [None, None]


def test_everything_can_be_kept_as_a_file(browser: Browser, stub: ServedStub, tmp_path: Path) -> None:
    """People and programs can read it."""
    browser.save_to(tmp_path)
    enter(browser, stub)
    begin(browser, "Download", "Save everything as a file?")
    browser.press("Save the file", "The file is saved")
    assert "has not signed it this time" in browser.text
    records = stub.node.children[0].records
    saved = json.loads(browser.saved("*.json").read_text())
    assert [one["record"] for one in saved["records"]] == [one["record"].hex() for one in records]


# When something goes wrong


def test_an_address_without_https_is_refused(browser: Browser, stub: ServedStub) -> None:
    """Anybody on the line could change the page, and browsers give it no keys there."""
    browser.open(address(stub).replace("127.0.0.1", OTHER_HOST))
    assert browser.heading == "This address is not safe"
    assert browser.buttons == []


def test_a_phone_without_what_the_page_needs_is_told_so(browser: Browser, stub: ServedStub) -> None:
    """An iPhone of 2012 at a safe address: neither the address nor the school is to blame."""
    with browser.beforehand("Object.defineProperty(Crypto.prototype, 'subtle', {value: undefined})"):
        browser.open(address(stub))
        assert browser.heading == "This phone is too old for this page"
        browser.open(address(stub).replace("127.0.0.1", OTHER_HOST))
        assert browser.heading == "This address is not safe"


def test_a_browser_that_does_not_run_the_script_says_what_to_do(stub: ServedStub) -> None:
    """It is switched off, or the browser is too old to read it."""
    browser = Browser(with_script=False)
    try:
        browser.driver.get(address(stub))
        assert browser.wait(lambda: "open the page on a newer phone" in browser.text)
    finally:
        browser.quit()


def test_digits_of_any_keyboard_open_the_slip(browser: Browser, stub: ServedStub) -> None:
    """Arabic, Persian and wide ones, in the groups of the slip and in the family's own."""
    for keyboard in KEYBOARDS:
        browser.open(f"{stub.url}{FAMILY_PATH}")
        browser.type("slip", on_keyboard(groups_of(SEED), keyboard))
        browser.press("Go on", DIGITS_ASKED)
        browser.type("digits", on_keyboard(DIGITS, keyboard))
        browser.press("Show the records", HOME)


def test_a_record_of_a_new_kind_says_more_than_its_day(browser: Browser, stub: ServedStub) -> None:
    """Agencies add kinds to the list, and nobody changes the page for them."""
    browser.open(address(stub))
    kinds = {"school_newspaper": {"issue": 7, "part_code": "editor"}, **GOOD}
    for kind, fields in kinds.items():
        line = browser.run(
            "return lineOf(arguments[0])", {"kind": kind, "on": "2001-02-03", "fields": fields}
        )
        assert line and "2001" not in line, kind
    assert browser.run("return lineOf(arguments[0])", {"fields": kinds["school_newspaper"]}) == (
        "issue: 7 · part code: editor"
    )


@pytest.mark.parametrize("is_done", [True, False])
def test_a_lost_answer_repeats_no_act(chromium: Browser, stub: ServedStub, is_done: bool) -> None:
    """The page looks at what stands, and says whether it was done."""
    enter(chromium, stub)
    begin(chromium, "Say no", "What do you want to forbid?")
    chromium.choose("Show the records to nobody outside the school")
    chromium.press("Go on", "Forbid this?")
    (stub.node.losing if is_done else stub.node.dropping).add("restrict")
    chromium.press("Forbid it")
    if is_done:
        chromium.wait_heading("It is forbidden")
    else:
        chromium.wait_error("so far nothing was done")
    acts = [one for one in stub.node.children[0].records if one["kind"] == "restriction"]
    assert len(acts) == is_done
    assert chromium.complaints(but=LOST) == []


@pytest.mark.parametrize("lost", [["open"], []])
def test_an_opening_is_not_repeated(chromium: Browser, stub: ServedStub, lost: list[str]) -> None:
    """The line fails for a while after the slip was opened: its own family is not taken for a stranger."""
    seed = os.urandom(16)
    stub.node.children.append(StubPupil(seed))
    chromium.open(address(stub, seed))
    open_new(chromium)
    write_down(chromium)
    stub.node.losing.update(lost)
    stub.node.dropping.add("see")
    chromium.press("Open the slip")
    chromium.wait_error("No answer came")
    chromium.press("Open the slip", HOME)
    assert stub.node.asked.count("open") == 1
    assert chromium.complaints(but=LOST) == []


def test_another_wish_after_a_lost_answer_is_asked_too(chromium: Browser, stub: ServedStub) -> None:
    """That the first was done makes nobody believe that the second was."""
    enter(chromium, stub)
    ask_to_erase(chromium)
    stub.node.losing.add("erase")
    stub.node.dropping.add("see")
    chromium.press("Erase")
    chromium.wait_error("No answer came")
    chromium.driver.back()
    chromium.wait_heading("Of which school year?")
    chromium.choose("All years, and those to come")
    chromium.press("Go on", "Erase this?")
    chromium.press("Erase", "The records are hidden")
    assert stub.node.asked.count("erase") == 2
    assert chromium.complaints(but=LOST) == []


def test_the_number_shown_after_a_lost_answer_is_the_one_shared(chromium: Browser, stub: ServedStub) -> None:
    """Any other would open nothing, and nobody could say why."""
    enter(chromium, stub)
    begin(chromium, "Share", "Who may see records?")
    for heading in ("What for?", "Which records?", "For how long?", "Share this?"):
        chromium.one("[name=choice]").click()
        chromium.press("Go on", heading)
    stub.node.losing.add("allow")
    stub.node.dropping.add("see")
    chromium.press("Share")
    chromium.wait_error("No answer came")
    chromium.press("Share", "Give them this number")
    [consent] = [one for one in stub.node.children[0].records if one["kind"] == "consent"]
    share = share_of(chromium.one(".tell").text.partition("\n")[2], stub.node.ledger_id, "north-district")
    assert hashlib.sha256(share).hexdigest() == consent["fields"]["share"]
    assert chromium.complaints(but=LOST) == []


@pytest.mark.usefixtures("has_curves")
def test_a_wrong_clock_is_corrected_once(browser: Browser, stub: ServedStub) -> None:
    """Few phones of children's parents are minutes off; those are not sent away."""
    stub.node.ahead_ms = 3_600_000
    enter(browser, stub)
    assert browser.complaints(but=["403"]) == []
    assert stub.node.asked == ["slip_state", "see"]


def test_wrong_digits_are_said_beside_them(chromium: Browser, stub: ServedStub) -> None:
    """And not sent where the last one tells."""
    chromium.open(address(stub))
    chromium.wait_heading(DIGITS_ASKED)
    for typed, said in (
        ("12 34", "You typed 4"),
        (DIGITS[::-1], "not as on the slip"),
        ("0" * 16, "do not belong"),
    ):
        chromium.type("digits", typed)
        chromium.press("Show the records")
        chromium.wait_error(said)
        assert chromium.focused() == "digits"
    assert chromium.complaints(but=["403"]) == []


# Several slips


def test_two_children_need_one_set_of_digits(browser: Browser, stub: ServedStub) -> None:
    """The link of each slip names child and school, and no node hears the names."""
    second = os.urandom(16)
    stub.node.children.append(StubPupil(second))
    names = ["Alyona Skazkina\nSchool No. 1234", "Ilya Skazkin\nCall +7 000 555-01-23"]
    links = [
        f"{seed.hex()}+{base64.urlsafe_b64encode(text.encode()).decode().rstrip('=')}"
        for seed, text in zip((SEED, second), names, strict=True)
    ]
    browser.open(f"{stub.url}{FAMILY_PATH}#{','.join(links)}")
    type_digits(browser, DIGITS, "Alyona Skazkina")
    assert "School No. 1234" in browser.one("#whose").text
    browser.press("Another child, or another school")
    browser.press("Ilya Skazkin")
    browser.wait(lambda: "Open it with the same digits" in browser.buttons)
    browser.press("Open it with the same digits")
    browser.wait(lambda: "Finish" in browser.buttons)
    assert "555" not in browser.one("body").text, "somebody else's telephone number is not the school's"
    browser.press("Another child, or another school")
    browser.press("Alyona Skazkina", "Alyona Skazkina")
    assert "Skazkin" not in json.dumps(stub.node.heard)


def test_the_former_schools_node_does_not_hear_of_the_present_one(browser: Browser, stub: ServedStub) -> None:
    """The browser would tell it the address of the page that asks; it is asked only when somebody looks."""
    old_seed = os.urandom(16)
    former = ServedStub(StubNode([opened(old_seed, unit="school-3")]))
    try:
        enter(browser, stub)
        browser.press("Another child, or another school", "Another child, or another school")
        browser.press("Add a slip", "What stands on your slip?")
        browser.type("slip", f"{former.url}{FAMILY_PATH}#{old_seed.hex()}")
        assert former.node.heard == []
        browser.press("Go on", HOME)
        assert "school-3" in browser.one("#whose").text
        bookmark = browser.run("return location.href")
        assert SEED.hex() in bookmark and old_seed.hex() in bookmark
        browser.press("Another child, or another school")
        browser.press(f"slip {number_of(slip_key(SEED).public_key)}", HOME)
        assert "school-12" in browser.one("#whose").text, "the digits need not be typed again"
        heard = len(former.node.heard)
        browser.driver.get("about:blank")
        browser.open(bookmark)
        type_digits(browser, DIGITS)
        assert "school-12" in browser.one("#whose").text and len(former.node.heard) == heard
        told = json.dumps(former.node.heard)
        assert stub.url.rpartition(":")[2] not in told and SEED.hex() not in told
        assert {one.get("Origin", "null") for one in former.node.heard} == {"null"}
    finally:
        former.stop()


# For everybody


def every_page(browser: Browser) -> Iterator[str]:
    """Unfold the first page and each page that it links to; yield their headings."""
    home = browser.heading
    browser.unfold()
    yield home
    for number in range(len(browser.texts(".link"))):
        browser.unfold()
        browser.driver.find_elements("css selector", ".link")[number].click()
        browser.wait(lambda: browser.heading != home)
        browser.unfold()
        yield browser.heading
        browser.driver.back()
        browser.wait_heading(home)


def test_the_page_works_from_disk(browser: Browser, stub: ServedStub, tmp_path: Path) -> None:
    """Saved once, it asks any node: the slip's groups and its address are typed."""
    saved = tmp_path / "family.html"
    saved.write_bytes(page_at("/family"))
    browser.open(saved.as_uri())
    pairs = zip(SEED[::2], SEED[1::2], strict=True)
    groups = [f"{(high * 256 + low) * 11:06}" for high, low in pairs]
    browser.type("slip", " ".join([*groups[:7], "000001"]))
    browser.press("Go on")
    browser.wait_error("Group 8")
    browser.type("slip", "".join(groups))
    browser.type("node", stub.url)
    browser.press("Go on", DIGITS_ASKED)
    browser.type("digits", DIGITS)
    browser.press("Show the records", HOME)


def test_the_keyboard_is_enough(browser: Browser, stub: ServedStub) -> None:
    """Tab, Space and Enter lead through an act; the focus is on the heading of each new page."""
    browser.open(address(stub))

    def follow(text: str, heading: str) -> None:
        browser.reach(text)
        browser.keys("ENTER")
        browser.wait_heading(heading)
        assert browser.focused() == heading

    browser.wait_heading(DIGITS_ASKED)
    browser.reach("digits")
    browser.keys(DIGITS, "ENTER")
    browser.wait_heading(HOME)
    for step in WAYS["Say no"]:
        follow(step, "What do you want to forbid?" if step != WAYS["Say no"][0] else step)
    browser.reach("choice")
    browser.keys("SPACE")
    follow("Go on", "Forbid this?")
    follow("Forbid it", "It is forbidden")


@pytest.mark.parametrize("language", ["Русский", pytest.param("English", marks=pytest.mark.long)])
def test_everybody_can_read_press_and_find_it(browser: Browser, stub: ServedStub, language: str) -> None:
    """WCAG 2.2 AA as far as it can be measured: contrast, size of what is pressed, labels, visible focus."""
    browser.open(address(stub))
    browser.resize(320)
    browser.press(language)
    assert browser.faults() == []
    browser.wait(lambda: browser.one("[name=digits]"))
    assert browser.faults() == []
    browser.type("digits", "1")
    browser.keys("ENTER")
    browser.wait(lambda: browser.one(".error"))
    assert browser.faults() == []
    browser.type("digits", DIGITS)
    browser.keys("ENTER")
    browser.wait(lambda: browser.one(".steps"))
    for heading in every_page(browser):
        assert browser.faults() == [], heading


def test_nothing_is_wider_than_a_small_phone(browser: Browser, stub: ServedStub) -> None:
    """320 pixels, in Russian, with letters twice as large."""
    stub.node.children[0].records[0]["fields"]["subject_code"] = "A" * 40
    enter(browser, stub)
    browser.resize(320)
    browser.run("document.documentElement.style.fontSize = '200%'")
    browser.press("Русский", "Записи о вашем ребёнке")
    for heading in every_page(browser):
        assert browser.overflow() <= 0, heading


def test_another_language_keeps_what_was_typed(browser: Browser, stub: ServedStub) -> None:
    """The page is said again, not begun again."""
    browser.open(address(stub))
    browser.wait_heading(DIGITS_ASKED)
    browser.type("digits", "1234")
    browser.press("Русский", "Какие 16 цифр вы записали на листке?")
    assert browser.one("[name=digits]").get_attribute("value") == "1234"
    assert browser.one("html").get_attribute("lang") == "ru"


def test_another_language_keeps_what_was_chosen(browser: Browser, stub: ServedStub) -> None:
    """Also where the choices come in another order."""
    enter(browser, stub)
    begin(browser, "Erase", "What is to be erased?")
    browser.choose("GTO fitness badge")
    browser.run("tab.seen.erasable.reverse()")
    browser.press("Русский")
    browser.press("English")
    assert browser.one(":checked + label").text == "GTO fitness badge"


def test_a_russian_browser_reads_russian() -> None:
    """As does any other that does not ask for English."""
    browser, served = Browser("ru-RU"), ServedStub(StubNode([]))
    try:
        browser.open(served.url + FAMILY_PATH)
        assert browser.heading == "Что напечатано на вашем листке?"
    finally:
        browser.quit()
        served.stop()
