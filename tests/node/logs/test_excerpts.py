"""A node's excerpt shows only what is published, and its cost hardly depends on the size of the log."""

from contextlib import closing
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from ledger.excerpt.form import Question, format_message, parse_excerpt
from ledger.origin import Place
from ledger.verify.trust import trust_in_own
from node.logs.excerpts import Excerpts
from node.service.node import Node
from tests.support.agencies import found_agencies, records_of
from tests.support.both_judges import OurJudge
from tests.support.eras import Era
from tests.support.memory_ledger import MemorySource
from tests.support.region import Region
from tests.support.virtual_network import net_of

pytestmark = pytest.mark.slow

SETTLING_S = 20
"""Virtual seconds in which three nodes copy and certify a log."""


class Cost(NamedTuple):
    answer_bytes: int
    leaves: int
    statements: int


def answer(node: Node, question: Question) -> bytes:
    return Excerpts(node.stores, node.all_logs, node.own).answer(format_message(question))


def cost_at(node: Node, entry_id: bytes, era: Era) -> Cost:
    """Return the cost of the excerpt with which a node proves an entry certified."""
    question = Question(agency="", entries=(entry_id,))
    statements: list[str] = []
    database: Any = node.stores.database
    database._connection.set_trace_callback(statements.append)
    excerpt = answer(node, question)
    database._connection.set_trace_callback(None)
    ledger = trust_in_own(list(node.rosters), "").admit(MemorySource({}), ())
    [view] = OurJudge(question, ledger, excerpt).accepted
    assert view.entries[entry_id].place < view.confirmed_end
    assert view.confirmed_end.era == era.number
    leaves = sum(len(branch.leaves) for branch in parse_excerpt(excerpt).branches)
    return Cost(len(excerpt), leaves, len(statements))


def costs_after(folder: Path, years: int, era: Era) -> list[Cost]:
    """Return the costs at the issuer and at another agency. Each year has renewed grants and 15 entries."""
    with net_of(folder, "district", "sport", "centre") as net:
        net.start_all()
        net.wait(SETTLING_S)
        region = Region(net.agencies["district"], net.peers["district"].node)
        for years_ago in reversed(range(years)):
            region.take(region.grants(1, range(16), years_ago))
        wanted = region.entry(1, *records_of("anna"))
        region.take(wanted)
        for number in range(15 * years):
            region.take(region.entry(1, *records_of(f"pupil {number}")))
        net.wait(SETTLING_S)
        era.begin(region)
        net.stop("district")
        net.secrets["district"] = ["log.2"]
        net.start("district", 1)
        net.wait(SETTLING_S)
        return [
            cost_at(net.peers[name].node, wanted.entry.header.entry_id, era) for name in ("district", "sport")
        ]


def test_a_log_of_ten_times_the_size_only_has_longer_paths(tmp_path: Path, era: Era) -> None:
    young, old = (costs_after(tmp_path / str(years), years, era) for years in (2, 20))
    for small, large in zip(young, old, strict=True):
        assert large.leaves == small.leaves
        assert large.answer_bytes < small.answer_bytes + 1000
        assert large.statements < small.statements + 10


def test_an_entry_changes_no_excerpt_until_it_is_published(tmp_path: Path) -> None:
    """Otherwise a stranger could learn the very moment at which a clerk or the registrar works."""
    agency = found_agencies(tmp_path)["district"]
    logged = agency.enrol("anna")
    new = agency.enrol("boris")
    questions = [
        Question(agency="district", entries=(logged.entry.header.entry_id,)),
        Question(agency="district", entries=(new.entry.header.entry_id,)),
        Question(agency="", entries=(new.entry.header.entry_id,)),
        Question(agency="district", places=(Place(1, 4),), sizes=(5,)),
    ]
    with closing(agency.node()) as node:
        region = Region(agency, node)
        region.take(agency.grant(), agency.enrol("vera"), logged)
        node.all_logs.publish()
        before = [answer(node, question) for question in questions]
        region.take(new, agency.revoke(suspect_from=Place(1, 2)))
        assert [answer(node, question) for question in questions] == before
        node.all_logs.publish()
        assert new.entry.signature in answer(node, questions[-1])
