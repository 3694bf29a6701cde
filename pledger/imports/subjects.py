"""Finds school subjects in texts: subjects of curricula, and names that the school has
used."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from pledger.drafts.curricula import curricula
from pledger.imports.words import plain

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
        for subjects in curricula().values():
            for names in subjects:
                used_name = next((name for name in names if name in self.used), "")
                known_words |= {
                    plain(name.lstrip("~")): used_name or (names[0] if name[0] == "~" else name)
                    for name in names
                }
        known_words |= {plain(name): name for name in self.used}
        known_words |= {plain(word): meaning for word, meaning in meanings.items()}
        self._meanings = meanings
        self._known = known_words
        self._by_length = sorted((word for word in known_words if len(word) >= _ALONE), key=len, reverse=True)
        self._found = dict[str, tuple[str, str]]()

    def knowing(self, meanings: Mapping[str, str]) -> Subjects:
        """Return a copy that also recognises the words in ``meanings`` as subjects."""
        return Subjects({**self._meanings, **meanings}, self.used) if meanings else self

    def find(self, text: str) -> tuple[str, str]:
        """Return the subject that a text names in full ("" if there is none), and the rest of the text.

        The longest name wins: ``Родной русский язык`` is not ``Русский язык``. The subject may be `NOTHING`.
        """
        plain_text = plain(text)
        if plain_text not in self._found:
            self._found[plain_text] = self._find(plain_text)
        return self._found[plain_text]

    def _find(self, said: str) -> tuple[str, str]:
        """Search a subject: the whole text, then its parts between slashes, then the longest name inside the
        text."""
        if said in self._known:
            return self._known[said], ""
        for piece in said.split(" / "):
            if piece in self._known:
                return self._known[piece], said.replace(piece, " ", 1)
        for word in self._by_length:
            place = said.find(word)
            if place >= 0 and not _touches(said, place, len(word)):
                return self._known[word], f"{said[:place]} {said[place + len(word) :]}"
        return "", said


def _touches(text: str, place: int, size: int) -> bool:
    """Return whether a letter or digit stands directly before or after a part of a text."""
    return any(
        sign.isalnum() for sign in text[max(place - 1, 0) : place] + text[place + size : place + size + 1]
    )
