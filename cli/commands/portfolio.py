"""``pledger portfolio --shared``: shows records that a family of another agency shares, and reminds users to
destroy notes."""

from __future__ import annotations

import click

from cli.terminal import output
from cli.terminal.answer import Table
from cli.terminal.options import command
from cli.terminal.prompts import with_session
from pledger.errors import Usage
from pledger.i18n import headings, say, translated
from pledger.protocol.messages import ProblemAnswer
from pledger.spoken import line_of as record_line
from pledger.spoken import spoken
from pledger.workspace.session import Session
from pledger.workspace.sharing import (
    destroy_reminder,
    look_for_ended,
    only_other_agency,
    query,
    tell_destroyed,
)


@command(
    "portfolio",
    "pledger portfolio --shared 1234567890123452 --at district",
    "pledger portfolio --shared",
    "pledger portfolio --shared 3452 --destroyed",
)
@click.argument("digits", metavar="[NUMBER]", nargs=-1)
@click.option(
    "--shared",
    is_flag=True,
    required=True,
    expose_value=False,
    help="Show what a family of another agency shares with yours.",
)
@click.option("--at", "agency", metavar="AGENCY", help="The agency where the child's records are.")
@click.option(
    "--destroyed", "is_destroyed", is_flag=True, help="Confirm that all notes of these records are destroyed."
)
@with_session
def portfolio_command(
    session: Session, digits: tuple[str, ...], agency: str | None, is_destroyed: bool
) -> None:
    """Show what a family of another agency shares with yours, by the number that it gave you.

    NUMBER has 16 digits, with or without spaces. The family sees that you looked. Nothing is stored here: if
    you write something down, you are asked to destroy it as soon as the family ends the share. Without a
    NUMBER you see which shares have ended. For a number that was used before, the last four digits are enough
    for --destroyed.
    """
    number = "".join(digits)
    if not number:
        if agency or is_destroyed:
            raise Usage("say which number: pledger portfolio --shared NUMBER --at AGENCY")
        ended, faults = look_for_ended(session)
        if faults and not ended:
            raise faults[0]
        output.remark(*(translated(str(fault)) for fault in faults))
        lines = [destroy_reminder(share) for share in ended] or [
            say("No family has ended a share that was viewed here.")
        ]
        value = [{"number": share.ending, "agency": share.agency, "day": share.ended} for share in ended]
        output.show({"ended": value}, *lines)
        return
    if is_destroyed:
        ended_share = tell_destroyed(session, number)
        text = say(
            "{agency} knows that your notes are destroyed, and so does the family.", ended_share.agency
        )
        output.show({"destroyed": ended_share.ending}, text)
        return
    _show_shared(session, number, agency or only_other_agency(session))


def _show_shared(session: Session, number: str, agency: str) -> None:
    """Fetch and print the records that a family shares under this number, or say that sharing has ended."""
    try:
        answer = query(session, number, agency)
    except ProblemAnswer as problem:
        if problem.problem.code != "node.unreadable":
            raise
        raise Usage(
            "{agency} shows nothing for this number: it was given to another agency, or the share has ended. "
            "Ask the family",
            agency,
        ) from None
    if "ended" in answer:
        noted = [
            item
            for item in look_for_ended(session)[0]
            if item.agency == agency and number.endswith(item.ending)
        ]
        nothing = say("The family ended the share on {day}. You have no notes to destroy.", answer["ended"])
        output.show(answer, *(map(destroy_reminder, noted) if noted else [nothing]))
        return
    rows = [
        [spoken("title", item["kind"]), item["period"], record_line(item["fields"])]
        for item in answer["records"]
    ]
    purpose = say("For {purpose} only, until {day}.", spoken("purpose", answer["purpose"]), answer["until"])
    table = Table(columns=headings(["kind", "period", "fields"]), rows=rows)
    nothing = say("This number shows you no records at present. Ask the family.")
    output.show(answer, table if rows else nothing, purpose)


COMMANDS = [portfolio_command]
