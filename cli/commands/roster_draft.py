"""Drafts a roster, and lists the changes for the agencies that have to sign the draft."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from cli.errors import Usage
from cli.terminal.options import HEX32
from ledger.days import day_of
from ledger.errors import Malformed, Undecided
from ledger.governance.roster import RECOVERY_BELOW, ROSTER_BYTES_MAX, Ends, Roster, format_roster, voters
from ledger.json_reader import parse_json
from ledger.origin import Head, Origin, check_name, root_key_name
from ledger.records.record_types import default_schema_json
from node.files import read_file
from node.protocol.archive import eras_of
from node.protocol.client import fetch_checkpoint
from node.protocol.http_client import HttpClient
from node.protocol.sources import HttpSource

PUBLIC_BYTES_MAX = 10_000
"""Most bytes in an ``agency.json``. The file has four short fields."""


@dataclass(frozen=True, slots=True, kw_only=True)
class DraftChanges:
    """The changes that a draft makes to the version before."""

    public: Mapping[str, Mapping[str, str]]
    """Agency to the content of its ``agency.json``, for agencies that join or have a new root key."""
    record_schema: dict[str, Any] | None
    """The new record schema; None to keep the present schema."""
    recovery_key: bytes | None
    sunset: int | None
    """Last day on which staff may write, in days since 1970; None to keep the present day."""

    @property
    def roots(self) -> dict[str, bytes]:
        """Agency to root key, for agencies that join or have a new root key."""
        return {name: bytes.fromhex(file["root_key"]) for name, file in self.public.items()}


def first_roster(wish: DraftChanges) -> bytes:
    """Return the first version of a new ledger; raise `Usage` if the changes do not fit together."""
    ledgers = sorted({file["ledger"] for file in wish.public.values()})
    if len(ledgers) != 1:
        raise Usage(
            "give the agency.json of every agency, all of one ledger, not {ledgers}",
            ", ".join(ledgers) or "none",
        )
    _check_recovery(wish.roots, wish.recovery_key)
    return format_roster(
        ledger=ledgers[0],
        agencies=wish.roots,
        record_schema=wish.record_schema or default_schema_json(),
        recovery_key=wish.recovery_key,
        sunset=wish.sunset,
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class LogEndQuery:
    """The node that is asked for the ends of logs."""

    url: str
    """The node's address."""
    last_eras: Mapping[str, int] = field(default_factory=dict)
    """Agency to the last era that counts, if a thief has opened later eras of the agency's log."""


def next_roster(
    versions: Sequence[Roster], wish: DraftChanges, leaving: Sequence[str], place: LogEndQuery
) -> bytes:
    """Return the version that follows ``versions``; raise `Usage` if the changes do not fit.

    The agencies in ``leaving`` are removed. The node at ``place`` says where the logs of removed agencies
    end, and the logs of agencies with a new root key.
    """
    before = versions[-1]
    if strange := sorted({file["ledger"] for file in wish.public.values()} - {before.ledger}):
        raise Usage("an agency.json is of ledger {strange}, this one is {ledger}", strange[0], before.ledger)
    if unknown := sorted(set(leaving) - set(before.agencies)):
        raise Usage(
            "--leave {unknown}: version {version} has {agencies}",
            unknown[0],
            before.version,
            ", ".join(before.agencies),
        )
    agencies = {name: key for name, key in {**before.agencies, **wish.roots}.items() if name not in leaving}
    ended = [name for name, key in before.agencies.items() if agencies.get(name) != key]
    recovery = wish.recovery_key or before.recovery_key
    _check_recovery(agencies, recovery)
    return format_roster(
        ledger=before.ledger,
        agencies=agencies,
        record_schema=wish.record_schema or before.record_schema_json,
        version=before.version + 1,
        before=before.hash,
        recovery_key=recovery if len(agencies) < RECOVERY_BELOW else None,
        sunset=before.sunset if wish.sunset is None else wish.sunset,
        ends={name: _end_of(Origin(before.ledger, name), versions, place) for name in ended},
    )


def changes(before: Sequence[Roster], roster: Roster) -> list[str]:
    """Return a line for each change in a draft, for the agencies that have to sign."""
    if not before:
        return [f"  ledger id {roster.hash.hex()}"]
    last = before[-1]
    lines = [f"  {name} joins" for name in roster.agencies if name not in last.agencies]
    for name, end in roster.ends.items():
        what = "gets a new root key" if name in roster.agencies else "leaves"
        lines.append(f"  {name} {what}; its log ends at size {end.head.size}, root {end.head.root.hex()}")
    if roster.record_schema != last.record_schema:
        lines.append("  another list of kinds")
    if roster.sunset != last.sunset:
        lines.append("  no sunset" if roster.sunset is None else f"  sunset on {day_of(roster.sunset)}")
    return lines


def needed(before: Sequence[Roster], roster: Roster) -> str:
    """Return a line that says how many signatures a draft needs, and from whom."""
    votes = votes_value(before, roster)
    return f"needs {votes['signatures_needed']} signatures of: {', '.join(votes['may_sign'])}"


def votes_value(before: Sequence[Roster], roster: Roster) -> dict[str, Any]:
    """Return how many signatures a draft needs, and the names of the keys that may sign, as a JSON value."""
    names, count = voters(before[-1], roster) if before else _founders(roster)
    return {"signatures_needed": count, "may_sign": names}


def read_record_schema(path: Path) -> dict[str, Any]:
    """Return a record schema from a file. The schema is checked together with the draft."""
    value = parse_json(read_file(path, bytes_max=ROSTER_BYTES_MAX), str(path))
    if not isinstance(value, dict):
        raise Malformed("{path}: a list of kinds is a JSON object", path)
    return value


def read_all_public(paths: Sequence[Path]) -> list[dict[str, str]]:
    """Return the content of the agencies' public files.

    Raises `Malformed` for an invalid file, and `Usage` if two files are of the same agency.
    """
    public = [_read_public(path) for path in paths]
    if len({file["agency"] for file in public}) != len(public):
        raise Usage("an agency stands twice")
    return public


def _check_recovery(agencies: Mapping[str, bytes], recovery_key: bytes | None) -> None:
    """Raise `Usage` if there is no recovery key, and a ledger with so few agencies needs this key."""
    if len(agencies) < RECOVERY_BELOW and recovery_key is None:
        raise Usage(
            "with one or two agencies an outside --recovery-key is needed, or a lost key ends the ledger: "
            "make one with pledger roster recovery-key"
        )


def _end_of(first: Origin, versions: Sequence[Roster], place: LogEndQuery) -> Ends:
    """Return the end of a log, from the newest checkpoint that the node at ``place`` has.

    The agencies that sign the roster compare this end with their copies. The log continues with an era after
    all eras that the node has seen, and the eras between do not count.
    """
    with HttpClient(place.url) as client:
        newest = eras_of(HttpSource(client), first, versions)[-1].era
        origin = replace(first, era=place.last_eras.get(first.agency, newest))
        fetched = client.run(fetch_checkpoint(origin))
    if fetched is None:
        raise Undecided(
            "{url} has no checkpoint of {origin}: name a node that has one with --head-from",
            place.url,
            origin,
        )
    head = Head(origin.era, fetched[1].size, fetched[1].root)
    return Ends(head=head, next_era=max(newest, origin.era) + 1)


def _founders(roster: Roster) -> tuple[list[str], int]:
    """Return the names of the keys that sign the first roster, and their number. All agencies have to
    sign."""
    return [root_key_name(roster.ledger, name) for name in roster.agencies], len(roster.agencies)


def _read_public(path: Path) -> dict[str, str]:
    """Return the content of an ``agency.json``; raise `Malformed` for an invalid file."""
    match parse_json(read_file(path, bytes_max=PUBLIC_BYTES_MAX), str(path)):
        case {"ledger": str(ledger), "agency": str(agency), "root_key": str(key)}:
            return {
                "ledger": ledger,
                "agency": check_name(agency, "agency"),
                "root_key": HEX32.convert(key, None, None).hex(),
            }
    raise Malformed("{path}: an agency.json has ledger, agency and root_key", path)
