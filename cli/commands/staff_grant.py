"""``pledger staff grant`` and ``pledger staff revoke``: sign and send grants and revocations as registrar."""

from __future__ import annotations

import datetime
import os
from collections import defaultdict
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import click

from cli.commands.registrar_directory import (
    AgencyDirectory,
    open_agency,
    scope_for,
    sign_governance,
    submit_governance,
)
from cli.errors import Usage
from cli.i18n import say
from cli.terminal import output
from cli.terminal.options import (
    HEX32,
    ISO_DATE,
    LOG_PLACE,
    Decorated,
    command,
    now,
    passphrase_option,
    unit_of,
    unit_options,
)
from cli.terminal.prompts import take_passphrase
from cli.workspace.delivery import Delivery, author_at
from cli.workspace.outbox import Outbox
from cli.workspace.submit import remark_others
from ledger.days import day_number
from ledger.governance.events import (
    Grant,
    Revoke,
    make_scope,
    parse_governance,
    parse_scope,
    scope_commitment,
)
from ledger.origin import Place
from ledger.records.vocabulary import shape_of
from node.protocol.messages import ProblemAnswer


def agency_options(function: Decorated) -> Decorated:
    """Add ``--agency-dir`` and ``--node``, the options of commands for registrars."""
    directory = click.Path(path_type=Path, file_okay=False, exists=True)
    for option in (
        click.option("--node", "url", metavar="URL", help="The node, if not at the address in node.toml."),
        click.option("--agency-dir", type=directory, required=True, help="The agency directory."),
    ):
        function = option(function)
    return function


@command(
    "grant",
    "pledger staff grant KEY --role clerk --school school-12 --kinds all --from 2026-09-01 "
    "--until 2027-08-31 --agency-dir district",
)
@click.argument("key", type=HEX32)
@click.option("--role", required=True, help="A role in the record schema, such as clerk.")
@unit_options
@click.option(
    "--kinds",
    required=True,
    help="Kinds, separated by commas; or all, for all that the role may write; or none, to confirm only.",
)
@click.option("--from", "valid_from", type=ISO_DATE, required=True, help="First day.")
@click.option("--until", "valid_until", type=ISO_DATE, required=True, help="Last day.")
@agency_options
@passphrase_option
def grant_command(
    key: bytes,
    role: str,
    school: str | None,
    office: str | None,
    kinds: str,
    valid_from: datetime.date,
    valid_until: datetime.date,
    agency_dir: Path,
    url: str | None,
    passphrase_file: Path | None,
) -> None:
    """Let the staff KEY write some kinds in one role for a school or office, from one day to another.

    The key of a school writes in that school's portfolios. The key of an office, such as an examination
    office or a club, adds its results to those of all schools too. The log shows key and days; all else is in
    it as a salted commitment only.
    """
    if valid_from > valid_until:
        raise Usage("--from {first_day} is after --until {last_day}", valid_from, valid_until)
    agency = open_agency(agency_dir, url)
    unit, is_office = unit_of(school, office)
    scope = scope_for(agency.roster.record_schema, role, kinds, unit=unit, is_office=is_office)
    opening = make_scope(scope, os.urandom(16))
    grant = Grant(
        key=key,
        scope=scope_commitment(opening),
        valid_from=day_number(valid_from),
        valid_until=day_number(valid_until),
    )
    value = {"key": key.hex(), "role": role, "unit": unit, "is_office": is_office, "kinds": list(scope.kinds)}
    value |= {"from": valid_from.isoformat(), "until": valid_until.isoformat()}
    line = say(
        "granted: {role} of {unit}, {count} kind, {first_day} to {last_day}",
        role,
        unit,
        len(scope.kinds),
        valid_from,
        valid_until,
        plural="granted: {role} of {unit}, {count} kinds, {first_day} to {last_day}",
    )
    outbox = _sign_and_submit(agency, grant, (opening,), passphrase_file, value, line)
    if len(keys_by_unit(outbox)[unit]) == 1:
        output.remark(
            say(
                "{unit} has only one key so far. Some tasks need two people: entering a family's consent "
                "from paper, making a further slip, and erasing records of the wrong child. Grant a second "
                "key, for example to the head teacher (--kinds none)",
                unit,
            )
        )


@command("revoke", "pledger staff revoke KEY --suspect-from 1:250 --agency-dir district")
@click.argument("key", type=HEX32)
@click.option("--suspect-from", type=LOG_PLACE, help="Entries of the key from here on are marked suspect.")
@agency_options
@passphrase_option
def revoke_command(
    key: bytes, suspect_from: Place | None, agency_dir: Path, url: str | None, passphrase_file: Path | None
) -> None:
    """Revoke the staff KEY. Its earlier records stay valid; a revoked key is never granted again."""
    agency = open_agency(agency_dir, url)
    suspect = None if suspect_from is None else f"{suspect_from.era}:{suspect_from.index}"
    value = {"key": key.hex(), "suspect_from": suspect}
    line = (
        say("revoked")
        if suspect is None
        else say("revoked; its entries from {suspect} on are marked suspect", suspect)
    )
    _sign_and_submit(agency, Revoke(key=key, suspect_from=suspect_from), (), passphrase_file, value, line)


def _sign_and_submit(
    agency: AgencyDirectory,
    record: Grant | Revoke,
    scopes: tuple[bytes, ...],
    passphrase_file: Path | None,
    value: dict[str, Any],
    line: str,
) -> Outbox:
    """Sign a grant or revocation as registrar, send it and show the result. Return the registrar's outbox."""
    what = say("the registrar key in {path}", agency.path)
    registrar = agency.unlock(take_passphrase(passphrase_file, what))
    for opening in scopes:
        _check_code(parse_scope(opening).unit, keys_by_unit(agency.outbox(registrar)))
    author = author_at(now(), registrar, agency.target.ledger_id, agency.target.agency)
    stored = sign_governance([record], author, scopes)
    delivery = submit_governance(agency, stored, author)
    remark_others(output.remark, delivery, [stored])
    index = _index_of(delivery, stored.entry_id)
    output.show(
        {**value, "entry_id": stored.entry_id.hex(), "index": index},
        say("{line}; entry at index {index}", line, index),
    )
    return agency.outbox(registrar)


def _check_code(unit: str, known: Iterable[str]) -> None:
    """Raise `Usage` if a school's code looks like the code of another school.

    With a mistyped code, the portfolios of the school would not be found.
    """
    for known_code in known:
        if known_code != unit and shape_of(known_code) == shape_of(unit):
            raise Usage(
                "{unit} looks like {other}, for which you have granted keys, but has other letters (Russian "
                "and Latin ones look alike). Copy the code from there, or give this school another code",
                unit,
                known_code,
            )


def keys_by_unit(outbox: Outbox, *, with_revoked: bool = False) -> dict[str, set[bytes]]:
    """Return the keys that the registrar has granted, by school or office.

    Revoked keys are included only if ``with_revoked`` is true.
    """
    granted, revoked = defaultdict[str, set[bytes]](set), set[bytes]()
    for stored in outbox.entries():
        scopes = {scope_commitment(opening): parse_scope(opening) for opening in stored.submission.scopes}
        for record in map(parse_governance, stored.submission.entry.bodies):
            if isinstance(record, Grant):
                granted[scopes[record.scope].unit].add(record.key)
            elif isinstance(record, Revoke):
                revoked.add(record.key)
    excluded = set() if with_revoked else revoked
    return {unit: keys - excluded for unit, keys in granted.items() if keys - excluded}


def _index_of(delivery: Delivery, entry_id: bytes) -> int | None:
    """Return the log index at which a sent entry was accepted; else raise the error that stopped it."""
    for outcome in delivery.of([entry_id]):
        if outcome.problem is not None:
            raise ProblemAnswer(outcome.problem)
        return outcome.index
    assert delivery.stopped is not None
    raise delivery.stopped
