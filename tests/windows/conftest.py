"""One Windows computer for all tests, whose user is the clerk of a class at a node on Linux."""

import contextlib
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.agencies import Nodes
from tests.support.clerks import NOTICE
from tests.support.new_users import LAST_DAY, NewUser
from tests.support.rest import at_rest
from tests.windows.wine import Windows, windows_in

SURNAMES = ("Сказкина", "Небывалова", "Д'Артаньян", "Придумова", "Выдумкина")
GIVEN_NAMES = ("Алёна", "Варвара", "Дарья", "Злата", "Майя", "Нина", "Юлия")
CLASS = [f"{surname} {given}" for surname in SURNAMES for given in GIVEN_NAMES]
"""35 children, with the local ids p0 to p34."""


@pytest.fixture(scope="session")
def windows(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Windows]:
    with windows_in(tmp_path_factory.mktemp("windows")) as computer:
        yield computer


@pytest.fixture(scope="session")
def url(windows: Windows, tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The address of a running node. The clerk has joined, and has imported the class list."""
    registrar = NewUser(tmp_path_factory.mktemp("registrar"))
    invitation = registrar.init("--no-school", "--record-schema", "russia")["invitation"]
    with contextlib.ExitStack() as stack:
        nodes = Nodes()
        stack.callback(nodes.end)
        registrar.serve(nodes)
        at_rest(nodes)
        code = windows.ask("join", invitation, "--school", "school-7")["check_code"]
        registrar.say("admit", code, "--role", "clerk", "--until", LAST_DAY, "--title", "Школа № 7", "--yes")
        at_rest(nodes)

        rows = [f"p{number};{name};basic;7;new;2026-09-01;7а" for number, name in enumerate(CLASS)]
        text = "\r\n".join(["local_id;name;stage;class_level;entry_type;date;class", *rows])
        (windows.profile / "7а класс.csv").write_bytes(text.encode("cp1251"))
        windows.ask("import", "7а класс.csv", *NOTICE, "--encoding", "windows-1251", "--yes")
        at_rest(nodes)
        yield registrar.url


@pytest.fixture(scope="session")
def dossier(windows: Windows, url: str) -> Path:
    """A dossier that the clerk has exported into a folder of its own."""
    path = windows.profile / "Для проверки/весь реестр.zip"
    path.parent.mkdir()
    windows.ask("export", "--from", url, "-o", path.relative_to(windows.profile))
    return path
