"""The pages speak a secretary's words."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from cli.office.drawing import term_name, without_commands, word
from pledger import i18n
from pledger.spoken import value_text
from pledger.workspace.gradebook import TERMS
from pledger.workspace.pupil import Pupil, search_pupils
from tests import texts
from tests.support.agencies import Nodes
from tests.support.clerks import Computer
from tests.support.office_client import OfficeClient, unlocked_office
from tests.support.programs import english_clerk
from tests.support.source_texts import trees

ENGINEERS = re.compile(r"\b(nodes?|ledger id|grant(s|ed)?|local ids?|not taken)\b", re.IGNORECASE)


def test_no_sentence_of_the_office_has_an_engineers_word() -> None:
    office = (path for path in trees() if path.startswith("cli/office/"))
    said = [sentence for path in office for sentence in texts.of_module(trees()[path], path)]
    said += [sentence for sentence in texts.of_templates() if not sentence.place.startswith("status.html")]
    assert len(said) > 500
    assert [
        sentence.text for sentence in said if ENGINEERS.search(sentence.text + " " + sentence.plural)
    ] == []


def test_a_message_of_the_library_is_reworded_but_not_the_users_own_text() -> None:
    message = "the node's answer lacks the local id of «a node in Node.js»"
    assert without_commands(message) == "the server's answer lacks the pupil number of «a node in Node.js»"


@pytest.mark.parametrize("language", i18n.LANGUAGES)
def test_a_term_has_one_name(language: i18n.Language) -> None:
    i18n.use(language)
    names = [{term_name(term), word(term, "term"), value_text("term", term, {})} for term in TERMS]
    assert all(len(of_term) == 1 for of_term in names) and len(set().union(*names)) == len(TERMS)


@pytest.mark.parametrize(
    ("typed", "name"), [("garcia", "García Zoë"), ("lukasz", "Nowak Łukasz"), ("Zoë", "Lee Zoe")]
)
def test_a_search_ignores_accents(typed: str, name: str) -> None:
    pupils = [Pupil(local_id="1", pseudonym=bytes(32), name=known) for known in (name, "Quill Ada")]
    assert search_pupils(pupils, typed) == pupils[:1]


def test_the_first_page_says_what_the_program_is(new_computer: Computer) -> None:
    with unlocked_office(new_computer.home) as office:
        assert "pledger keeps your pupils' marks" in office.get("classes")
        assert "The file, as your school's program saved it" in office.follow("Import a class list")


def test_russia_is_asked_for_a_patronymic(office: OfficeClient) -> None:
    assert "patronymic" in office.get("add")


@pytest.mark.slow
def test_england_is_not_asked_for_a_patronymic(tmp_path: Path, nodes: Nodes) -> None:
    with unlocked_office(english_clerk(tmp_path, nodes).home) as office:
        assert "Surname and first name" in office.get("add") and "patronymic" not in office.text
