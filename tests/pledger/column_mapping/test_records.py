"""Small sheets on which guesses have failed: each with a form, what it leaves open, and the true records."""

from dataclasses import replace
from typing import NamedTuple

import pytest

from pledger.column_mapping.reading import Reading, read_file
from pledger.column_mapping.saved import find_saved, mapping_of
from pledger.drafts.names import KnownPupil, PupilFinder
from pledger.i18n import LANGUAGES, Language, in_language
from pledger.sheets.reader import read_sheets
from pledger.spoken import texts
from tests.support.list_files import answers, book, judge
from tests.support.list_vectors import school_of

ONE, TWO = "Сказкина Алёна", "Небывалов Тихон"
TITLE, OLYMPIAD = "Алгебра, 1 четверть 2026/2027", "Школьный этап олимпиады 12.10.2026"
YEAR = "kind=subject_result columns=exact school_year=2026/2027 scale=ru5"
TERM, ALGEBRA = f"{YEAR} term=q1", f"{YEAR} subject_title=Алгебра"
CONTEST = "kind=contest_award columns=exact title=ВсОШ"
AWARD = f"{CONTEST} date=2026-10-12"
CLASSES = (
    "kind=enrolment columns=exact entry_type=transfer class_level:7а=7 class_level:7б=7 class_level:7a=7"
)
CLASS = f"{CLASSES} date=2026-09-01"


class Case(NamedTuple):
    """A sheet, a form, the questions that this form leaves open, their answers, and the true records."""

    sheet: str | bytes
    form: str
    asked: str
    """The answers to exactly the open questions."""
    fields: str
    records: list[str]


CASES = {
    "a tab that contradicts its title": Case(
        book(
            [[TITLE], ["ФИО", "Отметка"], [ONE, "5"]],
            lambda made: setattr(made.active, "title", "2 четверть"),
        ),
        ALGEBRA,
        "term=q2",
        "term value",
        ["q2 5"],
    ),
    "terms as headings": Case(
        f"{TITLE}\nФИО;Отметка\n{ONE};5\n{TWO};4\n2 четверть\n{ONE};3\n",
        f"{ALGEBRA} headings:1!=term",
        "term:1!1=q1 term:1!5=q2",
        "term value",
        ["q1 5", "q1 4", "q2 3"],
    ),
    "an odd mark without a term": Case(
        f"ФИО;Физика\n{ONE};4+\n{TWO};5\n", YEAR, "term=q1 value:4+=4", "term value", ["q1 4", "q1 5"]
    ),
    "a level in a list of two schools": Case(
        f"ФИО;Школа;Уровень\n{ONE};7;школьный\n{TWO};8;школьный\n",
        AWARD,
        "school=7 level:1!C:школьный=school",
        "level",
        ["school"],
    ),
    "two titles": Case(
        f"Предмет: Алгебра\n2026/2027 1 четверть\nФИО;Отметка\n{ONE};5\n",
        "kind=subject_result columns=exact",
        "school_year=2026/2027 term=q1 subject_title=Алгебра scale=ru5",
        "term value",
        ["q1 5"],
    ),
    "an examination": Case(
        f"{TITLE}\nРезультаты экзамена\nФИО;Отметка\n{ONE};5\n",
        f"{ALGEBRA} result_type=exam_oge",
        "term=year",
        "result_type value",
        ["exam_oge 5"],
    ),
    "sorts of marks": Case(
        f"{TITLE}\nФИО;Отметка;Тип\n{ONE};5;итоговая\n{TWO};3;ответ на уроке\n",
        f"{ALGEBRA} term=q1 column:1!C=rows",
        "rows:1!C:итоговая=yes 'rows:1!C:ответ на уроке=-'",
        "value",
        ["5"],
    ),
    "last year's result beside this year's": Case(
        f"{OLYMPIAD}\nФИО;В прошлом году;Результат\n{ONE};призёр;победитель\n",
        AWARD,
        "rows:1!C:победитель=yes",
        "result",
        ["победитель"],
    ),
    "results below subjects": Case(
        f"{OLYMPIAD}\nФИО;Физика;Химия;Бряк\n{ONE};призёр;победитель;\n{TWO};-;;участник\n",
        f"{AWARD} column:1!B=result column:1!C=result column:1!D=result "
        "category:1!B=Физика category:1!C=Химия category:1!D=Логика",
        "rows:1!B:призер=yes rows:1!C:победитель=yes rows:1!D:участник=yes",
        "category result",
        ["Физика призёр", "Химия победитель", "Логика участник"],
    ),
    "places below subjects": Case(
        f"{OLYMPIAD}\nФИО;Физика;Химия\n{ONE};1;2\n",
        f"{AWARD} column:1!B=place column:1!C=place category:1!B=Физика category:1!C=Химия words=yes",
        "",
        "category result",
        ["Физика 1 место", "Химия 2 место"],
    ),
    "numerals below subjects": Case(
        f"2026/2027\nФИО;Алгебра;;;Физика;\n;I;II;Год;I;II\n{ONE};5;4;4;3;3\n",
        f"{YEAR} marks:1!=B-F subject_title:1!D=Алгебра term:1!D=year",
        "term:1!B=h1 term:1!C=h2 term:1!E=h1 term:1!F=h2 "
        "subject_title:1!B=Алгебра subject_title:1!C=Алгебра "
        "subject_title:1!E=Физика subject_title:1!F=Физика",
        "subject_title term",
        ["Алгебра h1", "Алгебра h2", "Алгебра year", "Физика h1", "Физика h2"],
    ),
    "results as headings": Case(
        f"{OLYMPIAD}\nФИО;Класс\nПобедители\n{ONE};7a\nПризёры\n{TWO};7a\n",
        f"{AWARD} headings:1!=result",
        "result:1!3=победитель result:1!5=призёр",
        "result",
        ["победитель", "призёр"],
    ),
    "days in mixed formats": Case(
        f"{OLYMPIAD}\nФИО;Дата\n{ONE};12.10.2026\n{ONE};10/05/2026\n{TWO};03/11/2026\n",
        CONTEST,
        "order:1!B=month",
        "date",
        ["2026-10-12", "2026-10-05", "2026-03-11"],
    ),
    "the day comes first": Case(
        f"Student,Award,Date\n{ONE},Maths Cup,07/10/2026\n{TWO},Chess Cup,02/11/26\n",
        "kind=contest_award columns=exact column:1!B=title",
        "order:1!C=day",
        "date",
        ["2026-10-07", "2026-11-02"],
    ),
    "a day of arrival": Case(
        "ФИО;Класс;Дата прибытия\nНовикова Ольга;7а;14.12.2026\n",
        "kind=enrolment columns=exact column:1!C=date",
        "entry_type=transfer class_level:7а=7",
        "date entry_type",
        ["2026-12-14 transfer"],
    ),
    "a day of arrival in an ignored column": Case(
        f"ФИО;Класс;Прибыл\n{ONE};7а;28.12.2026\n",
        CLASSES,
        "date=2026-09-01",
        "date",
        ["2026-09-01"],
    ),
    **{
        f"numbered terms: {header}": Case(
            f"Алгебра, 2026/2027\n{header}\n{ONE};5;4;4\n{TWO};2;3;3\n",
            f"{ALGEBRA} marks:1!=B-D term:1!D=year",
            "term:1!B=h1 term:1!C=h2",
            "term",
            2 * ["h1", "h2", "year"],
        )
        for header in ("ФИО;I;II;Год", "ФИО;1;2;Год", "ФИО;Полугодие;;Год\n;1;2;")
    },
    "the year's mark in a quarter's row": Case(
        f"Алгебра, 2026/2027\nФИО;Четверть;Отметка;Год\n{ONE};4;5;4\n",
        f"{ALGEBRA} column:1!C=value",
        "term:1!B:4=q4 marks:1!=D",
        "term value",
        ["q4 5", "year 4"],
    ),
    **{
        f"the result {result}": Case(
            f"{OLYMPIAD}\nФИО;Результат\n{ONE};призёр\n{TWO};{result}\n",
            AWARD,
            f"rows:1!B:призер=yes 'rows:1!B:{result.lower() or '-'}=-'",
            "result",
            ["призёр"],
        )
        for result in ("нет", "No", "0", "-", "—", "", "не участвовал", "did not place", "none")
    },
    "yes and no": Case(
        f"{OLYMPIAD}\nФИО;Прошёл отбор\n{ONE};да\n{TWO};нет\n",
        f"{AWARD} column:1!B=rows",
        "rows:1!B:да=yes rows:1!B:нет=-",
        "local_id",
        ["7a-01"],
    ),
    "names below unknown headers": Case(
        "UPN;Xa;Xb;Reg\nA92601;Wren;Ida;7A\nA92602;Quill;Clara;7A\n",
        CLASS,
        "names:1!=B,C",
        "local_id name",
        ["A92601 Wren Ida", "A92602 Quill Clara"],
    ),
    "leavers": Case(
        f"ФИО;Класс;Дата выбытия\n{ONE};7a;21.11.2026\n{TWO};7a;20.11.2026\n",
        "kind=transfer columns=exact column:1!C=date",
        "exit_type=transferred",
        "date",
        ["2026-11-21", "2026-11-20"],
    ),
    "a class in the first row of its group": Case(
        "Класс;ФИО\n7а;Лунина Майя\n;Баюнов Савва\n;Котов Пров\n7б;Сонина Ия\n;Былин Лев\n",
        CLASS,
        "repeat:1!A=yes",
        "class",
        ["7а", "7а", "7а", "7б", "7б"],
    ),
    "a name in the first row of its group": Case(
        f"ФИО;Предмет;Оценка\n{ONE};Физика;5\n;Химия;4\n{TWO};Физика;3\n;Химия;2\n",
        TERM,
        "repeat:1!A=yes",
        "local_id value",
        ["7a-01 5", "7a-01 4", "7a-02 3", "7a-02 2"],
    ),
    "forty columns of homework": Case(
        "ФИО;" + ";".join(f"lab-{number}" for number in range(40)) + f"\n{ONE}" + ";4" * 39 + ";5\n",
        f"{ALGEBRA} term=q1",
        "marks:1!=AO",
        "value",
        ["5"],
    ),
    "a last pupil with an odd name": Case(
        f"ФИО;Физика;Химия\n{ONE};5;4\n{TWO};4;4\nновенький 2;;3\n",
        TERM,
        "pupil:1!4=7a-03",
        "value",
        ["5", "4", "4", "4", "3"],
    ),
    "odd rows at both ends of a class list": Case(
        "ФИО;Класс\nЛунина Майя;седьмой\nБаюнов Савва;7а\nКотов Пров;7б\nСонина Ия;7а\n\nБылин Лев;\n",
        CLASS,
        "class_level:седьмой=7 line:1!7=-",
        "class",
        ["седьмой", "7а", "7б", "7а"],
    ),
    "a signature": Case(
        "ФИО\nЛунина Майя\nБаюнов Савва\n\nДиректор Мелова И. П.\n",
        f"{CLASS} class=7а",
        "line:1!5=-",
        "name",
        ["Лунина Майя", "Баюнов Савва"],
    ),
    "a class list without a header": Case(
        "Лунина Майя;7а\nБаюнов Савва;7а\n",
        f"{CLASS} names:1!=A column:1!B=class",
        "header:1!=-",
        "name",
        ["Лунина Майя", "Баюнов Савва"],
    ),
    "middle names that are none": Case(
        "Фамилия;Имя;Отчество\nЛунина;Майя;Нет\nБаюнов;Савва;—\nWren;Ida;na\nQuill;Clara;Jane\n",
        f"{CLASS} class=7а",
        "patronymic:нет=- patronymic:na=-",
        "name",
        ["Лунина Майя", "Баюнов Савва", "Wren Ida", "Quill Clara Jane"],
    ),
    "places and points": Case(
        f"Место;Участник;Результат\n1;{ONE};95\n2;{TWO};92\n",
        f"{AWARD} column:1!A=place column:1!C=-",
        "rows:1!A:numbers=yes",
        "result",
        ["1 место", "2 место"],
    ),
    "an unknown subject as a heading": Case(
        f"Физика\nФИО;Оценка\n{ONE};5\nЧувашский Язык;\n{ONE};3\n",
        f"{TERM} headings:1!=subject_title",
        "subject_title:1!4=Чувашский",
        "subject_title",
        ["Физика", "Чувашский"],
    ),
    "headings with averages": Case(
        f"ФИО;Оценка\nФизика;4,5\n{ONE};5\nЧувашский язык;3,5\n{TWO};3\n",
        f"{TERM} headings:1!=subject_title",
        "subject_title:1!4=Чувашский",
        "subject_title value",
        ["Физика 5", "Чувашский 3"],
    ),
    **{
        f"a second table below {corner or 'no word'}": Case(
            f"ФИО;Физика;Химия\n{ONE};5;4\n\n{corner};История;Музыка\n{TWO};3;2\n",
            f"{TERM} names:1.2!=A",
            "",
            "subject_title value",
            ["Физика 5", "Химия 4", "История 3", "Музыка 2"],
        )
        for corner in ("", "ФИО", "7б")
    },
    "a second table that nobody has mapped": Case(
        f"ФИО;Физика\n{ONE};5\n\n;Бряк\n{TWO};3\n",
        TERM,
        "table:1.2!=-",
        "subject_title value",
        ["Физика 5"],
    ),
    "headers that only contain a subject": Case(
        f"ФИО;Предметник;Средневековая история;English 10\n{ONE};Котова;5;4\n",
        f"{TERM} marks:1!=C-D",
        "subject_title:1!C=История subject_title:1!D=English",
        "subject_title value",
        ["История 5", "English 4"],
    ),
    "a school's name in the column of terms": Case(
        f"ФИО;Term;Физика\n{ONE};Summer Hill School;5\n",
        YEAR,
        "'term:1!B:summer hill school=year'",
        "term",
        ["year"],
    ),
}


def read(sheet: str | bytes, form: str) -> Reading:
    return judge(
        read_sheets(sheet.encode() if isinstance(sheet, str) else sheet, "list"), answers(form)
    ).reading


@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
def test_all_that_is_missing_is_asked_at_once_and_the_answers_give_the_true_records(case: Case) -> None:
    before, after = read(case.sheet, case.form), read(case.sheet, f"{case.form} {case.asked}")
    assert {question.key for question in (*before.questions, *before.unsure)} == answers(case.asked).keys()
    assert (after.questions, after.unsure, after.refused) == ([], [], {})
    assert [" ".join(row.cells[name] for name in case.fields.split()) for row in after.rows] == case.records
    assert all(row in after.rows for row in before.rows)


@pytest.mark.parametrize(
    ("levels", "day", "signed"),
    [("33", "2027-01-11", ["3"]), ("33", "2027-08-30", []), ("33", "later", []), ("34", "2027-01-11", [])],
)
def test_the_register_gives_the_year_of_an_unmixed_class_for_one_school_year(
    levels: str, day: str, signed: list[str]
) -> None:
    pupils = [
        KnownPupil(name, name, (("2026/2027", "Otters"),), level=level)
        for name, level in zip((ONE, TWO), levels, strict=True)
    ]
    school = replace(school_of({"register": "empty"}), pupils=PupilFinder(pupils))
    file = read_sheets(b"Name,Class\nLately Lou,Otters\n", "list")
    reading = read_file(file, school, answers(f"{CLASSES} date={day}"))
    assert [row.cells["class_level"] for row in reading.rows] == signed
    assert bool(reading.questions) != bool(signed)


def test_a_second_column_for_one_field_is_refused() -> None:
    reading = read(f"{OLYMPIAD}\nФИО;Бег;Прыжки\n{ONE};1;2\n", f"{AWARD} column:1!B=result column:1!C=result")
    assert (reading.refused.keys(), reading.rows) == ({("column", "1!C")}, [])


def test_a_school_s_own_marks_are_marks_in_its_spelling() -> None:
    """EXC also stands for "excused"."""
    file = read_sheets(f"Name;Art\n{ONE};secure\n{TWO};EXC\n".encode(), "art.csv")
    listed = {"secure": "Secure", "exc": "EXC"}
    school = replace(school_of({"register": "small-ru"}), own_mark=lambda text: listed.get(text.lower(), ""))
    rows = read_file(file, school, answers(f"{TERM} scale=own")).rows
    assert [row.cells["value"] for row in rows] == ["Secure", "EXC"]


@pytest.mark.parametrize("language", LANGUAGES)
def test_a_file_with_the_labels_of_our_pages_and_all_values_needs_no_answer(language: Language) -> None:
    """A title changes nothing. With a further column or a value less, all its columns are ignored."""
    names = ("local_id", "school_year", "term", "subject_title", "scale", "value")
    header = ";".join(in_language(texts()["label"][name], language) for name in names)
    row = "7a-01;2026/2027;q1;Чувашский язык;ru5;5"
    assert [len(read(f"{title}{header}\n{row}\n", "").rows) for title in ("", "Autumn\n")] == [1, 1]
    others = (
        f"{header};Sort\n{row};target",
        f"{header.rpartition(';')[0]}\n{row[:-2]}",
    )
    assert [read(text, "").mapped for text in others] == 2 * [set()]


@pytest.mark.parametrize(
    ("header", "facts", "kept"),
    [
        ("Letter Grade", "subject_title:1!B=French term:1!B=t1 school_year:1!B=2026/2027", ""),
        ("Letter Grade", "'subject_title:letter grade=French' term=t1 school_year=2026/2027", ""),
        (
            "French Autumn term (Real)",
            "subject_title:1!B=French term:1!B=t1",
            "subject_title:1!B=French term:1!B=t1",
        ),
        ("French Autumn term (Real)", "subject_title:1!B=History term:1!B=t2", ""),
    ],
)
def test_a_saved_mapping_has_only_the_facts_that_a_header_names(header: str, facts: str, kept: str) -> None:
    file, school = (
        read_sheets(f"Name;{header}\n{ONE};5\n".encode(), "list"),
        school_of({"register": "small-ru"}),
    )
    mapping = "kind=subject_result scale=ru5 column:1!A=name column:1!B=value"
    saved = mapping_of(read_file(file, school, answers(f"{mapping} {facts}")), file, school)
    assert saved.answers == answers(f"{mapping} {kept}")


def test_a_saved_mapping_belongs_to_one_exact_header_with_its_digits() -> None:
    school = school_of({"register": "small-ru"})
    first, titled, other = (
        read_sheets(f"{top}\n{ONE};5\n".encode(), "list")
        for top in ("ФИО;1 четверть", "7а\nФИО;1 четверть", "ФИО;2 четверть")
    )
    saved = mapping_of(read_file(first, school, answers(ALGEBRA)), first, school)
    assert [find_saved([saved], file, school) for file in (first, titled, other)] == [saved, saved, None]
