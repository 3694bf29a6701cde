"""Lets the only partner that has a family's decision stay away during the repair, and judges its return."""

from random import Random

from node.directory.config import load_config
from node.store.status_files import read_late_note
from pledger.protocol.resend import ask_losses
from tests.drill.families import Families
from tests.drill.region import Region

ASK_THE_FAMILY = "the node has lost changes that were confirmed to the families of these pupils"
"""What a clerk reads."""


class LatePartner:
    """Creating it takes the district's node and the partner down."""

    def __init__(self, region: Region, families: Families, random: Random) -> None:
        self._region = region
        self._families = families
        holder, other = random.sample(region.partners, 2)
        self._link = families.new_link()
        region.wait_for_rest()
        other.systemctl("stop")
        assert families.end_link_at(region.district, self._link), "a single partner has not confirmed"
        self._lines = len(region.transcript)
        region.send_away(holder)
        region.district.power_off()
        other.systemctl("start")

    @property
    def is_lost(self) -> bool:
        """Whether the node lacks the decision. The partner may have come back before the era opened."""
        return not self._families.visit(self._families.all[0], self._link).get("ended")

    def is_noticed(self) -> bool:
        return bool(read_late_note(load_config(self._region.district.directory).data).found)

    def check_clerks_told(self) -> None:
        """The doctor has had the finding, and the clerks learn of this family and of no other."""
        region = self._region
        for clerk in region.clerks[:2]:
            region.clerk_types(clerk, "outbox", "send")
            assert region.ask_as(clerk.signer, ask_losses).to_ask == (self._families.all[0].mark.pseudonym,)
        since = "\n".join(region.transcript[self._lines :])
        assert "- a partner holds confirmed decisions" in since, "the doctor has had no finding"
        assert ASK_THE_FAMILY in since, "no clerk has read which family to ask"
