"""Invitations: one line that says where a ledger is, and which ledger is meant.

::

    invitation = URL "#" base32(ledger id, hash of the newest roster, first 2 bytes of the SHA-256 of both)

An invitation is no secret and gives no rights, but it must come by a trusted way. The ledger id alone is not
enough: the keys of the first roster can sign a second version 2 for ever. So a reader refuses every chain of
rosters that lacks the roster of the invitation.
"""

from __future__ import annotations

import base64
import hashlib
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from ledger.errors import Malformed, VerificationError
from ledger.governance.roster import Roster
from ledger.log.layout import RosterPath, Source, format_tree_path, read_file
from ledger.sentence import Sentence
from ledger.verify.rosters import read_checked_rosters

OTHER_HISTORY = Sentence(
    "the roster that the invitation names is not among these versions: they are out of date, or a second "
    "history of the ledger"
)

_HASH_BYTES = 32
_CHECKSUM_BYTES = 2
"""Enough to tell a typing error from the invitation to another ledger."""
_FORM = re.compile(r"(?P<url>https?://[A-Za-z0-9.:\[\]_/-]+)#(?P<letters>[a-zA-Z2-7]{106})")


@dataclass(frozen=True, slots=True)
class RosterFiles:
    """Roster files in memory, by path, as a `Source`. Their sizes were checked when they were read."""

    files: Mapping[str, bytes]

    def read(self, path: str, offset: int = 0, *, bytes_max: int) -> bytes | None:
        """Return the bytes of a file from ``offset`` on; None if there is no such file."""
        return self.files[path][offset:] if path in self.files else None

    def names(self) -> list[str]:
        """Return the names of all files in order."""
        return sorted(self.files)

    def signatures(self, version: int) -> bytes:
        """Return the signed note of a version."""
        return self.files[format_tree_path(RosterPath(version, is_note=True))]


@dataclass(frozen=True, slots=True, kw_only=True)
class Invitation:
    """The address of a node, and the two hashes by which a reader checks all that the node says."""

    url: str
    ledger_id: bytes
    roster_hash: bytes
    """Hash of the roster version that was the newest when the invitation was made."""

    def __str__(self) -> str:
        hashes = self.ledger_id + self.roster_hash
        letters = base64.b32encode(hashes + _checksum(hashes)).decode().rstrip("=").lower()
        return f"{self.url}#{letters}"

    def check_rosters(self, rosters: Sequence[Roster]) -> None:
        """Raise `VerificationError` unless a checked chain of rosters has the invitation's two hashes."""
        if rosters[0].hash != self.ledger_id or all(roster.hash != self.roster_hash for roster in rosters):
            raise VerificationError(OTHER_HISTORY)

    def read_rosters(self, source: Source) -> list[Roster]:
        """Return all roster versions in ``source``; raise `LedgerError` unless they fit the invitation."""
        rosters = read_checked_rosters(source, self.ledger_id)
        self.check_rosters(rosters)
        return rosters

    def copy_rosters(self, source: Source) -> RosterFiles:
        """Return the files of the versions that `read_rosters` accepts.

        Store these files, and not a second download: a node could answer otherwise the second time.
        """
        files = {}
        for roster in self.read_rosters(source):
            note = RosterPath(roster.version, is_note=True)
            files[format_tree_path(RosterPath(roster.version, is_note=False))] = roster.raw
            files[format_tree_path(note)] = read_file(source, note) or b""
        return RosterFiles(files)


def invitation_to(url: str, rosters: Sequence[Roster]) -> Invitation:
    """Return the invitation to the node at ``url``, given all roster versions."""
    return Invitation(url=url, ledger_id=rosters[0].hash, roster_hash=rosters[-1].hash)


def is_invitation(text: str) -> bool:
    """Return whether a text is meant as an invitation, and not as a plain address or a path."""
    return text.lstrip().startswith(("http://", "https://")) and "#" in text


def parse_invitation(text: str) -> Invitation:
    """Return the invitation in a text; raise `Malformed` if it is cut or mistyped.

    Spaces and line ends are ignored, because mail programs break long lines.
    """
    if match := _FORM.fullmatch("".join(text.split())):
        data = base64.b32decode(f"{match['letters']}======", casefold=True)
        hashes, checksum = data[:-_CHECKSUM_BYTES], data[-_CHECKSUM_BYTES:]
        if checksum == _checksum(hashes):
            return Invitation(
                url=match["url"], ledger_id=hashes[:_HASH_BYTES], roster_hash=hashes[_HASH_BYTES:]
            )
    raise Malformed(
        "this is not a whole invitation: copy it again, from http to its last letter. The agency prints it "
        "with pledger invite"
    )


def _checksum(hashes: bytes) -> bytes:
    return hashlib.sha256(hashes).digest()[:_CHECKSUM_BYTES]
