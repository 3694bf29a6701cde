"""Runs ``pledger import --unattended``. The report contains no pupils' names, because schedulers log it."""

import datetime
import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from cli.commands.school.import_dialog import ImportOptions, parse_answers, read_input, read_saved
from cli.terminal import output
from cli.wording.answer import Part
from cli.wording.results import answer_of
from ledger.errors import StoreError
from pledger.errors import Usage
from pledger.i18n import say, translated
from pledger.workspace.importing.feed.run import FeedRun, run_feed
from pledger.workspace.importing.feed.source import FeedSource
from pledger.workspace.store.local.colleagues import read_colleagues
from pledger.workspace.sync.session import Session

_SOURCE_NAME = re.compile(r"[a-z0-9][a-z0-9._-]{0,39}")
_MANUAL_OPTIONS = (
    "sheet",
    "save_reading",
    "notice_hash",
    "notice_file",
    "skip_bad",
    "again",
    "correct",
    "offline",
)


def read_source(options: ImportOptions, name: str, last_day: datetime.date | None) -> FeedSource:
    """Check the options of an automatic import, and read its input.

    Call this before locking the workspace, because reading from a pipe may be slow.
    """
    if not _SOURCE_NAME.fullmatch(name):
        raise Usage(
            "--unattended needs --source NAME; the name can have up to 40 lower-case Latin letters, digits "
            "and dashes"
        )
    if any(getattr(options, option) for option in _MANUAL_OPTIONS) or (
        options.assignments and not options.reading
    ):
        raise Usage(
            "with --unattended, --set requires --reading, and the options for manual or offline imports are "
            "not allowed: leave them out"
        )
    mapping = read_saved(options.reading) if options.reading else None
    try:
        data = read_input(options.file)
    except StoreError as error:
        output.remark(str(error))
        data = b""  # so that the office learns of it, as of an empty source
    return FeedSource(
        name=name, data=data, mapping=mapping, last_day=last_day, encoding=options.encoding or ""
    )


def run_and_report(session: Session, source: FeedSource, options: ImportOptions) -> None:
    """Run an automatic import (a feed), print the report, and end the command."""
    source = replace(source, form=parse_answers(session, options.assignments, (), takes_today=False))
    dry_run = options.dry_run
    run = run_feed(session, source, dry_run=dry_run)
    errors = run.added.errors
    if run.is_held:
        code = output.REFUSED
    else:
        code = output.INCOMPLETE if run.cases else output.DONE
    code = max([code, *(output.judge_error(error)[0] for error in errors)])
    value = {**_value(run), "source": source.name, "exit_code": code}
    output.print_answer(
        replace(answer_of(run.added), value=value, parts=tuple(_parts(run, source.last_day, dry_run=dry_run)))
    )
    colleagues = read_colleagues(session.store)
    if not (colleagues.folder and colleagues.all):
        output.remark(
            say(
                "No clerk will see the rows that this automatic import could not sign. To add a clerk as a "
                "colleague, see pledger workspace colleagues --help."
            )
        )
    output.finish(code)


def _value(run: FeedRun) -> dict[str, Any]:
    return {
        "unchanged": run.unchanged,
        "new": run.new,
        "changed": run.changed,
        "unwanted": run.unwanted,
        "running": run.running,
        "recorded": run.added.recorded,
        "corrected": 0,
        "waiting": run.added.waiting,
        "is_held": run.is_held,
        "cases": dict(Counter(case.reason for case in run.cases)),
        "account": run.account.counts if run.account else None,
    }


def _parts(run: FeedRun, last_day: datetime.date | None, *, dry_run: bool) -> Iterator[Part]:
    if run.account:
        yield from map(translated, run.account.date_orders)
        yield translated(run.account.summary)
    yield say(
        "Unchanged: {unchanged}. New: {new}. Changed: {changed}. Skipped at the family's request: "
        "{unwanted}.",
        unchanged=run.unchanged,
        new=run.new,
        changed=run.changed,
        unwanted=run.unwanted,
    )
    yield from answer_of(run.added).parts
    if run.due:
        yield say(
            "Rows of attendance that are left out, because their term may not be over: {number}. The first "
            "will be signed on {day}.",
            number=run.running,
            day=run.due,
        )
    if run.due and last_day and last_day < run.due:
        yield say("This import ends before that day. Give --until a later day, or import these rows by hand.")
    if run.cases:
        yield say(
            "Questions from this import that wait for the clerk's decision in pledger office: {cases}.",
            len(run.cases),
        )
    if run.doubt:
        yield translated(run.doubt)
    if run.is_held:
        yield say("The next run signs the rows that the clerk accepts in pledger office.")
    if dry_run or not run.added.entries:
        yield say("Nothing was signed.")
