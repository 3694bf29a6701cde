"""`pledger.sheets.csv_text` reads Unicode or exactly one other encoding, which no script may guess."""

import random
from collections.abc import Callable
from pathlib import Path

import pytest

from cli.main import pledger
from pledger.errors import ListMalformed
from pledger.sheets.csv_text import ENCODINGS, LegacyText, decode
from tests.support.clerks import NOTICE, ROSTER, Computer

SURNAMES = "Иванов Кузнецов Смирнов Фёдоров Семёнов Яковлев Щербаков Юдин Эйхман Хасанов Жуков Уваров Рябов"
NAMES = "Иван Артём Михаил Егор Илья Юрий Фёдор Яков Эдуард Шамиль Хасан Лев Тихон Кирилл"
PATRONYMICS = "Иванович Петрович Ильич Юрьевич Фёдорович Яковлевич Эдуардович Сергеевич Олегович"
SUBJECTS = (
    "Алгебра Геометрия Русский_язык Литература История Обществознание География Биология Физика Химия Музыка "
    "Английский_язык Информатика Физическая_культура Технология Математика Окружающий_мир"
)
STATUSES = "победитель призёр участник"
UNICODE = ("utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be")
CAPITALS = {letter: letter - 32 for letter in range(ord("а"), ord("я") + 1)}
POLISH = "Name,Class\nKról Ida,7B\nMałgorzata Brindle,7B\n"
ENGLISH = "Name,Class,Prize\nHélène Smith,7B,£50\n"


def one_of(chance: random.Random, words: str) -> str:
    return chance.choice(words.split()).replace("_", " ")


def diary(change: Callable[[str], str]) -> Callable[[random.Random], str]:
    return lambda chance: f"2026/2027;q1;{change(one_of(chance, SUBJECTS))};ru5;{chance.randint(2, 5)};term"


ROWS: dict[str, Callable[[random.Random], str]] = {
    "names": lambda chance: f"{one_of(chance, SURNAMES)} {one_of(chance, NAMES)};basic;7",
    "patronymics": lambda chance: (
        " ".join(one_of(chance, words) for words in (SURNAMES, NAMES, PATRONYMICS)) + ";basic;7"
    ),
    "subjects": diary(str),
    "subjects in small letters": diary(str.lower),
    "subjects in capitals": diary(str.upper),
    "awards": lambda chance: f"VSOSH-MATH-2026;school;Алгебра;{one_of(chance, STATUSES)};2026-10-14",
    "awards with a capital": lambda chance: (
        f"VSOSH;school;{one_of(chance, STATUSES).capitalize()};14.10.2026"
    ),
    "signs": lambda chance: f"«{one_of(chance, SUBJECTS)}» — {one_of(chance, STATUSES)};№ 41",
}
"""What stands behind the local id, by kind of list."""


def written(kind: str, seed: int, rows: int) -> str:
    """Return a random list of a kind; the same seed gives the same list."""
    chance = random.Random(seed)
    return "local_id;a;b;c\n" + "".join(f"7a-{row:02};{ROWS[kind](chance)}\n" for row in range(rows))


@pytest.mark.parametrize("rows", [1, 3, 25, 3000])
@pytest.mark.parametrize("encoding", ["windows-1251", *UNICODE])
def test_a_russian_list_is_read(encoding: str, rows: int) -> None:
    for kind in ROWS:
        text = written(kind, rows, rows)
        found = decode(text.encode(encoding), "list.csv", "", "ru")
        assert found.text == text
        assert (found.legacy and found.legacy.encoding) == (None if encoding in UNICODE else encoding)


@pytest.mark.parametrize("rows", [0, 25, 20_000])
@pytest.mark.parametrize("encoding", ["windows-1252", *UNICODE])
def test_an_english_list_is_read(encoding: str, rows: int) -> None:
    """The long list has its only accents beyond the 200,000 bytes at which chardet stops by default."""
    text = "Tom Jones,7B,5\n" * rows + ENGLISH
    assert decode(text.encode(encoding), "list.csv", "", "en").text == text


@pytest.mark.parametrize("named", ENCODINGS)
def test_a_named_encoding_is_used_unless_the_file_is_unicode(named: str) -> None:
    text = {"windows-1250": POLISH, "windows-1252": ENGLISH, "mac-roman": ENGLISH}.get(
        named, written("names", 1, 3)
    )
    for encoding in (named, *UNICODE):
        assert decode(text.encode(encoding), "list.csv", named, "en").text == text


def test_the_words_of_a_guess_are_listed_once_each() -> None:
    legacy = decode((POLISH * 2).encode("windows-1250"), "list.csv", "", "en").legacy
    assert legacy == LegacyText("windows-1252", ("Król", "Ma³gorzata"))


def test_bytes_that_are_no_text_are_refused() -> None:
    with pytest.raises(ListMalformed):
        decode(bytes(range(256)), "list.csv", "", "ru")


def roster(computer: Computer, encoding: str, number: str = "7a") -> Path:
    path = computer.folder / "roster.csv"
    path.write_bytes(ROSTER.translate(CAPITALS).replace("7a-", f"{number}-").encode(encoding))
    return path


def test_a_script_names_the_encoding_as_the_message_advises(new_computer: Computer) -> None:
    [option] = [param for param in pledger.commands["import"].params if param.name == "encoding"]
    assert option.type.choices == ENCODINGS
    words = ("import", "--yes", roster(new_computer, "windows-1251"), *NOTICE, "--offline")
    assert "may be windows-1251" in " ".join(new_computer.type(*words, code=2).stderr.split())
    assert not new_computer.entries()
    assert new_computer.ask(*words, "--encoding", "windows-1251")["enrolled"] == 3
    assert new_computer.register().pupils["7a-02"].name == "НЕБЫВАЛОВ ТИХОН"


def test_a_person_sees_the_words_just_before_she_signs(new_computer: Computer) -> None:
    words = ("import", roster(new_computer, "windows-1251"), *NOTICE, "--offline")
    *_, shown, _, question = (
        new_computer.type(*words, answer="n\n", code=None).output.split("Sign 6")[0].split("\n")
    )
    assert "read as windows-1251. Check these words: СКАЗКИНА, АЛёНА" in shown and not question


def test_saved_and_remembered_mappings_keep_the_encoding(new_computer: Computer) -> None:
    saved = new_computer.folder / "reading.json"
    words = ("import", "--yes", roster(new_computer, "cp866"), *NOTICE, "--offline")
    new_computer.type(*words, "--encoding", "cp866", "--dry-run", "--save-reading", saved)
    assert new_computer.ask(*words, "--reading", saved)["enrolled"] == 3
    assert new_computer.ask(*words)["left_alone"] == 3
    assert new_computer.register().pupils["7a-02"].name == "НЕБЫВАЛОВ ТИХОН"
