"""Finds out whether the pupils in a class register from a colleague or a backup came with all their records.

Records are missing if the colleague may read less than this key, or if the node has a later entry than any
here. This check reads no records, and runs once for each colleague or backup. So an ordinary colleague never
reads records at the node, and an idle office sends no requests.
"""

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace
from functools import partial

from ledger.errors import Malformed, VerificationError
from ledger.records.rights import is_kept_by
from pledger.protocol.messages import ProblemAnswer, Unreachable
from pledger.protocol.refetch import LATEST, LatestQuestion
from pledger.workspace.store.from_node.missing import BACKUP, MISSING, NAMES_ONLY
from pledger.workspace.sync.colleagues.reading_rights import reading_rights
from pledger.workspace.sync.receipts import LOOK_TIMEOUT_S
from pledger.workspace.sync.session import Session


def note_register_from(session: Session, giver: bytes, pseudonyms: Iterable[bytes]) -> None:
    """Note that some pupils came from a colleague's key or from a `BACKUP`, for `compare_with_node`."""
    if pupils := _fetchable(session, pseudonyms):
        missing = MISSING.read(session.store)
        MISSING.write(
            session.store,
            replace(missing, unchecked=missing.unchecked | pupils, givers=missing.givers | {giver}),
        )


def queue_pupils(session: Session, pseudonyms: Iterable[bytes]) -> None:
    """Queue some pupils' records for download, even if an earlier download has failed."""
    missing = MISSING.read(session.store)
    pupils = _fetchable(session, pseudonyms)
    MISSING.write(
        session.store, replace(missing, queued=missing.queued | pupils, failed=missing.failed - pupils)
    )


def compare_with_node(session: Session) -> None:
    """Check whether records of newly received pupils are missing, and if so queue these pupils for download.

    Without rights nothing changes. Raises as `Session.ask` does.
    """
    missing = MISSING.read(session.store)
    if not missing.unchecked or not (keys := session.colleagues()):
        return
    wanted = reading_rights(session, keys, session.signer.public_key).kinds
    given = {kind for giver in missing.givers for kind in reading_rights(session, keys, giver).kinds}
    is_backup = BACKUP in missing.givers
    has_gaps = not (is_backup or wanted <= given) or lacks_latest(session, of_all_keys=is_backup)
    queued = missing.waiting if has_gaps else missing.queued
    MISSING.write(session.store, replace(missing, unchecked=frozenset(), givers=frozenset(), queued=queued))


def compare_if_online(session: Session) -> None:
    """Run `compare_with_node`. If it fails, the pupils stay unchecked, and `catch_up` reports why."""
    with suppress(Unreachable, ProblemAnswer, Malformed, VerificationError):
        compare_with_node(session)


def lacks_latest(session: Session, *, of_all_keys: bool) -> bool:
    """Return whether this computer lacks the last entry of any of the school's staff keys.

    Colleagues do not send entries that this key may not read, so those count only if ``of_all_keys`` is set.
    """
    latest = session.ask(
        partial(LATEST.ask, LatestQuestion(session.workspace.settings.unit)), LOOK_TIMEOUT_S
    ).entries
    return any(
        not (session.outbox.has(entry.entry_id) or session.shared.has(entry.entry_id))
        for entry in latest
        if entry.is_readable or of_all_keys
    )


def _fetchable(session: Session, pseudonyms: Iterable[bytes]) -> frozenset[bytes]:
    settings = session.workspace.settings
    own = (name for name in pseudonyms if settings.is_issuer or is_kept_by(name, settings.unit))
    return frozenset(own) - NAMES_ONLY.read(session.store)
