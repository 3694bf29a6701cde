"""Puts the differences between two rosters into words, for voters and auditors."""

import datetime
from collections.abc import Iterator

from cli.wording.schema_text import difference_lines, schema_changes
from ledger.days import day_number, day_of
from ledger.governance.differences import differences
from ledger.governance.roster import (
    ALL_ENDINGS_FORMAT,
    LASTING_FORMAT,
    TITLES_FORMAT,
    WIDE_FORMAT,
    Roster,
)
from ledger.records.retention import NOTICE_DAYS, shortenings
from ledger.schema.narrow import WIDE_DAYS, has_wide_days
from pledger.i18n import say

_EXPLAINED = {
    *("format", "version", "prev", "agencies", "final_heads", "recovery_key", "last_write_day"),
    "record_schema",
}
"""The members of a roster that have sentences of their own. All others are listed value by value, so that
no change is left out."""


def changes_in_words(previous: Roster, roster: Roster) -> list[str]:
    """Return all that a roster changes, in words. Keys and hashes are named, but not printed."""
    changes = [*_agency_changes(previous, roster), *_term_changes(previous, roster)]
    for difference in differences(previous, roster):
        if difference.member not in _EXPLAINED:
            changes += difference_lines(difference)
    changes += schema_changes(previous.record_schema_json, roster.record_schema_json)
    changes += [
        say(
            "Warning: {kind} is kept {after} months instead of {before}. Each node destroys older records "
            "{days} days after it sees this version.",
            kind=change.kind,
            after=change.months_after,
            before=change.months_before,
            days=NOTICE_DAYS,
        )
        for change in shortenings(previous.record_schema, roster.record_schema)
    ]
    return changes


def _agency_changes(previous: Roster, roster: Roster) -> Iterator[str]:
    for name, title in roster.titles.items():
        url, old_url = (version.urls.get(name) or say("no address") for version in (roster, previous))
        if name not in previous.agencies:
            yield say("Add agency {agency}: {title}, {url}.", agency=name, title=title, url=url)
            continue
        if title != previous.titles[name]:
            yield say(
                "Rename agency {agency}: families will read {title} instead of {before}.",
                agency=name,
                title=title,
                before=previous.titles[name],
            )
        if url != old_url:
            yield say(
                "Change the address of agency {agency}: {url} instead of {before}.",
                agency=name,
                url=url,
                before=old_url,
            )
    for name, end in roster.final_heads.items():
        if name in roster.agencies:
            yield say(
                "Replace the root key of agency {agency}. Its log continues in era {era}.",
                agency=name,
                era=end.next_era,
            )
        else:
            yield say("Remove agency {agency}.", name)
            yield say(
                "This is final. The schools of {agency} can record nothing more, and their rights can be "
                "neither renewed nor revoked. Its families get no new slips, shares, links or awards. As "
                "long as its node runs, they can still read, object, withdraw consent, erase records and "
                "cancel requests, and staff who have rights now can go on reading.",
                name,
            )
        yield say(
            "The present log of {agency} ends in era {era}, at size {size}. Later entries do not count.",
            agency=name,
            era=end.head.era,
            size=end.head.size,
        )
    kept = [name for name in roster.agencies if name in previous.agencies]
    if kept != [name for name in previous.agencies if name in roster.agencies]:
        yield say("List the agencies in another order: {agencies}.", ", ".join(roster.agencies))


def _term_changes(previous: Roster, roster: Roster) -> Iterator[str]:
    if roster.recovery_key != previous.recovery_key:
        if roster.recovery_key is None:
            yield say("Drop the recovery key. With three agencies or more, only the agencies vote.")
        elif len(roster.agencies) == 1:
            yield say("Set a new recovery key. Its holder alone can change the roster.")
        else:
            yield say("Set a new recovery key. Its holder and one agency together can change the roster.")
    if roster.last_write_day != previous.last_write_day:
        yield last_write_text(roster)
    if previous.format < ALL_ENDINGS_FORMAT <= roster.format:
        yield say(
            "Log each correction, withdrawal and erasure of a mark or any other record, as for awards. "
            "Anybody can count these entries, but only a record's holder can tell what they are about."
        )
    if previous.format < WIDE_FORMAT <= roster.format:
        yield say("Accept titles and other texts in any script.")
    if has_wide_days(roster.record_schema_json) and not has_wide_days(previous.record_schema_json):
        yield say("Accept achievements from before 2000, as far back as their kind is kept.")
    if _has_old_admissions(roster) and not _has_old_admissions(previous):
        yield say("Accept enrolments from before 2000.")
    if roster.format > previous.format:
        yield upgrade_warning(roster)


def _has_old_admissions(roster: Roster) -> bool:
    kind = roster.record_schema.kinds.get("enrolment")
    return kind is not None and kind.schema["properties"].get("date", {}).get("pattern") == WIDE_DAYS


def upgrade_warning(roster: Roster) -> str:
    """Return which releases cannot read a roster of a later format than the first."""
    return say(
        "Warning: releases up to {release} cannot read this version. Upgrade every node and every "
        "workspace of the ledger first, or they stop working.",
        {TITLES_FORMAT: "0.5.0", LASTING_FORMAT: "0.6.0", ALL_ENDINGS_FORMAT: "0.7.0"}[roster.format],
    )


def last_write_text(roster: Roster) -> str:
    """Return a line that says until which day staff may write."""
    if roster.last_write_day is None or roster.last_write_day > day_number(datetime.date.max):
        return say("There is no end date for writing records.")
    return say("Staff may write until {day}.", day_of(roster.last_write_day))
