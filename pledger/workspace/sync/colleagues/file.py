"""Reads and writes the file that a member of staff gives to a colleague: entries, names and missing marks.

::

    [signed, signature]
    signed = [1, writer key, reader key, sealed content]
    content = {made_ms: time, entries: [entry...], pupils: [line...], pupils_use: word,
               no_marks: [row...], slip_events: [event...], lists: [decision...],
               feed_lists: {source: list}, decided: {case: word}, is_names_only: true,
               naming_keys: {staff key: naming key}, renamings: {setting: {subject: edit}},
               checked: [id...], cancelled_slips: [number...]}

Only the reader can decrypt the file, so it can be sent in any way. Anybody can encrypt a file for a public
key. Therefore the writer signs the file, and `pledger.workspace.sync.colleagues.merge` accepts only files
from keys that a person has named.
"""

from dataclasses import dataclass, field
from typing import Annotated, Literal

from ledger import codec, crypto
from ledger.codec import MapForm, Natural, bounded
from ledger.crypto import SigningKey
from ledger.errors import Malformed, VerificationError
from ledger.records.erasure import SlipEvent
from ledger.sentence import Sentence
from pledger.workspace.model.local_ids import with_id_holders
from pledger.workspace.model.pupil import Pupil
from pledger.workspace.store.local.edits import Edit, Setting
from pledger.workspace.store.local.excused_marks import Noted
from pledger.workspace.store.local.feed_cases import CaseDecisions, FeedLists
from pledger.workspace.store.local.subjects import Decisions
from pledger.workspace.store.outbox import OutboxEntry, PackedEntry, format_stored, parse_stored

VERSION = 1
BYTES_MAX = 64 * 1024 * 1024
"""30,000 records need 10 MB."""
ITEMS_MAX = 100_000
"""Most entries, pupils or missing marks in a file: as many as a class register has pupils."""
LISTED_MAX = 2000
"""Most subjects and own marks in a file. A large college has some hundred."""
_DOMAIN = b"pledger/colleague-file/v1\x00"

type PupilsUse = Literal["merge", "replace", "fill"]
"""How the reader takes a line about a pupil whom she knows.

- merge: both may change the register, and the reader gets the records that withdraw a movement
- replace: the reader gets no such records, so a line that the writer has changed replaces hers
- fill: the writer may not change the register, and has only a part of each line, so the line is ignored
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class ColleagueFile:
    """Content of a file from one member of staff for another."""

    made_ms: int = 0
    """Time of writing (milliseconds since 1970). An older file can arrive later, and must not restore old
    names."""
    entries: tuple[OutboxEntry, ...] = ()
    pupils: tuple[Pupil, ...] = ()
    pupils_use: PupilsUse = "merge"
    no_marks: Noted = field(default_factory=dict)
    slip_events: tuple[SlipEvent, ...] = ()
    """Further and ended slips, so that the reader notices a proof of an erasure that leaves a parent out."""
    lists: Decisions = field(default_factory=dict)
    """The school's subjects and own marks."""
    feed_lists: FeedLists = field(default_factory=dict)
    """From a feed: the rows that it has left to a person."""
    decided: CaseDecisions = field(default_factory=dict)
    """For a feed: the decisions about these rows."""
    is_names_only: bool = False
    """Whether the writer gives no records on purpose, so that the reader must not fetch them either."""
    naming_keys: dict[bytes, bytes] = field(default_factory=dict, repr=False)
    """Empty in a ledger without lasting kinds, where nobody needs them."""
    edits: dict[Setting, dict[bytes, Edit]] = field(default_factory=dict)
    """Who has last changed each value (`pledger.workspace.sync.colleagues.edits`)."""
    checked: tuple[bytes, ...] = ()
    """The ids of the suspect things that the writer has dealt with."""
    cancelled_slips: tuple[str, ...] = ()
    """The numbers of the slips whose families need a new one."""


class _Content(MapForm, frozen=True, omit_defaults=True):
    """The encrypted part of a file."""

    made_ms: Natural
    entries: Annotated[list[PackedEntry], bounded(0, ITEMS_MAX)]
    pupils: Annotated[tuple[Pupil, ...], bounded(0, ITEMS_MAX)]
    pupils_use: PupilsUse
    no_marks: Annotated[Noted, bounded(0, ITEMS_MAX)]
    lists: Annotated[Decisions, bounded(0, LISTED_MAX)]
    feed_lists: Annotated[FeedLists, bounded(0, LISTED_MAX)]
    decided: Annotated[CaseDecisions, bounded(0, ITEMS_MAX)]
    slip_events: Annotated[tuple[SlipEvent, ...], bounded(0, ITEMS_MAX)] = ()
    is_names_only: bool = False
    naming_keys: Annotated[dict[bytes, bytes], bounded(0, LISTED_MAX)] = {}  # noqa: RUF012 (copied)
    renamings: dict[Setting, Annotated[dict[bytes, Edit], bounded(0, ITEMS_MAX)]] = {}  # noqa: RUF012 (copied)
    checked: Annotated[tuple[bytes, ...], bounded(0, ITEMS_MAX)] = ()
    cancelled_slips: Annotated[tuple[str, ...], bounded(0, ITEMS_MAX)] = ()


def seal_colleague_file(file: ColleagueFile, writer: SigningKey, reader: bytes) -> bytes:
    """Sign the file and encrypt it for the key ``reader``; return the bytes."""
    entries = [format_stored(entry) for entry in file.entries]
    content = _Content(
        made_ms=file.made_ms,
        entries=entries,
        pupils=file.pupils,
        pupils_use=file.pupils_use,
        no_marks=file.no_marks,
        slip_events=file.slip_events,
        lists=file.lists,
        feed_lists=file.feed_lists,
        decided=file.decided,
        is_names_only=file.is_names_only,
        naming_keys=file.naming_keys,
        renamings=file.edits,
        cancelled_slips=file.cancelled_slips,
        checked=file.checked,
    )
    return seal_signed(crypto.SealPurpose.COLLEAGUE_FILE, codec.dump(content), writer, reader)


def seal_signed(use: crypto.SealPurpose, content: bytes, writer: SigningKey, reader: bytes) -> bytes:
    """Encrypt ``content`` for the key ``reader``, and sign the result. Greetings have this form too."""
    sealed = crypto.seal(use, crypto.sealing_key_of(reader), content)
    signed = codec.encode([VERSION, writer.public_key, reader, sealed])
    return codec.encode([signed, writer.sign(_DOMAIN + signed)])


def writer_of(data: bytes) -> bytes:
    """Return the staff key that signed a file; raise `Malformed` or `VerificationError` for invalid files."""
    return _parse_signed(data)[0]


def open_signed(use: crypto.SealPurpose, data: bytes, reader: SigningKey) -> bytes:
    """Check and decrypt the result of `seal_signed`; raise as `open_colleague_file`."""
    _, wanted, sealed = _parse_signed(data)
    if wanted != reader.public_key:
        raise VerificationError("the file was made for somebody else: ask its sender for a new one")
    return crypto.open_sealed(use, crypto.sealing_seed_of(reader), sealed)


def open_colleague_file(data: bytes, reader: SigningKey) -> ColleagueFile:
    """Decrypt a file and return the content. The entries are not checked yet.

    Raises `Malformed` for invalid bytes, `VerificationError` for a file that was changed or is for another
    reader.
    """
    plain = open_signed(crypto.SealPurpose.COLLEAGUE_FILE, data, reader)
    wrong_form = Sentence(
        "the colleague's file is invalid: expected the fields made_ms, entries, pupils and no_marks"
    )
    content = codec.load(_Content, plain, wrong_form)
    if len({line.pseudonym for line in content.pupils}) != len(content.pupils):
        raise Malformed("the register contains the same local id or pseudonym twice")
    entries = tuple(map(parse_stored, content.entries))
    return ColleagueFile(
        made_ms=content.made_ms,
        entries=entries,
        pupils=with_id_holders(content.pupils),
        pupils_use=content.pupils_use,
        no_marks=content.no_marks,
        slip_events=content.slip_events,
        lists=content.lists,
        feed_lists=content.feed_lists,
        decided=content.decided,
        naming_keys=content.naming_keys,
        edits=content.renamings,
        cancelled_slips=content.cancelled_slips,
        checked=content.checked,
        is_names_only=content.is_names_only or not content.made_ms,  # a file of `names_for` has no time
    )


def _parse_signed(data: bytes) -> tuple[bytes, bytes, bytes]:
    """Check the signature of a file; return the writer's key, the reader's key and the encrypted content."""
    value = codec.decode(data, bytes_max=BYTES_MAX)
    if not codec.is_array(value, bytes, bytes):
        raise Malformed("this file is not in the format that colleagues use to exchange data")
    signed = codec.decode(value[0], bytes_max=BYTES_MAX)
    codec.check_version(signed, VERSION)
    if not codec.is_array(signed, int, bytes, bytes, bytes):
        raise Malformed("this file is not in the format that colleagues use to exchange data")
    crypto.check_signature(signed[1], _DOMAIN + value[0], value[1])
    return signed[1], signed[2], signed[3]
