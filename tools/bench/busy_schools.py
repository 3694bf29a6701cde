"""Fills a node with the marks of its schools, and makes their clerks' next submissions.

No real node is empty, and a record costs more in a full one. So all figures for writing begin with `fill`.
"""

import os
import random
from collections.abc import Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass
from itertools import batched, cycle
from string import ascii_lowercase

from ledger.records.record import SALT_BYTES, Record, same_for
from pledger.protocol.submission import Submission
from tests.support.agencies import Agency, mark, records_of
from tests.support.memory_ledger import HOUR, portfolio_of
from tools.bench.measuring import Size

FILLED: dict[Size, int] = {"quick": 6_000, "full": 600_000}
"""Records that a node has before the first measurement."""
SCHOOLS: dict[Size, int] = {"quick": 2, "full": 24}
PUPILS = 300
"""Pupils of each school."""
CLERKS = 64
LIST_RECORDS = 300
TERM_SUBJECTS = 10
VALUES = "2345"


@dataclass(frozen=True, slots=True)
class Shape:
    """How a list of `LIST_RECORDS` marks is spread over pupils."""

    name: str
    pupils: int


CLASS_LISTS = Shape("class lists", 30)
WIDE_LISTS = Shape("wide lists", LIST_RECORDS)


class BusySchools:
    """The schools of an agency, whose clerks take turns. No two submissions have the same subject."""

    def __init__(self, agency: Agency, size: Size) -> None:
        self.agency = agency
        self._count = SCHOOLS[size]
        self._clerks = cycle(range(CLERKS))

    def fill(self, records: int) -> None:
        """Grant the clerks, enrol the pupils, and add marks until the stopped node has so many records."""
        with closing(self.agency.node()) as node:
            for submission in self._history(records):
                [answer] = node.own.sequencer.commit([self.agency.seal(submission)], HOUR)
                assert isinstance(answer, bytes), answer

    def single_marks(self, count: int) -> list[bytes]:
        """Return sealed submissions with one mark each."""
        return [self.agency.seal(self.entry(*self._next_marks(1, 1))) for _ in range(count)]

    def lists(self, count: int, shape: Shape = CLASS_LISTS) -> list[bytes]:
        """Return sealed submissions with one list each."""
        return [self.agency.seal(self.entry(*self.next_list(shape))) for _ in range(count)]

    def next_list(self, shape: Shape = CLASS_LISTS) -> tuple[int, list[Record]]:
        """Return the next clerk, and a list of new marks at the clerk's school."""
        return self._next_marks(shape.pupils, LIST_RECORDS // shape.pupils)

    def entry(self, clerk: int, records: Sequence[Record]) -> Submission:
        """Return the records under a clerk's signature."""
        return self.agency.entry(records, by=f"clerk {clerk}", number=random.getrandbits(64))

    def _next_marks(self, pupils: int, subjects: int) -> tuple[int, list[Record]]:
        clerk = next(self._clerks)
        seats = random.choice(list(batched(range(PUPILS), pupils, strict=True)))
        return clerk, _marks(self._school_of(clerk), seats, subjects)

    def _school_of(self, clerk: int) -> str:
        return f"school-{clerk % self._count}"

    def _history(self, records: int) -> Iterator[Submission]:
        """Yield the grants, the enrolments, and then the marks of one term after the other."""
        for clerk in range(CLERKS):
            yield self.agency.grant(f"clerk {clerk}", unit=self._school_of(clerk))
        for clerk in range(self._count):
            school = self._school_of(clerk)
            enrolled = (records_of(_pupil(school, seat), school=school)[:2] for seat in range(PUPILS))
            yield self.entry(clerk, [record for pupil in enrolled for record in pupil])
        for number in range(-(-(records - 2 * PUPILS * self._count) // (PUPILS * TERM_SUBJECTS))):
            clerk = number % self._count
            yield self.entry(clerk, _marks(self._school_of(clerk), range(PUPILS), TERM_SUBJECTS))


def _pupil(school: str, seat: int) -> str:
    return f"pupil {seat} of {school}"


def _marks(school: str, seats: Sequence[int], subjects: int) -> list[Record]:
    """Return a random mark for each of these pupils, in each of so many new subjects."""
    pseudonyms = [portfolio_of(_pupil(school, seat), school) for seat in seats]
    records = list[Record]()
    for _ in range(subjects):
        title = "".join(random.choices(ascii_lowercase, k=12)).title()
        models = [mark("anybody", title, school=school, value=value) for value in VALUES]
        records += (
            same_for(pseudonym, random.choice(models), (os.urandom(SALT_BYTES), os.urandom(SALT_BYTES)))
            for pseudonym in pseudonyms
        )
    return records
