"""Hands TweetNaCl to browsers that lack Ed25519 and X25519, which Web Crypto has only since 2025.

The library is not in the repository. A build fetches the file from npm (``tools/fetch_tweetnacl.py``), and
``tweetnacl.json`` pins the file's hash. The build, the node, the page and the page's policy all check that
hash.
"""

from __future__ import annotations

import json
from functools import cache
from pathlib import Path

from ledger.sentence import Sentence
from pledger.look.style import source_hash

PATH = "/tweetnacl.js"
_PIN = json.loads(Path(__file__).with_name("tweetnacl.json").read_text(encoding="utf-8"))
HASH: str = _PIN["hash"]
"""The library's hash, as a source in a Content-Security-Policy."""
FILE = Path(__file__).with_name("npm") / _PIN["file"]


@cache
def library() -> bytes | None:
    """Return the script, or None if this installation lacks it or has a file with another hash."""
    script = FILE.read_bytes() if FILE.is_file() else b""
    return script if source_hash(script.decode(errors="replace")) == HASH else None


def library_warnings() -> list[str]:
    """Return a warning for the operator if families with old phones cannot use this node."""
    if library() is not None:
        return []
    return [
        Sentence(
            "this installation lacks TweetNaCl, so the families' page works only in browsers of 2025 or "
            "later: install npm, install pledger again, and restart the node"
        )
    ]
