"""Finds school subjects in texts: subjects of curricula, and names that the school has
used."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping

from pledger.drafts.curricula import curricula
from pledger.imports.words import plain, unknown_in

NOTHING = "-"
"""The meaning of a word that is to be ignored."""


_ALONE = 4
"""A name with fewer letters is a subject only if the text contains nothing else."""


class Subjects:
    """Finds subjects in texts. A subject with several names is returned under the name that the school has
    used."""

    def __init__(self, meanings: Mapping[str, str], used: Iterable[str] = ()) -> None:
        """Index the names of subjects.

        ``meanings`` maps words of files to subjects or `NOTHING`; ``used`` are the school's subjects.
        """
        self.used = tuple(dict.fromkeys((*used, *(name for name in meanings.values() if name != NOTHING))))
        known_words = dict[str, str]()
        spellings = {plain(name.replace("&", "and")): name for name in reversed(self.used)}
        for subjects in curricula().values():
            for names in subjects:
                used_name = next(filter(None, (spellings.get(plain(name)) for name in names)), "")
                known_words |= {
                    plain(name.lstrip("~")): used_name or (names[0] if name[0] == "~" else name)
                    for name in names
                }
        known_words |= {plain(name): name for name in self.used}
        known_words |= {plain(word): meaning for word, meaning in meanings.items()}
        self._meanings = meanings
        self._known = known_words
        self._by_length = sorted((word for word in known_words if len(word) >= _ALONE), key=len, reverse=True)
        self._found = dict[str, str]()

    def knowing(self, meanings: Mapping[str, str]) -> Subjects:
        """Return a copy that also recognises the words in ``meanings`` as subjects."""
        return Subjects({**self._meanings, **meanings}, self.used) if meanings else self

    def find(self, text: str) -> str:
        """Return the subject that a whole text names, or "". The subject may be `NOTHING`.

        Words about marks, terms and years may stand beside the name. Any other word or number may change the
        subject: ``Татарская литература`` is not ``Литература``.
        """
        said = plain(text)
        if said not in self._found:
            self._found[said] = self._known.get(said) or next(self._named_in(said), "")
        return self._found[said]

    def _named_in(self, said: str) -> Iterator[str]:
        lines = [line for line in said.split(" / ") if line in self._known]
        for name in (*lines, *self._inside(said)):
            rest, count = re.subn(rf"(?<!\w){re.escape(name)}(?!\w)", " ", said, count=1)
            is_ignored = self._known[name] == NOTHING and name in lines
            if count and (is_ignored or not unknown_in(rest)):
                yield self._known[name]

    def _inside(self, text: str) -> list[str]:
        said = plain(text)
        return [name for name in self._by_length if name in said]
