"""Draws the steps of parents, readers, a clerk and the calendar from a seed, and checks the pages."""

import itertools
import random
import time
from collections.abc import Callable, Iterable, Sequence
from contextlib import ExitStack
from datetime import date, timedelta
from functools import partial
from pathlib import Path

import pytest

from pledger.workspace.tasks.families.slips import Slip as PrintedSlip
from tests.browser.chromium import Browser
from tests.browser.family_steps import checked
from tests.parents.model import (
    KINDS,
    Act,
    Award,
    Family,
    Link,
    Objection,
    Request,
    Restriction,
    Share,
    Slip,
    year_of,
)
from tests.parents.parent import SCOPES, Confirmation, Parent
from tests.parents.phone import Phone
from tests.parents.school import AGENCY, NAME, School
from tests.support.agencies import Nodes

STEPS_IN_A_STORY = 60
FIRST_DAYS = (date(2027, 8, 24), date(2027, 1, 11))
"""By the seed. In August the school year ends while the first requests wait."""
ZONES = (("UTC", 0), ("Europe/Moscow", 9), ("Asia/Vladivostok", 3))
"""By the seed, each with the hours after noon in UTC at which all steps are taken. In the last two zones the
next day has begun by then."""
SUBJECTS = ("Физика", "Химия", "История", "Биология")
EARLIER_DAYS = (date(2025, 11, 12), date(2024, 11, 12))
STEPS = (
    *("erase", "erase", "erase", "agree", "agree", "agree", "keep", "undo", "undo", "undo", "restrict"),
    *("object_to", "object_to", "accept_change", "share", "stop_sharing", "make_link", "disable_link"),
    *("agree_too_late", "share_too_late", "visit_link", "visit_link", "give_mark"),
    *("record", "record", "record", "correct", "withdraw", "reply", "read"),
    *("print_slip", "open_slip", "open_slip", "lose_slip", "pass_days", "pass_days", "reach_erasure"),
)
"""Each round takes these in a new order, as far as they are possible."""
Step = Callable[[], None]


class NothingToDo(Exception):
    """A step is not possible now."""


class Story:
    def __init__(self, school: School, phones: Sequence[Phone], visitor: Browser, seed: int) -> None:
        self._school = school
        self._random = random.Random(seed)
        self._visitor = visitor
        _, hours = ZONES[seed % len(ZONES)]
        school.clock.set_to(int(time.time()) + hours * 3600)
        self._family = Family(FIRST_DAYS[seed % len(FIRST_DAYS)], days_ahead=int(hours > 0))
        self._parents = [
            Parent(name, phone, self._family)
            for name, phone in zip(("mother", "father"), phones, strict=True)
        ]
        self._printed = dict[Slip, PrintedSlip]()
        self._looks = dict[int, int]()
        self._numbers = itertools.count(101)
        self.lines = list[str]()

    def play(self, steps: int) -> None:
        self._begin()
        left = list[Step]()
        for _ in range(steps):
            while not self._take_first_possible(left):
                left = [getattr(self, name) for name in self._random.sample(STEPS, len(STEPS))]
            self._compare()
            for parent in self._parents:
                if parent.confirmation and self._random.random() < 0.7:
                    self._answer(parent)
                    self._compare()
        self._end()

    def _begin(self) -> None:
        self._go_to(self._family.today)
        for kind, day in itertools.product(KINDS, (EARLIER_DAYS[0], self._family.today)):
            self._record(kind, day)
        self._print(self._parents[0])
        if self._random.random() < 0.5:
            self._print(self._parents[1])
        self.open_slip()
        if self._random.random() < 0.7:
            if len(self._family.slips) == 1:
                self.print_slip()
            self.open_slip()
        first = self._reading()[0]
        first.confirmation = first.make_link("First College")
        self._confirm(first)
        self.visit_link()

    def _end(self) -> None:
        """Answer what is open, and wait for each erasure that is promised."""
        for parent in self._parents:
            if parent.confirmation:
                self._answer(parent)
        self._compare()
        while self._family.erasure_days(self._family.awards):
            self.reach_erasure()
            self._compare()
        for parent in self._reading():
            self._check_who_looked(parent)

    def _take_first_possible(self, steps: list[Step]) -> bool:
        for step in steps:
            try:
                step()
            except NothingToDo:
                continue
            steps.remove(step)
            return True
        return False

    def _choose[Item](self, items: Iterable[Item]) -> Item:
        if not (listed := list(items)):
            raise NothingToDo
        return self._random.choice(listed)

    def _tell(self, line: str) -> None:
        self.lines.append(f"{self._family.today} {line}")

    def _note_change(self) -> None:
        for parent in self._parents:
            if parent.confirmation:
                parent.confirmation.may_be_refused = True

    def _note_contact(self) -> None:
        """The school may have learned of a restriction of recording, which changes what its undo leaves."""
        if self._family.forbids("recording"):
            self._note_change()

    # The pages

    def _reading(self) -> list[Parent]:
        """Return the parents whose first page is open."""
        return [parent for parent in self._parents if parent.slip and not parent.confirmation]

    def _compare(self) -> None:
        """Bring each parent's pages up to date, in any order, and compare them with the model."""
        for parent in self._reading():
            phone = parent.phone
            if parent.expected.reader.state == "cancelled":
                phone.come_back()
                phone.browser.wait_heading(phone.say("This slip no longer works"))
                parent.slip = None
                continue
            for check in self._random.sample(
                (self._check_home, self._check_links, self._check_who_looked), 3
            ):
                check(parent)

    def _check_home(self, parent: Parent) -> None:
        parent.phone.come_back()
        assert parent.phone.heading == NAME, parent.phone.text
        parent.check_first_page()

    def _check_links(self, parent: Parent) -> None:
        parent.check_links()
        parent.phone.go_back()

    def _check_who_looked(self, parent: Parent) -> None:
        """The list may grow only while the clerk works."""
        rows = parent.check_who_looked()
        assert self._looks.setdefault(self._school.tasks, rows) == rows, parent.phone.text
        parent.phone.go_home()

    def _ask(self, parent: Parent, confirmation: Confirmation, *threats: Step) -> None:
        """Answer a confirmation, or leave it open during one of the steps that may make it untrue."""
        parent.confirmation = confirmation
        if self._random.random() < 0.4:
            self._tell(f"the {parent.name} leaves the confirmation open")
            self._take_first_possible(self._random.sample(threats, len(threats)))
        else:
            self._confirm(parent)

    def _answer(self, parent: Parent) -> None:
        """Return to a confirmation that was left open."""
        assert parent.confirmation
        if parent.expected.reader.state == "cancelled":
            self._tell(f"the {parent.name} confirms with the cancelled slip")
            parent.phone.press(parent.confirmation.button)
            ended = "The organisation has cancelled this slip. If it is yours, ask the office for a new one."
            assert parent.say(ended) in parent.phone.error, parent.phone.text
            parent.confirmation = None
            return
        if self._random.random() < 0.25:
            self._tell(f"the {parent.name} comes back to the confirmation from another tab")
            before = parent.phone.text
            parent.phone.come_back()
            assert not (parent.confirmation.must_be_refused and parent.phone.text == before), before
            if parent.confirmation.may_be_refused:  # the page may have another question now
                parent.confirmation = None
                parent.phone.go_home()
                return
        self._tell(f"the {parent.name} confirms at last")
        self._confirm(parent)

    def _confirm(self, parent: Parent) -> None:
        assert parent.confirmation
        is_private = "link" in parent.confirmation.button  # the other parent sees no links
        if not parent.confirm():
            self._tell(f"refused: {parent.name}'s page was outdated")
        elif not is_private:
            self._note_change()
        if parent.phone.error or self._random.random() < 0.5:
            parent.phone.go_home()
        else:
            parent.phone.go_back()

    # The parents

    def erase(self) -> None:
        parent = self._choose(self._reading())
        award = self._choose(self._live())
        both = tuple(sorted({award.kind, self._choose(self._live()).kind}))
        kinds = self._random.choice([(award.kind,), (award.kind,), both])
        year = self._random.choice([award.year, award.year, award.year, ""])
        request = Request(parent.expected.reader, self._family.today, kinds, year)
        if any(vars(other) == vars(request) for other in self._family.acts):
            raise NothingToDo
        self._tell(f"the {parent.name} asks to erase {kinds} of {year or 'all years'}")
        threats = (self.pass_days, self.undo, self.erase, self.lose_slip, self.print_slip)
        self._ask(parent, parent.ask_to_erase(request), *threats)

    def _to_answer(self) -> tuple[Parent, Request]:
        pairs = ((one, request) for one in self._reading() for request in one.expected.to_agree())
        return self._choose((one, request) for one, request in pairs if one.expected.has_row(request))

    def agree(self) -> None:
        parent, request = self._to_answer()
        self._tell(f"the {parent.name} agrees to erase {request.kinds} of {request.year or 'all years'}")
        self._ask(parent, parent.agree(request), self.pass_days, partial(self._undo, [request]))

    def keep(self) -> None:
        parent, request = self._to_answer()
        self._tell(f"the {parent.name} keeps {request.kinds} of {request.year or 'all years'}")
        self._ask(parent, parent.keep(request), partial(self._undo, [request]))

    def undo(self) -> None:
        self._undo(act for act in self._family.acts if not isinstance(act, Share | Link))

    def stop_sharing(self) -> None:
        self._undo(self._family.acts_of(Share))

    def _undo(self, acts: Iterable[Act]) -> None:
        family = self._family
        pairs = itertools.product(self._reading(), acts)
        parent, act = self._choose(
            (one, act)
            for one, act in pairs
            if act in family.acts and family.may_undo(act, one.expected.reader) and one.expected.has_row(act)
        )
        texts = parent.expected.row(act).texts[:2]
        self._tell(f"the {parent.name} undoes the {act.slip.parent}'s {type(act).__name__.lower()} {texts}")
        self._ask(parent, parent.undo(act), partial(self._undo, [act]), self.restrict, self.reach_erasure)

    def restrict(self, scopes: Iterable[str] = SCOPES) -> None:
        made = {(act.slip, act.scope) for act in self._family.acts_of(Restriction)}
        pairs = itertools.product(self._reading(), scopes)
        parent, scope = self._choose((one, scope) for one, scope in pairs if (one.slip, scope) not in made)
        self._tell(f"the {parent.name} restricts {scope}")
        self._ask(parent, parent.restrict(Restriction(parent.expected.reader, self._family.today, scope)))

    def object_to(self) -> None:
        parent = self._choose(self._reading())
        award = self._choose(award for award in self._unhidden() if not self._family.is_objected(award))
        self._tell(f"the {parent.name} objects to {award.title}")
        objection = Objection(parent.expected.reader, self._family.today, award, award.result)
        self._ask(parent, parent.object_to(objection), partial(self.correct, [award]), self.record)

    def accept_change(self) -> None:
        parent, objection = self._choose(
            (one, objection)
            for one, objection in itertools.product(self._reading(), self._family.acts_of(Objection))
            if self._family.objection_standing(objection, one.expected.reader).turn == "you"
        )
        self._tell(f"the {parent.name} accepts the change of {objection.award.title}")
        self._ask(parent, parent.accept_change(objection), self.correct, self.withdraw)

    def share(self) -> None:
        if parent := self._sharing("shares records"):
            share = self._new_share(parent)
            self._ask(parent, parent.share(share), partial(self.restrict, ["showing"]), self.pass_days)

    def _new_share(self, parent: Parent) -> Share:
        until = self._family.today + timedelta(self._random.choice((30, 90)))
        return Share(parent.expected.reader, AGENCY, until)

    def make_link(self) -> None:
        if parent := self._sharing("makes a link"):
            threats = (partial(self.restrict, ["showing"]), self.erase, self.object_to, self.correct)
            self._ask(parent, parent.make_link(f"College {next(self._numbers)}"), *threats)

    def _sharing(self, what: str) -> Parent | None:
        """Return a parent who is going to share; None if the page has said that it is forbidden."""
        parent = self._choose(self._reading())
        if self._family.forbids("showing"):
            self._tell(f"the {parent.name} finds that showing is forbidden")
            parent.try_to_share()
            return None
        self._tell(f"the {parent.name} {what}")
        return parent

    def disable_link(self) -> None:
        pairs = itertools.product(self._reading(), self._family.acts_of(Link))
        parent, link = self._choose((one, link) for one, link in pairs if link.slip is one.slip)
        self._tell(f"the {parent.name} disables the link for {link.label}")
        self._ask(parent, parent.disable(link))

    def agree_too_late(self) -> None:
        parent, other, request = self._choose(
            (one, other, request)
            for one, other in itertools.permutations(self._reading(), 2)
            for request in one.expected.to_agree()
            if one.expected.has_row(request) and other.expected.has_row(request)
        )
        self._tell(f"the {parent.name} agrees too late: the {other.name} undoes the request first")
        parent.confirmation = parent.agree(request)
        other.confirmation = other.undo(request)
        self._confirm(other)
        self._confirm(parent)

    def share_too_late(self) -> None:
        if self._family.forbids("showing"):
            raise NothingToDo
        parent, other = self._choose(itertools.permutations(self._reading(), 2))
        is_link = self._random.random() < 0.5
        what = "makes a link" if is_link else "shares records"
        self._tell(f"the {parent.name} {what} too late: the {other.name} restricts showing first")
        parent.confirmation = (
            parent.make_link("Too late") if is_link else parent.share(self._new_share(parent))
        )
        other.confirmation = other.restrict(Restriction(other.expected.reader, self._family.today, "showing"))
        self._confirm(other)
        self._confirm(parent)

    def open_slip(self) -> None:
        parent, slip = self._choose(
            (one, slip)
            for one, slip in itertools.product(self._parents, self._family.slips)
            if slip.parent == one.name and slip.state == "unopened" and not one.confirmation
        )
        self._tell(f"the {parent.name} opens the slip")
        parent.open_slip(slip, self._printed[slip].link)
        slip.state = "open"
        slip.was_opened = True

    # The readers

    def visit_link(self) -> None:
        family = self._family
        link = self._choose(link for slip in family.slips for link in family.links_of(slip))
        verdict, count = family.verdict(link)
        self._tell(f"{link.label} opens the link, and reads: {verdict}")
        heading = checked(self._visitor, link.address)
        [said] = self._visitor.texts(".verdict strong") or [heading]
        assert said == verdict.format(count=count, who=AGENCY), self._visitor.text
        if family.opens(link):
            link.visits.append(family.today)

    # The clerk

    def _live(self) -> list[Award]:
        return [award for award in self._family.awards if award.state == "live"]

    def _unhidden(self) -> list[Award]:
        return [award for award in self._live() if not self._family.erasure(award)]

    def record(self) -> None:
        """Record an award, mostly of a kind and year that nobody has asked to erase."""
        family = self._family
        pairs = list(itertools.product(KINDS, (*EARLIER_DAYS, family.today)))
        free = [(kind, day) for kind, day in pairs if not family.asking(kind, year_of(day))]
        self._record(*self._choose(self._random.choice((free, free, pairs))))

    def _record(self, kind: str, day: date) -> None:
        number = next(self._numbers)
        award = Award(f"Cup {number}", kind, year_of(day), f"Prize {number}")
        is_allowed = not self._family.forbids("recording") and not self._family.asking(kind, award.year)
        self._tell(f"the clerk records {award.title}, {kind} of {award.year}; allowed: {is_allowed}")
        assert self._school.record(award, day) == is_allowed
        self._note_contact()
        if is_allowed:
            self._family.awards.append(award)
            self._note_change()

    def _to_change(self, what: str, awards: Sequence[Award] = ()) -> Award:
        """Return an award that the clerk changes, mostly a disputed one."""
        objected = [award for award in self._unhidden() if self._family.is_objected(award)]
        award = self._choose(awards or objected or self._unhidden()[2:])
        self._tell(f"the clerk {what} {award.title}")
        self._note_change()
        award.changed_on = self._family.today
        return award

    def correct(self, awards: Sequence[Award] = ()) -> None:
        if self._family.forbids("recording"):
            raise NothingToDo
        award = self._to_change("corrects", awards)
        award.result = f"Prize {next(self._numbers)}"
        award.replied_on = None
        self._school.correct(award)

    def withdraw(self) -> None:
        award = self._to_change("withdraws")
        award.state = "withdrawn"
        self._school.withdraw(award)

    def reply(self) -> None:
        award = self._choose(
            one for one in self._unhidden() if self._family.is_objected(one) and not one.replied_on
        )
        self._tell(f"the clerk replies that {award.title} is correct")
        self._school.reply(award)
        award.replied_on = self._family.today
        self._note_change()

    def give_mark(self) -> None:
        """Add a late mark, or correct one."""
        if self._family.forbids("recording"):
            raise NothingToDo
        marks = self._family.marks
        subject = self._choose(self._random.choice((marks, SUBJECTS)))
        marks[subject] = marks.get(subject, -1) + 1
        self._tell(f"the clerk {'corrects the' if marks[subject] else 'adds a'} mark in {subject}")
        self._school.give_mark(subject, marks[subject])
        self._note_change()

    def read(self) -> None:
        if self._family.today in self._family.read_on:  # the same reading within an hour is listed once
            raise NothingToDo
        self._tell("the clerk reads the portfolio")
        self._school.read()
        self._family.read_on.add(self._family.today)
        self._note_contact()

    def print_slip(self) -> None:
        """Print a slip for a parent who has none, or whose slip from a single clerk was never opened."""
        slips = self._family.deciding()
        is_opened = any(slip.state == "open" for slip in slips)
        served = {one.parent for one in slips if one.state == "open" or one.is_confirmed or not is_opened}
        self._print(self._choose(parent for parent in self._parents if parent.name not in served))

    def _print(self, parent: Parent) -> None:
        self._tell(f"the clerk prints a slip for the {parent.name}")
        slip = self._family.print_slip(parent.name)
        self._printed[slip] = self._school.print_slip()
        assert self._printed[slip].needs_colleague == slip.is_confirmed
        self._note_change()

    def lose_slip(self) -> None:
        slip = self._choose(self._family.deciding())
        self._tell(f"the clerk cancels the {slip.parent}'s slip, which is {slip.state}")
        self._school.cancel(self._printed[slip])
        self._family.cancel(slip)
        self._note_change()
        if not self._family.deciding() or self._random.random() < 0.6:
            self._print(next(parent for parent in self._parents if parent.name == slip.parent))

    # The calendar

    def pass_days(self) -> None:
        """Let some days pass, but never the eve of an erasure."""
        day = self._family.today + timedelta(self._random.choice((1, 1, 3, 8, 30)))
        self._go_to(min(day, self._next_stop() or day))

    def reach_erasure(self) -> None:
        """Go to the eve of the next erasure, and then to its day."""
        day = self._choose(self._family.erasure_days(self._family.awards)[:1])
        while self._family.today < day:
            self._go_to(self._next_stop() or day)
            if self._family.today < day:
                self._compare()

    def _next_stop(self) -> date | None:
        days = self._family.erasure_days(self._family.awards)
        return max(days[0] - timedelta(1), self._family.today + timedelta(1)) if days else None

    def _go_to(self, day: date) -> None:
        is_waiting = any(map(self._family.erasure, self._family.awards))
        destroyed = [award.title for award in self._family.go_to(day)]
        self._tell(f"begins; destroyed: {destroyed}" if destroyed else "begins")
        self._school.clock.go_to(day)
        if is_waiting:
            assert self._school.held() == [one for one in self._family.awards if one.state != "destroyed"]
        for parent in self._parents:
            parent.phone.set_clock(self._school.ahead_s)
        self._note_change()


def play(seed: int, folder: Path, steps: int = STEPS_IN_A_STORY) -> list[str]:
    """Play a story, and return its lines. An exception gets a note with the seed and the lines so far."""
    with ExitStack() as stack:
        patch = stack.enter_context(pytest.MonkeyPatch.context())
        nodes = Nodes()
        stack.callback(nodes.end)
        phones = list[Phone]()
        for language in ("en", "ru") if seed % 4 < 2 else ("ru", "en"):
            phones.append(Phone(language, ZONES[seed % len(ZONES)][0]))
            stack.callback(phones[-1].browser.quit)
        visitor = Browser()
        stack.callback(visitor.quit)
        story = Story(School(folder, nodes, patch), phones, visitor, seed)
        try:
            story.play(steps)
        except Exception as error:
            command = f"python -m tests.parents --first {seed} --seeds 1 --steps {steps}"
            error.add_note("\n  ".join([f"seed {seed}; to replay: {command}", *story.lines]))
            raise
    return story.lines
