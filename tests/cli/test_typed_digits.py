"""Digits of an Arabic, Persian or Japanese keyboard are those of any other, wherever somebody types them."""

from __future__ import annotations

import click
import pytest
from click.testing import CliRunner

from cli.imports.reader import parse_sheets
from cli.terminal.options import ADDRESS, HEX32, ISO_DATE, LOG_PLACE, command
from cli.web.answers import PageRequest
from tests.support.clerks import RESULTS, ROSTER, Clerk
from tests.support.list_files import book

KEYBOARDS = {"Arabic": "٠١٢٣٤٥٦٧٨٩", "Persian": "۰۱۲۳۴۵۶۷۸۹", "wide": "０１２３４５６７８９"}


def on_keyboard(text: str, keyboard: str = "Persian") -> str:
    """The text as it comes from a keyboard."""
    return text.translate(str.maketrans("0123456789", KEYBOARDS[keyboard]))


def test_lists_mean_the_same_pupils(clerk: Clerk) -> None:
    """One child has one local id, one class and one mark, whichever keyboard the school has."""
    before = clerk.register()
    clerk.enrol(roster=on_keyboard(ROSTER))
    assert clerk.register() == before and len(clerk.entries()) == 1
    for number, text in enumerate((RESULTS, on_keyboard(RESULTS, "Arabic"))):
        answer = clerk.ask("import", clerk.file(f"{number}.csv", text), "--yes")
        assert answer["recorded"] == (0 if number else 2)


def test_the_office_reads_them_too_but_leaves_a_passphrase() -> None:
    """A passphrase opens nothing if one character of it is another."""
    sent = PageRequest(
        fields={
            "pupil": [on_keyboard("7a-01")],
            "ledger": [on_keyboard("12" * 32, "wide")],
            "passphrase": [on_keyboard("7")],
        }
    )
    assert (sent.text("pupil"), sent.digits("ledger")) == ("7a-01", bytes.fromhex("12" * 32))
    assert sent.texts("passphrase") == [on_keyboard("7")]


def test_a_sheet_is_found_by_its_name() -> None:
    """The class on its tab is the class that somebody types."""
    data = book([["local_id"]], lambda made: setattr(made.active, "title", on_keyboard("7а")))
    assert parse_sheets(data, "classes.xlsx", sheet="7а")[0].sheet == "7а"


@pytest.mark.parametrize("keyboard", KEYBOARDS)
def test_a_command_reads_each_digit_that_is_typed(keyboard: str) -> None:
    """Ids, numbers, dates, keys and places; a path is another thing, and stays as it is."""
    given: dict[str, object] = {}

    @command("try", "pledger try")
    @click.argument("ids", nargs=-1)
    @click.option("--day", type=ISO_DATE)
    @click.option("--key", type=HEX32)
    @click.option("--place", type=LOG_PLACE)
    @click.option("--level", type=int)
    @click.option("--file", type=ADDRESS)
    def try_command(**values: object) -> None:
        given.update(values)

    plain = ["7a-01", "12", "--day", "01.09.2026", "--key", "12" * 32, "--place", "1:250", "--level", "7"]
    file = on_keyboard("7.zip", keyboard)
    read = list[dict[str, object]]()
    for words in (plain, [on_keyboard(one, keyboard) for one in plain]):
        assert CliRunner().invoke(try_command, [*words, "--file", file]).exit_code == 0
        read.append(dict(given))
    assert read[0] == read[1] and given["file"] == file
