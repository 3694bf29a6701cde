"""Defines the input of a page function (`PageRequest`) and its possible results (`Answer`)."""

import hashlib
import os
import re
import secrets
from collections.abc import Mapping, Sequence
from concurrent.futures import Future
from contextvars import ContextVar
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Literal, NamedTuple

from ledger.schema.line import typed_digits
from pledger.errors import CellProblem, Usage
from pledger.i18n import say
from pledger.workspace.model.pupil import Pupil

_DIGITS = re.compile("[0-9a-f]{64}")
FIELD = "field-"
"""Prefix for the names of a record's fields in a form."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Upload:
    """A file that the user has chosen in a form."""

    name: str = ""
    data: bytes = field(default=b"", repr=False)
    """The content. An oversized file is truncated just above its `Route`'s limit, so that the page can still
    detect that it is too large."""
    sha256: bytes = b""
    """The hash of the whole file, even if ``data`` is cut off."""


class Message(NamedTuple):
    """The result of an action, which the next page shows at its top."""

    text: str
    sort: Literal["good", "wait", "bad"] = "good"
    problems: tuple[CellProblem, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class ErrorMessage:
    """An error for a page: a text and advice."""

    text: str
    todo: str = ""
    problems: tuple[CellProblem, ...] = ()
    """The errors in a list, each with row and column."""
    is_damage: bool = False
    """Whether the workspace is damaged, so that the page offers to restore a backup."""

    @property
    def line(self) -> str:
        """The text and the advice as sentences."""
        return f"{self.text[:1].upper()}{self.text[1:].removesuffix('.')}. {self.todo}".strip()


class FilledForm(NamedTuple):
    """A form as the user has sent it, without passphrases and without the content of files."""

    page: str
    """The path that shows the form."""
    action: str
    fields: Mapping[str, Sequence[str]]
    files: Sequence[str]
    """The names of the files that would have to be chosen again."""


FILLED: ContextVar[FilledForm | None] = ContextVar("filled", default=None)
"""The form that the running screen or job is handling."""


@dataclass(frozen=True, slots=True, kw_only=True)
class BackToForm:
    """Shows the filled form again, below the reason. Without a form, the reason gets a page of its own."""

    error: ErrorMessage | None = None
    form: FilledForm | None = field(default_factory=FILLED.get, repr=False)
    remarks: Sequence[str] = ()
    status: int = 200
    was_locked: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class PageRequest:
    """The values of a form, and the values in the address of the page."""

    fields: Mapping[str, Sequence[str]] = field(default_factory=dict, repr=False)
    files: Mapping[str, Upload] = field(default_factory=dict)
    """The uploads by field name."""
    page: str = "classes"
    """The path of the page with the form."""
    message: Message | None = None
    problems: Sequence[CellProblem] = ()
    """Why the form that is shown again was refused."""

    def text(self, name: str) -> str:
        """Return the text in a field, without spaces at the ends; an empty text for a missing field.

        The digits are `typed_digits`. For a passphrase use `texts`, which changes nothing.
        """
        return typed_digits(next(iter(self.fields.get(name, ())), "").strip())

    def path(self, name: str) -> Path:
        """Return a typed path, without the quotes that Windows puts around a copied path.

        Raises `Usage` for a relative path, because the user cannot know where the office was started.
        """
        typed = next(iter(self.texts(name)), "").strip().strip('"')
        path = Path(os.path.expanduser(typed))
        if not path.is_absolute():
            raise Usage("type the full path, or copy it from the file manager")
        return path

    def digits(self, name: str) -> bytes:
        """Return the key or the ledger id in a field; raise `Usage` unless there are 64 hex digits.

        Spaces between the digits are allowed.
        """
        typed = "".join(self.text(name).split()).lower()
        if not _DIGITS.fullmatch(typed):
            raise Usage(
                "The number of the ledger must have 64 characters (0 to 9, and a to f), but you typed "
                "{digits}. Compare it with the original.",
                sum(character in "0123456789abcdef" for character in typed),
            )
        return bytes.fromhex(typed)

    def texts(self, name: str) -> Sequence[str]:
        """Return all values that were typed or chosen under a name, without any change."""
        return self.fields.get(name, ())

    def under(self, start: str) -> dict[str, str]:
        """Return the fields whose names begin with ``start``. The keys are the rest of each name."""
        return {name.removeprefix(start): self.text(name) for name in self.fields if name.startswith(start)}


@dataclass(frozen=True, slots=True, kw_only=True)
class Page:
    """A template with its values. It is rendered only when it is shown, in the language chosen by then."""

    template: str
    values: Mapping[str, Any] = field(default_factory=dict)
    status: int = 200


def page(template: str, /, **values: Any) -> Page:
    """Return a `Page` for a template and its values. The keyword ``status`` sets the HTTP status."""
    return Page(template=template, status=values.pop("status", 200), values=values)


@dataclass(frozen=True, slots=True)
class GoTo:
    """A redirect to another page of the office, given by its path, such as ``signed``."""

    path: str
    message: Message | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Download:
    """A file that the browser saves."""

    name: str
    data: bytes = field(repr=False)
    content_type: str = "application/octet-stream"


@dataclass(frozen=True, slots=True, kw_only=True)
class Picture:
    """A JPEG or PNG that a page shows. The browser stores no copy."""

    data: bytes = field(repr=False)
    content_type: str


@dataclass(frozen=True, slots=True)
class Awaited:
    """The answer of a background job, for which the request stays open. Only that request ever gets it."""

    result: Future[Answer]


_SECRET = secrets.token_bytes(32)


def in_address(what: str | bytes) -> str:
    """Return an opaque name that stands for a class, pupil or record in URLs.

    Addresses contain no real names, because browsers store addresses and send them to other computers. The
    random names change with each start of the office.
    """
    data = what.encode() if isinstance(what, str) else what
    return hashlib.blake2b(data, key=_SECRET, digest_size=12).hexdigest()


def path_of(pupil: Pupil) -> str:
    """Return the path of a pupil's page."""
    return f"pupils/{in_address(pupil.pseudonym)}"


Answer = Page | GoTo | BackToForm | Download | Picture | Awaited
LOCKED = Page(template="unlock.html")
"""Asks for the passphrase. After the passphrase, the same address shows the page that the user wanted."""
ENDED = Page(template="ended.html")
"""The last page, shown when the program ends."""


def with_unsaved_message(answer: Answer) -> Answer:
    """Return a job's answer with a message of success turned into "not saved safely yet"."""
    if not isinstance(answer, GoTo) or answer.message is None or answer.message.sort != "good":
        return answer
    text = f"{say('Not saved safely yet.')} {answer.message.text}".strip()
    return replace(answer, message=answer.message._replace(text=text, sort="wait"))
