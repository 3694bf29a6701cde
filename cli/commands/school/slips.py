"""``pledger slips``: lists the slips of a pupil's family."""

import click

from cli.terminal import output
from cli.terminal.options import command
from cli.terminal.own_node import await_node_of
from cli.terminal.prompts import with_session
from cli.wording.slips import holder_text, state_text
from pledger.i18n import say
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.families.forms import family_of

_IN_JSON = ("number", "holder", "scope", "state", "printed_on", "opened_on", "until")


@command("slips", "pledger slips p1")
@click.argument("local_id")
@with_session
def slips_command(session: Session, local_id: str) -> None:
    """List the slips of a pupil's family: when each was printed and opened, and whether it works.

    The family can see that you asked. To print or cancel a slip, use pledger office.
    """
    pupil = session.child(local_id)
    await_node_of(session)
    slips = family_of(session, pupil).slips
    lines = [f"{slip['number']}: {holder_text(slip)}; {state_text(slip)}" for slip in slips]
    output.show(
        {"pupil": pupil.local_id, "slips": [{name: slip[name] for name in _IN_JSON} for slip in slips]},
        pupil.name_and_class,
        *(lines or [say("The family has no slip.")]),
    )


COMMANDS = [slips_command]
