"""Shared fixtures, and the settings of every test: its clock, language, key files and environment."""

import gc
import os
import re
import signal
from collections.abc import Generator, Iterator
from contextlib import ExitStack
from functools import cache
from pathlib import Path

import pytest
from hypothesis import HealthCheck, Phase, settings

from ledger import crypto
from pledger import i18n
from pledger.base import keyfile
from pledger.sheets import formats, reader
from tests import clock
from tests.support import ports
from tests.support.agencies import ROOT_PASSPHRASE, nodes
from tests.support.disk_failures import small_disk
from tests.support.earlier_years import since_2024
from tests.support.eras import era
from tests.support.home_folder import empty_backup_folder, empty_home
from tests.support.postgres_server import own_postgres, place, postgres
from tests.support.tweetnacl import fetched_tweetnacl, with_tweetnacl, without_npm
from tests.support.unforeseen import nothing_unforeseen, unforeseen

__all__ = [
    "era",
    "fetched_tweetnacl",
    "nodes",
    "nothing_unforeseen",
    "own_postgres",
    "place",
    "postgres",
    "since_2024",
    "small_disk",
    "unforeseen",
    "with_tweetnacl",
    "without_npm",
]

SLOW_MODULE = re.compile(r"^pytestmark = .*pytest\.mark\.slow", re.MULTILINE)

pytest.register_assert_rewrite("tests.support.both_verifiers", "tests.support.healing_ledger")
clock.start()

# A busy machine is no defect. CI tries the same examples each time, unless RANDOM_SEEDS is set.
settings.register_profile(
    "patient", deadline=None, suppress_health_check=[HealthCheck.too_slow], derandomize=False
)
if os.environ.get("CI") and not os.environ.get("RANDOM_SEEDS"):
    settings.register_profile("patient", settings.get_profile("patient"), derandomize=True, database=None)
# `make test` tries a quarter of the examples.
settings.register_profile("quick", settings.get_profile("patient"), max_examples=25)
# Any failing example catches a mutant, so `make mutants` does not look for the smallest.
settings.register_profile(
    "unshrunk", settings.get_profile("patient"), phases=set(Phase) - {Phase.shrink, Phase.explain}
)
settings.load_profile("patient")

if (
    signal.getsignal(signal.SIGINT) is signal.SIG_IGN
):  # started in a shell's background: nodes would inherit it
    signal.signal(signal.SIGINT, signal.default_int_handler)
for variable in [name for name in os.environ if name.startswith("PLEDGER_")]:
    del os.environ[variable]  # a developer's own workspace or passphrase must not reach a test
# pip may need a developer's web proxy, but urllib, the browsers' drivers and made-up hosts must not use it.
os.environ["no_proxy"] = f"localhost,127.0.0.1,example,invalid,test,{os.environ.get('no_proxy', '')}"
os.environ["PLEDGER_ROOT_PASSPHRASE"] = ROOT_PASSPHRASE
os.environ[i18n.VARIABLE] = "en"  # child processes too, whatever language the computer speaks
# Key files made in this process open in 10 ms instead of 100: most tests type several commands.
keyfile.DEFAULT_COST = keyfile.OFFLINE = keyfile.COST_MIN
# And argon2id derives each of them once, however often a test opens the file.
crypto.passphrase_key = cache(crypto.passphrase_key)
# A child process for each of some thousand lists would take minutes. tests/pledger/sheets/test_reader.py
# and all commands that run as processes use the real one.
RUN_CHILD, reader.run_child = reader.run_child, formats.outcome_of
# Thousands of child processes: where none may write bytecode, each would compile the package anew.
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)


def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.register(ports)  # a hook of this file would not see the session's fixtures
    stack = ExitStack()
    stack.enter_context(empty_home())  # for imports, and for fixtures that serve several tests
    config.add_cleanup(stack.close)


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Keep a run of the fast tests from importing the modules that are slow as a whole."""
    if config.option.markexpr == "not slow" and collection_path.match("test_*.py"):
        return bool(SLOW_MODULE.search(collection_path.read_text("utf-8"))) or None
    return None


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Iterator[None]:
    """Look for no garbage while thousands of tests are collected, nor among them later."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.enable()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport() -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Fail a skipped test: always with NO_SKIPS, and in CI if ``apt install`` would bring what it lacks."""
    report = yield
    if not report.skipped:
        return report
    if os.environ.get("NO_SKIPS") or (os.environ.get("CI") and "apt install" in str(report.longrepr)):
        report.outcome, report.longrepr = "failed", f"CI must not test less: {report.longrepr}"
    return report


@pytest.fixture(scope="module", autouse=True)
def _own_backup_folder() -> Iterator[None]:
    """The fixtures of two modules make clerks with the same key, who must not find each other's backups."""
    with empty_backup_folder():
        yield


@pytest.fixture(autouse=True)
def _own_home() -> Iterator[None]:
    """No test sees what another has left in the home folder."""
    with empty_home():
        yield


@pytest.fixture(autouse=True)
def _english() -> None:
    """A test that chose another language leaves none behind."""
    i18n.use("en")


@pytest.fixture(scope="module")
def real_clock() -> Iterator[None]:
    """For a module that tests what has to work in any year. Name it in the module's ``pytestmark``."""
    with clock.real():
        yield
