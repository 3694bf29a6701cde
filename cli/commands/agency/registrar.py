"""The registrar's commands of ``pledger staff``: grant, renew, revoke, list and recorded.

``pledger staff recorded``: shows which schools have recorded as much as in an earlier term.

The command reads only the public log, and opens no record of a child. An entry shows the author's key and the
number of records, rounded up to a power of two. The agency's grants say which school a key belongs to. So
the result is an estimate, and says nothing about a pupil, class or mark.

The commands import ``node.admin`` when they run, so that ``staff list`` loads no server code for a clerk.
"""

import csv
import datetime
import io
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import asdict, replace
from functools import partial
from pathlib import Path
from typing import Any

import click

from cli.commands.agency.give_up import give_up_command
from cli.commands.agency.grants_file import save_grants
from cli.commands.agency.registrar_prompts import unlock_with_schools, unlock_with_scopes
from cli.terminal import output
from cli.terminal.options import (
    HEX32,
    ISO_DATE,
    LOCAL_DATE,
    LOG_PLACE,
    NODE_PASSPHRASE_OPTION,
    OUTPUT_FILE,
    TypedPlace,
    about_options,
    as_folder_owner,
    both_passphrase_options,
    check_mode,
    command,
    directory_option,
    group,
    home_option,
    is_typed,
    node_passphrase_option,
    now,
    refuse_workspace_passphrase,
    unit_of,
    unit_options,
    yes_option,
)
from cli.terminal.prompts import (
    check_wanted,
    open_session,
)
from cli.wording.answer import Part, Table
from ledger.days import day_of
from ledger.entry import RECORDS_PUBLIC_MAX
from ledger.errors import LedgerError
from ledger.governance.authorization import Authority, PlacedGrant
from ledger.governance.public_records import Grant
from ledger.origin import Place, format_place
from ledger.records.rights import kinds_of_role
from ledger.schema.record_types import RecordSchema
from ledger.schema.vocabulary import Scope
from ledger.sentence import Sentence
from ledger.tlog.proof import parse_proof
from pledger.audit.checked_log import state_at_node
from pledger.base.files import create_file, is_present
from pledger.base.system import as_typed
from pledger.errors import Usage
from pledger.i18n import headings, say, translated
from pledger.protocol.signed_request import StaffKey
from pledger.workspace.store.folder import (
    KEY_FILE,
    open_workspace,
)
from pledger.workspace.sync.receipts import place_in
lazy from cli.commands.agency.agency_prompts import warn_of_ending_rights
lazy from cli.commands.agency.registrar_outbox import Registrar, SentEntry
lazy from node.admin.staff import grants
lazy from node.admin.staff.grants import (
    AgencyDirectory,
    StaffGrant,
    changed_about,
    count_records,
    key_starting_with,
    last_entry_days,
    newest_authority,
    open_agency,
    scope_for,
    stored_authority,
)
lazy from node.admin.staff.renewal import (
    RenewalPlan,
    Widening,
    check_room_for_grants,
    ending_warnings,
    grants_of_school,
    known_grants,
    logged_grants,
    plan_renewal,
    plan_widening,
    unread_keys,
)
lazy from node.directory.banned_keys import ban_keys, is_banned


def agency_options[Decorated: Callable[..., Any]](function: Decorated) -> Decorated:
    """Add ``--dir`` and ``--node``, the options of commands for registrars."""
    node = click.option("--node", "url", metavar="URL", help="The node's URL. Default: the URL in node.toml.")
    return directory_option(node(function))


@command(
    "grant",
    "pledger staff grant KEY --role clerk --school school-12 --title 'School 12' --kinds all --since "
    "2026-09-01 --until LAST_DAY",
)
@click.argument("key", type=HEX32)
@click.option("--role", required=True, help="A role in the record schema, such as clerk.")
@unit_options
@about_options
@click.option(
    "--kinds",
    required=True,
    help="Kinds of records, separated by commas; or all, for every kind that the role may read or write; or "
    "none, for a key that only confirms colleagues' actions.",
)
@click.option(
    "--since", "valid_from", type=ISO_DATE, required=True, help="The first day on which the rights are valid."
)
@click.option(
    "--until", "valid_until", type=ISO_DATE, required=True, help="The last day on which the rights are valid."
)
@agency_options
@node_passphrase_option
@as_folder_owner
def grant_command(
    *,
    key: bytes,
    role: str,
    school: str | None,
    issuer: str | None,
    title: str | None,
    town: str | None,
    telephone: str | None,
    kinds: str,
    valid_from: datetime.date,
    valid_until: datetime.date,
    directory: Path,
    url: str | None,
    passphrase_file: Path | None,
) -> None:
    """Grant the staff KEY a role at a school or issuer, for a period and for certain kinds of records.

    A school's key writes to that school's portfolios. The key of an issuer, such as an examination office or
    a club, can also add its results to the portfolios of all schools. The public log shows the key and the
    dates; everything else is stored there only as a salted hash.
    """
    if valid_from > valid_until:
        raise Usage(
            "--since {first_day} is after --until {last_day}", first_day=valid_from, last_day=valid_until
        )
    agency = open_agency(directory, url)
    unit, is_issuer = unit_of(school, issuer)
    scope = scope_for(agency.roster.record_schema, role, kinds, unit=unit, is_issuer=is_issuer)
    registrar, schools = unlock_with_schools(agency, passphrase_file)
    schools.check_code(unit)
    about = changed_about(schools.about(unit), title, town, telephone)
    scope = replace(scope, about=about)
    grant = StaffGrant(key=key, scope=scope, first_day=valid_from, last_day=valid_until)
    sent = registrar.grant([grant], now())
    value = {"key": key.hex(), "role": role, "unit": unit, "is_issuer": is_issuer, "kinds": list(scope.kinds)}
    value |= {
        "from": valid_from.isoformat(),
        "until": valid_until.isoformat(),
        "about": asdict(about),
    }
    line = say(
        "granted: {role} of {unit}, {count} kind, {first_day} to {last_day}",
        role=role,
        unit=unit,
        count=len(scope.kinds),
        first_day=valid_from,
        last_day=valid_until,
        plural="granted: {role} of {unit}, {count} kinds, {first_day} to {last_day}",
    )
    _show_sent(agency, sent, value, line)
    if schools.with_keys([key], scope).count_people(unit) == 1:
        _advise_second_key(unit)


def _advise_second_key(unit: str) -> None:
    output.remark(
        say(
            "{unit} has only one key so far. Some tasks need two people: entering a family's paper consent "
            "form, issuing an additional slip, and erasing records entered for the wrong child. Grant a "
            "second key, for example to the head teacher (--kinds none)",
            unit,
        )
    )


@command("renew", "pledger staff renew --until LAST_DAY", "pledger staff renew --widen --school school-12")
@click.option("--school", metavar="CODE", help="Only the grants of this organisation.")
@click.option("--until", type=ISO_DATE, help="The last day on which the rights are valid.")
@click.option(
    "--widen",
    is_flag=True,
    help="Instead of --until: extend old grants to all kinds of records that their role may read now.",
)
@click.option(
    "--key", "keys", type=HEX32, multiple=True, help="With --widen: only the grants of this staff key."
)
@yes_option
@agency_options
@node_passphrase_option
@as_folder_owner
def renew_command(
    *,
    school: str | None,
    until: datetime.date | None,
    widen: bool,
    keys: tuple[bytes, ...],
    yes: bool,
    directory: Path,
    url: str | None,
    passphrase_file: Path | None,
) -> None:
    """Renew all grants of a school or of the agency, with the same roles and kinds.

    If a key has several grants at a school, the grants that expire last are renewed. Revoked keys, void
    grants and grants that expired more than 30 days ago are skipped. First revoke the keys of staff who have
    left.

    --widen is for grants of all kinds: it adds the kinds that a vote has added since. The role and the expiry
    date stay the same. Grants of no kinds, or of a list of kinds, do not change.
    """
    check_mode("widen", own=("keys",), shared=("school", "yes", "directory", "url", "passphrase_file"))
    if until is None and not widen:
        raise Usage("give the last day of the renewed rights with --until")
    today = now().date()
    if until is not None and until < today:
        raise Usage("--until {day} is in the past", until)
    agency = open_agency(directory, url)
    with output.progress() as progress:
        authority = newest_authority(agency, progress, output.remark)
    registrar, scopes = unlock_with_scopes(agency, authority, passphrase_file)
    grants = _grants_at(school, authority, scopes)
    if until is None:
        _widen(registrar, authority, grants, keys, yes=yes)
        return
    plan = plan_renewal(grants, today, until)
    if plan.due:
        rows = [(one.key.hex()[:16], one.scope.unit, one.scope.role, one.last_day) for one in plan.due]
        table = Table(columns=headings(["key", "school", "role", "until"]), rows=rows)
        check_wanted(say("Renew these grants until {day}?", until), table, yes=yes)
    renewed = [replace(grant, first_day=max(today, grant.first_day), last_day=until) for grant in plan.due]
    _send_grants(registrar, authority, renewed)
    narrow = _too_narrow(agency, [*grants, *renewed])
    _show_renewed(plan, unread_keys(authority, scopes, today, until), until, narrow)
    _advise_widening(narrow, agency.path, url, passphrase_file, school)
    warn_of_ending_rights(agency.path, today)


def _grants_at(school: str | None, authority: Authority, scopes: Mapping[bytes, Scope]) -> list[StaffGrant]:
    """Return the grants of a school, or with None of all schools. Raise `Usage` for an unknown school."""
    grants = [grant for grant in known_grants(authority, scopes) if school in (None, grant.scope.unit)]
    if school and not grants:
        raise _no_grant_error(school)
    return grants


def _send_grants(registrar: Registrar, authority: Authority, grants: Sequence[StaffGrant]) -> None:
    check_room_for_grants(authority, grants)
    for start in range(0, len(grants), RECORDS_PUBLIC_MAX):
        sent = registrar.grant(grants[start : start + RECORDS_PUBLIC_MAX], now())
        output.tell(*sent.news())
        sent.receipt()


def _no_grant_error(unit: str) -> Usage:
    return Usage("no grant for {unit} was found: pledger staff list shows the codes", repr(unit))


def _show_renewed(
    plan: RenewalPlan, unread: Sequence[bytes], until: datetime.date, narrow: Sequence[Widening]
) -> None:
    """Show the number of renewed grants, and each grant that was not renewed, with the reason."""

    def value_of(grant: StaffGrant) -> dict[str, Any]:
        scope = grant.scope
        return {"key": grant.key.hex(), "school": scope.unit, "role": scope.role, "kinds": list(scope.kinds)}

    no_content = say("granted by another registrar, and the node's database cannot be read from here")
    left_out = [
        *(value_of(grant) | {"why": translated(why)} for grant, why in plan.left_out),
        *({"key": key.hex(), "school": None, "role": None, "why": no_content} for key in unread),
    ]
    rows = [(row["key"], row["school"] or "", row["role"] or "", row["why"]) for row in left_out]
    table = Table(columns=headings(["key", "school", "role", "reason"]), rows=rows)
    heading = say("These grants were not renewed. If the rights are still needed: pledger staff grant")
    output.show(
        {
            "until": until.isoformat(),
            "renewed": list(map(value_of, plan.due)),
            "left_out": left_out,
            "too_narrow": list(map(_widening_value, narrow)),
        },
        say("grants renewed until {day}: {grants}", day=until, grants=len(plan.due)),
        *(list[Part]([heading, table]) if rows else []),
        *_narrow_parts(narrow),
    )


def _widen(
    registrar: Registrar,
    authority: Authority,
    grants: Sequence[StaffGrant],
    keys: Sequence[bytes],
    *,
    yes: bool,
) -> None:
    """Add the missing kinds of records to the grants of some keys, or without ``keys`` to all grants."""
    if unknown := set(keys).difference(grant.key for grant in grants):
        raise Usage(
            "no grant for the key {key} was found: pledger staff list shows the keys", min(unknown).hex()
        )
    narrow = _too_narrow(registrar.agency, [grant for grant in grants if not keys or grant.key in keys])
    if narrow:
        check_wanted(say("Add these kinds of records to the grants?"), _narrow_table(narrow), yes=yes)
    _send_grants(registrar, authority, [widening.wider for widening in narrow])
    output.show(
        {"widened": list(map(_widening_value, narrow))},
        say("grants extended to more kinds of records: {grants}", len(narrow)),
    )


def _too_narrow(agency: AgencyDirectory, grants: Sequence[StaffGrant]) -> list[Widening]:
    return plan_widening(grants, [roster.record_schema for roster in agency.rosters], now().date())


def _widening_value(widening: Widening) -> dict[str, Any]:
    grant = widening.wider
    scope = widening.wider.scope
    return {"key": grant.key.hex(), "school": scope.unit, "role": scope.role, "lacks": list(widening.added)}


def _narrow_table(narrow: Sequence[Widening]) -> Table:
    values = map(_widening_value, narrow)
    rows = [(row["key"][:16], row["school"], row["role"], ", ".join(row["lacks"])) for row in values]
    return Table(columns=headings(["key", "school", "role", "kinds"]), rows=rows)


def _narrow_parts(narrow: Sequence[Widening]) -> list[Part]:
    heading = say("These grants lack the following kinds of records, which the role is allowed to read:")
    return [heading, _narrow_table(narrow)] if narrow else []


def _advise_widening(
    narrow: Sequence[Widening],
    directory: Path,
    url: str | None,
    passphrase_file: Path | None,
    school: str | None,
) -> None:
    """Print the command that widens the grants, with the options that the registrar has just used."""
    options = {
        "--school": school,
        "--dir": directory,
        "--node": url,
        NODE_PASSPHRASE_OPTION: passphrase_file,
    }
    words = [str(word) for option, value in options.items() if value for word in (option, value)]
    if narrow:
        output.remark(
            say("To add the missing kinds, type: pledger staff renew --widen {options}", as_typed(words))
        )


@command("revoke", "pledger staff revoke KEY", "pledger staff revoke KEY --since 2026-11-20")
@click.argument("digits", metavar="KEY")
@click.option("--since", type=LOCAL_DATE, help="The day since which somebody else may have used the key.")
@click.option(
    "--suspect-from",
    "typed_place",
    type=LOG_PLACE,
    help="Instead of --since: the exact place in the log from which the key's entries are suspect.",
)
@yes_option
@agency_options
@node_passphrase_option
@as_folder_owner
def revoke_command(
    *,
    digits: str,
    since: datetime.date | None,
    typed_place: TypedPlace | None,
    yes: bool,
    directory: Path,
    url: str | None,
    passphrase_file: Path | None,
) -> None:
    """Revoke the staff KEY; its first 16 characters are enough. A revoked key can never get rights again.

    The key's earlier records stay valid, unless --since makes them suspect. That day begins at midnight in
    this computer's time zone.
    """
    digits = digits.lower()
    if not re.fullmatch("[0-9a-f]{16,64}", digits):
        raise Usage("give at least the first 16 characters of the key: pledger staff list shows the keys")
    if since and typed_place:
        raise Usage("give either --since or --suspect-from, not both")
    agency = grants.open_agency(directory, url)
    own = agency.target.agency
    place = typed_place.in_log_of(own) if typed_place else None
    start = _start_of(since) if since else place
    if agency.is_log_closed:
        _ban(agency, digits, yes=yes)
        return
    with output.progress() as progress:
        authority = grants.newest_authority(agency, progress, output.remark)
        key = bytes.fromhex(digits) if len(digits) == 64 else grants.key_starting_with(authority, digits)
        suspect_from, count = (
            grants.find_suspect_entries(agency, key, start, progress) if start else (None, 0)
        )
    registrar, scopes = unlock_with_scopes(agency, authority, passphrase_file)
    rows = _staff_rows(authority, [key], partial(_rights_in, scopes), {})
    preview: list[Part] = [_staff_table(own, agency.roster.record_schema, rows, HOLDER_COLUMNS)]
    if isinstance(start, datetime.datetime):
        preview.append(
            say("By this computer's clock, that day began at {time} UTC.", f"{start:%Y-%m-%d %H:%M}")
        )
    if suspect_from is None:
        preview.append(say("Its records stay valid. If the key was stolen, add --since DAY."))
        line = say("revoked")
    else:
        preview += _suspicion_lines(format_place(own, suspect_from), count)
        line = say(
            "revoked; its entries from {suspect} on are marked suspect", format_place(own, suspect_from)
        )
    _confirm_revocation(*preview, yes=yes)
    sent = registrar.revoke(key, suspect_from, now())
    value = {"key": key.hex(), "suspect_from": _cell_value(suspect_from), "suspect_entries": count}
    _show_sent(agency, sent, value, line)


def _start_of(day: datetime.date) -> datetime.datetime:
    """Return the hour, in UTC, in which a local day began; raise `Usage` if that is still to come."""
    if day > now().astimezone().date():
        raise Usage("--since {day} is in the future", day)
    day = max(day, datetime.date(1970, 1, 2))  # Windows converts no earlier time
    return datetime.datetime.combine(day, datetime.time()).astimezone(datetime.UTC).replace(minute=0)


def _confirm_revocation(*preview: Part, yes: bool) -> None:
    """Show what is revoked, also with ``yes``, and ask for confirmation."""
    output.remark_parts(*preview)
    check_wanted(say("Revoke this key permanently?"), yes=yes)


def _suspicion_lines(place: str, count: int) -> list[str]:
    return [
        say(
            "Entries of this key that become suspect, from {place} on: {entries}", place=place, entries=count
        ),
        say(
            "They stay in the log. The node keeps their records out of certificates, links and shares until "
            "a clerk of the school has checked them in the office and signed them again."
        ),
    ]


def _ban(agency: AgencyDirectory, digits: str, *, yes: bool) -> None:
    """Shut a staff key out of this node, without an entry in the closed log."""
    key = key_starting_with(stored_authority(agency), digits)
    _confirm_revocation(key.hex(), yes=yes)
    ban_keys(agency.path, [key])
    output.show(
        {"key": key.hex(), "suspect_from": None, "entry_id": None, "index": None, "is_banned": True},
        say("revoked: the node in {path} refuses this key from now on. Make a backup.", agency.path),
        say("The log is closed, so it does not show this, and the key's entries and slips stay valid."),
    )


def _show_sent(agency: AgencyDirectory, sent: SentEntry, value: dict[str, Any], line: str) -> None:
    """Print the place of a grant or revocation; raise the error if it was not accepted."""
    output.tell(*sent.news())
    receipt = sent.receipt()
    output.show(
        {**value, "entry_id": sent.stored.entry_id.hex(), "index": parse_proof(receipt).index},
        line,
        say("the entry is at {place}", place_in(receipt)),
    )
    if sent.needs_backup:
        output.remark(
            say(
                "warning: the copy of the keys cannot be written, so only this server has this: make a backup"
            )
        )
    warn_of_ending_rights(agency.path, now().date())


@command(
    "list", "pledger staff list", "pledger staff list --school school-1", "pledger staff list -o grants.json"
)
@click.option("--school", metavar="CODE", help="Only the grants of this organisation.")
@click.option(
    "-o",
    "--output",
    "path",
    type=OUTPUT_FILE,
    help="For an auditor: save the school, role and kinds of each grant, which pledger verify --grants "
    "checks against the log. The file names no person.",
)
@directory_option
@click.option("--node", "url", metavar="URL", help="The node's URL, if it differs from the configured one.")
@home_option
@both_passphrase_options
def list_command(
    directory: Path,
    home: Path,
    passphrase_file: Path | None,
    node_passphrase_file: Path | None,
    path: Path | None,
    **typed: Any,
) -> None:
    """List the grants and revocations of staff keys, from the node's database or the verified public log.

    Showing school, role and kinds needs the passphrase. Staff see them only for current rights at their own
    school. Only the node's database has the day (UTC) on which the node last accepted an entry of a key.

    If this computer has both a workspace and an agency, give --dir to list the grants as the registrar.
    """
    is_staff = is_typed("home") or is_present(home / KEY_FILE) or not is_present(directory)
    if is_staff and not (is_typed("directory") or node_passphrase_file or path):
        _list_grants(directory=None, home=home, passphrase_file=passphrase_file, **typed)
        return
    if node_passphrase_file is None:
        refuse_workspace_passphrase(NODE_PASSPHRASE_OPTION)
    if path:
        save_grants(directory=directory, path=path, passphrase_file=node_passphrase_file, **typed)
    else:
        _list_grants(directory=directory, home=home, passphrase_file=node_passphrase_file, **typed)


@as_folder_owner
def _list_grants(
    school: str | None, directory: Path | None, url: str | None, home: Path, passphrase_file: Path | None
) -> None:
    """Print the grants as the registrar in ``directory`` sees them, or else as the workspace does."""
    agency = None
    if directory:
        agency = open_agency(directory, url)
        target = agency.target
        with output.progress() as progress:
            authority = newest_authority(agency, progress, output.remark)
        record_schema = agency.roster.record_schema
        last_days = last_entry_days(agency, authority.grants)
    else:
        workspace = open_workspace(home)
        record_schema = workspace.record_schema()
        last_days = {}
        target = workspace.target()
        target = replace(target, url=url or target.url)
        with output.progress() as progress:
            authority = state_at_node(target, home, progress, output.remark).authority
    rights_of: RightsOf = partial(_rights_in, {})
    narrow: list[Widening] = []
    try:
        if agency and authority.grants:
            _, scopes = unlock_with_scopes(agency, authority, passphrase_file, school)
            if school:
                authority = grants_of_school(authority, scopes, school)
            rights_of = partial(_rights_in, scopes)
            narrow = _too_narrow(agency, _grants_at(None, authority, scopes))
        elif authority.grants:
            rights_of = _rights_at_school(home, passphrase_file)
    except LedgerError as error:
        if school:
            raise
        output.remark(say("school and role are not shown: {problem}", translated(str(error))))
    if directory:
        _warn_of_keys(directory, authority)
    rows = _staff_rows(authority, {**authority.grants, **authority.revoked}, rights_of, last_days)
    if school and not (rows := [row for row in rows if school in (row["school"] or "").split(", ")]):
        raise _no_grant_error(school)
    narrow = [widening for widening in narrow if school in (None, widening.wider.scope.unit)]
    _show_grants(target.agency, record_schema, rows, narrow)
    if agency:
        _advise_widening(narrow, agency.path, url, passphrase_file, school)


HOLDER_COLUMNS = ("key", "school", "role", "kinds", "from", "until")
STAFF_COLUMNS = (*HOLDER_COLUMNS, "last_entry", "granted_at", "revoked_at")


def _staff_rows(
    authority: Authority, keys: Iterable[bytes], rights_of: RightsOf, last_days: Mapping[bytes, datetime.date]
) -> list[dict[str, Any]]:
    """Return a row for each grant of the ``keys``, and each key without a grant. None means unknown."""
    rows = []
    for key in keys:
        of_key = dict.fromkeys(STAFF_COLUMNS) | {
            "key": key.hex(),
            "last_entry": last_days[key].isoformat() if key in last_days else None,
            "revoked_at": authority.revoked.get(key),
        }
        granted = authority.grants.get(key, ())
        rows += [of_key | _grant_cells(placed, rights_of(placed.grant)) for placed in granted] or [of_key]
    return rows


def _grant_cells(placed: PlacedGrant, rights: Sequence[Scope | StaffKey]) -> dict[str, Any]:
    return {
        "school": ", ".join(sorted({right.unit for right in rights})) or None,
        "role": ", ".join(sorted({right.role for right in rights})) or None,
        "kinds": sorted({kind for right in rights for kind in right.kinds}) if rights else None,
        "from": day_of(placed.grant.valid_from).isoformat(),
        "until": day_of(placed.grant.valid_until).isoformat(),
        "granted_at": placed.place,
    }


def _staff_table(
    agency: str, record_schema: RecordSchema, rows: Sequence[Mapping[str, Any]], columns: Sequence[str]
) -> Table:
    """Return the rows as a table, with the kinds in the words of ``--kinds``."""

    def text_of(row: Mapping[str, Any], column: str) -> str:
        cell = row[column]
        if isinstance(cell, list):
            allowed = set(kinds_of_role(record_schema, row["role"]))
            return "all" if allowed and allowed <= set(cell) else ", ".join(cell) or "none"
        return format_place(agency, cell) if isinstance(cell, Place) else cell or ""

    names = ["valid_from" if column == "from" else column for column in columns]
    return Table(columns=headings(names), rows=[[text_of(row, column) for column in columns] for row in rows])


def _cell_value(cell: object) -> object:
    """Return a value for JSON, where a place is ``ERA:INDEX``."""
    return f"{cell.era}:{cell.index}" if isinstance(cell, Place) else cell


def _show_grants(
    agency: str, record_schema: RecordSchema, rows: Sequence[Mapping[str, Any]], narrow: Sequence[Widening]
) -> None:
    value = {
        "agency": agency,
        "staff": [{column: _cell_value(cell) for column, cell in row.items()} for row in rows],
        "too_narrow": list(map(_widening_value, narrow)),
    }
    staff: Table | str
    if rows:
        staff = _staff_table(agency, record_schema, rows, STAFF_COLUMNS)
    else:
        staff = say(
            "{agency} has not granted rights to any staff yet. To add staff, run pledger invite", agency
        )
    output.show(value, staff, *_narrow_parts(narrow))


def _warn_of_keys(directory: Path, authority: Authority) -> None:
    """Name the keys whose rights end soon, and the banned keys that the log does not show as revoked."""
    output.remark(*ending_warnings(authority, now().date()))
    for key in authority.grants:
        if key not in authority.revoked and is_banned(directory, key):
            output.remark(say("revoked at this node, but not in the log: {key}", key.hex()))


RightsOf = Callable[[Grant], Sequence[Scope | StaffKey]]
"""Returns the possible schools, roles and kinds of a grant, as far as the user can know them."""


def _rights_in(scopes: Mapping[bytes, Scope], grant: Grant) -> list[Scope]:
    return [scopes[grant.scope]] if grant.scope in scopes else []


def _rights_at_school(home: Path, passphrase_file: Path | None) -> RightsOf:
    """Return a function that looks up a grant's rights among the user's colleagues.

    The node identifies a grant only by key and last day, so grants that share both show all their roles.
    """
    with open_session(home, passphrase_file, exchanges=False) as session:
        rights = session.colleagues()
    return lambda grant: [
        right for right in rights if (right.key, right.until) == (grant.key, grant.valid_until)
    ]


RECORDED_FROM = 0.75
"""Fraction of the earlier period's records at which a school counts as done. It is below 1 because the
numbers are rounded."""
COLUMNS = ("school", "state", "records", "records_before")


@command("recorded", "pledger staff recorded --since 2026-12-14 --like 2026-10-19 -o schools.csv")
@click.option(
    "--since", type=ISO_DATE, required=True, help="First day of the period to count. The period ends today."
)
@click.option(
    "--like",
    type=ISO_DATE,
    required=True,
    help="First day of an earlier period of the same length, for comparison.",
)
@click.option("-o", "target", type=OUTPUT_FILE, required=True, help="CSV file to write.")
@agency_options
@node_passphrase_option
def recorded_command(
    *,
    since: datetime.date,
    like: datetime.date,
    target: Path,
    directory: Path,
    url: str | None,
    passphrase_file: Path | None,
) -> None:
    """Estimate which schools have recorded their marks.

    The estimate is based on the number of records that their staff have signed.
    """
    today = now().date()
    if not like < since <= today:
        raise Usage(
            "--like {earlier} must be before --since {first}, which must not be after today",
            earlier=like,
            first=since,
        )
    agency = open_agency(directory, url)
    with output.progress() as progress:
        authority = newest_authority(agency, progress, output.remark)
    _, scopes = unlock_with_scopes(agency, authority, passphrase_file)
    school_of = {grant.key: scope.unit for grant, scope in logged_grants(authority, scopes)}
    with output.progress() as progress:
        counts = count_records(agency, school_of, (since, like), (today - since).days + 1, progress)
    rows = [
        [unit, _state(count[since], count[like]), count[since], count[like]] for unit, count in counts.items()
    ]
    text = io.StringIO()
    csv.writer(text).writerows([COLUMNS, *rows])
    create_file(target, text.getvalue().encode())
    output.show(
        {"file": str(target), "schools": [dict(zip(COLUMNS, row, strict=True)) for row in rows]},
        Table(
            columns=headings(COLUMNS),
            rows=[[unit, translated(str(state)), *counts] for unit, state, *counts in rows],
        ),
        say("This is an estimate: the public log rounds the number of records in each entry up."),
    )


def _state(count: int, before: int) -> Sentence:
    """Rate a school's progress as "recorded", "in part" or "nothing yet".

    Compares the ``count`` of records in a period with the count ``before``, from an earlier period.
    """
    if not count:
        return Sentence("nothing yet")
    return Sentence("recorded") if count >= RECORDED_FROM * before else Sentence("in part")


COMMANDS = [
    group(
        "staff",
        "List, grant and revoke the rights of staff.",
        grant_command,
        renew_command,
        revoke_command,
        give_up_command,
        list_command,
        recorded_command,
    )
]
