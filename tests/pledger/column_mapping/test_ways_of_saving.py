"""A class list, marks and awards give the same records, however a person has saved the file."""

import csv
import datetime
import io
import random
import re
from collections.abc import Mapping
from dataclasses import replace

import pytest

from pledger.column_mapping.reading import read_file
from pledger.column_mapping.row_outcomes import account_of
from pledger.drafts.names import KnownPupil, PupilFinder
from pledger.i18n import Language
from pledger.sheets.reader import read_sheets
from tests.support.list_files import answers
from tests.support.list_vectors import YEAR, school_of

pytestmark = pytest.mark.slow

NAMES = ("Fablewood Hélène", "Neverly Tom", "Сказкина Алёна", "Небывалов Тихон")
SCHOOL = replace(
    school_of({"register": "empty"}),
    pupils=PupilFinder([KnownPupil(f"p{at}", name, ((YEAR, "7A"),)) for at, name in enumerate(NAMES)]),
)
FORMS = {
    "class": "kind=enrolment entry_type=new class_level=7",
    "marks": f"kind=subject_result scale=pt100 term=t1 school_year={YEAR}",
    "awards": "kind=contest_award rows=yes",
}
LISTS = {
    ("class", "en"): "Pupil number|Name|Class|Date\nn1|Quill, Zoë|7B|2026-09-01\nn2|Thorne Pip|7B|2026-09-14",
    ("class", "ru"): "Личный номер|ФИО|Класс|Дата\nn1|Котова Ия|7б|2026-09-01\nn2|Ершов Лев|7б|2026-09-14",
    ("marks", "en"): "Pupil|Mathematics|History\nFablewood Hélène|52.5|8\nNeverly Tom|70|100",
    ("marks", "ru"): "ФИО|Алгебра|История\nСказкина Алёна|52.5|8\nНебывалов Тихон|70|100",
    ("awards", "en"): "Name|Title|Result|Date\nFablewood Hélène|Cup|Gold|2026-10-14\n"
    "Neverly Tom|Young Poets|Silver|2026-11-05",
    ("awards", "ru"): "ФИО|Конкурс|Результат|Дата\nСказкина Алёна|Кубок|призёр|2026-10-14\n"
    "Небывалов Тихон|Живое слово|победитель|2026-11-05",
}
TITLES = {"en": ["Oak School", "Autumn term, 2026/27"], "ru": ["Школа № 7", "Список на 2026/27 учебный год"]}
ENCODINGS = {"en": ["cp1252"], "ru": ["cp1251"]}
DAY_FORMATS = ("%Y-%m-%d", "%d.%m.%Y", "%d.%m.%y", "%d/%m/%Y", "%m/%d/%Y", "%d %b %Y", "%Y-%m-%d 00:00:00")


def saved_by_somebody(text: str, language: str, dice: random.Random) -> bytes:
    """Return a list with a random separator, encoding, letter case, form of dates, titles and empty rows."""
    day_format = dice.choice(DAY_FORMATS)
    text = re.sub(r"2026-\d\d-\d\d", lambda day: f"{datetime.date.fromisoformat(day[0]):{day_format}}", text)
    header, *rows = (
        line.split("|") for line in text.replace("52.5", dice.choice(["52.5", "52,5"])).split("\n")
    )
    empty = dice.choice([[], [""] * len(header)])
    titles = dice.sample(TITLES[language], dice.randrange(3))
    lines = [[title, *empty[1:]] for title in titles]
    for row in ([*map(dice.choice([str, str.upper, str.lower]), header)], *rows):
        lines += [empty] * dice.randrange(2)
        lines.append([cell + dice.choice(["", " "]) for cell in row])
    stream = io.StringIO()
    quoting = csv.QUOTE_ALL if dice.random() < 0.3 else csv.QUOTE_MINIMAL
    ending = dice.choice(["\n", "\r\n"])
    csv.writer(stream, delimiter=dice.choice(",;\t"), lineterminator=ending, quoting=quoting).writerows(lines)
    return stream.getvalue().encode(dice.choice(["utf-8", "utf-8-sig", "utf-16", *ENCODINGS[language]]))


def records_in(data: bytes, sort: str, language: Language) -> list[Mapping[str, str]]:
    form = answers(f"columns=exact {FORMS[sort]}")
    reading = read_file(read_sheets(data, "list.csv", language=language), SCHOOL, form, is_unseen=True)
    account_of(reading.tables).check()
    assert (reading.questions, reading.unsure, reading.refused) == ([], [], {}), data
    return [row.cells for row in reading.rows]


@pytest.mark.parametrize(("sort", "language"), LISTS)
def test_every_way_of_saving_gives_the_same_records(sort: str, language: Language) -> None:
    text = LISTS[sort, language]
    true = records_in(text.replace("|", ";").encode(), sort, language)
    assert len(true) == (4 if sort == "marks" else 2)
    for seed in range(40):
        data = saved_by_somebody(text, language, random.Random(seed))
        assert records_in(data, sort, language) == true, (seed, data)
