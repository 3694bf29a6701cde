"""The oracle for families: visitors try the slips, links and shares at the district's node.

They use no workspace, so their visits resend nothing.
"""

import time
from collections.abc import Iterator

from tests.drill.families import Families, Family, Shared, answer_to, has_mark
from tests.support.agencies import DEADLINE_S

UNNOTICEABLE = "a snapshot of the whole machine was put back, and nothing has shown the node a longer log"
"""The rollback guard goes back together with the databases, so this may undo a withdrawal."""
CUT_OFF = 'the server died while its only partner hung, and the withdrawal had read "not saved safely yet"'
"""The partner has run without a break, so the plan has no doubt."""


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
            if culprit in self._families.unsaved:
                self.unnoticed.add(CUT_OFF)
            else:
                assert culprit in self._families.undone and not self._may_know_of_loss(), fault
                self.unnoticed.add(UNNOTICEABLE)

    def check_wanted_work(self) -> None:
        """All that was made or confirmed since the last loss shows its mark. So a kill pauses nothing."""
        if self._region.has_left:
            return
        end_s = time.monotonic() + DEADLINE_S
        for family in self._families.all:
            for item in family.shared:
                while item.must_work and not has_mark(answer := self._families.visit(family, item)):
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
                if item.is_withdrawn and has_mark(self._families.visit(family, item)):
                    yield item, f"the withdrawn {item} shows a record"

    def _may_know_of_loss(self) -> bool:
        """Return whether the node reports a loss, or has a new era that no theft explains."""
        region = self._region
        if region.district.status().get("era", 1) > 1 and not (region.loot or region.hideouts):
            return True
        return bool(answer_to(self._families.all[0].ask_slip_state).get("restores"))


def _does_slip_open(family: Family) -> bool:
    is_ready = answer_to(family.ask_slip_state).get("state") == "ready"
    return is_ready or has_mark(answer_to(lambda: family.ask("see")))
