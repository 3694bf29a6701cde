"""``pledger append``: records a single fact that a person types."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from functools import partial

import click

from cli.commands.school.fields import ask_draft, ask_kind, ask_pupil, kind_named
from cli.commands.school.plans import known_parts, waiting_text
from cli.terminal import output
from cli.terminal.options import (
    again_option,
    cells_argument,
    command,
    confirm_option,
    left_option,
    offline_option,
)
from cli.terminal.own_node import await_own_node
from cli.terminal.prompts import ask_to_override, with_session
from cli.wording.results import answer_of
from pledger.drafts.cells import clean
from pledger.drafts.rows import Draft
from pledger.errors import LINE_DOUBTS, Usage
from pledger.i18n import say
from pledger.workspace.recording.checks import PUPIL_LEFT
from pledger.workspace.recording.plan import make_plan, record_plan, refuse_plan
from pledger.workspace.recording.submit import typed_draft
from pledger.workspace.sync.session import Session


@command(
    "append",
    'pledger append contest_award --pupil p1 title="Chess Open" result="2nd place" date=2026-11-14',
    'pledger append volunteering --pupil p1 title="River clean-up" hours=12 date=2026-10-03',
)
@click.argument("kind_name", metavar="KIND", default="")
@cells_argument(required=False)
@click.option("--pupil", metavar="LOCAL_ID", default="", help="The pupil's local id in the class register.")
@again_option
@left_option
@confirm_option
@offline_option
@with_session
def append_command(
    session: Session,
    *,
    kind_name: str,
    cells: Mapping[str, str],
    pupil: str,
    again: bool,
    left: tuple[str, ...],
    confirmed: tuple[str, ...],
    offline: bool,
) -> None:
    """Record one fact about one pupil.

    To see the kinds of records and their fields, use pledger kinds. To see the pupils' local ids, use pledger
    pupils. In a terminal the command asks for any missing values.
    """
    draft = _draft(session, kind_name, clean(pupil), cells)
    confirmed += (PUPIL_LEFT,) if draft.local_id in left else ()
    if not offline:
        await_own_node(session.workspace)
    check = partial(make_plan, session, [draft], offline=offline, again=again)
    plan = check(confirmed=confirmed)
    if answered := ask_to_override(plan.problems, LINE_DOUBTS):
        plan = check(confirmed={*confirmed, *answered})
    recording = refuse_plan(plan) if plan.problems else record_plan(session, plan, offline=offline)
    answer = answer_of(recording)
    parts = (*known_parts(plan), *([waiting_text(plan)] if plan.waiting else []), *answer.parts)
    if recording.recorded and (stored := recording.outcomes[-1].stored):
        parts += (say("To check it, type: pledger verify {record}", stored.records[0].hash.hex()[:16]),)
    output.show_answer(replace(answer, parts=parts), kind=draft.kind)


COMMANDS = [append_command]


def _draft(session: Session, kind_name: str, local_id: str, cells: Mapping[str, str]) -> Draft:
    """Return the draft of the typed record. In a terminal, ask for the kind, the pupil and missing fields."""
    if output.is_attended():
        kind_name = kind_name or ask_kind(session.record_schema)
        local_id = local_id or ask_pupil(session.register)
    if not (kind_name and local_id):
        raise Usage(
            "specify the kind of record and the pupil: pledger append KIND --pupil LOCAL_ID FIELD=VALUE..."
        )
    kind = kind_named(session.record_schema, kind_name)
    if output.is_attended() and local_id in session.register.pupils:
        return ask_draft(session, kind, local_id, cells)
    return typed_draft(session.writer(), kind.name, local_id, cells, say("command line"))
