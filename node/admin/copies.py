"""Detects another running copy of a node, so that two copies never both start to write.

A copy is a process that answers as this agency at one of the agency's addresses, but does not run on this
folder. Every command that lets a node write again checks for a copy first. The node checks once more before
it opens an era.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Any

from ledger.errors import LedgerError
from node.directory.config import Config
from node.directory.running import running_process
from node.own_log.own_log import is_copy
from node.service.agency_files import card_in_force
from pledger.client.http_client import HttpClient
from pledger.errors import OtherCopy
from pledger.protocol.messages import Unreachable
from pledger.protocol.procedures import fetch_json

ANSWER_S = 15.0
"""Seconds to wait for a status. A busy copy must not be missed, and many servers cannot reach their own
public address at all."""


def check_only_copy(config: Config, *more_urls: str) -> None:
    """Raise `OtherCopy` if another copy answers at the node's own port, or at an address of the agency."""
    check_no_copy_at([*_addresses(config), *more_urls], config.agency, running_process(config.data) or "")


def check_no_copy_at(urls: Iterable[str], agency: str, own_process: str = "") -> None:
    """Raise `OtherCopy` if a node of ``agency`` answers at one of the addresses, and has another process id.

    Raises the error of a node that answers with anything but its status, because it may be a copy.
    """
    for url, status in _statuses(urls):
        if is_copy(status, agency, own_process):
            raise OtherCopy(agency, url)


def own_status(config: Config) -> Mapping[str, Any] | None:
    """Return the status of the node that runs on this folder; None if none runs, or it does not answer."""
    if (process := running_process(config.data)) is None:
        return None
    return next(
        (found for _, found in _statuses(_addresses(config)) if found.get("process") == process), None
    )


def _addresses(config: Config) -> list[str]:
    urls = [config.local_url, config.url]
    with suppress(LedgerError):  # without database and opening, only the settings name an address
        urls += card_in_force(config).card.urls
    return urls


def _statuses(urls: Iterable[str]) -> Iterator[tuple[str, Mapping[str, Any]]]:
    for url in dict.fromkeys(urls):
        try:
            with HttpClient(url, ANSWER_S) as client:
                status = client.run(fetch_json("/v1/status"))
        except Unreachable:
            continue
        yield url, status
