"""Finds the name under which a lasting record was signed. The record has only a hash of it."""

from collections.abc import Iterator
from contextlib import suppress
from functools import cached_property

from ledger.records.naming import is_signed_name, link_secret
from ledger.records.record import Record
from ledger.records.slip import name_secret
from pledger.protocol.messages import ProblemAnswer
from pledger.workspace.store.history import History
from pledger.workspace.store.local.colleagues import naming_keys
from pledger.workspace.store.local.edits import EDITS
from pledger.workspace.sync.lasting_links import ensure_links
from pledger.workspace.sync.session import Session


class SignedNames:
    """Tries a person's present and former names on a record."""

    def __init__(self, session: Session, history: History) -> None:
        self._session = session
        self._history = history
        self._authors: dict[bytes, bytes] = {}

    def of(self, record: Record, *, may_ask: bool) -> str | None:
        """Return a record's signed name; "" if it cannot be checked here, None if no known name fits.

        With ``may_ask``, the node is asked for the name of the record's link if no name here fits.
        """
        session = self._session
        held = self._history.find(record.pseudonym, record.hash)
        key = held and self._keys.get(self._author_of(held.entry_id))
        if held is None or not key:
            return ""
        secret = name_secret(link_secret(key, record))
        for name in self._candidates(record.pseudonym):
            if is_signed_name(record.shown_part, name, secret):
                return name
        if may_ask:
            with suppress(ProblemAnswer):  # only a clerk is told
                return ensure_links(session, [held])[0].signed_name or None
        return None

    @cached_property
    def _keys(self) -> dict[bytes, bytes]:
        return naming_keys(self._session.store, self._session.signer)

    def _author_of(self, entry_id: bytes) -> bytes:
        if entry_id not in self._authors:
            entries = self._session.outbox.index.summaries([entry_id])
            self._authors |= {entry.entry_id: entry.summary.author for entry in entries}
        return self._authors[entry_id]

    def _candidates(self, pseudonym: bytes) -> Iterator[str]:
        """Yield a person's names, the present one first. She may have been enrolled twice."""
        register = self._session.register
        for line in filter(None, (register.person(pseudonym), register.with_pupil(pseudonym))):
            yield line.name
            for change in EDITS["name"].read(self._session.store).get(line.pseudonym, ()):
                yield from (change.before, change.after)
