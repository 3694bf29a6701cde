"""Converts days and hours since 1970 (UTC), as entries, grants and leaves store them, to dates and texts."""

from __future__ import annotations

import datetime

EPOCH = datetime.date(1970, 1, 1)
HOURS_A_DAY = 24
SECONDS_IN_HOUR = 3600


def day_number(day: datetime.date) -> int:
    """Return the number of days from 1970-01-01 to ``day``, as entries and grants store days."""
    return (day - EPOCH).days


def day_of(number: int) -> datetime.date:
    """Return the date that is ``number`` days after 1970-01-01, at most the last date of the calendar."""
    return EPOCH + datetime.timedelta(days=min(number, (datetime.date.max - EPOCH).days))


def hour_text(hour: int) -> str:
    """Return an hour since 1970 as a text for people: ``2026-09-04 13h``."""
    return f"{day_of(hour // 24).isoformat()} {hour % 24:02}h"


def start_of_hour(hour: int) -> datetime.datetime:
    """Return the moment, in UTC, at which an hour since 1970 begins."""
    return datetime.datetime.combine(day_of(hour // 24), datetime.time(hour % 24), datetime.UTC)
