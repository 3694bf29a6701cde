"""Every role opens every page and presses what it offers. Pages show what schema and node allow it."""

from __future__ import annotations

import json
import re
from collections import deque
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from cli.office.web import server
from ledger.records.rights import kinds_of_role
from ledger.schema.record_types import default_schema_json
from pledger.workspace.reports.gaps import MARKS, achievement_kinds_of
from tests.support.agencies import REPOSITORY, Nodes
from tests.support.clerks import Clerk, clerk_of, give_names, grant
from tests.support.office_client import OfficeClient, unlocked_office
from tests.support.office_pages import ALENA, open_pupil
from tests.support.school_staff import (
    SUBJECT,
    WINNER,
    joined,
    meet,
    reasons_on,
    school_with_records,
    title_of,
)

pytestmark = pytest.mark.slow

SCHEMAS = ("russia", "england", "russia-0.1.0")
ROLES = ("clerk", "deputy_head", "class_teacher", "subject_teacher", "coach", "course_teacher", "examiner")
CASES = [
    *((schema, role, "school") for schema in SCHEMAS for role in ROLES),
    *((schema, role, "club") for schema in SCHEMAS[:2] for role in ("clerk", "coach")),
]
ORDINARY = [("england", "deputy_head", "school"), ("russia-0.1.0", "class_teacher", "school")]
NOT_PRESSED = ("lock", "language", "quit")
"""Forms after which the walk could not go on."""
FAULT = re.compile(r"record\.scope|outside your rights|no right to|has failed|internal error")
"""A refusal for lack of rights, or a failure of the program. A form that is sent empty may be refused."""


def schema_json(name: str) -> dict[str, Any]:
    country, _, release = name.partition("-")
    if not release:
        return default_schema_json(country)
    path = REPOSITORY / "tests" / "releases" / release / f"record-schema-{country}.json"
    value: dict[str, Any] = json.loads(path.read_bytes())
    return value


def member_at(sort: str, clerk: Clerk, role: str) -> Clerk:
    """Return a member of staff at a sort of organisation, with all that the school's clerk may give her."""
    if sort == "school":
        return joined(clerk, role)
    kinds = tuple(sorted(kinds_of_role(clerk.workspace.record_schema(), role)))
    grant(clerk.agency, "member", role=role, kinds=kinds, unit="club", is_issuer=True)
    member = clerk_of(clerk.agency, clerk.home.with_name("member"), "member", unit="club", is_issuer=True)
    give_names(clerk, member)
    meet(member)
    return member


def offers_on(office: OfficeClient) -> Iterator[tuple[str, str]]:
    """Yield the path of each link and form on the open page; for a form, with each of its buttons."""
    for link in re.findall(r'<a [^>]*href="/[^/"]+/([^"#]*)', office.html):
        yield link, ""
    for form in office.page.forms:
        path = form.action.split("/", 2)[2]
        if path.rpartition("/")[2] not in NOT_PRESSED:
            yield from ((path, value or text) for text, _, value in form.buttons)


def walk(office: OfficeClient) -> Iterator[tuple[str, str]]:
    """Follow all links and press all buttons, with the forms as they stand; yield each step.

    Addresses that differ only in their pupil, record or term count as one, except for the pupils' own pages.
    Links come first, because a button may change what the other pages show.
    """
    office.get("classes")
    links, buttons, seen = deque[Any](), deque[Any](), set[str]()
    while True:
        for path, button in offers_on(office):
            offer = f"{path} {button}"
            sort = offer if re.fullmatch(r"pupils/\w+ ", offer) else re.sub(r"[0-9a-f]{16,}|\d+", "*", offer)
            if sort not in seen:
                seen.add(sort)
                (buttons if button else links).append((office.html, office.url, path, button))
        if not (links or buttons):
            return
        office.html, office.url, path, button = (links or buttons).popleft()
        if button:
            office.submit(path, button)
        else:
            office.get(path)
        yield path, button


@pytest.mark.parametrize(
    ("schema", "role", "sort"),
    [pytest.param(*case, marks=[] if case in ORDINARY else [pytest.mark.long]) for case in CASES],
)
def test_each_page_shows_what_the_role_may_read_and_offers_what_it_may_do(
    tmp_path: Path, nodes: Nodes, monkeypatch: pytest.MonkeyPatch, schema: str, role: str, sort: str
) -> None:
    monkeypatch.setattr(server, "SWEEP_S", 3600.0)
    clerk = school_with_records(tmp_path, nodes, schema_json(schema))
    clerk.type("subjects", "--remove", SUBJECT)  # so that only the mark can bring the word onto a page
    member, record_schema = member_at(sort, clerk, role), clerk.workspace.record_schema()
    recorded = {*MARKS, *achievement_kinds_of(record_schema)}
    allowed = {
        kind for kind in recorded if sort == "school" and role in dict(record_schema.kinds[kind].readers)
    }
    if sort == "school":
        assert recorded & {record["kind"] for record in member.ask("portfolio", WINNER)["records"]} == allowed

    def kinds_shown() -> set[str]:
        content = office.html + office.saved.decode(errors="replace")
        return {kind for kind in recorded if title_of(kind) in content}

    with unlocked_office(member.home) as office:
        open_pupil(office, ALENA)
        assert kinds_shown() == allowed
        assert "none_recorded" not in reasons_on(office) and bool(reasons_on(office)) == (allowed != recorded)
        faults, steps, has_pressed = list[str](), 0, False
        for step in walk(office):
            steps, has_pressed = steps + 1, has_pressed or bool(step[1])
            is_dead_link = office.status == 404 and not has_pressed  # a button may have withdrawn the record
            if office.status == 500 or is_dead_link or FAULT.search(office.text):
                faults.append(f"{step}: {office.status} {office.text[-200:]!r}")
            assert kinds_shown() <= allowed, step
            assert not {"not_here", "family_request"} & reasons_on(office), step
        assert not faults, "\n".join(faults)
        assert steps > 30
