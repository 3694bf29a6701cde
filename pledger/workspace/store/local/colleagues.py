"""Stores the colleagues, the check codes by which they are added, and the path of the shared folder.

`pledger.workspace.sync.colleagues.exchange` says what colleagues exchange.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import date
from pathlib import Path
from typing import Literal

from ledger.crypto import SigningKey
from ledger.days import day_number, day_of
from ledger.records.naming import is_naming_key, naming_key
from pledger.base.files import disk_errors, is_folder
from pledger.errors import Usage
from pledger.protocol.join_request import JOIN_DAYS
from pledger.workspace.store.encrypted import Backup, SealedStore, SealedValue
from pledger.workspace.store.local.feed_cases import delete_other_feed_lists

SECRET_BYTES = 16
"""Length of the secret in a fresh code. A request to join is always longer."""
type Stage = Literal["", "waiting", "added", "expired", "contested"]
"""The status of this workspace's own check code; "" if there is none, or if it expired long ago."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Terms:
    """The settings for a colleague.

    They are the name, the last day of the exchange, and whether only names are shared.
    """

    name: str
    until: str = ""
    """The last day (ISO) of the exchange; an empty text if the exchange has no end."""
    is_names_only: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class OwnCode:
    """The check code that the owner of this workspace has read out to a colleague."""

    code: str = field(repr=False)
    proof: bytes = field(repr=False)
    """The request to join, or the secret, from which the code is computed."""
    last_day: int
    """Last day on which a greeting is accepted, since 1970."""
    greeter: bytes = b""
    """The key whose greeting was accepted."""
    answer: bytes = field(default=b"", repr=False)
    is_contested: bool = False
    """Whether two different keys have used the code, which makes it invalid."""

    @property
    def is_known_to_node(self) -> bool:
        """Whether this is the code of a request to join, which the registrar and the node know."""
        return len(self.proof) != SECRET_BYTES

    @property
    def last_date(self) -> date:
        """`last_day` as a date."""
        return day_of(self.last_day)

    def stage(self, today: int) -> Stage:
        """Return the status of the code on the day ``today``."""
        if self.is_contested:
            return "contested"
        if self.greeter:
            return "added" if self.is_open(today) else ""
        if self.is_open(today):
            return "waiting"
        return "expired" if today <= self.last_day + JOIN_DAYS else ""

    def is_open(self, today: int) -> bool:
        """Return whether colleagues can still use the code.

        They can until the code expires, or until a second key has used it.
        """
        return today <= self.last_day and not self.is_contested


@dataclass(frozen=True, slots=True, kw_only=True)
class Greeting:
    """This workspace's unanswered offer, in the shared folder, to add somebody as a colleague."""

    code: str = field(repr=False)
    terms: Terms
    last_day: int
    """Last day on which an answer is accepted, since 1970."""
    data: bytes = field(repr=False)


@dataclass(frozen=True, slots=True, kw_only=True)
class Colleague:
    """A member of staff at the same school, who gets the entries that her grants let her read."""

    key: bytes
    name: str
    """The colleague's name as typed on this computer."""
    until: str = ""
    """The last day (ISO) of the exchange; an empty text if the exchange has no end."""
    since_s: int
    """When the colleague was added (seconds since 1970)."""
    given: Mapping[bytes, int] = field(default_factory=dict, repr=False)
    """The entries sent to the colleague, each with the number of records that were erased or hidden at that
    time."""
    unread: Mapping[str, bytes] = field(default_factory=dict, repr=False)
    """Name (without suffix) to SHA-256 of each file that the colleague has not acknowledged yet."""
    names_given: bytes = b""
    """Digest of the class register that the colleague got last."""
    lines_taken: Mapping[bytes, bytes] = field(default_factory=dict, repr=False)
    """Portfolio to the digest of the register line that the colleague sent last."""
    lines_given: Mapping[bytes, bytes] = field(default_factory=dict, repr=False)
    """Portfolio to the digest of the register line that the colleague got last. If a new line matches neither
    digest, the colleague has changed the line."""
    rights: tuple[str, ...] = ()
    """The colleague's `ReadingRights.names` when files were last written. If they change, all files are
    rewritten."""
    names_ms: int = 0
    """When the colleague wrote the newest class register that arrived here (milliseconds since 1970)."""
    taken: int = 0
    """Number of entries that came from the colleague."""
    is_feed: bool = False
    is_names_only: bool = False
    """Whether the colleague gets the class register without any records."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Colleagues:
    """All colleagues of a member of staff, and the shared folder."""

    folder: str = ""
    """Path of the shared folder; an empty text if none was named yet."""
    all: tuple[Colleague, ...] = ()
    greetings: tuple[Greeting, ...] = ()
    """The unanswered greetings to the people whose check codes were typed here."""
    own_code: OwnCode | None = None
    """The newest code by which this workspace has asked to be added; None if it has never asked."""

    def called(self, key: bytes) -> Colleague | None:
        """Return the colleague with the given key; None if there is no such colleague."""
        return next((colleague for colleague in self.all if colleague.key == key), None)

    def with_colleague(self, colleague: Colleague) -> Colleagues:
        """Return the colleagues with ``colleague`` added.

        An earlier colleague with the same key is replaced.
        """
        others = [known for known in self.all if known.key != colleague.key]
        return replace(self, all=(*others, colleague))

    def without(self, key: bytes) -> Colleagues:
        """Return the colleagues without the owner of ``key``, who keeps everything that was sent before.

        If that person was added through this workspace's check code, the code expires.
        """
        own = self.own_code
        if own and own.greeter == key:
            own = replace(own, last_day=0)
        others = tuple(colleague for colleague in self.all if colleague.key != key)
        return replace(self, all=others, own_code=own)

    def stage(self, today: date) -> Stage:
        """Return the status of this workspace's own check code, such as "waiting" or "expired"."""
        return self.own_code.stage(day_number(today)) if self.own_code else ""

    def without_greeting(self, code: str) -> Colleagues:
        """Return the colleagues without the pending offer to add the person with this check code."""
        return replace(self, greetings=tuple(sent for sent in self.greetings if sent.code != code))


_COLLEAGUES = SealedValue("colleagues", Colleagues, Backup.ALONG)


def read_colleagues(store: SealedStore) -> Colleagues:
    """Return the colleagues of the workspace."""
    with store.reading():  # the row is large, and each exchange reads it several times
        if (colleagues := store.kept((_COLLEAGUES.name,), Colleagues)) is None:
            colleagues = _COLLEAGUES.read(store)
            store.keep((_COLLEAGUES.name,), colleagues)
    return colleagues


def write_colleagues(store: SealedStore, colleagues: Colleagues) -> None:
    """Write the colleagues to the workspace, durable on return."""
    with store.writing():
        _COLLEAGUES.write(store, colleagues)
        store.keep((_COLLEAGUES.name,), colleagues)
        delete_other_feed_lists(store, {colleague.key for colleague in colleagues.all})


def set_folder(store: SealedStore, folder: Path) -> None:
    """Store the path of the shared folder; raise `Usage` if there is no such folder."""
    with disk_errors(folder):
        if not is_folder(folder):
            raise Usage(
                "there is no folder {path}: create it first, or copy its path from the file manager", folder
            )
    write_colleagues(store, replace(read_colleagues(store), folder=str(folder)))


_NAMING_KEYS = SealedValue("naming_keys", dict[bytes, bytes], Backup.AT_ONCE)
"""The naming keys of colleagues, feeds and predecessors (`ledger.records.naming`). They are kept for ever."""


def naming_keys(store: SealedStore, signer: SigningKey) -> dict[bytes, bytes]:
    """Return the naming keys by staff key, with that of the workspace's ``signer``."""
    return _NAMING_KEYS.read(store) | {signer.public_key: naming_key(signer)}


def note_naming_keys(store: SealedStore, offered: Mapping[bytes, bytes]) -> None:
    """Store the offered keys that are new and genuine."""
    known = _NAMING_KEYS.read(store)
    if new := {by: key for by, key in offered.items() if by not in known and is_naming_key(by, key)}:
        _NAMING_KEYS.write(store, known | new)
