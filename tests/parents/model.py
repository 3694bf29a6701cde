"""What docs/guides/FAMILY.md promises to two parents. It imports nothing of the program."""

from dataclasses import dataclass, field
from datetime import date, timedelta
from typing import Literal, NamedTuple

KINDS = ("contest_award", "school_award", "sport_award")
DAYS_TO_UNDO = timedelta(7)
DAYS_TO_PROTEST = timedelta(30)


def year_of(day: date) -> str:
    """Return the school year, which begins in September."""
    first = day.year - (day.month < 9)
    return f"{first}/{first + 1}"


class Standing(NamedTuple):
    state: str
    turn: str = ""
    day: date | None = None


@dataclass(eq=False)
class Slip:
    parent: str
    is_confirmed: bool
    """Whether a second member of staff has confirmed it."""
    state: Literal["unopened", "open", "cancelled", "replaced"] = "unopened"
    was_opened: bool = False
    cancelled_on: date | None = None


@dataclass(eq=False)
class Award:
    title: str
    kind: str
    year: str
    result: str
    state: Literal["live", "withdrawn", "destroyed"] = "live"
    changed_on: date | None = None
    replied_on: date | None = None


@dataclass(eq=False)
class Request:
    slip: Slip
    asked_on: date
    kinds: tuple[str, ...]
    year: str
    """Empty for all years."""
    has_ended: bool = False

    def covers(self, kind: str, year: str) -> bool:
        return not self.has_ended and kind in self.kinds and self.year in ("", year)


@dataclass(eq=False)
class Restriction:
    slip: Slip
    asked_on: date
    scope: str


@dataclass(eq=False)
class Objection:
    slip: Slip
    asked_on: date
    award: Award
    result: str
    """The result that the parent has read."""


@dataclass(eq=False)
class Share:
    slip: Slip
    recipient: str
    until: date


@dataclass(eq=False)
class Link:
    slip: Slip
    label: str
    until: date
    address: str = ""
    awards: dict[Award, str] = field(default_factory=dict)
    """The chosen awards, each with the result that it had then."""
    marks: dict[str, int] = field(default_factory=dict)
    """The chosen marks, as in `Family.marks`."""
    visits: list[date] = field(default_factory=list)


Act = Request | Restriction | Objection | Share | Link


class Ending(NamedTuple):
    act: Act
    day: date
    by: Slip | None = None
    """None if the calendar or the end of its slip has ended the act."""


@dataclass
class Family:
    """A child's awards, the slips, marks and visitors, and what the parents have asked for."""

    today: date
    slips: list[Slip] = field(default_factory=list)
    awards: list[Award] = field(default_factory=list)
    acts: list[Act] = field(default_factory=list)
    read_on: set[date] = field(default_factory=set)
    endings: list[Ending] = field(default_factory=list)
    marks: dict[str, int] = field(default_factory=lambda: {"Алгебра": 0})
    """The subjects with a mark of one term, each with the number of its corrections."""
    days_ahead: int = 0
    """How far the day on the parents' phones is ahead of the day in UTC."""

    def links_of(self, slip: Slip) -> list[Link]:
        acts = (*self.acts, *(ending.act for ending in self.endings))
        return [act for act in acts if isinstance(act, Link) and act.slip is slip]

    def opens(self, link: Link) -> bool:
        return link in self.acts and not self.forbids("showing")

    def verdict(self, link: Link) -> tuple[str, int]:
        """Return what the reader of a link is told, and how many of the marks that are due are not shown."""
        if not self.opens(link):
            return "No longer checkable", 0
        awards = [one for one, result in link.awards.items() if self.may_show(one) and one.result == result]
        marks = link.marks.items() & self.marks.items()
        if not (awards or marks):
            return "No longer valid", 0
        if (unshown := len(self.marks) - len(marks)) > 1:
            return "Confirmed, but {count} marks are not shown", unshown
        if unshown:
            return "Confirmed, but one mark is not shown", 1
        if len(awards) < len(link.awards):
            return "Confirmed, but some records are no longer valid", 0
        return "{who} confirms these records", 0

    def acts_of[Sort: Act](self, sort: type[Sort]) -> list[Sort]:
        return [act for act in self.acts if isinstance(act, sort)]

    def deciding(self) -> list[Slip]:
        """Return the slips that have to agree. An unopened slip counts too."""
        return [slip for slip in self.slips if slip.state in ("unopened", "open")]

    def forbids(self, scope: str) -> bool:
        return any(act.scope == scope for act in self.acts_of(Restriction))

    def asking(self, kind: str, year: str) -> list[Request]:
        return [request for request in self.acts_of(Request) if request.covers(kind, year)]

    def hidden_by(self, request: Request) -> list[Award]:
        return [one for one in self.awards if one.state != "destroyed" and request.covers(one.kind, one.year)]

    def erasure(self, award: Award, reader: Slip | None = None) -> Standing | None:
        """Return where the erasure of an award stands; None if nobody has asked for it."""
        requests = self.asking(award.kind, award.year)
        if not requests or award.state == "destroyed":
            return None
        asked = {request.slip: request.asked_on for request in reversed(requests)}  # the first of each slip
        if missing := [slip for slip in self.deciding() if slip not in asked]:
            return Standing("waits", "you" if reader in missing else "other_parent")
        protests = [slip.cancelled_on + DAYS_TO_PROTEST for slip in self.slips if slip.cancelled_on]
        return Standing("scheduled", day=max([max(asked.values()) + DAYS_TO_UNDO, *protests]))

    def erasure_days(self, awards: list[Award]) -> list[date]:
        return sorted(plan.day for plan in map(self.erasure, awards) if plan and plan.day)

    def request_standing(self, request: Request, reader: Slip) -> Standing:
        """Return the standing of the award that needs most before it is destroyed."""
        if request.has_ended:
            return Standing("ended")
        plans = [plan for award in self.hidden_by(request) if (plan := self.erasure(award, reader))]
        if not plans:
            return Standing("erased" if request.asked_on + DAYS_TO_UNDO <= self.today else "empty")
        return max(plans, key=lambda plan: (plan.turn == "you", plan.day or date.max))

    def objection_standing(self, objection: Objection, reader: Slip) -> Standing:
        award = objection.award
        if award.state == "destroyed":
            return Standing("gone")
        if award.state == "withdrawn":
            return Standing("withdrawn", day=award.changed_on)
        if award.replied_on and award.replied_on >= objection.asked_on:
            return Standing("replied", day=award.replied_on)
        if award.result != objection.result:
            return Standing(
                "changed", "you" if self.is_own(objection, reader) else "parents", award.changed_on
            )
        return Standing("open", "office")

    def is_own(self, act: Objection, reader: Slip) -> bool:
        """Return whether the reader answers for an objection. That of a lost slip may be the reader's."""
        return act.slip is reader or act.slip.state == "cancelled"

    def may_undo(self, act: Act, reader: Slip) -> bool:
        match act:
            case Request():
                return self.request_standing(act, reader).state != "erased"
            case Objection():
                return act.award.state == "live" and self.is_own(act, reader)
            case Share():
                return True
        return act.slip is reader

    def is_objected(self, award: Award) -> bool:
        return any(objection.award is award for objection in self.acts_of(Objection))

    def add(self, act: Act) -> None:
        if isinstance(act, Request | Restriction | Objection):
            act.asked_on = self.today
        if isinstance(act, Link):
            act.awards = {award: award.result for award in self.awards if self.may_show(award)}
            act.marks = dict(self.marks)
        self.acts.append(act)

    def remove(self, act: Act, by: Slip | None, day: date | None = None) -> None:
        """End an act, unless it has ended."""
        if act in self.acts:
            self.acts = [other for other in self.acts if other is not act]
            self.endings = [*self.endings, Ending(act, day or self.today, by)]

    def print_slip(self, parent: str) -> Slip:
        """Add a slip. Once one was opened, it takes two of the staff, and replaces a single clerk's slip."""
        slip = Slip(parent, is_confirmed=any(other.was_opened for other in self.slips))
        if any(other.state == "open" for other in self.slips):
            for other in self.slips:
                if other.state == "unopened" and not other.is_confirmed:
                    other.state = "replaced"
        self.slips.append(slip)
        return slip

    def may_show(self, award: Award) -> bool:
        is_held_back = self.forbids("showing") or self.erasure(award) or self.is_objected(award)
        return award.state == "live" and not is_held_back

    def cancel(self, slip: Slip) -> None:
        """End a slip with its shares and links, and with the requests that are not carried out yet."""
        for act in self.acts:
            if isinstance(act, Share | Link) and act.slip is slip:
                self.remove(act, None)
        slip.state = "cancelled"
        slip.cancelled_on = self.today
        self._end_requests()

    def _end_requests(self) -> None:
        """End the requests of cancelled slips, except those that were due and have nothing left to erase.

        Like the node, this does not ask whether the awards were destroyed before or after the cancelling.
        """
        for request in self.acts_of(Request):
            if cancelled_on := request.slip.cancelled_on:
                request.has_ended = False
                is_done = request.asked_on + DAYS_TO_UNDO < cancelled_on and not self.hidden_by(request)
                request.has_ended = not is_done

    def go_to(self, day: date) -> list[Award]:
        """Let days pass, and return the awards that are destroyed."""
        self.today = day
        for act in self.acts:
            if isinstance(act, Share | Link) and act.until < day:
                self.remove(act, None, act.until)
        due = [award for award in self.awards if any(on <= day for on in self.erasure_days([award]))]
        for award in due:
            award.state = "destroyed"
        self._end_requests()
        return due
