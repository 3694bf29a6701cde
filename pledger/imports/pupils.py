"""Finds the pupil of each row in a table. If a row can mean several pupils, or none, a person decides."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from itertools import combinations
from typing import NamedTuple

from ledger.sentence import Sentence
from pledger.drafts.names import KnownPupil, is_called, loose
from pledger.imports.grid import Grid
from pledger.imports.questions import LATER, Form, SchoolData, UnsurePupil
from pledger.imports.subjects import NOTHING
from pledger.imports.words import plain

_CLASS_MIN = 3
"""Minimum number of recognised pupils from one class that is needed to infer which class a list means."""
_WHOLE_CLASS = 0.7
"""Share of a class that a list must have to be a list of this class."""


class Mention(NamedTuple):
    """The cells of a row that identify a pupil. A missing value is ""."""

    name: str
    local_id: str
    class_name: str
    school_year: str
    school: str


class PupilChooser:
    """Matches the rows of a table to the pupils of the class register."""

    def __init__(
        self,
        grid: Grid,
        mentions: Mapping[int, Mention],
        school: SchoolData,
        form: Form,
        *,
        has_schools: bool,
    ) -> None:
        """Look up the pupil of each row in the class register. ``mentions`` has the rows that need a pupil.

        ``has_schools`` is set if the rows of other schools were already filtered out by a column.
        """
        self._grid, self._mentions, self._school, self._form = grid, mentions, school, form
        by_id = school.pupils.by_id
        self._found = {
            mention: (by_id[mention.local_id],)
            if mention.local_id in by_id
            else school.pupils.called(mention.name)
            for mention in set(mentions.values())
        }
        self._sure = {mention: pupils[0] for mention, pupils in self._found.items() if len(pupils) == 1}
        is_mostly_unknown = 2 * sum(map(bool, self._found.values())) < len(self._found)
        self._is_mixed = is_mostly_unknown and not has_schools

    def choose(
        self, facts: Mapping[int, object], *, needs_notice: bool
    ) -> tuple[dict[int, str], list[UnsurePupil]]:
        """Return the local id (or `NOTHING`, to skip) for each unambiguous row, and the rows that need a
        decision.

        ``facts`` has equal values for rows that record the same fact; two such rows with the same name may be
        two different children. ``needs_notice`` is set if records for a pupil who has left need a
        confirmation.
        """
        grid, main_class = self._grid, self._main_class()
        decided = {mention: self._narrow(mention, main_class, needs_notice) for mention in self._found}
        counts = Counter((decided[mention][0], facts[row]) for row, mention in self._mentions.items())
        sizes, several = Counter(self._mentions.values()), self._written_differently()
        chosen, unsure = dict[int, str](), dict[str, UnsurePupil]()
        is_answered = any(name == "pupil" for name, _ in self._form.answers)
        for row, mention in self._mentions.items():
            pupils, why = decided[mention]
            is_by_id = mention.local_id in self._school.pupils.by_id
            is_twice = bool(pupils) and not is_by_id and counts[pupils, facts[row]] > 1
            if not why and (is_twice or pupils[0].local_id in several):
                why = Sentence("this name is listed twice: are these two children?")
            if not why and not is_answered:
                chosen[row] = pupils[0].local_id
                continue
            name = mention.name or mention.local_id
            abouts = [
                grid.about_row(row),
                f"{grid.key}!{plain(name)}",
                f"{grid.key}!{plain(f'{name} {mention.class_name}')}",
            ]
            answer = self._answer(abouts) or ("" if pupils else self._form.answer("pupil", *grid.about))
            if answer not in ("", LATER) or not why:
                chosen[row] = answer if answer not in ("", LATER) else pupils[0].local_id
                continue
            about = abouts[-1] if sizes[mention] > 1 and name and not is_twice else abouts[0]
            if about not in unsure:
                likely = pupils or tuple(self._school.pupils.near(name))
                unsure[about] = UnsurePupil(
                    about=about,
                    name=name,
                    file=grid.file,
                    rows=[],
                    pupils=likely,
                    why=why,
                    is_later=bool(answer),
                )
            unsure[about].rows.append(row)
        return chosen, list(unsure.values())

    def _answer(self, abouts: Sequence[str]) -> str:
        """Return the pupil that the user chose for a row; mark an unknown local id as an invalid answer."""
        answer = self._form.answer("pupil", *abouts)
        if pupil := self._school.pupils.by_id.get(answer):
            return pupil.local_id
        if answer not in ("", NOTHING, LATER):
            self._form.refuse("pupil", abouts, Sentence("no pupil has this local id"))
            return ""
        return answer

    def _written_differently(self) -> set[str]:
        """Return the pupils whom the table names in two ways that cannot both be right."""
        names = dict[str, set[str]]()
        for mention, pupil in self._sure.items():
            names.setdefault(pupil.local_id, set()).add(mention.name)
        return {
            local_id
            for local_id, written in names.items()
            if not all(is_called(name, other) for name, other in combinations(written, 2))
        }

    def _narrow(
        self, mention: Mention, main_class: str, needs_notice: bool
    ) -> tuple[tuple[KnownPupil, ...], str]:
        """Return the pupils that a row may refer to, and the reason to ask the user ("" if the match is
        certain)."""
        pupils, class_name = self._found[mention], mention.class_name
        if not pupils:
            return (), Sentence("not in the class register: who is it?")
        is_by_id = mention.local_id in self._school.pupils.by_id
        if is_by_id and mention.name and not is_called(pupils[0].name, mention.name):
            why = Sentence(
                "{local_id} is {name} in the class register", local_id=pupils[0].local_id, name=pupils[0].name
            )
            return pupils, why
        if class_name and not is_by_id:
            fitting = tuple(pupil for pupil in pupils if pupil.was_in(class_name, mention.school_year))
            if not fitting:
                meant = _only_class(
                    pupil for other, pupil in self._sure.items() if other.class_name == class_name
                )
                fitting = tuple(pupil for pupil in pupils if meant and loose(pupil.class_name) == meant)
            if not fitting:
                return pupils, Sentence("the class register has this name in another class: who is it?")
            pupils = fitting
        pupils = tuple(pupil for pupil in pupils if not pupil.has_left) or pupils
        if not class_name:
            pupils = tuple(pupil for pupil in pupils if loose(pupil.class_name) == main_class) or pupils
        pupils = tuple(pupil for pupil in pupils if pupil.school == mention.school) or pupils
        if len(pupils) > 1:
            return pupils, Sentence("this name matches {count} pupils: which one do you mean?", len(pupils))
        if self._is_mixed and not (class_name or is_by_id):
            return pupils, Sentence("most rows are from other schools: is this your pupil?")
        if pupils[0].has_left and needs_notice and not _is_from_before_leaving(mention, pupils[0]):
            return pupils, Sentence("the matching pupil has left the school: do you mean this pupil?")
        return pupils, ""

    def _main_class(self) -> str:
        """Return the class of the recognised pupils if the list covers most of that class, or else ""."""
        classes = {loose(pupil.class_name) for pupil in self._sure.values()}
        size = sum(loose(pupil.class_name) in classes for pupil in self._school.pupils.pupils)
        is_whole = len({pupil.local_id for pupil in self._sure.values()}) >= _WHOLE_CLASS * size
        return classes.pop() if len(classes) == 1 and is_whole else ""


def _is_from_before_leaving(mention: Mention, pupil: KnownPupil) -> bool:
    """Return whether a row names the class that a leaver had in the row's school year."""
    last_year = pupil.classes[-1][0] if pupil.classes else ""
    return "" < mention.school_year <= last_year and pupil.was_in(mention.class_name, mention.school_year)


def _only_class(pupils: Iterable[KnownPupil]) -> str:
    """Return the class of the pupils; "" if they are too few, or in several classes."""
    classes = {pupil.local_id: loose(pupil.class_name) for pupil in pupils}
    is_sure = len(classes) >= _CLASS_MIN and len(set(classes.values())) == 1
    return next(iter(classes.values())) if is_sure else ""
