"""Three families and their school's clerk, who share and withdraw, and the truth about what they have done.

A request that gets no answer may have been carried out. So a promise ends before the request against it is
sent, and a new promise begins only with the node's answer.
"""

import os
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from datetime import timedelta
from functools import cached_property, partial
from http import HTTPStatus
from random import Random
from typing import Any, Literal

from cli.terminal.options import now
from ledger.crypto import SigningKey
from ledger.days import day_number
from ledger.errors import LedgerError, MissingData
from ledger.records.record import Record
from ledger.records.requests import slip_id
from ledger.records.slip import draw_digits, family_key, link_key, share_of, slip_key
from pledger.protocol.for_families import END_SLIP, ENTER_FORM, PaperForm, SlipEnding
from pledger.protocol.messages import ProblemAnswer, Procedure, Unreachable
from pledger.protocol.signed_request import Asker, Query, ask_query, ask_scopes
from pledger.workspace.tasks.families.forms import enter, family_of, resume_for
from pledger.workspace.tasks.families.slips import make_certificate
from tests.drill.confirmed import Answers, watched_answers
from tests.drill.region import PUPILS, Region
from tests.drill.server import Server
from tests.support.clerks import RESULTS, awards
from tests.support.family_slips import HeldSlip, ask_node, slips_of
from tests.support.links import OF_FAMILY, terms
from tests.support.pupil_changes import at_work
from tests.support.raw_requests import ask_staff

ACTS = 5
"""How many acts are drawn in a step."""
SHARED_FOR = timedelta(days=30)


@dataclass(kw_only=True, eq=False)
class Shared:
    """Something that shows a pupil's mark to outsiders."""

    kind: Literal["link", "certificate", "share"]
    name: bytes
    """The public key of a link or certificate, or the hash of a share's consent."""
    secret: str
    """What the visitor has: the end of the address, or the share's number."""
    must_work: bool = False
    """Whether it was made or confirmed after the last accident that can lose data."""
    is_withdrawn: bool = False

    def __str__(self) -> str:
        return f"{self.kind} {self.name.hex()[:6]}"


@dataclass(kw_only=True, eq=False)
class Family:
    """A pupil's family, which has a single slip."""

    pupil: str
    mark: Record
    slip: HeldSlip
    shared: list[Shared] = field(default_factory=list)
    may_be_restricted: bool = False
    may_be_barred: bool = False
    """A clerk's computer keeps a request that the node has not refused, and resends it after a loss."""
    is_barred: bool = False
    has_prize: bool = False

    @cached_property
    def _signer(self) -> SigningKey:
        return family_key(self.slip.seed, self.slip.digits)

    def ask(self, name: str, **arguments: Any) -> dict[str, Any]:
        return self.slip.ask(name, arguments, self._signer)

    def ask_slip_state(self) -> dict[str, Any]:
        return self.slip.ask("slip_state", signer=slip_key(self.slip.seed))

    def listed_in(self, paused: Mapping[str, Any]) -> list[Shared]:
        names = {name for _, name in paused.get("items", ())}
        return [item for item in self.shared if item.name in names]


class Families:
    """The first family never restricts, is never barred, and keeps its first link to the end."""

    def __init__(self, region: Region) -> None:
        self.region = region
        self.all = list[Family]()
        self.undone = set[Family | Shared]()
        """The barred families and the withdrawn items that a snapshot of the machine has brought back."""
        self.is_cut_off = False
        """Whether the node's only partner runs, and hears nothing. No repair can know of that time."""
        self.unsaved = set[Family | Shared]()
        """The bans and withdrawals of such a time, which have read "not saved safely yet"."""
        self._random = Random(0)

    @property
    def kept_link(self) -> Shared:
        return self.all[0].shared[0]

    def begin(self) -> None:
        """Give each pupil a mark, a slip and a certificate. Two families open their slips, and share."""
        clerk = self.region.clerks[0]
        rows = f"{RESULTS}{PUPILS[2]};2024/2025;q1;Алгебра;ru5;3;term\n"
        clerk.type("import", clerk.file("algebra.csv", rows), "--yes")
        marks = {record.pseudonym: record for record in clerk.records() if record.kind == "subject_result"}
        pseudonyms = clerk.register().pseudonyms()
        for pupil, printed in zip(PUPILS, slips_of(clerk, *PUPILS), strict=True):
            slip = HeldSlip(self.region.district.local_url, printed.seed, draw_digits(os.urandom))
            self.all.append(Family(pupil=pupil, mark=marks[pseudonyms[pupil]], slip=slip))
        self.make_link(self.all[0])
        for family in self.all[:2]:
            self.make_link(family)
            self.share(family)
        for family in self.all:
            self.issue_certificate(family)

    def act(self, seed: int) -> None:
        """Let some people confirm what is paused, and then draw some acts."""
        random = self._random = Random(seed)
        for family in self.all:
            if random.random() < 0.5:
                self._try(random.choice([self.confirm, self.confirm_carefully]), family)
        for family in random.choices(self.all, k=ACTS):
            acts = [self.make_link, self.share, self.issue_certificate, *3 * [self.withdraw_any]]
            if family is not self.all[0]:
                acts += [self.restrict, self.bar, self.bar]
            self._try(self.issue_certificate if family.is_barred else random.choice(acts), family)

    def say_no(self) -> None:
        """The first family withdraws, the second is barred, and the third restricts."""
        for act, family in zip((self.withdraw_all, self.bar, self.restrict), self.all, strict=True):
            if not family.is_barred:
                self._try(act, family)

    def draw_decisions(self, random: Random) -> list[Callable[[], None]]:
        """Return a decision of each kind, in any order, each for a family that may take it."""
        self._random = random
        first, *others = self.all
        pairs = [(act, first) for act in (self.make_link, self.share, self.withdraw_any, self.withdraw_any)]
        pairs += [(act, random.choice(self.all)) for act in (self.issue_certificate, self.erase)]
        pairs += [(act, random.choice(others)) for act in (self.restrict, self.restrict_on_paper, self.bar)]
        return [partial(self._try_unless_barred, *pair) for pair in random.sample(pairs, len(pairs))]

    def _try_unless_barred(self, act: Callable[[Family], None], family: Family) -> None:
        self._try(self.issue_certificate if family.is_barred else act, family)

    def new_link(self) -> Shared:
        """Return a new link of the first family."""
        family = self.all[0]
        self.make_link(family)
        assert family.shared[-1].kind == "link" and family.shared[-1].must_work
        return family.shared[-1]

    def end_link_at(self, server: Server, link: Shared) -> bool:
        """Let the first family reach a copy of the node, and end a link; return whether it reads "done"."""
        family = self.all[0]
        slip = family.slip
        family.slip = replace(slip, url=server.local_url)
        self.region.note(f"[{family.pupil}] ends a link at {server.name}")
        try:
            return self._withdraw(family, link)
        finally:
            family.slip = slip

    def expect_loss(self) -> None:
        for family in self.all:
            for item in family.shared:
                item.must_work = False

    def note_snapshot(self) -> None:
        self.undone = {family for family in self.all if family.is_barred}
        self.undone |= {item for family in self.all for item in family.shared if item.is_withdrawn}

    def visit(self, family: Family, item: Shared) -> dict[str, Any]:
        """Return what an outsider is shown. No workspace is opened, so nothing is sent again."""
        if item.kind == "share":
            signer = self.region.clerks[1].signer
            return answer_to(lambda: ask_node(family.slip.url, signer, partial(_query, item.secret)))
        return answer_to(lambda: family.slip.ask("shown", signer=link_key(bytes.fromhex(item.secret))))

    def _try(self, act: Callable[[Family], None], family: Family) -> None:
        """Let somebody act. The node may be down, may wait for the school, or may have lost the item."""
        self.region.check_confirmed()
        self.region.note(f"[{family.pupil}] {act.__name__}")
        try:
            act(family)
        except LedgerError as error:
            self.region.note(f"in vain: {error}")

    # The acts

    def make_link(self, family: Family) -> None:
        self._open_slip(family)
        secret = os.urandom(16)
        link = terms(secret, family.mark, slip=family.slip.seed)
        link["until"] = day_number(now().date() + SHARED_FOR)
        with watched_answers() as answers:
            if family.ask("link", **OF_FAMILY, **link) == {}:
                self._add(family, Shared(kind="link", name=link["key"], secret=secret.hex()), answers)

    def share(self, family: Family) -> None:
        if self._open_slip(family):
            until = now().date() + SHARED_FOR
            with watched_answers() as answers:
                name, number = family.slip.allow(
                    "subject_result", to="district", purpose="admission", until=until
                )
            self._add(family, Shared(kind="share", name=name, secret=number), answers)

    def issue_certificate(self, family: Family) -> None:
        with at_work(self.region.clerks[0]) as session, watched_answers() as answers:
            address = make_certificate(session, session.known_pupil(family.pupil), [family.mark.hash])
        secret = address.partition("#")[2]
        name = link_key(bytes.fromhex(secret)).public_key
        self._add(family, Shared(kind="certificate", name=name, secret=secret), answers)

    def withdraw_any(self, family: Family) -> None:
        if items := self._withdrawable(family):
            self._withdraw(family, self._random.choice(items))

    def withdraw_all(self, family: Family) -> None:
        for item in self._withdrawable(family):
            self._withdraw(family, item)

    def restrict(self, family: Family) -> None:
        if self._open_slip(family):
            family.may_be_restricted = True
            with self._withdrawing(*family.shared) as answers:
                act = family.ask("restrict", scope="showing")["record"]
            self._promise_act(f"the restriction of {family.pupil}", family, act, answers)

    def restrict_on_paper(self, family: Family) -> None:
        form = {"scan": os.urandom(32), "signed_on": now().date().isoformat(), "slip": ""}
        family.may_be_restricted = True
        with at_work(self.region.clerks[0]) as session, self._withdrawing(*family.shared) as answers:
            pupil = session.known_pupil(family.pupil)
            entered = enter(
                session,
                ENTER_FORM,
                PaperForm(pupil.pseudonym, action="restrict", arguments={"scope": "showing"}, **form),
            )
        self._promise_act(f"the paper form of {family.pupil}", family, entered.record, answers)

    def erase(self, family: Family) -> None:
        """The pupil wins a prize, and the family asks to erase it. The drill ends before the week does."""
        if family.has_prize or not self._open_slip(family):
            return
        family.has_prize = True
        clerk = self.region.clerks[0]
        prize = clerk.file("prize.csv", awards(1).replace(PUPILS[0], family.pupil))
        if self.region.clerk_types(clerk, "import", prize, "--yes").code == 0:
            with watched_answers() as answers:
                act = family.ask("erase", kinds=["contest_award"], period="")["record"]
            self._promise_act(f"the erasure for {family.pupil}", family, act, answers)
            if answers.is_request_confirmed:
                is_pending = partial(_is_erasure_pending, family, act)
                self.region.confirmed.add(
                    f"the deadline of {family.pupil}", is_pending, is_paused=lambda: True
                )

    def bar(self, family: Family) -> None:
        """The school ends the slip on a court's order, and with it the slip's links and shares."""
        own = (item for item in family.shared if item.kind != "certificate")
        slip = slip_id(slip_key(family.slip.seed).public_key)
        for text in ("the opened slip of", "the deadline of", "the erasure for"):  # these end with the slip
            self.region.confirmed.release(f"{text} {family.pupil}")
        with self._withdrawing(*own) as answers, at_work(self.region.clerks[0]) as session:
            family.may_be_barred = True
            enter(
                session,
                END_SLIP,
                SlipEnding(session.known_pupil(family.pupil).pseudonym, slip=slip, reason="court"),
            )
        family.is_barred = True
        self._note_if_unsaved(family, answers)
        if answers.is_request_confirmed:
            self.region.confirmed.add(f"the ban of {family.pupil}", partial(_has_state, family, "ended"))

    def confirm(self, family: Family) -> None:
        """The family confirms its whole list, even what it had withdrawn. Without a slip, the clerk does."""
        if not has_open_slip(family):
            self._confirm_at_school(family)
        elif paused := family.ask("see").get("paused"):
            with self._confirming(family, paused, "the family"):
                assert family.ask("resume", loss=paused["loss"], items=paused["items"]) == {}

    def confirm_carefully(self, family: Family) -> None:
        """The family heeds the warning, and first withdraws again what the node has forgotten."""
        if has_open_slip(family):
            for item in family.listed_in(family.ask("see").get("paused", {})):
                if item.is_withdrawn:
                    self._withdraw(family, item)
        self.confirm(family)

    def _confirm_at_school(self, family: Family) -> None:
        with at_work(self.region.clerks[0]) as session:
            pupil = session.known_pupil(family.pupil)
            paused = family_of(session, pupil).paused
            if paused and paused["may_resume"]:
                kinds = {item.kind for item in family.listed_in(paused)}
                assert kinds <= {"certificate"}, "a clerk may confirm what the family has shared"
                with self._confirming(family, paused, "the clerk"):
                    resume_for(session, pupil, paused["loss"], paused["items"])

    def _withdrawable(self, family: Family) -> list[Shared]:
        return [item for item in family.shared if not item.is_withdrawn and item is not self.kept_link]

    def _withdraw(self, family: Family, item: Shared) -> bool:
        """Return whether the node has confirmed the withdrawal."""
        if not self._open_slip(family):
            return False
        with self._withdrawing(item) as answers:
            if item.kind == "share":
                assert family.ask("withdraw", record=item.name)["record"]
            else:
                assert family.ask("end_link", key=item.name) == {}
        if answers.is_request_confirmed:
            self.region.confirmed.add(f"the end of the {item}", partial(self._has_ended, family, item))
        return answers.is_request_confirmed

    def _open_slip(self, family: Family) -> bool:
        """Open the slip if the page asks for that, as it may after a loss; return whether it is open."""
        state = family.ask_slip_state()["state"]
        if state == "ready":
            with watched_answers() as answers:
                family.slip.open(family.slip.digits)
            if answers.is_request_confirmed:
                is_open = partial(_has_state, family, "opened")
                self.region.confirmed.add(f"the opened slip of {family.pupil}", is_open)
        return state in ("ready", "opened")

    def _add(self, family: Family, item: Shared, answers: Answers) -> None:
        item.must_work = not family.may_be_restricted
        family.shared.append(item)
        if item.must_work and answers.is_request_confirmed:
            self.region.confirmed.add(
                f"the {item}",
                lambda: has_mark(self.visit(family, item)),
                is_paused=lambda: "paused" in self.visit(family, item).get("refusal", ""),
            )

    def _promise_act(self, text: str, family: Family, act: bytes, answers: Answers) -> None:
        def is_in_force() -> bool:
            request = partial(ask_staff, "family", {"pseudonym": family.mark.pseudonym})
            overview = answer_to(lambda: self.region.ask_as(self.region.clerks[0].signer, request))
            return any(found["record"] == act for found in overview.get("acts", ()))

        if answers.is_request_confirmed:
            self.region.confirmed.add(text, is_in_force)

    def _has_ended(self, family: Family, item: Shared) -> bool:
        """Return whether an item shows nothing, and is not merely paused."""
        if item.kind != "share":
            return bool(self.visit(family, item).get("ended"))
        page = answer_to(lambda: family.ask("see"))
        in_force = [record["record"] for record in page["records"]] if page.get("waits") else []
        is_offered = item.name in in_force or item in family.listed_in(page.get("paused", {}))
        return not is_offered and not has_mark(self.visit(family, item))

    def _note_if_unsaved(self, ended: Family | Shared, answers: Answers) -> None:
        if self.is_cut_off and not answers.is_request_confirmed:
            self.unsaved.add(ended)
        else:
            self.unsaved.discard(ended)

    @contextmanager
    def _withdrawing(self, *items: Shared) -> Iterator[Answers]:
        for item in items:
            item.must_work = False
            self.region.confirmed.release(f"the {item}")
        with watched_answers() as answers:
            yield answers
        for item in items:
            if answers.is_request_confirmed or not item.is_withdrawn:
                self._note_if_unsaved(item, answers)
            item.is_withdrawn = True
            self.undone.discard(item)
            self.region.note(f"withdrawn: {item}")

    @contextmanager
    def _confirming(self, family: Family, paused: Mapping[str, Any], who: str) -> Iterator[None]:
        items = family.listed_in(paused)
        for item in items:
            assert not item.must_work, f"the {item} is paused, although nothing was lost"
            item.is_withdrawn = False
        yield
        for item in items:
            item.must_work = not family.may_be_restricted
            self.region.note(f"{who} has confirmed: {item}")


def has_open_slip(family: Family) -> bool:
    return not family.is_barred and family.ask_slip_state()["state"] == "opened"


def _has_state(family: Family, state: str) -> bool:
    return answer_to(family.ask_slip_state).get("state") == state


def _is_erasure_pending(family: Family, act: bytes) -> bool:
    records = answer_to(lambda: family.ask("see")).get("records", ())
    is_counted = any(record["record"] == act and not record["is_suspended"] for record in records)
    return is_counted and any(
        record["kind"] == "contest_award" and record["destroyed_on"] for record in records
    )


def _query(number: str, asker: Asker) -> Procedure[dict[str, Any]]:
    scopes = yield from ask_scopes(asker)
    if not scopes:
        return {"refusal": "the visitor has no rights"}
    share = share_of(number, asker.ledger_id, asker.agency)
    return (yield from ask_query(Query(agency=asker.agency, share=share, scopes=scopes), asker))


def has_mark(answer: dict[str, Any]) -> bool:
    return any(record["kind"] == "subject_result" for record in answer.get("records", ()))


def answer_to(request: Callable[[], dict[str, Any]]) -> dict[str, Any]:
    try:
        return request()
    except (Unreachable, MissingData) as error:
        return {"refusal": str(error)}
    except ProblemAnswer as error:
        if error.problem.status == HTTPStatus.TOO_MANY_REQUESTS:
            raise  # a rate limit would blind the oracle
        return {"refusal": str(error)}
