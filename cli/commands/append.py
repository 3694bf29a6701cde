"""``pledger append``: records a single fact that a person types."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import click

from cli.terminal import output
from cli.terminal.options import (
    again_option,
    command,
    confirm_option,
    home_option,
    left_option,
    offline_option,
    passphrase_option,
    take_assignments,
)
from cli.terminal.plans import known_parts, waiting_text
from cli.terminal.prompts import open_session
from cli.terminal.results import answer_of
from pledger.drafts.cells import clean
from pledger.errors import Usage
from pledger.i18n import say
from pledger.workspace.checks import PUPIL_LEFT
from pledger.workspace.precheck import make_plan, record_plan, refuse_plan
from pledger.workspace.submit import typed_draft


@command(
    "append",
    "pledger append subject_result --pupil 7a-01 school_year=2026/2027 term=q1 subject_title=ALG scale=ru5 "
    "value=5 result_type=term",
)
@click.argument("kind_name", metavar="KIND")
@click.argument("assignments", metavar="FIELD=VALUE...", nargs=-1, required=True)
@click.option(
    "--pupil", metavar="LOCAL_ID", required=True, help="The pupil's local id in the class register."
)
@again_option
@left_option
@confirm_option
@offline_option
@home_option
@passphrase_option
def append_command(
    kind_name: str,
    assignments: tuple[str, ...],
    pupil: str,
    again: bool,
    left: tuple[str, ...],
    confirmed: tuple[str, ...],
    offline: bool,
    home: Path,
    passphrase_file: Path | None,
) -> None:
    """Record one fact about one pupil.

    KIND is a kind in the record schema. If a field is missing, the command names it and its possible values;
    org_id is filled in.
    """
    cells = take_assignments(assignments)
    with open_session(home, passphrase_file) as session:
        kind = session.record_schema.kinds.get(kind_name)
        if kind is None:
            raise Usage(
                "unknown kind {name}; the kinds are {kinds}",
                repr(kind_name),
                ", ".join(session.record_schema.kinds),
            )
        draft = typed_draft(session, kind.name, clean(pupil), cells, say("command line"))
        confirmed += (PUPIL_LEFT,) if draft.local_id in left else ()
        plan = make_plan(session, [draft], offline=offline, again=again, confirmed=confirmed)
        recording = refuse_plan(plan) if plan.problems else record_plan(session, plan, offline=offline)
    answer = answer_of(recording)
    parts = (*known_parts(plan), *([waiting_text(plan)] if plan.waiting else []), *answer.parts)
    output.show_answer(replace(answer, parts=parts), kind=kind.name)


COMMANDS = [append_command]
