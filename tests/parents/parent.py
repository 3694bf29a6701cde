"""A parent, who goes through the page as far as a confirmation, and answers it then or later."""

from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from datetime import date, timedelta

from tests.parents.expected import Expected, ExpectedRow
from tests.parents.model import Act, Award, Family, Link, Objection, Request, Restriction, Share, Slip
from tests.parents.phone import Phone, Row

DECISIONS = "[data-decision]"
AWARDS = "button.won"
NOTICES = ".note:has([data-waiting])"
LINKS = "Your links and certificates"
RIGHTS = "Hide or erase records"
SCOPES = {
    "showing": "Do not show the records to anyone outside the organisation",
    "recording": "Record only what the law requires",
}
AFTER_RESTRICTION = {
    ("showing", False): "Without this restriction, links, certificates and access numbers work again.",
    ("showing", True): (
        "Links, certificates and access numbers stay disabled, because another restriction applies."
    ),
    ("recording", False): (
        "Without this restriction, the organisation may also record what the law does not require."
    ),
    ("recording", True): (
        "The organisation still records only what the law requires, because another restriction applies."
    ),
}
"""What an undo leads to, by the scope and by whether another restriction stays."""
NOT_DONE = (
    "Nothing was done, because something has changed since you opened this page. Go back, and look again."
)


@dataclass
class Confirmation:
    """An open question: its button, the heading after it, and what it does to the model."""

    button: str
    result: str
    effect: Callable[[], None]
    basis: Callable[[], object] = lambda: None
    """Returns what the question rests on. If that has changed, the answer must be refused."""
    promise: str = ""
    """Words that the result must have."""
    may_be_refused: bool = False
    """Whether anything at all has changed."""

    def __post_init__(self) -> None:
        self._first_basis = self.basis()

    @property
    def must_be_refused(self) -> bool:
        return self.basis() != self._first_basis


class Parent:
    def __init__(self, name: str, phone: Phone, family: Family) -> None:
        self.name = name
        self.phone = phone
        self.say = phone.say
        self.family = family
        self.slip: Slip | None = None
        """The slip with which the page is open."""
        self.confirmation: Confirmation | None = None
        self._opened_on = family.today
        self._earlier_endings = 0

    def open_slip(self, slip: Slip, address: str) -> None:
        self.phone.open_slip(address)
        self.slip = slip
        self._opened_on = self.family.today
        self._earlier_endings = len(self.family.endings)

    @property
    def expected(self) -> Expected:
        assert self.slip
        return Expected(self.family, self.slip, self.say)

    # Reading

    def check_first_page(self) -> None:
        expected = self.expected
        self._check_rows(DECISIONS, expected.first_page())
        self._check_rows(AWARDS, expected.awards())
        self._check_rows(NOTICES, expected.notices())
        told = [row.text.partition(": ")[0] for row in self.phone.rows("[data-ended]")]
        since_opening = expected.ended_by_others(self.family.endings[self._earlier_endings :])
        of_that_day = expected.ended_by_others(
            [one for one in self.family.endings if one.day >= self._opened_on]
        )
        assert Counter(since_opening) <= Counter(told) <= Counter(of_that_day), self.phone.text
        destroyed = (award.title for award in self.family.awards if award.state == "destroyed")
        assert [title for title in destroyed if title in self.phone.text] == []

    def check_links(self) -> None:
        self.phone.press(LINKS, LINKS)
        self._check_rows(DECISIONS, self.expected.links())

    def check_who_looked(self) -> int:
        """Check the visits, the clerk's readings and the one sign-in. Return the number of looks of staff."""
        self.phone.press("Who looked", "Who looked")
        self._check_rows("[data-look=link]", self.expected.visits())
        looks = self.phone.rows("[data-look=staff]")
        readings = [look for look in looks if self.say.title("outcome", "shown") in look.text]
        assert len(readings) == len(self.family.read_on), self.phone.text
        assert self.say("What for") not in self.phone.text
        assert len(self.phone.rows("main ul:last-of-type li")) == 1, self.phone.text
        return len(looks)

    def _check_rows(self, selector: str, expected: Sequence[ExpectedRow]) -> None:
        rows = self.phone.rows(selector)
        for wanted in sorted(expected, key=lambda one: -len(one.texts)):
            rows.remove(self._find(wanted, rows))
        assert not rows, f"the {self.name}'s page also shows {rows}"

    def _find(self, wanted: ExpectedRow, rows: Sequence[Row]) -> Row:
        found = next(filter(wanted.matches, rows), None)
        assert found, "\n".join([f"the {self.name}'s page lacks {wanted}. It has:", *map(str, rows)])
        return found

    def _row_of(self, act: Act) -> Row:
        return self._find(self.expected.row(act), self.phone.rows(DECISIONS))

    def _check_says(self, *texts: str) -> None:
        assert [text for text in texts if text not in self.phone.text] == [], self.phone.text

    # The way to a confirmation

    def ask_to_erase(self, request: Request) -> Confirmation:
        phone = self.phone
        phone.press(RIGHTS, RIGHTS)
        phone.press("Have records erased", "What is to be erased?")
        phone.choose(*(self.say.title("kind", kind) for kind in request.kinds))
        phone.press("Continue", "For which year?")
        phone.choose_value(request.year)
        phone.press("Continue", "Erase these records?")
        return self._erasing(request, "Erase", "The records are hidden")

    def agree(self, others: Request) -> Confirmation:
        self._answer_notice(others, "Agree", "Have these records erased?")
        request = replace(others, slip=self.expected.reader, asked_on=self.family.today)
        return self._erasing(request, "Agree", "You have agreed to the erasure", others)

    def _erasing(
        self, request: Request, button: str, result: str, answers: Request | None = None
    ) -> Confirmation:
        """Check the list and the days on the confirmation of a request."""

        def basis() -> object:
            promise, awards, _ = self._foreseen(request)
            return promise, [(one.title, one.result) for one in awards], answers in self.expected.to_agree()

        promise, awards, day = self._foreseen(request)
        listed = "".join(row.text for row in self.phone.rows(".erased li"))
        assert [award for award in self.family.awards if award.title in listed] == awards, listed
        assert (self.say("Gone from all backups by") in self.phone.text) == bool(day)
        self._check_says(promise, self.say.day(day + timedelta(30)) if day else "")
        return Confirmation(button, result, self._adding(request), basis, promise)

    def _foreseen(self, request: Request) -> tuple[str, list[Award], date | None]:
        """Return the promise, the awards and the last day of a request that is made today."""
        request = replace(request, asked_on=self.family.today)
        after = replace(self.family, acts=[*self.family.acts, request])
        promise = self.say("The records {plan}.", plan=replace(self.expected, family=after).plan(request))
        return promise, after.hidden_by(request), after.request_standing(request, request.slip).day

    def keep(self, others: Request) -> Confirmation:
        self._answer_notice(others, "Keep them", "Undo this request?")
        return self._undoing(others)

    def accept_change(self, objection: Objection) -> Confirmation:
        self._answer_notice(objection, "It is right now", "Undo this request?")
        return self._undoing(objection)

    def _answer_notice(self, act: Act, button: str, heading: str) -> None:
        answers = f"[data-waiting='{self._row_of(act).data['record']}']"
        [notice] = self.phone.rows(answers)
        self.phone.press_in(notice, button, heading)

    def undo(self, act: Act) -> Confirmation:
        self.phone.press_in(self._row_of(act), "Undo", "Undo this request?")
        return self._undoing(act)

    def _undoing(self, act: Act) -> Confirmation:
        reader = self.expected.reader
        promise = self.say(self._after_undoing(act))
        self._check_says(promise)

        def basis() -> object:
            return act in self.family.acts and self.family.may_undo(act, reader) and self._after_undoing(act)

        return Confirmation("Undo", "The request is undone", self._removing(act), basis, promise)

    def _after_undoing(self, act: Act) -> str:
        rest = replace(self.family, acts=[other for other in self.family.acts if other is not act])
        match act:
            case Request() if any(map(rest.erasure, self.family.hidden_by(act))):
                return "The records stay hidden as far as another request covers them."
            case Request():
                return "Without this request, the records are not hidden, and will not be destroyed."
            case Objection() if rest.is_objected(act.award):
                return "Another objection to this record still stands."
            case Objection():
                return "No other objection to this record stands."
            case Restriction():
                return AFTER_RESTRICTION[act.scope, rest.forbids(act.scope)]
        return "The recipient will no longer see the records."

    def restrict(self, restriction: Restriction) -> Confirmation:
        self.phone.press(RIGHTS, RIGHTS)
        self.phone.press("Show nothing outside the organisation, or record less")
        self.phone.choose(self.say(SCOPES[restriction.scope]))
        self.phone.press("Continue", "Apply this restriction?")
        return Confirmation("Forbid it", "The restriction now applies", self._adding(restriction))

    def object_to(self, objection: Objection) -> Confirmation:
        self._open_award(objection.award)
        self.phone.press("Something here is wrong", "What is wrong with this record?")
        self.phone.choose(self.say("wrong: {field}", field=self.say.title("wrong_field", "result")))
        award = objection.award
        result = "Your objection is recorded"
        return Confirmation(
            "Report the mistake", result, self._adding(objection), lambda: (award.state, award.result)
        )

    def _open_award(self, award: Award) -> None:
        self.phone.press_row(next(row for row in self.phone.rows(AWARDS) if award.title in row.text))

    def share(self, share: Share) -> Confirmation:
        self.phone.press("Let one other office see some records", "Who may see records?")
        days = self.say("{days} days", days=(share.until - self.family.today).days)
        purpose = self.say.title("purpose", "admission")
        for answer in (share.recipient, purpose, self.say.title("kind", "contest_award"), days):
            self.phone.choose(answer)
            self.phone.press("Continue")
        until = self.say.day(share.until)
        self._check_says(share.recipient, until)

        def basis() -> object:
            return self.family.forbids("showing"), share.until < self.family.today

        return Confirmation("Share", "Give the recipient this number", self._adding(share), basis, until)

    def try_to_share(self) -> None:
        """Read who has forbidden showing the records."""
        self.phone.press("Share or print", "Showing the records is forbidden")
        askers = {act.slip for act in self.family.acts_of(Restriction) if act.scope == "showing"}
        own = "You have forbidden showing the records. To share them, first undo your restriction."
        assert (self.say(own) in self.phone.text) == (self.slip in askers), self.phone.text
        self.phone.go_home()

    def make_link(self, label: str) -> Confirmation:
        phone = self.phone
        phone.press("Share or print", "What do you want to show?")
        phone.choose(self.say("All results and achievements"))
        phone.browser.type("label", label)
        until = date.fromisoformat(phone.browser.run("return document.getElementById('until').value"))
        phone.press("Preview what they will see")
        family = self.family
        shown = list(filter(family.may_show, family.awards))
        assert [award for award in family.awards if award.title in phone.text] == shown, phone.text
        phone.go_back()
        link = Link(self.expected.reader, label, until)

        def basis() -> object:
            return family.forbids("showing"), [(family.may_show(award), award.result) for award in shown]

        def add() -> None:
            link.address = phone.browser.one(".address").text
            family.add(link)

        return Confirmation("Make the link", "Your link is ready", add, basis, self.say.day(until))

    def disable(self, link: Link) -> Confirmation:
        self.check_links()
        self.phone.press_row(self._row_of(link))
        self.phone.press("Disable the link", "Disable this link?")
        return Confirmation("Disable the link", "The link is disabled", self._removing(link))

    def _adding(self, act: Act) -> Callable[[], None]:
        return lambda: self.family.add(act)

    def _removing(self, act: Act) -> Callable[[], None]:
        return lambda: self.family.remove(act, self.slip)

    # The answer

    def confirm(self) -> bool:
        """Press the button of the open confirmation, and return whether the node has carried it out."""
        asked = self.confirmation
        assert asked
        self.confirmation = None
        phone = self.phone
        phone.press(asked.button)
        refusals = (self.say(NOT_DONE), self.say("The link was not created."))
        if phone.heading == self.say("Nothing was done") or phone.error.startswith(refusals):
            assert asked.may_be_refused, phone.text
            return False
        assert not asked.must_be_refused, f"not refused: {phone.text}"
        assert phone.heading == self.say(asked.result), phone.text
        self._check_says(asked.promise)
        asked.effect()
        return True
