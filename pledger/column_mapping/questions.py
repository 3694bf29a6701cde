"""Holds the form about a file: the answers of a person, and the questions that have none yet.

An answer has a key of two parts: the setting, and the scope. The second part is "" for the file,
``2!`` for the second sheet, ``2!C`` for a column, ``2!12`` for a row, ``2!C:word`` for a `plain` word in a
column, or the word alone for all columns. The answers about words are the *table of values*.

===================  ===========  =====================================================================
sets                 about        value
===================  ===========  =====================================================================
``kind``             file         the kind of the records
``formulas``         file         yes: the stored results of formulas count
``school``           file         the own school, as the file writes it; ``|`` separates its spellings
``words``            file         yes: each result and each unknown subject is recorded as it is written
``columns``          file         `EXACT`: the suggestions for columns hold, but not those for words
``table``            sheet        yes or ``-``: whether it counts
``turned``           sheet        yes if each pupil is a column. Rows and columns then swap their names
``split``            sheet        rows or columns where further tables (``2.2!``, ``2.3!``) begin, or ``-``
``header``           sheet        its rows, such as ``4-5``, or ``-``
``first``, ``last``  sheet        the first and last row with a pupil
``names``            sheet        the columns with the names, in their order: ``B,C``
``marks``            sheet        the columns with marks, or ``-`` if no ignored column has any
``ignore-columns``   sheet        the columns that are left out: ``A,C-F``. Those of the file count too
``ignore-columns``   column       yes: an earlier import left it out. Any answer that maps it wins
``result_column``    sheet        the column with the results, or ``-``. Likewise ``school_column``
``headings``         sheet        the field that the headings between the pupils give, or ``pupil``
``hidden``           sheet        yes: hidden rows and columns count
``short``            sheet        yes: rows with fewer cells lack their last cells
``column``           column       its meaning: one of `meanings_of`, or ``-``
``repeat``           column       yes: an empty cell means the same as the cell above it
``order``            column       ``day`` or ``month``: which comes first in ``03/04/2026``
``line``             row          yes or ``-``: whether it counts
``rows``             ``2!C:word`` yes or ``-``: whether the rows with this word in this column count
``rows``             column       yes or ``-``: the same for all words of an ignored column without an answer
``out-of``           ``2!C:40``   yes or ``-``: whether the points with this maximum fit their scale
``pupil``            row or name  a local id, or ``-``
``is-number``        ``2!A:word`` yes or ``-``: whether a word without a digit is a pupil's number
``one-name``         row          yes or ``-``: whether to enrol a pupil without a surname or a first name
``mark``             cell         which of two marks for one fact counts
``wording``          words        yes: a doubtful title or result, or a new subject, is signed as it is
a field              anything     its value; for a heading, in the rows below the heading
===================  ===========  =====================================================================

Tables with the same header share the meanings of columns and words, but no field that the header does not
name. A tab that is named after a subject has its own words for subjects.

An answer about the file holds for every sheet without a separate answer. Answers to ``rows``, ``line`` and
``pupil`` about a sheet or the file answer all open questions of that sort.
"""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import NamedTuple

from ledger.schema.record_types import Kind, has_classes
from pledger.column_mapping.scopes import AnswerScope, format_scope, parse_scope
from pledger.column_mapping.subjects import NOTHING, Subjects
from pledger.drafts.kinds import ATTENDANCE, CLASS_LIST, EMAIL
from pledger.drafts.names import KnownPupil, PupilFinder
from pledger.drafts.rows import CLASS_FIELDS, SCHOOL_FIELDS
from pledger.i18n import Language

type Key = tuple[str, str]
type Answers = Mapping[Key, str]

LATER = "later"
"""The answer by which the user postpones choosing a row's pupil or a field's value."""
EXACT = "exact"
"""The answer that accepts the columns whose headers match exactly."""
OWN_LAYOUT = "own_layout"
"""The answer that pledger's own headers imply. To ``words`` it says yes, except for a failure or an absence.
To ``repeat`` it says no, except for the pupil."""
CONFIRMED = "confirmed"
"""The note in a saved mapping that a person has named an ambiguous column as marks."""
IGNORE = "ignore-columns"
"""The setting that leaves out columns, and the question about filled columns that nothing accounts for.

An own field may be called "ignore", but cannot have a hyphen. See `SchoolData.ignore_option`.
"""

VALUE = "value"
SUBJECT = "subject_title"
ROWS = "rows"
"""The meaning of a filter column, whose values decide which rows are imported."""
OUT_OF = "out-of"
"""The question whether points fit their scale, although the file seems to give another maximum."""
IS_NUMBER = "is-number"
"""The question whether a word such as "n/a", in a column of numbers, is a pupil's number."""
ONE_NAME = "one-name"
"""The question whether to enrol a pupil whose surname or first name is empty."""
PLACE = "place"
"""The meaning of a column with places in a contest. A bare number would mean nothing on a certificate."""
WORDING = "wording"
"""The question whether a line with a surname or a sensitive word, or a new subject, is to be signed."""
NAME_FIELDS = ("surname", "name", "first_name", "patronymic")
"""Meanings of the columns with a name, in the order of its parts."""
NUMBERS = ("local_id", "second_number")
"""Meanings of the columns with a number of the pupil."""
PUPIL_FIELDS = (*NAME_FIELDS, *NUMBERS, *CLASS_FIELDS, "school", "org_id")
"""Meanings of columns that identify the pupil of a row."""
_OF_SCHOOLS = (*CLASS_FIELDS, "school", "org_id", "school_year", "term", SUBJECT)
DAYS = ("present", "missed", "excused", "unexcused")
"""Numbers of days. Missing numbers are computed from the others."""
UNREAD = {"result_column": ("result", PLACE), "school_column": ("school", "org_id")}
"""The questions about the unread columns in a list of achievements, and the meanings that settle each."""


def with_chosen_columns(answers: Answers) -> dict[Key, str]:
    """Replace each answer that chooses an `UNREAD` column by that column's meaning."""
    said = dict(answers)
    for (name, about), place in answers.items():
        if name in UNREAD and place not in ("", NOTHING):
            said[name, about] = ""
            said["column", format_scope(parse_scope(about).table or 1, place)] = UNREAD[name][0]
    return said


def meanings_of(kind: Kind) -> tuple[str, ...]:
    """Return all meanings that a column can have in a list of this kind."""
    more: Iterable[str] = ()
    if kind.name == ATTENDANCE:
        more = DAYS
    elif kind.is_achievement:
        more = (PLACE,)
    elif kind.name == CLASS_LIST and "class_level" not in kind.fields:
        more = (EMAIL,)
    fields = (name for name in kind.fields if name not in SCHOOL_FIELDS)
    return tuple(
        dict.fromkeys((*NAME_FIELDS, "local_id", "class", *fields, *more, *PUPIL_FIELDS, "kind", ROWS))
    )


def required_of(kind: Kind) -> list[str]:
    """Return the fields that an imported list must supply. The kind's other required fields are derived."""
    more = ["class"] if "class_level" in kind.required else []
    following = (*SCHOOL_FIELDS, *DAYS, "result_type", "stage")
    return [*more, *(name for name in kind.required if name not in following)]


def lacking_fields(kind: Kind, stated: set[str]) -> list[str]:
    """Return the required fields that are not in ``stated``.

    Either the class or the year of study is enough for both.
    """
    both = {"class", "class_level"}
    return [name for name in required_of(kind) if name not in stated and not (name in both and stated & both)]


class Question(NamedTuple):
    """A question about the file. No answer is selected in advance."""

    field: str
    about: str = ""
    word: str = ""
    """The word, header or name of the sheet, as the file writes it."""
    choices: tuple[str, ...] = ()
    """Likely answers. Other answers are accepted too."""
    source: str = ""
    """The text of the file that has raised the question, such as the header of an ignored column."""
    size: int = 0
    """For a group in an ignored column, the number of its rows."""

    @property
    def key(self) -> Key:
        """The key under which the answer is stored."""
        return self.field, self.about

    @property
    def scope(self) -> AnswerScope:
        """The parts of `about`."""
        return parse_scope(self.about)


@dataclass(frozen=True, slots=True, kw_only=True)
class UnsurePupil:
    """Rows that could not be matched to a pupil with certainty, so the user must choose."""

    about: str
    name: str
    file: str
    rows: list[int]
    pupils: tuple[KnownPupil, ...]
    """The pupils whom the rows are likely to mean."""
    why: str
    is_later: bool = False
    """Whether a person has postponed the answer."""

    @property
    def key(self) -> Key:
        """The key of the answer. The answer is a local id, `NOTHING` or `LATER`."""
        return "pupil", self.about


@dataclass(frozen=True, slots=True, kw_only=True)
class SchoolData:
    """What the importer knows about the school: pupils, subjects, custom marks, and the kinds of records."""

    pupils: PupilFinder
    subjects: Subjects
    kinds: Mapping[str, Kind]
    language: Language
    """The language of the school's records."""
    own_mark: Callable[[str], str] = lambda _: ""
    """Returns the school's spelling of the custom mark that a text matches; "" if there is none."""
    unit: str = ""
    """Code of the school or issuer that reads the file."""
    title: str = ""
    is_issuer: bool = False
    is_kindergarten: bool = False

    @property
    def unused(self) -> tuple[str, ...]:
        """The fields, columns and choices that are not offered, because the ledger has no classes."""
        return () if has_classes(self.kinds) else _OF_SCHOOLS

    @property
    def ignore_option(self) -> str:
        """The name of `IGNORE` in a command: "ignore", unless the ledger has a field of that name."""
        return IGNORE if any("ignore" in kind.fields for kind in self.kinds.values()) else "ignore"


class Form:
    """Looks up the user's answers about a file, and collects the open questions.

    It also tracks which answers were used, and which were invalid.
    """

    def __init__(
        self,
        answers: Answers,
        *,
        is_guided: bool = False,
        is_unseen: bool = False,
        is_remembered: bool = False,
    ) -> None:
        """Begin with no question, and with no answer used."""
        self.answers = answers
        self.is_guided = is_guided
        """Whether a person is choosing the columns now, and so gets further suggestions and questions."""
        self.is_suggesting = is_guided or answers.get(("columns", "")) == EXACT
        """Whether the columns get their meanings from suggestions, and not only from a saved mapping."""
        self.is_unseen = is_unseen
        """Whether nobody sees the preview, so that every filled column must be accounted for."""
        self.is_remembered = is_remembered
        """Whether the mapping is that of an earlier import."""
        self.used: set[Key] = set()
        self.refused: dict[Key, str] = {}
        self.questions: dict[Key, Question] = {}
        """The questions without an answer."""
        self.asked: dict[Key, Question] = {}
        """These, and the questions that have an answer under their own key."""

    def answer(self, name: str, *abouts: str) -> str:
        """Return the user's answer to the question ``name``, or "".

        ``abouts`` are the places to look up, such as a column, its table and the file. The first answer wins.
        """
        for about in abouts:
            if value := self.answers.get((name, about)):
                self.used.add((name, about))
                return value
        return ""

    def refuse(self, name: str, abouts: Iterable[str], why: str) -> None:
        """Mark the answer that `answer` returned as invalid, with the reason."""
        self.refused[next((name, about) for about in abouts if self.answers.get((name, about)))] = why

    def ask(self, question: Question, *wider: str) -> str:
        """Return the user's answer to a question, or else the answer for a ``wider`` place, such as the file.

        Without an answer, record the question as open and return "".
        """
        answer = self.answer(question.field, question.about, *wider)
        if not answer:
            self.questions.setdefault(question.key, question)
        if not answer or question.key in self.used:
            self.asked.setdefault(question.key, question)
        return answer
