"""The office's sheets for the diplomas of a list, on paper."""

from __future__ import annotations

import base64
import re
from pathlib import Path

import pytest

from pledger.i18n import Language
from tests.browser.family_steps import checked
from tests.browser.office_window import Sit
from tests.browser.printouts import read_printout
from tests.support.agencies import Nodes
from tests.support.clerks import Computer
from tests.support.federation import words_of_schools
from tests.support.institute import found_institute

pytestmark = pytest.mark.slow

TITLES = {
    "Ana Ejemplo": "Pipe welding",
    "María de los Ángeles Guadalupe Fernández de Córdoba y Montenegro-Villaverde de la Santísima Cruz": (
        "Advanced diploma in the welding and the inspection of pressure vessels and of pipelines for the "
        "offshore industry"
    ),
    "Христорождественская-Преображенская Александра Константиновна": "Сварка трубопроводов высокого давления",
}


@pytest.mark.parametrize("language", ["ru", pytest.param("en", marks=pytest.mark.long)])
def test_each_person_gets_one_sheet_whose_link_can_be_clicked_and_scanned(
    sit: Sit, tmp_path: Path, nodes: Nodes, language: Language
) -> None:
    window = sit(Computer(found_institute(tmp_path, nodes, TITLES).home / ".pledger"), language)
    browser = window.browser
    window.unlock()
    for text in (window.say("Signed"), "diplomas.csv", *map(window.say, ("Certificates", "Sheets to print"))):
        window.click(text)
    assert browser.accessibility_faults() == []
    links = browser.texts(".diploma a[href]")
    options = {"displayHeaderFooter": True, "preferCSSPageSize": True}
    pdf = base64.b64decode(browser.driver.execute_cdp_cmd("Page.printToPDF", options)["data"])
    paper = read_printout(pdf)

    assert paper.sheets == [(210, 297)] * len(TITLES)
    for text, (name, title), link in zip(paper.texts, TITLES.items(), links, strict=True):
        assert all(part in text for part in (name.split()[-1], title, "Harbour Institute", "TIG", link))
    assert re.findall(r"/URI \((.*?)\)", pdf.decode("latin-1")) == links
    assert window.inside not in paper.text, "the office's address is secret"
    assert not words_of_schools(paper.text) and not re.search("(?i)pupil|famil|учени|семь", paper.text)
    assert checked(browser, *paper.codes) == "Ana Ejemplo"
