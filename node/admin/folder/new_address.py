"""Tries an address before a card names it. Staff and other agencies would follow a mistyped one."""

import socket
from urllib.parse import urlsplit

from ledger.errors import LedgerError
from ledger.sentence import Sentence
from node.admin.reach.local_address import ANSWER_S
from node.directory.config import Config
from pledger.client.http_client import HttpClient
from pledger.errors import Usage
from pledger.protocol.node_name import NodeName, fetch_name


def try_address(url: str, node: NodeName, config: Config, moved: Config) -> None:
    """Raise `Usage` unless ``url`` leads to a node, whose settings are about to become ``moved``."""
    is_rebound = (config.host, config.port) != (moved.host, moved.port)
    if problem := _misfit(url, moved.port) if is_rebound else _wrong_answer(url, node):
        raise Usage(
            "nothing was signed, because {url} does not lead to your node: {problem}. Check the address, and "
            "that the node and its web server run. If only other machines can reach it, add --untried",
            url=url,
            problem=problem,
        )


def _wrong_answer(url: str, node: NodeName) -> str | LedgerError:
    try:
        with HttpClient(url, ANSWER_S) as client:
            return "" if client.run(fetch_name()) == node else Sentence("another server answers there")
    except LedgerError as error:
        return error


def _misfit(url: str, port: int) -> str:
    """Return what is wrong with an address at which the node can answer only after its restart."""
    parts = urlsplit(url)
    try:
        socket.getaddrinfo(parts.hostname, None)
    except OSError:
        return Sentence("its host name is unknown")
    if parts.scheme == "http" and (parts.port or 80) != port:
        return Sentence("the node will listen on port {port}", port)
    return ""
