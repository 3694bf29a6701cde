"""In a shell: commands are completed, colour is used only on a terminal, and each question has an option."""

import ast
import io
import os
import pty
import re
import subprocess
import sys
from pathlib import Path

import pytest

from cli.terminal import output
from pledger.errors import Usage
from tests import clock
from tests.support.advised_options import all_commands
from tests.support.memory_ledger import World
from tests.support.new_users import NewUser
from tests.support.source_texts import ROOT, trees, walk
from tests.support.staff_workspace import connected
from tools import texts

pytestmark = pytest.mark.slow

DEADLINE_S = 60


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with a program called ``pledger``, as an installation has one."""
    path = tmp_path_factory.mktemp("bin")
    program = path / "pledger"
    program.write_text(f'#!/bin/sh\nexec "{sys.executable}" -m cli.main "$@"\n')
    program.chmod(0o755)
    return path


def environment(folder: Path, **more: str) -> dict[str, str]:
    """Return the variables of a shell that finds this ``pledger`` first."""
    kept = {name: os.environ[name] for name in ("HOME", "LANG") if name in os.environ} | clock.variables(ROOT)
    return {**kept, "PATH": f"{folder}:{os.environ['PATH']}", "PLEDGER_LANG": "en", "TERM": "xterm", **more}


def test_the_shell_completes_commands_by_click_s_own_script(folder: Path) -> None:
    asked = {"_PLEDGER_COMPLETE": "bash_complete", "COMP_WORDS": "pledger outbox s", "COMP_CWORD": "2"}
    done = subprocess.run(
        ["pledger"], env=environment(folder, **asked), capture_output=True, text=True, timeout=DEADLINE_S
    )
    assert done.stdout == "plain,send\n"


# Colour.


def on_terminal(folder: Path, **more: str) -> bytes:
    """Return the bytes that a failing command writes to a terminal."""
    ours, theirs = pty.openpty()
    process = subprocess.Popen(
        ["pledger", "nonsense"],
        env=environment(folder, **more),
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=theirs,
    )
    os.close(theirs)
    assert process.wait(DEADLINE_S) == 2
    said = b"".join(iter(lambda: read_some(ours), b""))
    os.close(ours)
    return said


def read_some(descriptor: int) -> bytes:
    """Return the next bytes of a terminal, or none after the other side has closed it."""
    try:
        return os.read(descriptor, 4096)
    except OSError:
        return b""


def test_an_error_is_red_on_a_terminal_and_plain_with_no_color(folder: Path) -> None:
    """Any value of NO_COLOR counts, except the empty value."""
    assert b"\x1b[" in on_terminal(folder)
    assert b"\x1b[" in on_terminal(folder, NO_COLOR="")
    assert b"\x1b" not in on_terminal(folder, NO_COLOR="1")
    assert b"\x1b" not in on_terminal(folder, NO_COLOR="0")


def test_where_there_is_no_terminal_nothing_is_coloured(folder: Path) -> None:
    forced = {"FORCE_COLOR": "1", "CLICOLOR_FORCE": "1"}
    for words, more in (([], forced), (["--help"], forced), (["nonsense"], forced), (["nonsense"], {})):
        done = subprocess.run(
            ["pledger", *words], env=environment(folder, **more), capture_output=True, timeout=DEADLINE_S
        )
        assert b"\x1b" not in done.stdout + done.stderr


# Questions.

QUESTIONS = {
    "ask_passphrase": "--passphrase-file",
    "ask_yes": "--yes",
    "ask_choice": "--set",
    "ask_line": "--school",
}
"""Every function of ``cli/terminal/output`` that asks something, and an option that answers it
beforehand."""
ASKING = {"prompt", "confirm", "getchar", "pause", "input", "getpass", "Prompt", "Confirm", "edit", "_prompt"}
"""What asks a person, in click, rich, Python and ``cli/terminal/output``."""


def test_questions_are_asked_in_one_place_and_each_has_a_flag() -> None:
    asked: set[str] = set()
    for path, tree in trees().items():
        for function in walk(tree) if path.startswith(("cli/", "pledger/", "node/admin/")) else ():
            if isinstance(function, ast.FunctionDef) and any(map(is_question, walk(function))):
                assert path == "cli/terminal/output.py", f"{path}: {function.name} asks something"
                asked.add(function.name)
    assert asked - ASKING == set(QUESTIONS)
    options = {name for made in all_commands().values() for param in made.params for name in param.opts}
    assert set(QUESTIONS.values()) <= options


@pytest.mark.parametrize("asking", QUESTIONS)
def test_without_a_terminal_no_question_gets_an_answer(asking: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """Neither a pipe nor a default answers."""
    monkeypatch.setattr("sys.stdin", io.StringIO("y\ny\n"))
    more = {"ask_passphrase": {"is_new": False}, "ask_choice": {"choices": {}}, "ask_line": {"default": "a"}}
    with pytest.raises(Usage, match="there is no terminal"):
        getattr(output, asking)("Sure?", **more.get(asking, {}))


WITHOUT_A_TERMINAL = {
    "agency/agency.py": "refuses without a new passphrase",
    "agency/agency_prompts.py": "refuses the registrars that no option names",
    "agency/new_agency.py": "takes the code that was typed for the title too",
    "agency/repair_dialogue.py": "confirms no registrar",
    "school/enrol.py": "refuses a namesake, and a class without a year",
    "school/fields.py": "refuses a record that lacks a field",
    "school/import_dialog.py": "takes no suggestion, and names the missing answers",
    "start/demo.py": "opens no browser",
    "start/init.py": "shows no plan to interrupt",
    "start/join.py": "does not wait for the votes",
}
"""The commands that look for a terminal themselves, and what they do without one. None takes it for a yes."""


def test_no_other_command_decides_what_a_missing_terminal_means() -> None:
    looking = {
        path.removeprefix("cli/commands/")
        for path, tree in trees().items()
        if path.startswith("cli/commands/")
        for node in walk(tree)
        if isinstance(node, ast.Call) and texts.called(node) in ("is_attended", "is_terminal", "isatty")
    }
    assert looking == WITHOUT_A_TERMINAL.keys()


def is_question(node: ast.AST) -> bool:
    """Return whether a node is a call that asks a person something."""
    return isinstance(node, ast.Call) and texts.called(node) in ASKING


def test_no_option_asks_for_itself() -> None:
    """click can ask for a missing option; a script would wait for ever."""
    assert not [
        param for made in all_commands().values() for param in made.params if getattr(param, "prompt", None)
    ]


def test_every_command_that_needs_a_passphrase_takes_it_from_a_file() -> None:
    """The demo is left out, because its keys have no passphrase."""
    asking = {"take_passphrase", "open_session", "_made", "_sign_and_submit", "read_root_key"}
    for path, tree in trees().items():
        if not re.match("cli/(?!.*/demo[._])|pledger/(workspace|sheets|imports|drafts)|node/admin", path):
            continue
        methods = (member for node in tree.body if isinstance(node, ast.ClassDef) for member in node.body)
        for function in (*tree.body, *methods):  # an inner function uses the arguments of the outer one
            if not isinstance(function, ast.FunctionDef):
                continue
            called = {texts.called(syntax) for syntax in walk(function) if isinstance(syntax, ast.Call)}
            names = [syntax.arg for syntax in walk(function) if isinstance(syntax, ast.arg)]
            assert not called & asking or any(name.endswith("passphrase_file") for name in names), (
                f"{path}: {function.name}"
            )


def test_without_a_terminal_a_command_ends_instead_of_asking(folder: Path, tmp_path: Path) -> None:
    """Standard input stays open and silent."""
    connected(tmp_path / "home", World())
    silent, held = os.pipe()
    done = subprocess.run(
        ["pledger", "outbox", "send", "--home", str(tmp_path / "home")],
        env=environment(folder),
        stdin=silent,
        capture_output=True,
        timeout=DEADLINE_S,
    )
    os.close(silent)
    os.close(held)
    assert done.returncode == 2
    assert b"--passphrase-file" in done.stderr


# Pasting.


def pasted_into_bash(line: str, folder: Path) -> list[str]:
    """Return the words that an interactive bash with a history makes of a pasted line."""
    ours, theirs = pty.openpty()
    process = subprocess.Popen(
        ["bash", "--norc", "--noediting", "-i"],
        env={"HOME": str(folder), "PATH": os.environ["PATH"]},
        cwd=folder,
        stdin=theirs,
        stdout=theirs,
        stderr=theirs,
        start_new_session=True,
    )
    os.close(theirs)
    os.write(ours, f"true\ntrue\nprintf '%s\\0' {line} > words\nexit\n".encode())
    while read_some(ours):
        pass
    os.close(ours)
    process.wait(DEADLINE_S)
    return (folder / "words").read_text("utf-8").split("\0")[:-1]


def test_a_printed_command_survives_an_interactive_bash(tmp_path: Path) -> None:
    """Double quotes would let bash insert an old command."""
    assert pasted_into_bash('"pupil:1!2=p1"', tmp_path) == ["pupil:1true=p1"]
    typed = ["pupil:1!2=p1", 'it\'s "$HOME" `id` !!', "Сказкина Алёна", "~/*.csv", "a\\b;#{1,2}"]
    words = ["import", *(word for text in typed for word in ("--set", text))]
    printed = NewUser(tmp_path / "user").say(*words, code=2).splitlines()[-1]
    assert pasted_into_bash(printed, tmp_path) == ["pledger", *words, "FILE", "--yes"]
