"""Decides whether a feed's rows wait for a person because of their school year, term or date.

A setting or a query states a period, whichever period's marks the source really has. So a person approves
the first run for each new period, and all that a source still says only about a past school year.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from ledger.records.record import Record
from ledger.schema.record_types import school_year
from ledger.sentence import Sentence
from pledger.drafts.rows import Draft
from pledger.imports.questions import SUBJECT
from pledger.workspace.feed.source import FeedSource
from pledger.workspace.store.encrypted import SealedTable
from pledger.workspace.sync.session import Session

NEW_PERIOD = Sentence(
    "The period is new. Check that the journal does not still have the previous period's data."
)
PAST_YEAR = Sentence("This school year is over. Check that the journal's data is not the new year's.")

_APPROVED = SealedTable("feed_periods", str, tuple[str, ...])
"""Name of a source to the school years, terms and dates that it may sign without a person."""


def period_doubt(
    session: Session, source: FeedSource, drafts: Sequence[Draft], signed: Iterable[Record]
) -> str:
    """Return `PAST_YEAR`, `NEW_PERIOD` or "". ``signed`` are the feed's live records from all sources.

    These records stand in for the approved period of a source that was renamed, or last ran under 0.3.0.
    """
    years = _values(drafts, ["school_year"])
    if len(years) == 1 and max(years) < school_year(session.now().astimezone().date()):
        return PAST_YEAR
    names = _fixed_fields(source, drafts)
    approved: Collection[str] | None = _APPROVED.get(session.store, source.name)
    if approved is None:
        topics = {(draft.kind, draft.fields.get(SUBJECT)) for draft in drafts}
        alike = [record for record in signed if (record.kind, record.fields.get(SUBJECT)) in topics]
        last_year = max((record.period for record in alike), default="")
        approved = _values([record for record in alike if record.period == last_year], names)
    return NEW_PERIOD if approved and not _values(drafts, names).issubset(approved) else ""


def approve_period(session: Session, source: FeedSource, drafts: Sequence[Draft]) -> None:
    """Let a source go on signing rows of the period that these rows have."""
    if values := _values(drafts, {"school_year", "term", *_fixed_fields(source, drafts)}):
        _APPROVED.put(session.store, {source.name: tuple(sorted(values))})


def _fixed_fields(source: FeedSource, drafts: Sequence[Draft]) -> Collection[str]:
    """Return the fields that state a fixed period. A query may have fixed a value that all rows share."""
    if source.mapping is None:
        return [name for name in ("school_year", "term") if len(_values(drafts, [name])) == 1]
    return {"school_year", *(name for name, _ in source.fixed)} if source.fixed else ()


def _values(rows: Iterable[Draft | Record], names: Collection[str]) -> set[str]:
    return {row.fields[name] for row in rows for name in names if name in row.fields}
