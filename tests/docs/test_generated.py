"""The generated documents say what the code says."""

from __future__ import annotations

import re

import pledger
from tests.support.advised_options import all_commands
from tests.support.source_texts import ROOT
from tools.reference.generated import documents


def headings(name: str) -> set[str]:
    return set(re.findall("(?m)^#+ (.*)", (ROOT / "docs" / name).read_text("utf-8")))


def test_no_generated_document_is_stale() -> None:
    stale = [path.name for path, text in documents().items() if path.read_text("utf-8") != text]
    assert stale == [], "run make texts"


def test_the_references_have_each_command_and_each_public_name() -> None:
    commands = {f"pledger {path}" for path in all_commands() if path}
    assert commands <= headings("COMMANDS.md") & headings("COMMANDS.ru.md")
    assert {*pledger.__all__, "Workspace.append"} <= headings("REFERENCE.md")
