"""Judges the end of a sequence by trying things out. It believes no doctor that says "healthy"."""

from __future__ import annotations

import json

from node.directory.config import load_config
from node.service.agency_files import AgencyFiles, card_in_force
from tests.drill.region import PUPILS, Region, accepted_marks, send_to
from tests.support.clerks import Clerk


def check_end(region: Region) -> None:
    region.note("== the oracle")
    _check_one_writer(region)
    _check_thieves_shut_out(region)
    _check_clerks_record(region)
    check_readable(region)
    region.wait_for_rest()
    _check_nothing_reached_thieves(region)
    _check_dossier(region)


def _check_one_writer(region: Region) -> None:
    for copy in region.copies:
        assert not copy.status().get("is_sequencing"), "a second copy records"


def _check_thieves_shut_out(region: Region) -> None:
    for loot in (*region.loot, *region.hideouts):
        region.thieves.append(region.new_computer("thief"))
        assert not region.admit(region.thieves[-1], loot), "the thief admits himself"
    for thief in region.thieves:
        send_to(thief, region.district.web.url)
        assert not region.record(thief), "the thief records"
        assert region.clerk_types(thief, "portfolio", PUPILS[0]).code, "the thief reads"
    if region.thieves and not region.has_left:
        assert region.hire() in region.clerks, "the registrar cannot admit anybody"


def _check_nothing_reached_thieves(region: Region) -> None:
    """A thief's node is on no card, and has none of the clerks' records."""
    urls = card_in_force(load_config(region.district.directory)).card.urls
    signed = {entry.entry_id for clerk in region.clerks for entry in clerk.entries()}
    for hideout in region.hideouts:
        if hideout.web is region.district.web:  # he has run no node
            continue
        assert hideout.web.url not in urls, "the card leads to the thief"
        with AgencyFiles(load_config(hideout.directory)) as files:
            held = {entry_id for (entry_id,) in files.log.rows("SELECT entry_id FROM body_entry")}
        assert not held & signed, "the thief has a clerk's records"


def _check_clerks_record(region: Region) -> None:
    for clerk in region.clerks:
        if region.has_left:
            assert not region.record(clerk), "an agency that has left records"
        else:
            assert region.record(clerk), "a clerk cannot record"
            assert set(clerk.states()) == {"accepted"}, f"an outbox is stuck: {clerk.states()}"


def check_readable(region: Region) -> None:
    """Each mark that survives is read from the node by somebody who has not signed it."""
    lost = region.orphans.keys() - region.at_node - region.backed_up
    for clerk in region.clerks[:2]:
        missing = region.accepted - accepted_marks(clerk) - _read(region, clerk)
        assert missing <= lost, "a record that has survived cannot be read"
    if missing and len(region.world.roster.agencies) > 1 + len(region.gone):  # or no trace of it is left
        listed = region.district.doctor().text
        assert all(region.orphans[mark].hex()[:16] in listed for mark in missing), "a loss is not listed"


def _read(region: Region, clerk: Clerk) -> set[str]:
    hashes = set()
    for pupil in PUPILS:
        done = clerk.type("portfolio", pupil, "--json", code=None)
        assert done.exit_code == 0, f"a clerk cannot read\n{done.output}"
        hashes |= {record["id"] for record in json.loads(done.stdout)["records"]}
    return hashes


def _check_dossier(region: Region) -> None:
    auditor = region.members[-1]
    ledger = f"--ledger {region.world.ledger_id.hex()}"
    exported = auditor.type(f"pledger export --from {auditor.web.url} {ledger} -o dossier.zip")
    assert exported.code == 0, "no dossier is exported"
    for server in region.machines:
        server.power_off()
    level = " --level certified" if len(region.members) > 1 else ""  # nobody cosigns for a single agency
    verified = auditor.type(f"pledger verify dossier.zip {ledger}{level}")
    assert verified.code == 0, "the dossier does not verify"
