"""Stores families' proposals, the key that receives them at each school (its desk), and blocked slips.

A proposal has two rows, each with its own data key: a small row with its state, and its content, which exists
only until the proposal is answered. The unencrypted columns have only random ids, days and blind tags.

Every data key of a proposal is written into the erasure journal before it is erased. So a restored database
does not bring the proposal back, and the wrapping key expires as after the erasure of a record.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from ledger import codec
from node.records.store.datakeys import KeyStore
from node.records.store.erasures import ErasureJournal
from node.records.store.sealed_table import Parts, SealedTable
from node.store.database import Database, Schema

DAYS_COUNTED = 365
"""Days for which a destroyed proposal leaves an empty row, so that it counts towards its slip's limit."""
WAITING = "waiting"

SCHEMA = Schema(
    part="proposals",
    steps=(
        (
            "CREATE TABLE proposal (id BLOB PRIMARY KEY, owner BLOB NOT NULL, sent INTEGER NOT NULL, "
            "checked INTEGER NOT NULL, data_key INTEGER, sealed BLOB) WITHOUT ROWID",
            "CREATE INDEX proposal_by_owner ON proposal (owner)",
            "CREATE INDEX proposal_by_day ON proposal (sent)",
            "CREATE INDEX proposal_by_check ON proposal (checked) WHERE sealed IS NOT NULL",
            "CREATE TABLE proposal_content (id BLOB NOT NULL PRIMARY KEY, school BLOB NOT NULL, "
            "data_key INTEGER NOT NULL, sealed BLOB NOT NULL)",
            "CREATE INDEX proposal_content_by_school ON proposal_content (school, id)",
            "CREATE TABLE proposal_total (id INTEGER PRIMARY KEY CHECK (id = 1), waiting INTEGER NOT NULL)",
            "CREATE TABLE desk (school BLOB PRIMARY KEY, data_key INTEGER NOT NULL, sealed BLOB NOT NULL) "
            "WITHOUT ROWID",
            "CREATE TABLE muted_slip (owner BLOB PRIMARY KEY, school BLOB NOT NULL, "
            "data_key INTEGER NOT NULL, sealed BLOB NOT NULL) WITHOUT ROWID",
            "CREATE INDEX muted_slip_by_school ON muted_slip (school)",
        ),
    ),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Proposal:
    """The metadata of a family's proposal. The node cannot decrypt its content."""

    id: bytes
    pseudonym: bytes
    slip: str
    holder: str
    sender: bytes
    """The family's key at the time. Only this key opens ``note``."""
    desk: bytes
    """The staff key to which the content is sealed."""
    loss: bytes
    """The id of the newest loss at the time."""
    erasures: tuple[bytes, ...]
    """The hashes of the family's requests to erase that stood at the time."""
    sent_ms: int
    changed: int
    """The day (since 1970) on which it got its present state."""
    note: bytes
    state: str = WAITING
    reason: str = ""
    record: bytes = b""


@dataclass(frozen=True, slots=True)
class ProposalStore:
    """Stores families' proposals. A ``school`` is given by its hashed code, or by a pupil's pseudonym."""

    database: Database
    keys: KeyStore
    erasures: ErasureJournal

    def add(self, proposal: Proposal, content: bytes) -> None:
        """Store a new proposal durably."""
        owner = self._owner_tag(proposal.pseudonym, proposal.slip)
        day = proposal.changed
        with self.database.transaction():
            self._table("proposal").add(_parts(proposal), id=proposal.id, owner=owner, sent=day, checked=day)
            school = self._school_tag(proposal.pseudonym)
            self._table("proposal_content").add((content, b""), id=proposal.id, school=school)
            self.database.upsert("proposal_total", id=1, waiting=self.count_waiting() + 1)

    def find(self, proposal_id: bytes) -> Proposal | None:
        """Return the proposal with this id; None if it is unknown or destroyed, or its data key is lost."""
        return next(iter(self._where("id = ?", proposal_id)), None)

    def of_slip(self, pseudonym: bytes, slip: str) -> list[Proposal]:
        """Return the proposals of a slip."""
        found = self._where("owner = ?", self._owner_tag(pseudonym, slip))
        return [proposal for proposal in found if (proposal.pseudonym, proposal.slip) == (pseudonym, slip)]

    def content(self, proposal_id: bytes) -> bytes | None:
        """Return a proposal's content, encrypted to the receiving clerk; None unless it is waiting."""
        rows = self._table("proposal_content").find("id = ?", proposal_id)
        return next((content for (content, _), _ in rows), None)

    def waiting_at(self, school: bytes) -> list[bytes]:
        """Return the ids of the proposals that wait for a school. Nothing is decrypted."""
        query = "SELECT id FROM proposal_content WHERE school = ? ORDER BY id"
        return self.database.column(query, (self._school_tag(school),))

    def count_waiting(self) -> int:
        """Return the number of proposals that wait at all schools."""
        return int(self.database.value("SELECT waiting FROM proposal_total") or 0)

    def count_sent(self, pseudonym: bytes, slip: str, day: int) -> int:
        """Return how many proposals a slip has sent in the year before ``day``."""
        query = "SELECT count(*) FROM proposal WHERE owner = ? AND sent > ?"
        return int(self.database.value(query, (self._owner_tag(pseudonym, slip), day - DAYS_COUNTED)))

    def replace(self, proposal_id: bytes, new: Proposal | None) -> None:
        """Destroy a proposal and its content, and keep ``new`` in its place, if given.

        Old bytes of the data keys leave the files with the next hourly upkeep.
        """
        tables = self._table("proposal"), self._table("proposal_content")
        old_keys = [number for table in tables for number in table.data_keys("id = ?", proposal_id)]
        with self.database.transaction():  # fails if another process has become the node
            self.erasures.add((), old_keys)
            self.keys.blank(old_keys)
            row = tables[0].seal(_parts(new)) if new else {"data_key": None, "sealed": None}
            command = "UPDATE proposal SET data_key = ?, sealed = ? WHERE id = ?"
            self.database.write(command, (row["data_key"], row["sealed"], proposal_id))
            if self.database.write("DELETE FROM proposal_content WHERE id = ?", (proposal_id,)):
                self.database.write("UPDATE proposal_total SET waiting = waiting - 1")

    def unchecked(self, day: int) -> Iterator[bytes]:
        """Yield the id of each proposal that upkeep has not checked on ``day``, and note it as checked."""
        query = "SELECT id FROM proposal WHERE sealed IS NOT NULL AND checked < ? LIMIT 1"
        while (proposal_id := self.database.value(query, (day,))) is not None:
            yield proposal_id
            with self.database.transaction():
                self.database.write("UPDATE proposal SET checked = ? WHERE id = ?", (day, proposal_id))

    def delete_uncounted(self, day: int) -> bool:
        """Delete some destroyed proposals too old to count for a slip's limit; return False if none."""
        query = "SELECT id FROM proposal WHERE sealed IS NULL AND sent <= ?"
        if rows := self.database.step_rows(query, (day - DAYS_COUNTED,)):
            with self.database.transaction():
                self.database.write_many("DELETE FROM proposal WHERE id = ?", rows)
        return bool(rows)

    def desk_of(self, school: bytes, loss: bytes | None) -> bytes:
        """Return the key of the clerk who receives the achievements that families propose, or b"".

        ``loss`` is the id of the node's last data loss, such as a restore. A key set before it is ignored,
        unless ``loss`` is None.
        """
        rows = self._table("desk").find("school = ?", self._school_tag(school))
        return next((key for (key, since), _ in rows if loss in (since, None)), b"")

    def set_desk(self, school: bytes, key: bytes, loss: bytes) -> None:
        """Store durably which key receives a school's proposals. b"" removes it and unblocks all slips."""
        tag = self._school_tag(school)
        self._table("desk").destroy("school = ?", tag, is_urgent=False)
        if key:
            with self.database.transaction():
                self._table("desk").add((key, loss), school=tag)
        else:
            self._table("muted_slip").destroy("school = ?", tag, is_urgent=False)

    def is_muted(self, pseudonym: bytes, slip: str) -> bool:
        """Return whether the school has blocked proposals from a slip."""
        owner = self._owner_tag(pseudonym, slip)
        return bool(self._table("muted_slip").find("owner = ?", owner))

    def muted_at(self, school: bytes) -> list[tuple[bytes, str]]:
        """Return the pseudonym and id of each slip from which a school has blocked proposals."""
        rows = self._table("muted_slip").find("school = ?", self._school_tag(school))
        return sorted((pseudonym, slip.decode()) for (pseudonym, slip), _ in rows)

    def set_muted(self, pseudonym: bytes, slip: str, *, is_muted: bool) -> None:
        """Store durably whether proposals from a slip are blocked."""
        table = self._table("muted_slip")
        owner = self._owner_tag(pseudonym, slip)
        table.destroy("owner = ?", owner, is_urgent=False)
        if is_muted:
            with self.database.transaction():
                table.add((pseudonym, slip.encode()), owner=owner, school=self._school_tag(pseudonym))

    def _where(self, where: str, value: bytes) -> list[Proposal]:
        rows = self._table("proposal").find(where, value)
        return [codec.load(Proposal, data, "proposal") for (data, _), _ in rows]

    def _table(self, name: str) -> SealedTable:
        return SealedTable(self.database, self.keys, name)

    def _owner_tag(self, pseudonym: bytes, slip: str) -> bytes:
        return self.keys.identity_tag(pseudonym, codec.encode(["proposals", slip]))

    def _school_tag(self, school: bytes) -> bytes:
        return self.keys.school_tag(school, "proposals")


def _parts(proposal: Proposal) -> Parts:
    """Encode a proposal, filled with zeros so that its length does not tell its state."""
    data = codec.dump(proposal)
    return data, bytes(-len(data) % 2048)
