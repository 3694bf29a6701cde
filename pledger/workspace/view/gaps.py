"""Decides why a list of records is empty or incomplete, for all pages, downloads and commands.

A list shows what this computer holds and what its key may read. That can be less than the school has
recorded, so nothing may say "none" without asking `find_gaps`. The node is not asked.
"""

from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass
from enum import Enum

from ledger.records.rights import is_kept_by
from ledger.records.state import RecordState, Use, obstacles
from ledger.schema.record_types import RecordSchema, is_achievement, starts_in
from pledger.workspace.model.pupil import Pupil
from pledger.workspace.view.workspace_view import WorkspaceView

MARKS = ("subject_result",)
_FIRST_KINDS = ("notice", "enrolment")
"""The kinds of which every enrolled pupil has a record."""
_LATE_FROM = "10-01"
"""Month and day from which a newcomer has spent a part of the school year elsewhere."""


class Reason(Enum):
    """Why a list lacks records."""

    KEY_REFUSED = "key_refused"
    """The node has refused this computer's key, so the computer shows no records."""
    NO_RIGHTS = "no_rights"
    ONLY_OWN = "only_own"
    """The rights cover only the records that this key has signed."""
    ONLY_ISSUERS = "only_issuers"
    """The pupil belongs to a school, and a club or examination office reads only its own results."""
    NOT_HERE = "not_here"
    """The school's records have not all reached this computer."""
    FAMILY_REQUEST = "family_request"
    UNPROVEN = "unproven"
    """The node reports records as destroyed, but has given no proof that this was justified."""
    SUSPECT = "suspect"
    """The list is printed, exported or counted, and leaves out what a stolen key has signed."""
    FORMER_SCHOOL = "former_school"
    EARLIER_STAY = "earlier_stay"
    """The pupil has left and come back, and the node shows only one stay's portfolio."""
    NONE_RECORDED = "none_recorded"


ABOUT_ALL_KINDS = (
    Reason.KEY_REFUSED,
    Reason.ONLY_ISSUERS,
    Reason.NOT_HERE,
    Reason.FORMER_SCHOOL,
    Reason.EARLIER_STAY,
)
"""The reasons that hold for a pupil as a whole. A page with several lists gives them once."""


@dataclass(frozen=True, slots=True)
class Gap:
    """A reason why a list lacks records, and the kinds to which it applies."""

    reason: Reason
    kinds: tuple[str, ...]
    is_of_period: bool = False
    """Whether "nothing recorded" applies only to the list's term or school year."""


def achievement_kinds_of(record_schema: RecordSchema) -> tuple[str, ...]:
    """Return the kinds of achievement in a record schema."""
    return tuple(name for name, kind in record_schema.kinds.items() if is_achievement(kind.fields))


def find_gaps(
    view: WorkspaceView,
    pupils: Collection[Pupil],
    kinds: Iterable[str],
    year: str = "",
    *,
    is_empty: bool = False,
    is_from_node: bool = False,
    use: Use = Use.READ,
) -> list[Gap]:
    """Return why a list of some pupils' records may lack records; nothing if it has them all.

    The list has ``kinds`` from a school year, or else from all years. A list that ``is_empty`` always gets a
    reason. A list that ``is_from_node`` does not depend on what this computer holds. A family's request is
    named only for the kinds that the key may read, and a former school only in a list about one pupil.
    The list has the records whose states allow ``use``.
    """
    known = view.record_schema.kinds
    kinds = [kind for kind in kinds if kind in known and (known[kind].writers or known[kind].is_achievement)]
    if view.history.is_key_refused:
        return [Gap(Reason.KEY_REFUSED, tuple(kinds))]
    found = list(_affected_kinds(view, pupils, kinds, year, is_from_node=is_from_node))
    if obstacles(RecordState.SUSPECT, use):
        found.insert(0, (Reason.SUSPECT, _among(kinds, view.suspect_kinds(pupils, year))))
    gaps = [Gap(reason, tuple(affected)) for reason, affected in found if affected]
    if is_empty and not lacks_own_records(gaps):
        return [Gap(Reason.NONE_RECORDED, tuple(kinds), is_of_period=bool(year)), *gaps]
    return gaps


def _affected_kinds(
    view: WorkspaceView, pupils: Collection[Pupil], kinds: list[str], year: str, *, is_from_node: bool
) -> Iterator[tuple[Reason, list[str]]]:
    """Yield the possible reasons in the order in which they are shown, each with the kinds it affects."""
    readable = list(filter(view.may_read, kinds))
    own_only = list(filter(view.reads_only_own, kinds))
    held = _among(kinds, {*readable, *own_only})
    yield Reason.NO_RIGHTS, [kind for kind in kinds if kind not in held]
    yield Reason.ONLY_OWN, own_only

    settings = view.workspace.settings
    kept = [pupil for pupil in pupils if not settings.is_issuer or is_kept_by(pupil.pseudonym, settings.unit)]
    has_guests = len(kept) < len(pupils)
    if has_guests:
        yield Reason.ONLY_ISSUERS, readable
    if not is_from_node and _are_records_missing(view, kept):
        yield Reason.NOT_HERE, readable

    requested, unproven = view.hidden_kinds(pupils, year)
    yield Reason.FAMILY_REQUEST, _among(held, requested)
    yield Reason.UNPROVEN, _among(held, unproven)

    if len(pupils) == 1 and not has_guests:
        [pupil] = pupils
        if _came_from_another_school(view, pupil, year):
            yield Reason.FORMER_SCHOOL, held
        if is_from_node and view.children.before(pupil.pseudonym):
            yield Reason.EARLIER_STAY, held


def _among(kinds: Iterable[str], wanted: Collection[str]) -> list[str]:
    """Return the ``kinds`` that are ``wanted``, keeping their order."""
    return [kind for kind in kinds if kind in wanted]


def lacks_own_records(gaps: Iterable[Gap]) -> bool:
    """Return whether the school may have recorded more in these pupils' portfolios than a list shows."""
    return any(
        gap.reason not in (Reason.NONE_RECORDED, Reason.FORMER_SCHOOL, Reason.EARLIER_STAY) for gap in gaps
    )


def _are_records_missing(view: WorkspaceView, pupils: Collection[Pupil]) -> bool:
    """Return whether this computer has a pupil's name, but not all of the school's records about her.

    That is so while a download from the node or a colleague's correction is pending. Colleagues send records
    in the order of signing, so only a pupil's first records (notice, enrolment) are looked for. A key that
    may read neither can tell only whether a colleague has ever sent anything.
    """
    if view.is_still_to_fetch(*pupils):
        return True
    enrolled = {stay.pseudonym for pupil in pupils for stay in view.children.stays(pupil) if stay.is_enrolled}
    if not enrolled.isdisjoint(view.history.pupils_lacking_corrections):
        return True
    kinds = [kind for kind in _FIRST_KINDS if view.may_read(kind)]
    if not kinds:
        return bool(enrolled) and not any(colleague.names_ms for colleague in view.colleagues.all)
    return any(enrolled - view.index.pupils_in_entries_with(kind, enrolled) for kind in kinds)


def _came_from_another_school(view: WorkspaceView, pupil: Pupil, year: str) -> bool:
    """Return whether a pupil came from another school; with ``year``, only well after that year began."""
    pupil = view.children.stays(pupil)[-1]
    first = pupil.first_enrolment
    if first is None or (year and first.day < f"{starts_in(year)}-{_LATE_FROM}"):
        return False
    enrolment = view.history.find(pupil.pseudonym, first.record)
    return enrolment is not None and enrolment.record.fields.get("entry_type") == "transfer"
