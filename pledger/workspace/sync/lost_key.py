"""Finds the entries of a lost staff key in the agency's public log."""

from __future__ import annotations

import datetime
from contextlib import suppress
from dataclasses import dataclass

from ledger.days import day_number
from ledger.errors import Malformed
from ledger.log.layout import Progress
from ledger.log.leaf import parse_leaf
from ledger.origin import Place
from ledger.verify.rosters import read_checked_rosters
from pledger.client.http_client import HttpClient
from pledger.dossier.sources import HttpSource
from pledger.workspace.store.folder import Target
from pledger.workspace.sync.public_log import read_log


@dataclass(frozen=True, slots=True, kw_only=True)
class SuspectEntries:
    """The part of a log in which somebody else may have used a lost key."""

    start: Place
    """The place of the log's first entry since the day of the loss; else the end of the log."""
    count: int
    """Number of the key's entries since that day."""


def find_suspect_entries(
    target: Target, key: bytes, since: datetime.date, progress: Progress
) -> SuspectEntries:
    """Read the public log at the agency's node; raise a `LedgerError` if that fails. Needs no secret."""
    start: Place | None = None
    end, count = Place(1, 0), 0
    with HttpClient(target.url, node=target.node) as client:
        source = HttpSource(client)
        rosters = read_checked_rosters(source, target.ledger_id)
        for place, raw in read_log(source, target.ledger_id, rosters, target.agency, progress).leaves():
            end = Place(place.era, place.index + 1)
            with suppress(Malformed):
                leaf = parse_leaf(raw)
                if leaf.day >= day_number(since):
                    start = start or place
                    count += leaf.header.author == key
    return SuspectEntries(start=start or end, count=count)
