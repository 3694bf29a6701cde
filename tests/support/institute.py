"""A training institute whose diplomas are of a lasting kind."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from tests.support.agencies import PASSPHRASE as NODE_PASSPHRASE
from tests.support.agencies import Nodes
from tests.support.federation import KINDS, LAWS
from tests.support.new_users import NewUser
from tests.support.staff_workspace import PASSPHRASE

DIPLOMA = """
[kinds.diploma]
title = "Welding diploma"
explanation = "A diploma at the end of the training."
kept_years = 50
lasting = true
fields.process = { label = "Process" }
"""


def found_institute(folder: Path, nodes: Nodes, titles: dict[str, str]) -> NewUser:
    """Import ``diplomas.csv``, with a title for each name. The kind ``race`` is not lasting."""

    def table(name: str, rows: Sequence[str]) -> Path:
        (folder / name).write_text("\n".join(rows), encoding="utf-8")
        return folder / name

    user = NewUser(folder / "home", environment={"PLEDGER_PASSPHRASE": PASSPHRASE})
    kinds = table("kinds.toml", [KINDS.format(law=LAWS["en"]), DIPLOMA])
    files = ("--record-schema", kinds, "--node-passphrase-file", table("passphrase", [NODE_PASSPHRASE]))
    user.run("init", "--agency-title", "Crafts Council", "--school-title", "Harbour Institute", *files)
    user.serve(nodes)
    people = [f"p{number},{name},2020-03-02" for number, name in enumerate(titles)]
    notice = ("--notice-file", table("notice.txt", ["notice"]), "--shown-on", "2020-03-02")
    settings = ("--set", "kind=enrolment", "--set", "columns=exact")
    user.run("import", table("people.csv", ["Pupil number,Name,Date", *people]), *settings, *notice, "--yes")
    rows = [f"p{number},{title},2021-06-15,Distinction,TIG" for number, title in enumerate(titles.values())]
    diplomas = table("diplomas.csv", ["local_id,title,date,result,process", *rows])
    user.run("import", diplomas, "--set", "kind=diploma", "--yes")
    return user
