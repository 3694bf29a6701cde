"""Writes the list of signed actions in PROTOCOL.md, from the table in `node.records.actions`."""

import inspect
import re
from collections.abc import Iterator

from node.records import actions
from node.records.actions import ACTIONS, Requester

BEGIN = "<!-- `make texts` writes this list from node/records/actions.py. Do not edit. -->"
END = "<!-- End of the list. -->"
ASKERS = {
    Requester.STAFF: "staff",
    Requester.FAMILY: "family",
    Requester.LINK_HOLDER: "link",
    Requester.OTHER_AGENCY: "other agency",
}
_GROUP = re.compile(r"(?m)^    # (.+)\n")
_ROW = re.compile(r"(?m)^    #: (.+)\n")


def with_actions(document: str) -> str:
    """Return PROTOCOL.md with a new list between its two marks."""
    before, _, rest = document.partition(BEGIN)
    _, _, after = rest.partition(END)
    return "\n\n".join([before + BEGIN, *_paragraphs(), END + after])


def _paragraphs() -> Iterator[str]:
    """Yield the title and the table of each group; raise `ValueError` if a row is not explained."""
    _, _, table = inspect.getsource(actions).partition("\n_ROWS")
    if len(_ROW.findall(table)) != len(ACTIONS):
        raise ValueError("in the table of actions, write one line '#: What it does.' above each row")
    _, *titles_and_rows = _GROUP.split(table)
    in_order = iter(ACTIONS.values())
    for title, rows in zip(titles_and_rows[::2], titles_and_rows[1::2], strict=True):
        lines = ["| action | key | what the node does |", "|---|---|---|"]
        for text, action in zip(_ROW.findall(rows), in_order, strict=False):
            lines.append(f"| `{action.name}` | {ASKERS[action.who]} | {text} |")
        yield f"**{title}**"
        yield "\n".join(lines)
