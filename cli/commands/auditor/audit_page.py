"""Renders the auditor's report: a self-contained, printable HTML page without scripts."""

from __future__ import annotations

import datetime
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from cli.commands.auditor.findings_text import (
    SELF_SIGNED,
    cause_of,
    check_lines,
    consequences_text,
    ledger_meaning,
    meaning_of,
)
from cli.commands.auditor.ledger_verdict import AuditOutcome, added_lines
from ledger.days import day_number, day_of
from ledger.forks.reasons import REASON_TEXTS
from ledger.governance.authorization import Authority, valid_grants
from ledger.governance.public_records import Reconcile
from ledger.log.chain import ChainState
from ledger.origin import Place
from ledger.verify.agency import AgencyVerifier
from ledger.verify.findings import findings_of
from ledger.verify.log import LogVerifier
from pledger.base.files import hash_file, is_file
from pledger.base.version import VERSION
from pledger.i18n import current, say, say_word, translated, translated_under
from pledger.spoken import date_text
from pledger.theme.fork_drawing import fork_picture
from pledger.theme.style import templates

BARS_MAX = 36
"""Maximum number of bars in a log's growth chart, not counting the last bar of each era."""
WIDTH = 144
"""Width of that chart, in its own units."""
HEIGHT = 36
"""Height of that chart, in the same units."""
ROWS_MAX = 200
"""Maximum number of problems, of notes, and of one agency's grants that the page lists."""
_LAST_DAY = day_number(datetime.date.max)


@dataclass(frozen=True, slots=True, kw_only=True)
class Bar:
    """A bar of the growth chart: the log's size at the end of a day, in SVG units."""

    left: float
    width: float
    height: float
    era: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Right:
    """The days (since 1970) on which a staff key could write."""

    key: str
    first_day: int
    last_day: int
    revoked_day: int | None
    is_void: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class AgencyPart:
    """An agency's log as the page shows it."""

    title: str
    state: ChainState
    """The state at the log's end."""
    certified_size: int
    sizes: Mapping[int, int]
    """The number of entries that count, by era."""
    first_day: int
    bars: Sequence[Bar]
    repairs: Sequence[tuple[int, Reconcile]]
    """Each later era with the record that opened it."""
    rights: Sequence[Right]


def render_report(
    place: str, outcome: AuditOutcome, *, since: str | None, limits: Sequence[str], now: datetime.datetime
) -> bytes:
    """Return the page about the ledger at ``place``, in the current language.

    ``since`` is the path of the earlier dossier. ``limits`` are the caveats of the user's trust anchor.
    """
    audit = outcome.audit
    report = audit.report
    findings = findings_of(report)
    titles = {agency: title for roster in audit.rosters for agency, title in roster.titles.items()}
    page = templates(Path(__file__).parent, "status", "report").get_template("audit.html")
    text = page.render(
        say=say,
        say_word=say_word,
        cause_of=cause_of,
        translated=translated,
        translated_under=translated_under,
        day=_day_text,
        language=current(),
        version=VERSION,
        now=now,
        place=place,
        ledger=audit.rosters[0].ledger if audit.rosters else "",
        file_hash=hash_file(Path(place)).hex() if is_file(Path(place)) else "",
        report=report,
        findings=findings,
        verdict=findings.headline,
        self_signed=say(SELF_SIGNED),
        meaning=[*meaning_of(report, findings), *ledger_meaning(report)],
        consequences=consequences_text(findings),
        checks=check_lines(report, findings, since),
        added=added_lines(outcome.added),
        limits=limits,
        titles=titles,
        parts=[_part(titles[agency.agency], agency, agency.log) for agency in audit.agencies if agency.log],
        without_log=[titles[agency.agency] for agency in audit.agencies if not agency.log],
        pictures=[fork_picture(graph, titles[agency], current()) for agency, graph in outcome.graphs.items()],
        reasons=REASON_TEXTS,
        rows_max=ROWS_MAX,
        width=WIDTH,
        height=HEIGHT,
    )
    return text.encode()


def _part(title: str, agency: AgencyVerifier, log: LogVerifier) -> AgencyPart:
    state = agency.fork_choice.state
    assert state is not None
    history = agency.counted()
    growth = []
    before = 0
    for branch, size in history:
        growth += [(branch.origin.era, day, before + count) for day, count in _days(branch, size)]
        before += size
    return AgencyPart(
        title=title,
        state=state,
        certified_size=agency.fork_choice.certified_size(log),
        sizes={branch.origin.era: size for branch, size in history},
        first_day=growth[0][1] if growth else 0,
        bars=list(_bars([(era, count) for era, _, count in growth])),
        repairs=[(branch.origin.era, branch.reconcile) for branch, _ in history if branch.reconcile],
        rights=sorted(_rights(agency, state.authority), key=lambda right: (right.first_day, right.key)),
    )


def _days(branch: LogVerifier, size: int) -> Iterator[tuple[int, int]]:
    """Yield (day, log size at the end of that day) for the first ``size`` entries of a branch."""
    for day, count in branch.size_by_day.items():
        yield day, min(count, size)
        if count >= size:
            return


def _bars(growth: Sequence[tuple[int, int]]) -> Iterator[Bar]:
    """Yield chart bars for an evenly spaced sample of (era, size) points, and for each era's last point."""
    step = len(growth) // BARS_MAX + 1
    ends = set(dict(growth).items())
    chosen = [point for number, point in enumerate(growth, 1) if number % step == 0 or point in ends]
    for number, (era, size) in enumerate(chosen):
        width = WIDTH / max(len(chosen), 8)
        yield Bar(
            left=number * width, width=0.8 * width, height=1 + (HEIGHT - 1) * size / chosen[-1][1], era=era
        )


def _rights(agency: AgencyVerifier, authority: Authority) -> Iterator[Right]:
    branches = {branch.origin.era: branch for branch, _ in agency.counted()}

    def day_at(place: Place) -> int:
        return next(day for day, size in branches[place.era].size_by_day.items() if size > place.index)

    for key, grants in authority.grants.items():
        valid = valid_grants(authority, key)
        revoked = authority.revoked.get(key)
        for placed in grants:
            yield Right(
                key=key.hex()[:16],
                first_day=placed.grant.valid_from,
                last_day=placed.grant.valid_until,
                revoked_day=None if revoked is None else day_at(revoked),
                is_void=placed not in valid,
            )


def _day_text(number: int) -> str:
    return date_text(day_of(min(number, _LAST_DAY)), current())
