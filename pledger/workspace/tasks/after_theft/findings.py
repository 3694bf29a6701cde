"""Lists all that stolen keys have done, and that staff have neither kept nor undone yet."""

from collections.abc import Iterator, Sequence, Set
from dataclasses import dataclass
from hashlib import sha256
from typing import Literal

from ledger import codec
from ledger.records.portfolio import record_identity
from ledger.records.record import PSEUDONYM_BYTES, Record
from ledger.records.requests import KEY_KIND
from ledger.records.rights import is_kept_by
from ledger.records.state import Use
from ledger.schema.record_types import is_withdrawal
from pledger.protocol.refetch import MEANWHILE, SuspectAct
from pledger.workspace.store.from_node.thefts import THEFTS, checked_ids
from pledger.workspace.store.local.edits import Edit, Setting, suspect_edits, suspect_values
from pledger.workspace.store.local.excused_marks import no_mark_in
from pledger.workspace.store.local.feed_cases import all_cases
from pledger.workspace.store.local.subjects import subject_entry
from pledger.workspace.sync.colleagues.settings import SETTINGS
from pledger.workspace.view.workspace_view import WorkspaceView

type Choice = Literal["keep", "undo", "earlier", "done"]
"""What staff can do with a finding.

- keep: vouch for it
- undo: return to the state before the theft
- earlier: vouch for the version that it has replaced, which is suspect too
- done: take note of something that has ended for good
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class SuspectRecord:
    """A suspect record, correction or withdrawal that is the latest version of its fact."""

    record: Record
    entry_id: bytes
    earlier: Sequence[Record]
    """The earlier versions that are suspect too, the newest first."""
    sound: Record | None
    """The last version from before the theft; None if there is none, or if it is not on this computer."""

    @property
    def id(self) -> bytes:
        """The record's hash."""
        return self.record.hash

    @property
    def pseudonym(self) -> bytes:
        """The record's pupil."""
        return self.record.pseudonym

    @property
    def lacks_sound(self) -> bool:
        """Whether an earlier version is not on this computer, so that it cannot be brought back."""
        return self.sound is None and [self.record, *self.earlier][-1].supersedes is not None


@dataclass(frozen=True, slots=True, kw_only=True)
class SuspectEdit:
    """A change of a name or another setting, which this computer has set back."""

    setting: Setting
    subject: bytes
    edit: Edit
    pseudonym: bytes
    """The pupil whom the value is about; empty for the school's lists."""

    @property
    def id(self) -> bytes:
        """A hash that differs for each subject and change."""
        return sha256(codec.dump([self.subject, self.setting, self.edit])).digest()


@dataclass(frozen=True, slots=True)
class SuspectEmblem:
    """A change of the emblem, which the node has set back."""

    id: bytes
    pseudonym: bytes = b""


type Finding = SuspectRecord | SuspectEdit | SuspectAct | SuspectEmblem


def choices_for(finding: Finding) -> tuple[Choice, ...]:
    """Return what staff can do with a finding. A thief may know a slip or a share, so these are not kept."""
    match finding:
        case SuspectRecord(lacks_sound=True):
            return ("keep",)
        case SuspectRecord(earlier=[_, *_]):
            return "keep", "undo", "earlier"
        case SuspectAct(sort="slip") | SuspectAct(sort="request", action="allow"):
            return ("undo",)
        case SuspectAct(sort="link" | "ended_slip") | SuspectAct(action="allow") | SuspectEmblem():
            return ("done",)
    return "keep", "undo"


def find_suspect(view: WorkspaceView) -> list[Finding]:
    """Return the open findings: settings, then what was done for families, then records.

    A school subject that has come with suspect marks is not listed, because it follows those marks.
    """
    thefts = THEFTS.read(view.store)
    if not thefts.keys:
        return []
    checked = checked_ids(view.store)
    names = suspect_values(view.store, "name")
    misnamed = {
        pupil.pseudonym
        for pupil in view.register.pupils.values()
        if names.get(pupil.pseudonym, set()) - {pupil.name}
    }
    records = list(_records(view, view.history.suspect_entries, checked))
    with_records = {school_subject_of(found) for found in records}
    return [
        *(found for found in _edits(view) if found.edit.before or found.subject not in with_records),
        *map(SuspectEmblem, {thefts.emblem} - {b"", *checked}),
        *(
            act
            for act in thefts.acts
            if act.id not in checked and (act.sort not in MEANWHILE or act.pseudonym in misnamed)
        ),
        *records,
    ]


def school_subject_of(found: SuspectRecord) -> bytes:
    """Return the subject of the setting "listed" for a suspect mark's school subject."""
    return subject_entry(str(found.record.fields.get("subject_title", "")))


def _edits(view: WorkspaceView) -> Iterator[SuspectEdit]:
    """Yield the suspect changes of settings. The former names of a renamed pupil go with her name."""
    renamed = suspect_edits(view.store, "name")
    rows = {bytes.fromhex(case.name): case.pseudonym for case in all_cases(view.store)}
    for setting in SETTINGS:
        for subject, edit in suspect_edits(view.store, setting).items():
            match setting:
                case "former_names" if subject in renamed:
                    continue
                case "feed_row" if subject not in rows:
                    continue
                case "feed_row":
                    pseudonym = rows[subject]
                case "no_mark":
                    pseudonym = no_mark_in(subject).portfolio
                case "listed":
                    pseudonym = b""
                case _:
                    pseudonym = subject[:PSEUDONYM_BYTES]
            yield SuspectEdit(setting=setting, subject=subject, edit=edit, pseudonym=pseudonym)


def suspect_objections(view: WorkspaceView) -> set[bytes]:
    """Return the hashes of the records whose objection rests on a stolen key."""
    acts = (act for act in THEFTS.read(view.store).acts if (act.sort, act.action) == ("request", "dispute"))
    return {name for act in acts for name in act.records}


def is_incomplete(view: WorkspaceView) -> bool:
    """Return whether the node has yet to send or to judge something that a stolen key may have done."""
    thefts = THEFTS.read(view.store)
    unit = view.workspace.settings.unit
    pupils = view.register.all_pseudonyms() if thefts.keys and view.offers.includes("act_for_family") else ()
    return (
        bool(view.missing.waiting)
        or view.history.has_unasked_entries
        or any(is_kept_by(pseudonym, unit) and pseudonym not in thefts.pupils for pseudonym in pupils)
    )


def _records(view: WorkspaceView, suspect: Set[bytes], checked: Set[bytes]) -> Iterator[SuspectRecord]:
    """Yield the open records of the ``suspect`` entries. The node lists their slips."""
    history = view.history
    replaced = view.index.replaced()
    entries = [entry for entry in view.index.summaries(suspect) if entry.entry_id in suspect]
    wanted = {entry.entry_id for entry in entries if not replaced.issuperset(entry.summary.records)}
    signed = {
        record.hash: (record, stored.entry_id) for stored in view.entries(wanted) for record in stored.records
    }
    for record, entry_id in sorted(signed.values(), key=lambda pair: pair[0].pseudonym):  # reads pupils once
        if record.kind == KEY_KIND or record.hash in checked or history.successor(record):
            continue
        earlier = list[Record]()
        held = history.find(record.pseudonym, record.supersedes or b"")
        while held and held.entry_id in suspect:
            earlier.append(held.record)
            held = history.find(record.pseudonym, held.record.supersedes or b"")
        found = SuspectRecord(
            record=record, entry_id=entry_id, earlier=earlier, sound=held.record if held else None
        )
        if not (is_withdrawal(record.fields) and _is_recorded_again(view, found)):
            yield found


def _is_recorded_again(view: WorkspaceView, withdrawal: SuspectRecord) -> bool:
    """Return whether a sound record states the fact that a suspect withdrawal has ended."""
    old = withdrawal.sound or next(iter(withdrawal.earlier), None)
    fact = old and record_identity(view.record_schema, old)
    return bool(fact) and any(
        record_identity(view.record_schema, held.record) == fact
        and view.history.allows(held.record, Use.RENEW)
        for held in view.history.of_pupil(withdrawal.pseudonym)
    )
