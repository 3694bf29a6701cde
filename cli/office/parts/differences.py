"""Handles the form of the template macro ``parts.differences``, which corrects records to match a file."""

from __future__ import annotations

from collections.abc import Sequence

from cli.office.web.answers import Message, PageRequest
from pledger.i18n import say
from pledger.workspace.importing.differences import Difference, correct_differences
from pledger.workspace.sync.session import Session


def correct_chosen(session: Session, request: PageRequest, shown: Sequence[Difference]) -> Message:
    """Correct one or all of the records ``shown`` as differing from a file; return a result message."""
    choice = request.text("difference")
    chosen = [difference for place, difference in enumerate(shown) if choice in ("all", f"only-{place}")]
    done = correct_differences(session, chosen)
    if done.is_refused:
        raise done.errors[0]
    if done.waiting:
        return Message(
            say("Signed and saved on this computer. It will be sent as soon as the server can be reached."),
            "wait",
        )
    return Message(
        say("{count} record has been corrected.", len(chosen), plural="{count} records have been corrected.")
    )
