"""Decides to which addresses from rosters and cards a node may connect.

Other agencies choose these addresses, and must not be able to lead a node into its own internal network. So a
private address needs the operator's consent: ``networks`` in the configuration. A node whose own address is
on loopback can only have peers on the same machine, and needs no consent for them.
"""

from __future__ import annotations

import socket
from collections.abc import Sequence
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_network
from typing import TypeAlias
from urllib.parse import urlsplit

from ledger.governance.roster import Roster
from node.directory.config import Config

Network: TypeAlias = IPv4Network | IPv6Network

_SITE_PREFIX = {4: 24, 6: 64}
"""IP version to the usual size of one site's network."""


def is_on_loopback(url: str) -> bool:
    """Return whether a URL can only mean this machine.

    A name other than ``localhost`` never does, whatever it resolves to: Debian resolves a server's own name
    to 127.0.1.1.
    """
    try:
        host = urlsplit(url).hostname or ""
        return host == "localhost" or ip_address(host).is_loopback
    except ValueError:
        return False


def is_allowed(address: str, own_url: str, networks: Sequence[Network]) -> bool:
    """Return whether the node at ``own_url`` may connect to an IP address that another agency has named.

    The node's ``listen`` does not count: behind a web server, a public node listens on loopback too.
    """
    ip = ip_address(address.partition("%")[0])
    if ip.is_loopback and is_on_loopback(own_url):
        return True
    return (ip.is_global and not ip.is_multicast) or any(ip in network for network in networks)


def closed_network(url: str, own_url: str, networks: Sequence[Network]) -> Network | None:
    """Return a network that the operator has to open, so that the node at ``own_url`` reaches ``url``.

    Returns None if an address of ``url`` is allowed, or if its name does not resolve now.
    """
    try:
        addresses = [str(found[4][0]) for found in socket.getaddrinfo(urlsplit(url).hostname, None)]
    except (OSError, ValueError):
        return None
    if any(is_allowed(address, own_url, networks) for address in addresses):
        return None
    ip = ip_address(addresses[0].partition("%")[0])
    if ip.is_loopback and url == own_url:
        return None
    return ip_network(f"{ip}/{_SITE_PREFIX[ip.version]}", strict=False)


def closed_peers(config: Config, roster: Roster) -> dict[str, str]:
    """Return the other agencies of a roster that the node may not connect to, each with its address."""
    urls = {name: url for name, url in roster.urls.items() if name not in (config.agency, *config.peers)}
    return {name: url for name, url in urls.items() if closed_network(url, config.url, config.networks)}
