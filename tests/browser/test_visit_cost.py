"""Budgets for a visit with 500 records. They are what a visit cost in release 0.7.0."""

from pathlib import Path

import pytest

from tests.browser import large_portfolio
from tests.browser.chromium import Browser
from tests.browser.visit_cost import SCREENS, go_through_screens, sign_in
from tests.support.agencies import Nodes, found_agencies

pytestmark = pytest.mark.slow

SIGN_IN_REQUESTS_OF_070 = 5
VISIT_BYTES_OF_070 = 452_000
SCREEN_BYTES_MAX = 2_000


def test_a_visit_moves_fewer_bytes_than_before_and_a_screen_costs_one_small_request(
    browser: Browser, nodes: Nodes, tmp_path: Path
) -> None:
    agency = found_agencies(tmp_path)["district"]
    nodes.serve(agency)
    first = sign_in(browser, large_portfolio.fill(agency), large_portfolio.DIGITS)
    whole = go_through_screens(browser)
    screens = 2 * len(SCREENS)
    assert first.requests < SIGN_IN_REQUESTS_OF_070
    assert whole.requests - first.requests == screens
    assert whole.data_bytes - first.data_bytes < screens * SCREEN_BYTES_MAX
    assert whole.page_bytes + whole.data_bytes < VISIT_BYTES_OF_070
