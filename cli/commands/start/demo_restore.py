"""Deletes an agency's folder in the demonstration, and restores its node from the partners' replicas."""

import contextlib
import io
import os
import shutil
from functools import partial
from typing import Any

from cli.commands.start.demo_run import DemoRun, wait_until_certified
from cli.samples.pupil import open_slip
from cli.terminal.options import now
from cli.terminal.prompts import open_session
from ledger.crypto import SigningKey
from ledger.days import day_number
from ledger.records.slip import (
    SEALED_BYTES,
    SECRET_BYTES,
    draw_digits,
    family_key,
    link_key,
    name_secret,
    seal_name,
)
from node.service.file_inventory import ROOT_KEY_FILE
from pledger.base.system import as_typed
from pledger.client.http_client import HttpClient
from pledger.protocol.signed_request import Asker, OfFamily, send_signed, sign_as

PUPIL = "sp-01"
"""A pupil with an award in the sample lists of the lost agency, in both countries."""
LINK_DAYS = 30


def lose_and_restore(run: DemoRun, agency: str, partner: str, link: SigningKey) -> int:
    """Destroy an agency's server, restore it, and open a family's link.

    The restore has the root key and an invitation from ``partner``. Return how many records the link shows.
    No staff computer has connected to the restored node by then.
    """
    sizes = wait_until_certified(run, {})
    run.wait(lambda: _is_replicated(run, agency))
    run.stop(agency)
    folder = run.directory / agency
    safe = run.directory / f"{agency}-root.key"
    shutil.move(folder / ROOT_KEY_FILE, safe)
    shutil.rmtree(folder)
    run.tell(f"{agency}: the node's folder was deleted, and there is no backup")
    invitation = as_typed([run.pledger(f"invite --dir {partner}")["invitation"]])
    restored = run.pledger(f"repair --from {invitation} --root-key {safe.name} --yes --dir {agency}")
    shutil.move(safe, folder / ROOT_KEY_FILE)  # a visitor's repair looks for it there
    run.start_nodes(agency)
    run.tell(f"restored as {restored['origin']} from the encrypted replicas at the other two agencies")
    count = open_link(run, agency, link)
    # the other agencies adopt the new card, each by an entry in its own log
    wait_until_certified(run, {name: size + 1 for name, size in sizes.items() if name != agency})
    return count


def open_link(run: DemoRun, agency: str, link: SigningKey) -> int:
    """Open a family's link right after a repair, and return how many records it shows."""
    count = len(_ask(run, agency, link, "shown")["records"])
    run.tell(f"the family's link opens at once, with no clerk connected; records shown: {count}")
    return count


def make_link(run: DemoRun, agency: str) -> SigningKey:
    """Open a pupil's slip, and make a link to her awards as the family's page would; return its key."""
    digits = draw_digits(os.urandom)
    with (
        contextlib.redirect_stderr(io.StringIO()),
        open_session(run.directory / f"{agency}-clerk", None) as clerk,
    ):
        slip = open_slip(clerk, digits, PUPIL)
        pupil = clerk.known_pupil(PUPIL)
    ask = partial(_ask, run, agency, family_key(slip.seed, digits))
    awards = [record["record"] for record in ask("see")["records"] if "title" in record["fields"]]
    link = link_key(os.urandom(SECRET_BYTES))
    ask(
        "link",
        key=link.public_key,
        sealed_name=seal_name(link.public_key, pupil.name, name_secret(slip.seed)),
        note=bytes(SEALED_BYTES),
        records=b"".join(awards),
        until=day_number(now().date()) + LINK_DAYS,
        is_part=0,
    )
    run.tell(f"{agency}: a family made a link to its child's awards")
    return link


def _ask(run: DemoRun, agency: str, signer: SigningKey, action: str, **arguments: Any) -> dict[str, Any]:
    """Send a node the request of a family's page, or of a link's page, and return the answer."""
    status = run.status(agency)
    asker = Asker(
        signer=signer,
        ledger_id=bytes.fromhex(status.ledger_id),
        agency=agency,
        sealing_key=bytes.fromhex(status.sealing_key),
        now_ms=int(now().timestamp() * 1000),
        random=os.urandom,
    )
    with HttpClient(run.urls[agency]) as client:
        return client.run(send_signed(sign_as(OfFamily(name=action, arguments=arguments), asker), asker))


def _is_replicated(run: DemoRun, agency: str) -> bool:
    replication = run.status(agency).replication
    partners = replication.partners if replication else []
    return bool(partners) and all(partner.has_replica and not partner.behind_s for partner in partners)
