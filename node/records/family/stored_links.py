"""Stores links, with their visits and their end.

A link's row is encrypted, and has the hours in which others opened it, with a count for each. It has nothing
about a visitor. So a flood of visits adds no row to the database, and replicas carry the same row as before.

An ended link stays in its family's list. `StoredLinks.clear` destroys what it showed, and keeps its note and
its visits for as long as the looks of staff are kept. After that only the key is left.
"""

import datetime
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any

from ledger import codec
from ledger.days import day_number, day_of
from ledger.origin import Place
from ledger.schema.record_types import ends_in, school_year
from node.records.store.checksums import Checksums
from node.records.store.datakeys import KeyStore
from node.records.store.sealed_table import Parts, SealedTable
from node.scheduler import Steps
from node.store.database import Damaged, Database, Schema

HASH_BYTES = 32
VISITED_HOURS_MAX = 1024
"""Most hours with visits that a link keeps. Earlier visits only count."""
ENDED_MAX = 128
"""Most ended links that are kept of a slip, or of the school for a pupil."""
KEPT_YEARS = 3
"""School years for which an ended link is kept after the year of its end."""

SCHEMA = Schema(
    part="links",
    steps=(
        (
            "CREATE TABLE link (key BLOB PRIMARY KEY, owner BLOB NOT NULL, until INTEGER NOT NULL, "
            "openings INTEGER NOT NULL, data_key INTEGER, sealed BLOB) WITHOUT ROWID",
            "CREATE INDEX link_by_owner ON link (owner)",
        ),
        ("CREATE INDEX link_by_end ON link (until) WHERE sealed IS NOT NULL",),
        (
            "ALTER TABLE link ADD COLUMN sealed_nonce BLOB",
            "ALTER TABLE link ADD COLUMN kept_until INTEGER",
            "ALTER TABLE link ADD COLUMN checksum INTEGER",
            "DROP INDEX IF EXISTS link_by_end",
            "CREATE INDEX link_to_clear ON link (until) WHERE sealed IS NOT NULL AND kept_until IS NULL",
            "CREATE INDEX link_to_forget ON link (kept_until) WHERE sealed IS NOT NULL",
        ),
    ),
)
"""``until`` is the last day, 0 after an erasure, and -1 for a disabled link. ``kept_until`` is set once a
link is cleared. ``openings`` has the visits that releases up to 0.8.0 have counted."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Link:
    """The decrypted content of a link."""

    pseudonym: bytes
    slip: str
    """Id of the family's slip; "" if the school made the link."""
    maker: bytes
    """The key that signed the request."""
    place: Place
    """End of the log when the link was made."""
    terms: Mapping[str, Any]
    """The arguments of the request."""
    years: Sequence[str] = ()
    """The school years of the marks that the link showed when it was made."""
    openings: int = 0
    visits: Sequence[Sequence[int]] = ()
    """Pairs of an hour and the number of its openings, the oldest first."""
    ended_by: str = ""
    """Id of the slip that has disabled the link; "" for the school."""
    ended_hour: int = 0
    """When it was disabled, or 0."""

    @property
    def is_part(self) -> bool:
        """Whether a family made this link as a part of a combined link."""
        return self.terms.get("is_part") == 1

    @property
    def is_lasting(self) -> bool:
        """Whether this is the certificate of a lasting record, which staff have made with ``issue``."""
        return "lasting" in self.terms

    @property
    def records(self) -> list[bytes]:
        """The hashes of the records that this link shows."""
        hashes = self.terms["records"]
        return [hashes[at : at + HASH_BYTES] for at in range(0, len(hashes), HASH_BYTES)]

    def visited(self, hour: int) -> Link:
        """Return the link with one more opening."""
        counts = Counter({visit[0]: visit[1] for visit in self.visits})
        counts[hour] += 1
        return replace(self, openings=self.openings + 1, visits=sorted(counts.items())[-VISITED_HOURS_MAX:])

    def cleared(self) -> Link:
        """Return the link without its holder's name and its choice of records.

        The hash of a single record stays, because the family's page names the link after that record.
        """
        kept = {name: self.terms[name] for name in ("note", "is_part") if name in self.terms}
        records = self.terms["records"] if len(self.records) == 1 else b""
        return replace(self, maker=b"", terms={**kept, "records": records}, years=())

    def parts(self) -> Parts:
        """Encode the link as a row of a `SealedTable`."""
        made = [self.slip, self.maker, self.place.era, self.place.index, dict(self.terms), list(self.years)]
        history = [self.openings, list(map(list, self.visits)), self.ended_by, self.ended_hour]
        return self.pseudonym, codec.encode([*made, *history])

    @classmethod
    def of(cls, pseudonym: bytes, content: bytes) -> Link:
        """Decode the `parts` of a link. Those of releases up to 0.8.0 have no history."""
        slip, maker, era, index, terms, years, *history = codec.decode(content)
        link = cls(
            pseudonym=pseudonym, slip=slip, maker=maker, place=Place(era, index), terms=terms, years=years
        )
        return replace(link, **dict(zip(_HISTORY, history, strict=False))) if history else link


_HISTORY = ("openings", "visits", "ended_by", "ended_hour")


def link_table(database: Database, keys: KeyStore) -> SealedTable:
    """Return the table of links in a node's databases."""
    return SealedTable(database, keys, "link", is_rewritable=True)


@dataclass(frozen=True, slots=True)
class StoredLinks:
    """Writes stored links. On PostgreSQL, a reader may note a visit at any moment."""

    table: SealedTable

    def add(self, key: bytes, owner: bytes, link: Link, until: int) -> None:
        """Store a new link, inside the caller's transaction."""
        sealed = self.table.seal(link.parts())
        self._sums.insert(key=key, owner=owner, until=until, openings=0, **sealed)

    def set_last_days(self, days: Mapping[bytes, int]) -> None:
        """Change ``until`` of the links with these keys, durably."""
        if days:
            with self.table.database.transaction():
                for key, until in days.items():
                    self._sums.update("key = ?", key, until=until)

    @property
    def _sums(self) -> Checksums:
        return Checksums(self.table.database, "link")

    def note(self, key: bytes, change: Callable[[Link], Link]) -> None:
        """Change a link's history durably."""
        while rows := self.table.find("key = ?", key, columns="data_key, sealed"):
            [(parts, *stored)] = rows
            if self.table.rewrite(change(Link.of(*parts)).parts(), *stored, "key = ?", key):
                return

    def replace_note(self, key: bytes, owner: bytes, note: bytes) -> bool:
        """Replace the family's private note on a link; return False if its owner has no such link."""
        while rows := self.table.find("key = ? AND owner = ?", key, owner, columns="data_key, sealed"):
            [(parts, old_key, sealed)] = rows
            link = Link.of(*parts)
            with self.table.database.transaction():
                is_done = self._seal_anew(key, replace(link, terms={**link.terms, "note": note}), sealed)
            if is_done:
                self.table.keys.erase([old_key])
                return True
        return False

    def clear(self, day: int) -> Steps[None]:
        """Destroy what the links showed that ended before ``day``, and the links whose time is over."""
        table = self.table
        query = "SELECT key FROM link WHERE sealed IS NOT NULL AND kept_until IS NULL AND until < ?"
        while keys := [key for (key,) in table.database.step_rows(query, (day,))]:
            self._clear(keys, _last_kept_day(day))
            yield
        yield from table.destroy_in_steps("kept_until < ?", day, primary_key="key", keeps_rows=True)

    def _clear(self, keys: Sequence[bytes], kept_until: int) -> None:
        table = self.table
        rows = list[tuple[Any, ...]]()
        for key in keys:
            with suppress(Damaged):
                rows += table.find("key = ?", key, columns="key, owner, data_key, sealed")
        with table.database.transaction():
            for parts, key, _, _, sealed in rows:
                if self._seal_anew(key, Link.of(*parts).cleared(), sealed):
                    self._sums.update("key = ?", key, kept_until=kept_until)
        table.keys.erase([data_key for *_, data_key, _ in rows])
        unreadable = f"kept_until IS NULL AND key IN ({','.join('?' * len(keys))})"
        table.destroy(unreadable, *keys, keeps_rows=True)
        for owner in {owner for _, _, owner, *_ in rows}:
            self._forget_surplus(owner)

    def _forget_surplus(self, owner: bytes) -> None:
        """Destroy an owner's oldest ended links beyond `ENDED_MAX`."""
        query = "SELECT key FROM link WHERE owner = ? AND sealed IS NOT NULL AND kept_until IS NOT NULL"
        newest_first = self.table.database.column(f"{query} ORDER BY data_key DESC", (owner,))
        for key in newest_first[ENDED_MAX:]:
            self.table.destroy("key = ?", key, keeps_rows=True, is_urgent=False)

    def _seal_anew(self, key: bytes, link: Link, old: bytes) -> bool:
        """Store a link under a new data key, unless its row has changed. The caller erases the old key."""
        new = self.table.seal(link.parts())
        command = "UPDATE link SET data_key = ?, sealed = ?, sealed_nonce = NULL WHERE key = ? AND sealed = ?"
        return self.table.database.write(command, (new["data_key"], new["sealed"], key, old)) == 1


def _last_kept_day(day: int) -> int:
    """Return one day for a whole school year, so that it does not tell which links belong together."""
    return day_number(datetime.date(int(ends_in(school_year(day_of(day)))) + KEPT_YEARS, 8, 31))
