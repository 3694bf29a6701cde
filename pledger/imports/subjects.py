"""Knows the names of subjects: those of curricula, and those in the school's list."""

from __future__ import annotations

from collections.abc import Iterable

from ledger.sentence import Sentence
from pledger.drafts.curricula import curricula
from pledger.drafts.names import similar_names
from pledger.imports.words import plain

NOTHING = "-"
"""The meaning of a word that is to be ignored."""


class Subjects:
    """Looks up subjects by any of their names."""

    def __init__(self, used: Iterable[str] = ()) -> None:
        """Index the names of subjects. ``used`` is the school's list, whose spelling wins."""
        self.used = tuple(used)
        known_words = dict[str, str]()
        spellings = {plain(name.replace("&", "and")): name for name in reversed(self.used)}
        for subjects in curricula().values():
            for names in subjects:
                used_name = next(filter(None, (spellings.get(plain(name)) for name in names)), "")
                known_words |= {
                    plain(name.lstrip("~")): used_name or (names[0] if name[0] == "~" else name)
                    for name in names
                }
        self._known = known_words | {plain(name): name for name in self.used}

    def find(self, text: str) -> str:
        """Return the subject that a whole text is, or "": ``Татарская литература`` is not ``Литература``."""
        return self._known.get(plain(text), "")

    def is_new(self, text: str) -> bool:
        """Return whether neither the school's list nor a curriculum has a subject in this spelling."""
        return text not in self.used and self.find(text) != text

    def similar(self, text: str) -> str:
        """Return the subject that a new one may be a misspelling of, or "". The school's own come first."""
        found = [self._known[name] for name in similar_names(plain(text), self._known)]
        return self.find(text) or min(found, key=lambda name: name not in self.used, default="")

    def question(self, text: str) -> Sentence:
        """Return the question to ask before a new subject is used."""
        if similar := self.similar(text):
            return Sentence(
                "«{subject}» is not one of your subjects. Did you mean «{similar}»?", text, similar
            )
        return Sentence("«{subject}» is not one of your subjects yet. Is it spelled correctly?", text)
