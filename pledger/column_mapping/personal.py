"""Recognises the columns that describe a person, such as her sex or address, and those that count the rows.

Such a column cannot make a row false, so nobody is asked about it. Any other header is asked about: a gap in
these words costs a question, and never a false record.
"""

import re
from collections.abc import Collection, Iterable, Sequence

from pledger.column_mapping.marks import mark_of
from pledger.column_mapping.words import plain

_DESCRIBES = re.compile(
    r"\b(?:gender|sex|age|dob|birth\w*|born|ethnic\w*|race|hispanic|nationality|citizenship|religion|faith"
    r"|languages?|tongue|house|boarder|boarding|room|locker|initials|salutation|pronouns?"
    r"|preferred|middle|known as|chosen|nickname|user ?name|login"
    r"|address|street|town|city|county|country|state$|post ?code|zip|(?:tele)?phone|mobile|e ?mail"
    r"|fsm\d?|frl|pp|premium|eal|ell|esl|lep|sen|send|iep|ehcp?|lac|looked after|in care|service child|carer"
    r"|gifted|disabilit\w+|disadvantaged|medical|allerg\w+|diet\w*|meals?|lunch|travel|transport|bus"
    r"|photo\w*|uln|uci|ssn|state id)\b"
    r"|\b(?:пол|возраст|снилс|инн|овз|язык|тел|смена|подвоз|питание|логин|полис|омс|город)\b"
    r"|\b(?:рожд|гражданств|национальн|адрес|телефон|почта|регистраци|прописк|жительств|проживани|район"
    r"|муниципалитет|населенн|паспорт|здоровья|инвалид|льгот|многодет|малообесп|малоимущ|опек|сирот|семьи)"
    r"|\bфиз\w* групп"
)
_IN_CLASS_LISTS = re.compile(
    r"^title$|\b(?:previous|last|feeder) school|\b(?:откуда прибыл|предыдущ|документ|свидетельств|удостовер)"
)
"""Matches more such headers. In a list of awards they may be about the award."""
_OF_ADULTS = re.compile(
    r"^(?:(?:class|form|homeroom|reg) )?(?:teacher|tutor)(?: name)?$"
    r"|\b(?:parent|guardian|mother|father|contact)"
    r"|\b(?:учител|наставник|руководител|родител|представител|мат(?:ь|ери)\b|от(?:ец|ца)\b)"
)
"""Matches the header of an adult's name. Above "yes" and "no" it may say that the row is the adult's own."""
_OF_RECORD = re.compile(
    r"\b(?:left|leav|exit|withdr|former|deceased|death|died|roll|active|role|delet|выб|отчисл|смерт|архив"
    r"|comment|note|remark|mark|grade|score|result|примечан|коммент|оценк|отметк|балл|результат)"
)
"""Matches a header that may be about the stay or the result after all: "Leaving house", "Parent's note"."""
_FLAG = re.compile(r"[yntfx01+*]|yes|no|true|false|да|нет")
_COUNTER = re.compile(r"(?:[№#n]|no|nr|row|serial|s no)(?: ?п ?п)?|п п|номер(?: по порядку)?|")


def describes_person(header: str, cells: Iterable[str], *, may_have_marks: bool) -> bool:
    """Return whether a column is known to say nothing about what is recorded, or about which rows count.

    ``may_have_marks`` is false for a class list. Elsewhere "Religion" may be a subject.
    """
    said = " ".join(re.findall(r"[\w№#]+", plain(header)))
    if _COUNTER.fullmatch(said):
        return counts_rows(list(cells))
    is_of_adult = _OF_ADULTS.search(said)
    is_of_pupil = _DESCRIBES.search(said) or (not may_have_marks and _IN_CLASS_LISTS.search(said))
    if _OF_RECORD.search(said) or not (is_of_adult or is_of_pupil):
        return False
    texts = {plain(text) for text in set(cells) if text.strip("-–—")}
    if is_of_adult and any(map(_FLAG.fullmatch, texts)):
        return False
    return not (may_have_marks and _may_be_subject(said, texts))


def _may_be_subject(header: str, texts: Collection[str]) -> bool:
    marks = [text for text in texts if mark_of(text) and text != "f"]  # F is also a sex
    return bool(marks) and header not in ("age", "возраст", "room") and 2 * len(marks) >= len(texts)


def counts_rows(cells: Sequence[str]) -> bool:
    """Return whether a column has 1, 2, 3 and so on. It may begin again, as it does for each class."""
    numbers = [text.removesuffix(".") for text in cells]
    before = ["0", *numbers]
    return len(cells) > 1 and all(
        text in ("1", str(int(last) + 1)) for last, text in zip(before, numbers, strict=False)
    )
