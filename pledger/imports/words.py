"""Knows the words of headers and titles: terms, school years, days, names of columns, signs for a missing
mark.

Only whole words count, and similar words do not match: a person is asked about each unknown word. The words
are Russian, English, German and French, as school programs write them.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import cached_property, lru_cache
from operator import itemgetter

_HUMP = re.compile(
    r"(?<=[a-zа-я])(?=[A-ZА-Я])|(?<=[a-z])(?=\d[A-Z])|(?<=\d)(?=[A-Z][a-z])|(?<=[a-z]{4})(?=\d)"
)


_ACCENTS = str.maketrans(
    "ё_áàâäãåąćčçďéèêëěęíìîïłñńňóòôöõøőřśšťúùûüůűýźżž", "е aaaaaaacccdeeeeeeiiiilnnnooooooorsstuuuuuuyzzz"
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
    terms |= {{"au": "t1", "sp": "t2", "su": "t3"}[season[:2]] for season in _SEASON.findall(text)}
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


MONTH = re.compile(
    r"(?:январ|феврал|март|апрел|ма[йя]|июн|июл|август|сентябр|октябр|ноябр|декабр|january|february|march"
    r"|april|may"
    r"|june|july|august|september|october|november|december)\w*(?: 20\d\d)?"
)
"""The header of a column with marks of single days."""
SINGLE_DAY = re.compile(r"\d\d?\.\d\d")


# Columns


class WordList:
    """Words, separated by commas, that are searched as whole words; ``*`` stands for any ending."""

    def __init__(self, words: str) -> None:
        """Store the words. The pattern is compiled at its first use."""
        self._words = words

    @cached_property
    def pattern(self) -> re.Pattern[str]:
        """The pattern for any of the words. It is made at its first use, because all lists take 0.05 s."""
        words = filter(None, (word.strip() for word in " ".join(self._words.split()).split(",")))
        shapes = "|".join(
            re.escape(word).replace(r"\*", r"[^\W_]*").replace(r"\ ", r"[\W_]*")
            for word in sorted(words, key=len, reverse=True)
        )
        return re.compile(rf"(?<![^\W_])(?:{shapes})(?![^\W_])")

    def search(self, text: str) -> re.Match[str] | None:
        """Return the first of the words in a text, or None."""
        return self.pattern.search(text)


COLUMNS: Mapping[str, WordList] = {
    name: WordList(words)
    for name, words in {
        "surname": "фамилия, last name, lastname, surname, family name, familyname, nom de famille, nachname",
        "first_name": "имя, first name, firstname, given name, givenname, forename, prenom, vorname",
        "patronymic": "отчество, middle name, middlename",
        "local_id": """local id, личный номер, личный код, личное дело, код ученика, код учащегося, student
            number, student num, other id, sourced id, student sourced id, sis user id, id number,
            admission number, upn, id""",
        "name": """фио, ф и о, ученик*, учащ*, обучающ*, воспитанник, участник, фамилия имя*, фамилия и*,
            список класса, ребен*, student*, pupil*, name, learner, lastfirst, eleve, nom, schuler*,
            alumno*, jmeno, nazwisko i imie, leerling*""",
        "subject_title": """предмет*, дисциплин*, код предмета, subject*, subject title, course name, course,
            fach, matiere, line item sourced id""",
        "class": """класс, класс обучения, группа класс, class, homeroom, tutor group, reg, registration form,
            form, klasse*, klas, classe, trida, unidad""",
        "class_level": "параллель, класс уровень, year group, grade level, class level, grades",
        "letter": "литера, буква",
        "org_id": "код школы, код организации, org id, school id",
        "school": """школа, оу, образовательная организация, наименование оу, полное наименование оо, school,
            school name""",
        "term": """четверть, период*, триместр, полугодие, отч период, четв, чтв, чет, трим, полуг, term, term
            name, store code, marking period, reporting period, semester, trimestre, halbjahr, abschnitt""",
        "school_year": "учебный год, уч год, год обучения, school year, academic year, schuljahr",
        "result_type": "вид оценки, вид отметки, result type",
        "scale": "шкала, scale",
        "date": """дата*, date, datum, score date, окончен, дата окончания, завершен, дата завершения,
            completed on, end date, completion date""",
        "title": """мероприятие, конкурс, олимпиада, вид спорта, спорт, программа, программа обучения, курс,
            наименование программы*, вид документа, event, contest, competition, sport, discipline, programme,
            program, title""",
        "result": """статус*, награда, диплом, степень*, тип диплома, результат участия, место, знак, значок,
            award, status, place, rank, platz, badge""",
        "level": "уровень, этап, level",
        "stage": "ступень, уровень образования, stage",
        "hours": "часов, часы, кол во часов, количество часов, срок обучения часов, hours",
        "awarded_by": "исполнитель, организатор, центр, provider, awarded by",
        "document_no": """номер документа, № документа, номер диплома, приказ, номер приказа, № приказа,
            certificate number, document no""",
        "days_possible": """учебных дней, дней в периоде, всего учебных дней, days possible, school days,
            possible sessions, sessions possible""",
        "missed": """пропущено дней, дней пропущено, всего пропущено дней, пропущено всего, пропуски всего,
            всего пропусков, дней, days absent, days missed, absences, total absences""",
        "present": "присутствовал*, посещено, посещено дней, дней посещено, present, days present, attended",
        "excused": """по уважительной, уваж, уважительные, по уважительной причине, пропуски уваж, excused,
            authorised*, authorized*""",
        "unexcused": """без уважительной, без причины, неуваж, неуважительные, без уважительной причины,
            пропуски неуваж, unexcused, unauthorised, unauthorized""",
        "entry_type": "вид зачисления, способ зачисления, entry type",
    }.items()
}
"""Field to the headers of its column. If two fields match, the longer header wins, then the first field."""
OTHER_CLASS = re.compile(r"участия|выступает|разряд")
"""Headers that also contain "class", but mean the class for which a pupil takes part in a contest, or a
sports grade."""

PERSONAL = WordList(
    """пол, дата рождения, рожд*, телефон*, смс, адрес*, почт*, снилс, серия*, паспорт*, инн, гражданств*,
    родител*, логин, пароль, сертификат, возраст, уин, активирован, населенный*, улиц*, дом, корпус,
    квартира, тип документа, серия документа, учитель, педагог, классный руководитель, инвалид*, овз,
    льгот*, национальн*, sex, gender, birth*, date of birth, dob, phone, mobile, sms, address, email, e
    mail, parent*, guardian*, login*, username, password, age, pp eligible, ethnic*, ethnicity, sen,
    fsm, eal, preferred*, teacher*, geburts*, benutzer, ne e le, geschlecht, sexo, telefono*, correo*,
    direccion, dni*, fecha de nacimiento, primer tutor, segundo tutor"""
)
"""Headers of personal data that must not be read."""

NO_FINAL = WordList(
    """ср, средн*, средневзвеш*, взв, прогноз*, коммент*, замечани*, примечан*, прим, пропуск*, пропущ*,
    посещ*, опозд*, болезн*, задани*, домашн*, дз, контрольн*, самостоят*, тест*, экз*, процент*,
    максимум, вес, качество*, успеваемость, рейтинг, прививк*, питани*, поведение*, предыдущ*, вариант,
    балл за*, дней, уваж, уважительн*, неуваж*, без уваж*, без причин*, дни, количество, кол во, число,
    пятерок, четверок, троек, двоек, на 5, на 4, на 3, сор*, соч, место, предварит*, промежут*, пробн*,
    срез*, диагност*, впр, average, avg, mean, attendance, effort, eff, att, attitude, current,
    interim, progress, target, predicted, comment*, remark*, absen*, assignment*, quiz*, exam*,
    unposted, points, weight, read only, previous, prior, days, denominator, obtainable, maximum, max
    points, rank, place, platz, mock, expected, gpa, ects, credit*, class average, min, max,
            median, gemiddelde, sr,
    appreciation*, note de vie, com, bemerkung*"""
)
"""Words in headers of columns whose numbers can look like marks but are not final marks."""
FINAL = WordList(
    """итог*, за период, годов*, оценка за период, отметка за период, final*, overall, total, report grade,
    override, gesamtnote, zeugnisnote, endnote, note finale, moyenne generale, rapportcijfer*, баға"""
)
"""Words in headers of final marks."""
MARK = WordList(
    """оценк*, отметк*, балл*, аттестац*, результат*, grade*, mark*, score*, percent*, pct, result*, value,
    note, noten"""
)
FILLER = WordList(
    """четверть, четверти, период*, наименование*, за, по, и, предмет*, по предметам, учебные периоды, учебный
    период, оценок, отметок, группа, гр, подгруппа, язык*, год, subject, subjects, term, period, the,
    of, real, percentage, grading, student, course, group"""
)
"""Words that do not change the meaning of a header."""
_NO_WORD = re.compile(r"[\W\d_]+")


def unknown_in(header: str) -> str:
    """Return the words of a header that the program does not know. ``header`` is `plain`, without the
    subject."""
    header = header.replace(" / ", " ")
    for pattern in (_TERM, _CODE, _SEASON, _YEARS, FINAL.pattern, MARK.pattern, FILLER.pattern):
        header = pattern.sub(" ", header)
    if _SHORT.fullmatch(" ".join(header.replace("/", " ").split())):
        return ""
    return " ".join(_NO_WORD.sub(" ", header).split())


@lru_cache(maxsize=8192)
def field_called(header: str) -> str:
    """Return the field that a header names; "" if the header names no field."""
    plain_header = plain(header)
    if not plain_header or len(plain_header) > HEADER_CHARS_MAX:
        return ""
    matches = (
        (len(match[0]), name) for name, words in COLUMNS.items() if (match := words.search(plain_header))
    )
    return max(matches, key=itemgetter(0), default=(0, ""))[1]


HEADER_CHARS_MAX = 80
"""Most characters of a header. A longer text is a sentence."""


# Rows

TOTAL = re.compile(
    r"(?:итого?|всего|сумма|средн|ср\.|качество|успеваемость|успевает|на «|отличник|хорошист|неуспевающ"
    r"|директор|учитель"
    r"|классный рук|кл\. ?рук|исполнитель|главный судья|судья|секретарь|председатель|подпись|дата|зам"
    r"|примечани"
    r"|максимальн|обученность|соу|степень обученн|не аттестован|условн|расшифров|составил|отч[её]т|выгруж"
    r"|кол(?:ичество|-во)"
    r"|mean|average|(?:group |class )?total|sum|count|points\b|class average|moyenne|durchschnitt)"
)
"""Begins a row that belongs to no pupil, unless the row names a pupil of the school."""
NO_MARK = re.compile(
    r"|н|нб|н/б|н/я|б|у|уп|п|о|оп|н/а|на|осв(?:об)?\.?|x|х|ex|n/a|na|abs\.?|disp\.?"
    r"|n\.? ?not|zw\.?|nkl\.?|nt|nn|в/к|-+|–|—|\.|exc|inc|absent"
    r"|excused|снята?|дискв"
    r"|dns|dnf|dsq|отсутствовала?|освобожден[ао]?|не ?аттестован[ао]?|н/?атт\.?|зв\.?"
)
"""Texts that stand in place of a missing mark."""
GONE = re.compile(
    r"(?<!\w)(?:выбыл|отчисл|отмен|переведен|withdrawn|left school|leaver|inactive|cancel|to ?be ?deleted"
    r"|deleted|void|trasladad|anulad|abgemeldet"
    r"|не стартовал|не явил|н/я(?!\w)|did not start|dns(?!\w))\w*"
)
"""Words that say that the pupil has left, or that the row is no longer valid."""
NOT_FINAL = re.compile(
    r"(?<!\w)(?:предварит|прогноз|промежут|текущ|пробн|срез|диагност|контрольн|впр(?!\w)|мониторинг"
    r"|тестирован|mock|predicted"
    r"|interim|expected|progress grade|zwischen)\w*"
)
"""Words in a title that say that the marks may not be the final marks of a term."""
EVENT = re.compile(
    r"этап|первенств|соревнован|олимпиад|конкурс|турнир|чемпионат|contest|olympiad|championship"
)
"""Words in a title that also says the level of the event."""
LESSONS = re.compile(r"урок|lesson|period absen|час")
"""Words that say that absences are counted in lessons. Records count days."""
SESSIONS = re.compile(r"session|half[- ]day")
"""Words that say that attendance is counted in half days, as in England."""
SPORT = re.compile(
    r"первенств|соревнован|кросс|забег|эстафет|спартакиад|турнир|чемпионат|протокол|race|championship|cup"
    r"|meet"
)
TASK = WordList("assignment name, points possible, due date, score type, название задания, срок сдачи")
"""Words above a table that say that its marks are for a single task."""

NUMBER = re.compile(r"(?<![\d.,])\d{1,4}(?![\d.,])")

# Words for fields with a fixed list of values


def _compile_meanings(**patterns: str) -> tuple[tuple[re.Pattern[str], str], ...]:
    """Return pairs of a compiled pattern and its value. A pattern matches only at the start of a word."""
    return tuple((re.compile(rf"(?<!\w)(?:{pattern})"), value) for value, pattern in patterns.items())


MEANINGS: Mapping[str, tuple[tuple[re.Pattern[str], str], ...]] = {
    "level": _compile_meanings(
        international=r"международн|international",
        interregional=r"межрегиональн|межзональн|inter-? ?regional",
        school=r"школьн(?!ик)|первенств\w* школы|школы|school(?!s)",
        municipal=r"муниципальн|районн|городск|окружн|municipal|district|town|local",
        regional=r"региональн|област|краев|республиканск|regional|county",
        national=r"заключительн|всероссийск\w*(?: этап|$)|федеральн|national",
    ),
    "entry_type": _compile_meanings(
        new=r"нов|впервые|new",
        transfer=r"перев[её]д|из другой|transfer",
        next_year=r"следующ|переш|next year",
    ),
    "result_type": _compile_meanings(
        exam_ege="егэ|exam ege", exam_oge="огэ|exam oge", term="term|четверт|период", year="year|годов|итог"
    ),
}
"""Field to pairs of a pattern and the value that it means. A pattern matches at the beginning of a word. The
first match counts."""


@lru_cache(maxsize=8192)
def meaning_of(field: str, text: str) -> str:
    """Return the value that a text means for a field with a fixed list of values; "" if there is none."""
    plain_text = plain(text)
    return next((value for pattern, value in MEANINGS.get(field, ()) if pattern.search(plain_text)), "")
