"""Connects commands to the other agencies' nodes, whose addresses are not trusted."""

from collections.abc import Callable, Collection, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import Path
from urllib.parse import urlsplit

from ledger.sentence import Sentence
from node.directory.config import Config
from node.directory.networks import closed_network
from pledger.base.system import as_typed
from pledger.client.http_client import HttpClient
from pledger.client.networks import is_allowed
from pledger.protocol.node_name import NodeName


def silence_advice(directory: Path) -> Sentence:
    """Say what to do about agencies that do not answer."""
    return Sentence(
        "check that their nodes run and can be reached. If their addresses have changed, add a line "
        'AGENCY = ["URL"] for each under [peers] in node.toml, and restart the node. If an agency is gone '
        "for good, vote it out: pledger roster vote --leave AGENCY --root-key ROOT_KEY --dir {dir}",
        as_typed([directory]),
    )


def peer_client(config: Config, url: str, timeout_s: float, node: NodeName | None = None) -> HttpClient:
    """Return a client for another agency's node. Give ``node`` if it matters who answers.

    As in a running node, private addresses are refused unless node.toml lists the peer or allows its network.
    The check happens on connecting, because a host name can resolve to a different address each time.
    """
    if any(url in urls for urls in config.peers.values()):
        return HttpClient(url, timeout_s, node=node)
    is_open = partial(is_allowed, own_url=config.url, networks=config.networks)
    return HttpClient(url, timeout_s, node=node, is_allowed=is_open)


def at_once[Asked, Answer](ask: Callable[[Asked], Answer], peers: Collection[Asked]) -> dict[Asked, Answer]:
    """Ask all peers at the same time, so that silent ones cost a single wait; return the answers in order."""
    with ThreadPoolExecutor(max(1, len(peers))) as pool:
        return dict(zip(peers, pool.map(ask, peers), strict=True))


def addresses_to_keep(
    on_cards: Mapping[str, Sequence[str]], own_url: str, named_url: str
) -> dict[str, list[str]]:
    """Return the addresses on other agencies' cards that are safe for ``[peers]`` in a new node.toml.

    A node connects to configured peers without any check. So the result has only ``named_url``, which the
    operator typed, and IP addresses that are public or in the network of either URL. Host names are left out,
    because they can later resolve elsewhere; the node still finds them in the roster and cards.
    """
    networks = list(filter(None, (closed_network(url, own_url, ()) for url in (own_url, named_url))))

    def is_safe(url: str) -> bool:
        with suppress(ValueError):
            return is_allowed(urlsplit(url).hostname or "", own_url, networks)
        return False

    kept = {
        agency: [url for url in urls if url.rstrip("/") == named_url.rstrip("/") or is_safe(url)]
        for agency, urls in on_cards.items()
    }
    return {agency: urls for agency, urls in kept.items() if urls}
