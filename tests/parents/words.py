"""Says a sentence, a title or a date as a parent must read it, in English or in Russian."""

import json
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import date

from node.pages.page import text_of

_CATALOGUE = json.loads(text_of("words.json"))
_RUSSIAN = {english: text for said in _CATALOGUE["said"].values() for english, text in said.items()}
_MONTHS = "января февраля марта апреля мая июня июля августа сентября октября ноября декабря"


def _russian_form(count: int) -> int:
    last = 0 if 10 < count % 100 < 20 else count % 10
    return {1: 0, 2: 1, 3: 1, 4: 1}.get(last, 2)


@dataclass(frozen=True)
class Words:
    language: str

    def __call__(self, sentence: str, **values: object) -> str:
        """Return an English sentence in this language, with its values."""
        said = {name: self.day(one) if isinstance(one, date) else one for name, one in values.items()}
        forms = (_RUSSIAN[sentence] if self.language == "ru" else sentence).split("~")
        form: str = forms[_russian_form(int(str(values["count"])))] if len(forms) > 1 else forms[0]
        return form.format(**said).replace("\xa0", " ")

    def day(self, day: date) -> str:
        month = _MONTHS.split()[day.month - 1] if self.language == "ru" else f"{day:%B}"
        return f"{day.day} {month} {day.year}"

    def title(self, sort: str, word: str) -> str:
        titles = _CATALOGUE["titles"][sort][word]
        english, russian = titles if isinstance(titles, list) else (word, titles)
        return str(russian if self.language == "ru" else english)

    def kinds(self, kinds: Iterable[str]) -> str:
        return "; ".join(self.title("kind", kind) for kind in kinds)

    def years(self, year: str, everything: str = "all years, including future years") -> str:
        return year[:5] + year[7:] if year else self(everything)
