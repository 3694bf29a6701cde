"""Knows the words of headers and titles: terms, school years, days, names of columns, signs for a missing
mark.

Only whole words count, and a header counts only if all its words are known. The words only fill in a reading
that a person could set alone, so an unknown word costs a question. Do not add words to mend a file.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import cached_property, lru_cache

_HUMP = re.compile(
    r"(?<=[a-zа-я])(?=[A-ZА-Я])|(?<=[a-z])(?=\d[A-Z])|(?<=\d)(?=[A-Z][a-z])|(?<=[a-z]{4})(?=\d)"
)


_ACCENTS = str.maketrans(
    "=ё_áàâäãåąćčçďéèêëěęíìîïłñńňóòôöõøőřśšťúùûüůűýźżž", " е aaaaaaacccdeeeeeeiiiilnnnooooooorsstuuuuuuyzzz"
)


@lru_cache(maxsize=65536)
def plain(text: str) -> str:
    """Return a text in the form in which texts are compared: small letters without accents, е for ё, single
    spaces.

    "courseName" becomes two words.
    """
    return " ".join(_HUMP.sub(" ", text).casefold().translate(_ACCENTS).split())


# Terms, years and days

_ENDING = r"(?:-?(?:й|я|ая|ый|е|ое|го|ой|er|e|ere|eme|eme|st|nd|rd|th|\.))?"
_NUMBER = rf"(?P<number>iv|iii|ii|i|[1-4]){_ENDING}"
_ORDINALS = {"перв": 1, "втор": 2, "трет": 3, "четверт": 4, "first": 1, "second": 2, "third": 3, "fourth": 4}
_ORDINAL = r"(?P<ordinal>перв|втор|трет|четверт(?=ая|ую|ой)|first|second|third|fourth)\w*"
_PART = (
    r"(?P<part>четверт[ьи]|тоқсан|чтв|четв|чет|чт|quarter|триместр\w*|трим|trimestre|trimester|trim|term|"
    r"полугоди[еяй]\w*|полуг|п/г|семестр\w*|сем|semester|semestre|halbjahr|half-?year|pololeti|okres)(?![^\W_])"
)
_TERM = re.compile(
    rf"(?<![\w/.,])(?:{_NUMBER}|{_ORDINAL})[\s\-–.]*{_PART}"
    rf"|{_PART.replace('<part>', '<part_first>')}\s*№?\s*(?P<number_last>iv|iii|ii|i|[1-4])(?![\w.,])"
)
_CODE = re.compile(r"(?<![^\W_])(q[1-4]|t[1-3]|s[12]|h[12]|hj[12])(?![^\W_])")
_SEASON = re.compile(r"(?<![^\W_])(aut(?:umn)?|spr(?:ing)?|sum(?:mer)?)(?![^\W_])")
_SHORT = re.compile(r"(?:за )?(iv|iii|ii|i|[1-4]) ?(ч|т|п)\.?")
_YEARLY = re.compile(
    r"год|за год|годов(?:ая|ой|ые|ых|ую)?\.?(?: (?:оценка|отметка|итог))?|год\. (?:оценка|отметка)"
    r"|итог года|итоговая за год|year|annual|full year|y1|ganzjahr|annee"
)
_OF_YEAR = re.compile(r"(?<!\w)(?:за год|годовы[ех] (?:отмет|оцен)|annual report)")
_ROMAN = {"i": 1, "ii": 2, "iii": 3, "iv": 4}
_TERMS_OF_YEAR = {"q": 4, "t": 3, "h": 2}


def _letter_of(part: str) -> str:
    """Return the first letter of a term's code: q for a quarter, t for a trimester, h for a half-year."""
    if part.startswith(("ч", "тоқсан", "quarter")):
        return "q"
    return "t" if part.startswith(("тр", "t")) else "h"


@lru_cache(maxsize=8192)
def terms_in(text: str) -> frozenset[str]:
    """Return all terms that a text names, in the form of records (``q1``, ``t3``, ``h2``, ``year``)."""
    text, terms = plain(text), set[str]()
    for match in _TERM.finditer(text):
        number, part = match["number"] or match["number_last"], match["part"] or match["part_first"]
        count = (_ROMAN.get(number) or int(number)) if number else _ORDINALS[match["ordinal"]]
        letter = _letter_of(part)
        if count <= _TERMS_OF_YEAR[letter]:
            terms.add(f"{letter}{count}")
    terms |= {("h" if code[0] == "s" else code[0]) + code[-1] for code in _CODE.findall(text)}
    seasons = _SEASON.findall(text) if text != "sum" else ()
    terms |= {{"au": "t1", "sp": "t2", "su": "t3"}[season[:2]] for season in seasons}
    if short := _SHORT.fullmatch(text):
        terms.add({"ч": "q", "т": "t", "п": "h"}[short[2]] + str(_ROMAN.get(short[1]) or short[1]))
    if _YEARLY.fullmatch(text) or (not terms and _OF_YEAR.search(text)):
        terms.add("year")
    return frozenset(terms)


_YEARS = re.compile(r"(?<!\d)(20\d\d)\s*[-–—/]\s*((?:20)?\d\d)(?![\d.])")


@lru_cache(maxsize=8192)
def years_in(text: str) -> frozenset[str]:
    """Return the school years in a text: ``2026/2027``. Years that do not follow each other are ignored."""
    return frozenset(
        f"{first}/20{last[-2:]}"
        for first, last in _YEARS.findall(text)
        if int(last[-2:]) == (int(first) + 1) % 100
    )


_MONTHS = (
    ("янв", "фев", "мар", "апр", "мая", "июн", "июл", "авг", "сен", "окт", "ноя", "дек"),
    ("jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"),
)
_DAYS = (
    re.compile(r"(?<!\d)(?P<day>\d\d?)\.(?P<month>\d\d?)\.(?P<year>20\d\d|\d\d)(?!\d)"),
    re.compile(r"(?<!\d)(?P<day>1[3-9]|2\d|3[01])/(?P<month>\d\d?)/(?P<year>20\d\d)(?!\d)"),
    re.compile(r"(?<!\d)(?P<month>\d\d?)/(?P<day>1[3-9]|2\d|3[01])/(?P<year>20\d\d)(?!\d)"),
    re.compile(r"(?<!\d)(?P<day>\d\d?)/(?P<month>(?P=day))/(?P<year>20\d\d)(?!\d)"),
    re.compile(r"(?<!\d)(?P<year>20\d\d)[-/](?P<month>\d\d?)[-/](?P<day>\d\d?)(?!\d)"),
    re.compile(r"(?<!\d)(?P<day>\d\d?)[»\"]?\s+(?P<name>[а-яa-z]{3})[а-яa-z]*\.?\s+(?P<year>20\d\d)"),
    re.compile(r"\b(?P<name>[a-z]{3})[a-z]* (?P<day>\d\d?), (?P<year>20\d\d)"),
)


@lru_cache(maxsize=8192)
def days_in(text: str) -> tuple[str, ...]:
    """Return the days in a text, as ``2026-09-01``. ``03/04/2026`` can mean two days and is ignored."""
    text, days = plain(text), dict[str, None]()
    for pattern in _DAYS:
        for match in pattern.finditer(text):
            parts = match.groupdict()
            month, day = int(parts.get("month") or 0), int(parts["day"])
            for names in _MONTHS if "name" in parts else ():
                month = names.index(parts["name"]) + 1 if parts["name"] in names else month
            if 1 <= month <= 12 and 1 <= day <= 31:
                days[f"20{parts['year'][-2:]}-{month:02}-{day:02}"] = None
    return tuple(days)


SLASHED_DAY = re.compile(r"(\d\d?)/(\d\d?)/(20\d\d)")
SINGLE_DAY = re.compile(r"\d\d?\.\d\d")
NUMBER = re.compile(r"(?<![\d.,])\d{1,4}(?![\d.,])")


# Lists of words

_INFLECTION = r"(?:(?:[аеиоуыюяйь]{1,2}|и?[аеиоыя](?:м|х|в|ми|го|му))(?:ся)?|e?[sn]|[aeo]|in|innen)?"


class WordList:
    """Whole words, separated by commas. ``*`` stands for the ending of a case, a gender or a plural."""

    def __init__(self, words: str) -> None:
        """Store the words. The pattern is compiled at its first use, because all lists take 0.05 s."""
        self.words = tuple(filter(None, (" ".join(word.split()) for word in words.split(","))))

    @cached_property
    def pattern(self) -> re.Pattern[str]:
        """The pattern for any of the words in a `plain` text."""
        shapes = "|".join(
            re.escape(word).replace(r"\*", _INFLECTION).replace(r"\ ", r"[\W_]*")
            for word in sorted(self.words, key=len, reverse=True)
        )
        return re.compile(rf"(?<![^\W_])(?:{shapes})(?![^\W_])")

    def search(self, text: str) -> str:
        """Return the first of the words in a text, or ""."""
        match = self.pattern.search(plain(text))
        return match[0] if match else ""

    def without(self, text: str) -> str:
        """Return a `plain` text without the words."""
        return self.pattern.sub(" ", text)


MONTH = WordList(
    """январ*, феврал*, март*, апрел*, май, мая, июн*, июл*, август*, сентябр*, октябр*, ноябр*, декабр*,
    january, february, march, april, may, june, july, august, september, october, november, december"""
)
"""The header of a column with marks of single days."""

COLUMNS: Mapping[str, WordList] = {
    name: WordList(words)
    for name, words in {
        "surname": "фамилия, last name, surname, family name, nom de famille, nachname",
        "first_name": "имя, first name, given name, forename, prenom, vorname",
        "patronymic": "отчество, middle name",
        "local_id": """local id, личный номер, личный код, личное дело, код ученика, код учащегося, student
            number, student num, other id, sourced id, student sourced id, sis user id, id number,
            admission number, pupil number, pupil no, номер ученика, upn, id""",
        "name": """фио, ф и о, ученик*, учащ*, обучающ*, воспитанник*, участник*, фамилия имя, фамилия и
            имя, фамилия имя отчество, фамилия и о, фамилия инициалы, список класса, ребенок, ребенка,
            student*, pupil*, name, learner, last first, eleve, nom, schuler*, alumno, jmeno, nazwisko i
            imie, leerling*""",
        "subject_title": """предмет*, дисциплин*, код предмета, subject*, subject code, subject title, course,
            fach, matiere, line item sourced id""",
        "class": """класс, класс обучения, группа класс, class, homeroom, tutor group, reg, registration form,
            form, klasse*, klas, classe, trida, unidad""",
        "class_level": "параллель, класс уровень, year group, grade level, class level, grades",
        "letter": "литера, буква",
        "org_id": "код школы, код организации, org id, school id",
        "school": """школа, оу, образовательная организация, полное наименование оо, school""",
        "term": """четверть, период*, триместр, полугодие, отч период, четв, чтв, чет, трим, полуг, term,
            store code, marking period, reporting period, semester, trimestre, halbjahr, abschnitt""",
        "school_year": "учебный год, уч год, год обучения, school year, academic year, schuljahr",
        "result_type": "вид оценки, вид отметки, result type",
        "scale": "шкала, scale",
        "status": "статус*, status",
        "date": "дат*, date, datum, score date",
        "last_day": """окончен, дата окончания, завершен, дата завершения, completed on, end date,
            completion date, date completed""",
        "title": """title, название, достижени*, мероприяти*, конкурс*, олимпиад*, соревновани*, проект*,
            тема, вид документа, тип документа об образовании, contest, competition, achievement, project,
            activity, qualification, certificate type""",
        "programme": "программ*, программа обучения, курс, кружок, programme, program",
        "event": "event, discipline, sport, вид спорта, спорт",
        "award": "award*, prize, награда, приз, диплом, тип диплома, грамота",
        "category": "category, section, категория, номинация, ступен*",
        "place": "place, position, rank, platz, место",
        "result": """result, outcome, medal, badge, результат*, результат участия, итог, степен*, медаль,
            знак*, значок""",
        "level": "уровень, этап, level",
        "awarded_by": """awarded by, issued by, awarding, organiser, organizer, provider, организатор*,
            исполнитель, центр, кем выдан*, кто выдал, кто наградил""",
        "hours": "часов, часы, кол во часов, количество часов, срок обучения часов, hours",
        "document_no": """document no, document number, certificate no, certificate number, order no, приказ,
            номер документа, № документа, номер диплома, № диплома, номер приказа, № приказа""",
        "stage": "уровень образования, stage",
        "entry_type": "вид зачисления, способ зачисления, entry type",
        "exit_type": """причина выбытия, причина отчисления, вид выбытия, exit type, reason for leaving,
            leaving reason""",
        "left_on": "дата выбытия, дата отчисления, date of leaving, leaving date, date left, left on",
        "days_possible": """учебных дней, дней в периоде, всего учебных дней, days possible, school days,
            possible sessions, sessions possible, possible attendances, possible""",
        "missed": """пропущено дней, дней пропущено, всего пропущено дней, пропущено всего, пропуски всего,
            всего пропусков, дней, days absent, days missed, absences, total absences""",
        "present": """присутствовал*, посещено, посещено дней, дней посещено, present,
            days present, attended, attendances""",
        "excused": """по уважительной, уваж, уважительные, по уважительной причине, пропуски уваж, excused,
            authorised, authorized, authorised absence*""",
        "unexcused": """без уважительной, без причины, неуваж, неуважительные, без уважительной причины,
            пропуски неуваж, unexcused, unauthorised, unauthorized, unauthorised absence*""",
    }.items()
}
"""What a column may contain, to the words of its header."""

PERSONAL = WordList(
    """пол, дата рождения, рожд, рождени*, телефон*, смс, адрес*, почт*, снилс, серия, паспорт*, инн,
    гражданств*, родител*, логин, пароль, сертификат, возраст, уин, активирован, населенн*, улиц*, дом,
    корпус, квартира, тип документа, учител*, педагог*, классный руководитель, инвалид*, овз, льгот*,
    национальност*, sex, gender, birth, birthday, birthdate, dob, phone, mobile, sms, address, e mail,
    parent*, guardian*, login*, username, password, age, pp eligible, ethnic, ethnicity, sen, fsm, eal,
    preferred, teacher*, geburtsdatum, benutzer, ne e le, geschlecht, sexo, telefono*, correo*, direccion,
    dni, fecha de nacimiento, primer tutor, segundo tutor"""
)
"""Words in headers of personal data that must not be read."""
_EXAM = "экз, экзамен*, exam*"
EXAM = WordList(_EXAM)
"""Words in a title that say that the marks may be those of an examination."""
NO_FINAL = WordList(
    f"""{_EXAM}, ср, средн*, средневзвешенн*, взв, прогноз*, комментар*, замечани*, примечани*, прим,
    пропуск*, пропущен*, посещаемост*, опоздани*, болезн*, задани*, домашн*, дз, контрольн*, самостоятельн*,
    тест*, процент*, максимум, вес, качеств*, успеваемость, рейтинг, прививк*, питани*, поведени*, предыдущ*,
    вариант, балл за, дней, уваж, уважительн*, неуваж, без причин*, дни, количество, кол во, число, пятерок,
    четверок, троек, двоек, на 5, на 4, на 3, сор, со р, соч, со ч, место, предварительн*, промежуточн*,
    пробн*, срез*, диагностик*, впр, average, avg, mean, attendance, effort, eff, att, attitude, current,
    interim, progress, target, predicted, comment*, remark*, absent, absence*, assignment*, quiz, quizzes,
    unposted, points, weight, read only, previous, prior, days, denominator, obtainable, maximum, rank, place,
    platz, mock, expected, gpa, ects, credit*, min, max, median, gemiddelde, sr, appreciation*, note de vie,
    com, bemerkung*"""
)
"""Words in headers of columns whose numbers can look like marks but are not final marks."""
FINAL = WordList(
    """итог*, итогов*, за период, годов*, final*, overall, total, report grade, override, gesamtnote,
    zeugnisnote, endnote, note finale, moyenne generale, rapportcijfer*, баға"""
)
"""Words in headers of final marks."""
MARK = WordList(
    """оценк*, отметк*, балл*, аттестаци*, результат*, grade*, mark*, score*, percent, pct, result*, value,
    note, noten"""
)
FILLER = WordList(
    """четверть, четверти, период*, наименовани*, за, по, и, предмет*, учебные периоды, учебный период,
    оценок, отметок, группа, гр, подгруппа, язык*, год, subject*, term, period, the, of, real, percentage,
    grading, student, course, group, legal"""
)
"""Words that do not change the meaning of a header."""
_NO_WORD = re.compile(r"[\W\d_]+")


def unknown_in(header: str) -> str:
    """Return the words and numbers of a `plain` header that say nothing about marks, terms and years."""
    header = header.replace(" / ", " ")
    for pattern in (_TERM, _CODE, _SEASON, _YEARS, FINAL.pattern, MARK.pattern, FILLER.pattern):
        header = pattern.sub(" ", header)
    header = " ".join(re.sub(r"[^\w+#]+", " ", header).split())
    return "" if _SHORT.fullmatch(header) else header


def has_words(text: str) -> bool:
    """Return whether a text has a letter."""
    return not _NO_WORD.fullmatch(f"{text} ")


@lru_cache(maxsize=8192)
def fields_in(header: str) -> tuple[str, ...]:
    """Return the keys of `COLUMNS` that have a word in a header, the one with the longest words first."""
    found = {name: len(word) for name, words in COLUMNS.items() if (word := words.search(header))}
    return tuple(sorted(found, key=lambda name: (name == "name", -found[name])))


@lru_cache(maxsize=8192)
def field_called(header: str) -> str:
    """Return the key of `COLUMNS` that a whole header names, or "".

    Words for the pupil may stand beside it, as in ``Student ID``.
    """
    found = fields_in(header)
    is_full_name = {"surname", "first_name"} <= set(found)
    for name in ("name",) if is_full_name else found:
        rest = plain(header)
        for known in (name, "name", *(("surname", "first_name", "patronymic") if is_full_name else ())):
            rest = COLUMNS[known].without(rest)
        if not has_words(FILLER.without(rest)):
            return name
    return ""


def is_total(text: str) -> bool:
    """Return whether a text consists of words about marks, as ``Средний балл`` does."""
    rest = COLUMNS["class"].without(NO_FINAL.without(plain(text)))
    return has_words(text) and not has_words(unknown_in(rest))


NO_MARK = re.compile(
    r"|н|нб|н/б|н/я|б|у|уп|п|о|оп|н/а|на|осв(?:об)?\.?|x|х|ex|n/a|na|abs\.?|disp\.?"
    r"|n\.? ?not|zw\.?|nkl\.?|nt|nn|в/к|-+|–|—|\.|exc|inc|absent"
    r"|excused|снята?|дискв"
    r"|dns|dnf|dsq|отсутствовала?|освобожден[ао]?|не ?аттестован[ао]?|н/?атт\.?|зв\.?"
)
"""Texts that stand in place of a missing mark."""
NO_RESULT = re.compile(
    r"(?:нет|no|none|nil|false|ложь|fail(?:ed)?|незачет|0+(?:[.,]0+)?|[-–—]+"
    r"|(?:не|без|not|did not)(?: \w+){1,2}"
    r"|(?:нет|no) (?:мест|наград|результат|award|prize|medal|place|result)\w*)\.?"
)
"""`plain` texts that say that a pupil has not got the achievement."""
YES = re.compile(r"да|yes|true|истина")
GONE = WordList(
    """выбыл*, отчислен*, отменен*, переведен*, withdrawn, left school, leaver, inactive, cancelled,
    to be deleted, deleted, void, trasladad*, anulad*, abgemeldet, не стартовал*, не явил*, не явилась, н/я,
    did not start, dns"""
)
"""Words that say that the pupil has left, or that the row is no longer valid."""
NOT_FINAL = WordList(
    """предварительн*, прогноз*, промежуточн*, текущ*, пробн*, срез*, диагностик*, диагностическ*, контрольн*,
    впр, мониторинг*, тестировани*, mock, predicted, interim, expected, progress grade, zwischenzeugnis"""
)
"""Words in a title that say that the marks may not be the final marks of a term."""
EVENT = WordList(
    """этап*, первенств*, соревновани*, олимпиад*, конкурс*, турнир*, чемпионат*, кросс, забег*, эстафет*,
    спартакиад*, протокол*, contest, olympiad, championship*, race, cup, meet"""
)
"""Words in the title of a list of awards."""
LESSONS = WordList("урок*, lesson*, period absence*, час*")
"""Words that say that absences are counted in lessons. Records count days."""
SESSIONS = WordList("session*, half day*")
"""Words that say that attendance is counted in half days, as in England."""
TASK = WordList("assignment name, points possible, due date, score type, название задания, срок сдачи")
"""Words above a table that say that its marks are for a single task."""
RESULT = WordList(
    """победител*, призер*, лауреат*, дипломант*, гран при, участник*, участие, похвальн*, золот*, серебрян*,
    серебро, бронз*, бронзов*, степен*, место, winner, prizewinner, runner up, participant, finalist, gold,
    silver, bronze"""
)
BESIDE_RESULT = WordList(
    "диплом, грамота, сертификат, знак, медаль, абсолютн*, i, ii, iii, е, й, award, medal, badge, certificate"
)

_MEANINGS: Mapping[str, Mapping[str, WordList]] = {
    "level": {
        "international": WordList("международн*, international"),
        "interregional": WordList("межрегиональн*, межзональн*, inter regional"),
        "school": WordList("школьн*, первенств* школы, school"),
        "municipal": WordList("муниципальн*, районн*, городск*, окружн*, municipal, district, town, local"),
        "regional": WordList("региональн*, областн*, краев*, республиканск*, regional, county"),
        "national": WordList("заключительн*, всероссийский, федеральн*, national"),
    },
    "entry_type": {
        "new": WordList("нов*, впервые, new"),
        "transfer": WordList("перевод, переведен*, из другой школы, transfer"),
        "next_year": WordList("следующий класс, перешел, перешла, next year"),
    },
    "exit_type": {
        "transferred": WordList("перевод, переведен*, в другую школу, transfer, transferred"),
        "completed": WordList("окончил*, окончание, completed"),
        "graduated": WordList("выпуск, выпускник*, выпускниц*, graduated"),
    },
    "result_type": {
        "exam_ege": WordList("егэ"),
        "exam_oge": WordList("огэ"),
        "term": WordList("четверт*, четвертн*, период*"),
        "year": WordList("годов*, итог*, итогов*"),
    },
}
"""Field with a fixed list of values, to the words for each value."""


def meanings_in(field: str, text: str) -> list[str]:
    """Return the values of a field that have a word in a text."""
    return [value for value, words in _MEANINGS.get(field, {}).items() if words.search(text)]


def meaning_of(field: str, text: str) -> str:
    """Return the value of a field that a whole cell names, such as ``школьный этап``; else ""."""
    for value in meanings_in(field, text):
        if not has_words(COLUMNS[field].without(_MEANINGS[field][value].without(plain(text)))):
            return value
    return ""
