"""Makes the public page at a node's address: logs, cosignatures and forks, and how to verify all of this.

The page shows the same data as ``/v1/status`` and the static files, in Russian and in English, without a
script. The page is made again only when the node's heads change, because the logs of a whole country take a
while.
"""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterator
from functools import cache
from typing import TYPE_CHECKING, Any

from jinja2 import DictLoader, Environment, StrictUndefined, Template

from ledger.days import hour_text
from ledger.origin import Origin, parse_origin, witness_key_name
from node.web.page import security_headers, short_style, source_hash, text_of

if TYPE_CHECKING:
    from node.agency_node import Node

_STYLE = short_style("family.css", "status.css")
_POLICY = (
    f"default-src 'none'; style-src '{source_hash(_STYLE)}'; img-src data:; base-uri 'none'; "
    "form-action 'none'; frame-ancestors 'none'"
)
STATUS_PAGE_HEADERS = {**security_headers("/family"), "Content-Security-Policy": _POLICY}


def status_page(node: Node, log_line: Callable[[Node, Origin], dict[str, Any]]) -> bytes:
    """Return the page. ``log_line`` returns the status of a log, as in `routes.status_of`."""
    if node.page[0] != node.head_list.digest:
        node.page = node.head_list.digest, _format(node, [log_line(node, origin) for origin in node.logs()])
    return node.page[1]


def _format(node: Node, logs: list[dict[str, Any]]) -> bytes:
    export = f"pledger export --from {shlex.quote(node.config.url)} -o dossier.zip"
    origins = [parse_origin(log["origin"]) for log in logs]
    page = _template().render(
        agency=node.origin.agency,
        ledger=node.origin.ledger,
        commands=f"{export}\npledger verify dossier.zip --ledger {node.ledger_id.hex()}",
        logs=[(origin, log, _cosigners(node, origin)) for origin, log in zip(origins, logs, strict=True)],
    )
    return page.encode()


@cache
def _template() -> Template:
    texts = {"status.html": text_of("status.html"), "status.css": _STYLE}
    templates = Environment(loader=DictLoader(texts), autoescape=True, undefined=StrictUndefined)
    return templates.get_template("status.html")


def _cosigners(node: Node, origin: Origin) -> Iterator[tuple[str, str]]:
    """Yield each hour in which agencies cosigned last, with their names. The latest hour comes first."""
    agencies = {name for roster in node.rosters for name in roster.agencies}
    names = {witness_key_name(origin.ledger, name): name for name in agencies}
    hours: dict[int, list[str]] = {}
    for key, (_, time_s) in node.certification.newest_of_witnesses(str(origin)).items():
        if key in names:
            hours.setdefault(time_s // 3600, []).append(names[key])
    for hour in sorted(hours, reverse=True):
        yield hour_text(hour), ", ".join(sorted(hours[hour]))
