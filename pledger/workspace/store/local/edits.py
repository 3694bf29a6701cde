"""Stores each change that staff make without a record, with its keys, its time and the value before.

Such a change is an `Edit` of a `Setting`. Only these notes can say what a stolen key has changed
(`pledger.workspace.sync.colleagues.edits`). A *subject* says whose value is meant, and a value is a text.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from itertools import takewhile
from typing import Literal, NamedTuple, get_args

from pledger.workspace.model.pupil import Detail
from pledger.workspace.store.encrypted import Backup, SealedStore, SealedValue
from pledger.workspace.store.from_node.thefts import THEFTS

Setting = Literal[Detail, "class_name", "no_mark", "listed", "feed_row", "approval"]
"""All that staff can change without a record.

- a `Detail` of a pupil, whose pseudonym is the subject
- class_name: the class of an enrolment (`pledger.workspace.model.pupil.class_names`)
- no_mark: whether a mark will not be given (`pledger.workspace.store.local.excused_marks`)
- listed: whether a subject or a mark is in the school's lists (`pledger.workspace.store.local.subjects`)
- feed_row: the decision about a row of a feed (`pledger.workspace.store.local.feed_cases`)
- approval: the subject is the id of a feed's entry, and the keys are those of the staff who approved its rows
"""
DETAILS: tuple[Detail, ...] = get_args(Detail)
type Texts = Mapping[bytes, str]
"""The values of a setting by subject. The value of any other subject is ""."""


class Editor(NamedTuple):
    """Who makes a change, and when (milliseconds since 1970)."""

    key: bytes
    now_ms: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Edit:
    """A change of one value."""

    before: str = field(repr=False)
    after: str = field(repr=False)
    keys: Mapping[bytes, int]
    """The key that has made the change and all that have passed it on, each with the time of that
    (milliseconds since 1970)."""

    @property
    def time_ms(self) -> int:
        """When the change has reached the computer that noted it."""
        return max(self.keys.values(), default=0)

    def is_suspect(self, store: SealedStore) -> bool:
        """Return whether the change has come from or through a key after its theft."""
        stolen = THEFTS.read(store).since_ms
        return any(self.keys.get(key, -1) >= since_ms for key, since_ms in stolen.items())


EDITS: Mapping[Setting, SealedValue[dict[bytes, tuple[Edit, ...]]]] = {
    setting: SealedValue(
        f"changes_of_{setting}",
        dict[bytes, tuple[Edit, ...]],
        Backup.AT_ONCE if setting in DETAILS else Backup.ALONG,
    )
    for setting in get_args(Setting)
}
"""For each setting: the changes of each subject, the oldest first."""


def note_edits(store: SealedStore, setting: Setting, edits: Mapping[bytes, Edit]) -> None:
    """Store the newest change of some subjects."""
    if edits:
        known = EDITS[setting].read(store)
        longer = {subject: (*known.get(subject, ()), edit) for subject, edit in edits.items()}
        EDITS[setting].write(store, known | longer)


def note_changes(store: SealedStore, setting: Setting, before: Texts, after: Texts, by: Editor) -> None:
    """Store an `Edit` for each of the values ``after`` that differs from the value ``before``."""
    edits = {
        subject: Edit(before=before.get(subject, ""), after=text, keys={by.key: by.now_ms})
        for subject, text in after.items()
        if text != before.get(subject, "")
    }
    note_edits(store, setting, edits)


def suspect_edits(store: SealedStore, setting: Setting) -> dict[bytes, Edit]:
    """Return the suspect changes on which nobody has decided, each from the last value that was sound."""
    found = dict[bytes, Edit]()
    for subject, edits in EDITS[setting].read(store).items() if THEFTS.read(store).keys else ():
        suspect = list(takewhile(lambda edit: edit.is_suspect(store), reversed(edits)))
        if suspect and suspect[-1].before != suspect[0].after:
            found[subject] = replace(suspect[0], before=suspect[-1].before)
    return found


def suspect_values(store: SealedStore, setting: Setting) -> dict[bytes, set[str]]:
    """Return the values that stolen keys have given to each subject, whatever staff have decided since."""
    return {
        subject: texts
        for subject, edits in (EDITS[setting].read(store).items() if THEFTS.read(store).keys else ())
        if (texts := {edit.after for edit in edits if edit.is_suspect(store)})
    }


def forget_edits(store: SealedStore, setting: Setting, is_gone: Callable[[bytes], bool]) -> None:
    """Delete all changes of the subjects that are gone."""
    known = EDITS[setting].read(store)
    EDITS[setting].refresh(store, {name: edits for name, edits in known.items() if not is_gone(name)})
