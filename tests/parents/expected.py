"""Works out from the model what the holder of a slip must read."""

import re
from collections import Counter
from dataclasses import dataclass
from datetime import date, timedelta

from tests.parents.model import (
    KINDS,
    Act,
    Award,
    Ending,
    Family,
    Link,
    Objection,
    Request,
    Restriction,
    Share,
    Slip,
    Standing,
)
from tests.parents.phone import Row
from tests.parents.school import AGENCY
from tests.parents.words import Words

WAITS_FOR = {
    "you": "will be destroyed only if you agree",
    "other_parent": "will be destroyed when the other parent agrees",
}
SENTENCES = {
    "empty": "No such records are held, and none may be added.",
    "ended": "This request no longer applies, because its slip was cancelled.",
    "in_force": "Applies since {day}.",
    "open": "Waiting for the office's answer.",
    "replied": "The organisation replied on {day} that the record is correct.",
    "changed": "The organisation has changed the record, and the objection still stands.",
    "withdrawn": "The organisation has withdrawn the record.",
    "gone": "The record is no longer held.",
    "restricted": "Disabled while the restriction on showing the records applies",
}
ASKERS = {"you": "you", "other_parent": "the other parent"}
ENDERS = ASKERS | {"family": "the family"}


@dataclass(frozen=True)
class ExpectedRow:
    """A row of the page: its data attributes, parts of its text, and its buttons."""

    data: dict[str, str]
    texts: list[str]
    buttons: list[str]
    absent: tuple[str, ...] = ()
    """Texts that the row must not have."""

    def matches(self, row: Row) -> bool:
        has_texts = all(re.search(rf"(?<!\w){re.escape(text)}", row.text, re.I) for text in self.texts)
        has_texts &= not any(text in row.text for text in self.absent)
        return has_texts and self.data.items() <= row.data.items() and self.buttons == row.buttons


@dataclass(frozen=True)
class Expected:
    family: Family
    reader: Slip
    say: Words

    def first_page(self) -> list[ExpectedRow]:
        """Return a row for each request, restriction, objection and share, ended ones too."""
        acts = (act for act in self.family.acts if not isinstance(act, Link) and self.has_row(act))
        ended = (ending for ending in self.family.endings if not isinstance(ending.act, Link))
        return [*map(self.row, acts), *map(self._ended_row, ended)]

    def has_row(self, act: Act) -> bool:
        """Requests to erase the same records share a row, which is about the reader's own request."""
        if not isinstance(act, Request):
            return True

        def about(request: Request) -> object:
            return request.kinds, request.year, self.family.request_standing(request, self.reader).state

        alike = [other for other in self.family.acts_of(Request) if about(other) == about(act)]
        return act is next((other for other in alike if other.slip is self.reader), alike[0])

    def links(self) -> list[ExpectedRow]:
        live = (link for link in self.family.acts_of(Link) if link.slip is self.reader)
        ended = (one for one in self.family.endings if one.act in self.family.links_of(self.reader))
        return [*map(self.row, live), *map(self._ended_row, ended)]

    def visits(self) -> list[ExpectedRow]:
        """Return the rows of "Who looked" about the reader's links: one for each link and day."""
        visits = Counter(
            (link.label, day) for link in self.family.links_of(self.reader) for day in link.visits
        )
        return [
            ExpectedRow(
                {"look": "link"}, [label, f"{self.say.day(self._local(day))}: {self._times(count)}"], []
            )
            for (label, day), count in visits.items()
        ]

    def ended_by_others(self, endings: list[Ending]) -> list[str]:
        others = (
            one for one in endings if one.by not in (None, self.reader) and not isinstance(one.act, Link)
        )
        return list(map(self._ending_text, others))

    def _times(self, count: int) -> str:
        return self.say("opened {count} times", count=count) if count > 1 else self.say("opened once")

    def _local(self, day: date) -> date:
        return day + timedelta(self.family.days_ahead)

    def _ended_row(self, ending: Ending) -> ExpectedRow:
        act = ending.act
        data = {
            "decision": type(act).__name__.lower(),
            "state": "ended" if isinstance(act, Share | Link) else "undone",
        }
        texts = [self._ending_text(ending)]
        if isinstance(act, Link):
            texts += [act.label, self._times(len(act.visits)) if act.visits else self.say("not opened yet")]
        if isinstance(act, Request):
            texts.append(f"{self.say.kinds(act.kinds)} ({self.say.years(act.year)})")
        return ExpectedRow(data, texts, [])

    def _ending_text(self, ending: Ending) -> str:
        if ending.by is None:
            return self.say("Ended on {day}", day=ending.day)
        by = self._asker(ending.by)
        verb = {Link: "Disabled", Share: "Stopped"}.get(type(ending.act), "Undone")
        verb = "Refused" if isinstance(ending.act, Request) and by != self._asker(ending.act.slip) else verb
        return self.say(verb + " by {who} on {day}", who=self.say(ENDERS[by]), day=self._local(ending.day))

    def awards(self) -> list[ExpectedRow]:
        return [self._award(award) for award in self.family.awards if award.state == "live"]

    def notices(self) -> list[ExpectedRow]:
        """Return what waits for the reader's answer."""
        say = self.say
        found = [
            ExpectedRow(
                {}, [f"{say.kinds(one.kinds)} ({say.years(one.year)})"], [say("Agree"), say("Keep them")]
            )
            for one in self.to_agree()
        ]
        for objection in self.family.acts_of(Objection):
            if self.family.objection_standing(objection, self.reader).turn == "you":
                award = objection.award
                found.append(ExpectedRow({}, [award.title, award.result], [say("It is right now")]))
        return found

    def to_agree(self) -> list[Request]:
        requests = self.family.acts_of(Request)
        return [one for one in requests if self.family.request_standing(one, self.reader).turn == "you"]

    def plan(self, request: Request) -> str:
        """Return when, or on what condition, the awards of a request are destroyed; "" if it has none."""
        standing = self.family.request_standing(request, self.reader)
        days = self.family.erasure_days(self.family.hidden_by(request))
        return (
            self._plan(standing, min(days, default=None)) if standing.state in ("waits", "scheduled") else ""
        )

    def _plan(self, standing: Standing, first: date | None) -> str:
        if standing.day and standing.day == first:
            return self.say("will be destroyed on {day}", day=first)
        if standing.day:
            return self.say("will be destroyed between {first} and {day}", first=first, day=standing.day)
        plan = self.say(WAITS_FOR[standing.turn])
        in_part = "will be destroyed in part on {first}; the rest {plan}"
        return self.say(in_part, first=first, plan=plan) if first else plan

    def _award(self, award: Award) -> ExpectedRow:
        erasure = self.family.erasure(award, self.reader)
        texts = [award.title, award.result, self._plan(erasure, erasure.day) if erasure else ""]
        if is_objected := self.family.is_objected(award):
            texts.append(self.say.title("flag", "objected"))
        return ExpectedRow({"notes": str(bool(erasure) + is_objected)}, texts, [])

    def row(self, act: Act) -> ExpectedRow:
        kind = type(act).__name__.lower()
        standing, texts = self._described(act)
        data = {
            "decision": kind,
            "state": standing.state,
            "turn": standing.turn,
            "day": str(standing.day or ""),
        }
        if standing.state in SENTENCES:
            texts.append(self.say(SENTENCES[standing.state], day=standing.day))
        if standing.day:
            texts.append(self.say.day(standing.day))
        if standing.state != "erased" and kind != "link":
            data["by"] = by = self._asker(act.slip)
            texts.append(self.say(ASKERS[by]) if by in ASKERS else "")
        has_undo = kind != "link" and self.family.may_undo(act, self.reader)
        others = (self.say.kinds([one]) for one in KINDS if isinstance(act, Request) and one not in act.kinds)
        return ExpectedRow(data, texts, [self.say("Undo")] if has_undo else [], tuple(others))

    def _asker(self, slip: Slip) -> str:
        if slip is self.reader:
            return "you"
        return "family" if slip.state == "cancelled" else "other_parent"

    def _described(self, act: Act) -> tuple[Standing, list[str]]:
        say = self.say
        shown = "restricted" if self.family.forbids("showing") else "active"
        match act:
            case Request():
                standing = self.family.request_standing(act, self.reader)
                if standing.state == "erased":
                    title = say("Erased: {kinds}", kinds=say.kinds(act.kinds))
                    return standing, [title, say.years(act.year, "All years")]
                return standing, [
                    say.kinds(act.kinds),
                    say.years(act.year),
                    say.day(act.asked_on),
                    self.plan(act),
                ]
            case Restriction():
                return Standing("in_force", day=act.asked_on), [say.title("scope", act.scope)]
            case Objection():
                standing = self.family.objection_standing(act, self.reader)
                return standing, [] if standing.state == "gone" else [act.award.title, act.result]
            case Share():
                is_named = act.slip is self.reader
                recipient = act.recipient if is_named else say("a recipient chosen by the other parent")
                return Standing(shown, day=act.until), [recipient]
            case Link():
                verdict, count = self.family.verdict(act)
                said = say("A reader sees: {verdict}", verdict=say(verdict, count=count, who=AGENCY))
                return Standing(shown, day=act.until), [act.label, said]
