"""Puts the entries of a log into words and JSON, for ``pledger log`` and ``pledger show``.

The columns have fixed widths, so that rows which ``--follow`` prints later fit under the first ones.
"""

import json
import textwrap
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from typing import Any

from cli.commands.auditor.file_text import NAMES_SHOWN
from ledger import codec
from ledger.days import day_of, hour_text, start_of_hour
from ledger.errors import Malformed
from ledger.excerpt.view import Confirmation, LoggedLeaf
from ledger.governance.public_records import (
    Adopt,
    Card,
    Erasure,
    Grant,
    Reconcile,
    Revoke,
    parse_governance,
    reports_theft,
)
from ledger.governance.roster import AGENCIES_MAX
from ledger.log.chain import reconcile_of
from ledger.log.leaf import Leaf
from ledger.origin import Place, format_place
from ledger.proofs.judge import ProvenRecord
from ledger.records.endings import Sort
from ledger.sentence import Sentence
from pledger.audit.log_tail import LogTail, TailRow
from pledger.i18n import current, headings, say, say_word, translated
from pledger.theme.fork_drawing import fork_lines

WIDTH = 100
_COLUMNS = ("place", "hash", "previous", "received", "author", "what")
_PUBLIC_KINDS = {
    Card.kind: Sentence("keys and addresses"),
    Adopt.kind: Sentence("roster adopted"),
    Grant.kind: Sentence("rights granted"),
    Revoke.kind: Sentence("key revoked"),
    Reconcile.kind: Sentence("log repaired"),
    Erasure.kind: Sentence("records erased"),
}


def log_value(tail: LogTail) -> dict[str, Any]:
    """Return the end of a log as JSON. ``size``, ``root`` and ``certified_size`` are of its last era."""
    end = tail.history[-1]
    confirmation = tail.confirmation
    return {
        "origin": str(tail.origin),
        "size": end.size,
        "root": end.root.hex(),
        "certified_size": confirmation.end.index if confirmation and confirmation.end.era == end.era else 0,
        "cosigners": list(confirmation.cosigners) if confirmation else [],
        "entries": [
            _row_value(row) | {"certified": tail.is_certified(row.place), "suspect": row.is_suspect}
            for row in tail.rows
        ],
        "caveats": [*tail.warnings, *tail.caveats],
    }


def entry_value(logged: LoggedLeaf, sort: Sort | None) -> dict[str, Any]:
    """Return all of a leaf as JSON."""
    leaf = logged.leaf
    header = leaf.header
    return _row_value(TailRow(logged.place, leaf, logged.author.key_role, sort=sort)) | {
        "ledger_id": header.ledger_id.hex(),
        "agency": header.agency,
        "created_on": str(day_of(header.created_day)),
        "records_root": header.records_root.hex(),
        "signature": leaf.entry.signature.hex(),
        "public_records": [json.loads(_as_json(body)) for body in leaf.entry.bodies],
    }


def _row_value(row: TailRow) -> dict[str, Any]:
    value = {"era": row.place.era, "index": row.place.index, "key_role": row.key_role, "problem": row.problem}
    leaf = row.leaf
    if leaf is None:
        return value | dict.fromkeys(("received", "author", "what"))
    header = leaf.header
    sort = row.sort
    return value | {
        "entry_id": header.entry_id.hex(),
        "leaf_hash": leaf.hash.hex(),
        "previous_hash": leaf.prev.hex(),
        "received": hour_text(leaf.received_hour),
        "received_at": start_of_hour(leaf.received_hour).isoformat(),
        "author": header.author.hex(),
        "what": sort or ", ".join(map(_kind_of, leaf.entry.bodies)) or f"{header.records_count} private",
        "private": 0 if sort or header.is_public else header.records_count,
    }


def log_lines(tail: LogTail, own_key: bytes | None) -> Iterator[str]:
    """Yield a log's title, its rows, how far it is certified, and its forks. ``own_key`` reads "you"."""
    yield say(
        "The log of {agency}: {count} entry, showing the last {shown}",
        agency=tail.origin.agency,
        count=tail.size,
        shown=len(tail.rows),
        plural="The log of {agency}: {count} entries, showing the last {shown}",
    )
    yield from _table_lines(tail, headings(_COLUMNS))
    yield from _row_lines(tail, tail.rows, own_key)
    yield _certified_text(tail)
    if drawing := list(fork_lines(tail.graph, current())):
        yield from ("", say("History of the log of {agency}", tail.origin.agency), *drawing)
    else:
        yield from (translated(repair.text) for repair in tail.repairs[-1:])
    yield from map(translated, tail.warnings)


def news_lines(known: LogTail, tail: LogTail, own_key: bytes | None) -> Iterator[str]:
    """Yield what is new in a ``tail`` that begins with the last known entry."""
    yield from (translated(repair.text) for repair in tail.repairs[len(known.repairs) :])
    yield from _row_lines(tail, tail.rows[1:], own_key)
    if tail.confirmation != known.confirmation:
        yield _certified_text(tail)
    yield from (translated(text) for text in tail.warnings if text not in known.warnings)


def wrapped(lines: Iterable[str]) -> Iterator[str]:
    """Yield the lines, broken at `WIDTH`."""
    for line in lines:
        yield from textwrap.wrap(line, WIDTH, break_on_hyphens=False) or [""]


def _row_lines(tail: LogTail, rows: Iterable[TailRow], own_key: bytes | None) -> Iterator[str]:
    for row in rows:
        place = format_place(tail.origin.agency, row.place)
        if leaf := row.leaf:
            person = say("you") if leaf.header.author == own_key else leaf.header.author.hex()[:8]
            cells = [
                place,
                leaf.hash.hex()[:8],
                leaf.prev.hex()[:8],
                hour_text(leaf.received_hour),
                person if row.key_role in ("staff", None) else say_word("key_role", str(row.key_role)),
                content_text(leaf, row.sort),
            ]
            yield from _table_lines(tail, cells)
        if row.problem:
            yield say("{place} is invalid: {problem}", place=place, problem=row.problem)


def _table_lines(tail: LogTail, cells: Sequence[str]) -> list[str]:
    """Return a row of the table. A long last cell continues in its own column."""
    *first, last = cells
    ends = (format_place(tail.origin.agency, Place(state.era, state.size)) for state in tail.history)
    widths = (max(map(len, ends)), 8, 8, 14, 11)
    start = "".join(f"{cell:{width}}  " for cell, width in zip(first, widths, strict=True))
    return textwrap.wrap(last, WIDTH, initial_indent=start, subsequent_indent=" " * len(start))


def _certified_text(tail: LogTail) -> str:
    if tail.confirmation is None:
        return say("No entry is certified by other agencies.")
    end = tail.confirmation.end
    return say(
        "Certified up to {place}: {signers}.",
        place=format_place(tail.origin.agency, Place(end.era, end.index - 1)),
        signers=_signers_text(tail.confirmation, NAMES_SHOWN),
    )


def _signers_text(confirmation: Confirmation, names_max: int = AGENCIES_MAX) -> str:
    names = confirmation.cosigners
    if not names:
        return say("by the agencies' vote on roster version {version}", confirmation.roster.version)
    if len(names) > names_max:
        return say("cosigned by {count} agency", len(names), plural="cosigned by {count} agencies")
    return say("cosigned by {agencies}", ", ".join(names))


def entry_facts(
    logged: LoggedLeaf, sort: Sort | None, proven: ProvenRecord | None
) -> Iterator[tuple[str, str]]:
    """Yield a label and a text for each part of a leaf: what the author signed, and what the log added."""
    leaf = logged.leaf
    header = leaf.header
    facts = [
        ("entry", header.entry_id.hex()),
        ("ledger", header.ledger_id.hex()),
        ("author", f"{header.author.hex()} ({say_word('key_role', logged.author.key_role)})"),
        ("created", say("undated") if sort else str(day_of(header.created_day))),
        ("content", content_text(leaf, sort)),
        *(("record", _record_text(body, header.agency)) for body in leaf.entry.bodies),
        ("content hash", header.records_root.hex()),
        ("signature", leaf.entry.signature.hex()),
        ("place", format_place(header.agency, logged.place)),
        ("received", say("{time} UTC", hour_text(leaf.received_hour))),
        ("hash", leaf.hash.hex()),
        ("previous", f"{leaf.prev.hex()} ({_predecessor(logged)})"),
    ]
    if proven is not None:
        signers = _signers_text(proven.confirmation) if proven.confirmation else say("by no other agency")
        facts.append(("certified", signers))
    for label, text in facts:
        yield say_word("fact", label), text


def _predecessor(logged: LoggedLeaf) -> str:
    """Return what a leaf's previous hash stands for. An era continues the state that its repair keeps."""
    place = logged.place
    if place.index == 0 and (repair := reconcile_of(logged.leaf.entry)):
        place = Place(repair.kept.era, repair.kept.size)
    if place.index == 0:
        return say("ledger id")
    return format_place(logged.leaf.header.agency, Place(place.era, place.index - 1))


def content_text(leaf: Leaf, sort: Sort | None) -> str:
    """Return what the log tells of an entry's content."""
    if sort == "all-clear":
        return say("all-clear: no withdrawal is missing")
    if sort == "ending":
        return say("a record withdrawn, corrected or erased")
    if sort == "promise":
        return say("routine marker of release 0.6.0")
    if not leaf.header.is_public:
        return say("private records")
    kinds = Counter(map(_kind_text, leaf.entry.bodies))
    return ", ".join(kind if count == 1 else f"{kind} ({count})" for kind, count in kinds.items())


def _kind_text(body: bytes) -> str:
    with suppress(Malformed):  # the row's problem says why
        record = parse_governance(body)
        return say("key reported stolen") if reports_theft(record) else translated(_PUBLIC_KINDS[record.kind])
    return "?"


def _kind_of(body: bytes) -> str:
    try:
        return parse_governance(body).kind
    except Malformed:  # the row's problem says why
        return "?"


def _record_text(body: bytes, agency: str) -> str:
    """Return a public record as JSON, with its days, hours and places as people read them."""
    value = codec.decode(body)
    with suppress(Malformed):  # the verdict says why
        match parse_governance(body):
            case Grant(valid_from=first, valid_until=last):
                value |= {"valid_from": str(day_of(first)), "valid_until": str(day_of(last))}
            case Revoke(suspect_from=Place() as place):
                value |= {"suspect_from": format_place(agency, place)}
            case Reconcile(hour=hour):
                value |= {"hour": hour_text(hour)}
    return json.dumps(value, default=bytes.hex)


def _as_json(body: bytes) -> str:
    return json.dumps(codec.decode(body), default=bytes.hex)
