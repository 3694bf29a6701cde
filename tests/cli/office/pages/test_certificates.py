"""The office gives out the certificates of lasting records, and ends their links."""

import csv
import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from cli.office.pages import certificates
from tests.support.agencies import Nodes
from tests.support.clerks import Computer
from tests.support.emblems import picture
from tests.support.institute import found_institute
from tests.support.new_users import NewUser
from tests.support.office_client import OfficeClient, unlocked_office
from tests.support.office_pages import fill_in, open_pupil, press_record
from tests.support.pupil_changes import at_work, rename

pytestmark = pytest.mark.slow

ANA, BRUNO, CARLA = NAMES = "Ana Ejemplo", "Bruno Muestra", "Carla Prueba"
TITLE = "Pipe welding"
TABLE = "Links for a mail merge (CSV)"
AGAIN = "Sign again to replace the links"


@pytest.fixture
def user(tmp_path: Path, nodes: Nodes) -> NewUser:
    return found_institute(tmp_path, nodes, dict.fromkeys(NAMES, TITLE))


@pytest.fixture
def office(user: NewUser) -> Iterator[OfficeClient]:
    with unlocked_office(user.home / ".pledger") as office:
        yield office


def open_list(office: OfficeClient, title: str = "diplomas.csv") -> None:
    office.get("signed")
    office.follow(title)


def download(office: OfficeClient, column: str = "link") -> dict[str, str]:
    """Download the list's table, and return a column by name."""
    open_list(office)
    office.press("Certificates")
    office.press(TABLE)
    return {row["name"]: row[column] for row in csv.DictReader(office.saved.decode("utf-8-sig").splitlines())}


def printed_links(office: OfficeClient) -> list[str]:
    return [sheet["link"] for sheet in sheets_data(office)["sheets"]]


def sheets_data(office: OfficeClient) -> Any:
    """Return what the browser draws the sheets from."""
    return json.loads(re.findall("data-diplomas='([^']+)'", office.html)[0])


def verdict(user: NewUser, link: str) -> str:
    invitation = user.run("invite").stdout.splitlines()[0]
    return user.run("verify", link, "--ledger", invitation, code=None).output


def test_the_table_is_that_of_prove_and_problems_are_shown_instead_of_printed(
    user: NewUser, office: OfficeClient, tmp_path: Path
) -> None:
    links = download(office)
    withdrawn = download(office, "record")[BRUNO]
    computer = Computer(user.home / ".pledger")
    with at_work(computer) as session:
        [(entry, _)] = session.history().named(withdrawn)
    user.run("withdraw", withdrawn, "--reason", "decision_changed", "--yes")
    rename(computer, "p2", "Carla Nueva")

    assert download(office, "problem") == {ANA: "", BRUNO: "withdrawn", CARLA: "renamed"}
    user.run("prove", entry.entry_id.hex(), "-o", tmp_path / "proved.csv")
    assert office.saved == (tmp_path / "proved.csv").read_bytes()
    for text in (office.text, office.press("Sheets to print")):
        assert "ready: 1 of 3" in text and "works only on this computer" in text
        assert f"{BRUNO}, p1, {TITLE}: The record was withdrawn" in text
        assert re.search(f"{CARLA}, p2, .* new name, sign the record again\\.\n", text)
    assert printed_links(office) == [links[ANA]]
    assert "certificates-" in office.get("downloads")


def test_a_long_list_is_printed_in_batches(office: OfficeClient, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(certificates, "SHEETS_MAX", 2)
    links = download(office)
    office.press("Sheets to print: 1–2")
    assert printed_links(office) == [links[ANA], links[BRUNO]]
    office.press("Sheets to print: 3–3")
    assert printed_links(office) == [links[CARLA]]


def test_a_list_is_signed_again_once_however_often_the_form_is_sent(
    user: NewUser, office: OfficeClient
) -> None:
    old = download(office)
    open_list(office)
    assert "The links of 3 certificates will end for good" in office.press(AGAIN)
    confirmation = office.html
    with OfficeClient(address=office.at("signed"), of=office) as tab:
        open_list(tab)
        tab.press(AGAIN)
        assert download(office) == old, "nothing ends before the confirmation"
        office.html = confirmation
        assert "Now give out the new certificates" in office.press("Sign")
        new = download(office)
        office.html = confirmation
        office.press("Sign")
        tab.press("Sign")
    assert download(office) == new
    for name in NAMES:
        assert verdict(user, old[name]).startswith("REPLACED")
        said = verdict(user, new[name])
        assert said.startswith("SELF-SIGNED") and name in said

    open_list(office)
    office.press(AGAIN)
    office.press("Sign")
    assert set(download(office).values()).isdisjoint(new.values()), "a second leak can be ended too"


def test_a_record_is_signed_again_with_the_new_name_and_printed_alone(
    user: NewUser, office: OfficeClient
) -> None:
    old = download(office)
    rename(Computer(user.home / ".pledger"), "p2", "Carla Nueva")
    open_pupil(office, "Carla Nueva")
    press_record(office, TITLE)
    assert "The link of 1 certificate will end" in office.press(AGAIN)
    office.press("Sign")
    press_record(office, TITLE)
    office.press("Certificates")
    office.press("Sheets to print")
    [link] = printed_links(office)
    assert download(office) == {ANA: old[ANA], BRUNO: old[BRUNO], "Carla Nueva": link}
    assert verdict(user, old[CARLA]).startswith("REPLACED")


def test_a_new_name_says_what_becomes_of_the_diploma(user: NewUser, office: OfficeClient) -> None:
    old = download(office)
    open_pupil(office, ANA)
    office.follow("Change name or number")
    said = office.press("Change", name="Ana Nueva")
    assert f"still have the old name: “{TITLE}”" in said and AGAIN in said
    press_record(office, TITLE)
    office.press(AGAIN)
    office.press("Sign")
    assert "no field has changed" in " ".join(verdict(user, old[ANA]).split())

    press_record(office, TITLE)
    office.press("Check it", wrong="fields")
    fill_in(office, {"result": "Pass"})
    office.press("Sign")
    said = " ".join(verdict(user, old[ANA]).split())
    assert said.startswith("REPLACED") and "no field has changed" not in said


def test_an_emblem_is_chosen_refused_and_removed(office: OfficeClient) -> None:
    def emblem_on_sheets() -> str:
        open_list(office)
        office.press("Certificates")
        office.press("Sheets to print")
        return str(sheets_data(office)["emblems"]["Harbour Institute"])

    def open_form() -> str:
        office.get("settings")
        return office.press("Emblem on diplomas")

    assert emblem_on_sheets() == "" and "These sheets have no emblem" in office.text
    assert "have no emblem" in open_form()
    assert "Choose the file first" in office.press("Save")
    assert "have this emblem" in office.press("Save", files={"file": ("crest.jpg", picture("JPEG"))})
    for data, advice in (
        (b"<svg onload='print()'/>", "not a whole PNG"),
        (bytes(300_000), "larger than 256 KiB"),
    ):
        assert advice in office.press("Save", files={"file": ("crest.png", data)})
    assert emblem_on_sheets().startswith("data:image/jpeg;base64,")
    open_form()
    assert "have no emblem" in office.press("Remove the emblem")
    assert emblem_on_sheets() == ""


def test_the_correction_of_a_field_says_that_the_link_ends(office: OfficeClient) -> None:
    open_pupil(office, ANA)
    press_record(office, TITLE)
    office.press("Check it", wrong="fields")
    assert "The link of 1 certificate will end" in fill_in(office, {"result": "Pass"})


def test_a_withdrawal_says_that_the_link_ends(office: OfficeClient) -> None:
    open_pupil(office, ANA)
    press_record(office, TITLE)
    assert "say that the record was withdrawn" in office.press("Check it", wrong="record")


def test_other_kinds_offer_none_of_it(user: NewUser, office: OfficeClient) -> None:
    user.run("append", "race", "--pupil", "p0", "title=Regatta", "boat=Single", "date=2021-05-06")
    open_list(office, "people.csv")
    assert not {"Certificates", AGAIN} & set(office.buttons)
    open_pupil(office, ANA)
    press_record(office, "Regatta")
    assert not {"Certificates", AGAIN} & set(office.buttons)
    office.press("Check it", wrong="fields")
    assert "certificate" not in fill_in(office, {"boat": "Double"})
