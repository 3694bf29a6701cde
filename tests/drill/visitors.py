"""The oracle for families: visitors try the slips, links and shares at the district's node.

They use no workspace, so their visits resend nothing.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from functools import partial
from http import HTTPStatus
from typing import Any

from ledger.errors import MissingData
from ledger.records.slip import link_key, share_of
from pledger.protocol.messages import ProblemAnswer, Procedure, Unreachable
from pledger.protocol.signed_request import Asker, Query, ask_query, ask_scopes
from tests.drill.families import Families, Family, Shared
from tests.support.agencies import DEADLINE_S
from tests.support.family_slips import ask_node

UNNOTICEABLE = "a snapshot of the whole machine was put back, and nothing has shown the node a longer log"
"""The only accident that may undo a withdrawal: the rollback guard goes back together with the databases."""


class Visitors:
    """Compares what the node shows with what the families have done."""

    def __init__(self, families: Families) -> None:
        self._families = families
        self._region = families.region
        self.unnoticed = set[str]()
        """The accidents that have undone a withdrawal, and that the node could not notice."""

    def check_nothing_leaks(self) -> None:
        """No ended slip opens, and nothing that is withdrawn shows a mark. This holds at any moment."""
        if not self._region.district.is_running:
            return
        for culprit, fault in self._leaks():
            assert culprit in self._families.undone and not self._may_know_of_loss(), fault
            self.unnoticed.add(UNNOTICEABLE)

    def check_wanted_work(self) -> None:
        """All that was made or confirmed since the last loss shows its mark. So a kill pauses nothing."""
        if self._region.has_left:
            return
        end_s = time.monotonic() + DEADLINE_S
        for family in self._families.all:
            for item in family.shared:
                while item.must_work and not _has_mark(answer := self._visit(family, item)):
                    assert time.monotonic() < end_s, f"the wanted {item} shows nothing: {answer}"
                    self._region.pause(1)  # the node may have just started

    def check_end(self) -> None:
        """Everybody confirms. A link that every backup has must then work, whatever has happened."""
        if self._families.all and not self._region.has_left:
            for family in self._families.all:
                self._families.confirm_carefully(family)
            self._families.kept_link.must_work = True
            self.check_nothing_leaks()
            self.check_wanted_work()

    def _leaks(self) -> Iterator[tuple[Family | Shared, str]]:
        for family in self._families.all:
            if family.is_barred and _does_slip_open(family):
                yield family, f"the ended slip of {family.pupil} opens"
            for item in family.shared:
                if item.is_withdrawn and _has_mark(self._visit(family, item)):
                    yield item, f"the withdrawn {item} shows a record"

    def _may_know_of_loss(self) -> bool:
        """Return whether the node reports a loss, or has a new era that no theft explains."""
        region = self._region
        if region.district.status().get("era", 1) > 1 and not (region.loot or region.hideouts):
            return True
        return bool(_answer_to(self._families.all[0].ask_slip_state).get("restores"))

    def _visit(self, family: Family, item: Shared) -> dict[str, Any]:
        if item.kind == "share":
            signer = self._region.clerks[1].signer
            return _answer_to(lambda: ask_node(family.slip.url, signer, partial(_query, item.secret)))
        return _answer_to(lambda: family.slip.ask("shown", signer=link_key(bytes.fromhex(item.secret))))


def _query(number: str, asker: Asker) -> Procedure[dict[str, Any]]:
    scopes = yield from ask_scopes(asker)
    if not scopes:
        return {"refusal": "the visitor has no rights"}
    share = share_of(number, asker.ledger_id, asker.agency)
    return (yield from ask_query(Query(agency=asker.agency, share=share, scopes=scopes), asker))


def _does_slip_open(family: Family) -> bool:
    is_ready = _answer_to(family.ask_slip_state).get("state") == "ready"
    return is_ready or _has_mark(_answer_to(lambda: family.ask("see")))


def _has_mark(answer: dict[str, Any]) -> bool:
    return any(record["kind"] == "subject_result" for record in answer.get("records", ()))


def _answer_to(request: Callable[[], dict[str, Any]]) -> dict[str, Any]:
    try:
        return request()
    except (Unreachable, MissingData) as error:
        return {"refusal": str(error)}
    except ProblemAnswer as error:
        if error.problem.status == HTTPStatus.TOO_MANY_REQUESTS:
            raise  # a rate limit would blind the oracle
        return {"refusal": str(error)}
