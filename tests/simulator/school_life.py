"""Simulates families and their school's office, and puts each confirmed request on the list.

Each family gets a slip, opens it and makes a link. Then it, or the office, takes one further decision.
"""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import count, cycle
from typing import Any

from ledger.crypto import SigningKey
from ledger.days import day_of
from ledger.errors import LedgerError
from ledger.records.family import OPEN_DOMAIN
from ledger.records.record import Record
from ledger.records.requests import KEY_KIND, MS_PER_DAY, PAPER, slip_id
from ledger.records.slip import SEALED_BYTES, link_key, slip_key
from pledger.protocol.environment import drive
from pledger.protocol.messages import UNSAVED, ProblemAnswer, Request, Response
from pledger.protocol.signed_request import OfFamily, OfStaff, send_signed, sign_as
from tests.simulator.confirmed import OFFICE, ConfirmedList, Inspector, Promise
from tests.simulator.network import SCHEME
from tests.simulator.staff import AgencyStaff
from tests.support.agencies import records_of
from tests.support.memory_ledger import DAY, key, record, seed

DECISIONS = ("ended link", "ban", "restriction", "erasure", "paper form")
PAUSE_S = 0.7
"""Mean seconds between the arrivals of two families."""
FAMILIES_AT_ONCE = 3
ATTEMPTS = 4
LINK_ATTEMPTS = 30
"""A node whose partners take no segments confirms nothing, and answers at once."""


class _Unanswered(Exception):
    """A request was refused, or got no answer. The family gives up, because it may have acted."""


@dataclass(frozen=True, slots=True, kw_only=True)
class _Family:
    name: str
    mark: Record
    printed: SigningKey
    own: SigningKey
    link: SigningKey


class SchoolLife:
    """The families of an agency's school."""

    def __init__(self, staff: AgencyStaff, inspector: Inspector, confirmed: ConfirmedList) -> None:
        self._staff = staff
        self._inspector = inspector
        self._confirmed = confirmed
        self._chance = staff.options.chance("families")
        self._numbers = count()
        self._linked = list[_Family]()
        """Families whose link was confirmed before an accident began, and that have decided nothing yet."""
        self._decisions = cycle(self._chance.sample(DECISIONS, len(DECISIONS)))

    async def go_on(self) -> None:
        """Let family after family act, until the task is cancelled."""

        async def one_by_one() -> None:
            while True:
                await asyncio.sleep(self._chance.expovariate(1 / PAUSE_S))
                try:
                    await (self.let_one_decide() if self._linked else self._act(await self._enrol()))
                except _Unanswered:
                    self._staff.trace.note("gave up", self._staff.machine)

        async with asyncio.TaskGroup() as group:
            for _ in range(FAMILIES_AT_ONCE):
                group.create_task(one_by_one())

    async def make_links(self, families: int) -> None:
        """Try to give so many families a confirmed link, which a later decision may close."""
        for _ in range(LINK_ATTEMPTS):
            if len(self._linked) >= families:
                return
            with suppress(_Unanswered):
                if await self._link(family := await self._enrol()):
                    self._linked.append(family)

    async def let_one_decide(self) -> None:
        """Let a family of `make_links` take its decision, if there is one."""
        if not self._linked:
            return
        with suppress(_Unanswered):
            await self._decide(self._linked.pop(), next(self._decisions))

    async def enrol_pupil(self) -> None:
        """Write an entry that takes nothing away."""
        await self._staff.place(self._staff.agency.enrol(f"pupil {next(self._numbers)}", by=OFFICE))

    async def _enrol(self) -> _Family:
        name = f"family {next(self._numbers)}"
        printed = slip_key(seed(f"slip of {name}")[:16])
        records = records_of(name)
        fields = {"key": printed.public_key.hex(), "holder": "guardian", "scope": "full", "made_by": "agency"}
        slip = record(KEY_KIND, pseudonym=name, printed=printed, **fields)
        for part in (records, [slip]):
            if await self._staff.attempt(self._staff.agency.entry(part, by=OFFICE)):
                raise _Unanswered
        link = link_key(seed(f"link of {name}")[:16])
        return _Family(name=name, mark=records[-1], printed=printed, own=key(name), link=link)

    async def _act(self, family: _Family) -> None:
        await self._link(family)
        if self._chance.random() < 0.8:
            await self._decide(family, next(self._decisions))

    async def _link(self, family: _Family) -> bool:
        """Open the slip and make a link; return whether the link is confirmed."""
        signature = family.own.sign(OPEN_DOMAIN + family.printed.public_key)
        opening = OfFamily(name="open", arguments={"key": family.own.public_key, "key_signature": signature})
        if await self._send(family.printed, opening) is not None:
            self._promise("opened slip", family, self._sees_mark, may_pause=True)
        blank = bytes(SEALED_BYTES)
        terms = {"records": family.mark.hash, "until": DAY + 30, "is_part": 0, "note": blank}
        if await self._ask(family, "link", key=family.link.public_key, sealed_name=blank, **terms) is None:
            return False
        self._promise("link", family, self._shows_mark, may_pause=True)
        return True

    async def _decide(self, family: _Family, decision: str) -> None:
        self._confirmed.release("link", family.name)
        pseudonym = family.mark.pseudonym
        if decision == "ended link":
            answer = await self._ask(family, "end_link", key=family.link.public_key)
        elif decision == "ban":
            self._confirmed.release("opened slip", family.name)
            slip = slip_id(family.printed.public_key)
            answer = await self._enter("end_slip", pseudonym=pseudonym, slip=slip, reason="court")
        elif decision == "restriction":
            answer = await self._ask(family, "restrict", scope="showing")
        elif decision == "erasure":
            self._confirmed.hidden.add(family.mark.hash)
            answer = await self._ask(family, "erase", kinds=[family.mark.kind], period="")
        else:
            today = day_of(self._staff.now_ms() // MS_PER_DAY).isoformat()
            form = {"pseudonym": pseudonym, "scan": seed(family.name), "signed_on": today, "slip": ""}
            answer = await self._enter(PAPER, action="restrict", arguments={"scope": "showing"}, **form)
        if answer is None:
            return
        checks: dict[str, Callable[[_Family], Awaitable[bool]]] = {
            "ended link": self._is_link_ended,
            "ban": self._is_barred,
        }
        check = checks.get(decision) or partial(self._has_act, answer["record"])
        self._confirmed.promises[f"closed link {family.name}"] = Promise(
            is_kept=partial(self._hides_mark, family), keeps_secret=True
        )
        if decision == "erasure":
            is_pending = partial(self._is_pending, answer["record"], family)
            self._confirmed.promises[f"pending {family.name}"] = Promise(is_kept=is_pending, may_pause=True)
        self._promise(decision, family, check)

    def _promise(
        self,
        kind: str,
        family: _Family,
        check: Callable[[_Family], Awaitable[bool]],
        *,
        may_pause: bool = False,
    ) -> None:
        self._confirmed.add(kind, family.name, Promise(is_kept=partial(check, family), may_pause=may_pause))

    # Requests. Each returns the answer if it is a confirmation, and None if it reads "not saved safely yet".

    async def _ask(self, family: _Family, name: str, **arguments: Any) -> dict[str, Any] | None:
        return await self._send(family.own, OfFamily(name=name, arguments=arguments))

    async def _enter(self, name: str, **arguments: Any) -> dict[str, Any] | None:
        return await self._send(self._inspector.office, OfStaff(name=name, arguments=arguments))

    async def _send(self, signer: SigningKey, action: OfFamily | OfStaff) -> dict[str, Any] | None:
        responses = list[Response]()

        async def carry(url: str, request: Request) -> Response:
            responses.append(await self._staff.carry(url, request))
            return responses[-1]

        for _ in range(ATTEMPTS):
            asker = replace(self._inspector.asker(signer), now_ms=self._staff.now_ms())
            try:
                answer = await drive(
                    carry, f"{SCHEME}{asker.agency}", send_signed(sign_as(action, asker), asker)
                )
            except ProblemAnswer:
                break
            except LedgerError:
                continue
            if answer.keys() & {"limit", "ended"} or answer.get("opened"):
                break
            if UNSAVED in responses[-1].headers:
                self._staff.trace.note("unsaved", self._staff.machine, action.name)
                return None
            return answer
        raise _Unanswered

    # What the restored node has to show.

    async def _sees_mark(self, family: _Family) -> bool:
        page = await self._inspector.as_family(family.own, "see")
        return _has(page, family.mark.hash) and not any(map(page.get, ("waits", "paused", "restores")))

    async def _shows_mark(self, family: _Family) -> bool:
        shown = await self._inspector.as_family(family.link, "shown")
        return any(found["kind"] == family.mark.kind for found in shown.get("records", ()))

    async def _hides_mark(self, family: _Family) -> bool:
        return not await self._shows_mark(family)

    async def _is_link_ended(self, family: _Family) -> bool:
        return bool((await self._inspector.as_family(family.link, "shown")).get("ended"))

    async def _is_barred(self, family: _Family) -> bool:
        return (await self._inspector.as_family(family.printed, "slip_state")).get("state") == "ended"

    async def _has_act(self, act: bytes, family: _Family) -> bool:
        overview = await self._inspector.as_office("family", pseudonym=family.mark.pseudonym)
        return any(found["record"] == act for found in overview.get("acts", ()))

    async def _is_pending(self, act: bytes, family: _Family) -> bool:
        page = await self._inspector.as_family(family.own, "see")
        records = {found["record"]: found for found in page.get("records", ())}
        is_counted = act in records and not records[act]["is_suspended"]
        return is_counted and bool(records[family.mark.hash]["destroyed_on"])


def _has(answer: dict[str, Any], record_hash: bytes) -> bool:
    return any(found["record"] == record_hash for found in answer.get("records", ()))
