"""No message advises an option that the command which prints it does not have."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator

import click
import pytest

from cli.i18n import in_language
from cli.main import pledger
from tests import texts
from tests.cli.test_texts import OF_OPERATORS, sentences
from tests.support.advised_options import all_commands, unknown_options
from tests.support.source_texts import trees, walk

COMMANDS = [command for command in all_commands().values() if not isinstance(command, click.Group)]
READING = [one for one in COMMANDS if any(param.name == "encoding" for param in one.params)]


def said_by(command: click.Command, tree: ast.Module) -> Iterator[str]:
    """What a command says in its own module, by itself or through the functions that it calls."""
    functions = {one.name: one for one in tree.body if isinstance(one, ast.FunctionDef)}
    assert command.callback is not None
    waiting, met = [command.callback.__name__], set[str]()
    while waiting:
        name = waiting.pop()
        if name in functions and name not in met:
            met.add(name)
            parts = list(walk(functions[name]))
            waiting += [one.id for one in parts if isinstance(one, ast.Name)]
            yield from sentences() & {str(one.value) for one in parts if isinstance(one, ast.Constant)}


@pytest.mark.parametrize("command", COMMANDS, ids=lambda one: str(one.name))
def test_a_command_advises_options_that_can_be_typed(command: click.Command) -> None:
    """Its own, or those of the command named before them; in both languages."""
    path = f"{str(command.callback.__module__).replace('.', '/')}.py"
    if OF_OPERATORS.fullmatch(path):  # its commands share functions, and are told apart in the sentences
        return
    tree = trees()[path]
    assert [wrong for one in said_by(command, tree) for wrong in wrong_in(one, command)] == []


def wrong_in(text: str, command: click.Command) -> list[str]:
    return [*unknown_options(command, text), *unknown_options(command, in_language(text, "ru"))]


@pytest.mark.parametrize("command", READING, ids=lambda one: str(one.name))
def test_what_is_wrong_with_a_list_is_told_with_options_of_whatever_reads_it(command: click.Command) -> None:
    """The sentences of the reader are the same for every list."""
    reader = re.compile("cli/imports/")
    modules = [tree for path, tree in trees().items() if reader.match(path)]
    said = [one.text for tree in modules for one in texts.of_module(tree, "")]
    assert len(said) > 40
    assert [wrong for one in said for wrong in wrong_in(one, command)] == []


def test_what_explains_a_rule_names_options_that_exist() -> None:
    """Behind the command that has them."""
    assert [wrong for one in texts.spoken_texts() for wrong in wrong_in(one, pledger)] == []
