"""Finds the addresses at which a command asks the other agencies' nodes, also while the own node is down."""

from __future__ import annotations

from contextlib import suppress

from ledger.errors import LedgerError
from node.directory.config import Config, is_url
from node.directory.networks import closed_network
from node.directory.rosters import load_rosters
from node.service.health import open_files


def peer_addresses(config: Config) -> dict[str, list[str]]:
    """Return the addresses of the other agencies: from the settings, their stored cards, and the roster.

    As in a running node, only the settings can name an address in a network that is not opened.
    """
    roster = load_rosters(config)[0][-1]
    signed = {agency: [url] for agency, url in roster.urls.items()}
    with suppress(LedgerError), open_files(config) as files:  # the database may be lost or damaged
        stored = files.cosignature_history.logs
        for agency in roster.agencies:
            for era in stored.eras(agency)[-1:]:
                if (placed := stored.state(era).authority.card) is not None:
                    signed[agency] = [*placed.card.urls, *signed.get(agency, ())]
    addresses = {agency: list(filter(is_url, places)) for agency, places in config.peers.items()}
    for agency, urls in signed.items():
        allowed = (url for url in urls if closed_network(url, config.url, config.networks) is None)
        addresses[agency] = list(dict.fromkeys([*addresses.get(agency, ()), *allowed]))
    return {agency: urls for agency, urls in addresses.items() if agency != config.agency}
