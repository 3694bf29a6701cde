"""A row of a class list is signed whole or not at all, and every count comes from what is signed."""

import json
import re
from dataclasses import replace
from itertools import count

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from node.records.access.refetch import Refetch
from pledger.workspace.store.from_node.missing import UNKNOWN_PUPILS
from pledger.workspace.tasks.recording.submit import record_drafts, typed_draft
from tests.support.clerks import NOTICE_2026, Clerk, Computer
from tests.support.office_client import unlocked_office
from tests.support.office_imports import choose, fill_in
from tests.support.pupil_changes import at_work

pytestmark = pytest.mark.slow

HEADER = "Pupil number,Surname,Forename,Class,Year of study,Admission,Date"
SPOILT = (
    *(
        "",
        "-",
        "n/a",
        "19",
        "0",
        "=A1",
        "#REF!",
        "2,026E+11",
        "x" * 130,
        "x" * 501,
        "Ann\x07",
        "\u202enotwen",
    ),
    *("2031-09-04", "1995-09-04", "2026-02-30", "03/04/2026", "yesterday", "9 lives"),
)
WORDS = ("import", "--yes", "--skip-bad", *NOTICE_2026, "--kind", "enrolment", "--set", "columns=exact")
TERMS = ("--class", "7а", "--since", "today", "--how", "new", "--notice", "model", "--shown-on", "today")
LISTS = count()


def word(number: int) -> str:
    return "".join("bcdfghklmn"[int(digit)] + "a" for digit in f"{number:05}").title()


def list_of(computer: Computer, *rows: str) -> str:
    return str(computer.file("class.csv", "\n".join([HEADER, *rows])))


def signed(clerk: Clerk) -> dict[str, list[tuple[str, object]]]:
    """Return the kind and the day of each signed record, by local id. A stranger's are under "?"."""
    ids = {pseudonym: local_id for local_id, pseudonym in clerk.register().pseudonyms().items()}
    found = dict[str, list[tuple[str, object]]]()
    for record in sorted(clerk.records(), key=lambda record: record.kind):
        found.setdefault(ids.get(record.pseudonym, "?"), []).append((record.kind, record.fields.get("date")))
    return found


@settings(max_examples=40, suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow])
@given(row=st.integers(0, 2), column=st.integers(0, 6), text=st.sampled_from(SPOILT))
def test_a_spoilt_cell_costs_at_most_its_row(clerk: Clerk, row: int, column: int, text: str) -> None:
    """All examples share a school, so each is the next import after the one before."""
    first = 3 * next(LISTS)
    rows = [
        [f"n{n}", word(n), word(99_999 - n), "8б", "8", "new", "2026-09-03"] for n in range(first, first + 3)
    ]
    others = {cells[0] for cells in rows} - {rows[row][0]}
    rows[row][column] = f'"{text}"'
    before = signed(clerk)
    result = clerk.type(*WORDS, list_of(clerk, *map(",".join, rows)), "--json", code=None)
    answer = json.loads(result.stdout)
    added = {local_id: records for local_id, records in signed(clerk).items() if local_id not in before}

    assert "?" not in added and all(
        added[one] == [("enrolment", "2026-09-03"), ("notice", None)] for one in others
    )
    assert all([kind for kind, _ in records] == ["enrolment", "notice"] for records in added.values())
    assert result.exit_code == (0 if len(added) == 3 else 3)
    assert answer["enrolled"] == answer["account"]["taken"] == len(added)
    assert answer["records"] == answer["recorded"] == answer["node"]["new"] == 2 * len(added)


def test_a_day_of_admission_in_an_earlier_year_becomes_the_first_day_of_this_year(clerk: Clerk) -> None:
    days = ("1995-09-04", "2024-09-04", "2026-08-25", "2026-09-14")
    rows = (f"n{n},{word(n)},Ida,8б,8,transfer,{day}" for n, day in enumerate(days))
    assert "3 pupils came before this school year" in clerk.type(*WORDS, list_of(clerk, *rows)).output
    clerk.type("enrol", "n4", "Omar Moss", *TERMS, "--since", "2021-01-11")
    ids = {pseudonym: local_id for local_id, pseudonym in clerk.register().pseudonyms().items()}
    enrolments = {ids[one.pseudonym]: one.fields for one in clerk.records() if one.kind == "enrolment"}
    assert [(enrolments[f"n{n}"]["date"], enrolments[f"n{n}"]["entry_type"]) for n in range(5)] == [
        ("2026-09-01", "other"),
        ("2026-09-01", "next_year"),
        ("2026-09-01", "transfer"),
        ("2026-09-14", "transfer"),
        ("2026-09-01", "next_year"),
    ]


def test_a_refused_row_names_its_cell_and_its_cause_and_has_no_tick(clerk: Clerk) -> None:
    rows = (
        "n1,Reed,Tom,8б,8,new,2031-09-04",
        "n2,Qu\x07ill,Ada,8б,8,new,2026-09-03",
        "n3,Moss,Ivo,8б,8,new,2026-09-03",
    )
    day, name = clerk.ask(*WORDS, list_of(clerk, *rows), "--dry-run", code=3)["left_out"]
    assert (day["cell"], name["cell"]) == ("G2", "B3") and "invisible character" in name["text"]
    with unlocked_office(clerk.home) as office:
        choose(office, "class.csv", "\n".join([HEADER, *rows]).encode())
        fill_in(office, {"kind": "enrolment"})
        office.press("answer", {"notice": ("notice.txt", b"What we keep")}, shown_on="2026-09-01")
        assert office.html.count('name="enrol"') == 1
        assert "1 pupil is enrolled" in office.press("sign")


def test_a_school_that_a_lone_notice_has_locked_is_free(
    clerk: Clerk, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Release 0.8.0 signed the notice of a refused row, and its node listed that as a pupil."""
    fields = {"text_hash": "ab" * 32, "lang": "ru", "shown_on": "2026-09-01", "channel": "paper"}
    with at_work(clerk) as session:
        pseudonym = session.register.pupils["7a-01"].pseudonym[:-4] + b"lone"
        writer = replace(session.writer(), pseudonyms={"lone": pseudonym})
        assert record_drafts(session, [typed_draft(writer, "notice", "lone", fields, "list")]).recorded == 1
    with monkeypatch.context() as earlier:
        earlier.setattr(Refetch, "_was_enrolled", lambda *_: True)
        assert "not on this computer" in " ".join(
            clerk.type("enrol", "n1", "Omar Moss", *TERMS, code=4).output.split()
        )
    with at_work(clerk) as session:
        stored = UNKNOWN_PUPILS.read(session.store)
        UNKNOWN_PUPILS.write(session.store, replace(stored, may_have_lone_notices=True))
    clerk.type("enrol", "n1", "Omar Moss", *TERMS)


@pytest.mark.parametrize(
    ("written", "stored"),
    [
        ("\u202aLund\u202c", "Lund, Mia"),
        ("Lu\xadnd\u200f", "Lund, Mia"),
        ("\u202ednuL", ""),
        ("Lund\u3164", ""),
    ],
)
def test_a_new_name_has_no_invisible_character(clerk: Clerk, written: str, stored: str) -> None:
    clerk.type(*WORDS, list_of(clerk, f"n1,{written},Mia,8б,8,new,2026-09-03"), code=0 if stored else 4)
    clerk.type("enrol", "n2", f"{written} Ida", *TERMS, code=0 if stored else 4)
    names = [pupil.name for pupil in clerk.register().pupils.values() if pupil.local_id.startswith("n")]
    assert names == ([stored, "Lund Ida"] if stored else [])


def test_a_spoilt_number_is_reported_at_its_own_cell(clerk: Clerk) -> None:
    file = list_of(clerk, "4.101E+03,Lund,Mia,8б,8,new,2026-09-03")
    assert re.findall(r"\b[A-G]2\b", clerk.type(*WORDS, file, code=4).stderr) == ["A2"]


def test_a_class_list_without_pupils_has_nothing_to_record(clerk: Clerk) -> None:
    assert "nothing to record" in clerk.type(*WORDS, list_of(clerk), code=3).output
