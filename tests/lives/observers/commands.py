"""Uses records through the commands, at the clerk's computer."""

import csv
import json
from functools import cache, partial
from pathlib import Path
from typing import Any

from tests.lives.observers.way import NO, Outcome, Way, allowed, is_in_csv, listed
from tests.lives.school import DIPLOMA, School, Signed
from tests.support.clerks import Computer

INTERNAL_ERROR = 7


def answer_of(computer: Computer, *words: str | Path) -> dict[str, Any]:
    """Return a command's JSON answer, or nothing if it has refused. What waits unsent is no refusal."""
    done = computer.type(*words, "--json", code=None)
    assert done.exit_code != INTERNAL_ERROR, done.output
    answer: dict[str, Any] = json.loads(done.stdout)
    return answer if done.exit_code == 0 or answer.get("waiting") else {}


class Commands:
    """Asks for each list only once, so a new moment needs a new observer."""

    def __init__(self, school: School) -> None:
        self._school = school
        self._ask = partial(answer_of, school.clerk)
        self._list = cache(partial(self._ask, "portfolio"))
        self._export = cache(self._exported)

    def ways(self) -> list[Way]:
        return [
            Way(
                "read",
                "portfolio PUPIL",
                lambda record: self._in_list(record, record.pupil),
                knows_clubs=True,
            ),
            Way("read", "portfolio --all", lambda record: self._in_list(record, "--all"), is_local=True),
            Way("tell", "show RECORD", self._show, is_local=True),
            Way("export", "portfolio --all -o", lambda record: allowed(is_in_csv(record, self._export()))),
            Way("show", "prove -o FILE.json", self._prove),
            Way("show", "prove -o FILE.csv", self._certificate, kinds=[DIPLOMA]),
            Way("renew", "correct ENTRY", self._renew, kinds=[DIPLOMA]),
            Way("correct", "correct RECORD", self._correct, is_local=True),
            Way("withdraw", "withdraw RECORD", lambda one: self._withdraw(one, one.id), is_local=True),
            Way(
                "withdraw",
                "withdraw ENTRY",
                lambda one: self._withdraw(one, one.entry or one.id),
                is_local=True,
            ),
        ]

    def _in_list(self, record: Signed, whose: str) -> Outcome:
        rows = self._list(whose).get("records", ())
        return listed(next((row["flags"] for row in rows if row["id"] == record.id), None))

    def _show(self, record: Signed) -> Outcome:
        """A record that is only named as hidden or erased counts as not shown."""
        for row in self._ask("show", record.id).get("records", ()):
            if row["fields"] or {"hidden", "erased"}.isdisjoint(row["flags"]):
                return listed(row["flags"])
        return NO

    def _exported(self) -> bytes:
        path = self._school.new_path(".csv")
        return path.read_bytes() if self._ask("portfolio", "--all", "-o", path) else b""

    def _prove(self, record: Signed) -> Outcome:
        path = self._school.new_path(".json")
        answer = self._ask("prove", record.id, "-o", path)
        assert bool(answer) == path.exists()
        return allowed(answer)

    def _certificate(self, record: Signed) -> Outcome:
        path = self._school.new_path(".csv")
        if not self._ask("prove", record.id, "-o", path):
            return NO
        [row] = csv.DictReader(path.read_text("utf-8-sig").splitlines())
        return allowed(row["link"] and record.id.startswith(row["record"]))

    def _renew(self, record: Signed) -> Outcome:
        return self._change(record, "correct", record.entry or record.id)

    def _correct(self, record: Signed) -> Outcome:
        cell = f"{record.result_field}={record.next_result}"
        return self._change(record, "correct", record.id, cell, "--reason", "key_stolen")

    def _withdraw(self, record: Signed, name: str) -> Outcome:
        return self._change(record, "withdraw", name, "--reason", "decision_changed")

    def _change(self, record: Signed, *words: str) -> Outcome:
        """Return whether a command has signed a successor of this very version."""
        changes = self._ask(*words, "--yes").get("mended", ())
        return allowed(any(change["new"] for change in changes if change["old"]["record"] == record.id))
