"""A live crowd at a node's process: everybody is served in the end, and no append fails."""

import itertools
from collections.abc import Iterator
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from ledger.crypto import SigningKey
from node.scheduler import WAITING_MAX
from tests.support.agencies import Agency, Nodes, mark, records_of
from tests.support.memory_ledger import seed
from tests.support.nginx import nginx
from tests.support.operator_commands import back_up, founded
from tests.support.school import School
from tools.bench.crowd import OpenedSlip, run_crowd

pytestmark = pytest.mark.slow

PUPILS, PARENTS = 20, 2 * WAITING_MAX - 16


def opened_slips(agency: Agency) -> Iterator[OpenedSlip]:
    with closing(agency.node()) as node:
        school = School(agency, node)
        school.take(agency.grant())
        for pupil in (f"pupil {number}" for number in range(PUPILS)):
            school.take(agency.entry([*records_of(pupil), *(mark(pupil, f"s{n}") for n in range(60))]))
            parent = school.print_slip(pupil)
            assert parent.open(SigningKey(seed(pupil))) == {"opened": ""}
            yield OpenedSlip(parent.seed, seed(pupil))


@pytest.mark.long  # beside two other tests, the crowd's one process cannot make its TLS handshakes in time
@pytest.mark.parametrize("is_behind_nginx", [True, False], ids=["nginx", "one address"])
def test_a_crowd_is_served_and_no_append_fails(tmp_path: Path, nodes: Nodes, is_behind_nginx: bool) -> None:
    agency, numbers = founded(tmp_path)["district"], itertools.count(1000)
    slips = list(itertools.islice(itertools.cycle(list(opened_slips(agency))), PARENTS))
    agency.change_config("proxies = []", 'proxies = ["127.0.0.1"]')
    nodes.start(agency)

    def next_submission() -> bytes:
        return agency.seal(agency.entry([mark("pupil 0", f"s{next(numbers)}")]))

    with ExitStack() as stack:
        port = stack.enter_context(nginx(tmp_path, agency.port)) if is_behind_nginx else None
        result = run_crowd(
            f"https://127.0.0.1:{port}" if port else agency.url,
            slips,
            next_submission,
            within_s=0.0,
            is_one_address=not is_behind_nginx,
            meanwhile=[lambda: back_up(agency, tmp_path / "backups")],
        )
    assert (dict(result.refused), result.failed_appends) == ({}, []), str(result)
    assert result.served >= PARENTS and result.wait_ratio(95) >= result.wait_ratio(50)
