"""Asks the node what has changed, and only then returns the view in which records are read.

A family may have asked to erase a record a minute ago, and a key may have been reported stolen.
"""

from typing import NewType

from pledger.errors import OtherWorkspace
from pledger.news import News
from pledger.protocol.messages import Unreachable
from pledger.protocol.release import OtherRelease
from pledger.workspace.sync.catch_up import catch_up
from pledger.workspace.sync.session import Session
from pledger.workspace.view.workspace_view import WorkspaceView

CurrentView = NewType("CurrentView", WorkspaceView)
"""A view that the node has confirmed in this session. Files for other people are made only from this type."""


def current_view(session: Session) -> CurrentView:
    """Return the view for records that leave this computer.

    Raises `Refused` if the node refuses the key, and `Unreachable` unless it has sent its news or is gone.
    """
    if not session.has_news:
        catch_up(session, "colleagues")
    view = WorkspaceView(session.workspace, session.store)
    view.history.check_key()
    if not (session.has_news or session.is_node_gone):
        raise Unreachable(
            "nothing was handed out, because the node at {url} has not confirmed what the families allow. "
            "Try again when it answers",
            session.workspace.settings.url,
        ).with_advice("node.no_news")
    return CurrentView(view)


def view_to_read(session: Session) -> WorkspaceView:
    """Return the view for records that are listed here. Without the node, it has what this computer knows."""
    try:
        catch_up(session, "colleagues")
    except (OtherWorkspace, OtherRelease) as error:  # these stop signing, but not reading
        session.screen.tell(News(code="node.not_asked", detail=str(error)))
    return WorkspaceView(session.workspace, session.store)
