"""The shape of the code: what may import what, and how long anything may be.

A boundary that is only written down is crossed on a busy day.
"""

from __future__ import annotations

import ast
import importlib
import re
from functools import cache
from pathlib import Path

import pytest

from tests.support.source_texts import ROOT, trees, walk

ORDER = {
    "ledger": "sentence errors rules crypto codec json_reader persistent origin days "
    "tlog records governance log forks verify",
    "node": "version system files jsonlog config keyfile workers rate_limits "
    "protocol store sequencer witness peers forks web access api startup agency_node ops service",
    "cli": "i18n spoken errors answer imports workspace terminal web commands main",
}
"""The rooms of the house, each with its packages and modules: one may import those before it, and itself."""
FUNCTION_LINES_MAX = 60

ONLY = {
    "msgpack": {"ledger/codec.py"},
    "msgspec": {"ledger/codec.py", "ledger/records/record_codec.py"},
    "nacl": {"ledger/crypto.py"},
    "cryptography": {"ledger/crypto.py"},
    "jsonschema": set(),
    "sqlite3": {"node/store/sqlite.py"},
    "sqlite_utils": {"node/store/sqlite.py"},
    "psycopg": {"node/store/postgres.py"},
    "rich": {"cli/terminal/output.py"},
    **{name: {"node/system.py"} for name in ("ctypes", "fcntl", "msvcrt", "resource")},
    **{name: set() for name in ("grp", "pwd", "pty", "readline", "termios", "tty", "winreg")},
    "prometheus_client": {"node/ops/metrics.py"},
}
"""A library and the only modules that may import it."""

AT_THE_EDGE = {
    "node/protocol/http_exchange.py",
    "node/api/server.py",
    "node/service/process.py",
    "cli/web/server.py",
}
"""The modules that may import aiohttp."""

WRITING = re.compile(r"(?!formatter).*\.(write_bytes|write_text|touch)|os\.fdopen|shutil\.copy(2|file|tree)?")
"""Calls that make or fill a file, beside ``open``; click's formatter has a method of the same name."""
WRITING_MODE = re.compile(r"'[rbt]*[wax+][rwaxbt+]*'|.*O_(WRONLY|RDWR|CREAT)\b.*")
WRITERS = {
    "node/files.py": "the one place",
    "cli/commands/demo.py": "copies a node's databases, as a careless operator would",
}
"""The modules that may write files, and why."""

OF_ONE_SYSTEM = re.compile(
    r"sys\.platform|os\.(name|replace|rename|remove|unlink|rmdir|link|symlink)|.*\.add_signal_handler"
)
"""What Windows does otherwise; what it has not at all, mypy tells (``make types``)."""
ASKS_THE_SYSTEM = {
    "node/system.py": "the one place",
    "node/service/process.py": "ends a node by signals; nodes do not run on Windows",
}

TAG = re.compile(
    r"</?(a|b|body|br|div|h[1-6]|head|html|i|img|li|p|script|span|style|t[dhr]|table|ul)\b[^>]*>"
)

SQL = re.compile(r"(INSERT|SELECT|UPDATE|DELETE|WITH|ON CONFLICT) ")
OF_SQLITE = re.compile(r"OR (IGNORE|REPLACE)|ifnull|json_|x''|rowid|PRAGMA")

NOT_IN_LEDGER = {"os", "time", "random", "secrets", "socket", "pathlib", "asyncio", "threading", "subprocess"}
"""The rules of the record take clock, randomness and files as arguments."""


def statements(name: str) -> list[ast.AST]:
    """Return all nodes of a module, except the statements that only the type checker sees."""
    nodes = walk(trees()[name])
    guards = [node for node in nodes if type(node) is ast.If and dotted(node.test) == "TYPE_CHECKING"]
    hidden = {inner for guard in guards for inner in walk(guard)}
    return [node for node in nodes if node not in hidden] if hidden else nodes


def dotted(node: ast.AST) -> str:
    """Return a name with its attributes, as ``os.path.join``; any other expression counts as empty."""
    return f"{dotted(node.value)}.{node.attr}" if isinstance(node, ast.Attribute) else getattr(node, "id", "")


@cache
def imports(name: str) -> set[str]:
    """Return the dotted names that a module imports, wherever in it."""
    found = set[str]()
    for one in statements(name):
        if isinstance(one, ast.Import):
            found |= {alias.name for alias in one.names}
        elif isinstance(one, ast.ImportFrom):
            assert one.level == 0, f"{name}: relative imports hide where a name comes from"
            assert one.module is not None
            found |= {one.module, *(f"{one.module}.{alias.name}" for alias in one.names)}
    return found


def modules(name: str) -> set[str]:
    """The files of this project that a module imports."""
    found = {f"{module.replace('.', '/')}.py" for module in imports(name)}
    return found & trees().keys()


def importers(library: str) -> set[str]:
    """The modules that import a library."""
    return {name for name in trees() if any(one.split(".")[0] == library for one in imports(name))}


def place(module: str) -> tuple[int, int]:
    """Where a module stands in `ORDER`."""
    room, name, *_ = f"{module}.".split(".")
    return list(ORDER).index(room), ORDER[room].split().index(name) if name else -1


def test_imports_go_down_only() -> None:
    """Whoever reads a module needs only what stands before it: cli -> node -> ledger, and so within each."""
    for name in trees():
        own = name.removesuffix("/__init__.py").removesuffix(".py").replace("/", ".")
        for other in imports(name):
            assert other.split(".")[0] != "tests", f"{name} imports tests"
            if f"{other.replace('.', '/')}.py" in trees():
                assert place(other) <= place(own), f"{name} imports {other}, which comes after it"


def test_no_package_lies_deeper_than_two() -> None:
    """A module is found at a glance."""
    assert all(name.count("/") <= 2 for name in trees())


def test_there_are_no_cycles() -> None:
    """A module can be understood after those that it imports."""
    done: set[str] = set()

    def visit(name: str, path: tuple[str, ...]) -> None:
        assert name not in path, f"cycle: {' -> '.join((*path, name))}"
        if name not in done:
            for other in sorted(modules(name) - {name}):
                visit(other, (*path, name))
            done.add(name)

    for name in trees():
        visit(name, ())


@pytest.mark.parametrize(("library", "allowed"), ONLY.items())
def test_a_library_is_imported_in_one_place(library: str, allowed: set[str]) -> None:
    """What can be exchanged stands behind one module."""
    assert importers(library) <= allowed


def test_html_is_written_in_templates_only() -> None:
    """Their engine escapes each value, and none is said to be safe."""
    for name, tree in trees().items():
        docstrings = {
            id(one.value)
            for one in walk(tree)
            if isinstance(one, ast.Expr) and isinstance(one.value, ast.Constant)
        }
        texts = (one for one in walk(tree) if isinstance(one, ast.Constant) and id(one) not in docstrings)
        found = [one.value for one in texts if isinstance(one.value, str) and TAG.search(one.value)]
        assert not found, name
        assert "markupsafe" not in imports(name), name
    for path in (*ROOT.glob("cli/**/*.html"), *ROOT.glob("node/**/*.html")):
        assert not re.search(r"\|\s*safe\b|autoescape", path.read_text()), path.name


def test_a_nodes_sql_is_written_for_both_databases() -> None:
    """PostgreSQL lacks some words of SQLite; `ON CONFLICT`, `coalesce` and values mean the same in both."""
    modules = [
        tree for name, tree in trees().items() if name.startswith("node/") and name != "node/store/sqlite.py"
    ]
    texts = {one.value for tree in modules for one in walk(tree) if isinstance(one, ast.Constant)}
    sql = {one for one in texts if isinstance(one, str) and SQL.match(one)}
    assert len(sql) > 100 and not {one for one in sql if OF_SQLITE.search(one)}


def test_the_network_stays_at_the_edge() -> None:
    """aiohttp in few modules: routes and procedures are plain functions, the loops know no socket."""
    assert importers("aiohttp") <= AT_THE_EDGE


@pytest.mark.parametrize("library", sorted(NOT_IN_LEDGER))
def test_the_rules_touch_no_clock_chance_file_or_network(library: str) -> None:
    """A verdict is a function of bytes."""
    assert not {name for name in importers(library) if name.startswith("ledger/")}


def test_the_rules_ask_no_clock_by_another_door() -> None:
    """`datetime` computes with days, it never reads the hour."""
    for name, tree in trees().items():
        if name.startswith("ledger/"):
            calls = {one.attr for one in walk(tree) if isinstance(one, ast.Attribute)}
            assert not calls & {"now", "utcnow", "today"}, name
            names = {one.id for one in walk(tree) if isinstance(one, ast.Name)}
            assert not names & {"open", "print", "input", "eval", "exec"}, name


@pytest.mark.parametrize("name", ["ledger/verify/ledger.py", "ledger/verify/log.py"])
def test_the_verifier_has_no_cryptography_of_its_own(name: str) -> None:
    """It folds what other modules judge."""
    own = {"hashlib", "hmac", "nacl", "cryptography", "msgpack"}
    assert not {one.split(".")[0] for one in imports(name)} & own


def test_certification_decides_no_leaf() -> None:
    """Which cosignatures one happens to hold must never change what is valid."""

    def reach(name: str) -> set[str]:
        found, rest = set[str](), {name}
        while rest:
            found |= rest
            rest = {other for one in rest for other in modules(one)} - found
        return found

    assert not reach("ledger/log/state.py") & {"ledger/governance/quorum.py", "ledger/tlog/cosignature.py"}


def test_one_module_prints() -> None:
    """Everything that a person reads passes cli/terminal/output.py."""
    for name, tree in trees().items():
        calls = (one for one in walk(tree) if isinstance(one, ast.Call))
        prints = [one for one in calls if isinstance(one.func, ast.Name) and one.func.id == "print"]
        assert not prints or name == "cli/terminal/output.py", f"{name} prints"


def test_the_workspace_and_the_lists_show_and_ask_nothing() -> None:
    """Browser pages call the same functions as the commands: answers are values."""
    for name in trees():
        if name.startswith(("cli/workspace/", "cli/imports/")):
            assert not {one for one in imports(name) if one.split(".")[0] in ("click", "rich")}, name
            assert not {one for one in imports(name) if one.startswith(("cli.terminal", "cli.commands"))}, (
                name
            )
            called = {dotted(one.func) for one in walk(trees()[name]) if isinstance(one, ast.Call)}
            assert not called & {"print", "input", "sys.stdout.write", "sys.stderr.write"}, name


def opens_for_writing(call: ast.Call) -> bool:
    """Whether a call opens a file, by its name, in order to write."""
    called = dotted(call.func)
    is_open = called.rpartition(".")[2] == "open"
    given = [ast.unparse(one) for one in (*call.args, *(word.value for word in call.keywords)) if is_open]
    if not given or given[0] == "os.devnull" or given[0].isdigit():
        return WRITING.fullmatch(called) is not None
    return any(map(WRITING_MODE.fullmatch, given))


def test_one_module_writes_files() -> None:
    """A file written anywhere else could be half there after a crash, or lie where a planted link leads.

    Python's `TemporaryFile` may be used anywhere: it has no name.
    """
    found = {
        name
        for name, tree in trees().items()
        if any(isinstance(one, ast.Call) and opens_for_writing(one) for one in walk(tree))
    }
    assert found == set(WRITERS)


def renames(call: ast.AST) -> bool:
    """Whether a call gives a `Path` another name or deletes it; a text's ``replace`` has two arguments."""
    if not isinstance(call, ast.Call) or not isinstance(call.func, ast.Attribute):
        return False
    count = len(call.args)
    return (call.func.attr, count) in {("replace", 1), ("rename", 1)} or call.func.attr in ("unlink", "rmdir")


def test_one_module_knows_which_system_this_is() -> None:
    """Whatever Windows does otherwise is done for staff in one place, and tried there."""
    found = {
        name
        for name in trees()
        for one in statements(name)
        if renames(one) or (isinstance(one, ast.Attribute) and OF_ONE_SYSTEM.fullmatch(dotted(one)))
    }
    assert found == set(ASKS_THE_SYSTEM)


def test_no_text_is_read_in_the_system_s_own_encoding() -> None:
    """Of a Russian Windows that is windows-1251."""
    for name, tree in trees().items():
        named = {id(one) for one in walk(tree) if isinstance(one, ast.Attribute) and one.attr == "read_text"}
        calls = (one for one in walk(tree) if isinstance(one, ast.Call) and id(one.func) in named)
        assert all("utf-8" in ast.unparse(one) for one in calls), name


def test_no_function_is_too_long() -> None:
    """Past 60 lines it is two things."""
    for name in trees():
        for one in walk(trees()[name]):
            if isinstance(one, ast.FunctionDef | ast.AsyncFunctionDef):
                lines = (one.end_lineno or 0) - one.lineno + 1
                assert lines <= FUNCTION_LINES_MAX, f"{name}: {one.name} has {lines} lines"


def test_every_module_says_what_it_owns() -> None:
    """A docstring at its head, and at every public function and class."""
    for name, tree in trees().items():
        if not name.endswith("__init__.py"):
            assert ast.get_docstring(tree), f"{name} has no docstring"
        for one in tree.body:
            if isinstance(one, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
                assert one.name.startswith("_") or ast.get_docstring(one), (
                    f"{name}: {one.name} has no docstring"
                )


@pytest.mark.parametrize("word", ["utils", "helpers", "manager", "handler", "misc", "common"])
def test_no_module_is_named_after_nothing(word: str) -> None:
    """A name says what is in it."""
    assert not [name for name in trees() if Path(name).stem == word]


@pytest.mark.parametrize(
    "path", sorted((ROOT / "tests" / "bench").glob("[!_]*.py")), ids=lambda one: one.stem
)
def test_what_measures_can_be_loaded(path: Path) -> None:
    """`make bench` is run rarely: what it measures must not have moved away from it."""
    importlib.import_module(f"tests.bench.{path.stem}")
