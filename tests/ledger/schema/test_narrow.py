"""Roster format 4 allows any script and old dates. Under an earlier format, no verdict changes."""

import json
import sys
import unicodedata
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ledger.errors import Malformed
from ledger.governance.roster import Roster, format_roster, parse_roster
from ledger.records.portfolio import fits_kind
from ledger.schema.changes import schema_mistakes
from ledger.schema.kinds_file import compile_kinds, default_schema_json
from ledger.schema.line import line_key, line_problem, typed_digits
from ledger.schema.narrow import NARROW_DAYS, WIDE_DAYS, needs_vote, with_days
from ledger.schema.record_types import check_fields, parse_record_schema
from ledger.schema.scripts import sort_of
from tests.independent_verifier import kinds as theirs
from tests.independent_verifier import roster as their_roster
from tests.releases.release import BEFORE_FORMAT_4, Release
from tests.support import federation
from tests.support.licence_issuer import KINDS
from tests.support.memory_ledger import record
from tests.support.source_texts import ROOT

LINES = json.loads((ROOT / "tests/vectors/lines.json").read_bytes())
SCHEMA, _ = compile_kinds(KINDS.encode())


def roster_with(schema: dict[str, Any], format: int) -> Roster:
    agencies = {"district": bytes(32)}
    raw = format_roster(
        ledger="test", agencies=agencies, recovery_key=b"r" * 32, record_schema=schema, format=format
    )
    return parse_roster(raw)


ROSTERS = {number: roster_with(SCHEMA, number) for number in (3, 4)}


def fits(roster: Roster, kind: str, period: str, **fields: str) -> bool:
    """Return whether a record fits its kind, after asserting that both verifiers agree."""
    shown = record(kind, title="Welding", date="2026-09-01")._replace(period=period, fields=fields)
    ours = fits_kind(roster.record_schema.kinds[kind], shown)
    content = {"kind": kind, "period": period, "fields": fields}
    assert ours == (theirs.fitting_kind(content, their_roster.parse_roster(roster.raw)) is not None)
    return ours


@pytest.mark.parametrize("number", ROSTERS)
def test_both_verifiers_accept_a_title_from_its_format_on(number: int) -> None:
    for title, first in LINES:
        if unicodedata.unidata_version == "14.0.0" or title not in ("\U00011f04", "\U0001e4d0"):
            is_valid = first is not None and first <= number
            assert (
                fits(ROSTERS[number], "licence", "2026/2027", title=title, date="2026-09-01") == is_valid
            ), title


def test_a_letter_of_a_later_unicode_is_refused_by_every_python() -> None:
    assert line_problem("\U00011f04") and line_problem("\U0001e4d0")


@pytest.mark.slow
def test_the_list_of_characters_is_that_of_the_format() -> None:
    """A later Python knows more characters, so there only the listed ones are compared."""
    classes = {"letter": "L", "mark": "M", "sign": "S"}
    for character in map(chr, range(0x100, sys.maxunicode + 1)):
        sort = sort_of(character)
        if (sort or unicodedata.unidata_version == "14.0.0") and character not in theirs.SIGNS:
            assert classes.get(sort or "", "?") == theirs.class_of(character), ascii(character)


@given(st.text("aé1 (.\u0301\u200c\u200d\u200fبَ٣कि्学（７／", max_size=12))
def test_both_verifiers_agree_on_marks_and_joiners(text: str) -> None:
    assert (line_problem(text) == "") == theirs.is_line(text, 4)


@pytest.mark.parametrize(
    ("date", "period"),
    [("1995-11-20", "1995/1996"), ("2000-06-15", "1999/2000"), ("1950-06-15", "1949/1950")],
)
def test_a_school_year_before_2000_needs_format_4(date: str, period: str) -> None:
    verdicts = [fits(roster, "licence", period, title="Welding", date=date) for roster in ROSTERS.values()]
    assert verdicts == [False, True]


def test_no_format_has_a_school_year_before_1900() -> None:
    assert not fits(ROSTERS[4], "licence", "1899/1900", title="Welding", date="1900-01-05")


@pytest.mark.parametrize("release", BEFORE_FORMAT_4, ids=str)
def test_no_roster_of_a_release_accepts_more_than_it_did(release: Release) -> None:
    for path in sorted((release.folder / "district/roster").glob("*.json")):
        roster = parse_roster(path.read_bytes())
        assert fits(roster, "contest_award", "2026/2027", title="Chess", date="2026-09-01")
        assert not fits(roster, "contest_award", "2026/2027", title="国际象棋", date="2026-09-01")
        assert not fits(roster, "contest_award", "1999/2000", title="Chess", date="2000-06-15")
        assert not fits(roster, "contest_award", "1995/1996", title="Chess", date="1995-11-20")


def test_a_roster_of_format_4_with_the_earlier_dates_is_valid_and_can_be_widened() -> None:
    earlier = roster_with(with_days(SCHEMA, NARROW_DAYS), 4)
    assert fits(earlier, "licence", "2026/2027", title="دبلوم", date="2026-09-01")
    assert not fits(earlier, "licence", "1995/1996", title="Welding", date="1995-11-20")
    assert schema_mistakes(SCHEMA, earlier.record_schema) == []
    assert schema_mistakes(earlier.record_schema_json, ROSTERS[4].record_schema)


def test_the_vote_is_advised_only_where_it_helps() -> None:
    kinds = roster_with(with_days(SCHEMA, NARROW_DAYS), 3).record_schema.kinds

    def reason(title: str = "Welding", date: str = "2026-09-01") -> str:
        [(_, text)] = check_fields(kinds["licence"], {"title": title, "date": date})
        return text

    assert needs_vote(reason(title="学士")) and needs_vote(reason(date="1995-11-20"))
    assert not needs_vote(reason(title="学\u200b士"))
    assert "retention period" in reason(date="1950-06-15")
    prize = parse_record_schema(with_days(default_schema_json(), NARROW_DAYS)).kinds["contest_award"]
    assert "retention period" in check_fields(prize, {"title": "Chess", "date": "1999-06-15"})[0][1]


def test_an_enrolment_before_2000_needs_the_vote_and_a_ledger_without_classes() -> None:
    schema, _ = compile_kinds(federation.KINDS.format(law=federation.LAWS["en"]).encode())
    fields = {"org_id": "institute", "date": "1991-09-02"}
    [(_, refusal)] = check_fields(roster_with(schema, 4).record_schema.kinds["enrolment"], fields)
    assert needs_vote(refusal)
    assert not check_fields(
        roster_with(with_days(schema, WIDE_DAYS), 4).record_schema.kinds["enrolment"], fields
    )
    of_schools = default_schema_json()
    assert with_days(of_schools, WIDE_DAYS)["kinds"]["enrolment"] == of_schools["kinds"]["enrolment"]


def test_a_kind_in_another_script_needs_format_4() -> None:
    schema, mistakes = compile_kinds(KINDS.replace('"Licence"', '"执照"').encode())
    roster = roster_with(schema, 3)
    assert (mistakes, roster.format) == ([], 4)
    earlier = roster.raw.replace(b'"format": 4', b'"format": 3')
    with pytest.raises(Malformed, match="format 4"):
        _ = parse_roster(earlier).record_schema
    content = {"kind": "licence", "period": "2026/2027", "fields": {"title": "A", "date": "2026-09-01"}}
    assert theirs.fitting_kind(content, their_roster.parse_roster(roster.raw))
    assert not theirs.fitting_kind(content, their_roster.parse_roster(earlier))


def test_different_titles_are_different_facts_and_spellings_are_not() -> None:
    titles = [title for title, first in LINES if first] + ["工学硕士", "工学博士", "काम", "कम"]
    assert len(set(map(line_key, titles))) == len(titles)
    assert line_key("کارشناسی\u200cارشد ۱۴۰۲") == line_key("کارشناسی ارشد 1402")
    assert line_key("学士（ＩＴ）") == line_key("学士 (it)")


def test_only_words_of_another_script_keep_their_digits() -> None:
    typed = ["٢٠.١١.١٩٩٥", "ｐ１２", "٥أ", "Cup ۲", "دبلوم ٢٠٢٤"]
    assert list(map(typed_digits, typed)) == ["20.11.1995", "ｐ12", "5أ", "Cup 2", "دبلوم ٢٠٢٤"]
