"""Lets people work at the district's node, and kills the node in the middle of that."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from random import Random
from threading import Timer

from tests.drill.families import Families
from tests.drill.region import Region
from tests.support.agencies import wait_for

CIRCUMSTANCES = ("confirmation", "any_moment", "snapshot", "partner_away", "partner_hangs", "holder_silent")
"""When the node dies. Except at "any_moment", that is right after an answer.

With "holder_silent" one partner hangs, and the other one, which has confirmed alone, is off at the restore.
"""
ACTS = (4, 8)
ANY_MOMENT_S = 3.0


def kill_at_work(region: Region, families: Families, circumstance: str, random: Random) -> None:
    """Return when the district's node is dead."""
    assert circumstance in CIRCUMSTANCES
    families.is_cut_off = circumstance == "partner_hangs" and len(region.partners) == 1
    with _under(region, circumstance, random):
        for act in _draw_acts(region, families, random):
            act()
            if not region.district.is_running:
                break
        region.district.power_off()
    families.is_cut_off = False


def _draw_acts(region: Region, families: Families, random: Random) -> list[Callable[[], object]]:
    """Return some acts of staff and families, in any order. A family has the last word in most lists."""
    decisions = families.draw_decisions(random)[: random.randint(*ACTS)]
    acts: list[Callable[[], object]] = [*decisions]
    for act in (region.hire, lambda: region.record(region.clerks[0])):
        acts.insert(random.randint(0, len(acts)), act)
    return acts


@contextmanager
def _under(region: Region, circumstance: str, random: Random) -> Iterator[None]:
    district = region.district
    partner, *others = random.sample(region.partners, len(region.partners))
    with ExitStack() as stack:
        if circumstance == "any_moment":
            timer = Timer(random.uniform(0, ANY_MOMENT_S), district.kill)
            timer.start()
            stack.callback(timer.join)
            stack.callback(timer.cancel)
        elif circumstance == "snapshot":
            district.renews_replica = True
            district.systemctl("restart")
            district.renews_replica = False
            wait_for(lambda: district.status().get("is_sequencing"), "the node to record again")
        elif circumstance == "partner_away":
            partner.systemctl("stop")
            stack.callback(partner.systemctl, "start")
        elif circumstance in ("partner_hangs", "holder_silent"):
            stack.enter_context(partner.frozen())
        yield
    if circumstance == "holder_silent":
        for holder in others:
            holder.power_off()
