"""Budgets for what a node does most often: appends and visits. Work is counted, not timed."""

import asyncio
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from dataclasses import replace
from pathlib import Path
from random import Random
from typing import NamedTuple
from unittest import mock

import pytest
from nacl import bindings

from ledger import crypto, entry
from node.store import log_state
from node.store.sqlite import SqliteDatabase
from pledger.protocol.entries import ENTRIES_PATH
from pledger.protocol.messages import Request, Response
from pledger.protocol.submission import Submission, open_by_any
from tests.support.agencies import mark
from tests.support.eras import Era
from tests.support.forking_nodes import OWNER, fork_with, mend, take
from tests.support.memory_ledger import seed
from tests.support.region import Region
from tests.support.school import School, opened
from tests.support.virtual_network import Net, Peer, net_of

pytestmark = pytest.mark.slow

CLIENTS = 64


class Cost(NamedTuple):
    signatures: int
    hops: int
    statements: int


@contextmanager
def noted_statements() -> Iterator[list[str]]:
    """Yield a list that has the block's queries and writes afterwards. A write of many rows counts once."""
    statements = list[str]()
    with ExitStack() as stack:
        spies = [
            stack.enter_context(
                mock.patch.object(
                    SqliteDatabase, name, autospec=True, side_effect=getattr(SqliteDatabase, name)
                )
            )
            for name in ("rows", "write", "write_many")
        ]
        yield statements
    statements += [call.args[1] for spy in spies for call in spy.call_args_list]


def cost_of_appending(peer: Peer, submissions: list[Submission]) -> Cost:
    """Post all submissions at once, each in a request of its own."""
    requests = [Request(method="POST", path=ENTRIES_PATH, body=peer.agency.seal(one)) for one in submissions]

    async def post_all() -> list[Response]:
        return await asyncio.gather(*map(peer.service.answer, requests))

    entry._is_signature.cache_clear()  # an earlier test may have signed the same
    committing = peer.net.loop.create_task(peer.service.submissions.run())
    peer.hops = 0
    with (
        mock.patch.object(bindings, "crypto_sign_open", wraps=bindings.crypto_sign_open) as verifying,
        noted_statements() as statements,
    ):
        assert {answer.status for answer in peer.net.run(post_all())} == {200}
    committing.cancel()
    peer.net.wait(0)
    return Cost(verifying.call_count, peer.hops, len(statements))


@pytest.mark.parametrize(("entries", "marks"), [(1, 1), (CLIENTS, 1), (1, CLIENTS)])
def test_a_commit_checks_each_signature_once_and_shares_hops_and_statements(
    tmp_path: Path, era: Era, entries: int, marks: int
) -> None:
    with net_of(tmp_path, "district") as net, closing(net.agencies["district"].node()) as node:
        region = Region(net.agencies["district"], node, keys_per_school=1)
        region.add_schools(1)
        era.begin(region)
        records = [mark(family.name, "art") for family in region.enrol(1, entries * marks, marks=0)]
        submissions = [region.entry(1, *records[number::entries]) for number in range(entries)]
        cost = cost_of_appending(Peer(net, region.agency, node, Random(0)), submissions)
    assert cost.signatures == entries
    assert cost.hops <= 2
    assert cost.statements <= {1: 52, 2: 65}[era.number]


def test_the_present_sealing_key_is_tried_first() -> None:
    seeds = [seed("present"), seed("earlier")]
    for tries, secret in enumerate(seeds, 1):
        sealed = crypto.seal(crypto.SealPurpose.REQUEST, crypto.sealing_public_key(secret), b"text")
        with mock.patch.object(crypto, "open_sealed", wraps=crypto.open_sealed) as opening:
            assert open_by_any(crypto.SealPurpose.REQUEST, seeds, sealed) == b"text"
        assert opening.call_count == tries


def test_a_visit_makes_no_statement_for_each_entry(school: School, era: Era) -> None:
    slip = school.print_slip("anna")
    for number in range(20):
        if number == 10:
            era.begin(school)
        school.enter(mark("anna", f"subject{number}", number=10 + number), number=10 + number)
    parent = opened(replace(slip))
    with noted_statements() as statements:
        assert slip.ask("slip_state")["state"] == "opened"
        parent.see()
    assert len(statements) <= {1: 33, 2: 62}[era.number]


def test_each_grant_is_replayed_once_for_all_moved_entries(net: Net) -> None:
    """The moved marks repeat facts of the kept branch, so they are judged at both of their places."""
    agency = net.agencies[OWNER]
    marks = [mark("anna", f"subject{number % 6}", number=number) for number in range(1, 13)]
    entries = [agency.entry([record], number=number) for number, record in enumerate(marks, 1)]
    grants = [agency.grant(f"teacher {number}") for number in range(4)]
    fork_with(net, [agency.enrol("anna"), *grants[:2]], entries[:6], [*grants[2:], *entries[6:]])
    mend(net)
    take(net, entries[:6])
    with mock.patch.object(log_state, "apply", wraps=log_state.apply) as applying:
        live = net.peers[OWNER].node.records.requests.portfolios.of(marks[0].pseudonym).live
    assert [record.hash in live for record in marks] == [True] * 6 + [False] * 6
    replayed = [call.args[2:] for call in applying.call_args_list]
    assert 0 < len(replayed) == len(set(replayed))
