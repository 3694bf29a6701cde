"""Lets a family end a link at a clone, which has the district's address for a while."""

from tests.drill.families import Families
from tests.drill.region import Region
from tests.drill.server import Server
from tests.support.agencies import wait_for

WAYS = ("behind", "fork", "both", "both_for_clone")
"""What the original has done that the clone lacks: nothing, an entry, or an entry and a family's decision.

With "both_for_clone", the operator would rather keep the clone's decisions than the original's.
"""


def decide_at_clone(region: Region, families: Families, way: str) -> None:
    """Return when both copies run, and the other agencies have the clone's log."""
    assert way in WAYS
    district, *others = region.servers
    at_clone, at_original = (families.new_link() for _ in range(2))
    region.wait_for_rest()
    if way == "behind":
        district.systemctl("stop")
        clone = region.copy_district("clone")
    else:  # the original works while nobody hears it
        for server in others:
            server.systemctl("stop")
        clone = region.copy_district("clone")
        assert region.record(region.clerks[0])
        if way != "fork":
            families.end_link_at(district, at_original)
        district.systemctl("stop")
        for server in others:
            server.systemctl("start")
    region.copies.append(clone)
    region.prefers_clones_work = way == "both_for_clone"

    district.web.lead_to(clone.port)
    clone.systemctl("start")
    wait_for(lambda: clone.status().get("is_sequencing"), "the clone to record")
    assert region.record(region.clerks[1])
    families.end_link_at(clone, at_clone)
    wait_for(lambda: all(_has_log_of(server, clone) for server in others), "the clone's entry to spread")
    district.web.lead_to(district.port)
    district.systemctl("start")


def _has_log_of(server: Server, clone: Server) -> bool:
    return any(log["root"] == clone.status()["root"] for log in server.status()["logs"])
