"""Drafts, signs and finishes rosters. The first roster founds a ledger.

Each later version changes which agencies take part, or what may be recorded. The agencies exchange small
public files: the ``agency.json`` of each agency, the draft, and a signature from each agency. A later version
is drafted from the newest version in an agency's directory. ``ledger.governance.roster`` says how many
agencies have to sign. One node stores the finished version, and the other nodes copy it from there.
"""

from __future__ import annotations

import datetime
import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import click

from cli.commands.agency_new import REGISTRAR_KEY_FILE, ROOT_KEY_FILE, read_root_key
from cli.terminal import output
from cli.terminal.options import (
    ADDRESS,
    EXISTING_FILE,
    FILE,
    HEX32,
    ISO_DATE,
    command,
    directory_option,
    group,
    now,
    passphrase_option,
    root_passphrase_option,
)
from cli.terminal.prompts import take_passphrase
from ledger.crypto import SEED_BYTES, SigningKey
from ledger.days import day_number, day_of
from ledger.errors import Malformed, MissingData, VerificationError
from ledger.governance.events import Adopt, Card, Governance, format_governance
from ledger.governance.roster import (
    RECOVERY_BELOW,
    ROSTER_BYTES_MAX,
    LogEnd,
    Roster,
    check_first,
    check_next,
    check_successor,
    check_usable,
    format_roster,
    parse_roster,
    signing_text,
    voters,
)
from ledger.json_reader import parse_json
from ledger.log.layout import RosterPath
from ledger.log.layout import read_file as read_tree_file
from ledger.origin import Head, Origin, check_name, is_era, recovery_key_name, root_key_name
from ledger.records.entry import sign_public
from ledger.records.record_types import COUNTRIES, default_schema_json
from ledger.tlog import note
from ledger.verify.rosters import read_checked_rosters
from node.directory.config import FILE_NAME, Config, add_peers, load_config
from node.directory.opening_file import OPENING_FILE, save_opening
from node.directory.rosters import ROSTER_DIRECTORY, load_rosters
from node.service.health import open_files
from node.service.node import NODE_KEY_FILE
from node.store.connect import is_begun
from pledger.answer import Table
from pledger.base import keyfile
from pledger.base.files import PUBLIC_MODE, create_file, make_folder, read_file, replace_file
from pledger.base.keyfile import read_key_file, read_public_keys, write_key_file
from pledger.client.http_client import HttpClient
from pledger.dossier.addresses import open_source
from pledger.dossier.archive import eras_of
from pledger.dossier.sources import HttpSource
from pledger.errors import TooFewSignatures, Usage
from pledger.protocol.procedures import fetch_checkpoint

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
    """Build the first roster (list of agencies) of a new ledger; raise `Usage` for conflicting inputs."""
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
    """The node to ask at which size and root an agency's log ends in the next roster."""

    url: str
    """The node's address."""
    last_eras: Mapping[str, int] = field(default_factory=dict)
    """Agency to the last era that counts, if a thief has opened later eras of the agency's log."""


def next_roster(
    versions: Sequence[Roster], wish: DraftChanges, leaving: Sequence[str], place: LogEndQuery
) -> bytes:
    """Build the roster version that follows ``versions``; raise `Usage` if the changes do not fit.

    The agencies in ``leaving`` are removed. The node at ``place`` says where the logs of removed agencies
    end, and the logs of agencies with a new root key.
    """
    before = versions[-1]
    if strange := sorted({file["ledger"] for file in wish.public.values()} - {before.ledger}):
        raise Usage(
            "one agency.json belongs to ledger {strange}, but this ledger is {ledger}",
            strange[0],
            before.ledger,
        )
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
        ends={name: _fetch_log_end(Origin(before.ledger, name), versions, place) for name in ended},
    )


def describe_changes(before: Sequence[Roster], roster: Roster) -> list[str]:
    """Return a line for each difference between a drafted roster and the version before, for the signers."""
    if not before:
        return [f"  ledger id {roster.hash.hex()}"]
    last = before[-1]
    lines = [f"  {name} joins" for name in roster.agencies if name not in last.agencies]
    for name, end in roster.ends.items():
        what = "gets a new root key" if name in roster.agencies else "leaves"
        lines.append(f"  {name} {what}; its log ends at size {end.head.size}, root {end.head.root.hex()}")
    if roster.record_schema != last.record_schema:
        lines.append("  another record schema")
    if roster.sunset != last.sunset:
        lines.append("  no sunset" if roster.sunset is None else f"  sunset on {day_of(roster.sunset)}")
    return lines


def describe_votes(before: Sequence[Roster], roster: Roster) -> str:
    """Return a line that says how many signatures a drafted roster needs, and from whom."""
    votes = votes_value(before, roster)
    return f"needs {votes['signatures_needed']} signatures of: {', '.join(votes['may_sign'])}"


def votes_value(before: Sequence[Roster], roster: Roster) -> dict[str, Any]:
    """Return how many signatures a drafted roster needs, and the names of the keys that may sign, as JSON."""
    names, count = voters(before[-1], roster) if before else _founders(roster)
    return {"signatures_needed": count, "may_sign": names}


NEEDED_KINDS = (
    *("enrolment", "transfer", "subject_result", "notice", "family_key", "handover", "alias", "consent"),
    *("consent_withdrawal", "restriction", "request", "access", "objection", "reply"),
)
"""Kinds without which the school office or the families' page would not work."""


def read_record_schema(source: str) -> dict[str, Any]:
    """Return the list of kinds of records for a country's name, or from a file. It is not checked yet."""
    if source in COUNTRIES:
        return default_schema_json(source)
    path = Path(source)
    if not path.is_file():
        raise Usage(
            "{source} is not a file. Give a file or one of: {countries}", source, ", ".join(COUNTRIES)
        )
    value = parse_json(read_file(path, bytes_max=ROSTER_BYTES_MAX), str(path))
    if not isinstance(value, dict):
        raise Malformed("{path}: a record schema must be a JSON object", path)
    kinds = value.get("kinds")
    if isinstance(kinds, dict) and (missing := [name for name in NEEDED_KINDS if name not in kinds]):
        raise Malformed(
            "{path}: the program needs these kinds too: {kinds}. Copy them from a drafted roster",
            path,
            ", ".join(missing),
        )
    return value


def read_all_public(paths: Sequence[Path]) -> list[dict[str, str]]:
    """Read each agency's ``agency.json``, which has its name and public root key, and return the contents.

    Raises `Malformed` for an invalid file, and `Usage` if two files are of the same agency.
    """
    public = [_read_public(path) for path in paths]
    if len({file["agency"] for file in public}) != len(public):
        raise Usage("an agency is named twice")
    return public


def _check_recovery(agencies: Mapping[str, bytes], recovery_key: bytes | None) -> None:
    """Raise `Usage` if there is no recovery key, and a ledger with so few agencies needs this key."""
    if len(agencies) < RECOVERY_BELOW and recovery_key is None:
        raise Usage(
            "with one or two agencies an outside --recovery-key is needed, or a lost key ends the ledger: "
            "make one with pledger roster recovery-key"
        )


def _fetch_log_end(first: Origin, versions: Sequence[Roster], place: LogEndQuery) -> LogEnd:
    """Fetch the size and root at which an agency's log ends in the next roster, from the node at ``place``.

    The agencies that sign the roster compare this end with their copies. The log continues with an era after
    all eras that the node has seen, and the eras between do not count.
    """
    with HttpClient(place.url) as client:
        newest = eras_of(HttpSource(client), first, versions)[-1].era
        origin = replace(first, era=place.last_eras.get(first.agency, newest))
        fetched = client.run(fetch_checkpoint(origin))
    if fetched is None:
        raise MissingData(
            "{url} has no checkpoint of {origin}: name a node that has one with --head-from",
            place.url,
            origin,
        )
    head = Head(origin.era, fetched[1].size, fetched[1].root)
    return LogEnd(head=head, next_era=max(newest, origin.era) + 1)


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
    raise Malformed("{path}: an agency.json must have ledger, agency and root_key", path)


RECOVERY = "recovery"
root_key_option = click.option(
    "--root-key", "root_key_file", type=EXISTING_FILE, help="The root key's file; otherwise that of --dir."
)


@command(
    "draft",
    "pledger roster draft a/agency.json b/agency.json c/agency.json -o roster.json",
    "pledger roster draft --next d/agency.json --leave c --dir a -o roster-2.json",
)
@click.argument("agencies", nargs=-1, type=EXISTING_FILE)
@click.option("-o", "target", required=True, type=FILE)
@click.option("--next", "is_next", is_flag=True, help="The version after the newest one in --dir.")
@click.option("--leave", "leaving", multiple=True, metavar="AGENCY", help="An agency that leaves (--next).")
@click.option(
    "--head-from", metavar="URL", help="The node that shows where its log ends, if not that of --dir."
)
@click.option(
    "--last-era",
    "last_eras",
    multiple=True,
    metavar="AGENCY=ERA",
    help="The last era of its log that counts, if a thief of its root key opened later eras (--next).",
)
@click.option(
    "--record-schema",
    "--statute",
    "schema_source",
    metavar="COUNTRY|FILE",
    help="The kinds of records: russia (the default for a new ledger), england, or a JSON file.",
)
@click.option("--recovery-key", type=HEX32, help="Recovery key (hex), needed with one or two agencies.")
@click.option("--sunset", type=ISO_DATE, help="Last day on which staff may write.")
@directory_option
def draft(
    agencies: Sequence[Path],
    target: Path,
    is_next: bool,
    leaving: Sequence[str],
    head_from: str | None,
    last_eras: Sequence[str],
    schema_source: str | None,
    recovery_key: bytes | None,
    sunset: datetime.date | None,
    directory: Path,
) -> None:
    """Draft a roster from the agencies' public files: the first of a new ledger, or the next version.

    With --next the files are those of agencies that join, or that have a new root key.
    """
    wish = DraftChanges(
        public={file["agency"]: file for file in read_all_public(agencies)},
        record_schema=None if schema_source is None else read_record_schema(schema_source),
        recovery_key=recovery_key,
        sunset=None if sunset is None else day_number(sunset),
    )
    if is_next:
        config = load_config(directory)
        before = load_rosters(config)[0]
        place = LogEndQuery(url=head_from or config.url, last_eras=_parse_eras(last_eras, before[-1]))
        raw = next_roster(before, wish, leaving, place)
    elif leaving or head_from or last_eras:
        raise Usage("--leave, --head-from and --last-era are for a later version: add --next")
    else:
        before, raw = [], first_roster(wish)
    roster = parse_roster(raw)
    if before:
        check_successor(before, roster)
    replace_file(target, raw, mode=PUBLIC_MODE)
    output.show(
        _roster_value(roster) | votes_value(before, roster),
        f"drafted {target}: ledger {roster.ledger}, version {roster.version}, "
        f"{len(roster.agencies)} agencies, {len(roster.record_schema.kinds)} kinds of record",
        *describe_changes(before, roster),
        f"  {describe_votes(before, roster)}",
        f"  next: each of them types pledger roster sign {target} --dir AGENCY -o AGENCY.sig",
    )


@command("recovery-key", "pledger roster recovery-key -o recovery.key")
@click.option(
    "-o", "target", required=True, type=FILE, help="The key file, to be kept outside of all agencies."
)
@passphrase_option
def recovery_key_command(target: Path, passphrase_file: Path | None) -> None:
    """Make the recovery key that a ledger of one or two agencies needs: it votes on the next roster only."""
    passphrase = take_passphrase(passphrase_file, "the recovery key", is_new=True)
    seed = os.urandom(SEED_BYTES)
    write_key_file(target, RECOVERY, {RECOVERY: seed}, passphrase, os.urandom, cost=keyfile.OFFLINE)
    public = SigningKey(seed).public_key.hex()
    output.show(
        {"key_file": str(target), "recovery_key": public},
        f"made {target}; its public key is {public}",
        f"  next: pledger roster draft ... --recovery-key {public}",
    )


@command(
    "sign",
    "pledger roster sign roster.json --dir district-7 --root-key /media/stick/root.key -o district-7.sig",
    "pledger roster sign roster-2.json --recovery-key-file recovery.key -o recovery.sig",
)
@click.argument("roster_file", type=EXISTING_FILE)
@click.option("-o", "target", required=True, type=FILE)
@click.option(
    "--recovery-key-file",
    type=EXISTING_FILE,
    help="Sign with the recovery key instead of an agency's root key.",
)
@root_key_option
@directory_option
@passphrase_option
@root_passphrase_option
def sign(
    roster_file: Path,
    target: Path,
    recovery_key_file: Path | None,
    root_key_file: Path | None,
    directory: Path,
    passphrase_file: Path | None,
    root_passphrase_file: Path | None,
) -> None:
    """Sign a drafted roster with the agency's root key, or with the recovery key."""
    roster = parse_roster(read_file(roster_file, bytes_max=ROSTER_BYTES_MAX))
    check_usable(roster)
    if recovery_key_file is not None:
        passphrase = take_passphrase(passphrase_file, f"the recovery key in {recovery_key_file}")
        key, name = SigningKey(read_key_file(recovery_key_file, passphrase)[RECOVERY]), RECOVERY
        key_name = recovery_key_name(roster.ledger)
        remarks: list[str] = []
    else:
        config = load_config(directory)
        root = read_root_key(root_key_file or directory / ROOT_KEY_FILE, root_passphrase_file)
        key, name, key_name, remarks = _check_may_sign(roster, roster_file, config, root)
    text = signing_text(roster)
    signature = note.format_note(text, [note.sign_note(text, key_name, key)])
    replace_file(target, signature, mode=PUBLIC_MODE)
    output.show(
        {
            "signature": str(target),
            "version": roster.version,
            "hash": roster.hash.hex(),
            "unchecked": remarks,
        },
        f"signed version {roster.version} for {name}: {target}",
        _root_keys_table(roster),
        *(f"  {remark}" for remark in remarks),
        "  next: send it to the other agencies; with enough signatures pledger roster finish takes them",
    )


@command(
    "finish",
    "pledger roster finish roster.json a.sig b.sig c.sig --dir a --peer b=http://10.0.0.8:8700",
    "pledger roster finish roster-2.json a.sig b.sig --dir d --from http://10.0.0.7:8700 --ledger 3f9c...",
)
@click.argument("roster_file", type=EXISTING_FILE)
@click.argument("signatures", nargs=-1, required=True, type=EXISTING_FILE)
@click.option("--peer", "peers", multiple=True, metavar="AGENCY=URL", help="Where another agency's node is.")
@click.option(
    "--from",
    "place",
    type=ADDRESS,
    metavar="URL|PATH",
    help="For a joining agency: where the earlier versions are.",
)
@click.option(
    "--ledger",
    "ledger_id",
    type=HEX32,
    help="For a joining agency: the ledger id, from an independent source.",
)
@root_key_option
@directory_option
@root_passphrase_option
def finish(
    roster_file: Path,
    signatures: Sequence[Path],
    peers: Sequence[str],
    place: str | None,
    ledger_id: bytes | None,
    root_key_file: Path | None,
    directory: Path,
    root_passphrase_file: Path | None,
) -> None:
    """Install a signed roster in the agency's directory; a new agency signs the opening of its log."""
    roster = parse_roster(read_file(roster_file, bytes_max=ROSTER_BYTES_MAX))
    check_usable(roster)
    config = load_config(directory)
    signed = _merge_signatures(roster, signatures)
    earlier = _earlier_versions(config, roster, place, ledger_id)
    if earlier:
        check_successor([version for version, _ in earlier], roster)
    _check_signatures(earlier[-1][0] if earlier else None, roster, signed)
    addresses = _parse_peers(peers, roster)
    is_new = not (directory / OPENING_FILE).exists()
    key_file = root_key_file or directory / ROOT_KEY_FILE
    entry = _sign_first_entry(roster, earlier, config, key_file, root_passphrase_file) if is_new else None
    versions = [*earlier, (roster, signed)]
    for version, signatures_of in versions:
        _store_roster(directory, version, signatures_of)
    if entry is not None:
        save_opening(directory, entry)
    if addresses:
        path = directory / FILE_NAME
        replace_file(path, add_peers(path.read_text(encoding="utf-8"), addresses).encode())
    first = versions[0][0]
    output.show(
        {
            "ledger_id": first.hash.hex(),
            "version": roster.version,
            "agency": config.agency,
            "origin": str(Origin(roster.ledger, config.agency)),
        },
        *_next_steps(first, roster, directory, config, is_new),
    )


@command("show", "pledger roster show roster.json")
@click.argument("roster_file", type=EXISTING_FILE)
def show(roster_file: Path) -> None:
    """Show a roster: its agencies, and what may be recorded, by whom, under which act."""
    roster = parse_roster(read_file(roster_file, bytes_max=ROSTER_BYTES_MAX))
    kinds = [
        [
            kind.name,
            kind.basis,
            f"{kind.act} {kind.article}",
            kind.office,
            kind.retention_months,
            ", ".join(sorted({role for role, _ in kind.writers})),
        ]
        for kind in roster.record_schema.kinds.values()
    ]
    output.show(
        _roster_value(roster),
        f"ledger {roster.ledger}, version {roster.version}, {_hash_text(roster)}",
        _root_keys_table(roster),
        Table(columns=["kind", "basis", "act", "office", "months kept", "written by"], rows=kinds),
    )


COMMANDS = [
    group(
        "roster",
        "Found a ledger, or change it: draft, sign and finish its roster.",
        draft,
        recovery_key_command,
        sign,
        finish,
        show,
    ),
]


def _check_may_sign(
    roster: Roster, roster_file: Path, config: Config, key: SigningKey
) -> tuple[SigningKey, str, str, list[str]]:
    """Check that an agency may sign a roster with this root key.

    Returns the key, the agency, the key's name, and remarks about everything that could not be compared.
    Raises `Usage` if the key has no vote.
    """
    remarks: list[str] = []
    voting = roster
    if roster.version > 1:
        versions = load_rosters(config)[0][: roster.version - 1]
        voting = versions[-1]
        check_successor(versions, roster)
        remarks = _check_ends(roster, config)
    if voting.agencies.get(config.agency) != key.public_key:
        raise Usage(
            "version {version} of the roster does not name {agency} with this root key: it cannot sign "
            "{roster_file}",
            voting.version,
            config.agency,
            roster_file,
        )
    return key, config.agency, root_key_name(roster.ledger, config.agency), remarks


def _check_ends(roster: Roster, config: Config) -> list[str]:
    """Compare the ends of logs in a roster with this node's copies; raise `VerificationError` if they differ.

    Returns a remark for each log of which the node has no copy.
    """
    remarks = []
    for name, end in roster.ends.items():
        root = _local_root(config, Origin(roster.ledger, name, end.head.era), end.head.size)
        if root is None:
            remarks.append(
                f"not compared: {name} ends at size {end.head.size}, of which there is no copy here"
            )
        elif root != end.head.root:
            raise VerificationError(
                "the roster ends {name} at size {size} with root {root}, but the copy here has {other_root}: "
                "do not sign it, ask its author",
                name,
                end.head.size,
                end.head.root.hex(),
                root.hex(),
            )
    return remarks


def _local_root(config: Config, origin: Origin, size: int) -> bytes | None:
    """Return the Merkle root of a log at a size, from this node's copy; None if there is no copy."""
    if not is_begun(config.log_database):
        return None
    with open_files(config) as files:
        return files.root_of(origin, size)


def _earlier_versions(
    config: Config, roster: Roster, place: str | None, ledger_id: bytes | None
) -> list[tuple[Roster, bytes]]:
    """Return the roster versions before ``roster`` with their signatures.

    A new agency does not have these versions yet, and reads them from ``place``.
    """
    if roster.version == 1:
        return []
    if (config.directory / ROSTER_DIRECTORY / "1.json").exists():
        rosters, pairs = load_rosters(config)
        return [(earlier, pairs[earlier.version][1]) for earlier in rosters[: roster.version - 1]]
    if place is None or ledger_id is None:
        raise Usage(
            "{directory} has no earlier version: add --from (a node or a dossier) and --ledger "
            "(the ledger id, as the agencies have printed it)",
            config.directory,
        )
    with open_source(place) as source:
        rosters = read_checked_rosters(source, ledger_id)
        notes = [
            read_tree_file(source, RosterPath(earlier.version, is_note=True)) or b"" for earlier in rosters
        ]
    return list(zip(rosters, notes, strict=True))[: roster.version - 1]


def _sign_first_entry(
    roster: Roster,
    earlier: Sequence[tuple[Roster, bytes]],
    config: Config,
    key_file: Path,
    root_passphrase_file: Path | None,
) -> Any:
    """Sign the first entry of a new agency's log by the root key: its keys, and its assent to the roster."""
    key = read_root_key(key_file, root_passphrase_file)
    if roster.agencies.get(config.agency) != key.public_key:
        raise Usage("the roster does not name {agency} with the root key in {file}", config.agency, key_file)
    opening: list[Governance] = [_first_card(config, roster), _adopt_record(roster, config.agency)]
    return sign_public(
        [format_governance(record) for record in opening],
        ledger_id=earlier[0][0].hash if earlier else roster.hash,
        agency=config.agency,
        created_day=day_number(now().date()),
        signer=key,
    )


def _first_card(config: Config, roster: Roster) -> Card:
    """Build the first card of a new agency: the public keys from its key files, and its address."""
    public = read_public_keys(config.directory / NODE_KEY_FILE).keys
    registrar = read_public_keys(config.directory / REGISTRAR_KEY_FILE).keys["registrar"]
    return Card(
        origin=str(Origin(roster.ledger, config.agency)),
        number=1,
        before=None,
        log_key=public["log"],
        witness_key=public["witness"],
        node_key=public["node"],
        desk_keys=(public["desk"],),
        sealing_key=public["sealing"],
        registrar_keys=(registrar,),
        urls=(config.url,),
        void_from={},
    )


def _adopt_record(roster: Roster, agency: str) -> Adopt:
    """Build the record with which a new agency accepts a roster in its log."""
    others = dict.fromkeys(name for name in roster.agencies if name != agency)
    return Adopt(version=roster.version, hash=roster.hash, cards=others)


def _store_roster(directory: Path, roster: Roster, signatures: bytes) -> None:
    """Store a roster version and its signatures in the agency's directory.

    A stored version is never replaced, even if there are more signatures now. Raises `Usage` if the directory
    has a different roster with this number.
    """
    folder = directory / ROSTER_DIRECTORY
    make_folder(folder)
    path = folder / f"{roster.version}.json"
    if not path.exists():
        create_file(folder / f"{roster.version}.note", signatures)
        create_file(path, roster.raw)  # written last, because this file shows that the version is complete
    elif path.read_bytes() != roster.raw:
        raise Usage("{path} is for another roster: this agency belongs to a ledger already", path)


def _next_steps(first: Roster, roster: Roster, directory: Path, config: Config, is_new: bool) -> list[str]:
    """Return the lines that say what to do after ``roster finish``."""
    ledger_id = f"  ledger id {first.hash.hex()}"
    if is_new:
        return [
            f"{config.agency} is ready: pledger node run --dir {directory}",
            ledger_id,
            "  print the ledger id where people can compare it: auditors need nothing else",
        ]
    return [
        f"{config.agency} has version {roster.version}; from here it reaches the other agencies",
        ledger_id,
        f"  next: start the node again (pledger node run --dir {directory})",
    ]


def _root_keys_table(roster: Roster) -> Table:
    """Return a table with the agencies' root keys. Everybody who signs the roster should compare these
    keys."""
    rows = [[name, key.hex()] for name, key in roster.agencies.items()]
    return Table(columns=["agency", "root key"], rows=rows)


def _hash_text(roster: Roster) -> str:
    """Return the hash of a roster as text. The hash of the first version is the ledger id."""
    return f"id {roster.hash.hex()}" if roster.version == 1 else f"hash {roster.hash.hex()}"


def _roster_value(roster: Roster) -> dict[str, Any]:
    """Return a roster as a JSON value."""
    named = {"ledger_id": roster.hash.hex()} if roster.version == 1 else {}
    return {
        "ledger": roster.ledger,
        **named,
        "hash": roster.hash.hex(),
        "version": roster.version,
        "agencies": [{"id": name, "root_key": key.hex()} for name, key in roster.agencies.items()],
        "kinds": list(roster.record_schema.kinds),
    }


def _check_signatures(before: Roster | None, roster: Roster, signed: bytes) -> None:
    """Raise `TooFewSignatures` unless enough keys have signed a roster. ``before`` is the version before."""
    try:
        if before is None:
            check_first(roster, signed)
        else:
            check_next(before, roster, signed)
    except VerificationError as error:
        raise TooFewSignatures("{problem}", error) from None


def _merge_signatures(roster: Roster, signatures: Sequence[Path]) -> bytes:
    """Return the signed note of a roster with the signatures from all files, sorted by name.

    Raises `VerificationError` if a file signs a different roster.
    """
    text, lines = signing_text(roster), set[str]()
    for path in signatures:
        signed = note.parse_note(path.read_bytes())
        if signed.text != text:
            raise VerificationError("{path} is a signature of a different roster", path)
        lines |= {note.format_line(line) for line in signed.lines}
    return note.format_note(text, sorted(lines))


def _parse_eras(given: Sequence[str], roster: Roster) -> dict[str, int]:
    """Return agency to era, from the options ``--last-era``; raise `Usage` for an invalid option."""
    eras: dict[str, int] = {}
    for option in given:
        name, _, era = option.partition("=")
        if name not in roster.agencies or not is_era(era):
            raise Usage("--last-era {value}: give AGENCY=ERA with an agency of the roster", option)
        eras[name] = int(era)
    return eras


def _parse_peers(peers: Sequence[str], roster: Roster) -> dict[str, list[str]]:
    """Return agency to addresses, from the options ``--peer``; raise `Usage` for an invalid option."""
    addresses: dict[str, list[str]] = {}
    for peer in peers:
        name, _, url = peer.partition("=")
        if name not in roster.agencies or not url:
            raise Usage("--peer {peer}: give AGENCY=URL with an agency of the roster", peer)
        addresses.setdefault(name, []).append(url)
    return addresses
