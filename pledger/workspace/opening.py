"""Locks and opens a workspace. Commands, the office, feeds and programs all work inside `hold_session`.

This module stands above the seven parts, because a session begins in ``sync`` and ends with the backup.
"""

import contextlib
import datetime
from collections.abc import Callable, Iterator, Set

from ledger.crypto import SigningKey
from ledger.errors import StoreError
from pledger.news import News, NewsCode
from pledger.protocol.environment import CancelSwitch
from pledger.spoken import ledger_titles, using_titles
from pledger.workspace.backup.renewal import renew_backup
from pledger.workspace.backup.save import count_unsaved_names
from pledger.workspace.store.database import kept_open
from pledger.workspace.store.encrypted import SealedStore
from pledger.workspace.store.folder import LOCK_TIMEOUT_S, WorkspaceFolder
from pledger.workspace.store.local.backup_folder import RENEWAL
from pledger.workspace.store.unread_news import UNREAD, unread_news
from pledger.workspace.sync.colleagues.second_place import is_second_place
from pledger.workspace.sync.session import Screen, Session, kept_connected, session_of
from pledger.workspace.view.workspace_view import WorkspaceView


@contextlib.contextmanager
def hold_session(
    workspace: WorkspaceFolder,
    signer: SigningKey,
    screen: Screen,
    now: Callable[[], datetime.datetime],
    cancel: CancelSwitch | None = None,
    *,
    lock_timeout_s: float = LOCK_TIMEOUT_S,
    deferred: Set[NewsCode] = frozenset(),
    store: SealedStore | None = None,
    is_offline: bool = False,
) -> Iterator[Session]:
    """Lock a workspace and yield it as a `Session`. However the block ends, the backup is renewed.

    ``cancel`` lets another thread cancel requests to nodes. ``lock_timeout_s`` is the time to wait for
    another command that holds the lock.

    The screen first gets the news that an earlier session could not show. News with a ``deferred`` code is
    left in `UNREAD` instead: the caller shows it later, and removes it then.

    The ``store`` of an earlier session still has the class register. Drop that store after an erasure.
    """
    with workspace.locked(lock_timeout_s), kept_open(workspace.database_path):
        session = session_of(workspace, signer, screen, now, cancel, deferred=deferred, store=store)
        with (
            kept_connected(session),
            session.offline(when=is_offline),
            using_titles(ledger_titles(session.record_schema)),
        ):
            _tell_unread_news(session, screen, deferred)
            pupils_before = len(session.register.pupils)
            try:
                yield session
            finally:
                # A fault of the workspace's own disk must not hide the result of the work.
                with contextlib.suppress(StoreError):
                    renew_backup(session)
                    if len(session.register.pupils) > pupils_before:
                        _tell_of_unsaved_names(session)


def _tell_unread_news(session: Session, screen: Screen, deferred: Set[NewsCode]) -> None:
    for key, item in unread_news(session.store, session.register).items():
        if item.code not in deferred:
            screen.tell(item)
            UNREAD.remove(session.store, [key])


def _tell_of_unsaved_names(session: Session) -> None:
    state = RENEWAL.read(session.store)
    if state.problem or is_second_place(session.workspace, state):  # the backup has told its own news
        return
    view = WorkspaceView(session.workspace, session.store)
    if count := count_unsaved_names(view, None, session.now().date()):
        session.screen.tell(News(code="backup.lacking", count=count))
