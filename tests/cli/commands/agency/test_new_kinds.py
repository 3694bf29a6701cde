"""Votes on kinds of records in a ledger that release 0.5.0 has founded."""

import json
from pathlib import Path
from typing import Any

import pytest

from ledger.errors import Malformed
from ledger.governance.roster import parse_roster
from node.service.agency_files import AgencyFiles
from tests.support.agencies import REPOSITORY, Agency, Nodes, wait_for
from tests.support.clerks import clerk_of, grant
from tests.support.operator_commands import founded, say
from tests.support.remedies import ending

pytestmark = pytest.mark.slow

DIPLOMA = """
[kinds.diploma]
title = "Performer's diploma"
explanation = "A diploma for a public recital."
kept_years = 60
law = "273-fz"
article = "art. 60"
fields.venue = { label = "Venue", required = true }

[kinds.project.fields]
supervised_at = { label = "Supervised at", choices = ["Home", "Laboratory"] }
"""


def old_schema() -> dict[str, Any]:
    return json.loads((REPOSITORY / "tests/releases/0.5.0/record-schema-russia.json").read_text("utf-8"))


def old_agency(folder: Path, record_schema: dict[str, Any]) -> Agency:
    """Return the only agency of a ledger whose roster has format 1."""
    return founded(folder, record_schema=record_schema, format=1)["district"]


def draft(agency: Agency, *words: object, code: int = 0) -> str:
    target = agency.directory.parent / "next.json"
    target.unlink(missing_ok=True)
    return say("roster", "draft", "--next", *words, "-o", target, "--dir", agency.directory, code=code)


def vote(agency: Agency, draft_file: Path) -> None:
    signature = draft_file.with_suffix(".sig")
    signature.unlink(missing_ok=True)
    say("agency", "sign", "--yes", draft_file, "-o", signature, "--dir", agency.directory)
    say("agency", "post", draft_file, signature, "--dir", agency.directory)


def adopted_version(agency: Agency) -> int:
    with AgencyFiles(agency.config()) as files:
        return files.state.authority.roster.version


def test_a_ledger_keeps_its_format_until_it_votes_for_a_schema_and_voters_are_warned(tmp_path: Path) -> None:
    agency = old_agency(tmp_path, old_schema())
    assert "Upgrade" not in draft(agency, "--last-write-day", "2099-01-01")
    assert "format" not in json.loads((tmp_path / "next.json").read_bytes())

    (tmp_path / "kinds.toml").write_text(DIPLOMA)
    said = draft(agency, "--record-schema", tmp_path / "kinds.toml")
    assert json.loads((tmp_path / "next.json").read_bytes())["format"] == 2
    wanted = [
        *("Upgrade every node and every workspace", "staff renew --widen"),
        *("Performer's diploma", "A diploma for a public recital.", '"Venue" (venue, required)'),
        'Add a field to project: "Supervised at" (supervised_at, optional): one of Home, Laboratory',
    ]
    assert [text for text in wanted if text not in said] == []
    assert [word for word in ("enum", "maxItems", "maxLength", "properties", "labels") if word in said] == []


def test_a_schema_in_json_is_completed_and_nobody_signs_one_that_was_edited_afterwards(
    tmp_path: Path,
) -> None:
    agency = old_agency(tmp_path, old_schema())
    schema = old_schema()
    schema["kinds"]["chess"] = schema["kinds"]["project"]
    (tmp_path / "schema.json").write_text(json.dumps(schema))
    draft(agency, "--record-schema", tmp_path / "schema.json")
    roster = json.loads((tmp_path / "next.json").read_bytes())
    readable = roster["record_schema"]["kinds"]["access"]["schema"]["properties"]["kinds"]["items"]["enum"]
    readable.remove("chess")
    (tmp_path / "next.json").write_text(json.dumps(roster))
    sign = (
        "agency",
        "sign",
        "--yes",
        tmp_path / "next.json",
        "-o",
        tmp_path / "next.sig",
        "--dir",
        agency.directory,
    )
    assert "incomplete" in say(*sign, code=2) and not (tmp_path / "next.sig").exists()


def test_a_kind_that_no_access_record_can_name_is_reported_and_mended(
    tmp_path: Path, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    schema = old_schema()
    schema["kinds"]["chess"] = schema["kinds"]["project"]
    agency = old_agency(tmp_path / "agencies", schema)
    nodes.serve(agency)
    grant(agency, "clerk")
    clerk = clerk_of(agency, tmp_path / "clerk")
    clerk.enrol()
    clerk.type("append", "chess", "--pupil", "7a-01", "title=Open", "date=2026-10-14")
    assert "no way to log this access" in clerk.type("portfolio", "7a-01", code=None).output

    monkeypatch.chdir(tmp_path)
    with ending("schema", agency) as remedy:
        assert "chess" in remedy.text
        remedy.type("touch empty.toml", ROOT_KEY=agency.directory / "keys" / "root.key")
    wait_for(lambda: adopted_version(agency) == 2, "the node to adopt the roster")
    assert "Open" in clerk.type("portfolio", "7a-01").output


def test_voters_read_what_a_decimal_allows_and_that_it_needs_an_upgrade(tmp_path: Path) -> None:
    agency = old_agency(tmp_path, old_schema())
    (tmp_path / "kinds.toml").write_text(DIPLOMA + 'points = { label = "Points", range = [1.00, 7.00] }')
    said = draft(agency, "--record-schema", tmp_path / "kinds.toml")
    assert "(points, optional): a number from 1.00 to 7.00 in steps of 0.01" in said
    assert "releases up to 0.6.0 cannot read" in said
    roster = json.loads((tmp_path / "next.json").read_bytes())
    assert roster["format"] == 3
    with pytest.raises(Malformed, match="format 3"):
        _ = parse_roster(json.dumps(roster | {"format": 2}).encode()).record_schema
