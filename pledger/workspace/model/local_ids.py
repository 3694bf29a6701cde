"""Makes up local ids: for children in a list without ids, and for a line whose id another pupil has.

A school may use any text as an id, also a text that looks made up. So only `Pupil.id_holder` and
`Pupil.is_former` say what has happened to a line. Lines that releases up to 0.3.0 have stored lack both
fields, and have only the suffixes `` (DAY)`` and ``-2``.
"""

import re
from collections.abc import Container, Mapping, Sequence
from dataclasses import replace
from itertools import count

from pledger.drafts.names import is_called, loose, own_words
from pledger.workspace.model.pupil import CLASS_CHARS_MAX, TEXT_MAX, Pupil

_DATED = re.compile(r"(?P<stem>.+) \((?P<day>\d{4}-\d\d-\d\d)\)(?:-\d+)*")
_NUMBERED = re.compile(r"(?P<stem>.+)-\d+")


def id_in_class(class_name: str, number: int) -> str:
    """Return the local id for a child who is enrolled without an id, such as ``7а-001``."""
    return f"{_class_prefix(class_name)}{number:03}"


def is_id_in_class(local_id: str, class_name: str) -> bool:
    """Return whether `id_in_class` may have made a local id."""
    return re.fullmatch(re.escape(_class_prefix(class_name)) + r"\d{3,}", local_id) is not None


def has_made_up_id(pupil: Pupil) -> bool:
    """Return whether a pupil was enrolled without a number, and has not got one since.

    Without a class in front, only three digits count: longer numbers are the school's own.
    """
    stem = pupil.local_id.rpartition("-")[0] if pupil.id_holder else pupil.local_id
    prefix, _, digits = stem.rpartition("-")
    classes = {loose(movement.facts.get("class", "")) for movement in pupil.enrolments}
    return not pupil.former_id and bool(re.fullmatch(r"\d{3}", digits)) and loose(prefix) in classes


def _class_prefix(class_name: str) -> str:
    stem = re.sub(r"^\W+", "", class_name)  # every id with # in front would be a fault
    return stem and f"{stem[:CLASS_CHARS_MAX]}-"


def as_former(line: Pupil, successor: Pupil) -> Pupil:
    """Return a leaver's line as the earlier stay of ``successor``, who takes over the local id."""
    local_id = _with_suffix(line.local_id, f" ({line.left_on})")
    return replace(line, local_id=local_id, id_holder=successor.pseudonym, is_former=True)


def add_line(pupils: dict[str, Pupil], line: Pupil, reserved: Container[str]) -> None:
    """Add a line to ``pupils``. If its local id is taken, one of the two lines gets a suffix such as ``-2``.

    That is the new line, unless a former stay has a pupil's id. No id with a suffix is among ``reserved``.
    """
    holder = pupils.get(line.local_id)
    if holder is None:
        pupils[line.local_id] = line
        return
    if holder.is_former and not line.is_former:
        pupils[line.local_id] = line
        displaced = holder
    else:
        displaced = replace(line, id_holder=line.id_holder or holder.pseudonym)
    numbered = (_with_suffix(line.local_id, f"-{number}") for number in count(2))
    free = next(local_id for local_id in numbered if local_id not in pupils and local_id not in reserved)
    pupils[free] = replace(displaced, local_id=free)


def _with_suffix(local_id: str, suffix: str) -> str:
    return local_id[: TEXT_MAX - len(suffix)] + suffix


def with_id_holders(lines: Sequence[Pupil]) -> tuple[Pupil, ...]:
    """Return a whole register's lines, with `Pupil.id_holder` worked out where an old release wrote none.

    A suffix only says which other line to look at. The names and days in both lines decide.
    """
    by_id = {line.local_id: line for line in reversed(lines)}  # enrolled pupils come first, and win
    return tuple(_with_id_holder(line, by_id) if line.id_holder is None else line for line in lines)


def _with_id_holder(line: Pupil, by_id: Mapping[str, Pupil]) -> Pupil:
    dated = _DATED.fullmatch(line.local_id)
    if dated and (holder := by_id.get(dated["stem"])):
        is_former = _came_back_as(line, holder, dated["day"])
        return replace(line, id_holder=holder.pseudonym if is_former else b"", is_former=is_former)
    numbered = _NUMBERED.fullmatch(line.local_id)
    if numbered and (holder := by_id.get(numbered["stem"])):
        return replace(line, id_holder=holder.pseudonym if is_called(holder.name, line.name) else b"")
    return line


def _came_back_as(line: Pupil, holder: Pupil, day: str) -> bool:
    """Return whether the pupil of ``line`` left on ``day``, and was enrolled again as ``holder``.

    Three facts held at the return. One may fail now, because names and days can be corrected. But lines
    whose names share no word stay apart: a person can still link them, while a wrong link mixes two children.
    """
    if not line.left or set(own_words(line.name)).isdisjoint(own_words(holder.name)):
        return False
    is_between = line.first_day <= day <= holder.first_day and line.first_day < holder.first_day
    facts = (line.left_on == day, is_called(line.name, holder.name), is_between)
    return facts.count(False) <= 1
