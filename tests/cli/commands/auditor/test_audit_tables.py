"""``pledger verify --report``: the tables say what happened in a year, and nothing that is not verified."""

import datetime
import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import openpyxl
import pytest

from ledger.log.leaf import parse_leaf
from ledger.origin import Place
from tests.support.audited_year import Year, at, certify, founded, grant, hour, played, publish, revoke
from tests.support.forked_logs import cut, work
from tests.support.ledger_files import tree, voted_away
from tests.support.memory_ledger import Files, World, key
from tests.support.operator_commands import ask, say
from tests.support.rewrites import folder_with

pytestmark = pytest.mark.slow

Sheets = Mapping[str, Sequence[Mapping[str, Any]]]
NAMES = (
    "clerk",
    "leaver",
    "robbed",
    "temp",
    "unused",
    "next",
    "root",
    "registrar",
    "system",
    "second",
    "mole",
)
KEYS = {
    key(f"{agency} {name}").public_key.hex(): name
    for agency in ("centre", "district", "sport")
    for name in NAMES
}
START = at("2026-09-04")


def words_for(folder: Path, ledger_id: bytes, files: Files, earlier: Files | None = None) -> list[object]:
    since = ["--earlier", folder_with(earlier, folder / "old")] if earlier else []
    return ["verify", folder_with(files, folder / "new"), "--ledger", ledger_id.hex(), *since]


def sheets_of(
    folder: Path, ledger_id: bytes, files: Files, earlier: Files | None = None, code: int = 0
) -> Sheets:
    """Return the rows of each sheet by heading, as another library reads them, with names for the keys."""
    say(*words_for(folder, ledger_id, files, earlier), "--report", folder / "audit.xlsx", code=code)
    sheets = {}
    for sheet in openpyxl.load_workbook(folder / "audit.xlsx"):
        headings, *rows = sheet.values
        sheets[sheet.title] = [
            dict(zip(headings, (KEYS.get(cell, cell) for cell in row), strict=True)) for row in rows
        ]
    return sheets


def cells(rows: Sequence[Mapping[str, Any]], *headings: str, agency: str = "") -> list[tuple[Any, ...]]:
    chosen = (row for row in rows if not agency or row["Agency"] == agency)
    return [tuple(row[heading] for heading in headings) for row in chosen]


@pytest.fixture(scope="module")
def year() -> Year:
    return played()


@pytest.fixture(scope="module")
def sheets(year: Year, tmp_path_factory: pytest.TempPathFactory) -> Sheets:
    return sheets_of(tmp_path_factory.mktemp("year"), year.world.ledger_id, year.files, year.earlier)


def test_the_scope_begins_with_the_verdict(sheets: Sheets, year: Year) -> None:
    assert list(sheets) == [
        "Scope",
        "Exceptions",
        "Logs",
        "Keys",
        "Entries",
        "Repairs",
        "Thefts",
        "Witnesses",
    ]
    assert sheets["Scope"][0]["Statement"].startswith("VERIFIED. ")
    scope = dict(cells(sheets["Scope"], "Item", "Statement"))
    assert scope["Covers"] == "2026-09-04 00h to 2027-10-11 08h UTC"
    assert scope["Id of the ledger"] == year.world.ledger_id.hex() and "--earlier" in scope["Repeat"]
    assert scope["Exceptions"] == "4" and "counts as 4" in scope["Entries"]


def test_the_exceptions_are_the_thefts_the_repair_and_the_wait_and_name_no_witness(sheets: Sheets) -> None:
    findings = [re.sub("[0-9a-f]{16}", "K", row["Finding"]) for row in sheets["Exceptions"]]
    assert [" ".join(text.split()) for text in findings] == [
        "The key K was reported stolen on 6 Nov 2026. Suspect entries: 3.",
        "The key K was reported stolen on 22 Jan 2027. Suspect entries: 0.",
        "5 Mar 2027: test/district/2 began with a repair (the log had two histories). Entries kept of era 1: "
        "18, moved: 1, rejected: 1. The rejected entries are no longer part of the log.",
        "Entry sport/1/4 of 10 Jun 2027 was left uncertified for 122 days or longer.",
    ]


def test_scope_and_logs_say_how_long_entries_may_have_been_uncertified(sheets: Sheets) -> None:
    waits = [text for item, text in cells(sheets["Scope"], "Item", "Statement") if "possible wait" in item]
    assert len(waits) == 2 and all("may have been uncertified for up to" in text for text in waits)
    for agency, longest in cells(sheets["Logs"], "Agency", "Possible wait, hours"):
        assert longest == max(cells(sheets["Entries"], "Possible wait, hours", agency=agency))[0]


def test_a_vote_reads_as_words(tmp_path: Path) -> None:
    world = World(format=3)
    earlier = world.tree()
    world.next_roster(world.root_names | {"lyceum": "lyceum root"}, format=4)
    world.logs.pop("lyceum")
    printed = say(*words_for(tmp_path, world.ledger_id, world.tree(), earlier), code=None)
    added = printed.partition("Added since:")[2]
    assert "Add agency lyceum" in added and "Log each correction" in added and not set("→{") & set(added)


def test_the_logs_count_the_entries_of_all_eras(sheets: Sheets) -> None:
    assert cells(sheets["Logs"], "Agency", "Number of entries", "New entries", "Era", "New") == [
        ("centre", 3, 0, 1, "no"),
        ("district", 21, 16, 2, "changed"),
        ("sport", 5, 2, 1, "changed"),
    ]
    assert cells(sheets["Logs"], "Full name")[:2] == [("=1+1",), ("District <b>&",)]


def test_a_right_begins_when_it_is_granted_and_ends_with_its_first_revocation(sheets: Sheets) -> None:
    staff = [row for row in sheets["Keys"] if row["Kind of key"] == "staff"]
    headings = (
        "Key",
        "State of the right",
        "Could write from",
        "Could write until",
        "The grant says from",
        "New",
    )
    assert cells(staff, *headings) == [
        ("clerk", "ran out", START, at("2027-07-01"), at("2026-08-25"), "no"),
        ("clerk", "ran out", START, at("2027-07-01"), at("2026-08-25"), "changed"),
        ("leaver", "revoked", at("2026-09-11"), at("2026-12-20"), at("2026-09-11"), "changed"),
        ("robbed", "key stolen", at("2026-10-05"), at("2026-11-06"), at("2026-07-07"), "yes"),
        ("temp", "revoked", at("2027-01-31"), at("2027-03-01"), at("2027-02-01"), "yes"),
        ("unused", "key stolen", at("2027-01-21"), at("2027-01-22"), at("2027-01-21"), "yes"),
        ("next", "not yet begun", at("2027-10-31"), at("2028-08-31"), at("2027-11-01"), "yes"),
        ("clerk", "ran out", START, at("2027-07-01"), at("2026-08-25"), "changed"),
        ("clerk", "in force", at("2027-06-01"), at("2028-06-30"), at("2027-06-01"), "yes"),
    ]


def test_the_keys_account_for_every_entry(sheets: Sheets) -> None:
    used = [row for row in sheets["Keys"] if row["Number of entries"]]
    headings = ("Key", "Number of entries", "New entries", "Suspect entries", "Wrote at the hours (UTC)")
    assert sorted(cells(used, *headings, agency="district")) == [
        ("clerk", 3, 2, 0, "9–10, 23"),
        ("registrar", 11, 9, 0, "0, 8–12, 15"),
        ("robbed", 4, 4, 3, "2, 9"),
        ("root", 2, 1, 0, "0, 14"),
        ("system", 1, 0, 0, "0"),
    ]
    assert sum(row["Number of entries"] for row in used) == len(sheets["Entries"]) == 29


def test_the_entries_say_who_wrote_what_and_when(sheets: Sheets, year: Year) -> None:
    headings = ("Place in the log", "Received (UTC)", "Key", "Content", "Suspect", "New")
    assert cells(sheets["Entries"], *headings, agency="district")[3:] == [
        ("district/1/3", at("2026-09-10 09"), "clerk", "private records", "no", "no"),
        ("district/1/4", at("2026-09-11 10"), "registrar", "rights granted", "no", "no"),
        ("district/1/5", at("2026-10-05 11"), "registrar", "rights granted", "no", "yes"),
        ("district/1/6", at("2026-10-06 09"), "robbed", "private records", "no", "yes"),
        *(
            (f"district/1/{n}", at("2026-11-03 02"), "robbed", "private records", "yes", "yes")
            for n in (7, 8, 9)
        ),
        ("district/1/10", at("2026-11-04 10"), "clerk", "private records", "no", "yes"),
        ("district/1/11", at("2026-11-06 08"), "registrar", "key reported stolen", "no", "yes"),
        ("district/1/12", at("2026-12-20 15"), "registrar", "key revoked", "no", "yes"),
        ("district/1/13", at("2027-01-15 15"), "registrar", "key revoked", "no", "yes"),
        ("district/1/14", at("2027-01-20 12"), "registrar", "rights granted", "no", "yes"),
        ("district/1/15", at("2027-01-21 12"), "registrar", "rights granted", "no", "yes"),
        ("district/1/16", at("2027-01-22 12"), "registrar", "key reported stolen", "no", "yes"),
        ("district/1/17", at("2027-03-01 09"), "registrar", "key revoked", "no", "yes"),
        ("district/2/0", at("2027-03-05 14"), "root", sheets["Repairs"][0]["Content"], "no", "yes"),
        ("district/2/1", at("2027-03-01 23"), "clerk", "private records", "no", "yes"),
        ("district/2/2", at("2027-10-11 08"), "registrar", "rights granted", "no", "yes"),
    ]
    ids = [(parse_leaf(raw).header.entry_id.hex(),) for raw in year.world.logs["sport"].leaves]
    assert cells(sheets["Entries"], "Id of the entry", agency="sport") == ids
    headings = ("Hour (UTC)", "Records, at most", "Certified no later than (UTC)", "Known wait, hours")
    assert cells(sheets["Entries"], *headings)[-2:] == [
        (10, 1, at("2027-10-10 10"), None),
        (10, 4, at("2027-10-10 10"), 122 * 24),
    ]
    assert cells(sheets["Entries"], "Possible wait, hours")[-2:] == [(131 * 24,), (122 * 24,)]


def test_the_repairs_list_each_moved_and_rejected_entry(sheets: Sheets, year: Year) -> None:
    headings = ("What happened", "Place before the repair", "Place in the log", "Key", "Received (UTC)")
    assert cells(sheets["Repairs"], *headings) == [
        ("era opened", None, "district/2/0", "root", at("2027-03-05 14")),
        ("entry moved", "district/1/17", "district/2/1", "clerk", at("2027-03-01 23")),
        ("entry rejected", "district/1/18", None, "temp", at("2027-03-02 01")),
    ]
    assert cells(sheets["Repairs"], "Id of the entry", "Reason", "New")[-1] == (
        year.rejected.hex(),
        "author.revoked: the author's key had been revoked",
        "yes",
    )


def test_each_theft_has_one_row(sheets: Sheets) -> None:
    assert cells(
        sheets["Thefts"], "Key", "Suspect since (UTC)", "Reported (UTC)", "Suspect entries", "New"
    ) == [
        ("robbed", at("2026-11-03 02"), at("2026-11-06 08"), 3, "yes"),
        ("unused", at("2027-01-22 12"), at("2027-01-22 12"), 0, "yes"),
    ]


def test_the_witnesses_have_their_delays_from_both_dossiers(sheets: Sheets) -> None:
    headings = ("Witness", "Place in the log", "Cosignature", "Delay, hours", "Cosigned (UTC)", "New")
    assert cells(sheets["Witnesses"], *headings, agency="sport") == [
        ("centre", "sport/1/2", "within a day", 0, START, "no"),
        ("district", "sport/1/2", "within a day", 0, START, "no"),
        ("centre", "sport/1/4", "after a day or more", 122 * 24, at("2027-10-10 10"), "yes"),
        ("district", "sport/1/4", "within a day", 0, at("2027-06-10 10"), "yes"),
    ]
    assert len(sheets["Witnesses"]) == 12


def test_the_page_leads_with_the_exceptions_and_has_every_key(
    sheets: Sheets, year: Year, tmp_path: Path
) -> None:
    page = tmp_path / "report.html"
    say(*words_for(tmp_path, year.world.ledger_id, year.files, year.earlier), "--report", page)
    text = page.read_text("utf-8")
    assert re.findall("<h2>([^<]*)", text)[0] == "Exceptions" and "District &lt;b&gt;&amp;" in text
    for name in ("Exceptions", "Keys", "Repairs", "Thefts"):
        [section] = re.findall(f'(?s)<section id="{name.lower()}">.*?</section>', text)
        assert section.count("<tr") == 1 + len(sheets[name])


@pytest.mark.parametrize(("moment", "code"), [("files", 0), ("forked", 8)])
def test_a_theft_before_a_fork_is_told_once_with_its_entries(
    year: Year, tmp_path: Path, moment: str, code: int
) -> None:
    words = words_for(tmp_path, year.world.ledger_id, getattr(year, moment), year.earlier)
    printed = say(*words, code=code)
    assert re.findall(r"are suspect (.*)", printed) == ["(3 entries)", "(0 entries)"]
    assert "keys reported stolen: 2; suspect entries: 3" in printed
    value = ask(*words, code=code)
    assert [(KEYS[one["key"]], one["entries"]) for one in value["thefts"]] == [("robbed", 3), ("unused", 0)]
    assert sum("suspect" in text for text in value["warnings"]) == 2


def test_a_theft_is_told_from_either_side_of_an_open_fork(tmp_path: Path) -> None:
    log = founded().logs["district"]
    work(log, 2)
    one, other = cut(log), cut(log)
    work(one)
    revoke(other, "2026-09-05 09", "clerk", Place(1, 4))
    revoke(other, "2026-09-06 09", "clerk", Place(1, 3))
    for name, files in (("a", tree(one, other, shared=5)), ("b", tree(other, one, shared=5))):
        [theft] = ask(*words_for(tmp_path / name, log.world.ledger_id, files), code=8)["thefts"]
        assert (theft["since"], theft["entries"]) == ("district/1/3", 2)


def test_a_registrars_theft_counts_its_grants_and_the_entries_under_them(tmp_path: Path) -> None:
    world = founded()
    log = world.logs["district"]
    grant(log, "2026-10-01 03", "mole", "2026-10-01", "2027-10-01")
    work(log, 2, by="mole")
    work(log)
    void = {log.key("registrar").public_key: Place(1, 3)}
    card = log.next_card(registrar_keys=(log.key("second").public_key,), void_from=void)
    publish(log, "2026-10-09 09", card, by="root")
    certify(log)
    sheets = sheets_of(tmp_path, world.ledger_id, world.tree())
    assert cells(sheets["Thefts"], "Key", "Suspect entries") == [("registrar", 3)]
    keys = cells(
        sheets["Keys"], "Key", "State of the right", "Could write until", "Suspect entries", agency="district"
    )
    assert {
        ("registrar", "key stolen", at("2026-10-09"), 1),
        ("mole", "declared void", at("2026-10-09"), 2),
    } < set(keys)
    assert ("second", "in force", None, 0) in keys and "New" not in sheets["Keys"][0]


def test_a_right_that_ended_before_it_began_has_no_days(tmp_path: Path) -> None:
    world = founded()
    log = world.logs["district"]
    grant(log, "2026-10-01 09", "leaver", "2026-01-01", "2026-02-01")
    grant(log, "2026-10-01 09", "next", "2027-01-01", "9999-12-31")
    revoke(log, "2026-10-02 09", "next")
    certify(log)
    keys = sheets_of(tmp_path, world.ledger_id, world.tree())["Keys"]
    assert cells(keys, "Could write from", "Could write until", agency="district")[-2:] == [(None, None)] * 2


def test_a_vote_that_ends_a_log_ends_its_rights(tmp_path: Path) -> None:
    sheets = sheets_of(tmp_path, *voted_away())
    assert set(cells(sheets["Keys"], "State of the right", agency="district")) == {("log ended by a vote",)}
    assert not sheets["Thefts"] and "cuts off certified entries" in sheets["Exceptions"][0]["Finding"]


def test_an_entry_that_a_repair_moved_after_the_earlier_dossier_is_not_new(
    year: Year, tmp_path: Path
) -> None:
    sheets = sheets_of(tmp_path, year.world.ledger_id, year.files, year.forked)
    assert cells(sheets["Entries"], "New", agency="district")[-4:] == [("no",), ("yes",), ("no",), ("yes",)]
    assert set(cells(sheets["Thefts"], "New")) == {("no",)}


def test_an_outage_shows_while_it_lasts_and_later_beside_a_dossier_of_that_time(tmp_path: Path) -> None:
    world = founded()
    sport = world.logs["sport"]
    work(sport, hour=hour("2026-10-01 10"))
    work(sport, hour=hour("2026-10-31 10"))
    during = world.tree()
    sheets = sheets_of(tmp_path / "during", world.ledger_id, during, code=3)
    assert sheets["Scope"][0]["Statement"].startswith("INCOMPLETE. ")
    assert cells(sheets["Entries"], "Certified", "Known wait, hours")[-2:] == [("no", 30 * 24), ("no", 0)]
    assert cells(sheets["Witnesses"], "Cosignature", "Place in the log")[-1] == (
        "not in the dossier",
        "sport/1/3",
    )

    work(sport, hour=hour("2026-12-01 10"))
    certify(sport)
    assert not sheets_of(tmp_path / "alone", world.ledger_id, world.tree())["Exceptions"]
    [exception] = sheets_of(tmp_path / "both", world.ledger_id, world.tree(), during)["Exceptions"]
    assert "sport/1/3" in exception["Finding"] and "30 days or longer" in exception["Finding"]


@pytest.mark.parametrize(
    ("damage", "verdict", "code"), [("fork", "FORKED", 8), ("byte", "FAILED", 1), ("gap", "INCOMPLETE", 3)]
)
def test_a_log_that_is_not_verified_gives_no_row_and_blames_no_witness(
    year: Year, tmp_path: Path, damage: str, verdict: str, code: int
) -> None:
    files = dict(year.forked if damage == "fork" else year.earlier)
    [bundle] = [name for name in files if name.startswith("log/district/1/tile/entries/")]
    if damage == "byte":
        files[bundle] = files[bundle][:-2] + b"!" + files[bundle][-1:]
    elif damage == "gap":
        del files[bundle]
    sheets = sheets_of(tmp_path, year.world.ledger_id, files, code=code)
    first = sheets["Scope"][0]["Statement"]
    assert first.startswith(verdict) and first.endswith("could not be verified: district.")
    for name in ("Logs", "Keys", "Entries", "Repairs", "Thefts", "Witnesses"):
        assert not cells(sheets[name], "Agency", agency="district")
    assert sheets["Entries"] and ("not in the dossier",) not in cells(sheets["Witnesses"], "Cosignature")


def test_files_of_another_ledger_give_empty_tables(year: Year, tmp_path: Path) -> None:
    sheets = sheets_of(tmp_path, bytes(32), year.files, code=1)
    assert "the tables are empty" in sheets["Scope"][0]["Statement"] and not sheets["Entries"]


def test_nothing_is_called_new_if_the_comparison_fails(year: Year, tmp_path: Path) -> None:
    sheets = sheets_of(tmp_path, year.world.ledger_id, year.earlier, year.files, code=3)
    assert "nothing is marked as new" in sheets["Scope"][0]["Statement"] and "New" not in sheets["Entries"][0]


def test_the_workbook_speaks_russian(year: Year, tmp_path: Path) -> None:
    say(
        *words_for(tmp_path, year.world.ledger_id, year.files),
        "--report",
        tmp_path / "a.XLSX",
        "--lang",
        "ru",
    )
    with (tmp_path / "a.XLSX").open("rb") as file:
        sheet = openpyxl.load_workbook(file)["Кражи"]
    assert sheet["C2"].value == "украден ключ сотрудника" and isinstance(sheet["D2"].value, datetime.datetime)


@pytest.mark.parametrize(
    "name", ["audit.csv", "missing/audit.xlsx", "a" * 300 + ".xlsx"], ids=["type", "folder", "long"]
)
def test_a_bad_name_is_refused_before_the_verification(
    year: Year, tmp_path: Path, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("cli.commands.auditor.verify.verify_ledger", lambda *_, **__: pytest.fail("verified"))
    printed = say(
        *words_for(tmp_path, year.world.ledger_id, year.files), "--report", tmp_path / name, code=None
    )
    assert "error: " in printed and name in printed
