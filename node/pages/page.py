"""Builds the family's page and the page of a link, each as a single file with its own security policy.

The files hold no data and no address, so they are the same on every node and on a family's own disk. A
file is ``family.html`` with the style and the script. The script is ``words.json`` and the JavaScript
files of the page, exactly as they are written, so that anybody can compare the code that handles a family's
keys with its source. The policy allows the browser to run exactly this script, this style, TweetNaCl and
``relay.js``, by their hashes, and to load nothing else.
"""

import gzip
import json
from collections.abc import Mapping
from functools import cache
from pathlib import Path

from ledger.records.state import ALLOWED_DESPITE, names_of
from node.pages import tweetnacl
from pledger.i18n import LANGUAGES
from pledger.theme.style import icons, sheet_script, sheet_template, source_hash, style_sheet, tab_icon

PAGE_TYPE = "text/html; charset=utf-8"
_HERE = Path(__file__).parent
_WITHOUT_SCREEN = "problem bytes network keys protocol nodes secrets"
_SHARED = (
    f"{_WITHOUT_SCREEN} words elements frame parts secret_field state records verdict certificate reading"
)
_OF_FAMILY = (
    "older_node slips other_slips navigation refreshing opening adding portfolio terms news changes "
    "record_page decisions wishes shares looks endings files link_form links link_verdict disabling paused "
    "family"
)
SCRIPTS: Mapping[str, tuple[str, ...]] = {
    "/family": tuple(f"{name}.js" for name in f"{_SHARED} {_OF_FAMILY}".split()),
    "/check": tuple(
        f"{name}.js"
        for name in f"{_SHARED} qr sheet diploma saved_certificate judged check_form check".split()
    ),
}
"""Path of a page to the names of its JavaScript files."""


@cache
def page_at(path: str) -> bytes:
    """Build the families' HTML page for a URL path, with its style, script and security policy inside."""
    page = text_of("family.html").replace("@policy@", _policy(path)).replace("@icon@", tab_icon())
    page = page.replace("@sheets@", "".join(map(sheet_template, LANGUAGES)) if path == "/check" else "")
    return page.replace("@style@", _style(path)).replace("@script@", _script(path)).encode()


def _style(path: str) -> str:
    return style_sheet("family", "diploma") if path == "/check" else style_sheet("family")


@cache
def compressed_page_at(path: str) -> bytes:
    """Return `page_at` in gzip. The page is most of what a visit downloads."""
    return gzip.compress(page_at(path), mtime=0)


def _policy(path: str) -> str:
    """Return the security policy of a page. The page may connect to the nodes of all agencies."""
    relay = source_hash(text_of("relay.js"))
    return "; ".join(
        (
            "default-src 'none'",
            f"script-src '{source_hash(_script(path))}' '{tweetnacl.HASH}' '{relay}'",
            f"style-src '{source_hash(_style(path))}'",
            "img-src data:",  # the icon, the QR code of a link, and an issuer's emblem
            "connect-src http: https:",
            "base-uri 'none'",
            "form-action 'none'",
        )
    )


@cache
def _script(path: str) -> str:
    """Return the script of a page, with the texts of both languages."""
    words = json.loads(text_of("words.json"))
    said = {english: russian for name in SCRIPTS[path] for english, russian in words["said"][name].items()}
    words |= {"said": said, "icons": icons()}
    allowed = dict(zip(names_of(ALLOWED_DESPITE), map(names_of, ALLOWED_DESPITE.values()), strict=True))
    pin = {"path": tweetnacl.PATH, "hash": tweetnacl.HASH}
    relay_page = text_of("relay.html").replace("@script@", text_of("relay.js"))
    relay = json.dumps(relay_page).replace("<", r"\u003c")  # a closing tag would end the page's own script
    return "\n".join(
        (
            f"const WORDS = {json.dumps(words, ensure_ascii=False)};",
            f"const ALLOWED_DESPITE = {json.dumps(allowed)};",
            f"const TWEETNACL = {json.dumps(pin)};",
            f"const RELAY_PAGE = {relay};",
            *map(text_of, SCRIPTS[path]),
        )
    )


def text_of(name: str) -> str:
    """Return the text of a file in this folder, or of the script that the office shares."""
    return sheet_script() if name == "sheet.js" else (_HERE / name).read_text(encoding="utf-8")


_SANDBOX = "sandbox allow-scripts allow-forms allow-downloads allow-modals allow-popups"
"""Gives a page no origin. ``allow-modals`` is needed for printing, and ``allow-popups`` to open a link's page
in a new tab."""


@cache
def security_headers(path: str) -> Mapping[str, str]:
    """Return the HTTP headers that a node sends with a page."""
    # Password managers need an origin. `fetchPrivately` in frame.js hides it from other nodes.
    sandbox = "" if path == "/family" else _SANDBOX
    return {
        # Browsers ignore the last two parts of the policy if they are in the page itself.
        "Content-Security-Policy": f"{_policy(path)}; frame-ancestors 'none'; {sandbox}",
        "Referrer-Policy": "no-referrer",
        "X-Content-Type-Options": "nosniff",
        "Cache-Control": "no-cache",
    }
