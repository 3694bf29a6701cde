"""Fills the blanks in a command or a call, such as ``{pupil.number}``, with what a school has."""

import json
from dataclasses import replace
from functools import cached_property

from tools.bench.features import lists
from tools.bench.features.lists import NEW_VALUE, Child, Mark
from tools.bench.features.school import School, enrolment, facts, into_classes
from tools.bench.school_years import CLASS_SIZE


def fill(template: str, school: School) -> str:
    """Return the text with its blanks filled. What a blank needs, such as a file, is made now."""
    return template.format_map(_Blanks(school))


class _Blanks:
    """Each property is a blank. A cached one has the same value wherever it stands in a text."""

    def __init__(self, school: School) -> None:
        self.school = school

    def __getitem__(self, name: str) -> object:
        return getattr(self, name)

    @property
    def new(self) -> str:
        return self.school.new_name()

    @property
    def folder(self) -> str:
        name = self.new
        (self.school.folder / name).mkdir()
        return name

    @cached_property
    def pupil(self) -> Child:
        return next(self.school.pupils)

    @cached_property
    def newcomer(self) -> Child:
        return self.school.roll.newcomer()

    @property
    def enrol_newcomer(self) -> str:
        return enrolment([self.newcomer])

    @property
    def guest(self) -> str:
        """The number of a pupil who was just enrolled, and whom no other feature needs."""
        self.school.evaluate(self.enrol_newcomer)
        return self.newcomer.number

    @cached_property
    def mark(self) -> Mark:
        return next(self.school.free_marks)

    @property
    def cells(self) -> str:
        return " ".join(f"{name}={value}" for name, value in self.mark.fields.items())

    @property
    def fact(self) -> str:
        return facts([self.mark])

    @property
    def class_facts(self) -> str:
        return facts([next(self.school.free_marks) for _ in range(CLASS_SIZE)])

    @property
    def record(self) -> str:
        return next(self.school.records)

    @property
    def entry(self) -> str:
        """The id of an entry that was just recorded."""
        return str(self.school.evaluate(f"school.append({self.fact}).records[0].entry"))

    @property
    def largest_entry(self) -> str:
        """The id of the newest among the entries with the most records."""
        entries = self.school.ask("outbox list")["entries"]
        return str(max(reversed(entries), key=lambda entry: len(entry["records"]))["entry_id"])

    @property
    def new_class(self) -> str:
        children = [self.school.roll.newcomer() for _ in range(CLASS_SIZE)]
        return f"{self.school.write(lists.pupils_file(children))} {into_classes([lists.NEW_CLASS])}"

    @property
    def term_file(self) -> str:
        return self.school.write(lists.marks_file(self.school.third_term))

    @property
    def changed_file(self) -> str:
        """A file that changes each tenth mark of `term_file`."""
        changed = (replace(mark, value=NEW_VALUE) for mark in self.school.third_term[::10])
        return self.school.write(lists.marks_file(changed))

    @property
    def feed_file(self) -> str:
        """JSON Lines with as many marks as the school has pupils."""
        marks = [next(self.school.free_marks) for _ in self.school.roll.pupils]
        names = {pupil.number: pupil.name for pupil in self.school.roll.pupils}
        rows = (
            {"pupil": mark.pupil, "name": names[mark.pupil], "kind": "subject_result", "fields": mark.fields}
            for mark in marks
        )
        return self.school.write("".join(f"{json.dumps(row)}\n" for row in rows), ".jsonl")

    @property
    def proof(self) -> str:
        name = f"{self.new}.json"
        self.school.evaluate(f"school.prove({self.record!r}, {name!r})")
        return name

    @property
    def chosen(self) -> list[str]:
        """The ids of twenty records, as an auditor would choose them."""
        return [self.record for _ in range(20)]

    @property
    def chosen_file(self) -> str:
        return self.school.write("\n".join(self.chosen), ".txt")

    @property
    def sample(self) -> str:
        name = f"{self.new}.zip"
        self.school.evaluate(f"school.prove_sample({self.chosen!r}, {name!r})")
        return name

    @property
    def dossier(self) -> str:
        name = f"{self.new}.zip"
        self.school.ask(f"export -o {name}")
        return name

    @property
    def backup(self) -> str:
        folder = self.folder
        self.school.ask(f"workspace backup {folder}")
        return folder

    @property
    def node_backup(self) -> str:
        """A backup of the node, with the options that unlock it."""
        backups = self.folder
        keys = self.folder
        self.school.ask(f"node backup --to {backups} --keys {keys}")
        [file] = (self.school.folder / backups).iterdir()
        [passphrase] = self.school.folder.glob("*.passphrase")
        return f"{file} --keys {keys} --node-passphrase-file {passphrase}"

    @cached_property
    def applicant(self) -> dict[str, str]:
        """What ``pledger join`` tells a new member of staff."""
        return dict(self.school.ask(f"join {self.school.invitation} --school elm --home {self.new}"))

    @property
    def member(self) -> dict[str, str]:
        """The `applicant`, once admitted."""
        self.school.ask(f"admit {self.applicant['check_code']} --role clerk --until {lists.LAST_DAY} --yes")
        return self.applicant
