"""Says what was added to a ledger between two states, for ``verify --earlier`` and for a monitor."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import groupby, pairwise

from ledger.errors import Malformed
from ledger.governance.differences import differences
from ledger.governance.roster import Roster
from ledger.log.chain import ChainState
from ledger.sentence import Sentence
from ledger.verify.ledger import Audit
from ledger.verify.report import Theft

_VALUE_CHARS = 200
"""Characters of a changed value that are quoted: a new kind of record has thousands."""


@dataclass(frozen=True, slots=True)
class LedgerChange:
    """One addition or change to a ledger, with a code for programs and a text for people."""

    code: str
    """entries, era, grants, revocations, thefts, card, agency, kind, reader, or else roster."""
    text: str


@dataclass(frozen=True, slots=True, kw_only=True)
class LogCounts:
    """The current era of an agency's log, and its totals over all eras."""

    era: int = 1
    entries: int = 0
    grants: int = 0
    revocations: int = 0
    cards: int = 0


def counts_of(state: ChainState, entries: int) -> LogCounts:
    """Return a log's era, and its numbers of entries, grants, revocations and cards.

    ``state`` is the state after the last leaf, and ``entries`` is the number of entries in all eras.
    """
    authority = state.authority
    return LogCounts(
        era=state.origin.era,
        entries=entries,
        grants=sum(map(len, authority.grants.values())),
        revocations=len(authority.revoked),
        cards=len(authority.cards),
    )


def audited_counts(audit: Audit) -> dict[str, LogCounts]:
    """Return the counts of each agency that has a valid log."""
    return {
        agency.agency: counts_of(agency.fork_choice.state, sum(size for _, size in agency.counted()))
        for agency in audit.agencies
        if agency.fork_choice.state is not None
    }


def log_changes(before: Mapping[str, LogCounts], after: Mapping[str, LogCounts]) -> Iterator[LedgerChange]:
    """Yield the changes in each agency's log: a new era, and new entries, grants, revocations and cards."""
    for agency, new in after.items():
        old = before.get(agency, LogCounts())
        if new.era == old.era + 1:
            yield LedgerChange(
                "era", Sentence("{agency}: a repair has opened era {era}", agency=agency, era=new.era)
            )
        elif new.era > old.era:
            text = Sentence(
                "{agency}: repairs have taken the log from era {before} to era {era}",
                agency=agency,
                before=old.era,
                era=new.era,
            )
            yield LedgerChange("era", text)
        if (count := new.entries - old.entries) > 0:
            yield LedgerChange(
                "entries", Sentence("{agency}: new entries: {number}", agency=agency, number=count)
            )
        elif count < 0:
            text = Sentence(
                "{agency}: entries that are no longer part of the log: {number}", agency=agency, number=-count
            )
            yield LedgerChange("entries", text)
        if (count := new.grants - old.grants) > 0:
            yield LedgerChange(
                "grants",
                Sentence("{agency}: new grants of the right to write: {number}", agency=agency, number=count),
            )
        if (count := new.revocations - old.revocations) > 0:
            yield LedgerChange(
                "revocations", Sentence("{agency}: revoked keys: {number}", agency=agency, number=count)
            )
        if new.cards > old.cards > 0:
            yield LedgerChange("card", Sentence("{agency}: new keys or addresses", agency))


def theft_changes(before: Sequence[Theft], after: Sequence[Theft]) -> Iterator[LedgerChange]:
    """Yield for each agency how many keys it has reported stolen since, and their suspect entries."""
    known = {(theft.agency, theft.key, theft.since) for theft in before}
    new = (theft for theft in after if (theft.agency, theft.key, theft.since) not in known)
    for agency, thefts in groupby(new, key=lambda theft: theft.agency):
        counts = [theft.entries for theft in thefts]
        text = Sentence(
            "{agency}: keys reported stolen: {number}; suspect entries: {entries}",
            agency=agency,
            number=len(counts),
            entries=sum(counts),
        )
        yield LedgerChange("thefts", text)


def roster_changes(rosters: Sequence[Roster], known: int) -> Iterator[LedgerChange]:
    """Yield the changes in each roster version after the first ``known``: a summary, then each value."""
    for before, after in pairwise(rosters[max(known, 1) - 1 :]):
        changes = [*_member_changes(before, after), *_schema_changes(before, after)]
        for found in differences(before, after):
            if found.path not in ("version", "prev"):
                old, new = (_shortened(value) for value in (found.before, found.after))
                changes.append(LedgerChange("roster", f"{found.path}: {old} → {new}"))
        for change in changes:
            yield LedgerChange(
                change.code,
                Sentence("roster version {version}: {change}", version=after.version, change=change.text),
            )


def _shortened(value: str | None) -> str:
    return "-" if value is None else value[:_VALUE_CHARS] + "…" * (len(value) > _VALUE_CHARS)


def _member_changes(before: Roster, after: Roster) -> Iterator[LedgerChange]:
    for name in {**before.agencies, **after.agencies}:
        if name not in before.agencies:
            yield LedgerChange(
                "agency", Sentence("{title} ({agency}) has joined", title=after.titles[name], agency=name)
            )
        elif name not in after.agencies:
            yield LedgerChange(
                "agency", Sentence("{title} ({agency}) has left", title=before.titles[name], agency=name)
            )


def _schema_changes(before: Roster, after: Roster) -> Iterator[LedgerChange]:
    """Yield the new kinds of records, and the new readers of each kind."""
    try:
        old = before.record_schema.kinds
        new = after.record_schema.kinds
    except Malformed:  # the differences are listed all the same
        return
    for name, kind in new.items():
        if name not in old:
            yield LedgerChange("kind", Sentence("a new kind of record: {kind}", name))
        for role, purpose in kind.readers:
            if name not in old or (role, purpose) not in old[name].readers:
                yield LedgerChange(
                    "reader",
                    Sentence(
                        "{role} may now read {kind}, for {purpose}", role=role, kind=name, purpose=purpose
                    ),
                )
