"""Stores the rows that a feed could not import by itself (cases), and people's decisions about them.

A feed sends the lists to colleagues in their encrypted files, and gets the decisions back in the same way.
None of this goes to a node. Each run replaces the list of its source, so a case disappears automatically when
the journal or the class register is corrected. A family's erasure reaches the lists on every computer
(`drop_erased_rows`).
"""

import hashlib
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Literal, cast

from ledger import codec
from ledger.codec import Natural
from ledger.records.portfolio import expected_period
from ledger.schema.record_types import RecordSchema, applied_kind, check_fields
from ledger.sentence import Sentence, pack
from pledger.workspace.store.encrypted import Backup, SealedStore, SealedTable, SealedValue
from pledger.workspace.store.from_node.hidden import ERASURE_NEWS, ErasureNews
from pledger.workspace.store.local.edits import EDITS, Edit, Editor, Texts, note_changes, note_edits

type CaseReason = Literal["held", "conflict", "missing", "withdrawn", "doubt", "pupil", "unclear"]
"""Why a feed has not signed a row.

- held: it is new, but its period is in doubt, or many other rows differ from the ledger
- conflict: it differs from a record
- missing: the feed has signed the row, and the source does not have it any more
- withdrawn: somebody has withdrawn this fact from the pupil
- doubt: the office would ask before signing, such as about a title
- pupil: the class register lacks the pupil, or has another name
- unclear: the row gives no valid record
"""
type Decision = Literal["open", "follow", "leave"]
"""``follow``: change the ledger to match the source. ``leave``: keep the ledger as it is."""
type CaseDecisions = dict[str, Decision]
"""Decisions by `FeedCase.name`."""

_DIGEST_BYTES = 16
_NOT_KEPT = Sentence("a row cannot be read. Its text is not kept, because the family has had records erased")


def row_digest(pseudonym: bytes, kind: str, fields: Mapping[str, Any]) -> bytes:
    """Return a digest that is equal for a row and a record with the same pupil and values."""
    return short_digest([pseudonym, kind, sorted(fields.items())])


def short_digest(value: object) -> bytes:
    """Return a digest by which two computers can compare a value."""
    return hashlib.sha256(codec.dump(value)).digest()[:_DIGEST_BYTES]


@dataclass(frozen=True, slots=True, kw_only=True)
class FeedCase:
    """What an automatic import leaves to a person: a doubtful row, or a record whose row is gone."""

    reason: CaseReason
    pseudonym: bytes = b""
    kind: str = ""
    fields: Mapping[str, str | int] = field(default_factory=dict)
    """The values of the row, if they would make a valid record."""
    record: bytes = b""
    """Hash of the record that is missing in the source, or that the row differs from."""
    written: str = ""
    """The source's text that could not be matched to a pupil, or is not a valid value."""
    texts: tuple[str, ...] = ()
    """What is wrong, as `ledger.sentence.pack` stores it."""
    since_ms: Natural = 0
    """Time of the run that first had this case. A row that goes missing again is a new case."""
    decision: Decision = "open"

    @property
    def row(self) -> bytes:
        """The digest of the imported row's pupil, kind and values (`row_digest`)."""
        return row_digest(self.pseudonym, self.kind, self.fields)

    @property
    def key(self) -> bytes:
        """A digest that identifies the same doubtful row or record in every run of the import."""
        return short_digest([self.reason, self.row, self.record, self.written, self.texts])

    @property
    def name(self) -> str:
        """The id in forms and decisions: a content hash, so a decision cannot apply to a changed row."""
        return short_digest([self.key, self.since_ms]).hex()


@dataclass(frozen=True, slots=True, kw_only=True)
class FeedList:
    """The rows and records that an automatic import has left to people, and its last run times."""

    read_ms: Natural = 0
    """Time of the last run that could read the source (milliseconds since 1970)."""
    tried_ms: Natural = 0
    """Time of the last run. It is later than ``read_ms`` while the source is empty or unreadable."""
    cases: tuple[FeedCase, ...] = ()

    def decided(self, decisions: CaseDecisions) -> FeedList:
        """Return the list with ``decisions`` in place of the earlier decisions about the same cases."""
        cases = (replace(case, decision=decisions.get(case.name, case.decision)) for case in self.cases)
        return replace(self, cases=tuple(cases))


FeedLists = dict[str, FeedList]
"""The lists of a feed, by the name of the source."""
APPROVED_PERIODS = SealedTable("feed_periods", str, tuple[str, ...], Backup.WITH_RECORDS)
"""Name of a source to the school years, terms and dates that it may sign without a person."""
LAST_ROWS = SealedTable("feed_rows", str, dict[bytes, bool], Backup.WITH_RECORDS)
"""Name of a source to the `row_digest` of each row in the last run, with whether the ledger had the row
already by a record from elsewhere."""
OWN_LISTS: SealedValue[FeedLists] = SealedValue("own_feed_lists", FeedLists, Backup.WITH_RECORDS)
"""The lists of this workspace, if it is a feed's."""
_RECEIVED: SealedValue[dict[bytes, FeedLists]] = SealedValue(
    "feed_lists", dict[bytes, FeedLists], Backup.WITH_RECORDS
)


def received_lists(store: SealedStore) -> dict[bytes, FeedLists]:
    """Return each feed's lists of doubtful rows, by the feed's key, with the decisions made here."""
    return dict(_RECEIVED.read(store))


def decisions_for(store: SealedStore, feed: bytes) -> CaseDecisions:
    """Return the staff's decisions about the rows of the feed with this key, also those that were undone."""
    edited = EDITS["feed_row"].read(store)
    cases = cases_in(received_lists(store).get(feed, {}))
    return {
        case.name: case.decision
        for case in cases
        if case.decision != "open" or bytes.fromhex(case.name) in edited
    }


def receive_lists(store: SealedStore, feed: bytes, lists: FeedLists, now_ms: int) -> None:
    """Replace a feed's lists of doubtful rows, and keep the decisions about rows that are still listed.

    A time in the future counts as now. Otherwise it would silence the warning about a source that has
    stopped.
    """
    lists = {
        source: replace(listed, read_ms=min(listed.read_ms, now_ms), tried_ms=min(listed.tried_ms, now_ms))
        for source, listed in lists.items()
    }
    undecided = {case.name for case in cases_in(lists) if case.decision == "open"}
    decisions = {name: word for name, word in decisions_for(store, feed).items() if name in undecided}
    _RECEIVED.write(store, received_lists(store) | {feed: _decided(lists, decisions)})


def delete_other_feed_lists(store: SealedStore, feeds: set[bytes]) -> None:
    """Delete the lists of doubtful rows from all feeds whose keys are not in ``feeds``."""
    received = received_lists(store)
    if received.keys() - feeds:
        _RECEIVED.write(store, {feed: lists for feed, lists in received.items() if feed in feeds})


def cases_in(lists: FeedLists) -> Iterator[FeedCase]:
    """Yield the cases of all sources of a feed."""
    return (case for listed in lists.values() for case in listed.cases)


def all_cases(store: SealedStore) -> list[FeedCase]:
    """Return all rows of feeds that this computer keeps."""
    return [
        case for lists in (OWN_LISTS.read(store), *received_lists(store).values()) for case in cases_in(lists)
    ]


def decide_rows(store: SealedStore, names: Iterable[str], decision: Decision, by: Editor) -> None:
    """Store a person's decision about some open rows."""
    texts = dict.fromkeys(map(bytes.fromhex, names), decision)
    with store.writing():
        note_changes(store, "feed_row", {}, texts, by)
        set_decision_texts(store, texts)


def note_case_decisions(store: SealedStore, decisions: CaseDecisions) -> None:
    """Store a colleague's decisions about a feed's rows. An earlier decision stays, unless she reopens it."""
    cases = (case for case in all_cases(store) if case.name in decisions) if decisions else ()
    changed = [
        replace(case, decision=decisions[case.name])
        for case in cases
        if "open" in (case.decision, decisions[case.name])
    ]
    if changed:
        set_decision_texts(store, decision_texts(changed))


def decision_texts(cases: Iterable[FeedCase]) -> Texts:
    """Return the decisions about some cases as the values of the setting "feed_row"."""
    return {bytes.fromhex(case.name): "" if case.decision == "open" else case.decision for case in cases}


def set_decision_texts(store: SealedStore, texts: Texts) -> None:
    """Replace the decisions about some rows, in own and in received lists."""
    decisions = {subject.hex(): cast(Decision, text or "open") for subject, text in texts.items()}
    OWN_LISTS.refresh(store, _decided(OWN_LISTS.read(store), decisions))
    received = received_lists(store).items()
    _RECEIVED.refresh(store, {feed: _decided(lists, decisions) for feed, lists in received})


def note_approval(store: SealedStore, cases: Iterable[FeedCase], entry_ids: Iterable[bytes]) -> None:
    """Note that a feed has signed some entries because staff have approved these cases."""
    decided = EDITS["feed_row"].read(store)
    edits = (edit for case in cases for edit in decided.get(bytes.fromhex(case.name), ())[-1:])
    if keys := {key: time_ms for edit in edits for key, time_ms in edit.keys.items()}:
        note_edits(store, "approval", dict.fromkeys(entry_ids, Edit(before="", after="approved", keys=keys)))


def has_cases(store: SealedStore) -> bool:
    """Return whether this computer keeps any row of a feed."""
    return bool(all_cases(store))


def drop_erased_rows(store: SealedStore, record_schema: RecordSchema) -> None:
    """Apply `without_erased` to own and received lists. After an undo, the feed's next run has the rows."""
    news = ERASURE_NEWS.read(store)

    def remaining(lists: FeedLists) -> FeedLists:
        return {
            source: replace(listed, cases=tuple(without_erased(listed.cases, news, record_schema)))
            for source, listed in lists.items()
        }

    own = OWN_LISTS.read(store)
    if (kept := remaining(own)) != own:
        OWN_LISTS.write(store, kept)
    received = received_lists(store)
    if (kept_by_feed := {feed: remaining(lists) for feed, lists in received.items()}) != received:
        _RECEIVED.write(store, kept_by_feed)


def without_erased(
    cases: Iterable[FeedCase], news: ErasureNews, record_schema: RecordSchema
) -> Iterator[FeedCase]:
    """Yield the cases whose rows no family has asked to erase.

    An unreadable row may be of any kind and year, so it stays for a person to look up, without its text.
    """
    pupils = {group.pseudonym for group in news.groups}
    for case in cases:
        kind = record_schema.kinds.get(case.kind)
        if case.pseudonym not in pupils or case.reason == "missing":  # the latter has only a hash
            yield case
        elif kind is None or check_fields(kind, dict(case.fields)):
            yield replace(case, reason="unclear", kind="", fields={}, written="", texts=(pack(_NOT_KEPT),))
        elif applied_kind(kind, case.fields).basis == "law" or case.pseudonym not in news.portfolios(
            case.kind, expected_period(kind, case.fields) or ""
        ):
            yield case


def _decided(lists: FeedLists, decisions: CaseDecisions) -> FeedLists:
    return {source: listed.decided(decisions) for source, listed in lists.items()}
