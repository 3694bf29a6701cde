"""The page's keys come from Web Crypto or from the pinned TweetNaCl, and its QR codes fit every address."""

from pathlib import Path

import pytest
from nacl.public import PrivateKey
from nacl.signing import SigningKey
from qrcode import QRCode, constants
from qrcode.util import MODE_8BIT_BYTE, QRData

from ledger.governance.public_records import URL_CHARS_MAX
from node.api import routes
from node.pages import tweetnacl
from tests.browser.chromium import Browser
from tests.browser.conftest import OF_2017
from tests.browser.webkit import open_webkit
from tests.support.agencies import Nodes, found_agencies
from tests.support.edwards_curve import RFC8032, SMALL_ORDER_X25519

pytestmark = pytest.mark.slow

FAILURE = "(error) => error.code && typeof error.code === 'string' ? error.code : error.name"
PUBLIC_KEY = f"return publicKeyOf(new Uint8Array(32)).then(hex, {FAILURE})"
IS_LOADED = "return 'nacl' in self"


@pytest.fixture
def address(tmp_path: Path, nodes: Nodes) -> str:
    """The address of /check at a real node."""
    district = found_agencies(tmp_path)["district"]
    nodes.serve(district)
    return f"{district.url}/check"


def test_signatures_are_those_of_the_rfc_and_no_secret_is_zero(
    browser: Browser, has_curves: bool, address: str
) -> None:
    """Everybody on the line could read a request that is sealed to a key of small order."""
    browser.open(address)
    sign = """
    const [seed, message] = Array.from(arguments, unhex);
    return signingKey(seed).then(async (key) => [hex(key.publicKey), hex(await signatureOf(key, message))]);
    """
    for vector in RFC8032:
        signed = browser.run(sign, vector["seed"], vector["message"])
        assert signed == [vector["public_key"], vector["signature"]]
    share = f"return sharedSecret(random(32), unhex(arguments[0])).then(hex, {FAILURE})"
    refusals = {browser.run(share, key.hex()) for key in SMALL_ORDER_X25519}
    assert refusals == {"strange"}
    assert browser.run(IS_LOADED) != has_curves


@pytest.mark.long
@pytest.mark.usefixtures("with_tweetnacl")
def test_webkit_can_use_a_key_that_begins_with_zero(address: str) -> None:
    """On Linux, WebKit's Web Crypto refuses these keys, so the page has to use TweetNaCl."""
    secret = b"\0" + b"\xa5" * 31
    in_page = f"unhex('{secret.hex()}')"
    with open_webkit() as browser:
        browser.open(address)
        signature = browser.run(f"signingKey({in_page}).then((key) => signatureOf(key, utf8('a'))).then(hex)")
        sealing_key = browser.run(f"sharedSecret({in_page}, BASE_POINT).then(hex)")
    assert signature == SigningKey(secret).sign(b"a").signature.hex()
    assert sealing_key == bytes(PrivateKey(secret).public_key).hex()


@pytest.mark.parametrize("broken", ["importKey", "exportKey"])
def test_an_error_of_web_crypto_is_no_reason_to_fall_back(
    browser: Browser, address: str, broken: str
) -> None:
    browser.open(address)
    browser.run(f"crypto.subtle.{broken} = () => Promise.reject(new DOMException('No.', 'OperationError'))")
    assert browser.run(PUBLIC_KEY) == "OperationError" and not browser.run(IS_LOADED)


@pytest.mark.usefixtures("with_tweetnacl")
def test_an_old_browser_runs_no_changed_library_and_hears_of_a_missing_one(
    browser: Browser, address: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    changed = (tweetnacl.library() or b"") + b";self.stolen = 1"
    with browser.beforehand(OF_2017):
        browser.open(address)
    for served, problem in ((changed, "strange"), (None, "old_browser")):
        monkeypatch.setattr(routes, "library", lambda served=served: served)
        assert browser.run(PUBLIC_KEY) == problem and not browser.run(IS_LOADED)
    assert all("404" in complaint for complaint in browser.complaints())


def test_the_qr_code_is_that_of_another_program_up_to_the_longest_address(
    browser: Browser, address: str
) -> None:
    """Each version is tried full, and with a byte more."""
    browser.open(address)
    longest = URL_CHARS_MAX + len("/check#") + 32
    sizes = [0, 60, *(full + more for full in (106, 122, 152, 180, 213) for more in (0, 1)), longest, 251]
    texts = [("https://school.example/check#0123456789abcdef" * 6)[:size] for size in sizes]
    drawn = browser.run("return arguments[0].map((text) => qrCode(text))", texts)
    for text, modules in zip(texts, drawn, strict=True):
        code = QRCode(version=6, error_correction=constants.ERROR_CORRECT_M, mask_pattern=0, border=0)
        code.add_data(QRData(text.encode(), mode=MODE_8BIT_BYTE))
        code.make(fit=True)
        assert modules == code.get_matrix(), len(text)
    assert browser.run("try { qrCode('x'.repeat(252)) } catch (error) { return error.name }") == "RangeError"
