"""A thief uses every action and every setting, and the clerk undoes all that the review lists.

The seed chooses the order of his deeds, the honest work between them, when files are exchanged, and whether
the report falls between a preview and its signature. `Theft.state` must then equal that of the same life
without him.
"""

import random
from collections.abc import Callable
from functools import partial
from typing import Any

import pytest

from pledger.errors import ListRefused
from pledger.protocol.letterhead import EMBLEM, EmblemRequest
from pledger.workspace.model.gradebook import NoMark
from pledger.workspace.store.local.excused_marks import NO_MARKS, set_no_marks, without_mark
from pledger.workspace.store.local.subjects import read_lists
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.families.forms import family_of
from pledger.workspace.tasks.families.slips import make_certificate
from pledger.workspace.tasks.pupils.stays import store_return
from pledger.workspace.tasks.recording.corrections import Corrector, record_corrections
from tests.support.clerks import ROSTER, Clerk, live_records, sign_marks
from tests.support.emblems import picture
from tests.support.family_slips import slips_of
from tests.support.office_client import unlocked_office
from tests.support.operator_commands import accept
from tests.support.pupil_changes import at_work, leave, rename
from tests.support.school_staff import introduce, joined, meet
from tests.support.staff_workspace import UNIT
from tests.support.stolen_laptop import NOTHING_LEFT, School, confirm, enter_form

MADE_UP = "7б-001"
"""The local id of a pupil who was enrolled without a number."""
HONEST_SUBJECTS = ("История", "Биология", "География")
GROUPS_MAX = 40

DEEDS = {
    "record": "submission",
    "correct": "submission",
    "withdraw": "submission",
    "enrol": "submission",
    "rename": "name former_names",
    "rename_and_back": "former_names",
    "second_number": "second_number",
    "own_number": "own_number",
    "join_stays": "returned_as",
    "rename_class": "class_name",
    "excuse": "no_mark",
    "change_lists": "listed",
    "replace_emblem": "emblem",
    "print_slip": "slip",
    "make_certificate": "certificate",
    "enter_form": "paper",
    "confirm_form": "confirm",
}
"""Each method of `Thief`, with the actions and settings that it uses."""


class Thief:
    """The deeds of whoever has the laptop."""

    def __init__(self, laptop: Clerk, colleague: Clerk) -> None:
        self._laptop = laptop
        self._colleague = colleague

    def _change(self, local_id: str, change: Callable[[Any], Any]) -> None:
        with at_work(self._laptop) as session:
            session.store_names(change(session.known_pupil(local_id)))

    def _mark(self, value: str) -> str:
        marks = live_records(self._laptop, "subject_result")
        physics = (mark for mark in marks if mark.fields["subject_title"] == "Физика")
        return next(mark for mark in physics if mark.fields["value"] == value).hash.hex()

    def record(self) -> None:
        sign_marks(self._laptop, "Химия", 2, 2)

    def correct(self) -> None:
        self._laptop.type("correct", self._mark("5"), "value=2", "--yes")

    def withdraw(self) -> None:
        self._laptop.type("withdraw", self._mark("4"), "--reason=decision_changed", "--yes")

    def enrol(self) -> None:
        self._laptop.enrol(roster=f"{ROSTER.splitlines()[0]}\n9x-01;Подменов Лев;basic;7;new;2026-09-01;7а")

    def rename(self) -> None:
        rename(self._laptop, "7a-02", "Подменов Тихон")

    def rename_and_back(self) -> None:
        rename(self._laptop, "7a-01", "Чужая Ева")
        rename(self._laptop, "7a-01", "Сказкина Алёна")

    def second_number(self) -> None:
        self._change("7a-01", lambda pupil: pupil.with_second_number("U666"))

    def own_number(self) -> None:
        self._change(MADE_UP, lambda pupil: pupil.with_detail("own_number", "X-1"))

    def join_stays(self) -> None:
        with at_work(self._laptop) as session:
            store_return(session, session.known_pupil("7b-01"), session.known_pupil("7a-02").pseudonym)

    def rename_class(self) -> None:
        with at_work(self._laptop) as session:
            pupil = session.settled.pupils["7a-02"]
            session.save_pupils([pupil.with_class_names({pupil.pseudonym + pupil.movements[0].record: "7я"})])

    def excuse(self) -> None:
        with at_work(self._laptop) as session:
            own, false = (_no_mark(session, local_id) for local_id in ("7a-01", "7a-02"))
            set_no_marks(session.store, [own], session.editor(), is_noted=False)
            set_no_marks(session.store, [false], session.editor(), is_noted=True)

    def change_lists(self) -> None:
        self._laptop.type("subjects", "--remove-mark", "Secure", "--add-mark", "Hopeless", "--add", "Латынь")

    def replace_emblem(self) -> None:
        with at_work(self._laptop) as session:
            session.ask(partial(EMBLEM.ask, EmblemRequest(UNIT, picture("JPEG"))))

    def print_slip(self) -> None:
        slips_of(self._laptop, "7a-02")

    def make_certificate(self) -> None:
        [award] = live_records(self._laptop, "contest_award")
        with at_work(self._laptop) as session:
            make_certificate(session, session.known_pupil("7a-01"), [award.hash])

    def enter_form(self) -> None:
        enter_form(self._laptop, "7a-02", "restrict", scope="recording")
        enter_form(self._laptop, "7a-01", "erase", kinds=["project"], period="")

    def confirm_form(self) -> None:
        """Undo a family's restriction, which another key has been talked into entering."""
        with at_work(self._colleague) as session:
            [act] = family_of(session, session.known_pupil("7b-01")).acts
        confirm(self._laptop, enter_form(self._colleague, "7b-01", "withdraw", record=act["record"]).number)


def _no_mark(session: Session, local_id: str) -> NoMark:
    return NoMark(session.known_pupil(local_id).pseudonym, "Музыка", "2026/2027", "")


class Theft:
    """A school of three computers. Without ``has_thief``, the laptop does nothing after it is stolen."""

    def __init__(self, clerk: Clerk, seed: int, *, has_thief: bool) -> None:
        self._clerk = clerk
        self._random = random.Random(seed)
        self._has_thief = has_thief
        self._laptop = joined(clerk, "clerk", "laptop")
        self._head = joined(clerk, "clerk", "head")
        introduce(self._head, self._laptop, clerk.folder / "shared")
        self._school = School(clerk, self._laptop)
        self.story = list[str]()

    def play(self) -> None:
        self._prepare()
        self._school.steal()
        thief = Thief(self._laptop, self._head)
        deeds = [name for name in DEEDS if name != "enter_form"]
        steps = [
            *self._random.sample([*deeds, *HONEST_SUBJECTS], len(deeds) + len(HONEST_SUBJECTS)),
            "enter_form",
        ]
        for step in steps:
            self.story.append(step)
            if step in HONEST_SUBJECTS:
                sign_marks(self._clerk, step, 4)
            elif self._has_thief:
                getattr(thief, step)()
            if self._random.random() < 0.3:
                meet(self._laptop, self._random.choice([self._clerk, self._head]))
        self._report()
        self._undo_everything()
        meet(self._clerk, self._head, self._clerk, self._head)

    def _prepare(self) -> None:
        clerk = self._clerk
        clerk.enrol(
            roster="name;stage;class_level;entry_type;date;class\nНовикова Ия;basic;7;new;2026-09-01;7б"
        )
        sign_marks(clerk, "Физика", 5, 4)
        award = ("title=Chess Open", "level=school", "result=Gold", "date=2026-10-05")
        clerk.type("append", "contest_award", "--pupil", "7a-01", *award)
        clerk.type("subjects", "--add-mark", "Secure")
        enter_form(clerk, "7b-01", "restrict", scope="showing")
        assert not leave(clerk, "7b-01", "2026-10-01").errors
        with at_work(clerk) as session:
            set_no_marks(session.store, [_no_mark(session, "7a-01")], session.editor(), is_noted=True)
            session.ask(partial(EMBLEM.ask, EmblemRequest(UNIT, picture())))
        sign_marks(clerk, "Алгебра", 3)
        meet(clerk, self._laptop, self._head, clerk)

    def _report(self) -> None:
        """Report the theft, in half of the lives while the clerk looks at the correction of a false mark."""
        revoke = partial(
            accept, self._clerk.agency, self._clerk.agency.revoke("laptop", self._school.stolen_from)
        )
        meet(self._laptop, self._random.choice([self._clerk, self._head]), self._clerk)
        is_in_preview = self._random.random() < 0.5
        marks = live_records(self._clerk, "subject_result")
        false = next((mark for mark in marks if mark.fields["subject_title"] == "Химия"), None)
        if not (is_in_preview and false):
            revoke()
            return
        self.story.append("the report comes between a preview and its signature")
        with at_work(self._clerk) as session:
            correction = Corrector(session).correct(false, {"term": "q2"}, "entered_in_error", "")
            revoke()
            with pytest.raises(ListRefused):
                record_corrections(session, [correction])

    def _undo_everything(self) -> None:
        self._clerk.type("outbox", "send")
        with unlocked_office(self._clerk.home) as office:
            for _ in range(GROUPS_MAX):
                if NOTHING_LEFT in office.get("suspect"):
                    return
                office.html = "<section" + office.html.split("<section")[1].split("</section>")[0]
                self.story.append(office.text)
                items = [part.split('"')[0] for part in office.html.split('name="item" value="')[1:]]
                office.press("Undo" if "Undo" in office.buttons else "Done", item=items)
                if "Sign" in office.buttons:
                    office.press("Sign")
        raise AssertionError(f"the review does not end: {self.story[-1]}")

    def state(self) -> list[dict[str, object]]:
        """Return all that the two honest computers and the node say about the school, without hashes."""
        return [self._state_at(computer) for computer in (self._clerk, self._head)]

    def _state_at(self, computer: Clerk) -> dict[str, object]:
        with at_work(computer) as session:
            pupils = session.register.pupils
            numbers = {pupil.pseudonym: local_id for local_id, pupil in pupils.items()}
            lists = read_lists(session.store)
            families = {local_id: family_of(session, pupil) for local_id, pupil in pupils.items()}
            state: dict[str, object] = {
                "lines": {
                    local_id: (
                        pupil.names,
                        pupil.second_number,
                        pupil.class_name,
                        pupil.left,
                        pupil.returned_as,
                    )
                    for local_id, pupil in pupils.items()
                },
                "lists": (sorted(lists.subjects), lists.marks),
                "no marks": {
                    (numbers[one.portfolio], *one[1:]) for one in without_mark(NO_MARKS.read(session.store))
                },
                "emblem": session.ask(partial(EMBLEM.ask, EmblemRequest(UNIT))).image,
                "requests": {
                    name: [(act["kind"], act["fields"].get("scope")) for act in one.acts]
                    for name, one in families.items()
                },
                "slips": {
                    name: sum(not slip["is_ended"] for slip in one.slips) for name, one in families.items()
                },
            }
        records = computer.ask("portfolio", "--all")["records"]
        rows = (
            repr((one["pupil"], one["kind"], sorted(one["fields"].items()), one["flags"])) for one in records
        )
        return state | {"records": sorted(rows)}
