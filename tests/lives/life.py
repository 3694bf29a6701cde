"""Draws the steps of a school's life from a seed, and compares all interfaces with the model after each.

Every choice depends on the seed and the model alone, so a seed replays a failure.
"""

import random
from collections.abc import Iterable
from dataclasses import replace
from datetime import date, timedelta
from pathlib import Path

from tests.lives.model import DAYS_TO_ERASE, Erasure, Model, Pupil, Version
from tests.lives.observers.everybody import ways_of_others, ways_of_staff
from tests.lives.observers.office import Office
from tests.lives.observers.outsider import Outsider
from tests.lives.observers.way import Outcome, Way
from tests.lives.school import DIPLOMA, LICENCE, SORTS, School, open_school
from tests.lives.table import CHANGES
from tests.support.clerks import Clerk

STEPS = (
    *["record"] * 2,
    *["correct", "withdraw", "ask_to_erase", "undo"] * 2,
    *("club_record", "renew", "dispute", "restrict", "leave", "steal", "mend"),
    *("restore_computer", "restore_node", "night", "fortnight"),
)
"""A life draws these without putting them back, and then begins again."""
STEPS_IN_A_LIFE = len(STEPS)
_WAYS_OUT = ("show", "export")


class NothingToDo(Exception):
    """The step makes no sense now."""


class Life:
    """Each step is a method, which acts through the interfaces and tells the model."""

    def __init__(self, school: School, seed: int) -> None:
        self.story = list[str]()
        self._school = school
        self._random = random.Random(seed)
        self._sampling = random.Random(seed)
        """Draws for the comparisons, so that a new observer does not change the story."""
        self._model = Model()
        self._stolen_on: date | None = None
        self._compared_on = date.today()
        self._lost_awards = set[str]()
        """The records whose awards a restored node has forgotten, and so lists as revoked."""
        self._checked = dict[str, tuple[str, ...]]()
        """The state of each record at the last comparison."""

    def play(self, steps: int) -> None:
        for _ in range(2):
            self._enrol()
            self.record()
        self._compare()
        left = list[str]()
        for _ in range(steps):
            left = left or self._random.sample(STEPS, len(STEPS))
            if not self._take_first_possible(left):
                left.clear()
                self.record()
            self._compare()

    def _take_first_possible(self, steps: list[str]) -> bool:
        for step in steps:
            try:
                getattr(self, step)()
            except NothingToDo:
                continue
            steps.remove(step)
            return True
        return False

    # Staff

    def record(self) -> None:
        self._record(self._school.clerk, "the clerk")

    def club_record(self) -> None:
        kind = self._school.kind_of_clubs
        pupil = self._choose(pupil for pupil in self._pupils_here() if kind not in pupil.erasures)
        self._sign(self._school.new_club(), "a club", pupil, kind)

    def correct(self) -> None:
        version = self._change("correct")
        self._replaced(version, version.record.next_result)

    def renew(self) -> None:
        version = self._change("renew")
        self._replaced(version, version.record.result)

    def withdraw(self) -> None:
        self._change("withdraw").flags.add("withdrawn")

    def leave(self) -> None:
        pupil = self._choose(self._pupils_here())
        self._tell(f"{pupil.name} leaves")
        club = self._school.new_club()
        self._school.leave(pupil.name, date.today())
        pupil.has_left = True
        if self._school.kind_of_clubs not in pupil.erasures:
            self._sign(club, "a club", pupil, self._school.kind_of_clubs)

    def restore_computer(self) -> None:
        has_records = self._choose((True, False))
        self._tell(f"the computer is restored {'with' if has_records else 'without'} its records")
        self._school.restore_computer(has_records=has_records)
        for version in () if has_records else self._model.versions:  # a fetched entry is no own entry
            version.record = replace(version.record, entry="")
        self._school.catch_up()

    # Families

    def dispute(self) -> None:
        unobjected = (one for one in self._model.versions if "objected" not in one.state)
        version = self._choose(one for one in unobjected if one.allows("read"))
        self._tell(f"the family disputes {_name_of(version)}")
        version.pupil.objections[version.record.title] = self._school.dispute(version.record)

    def restrict(self) -> None:
        pupil = self._choose(pupil for pupil in self._model.pupils if not pupil.restriction)
        self._tell(f"the family of {pupil.name} forbids showing")
        pupil.restriction = self._school.restrict(pupil.name)

    def ask_to_erase(self) -> None:
        version = self._choose(
            one for one in self._model.versions if one.record.kind not in one.pupil.erasures
        )
        pupil = version.pupil
        kind = version.record.kind
        self._tell(f"the family of {pupil.name} asks to erase each {kind}")
        pupil.erasures[kind] = Erasure(self._school.ask_to_erase(pupil.name, kind), date.today())

    def undo(self) -> None:
        pupils = self._model.pupils
        wishes = [
            *((pupil, "erasure", kind) for pupil, kind, _ in self._model.waiting_erasures()),
            *((pupil, "objection", title) for pupil in pupils for title in pupil.objections),
            *((pupil, "restriction", "showing") for pupil in pupils if pupil.restriction),
        ]
        pupil, what, about = self._choose(wishes)
        self._tell(f"the family of {pupil.name} undoes its {what} ({about})")
        if what == "erasure":
            wish = pupil.erasures.pop(about).wish
        elif what == "objection":
            wish = pupil.objections.pop(about)
        else:
            wish = pupil.restriction
            pupil.restriction = None
        self._school.undo(pupil.name, wish)

    # A theft

    def steal(self) -> None:
        """A thief records, and changes an honest record. His file may reach the clerk before the report."""
        school = self._school
        laptop = school.new_colleague()
        honest = [one for one in self._of_school() if one.allows("correct") and "suspect" not in one.flags]
        self._record(laptop, "a thief", "suspect")
        if honest:
            self._forge(laptop, self._choose(honest))
        is_exchanged = self._choose((True, False))
        self._tell(f"the theft is reported {'after' if is_exchanged else 'without'} an exchange of files")
        if is_exchanged:
            school.exchange_files(laptop, school.clerk)
        else:
            school.empty_shared_folder()
        school.report_stolen(laptop)
        self._stolen_on = date.today()
        if not is_exchanged:
            school.catch_up()  # fetches what the thief has signed

    def _forge(self, laptop: Clerk, version: Version) -> None:
        if self._random.random() < 0.6:
            self._tell(f"the thief corrects {_name_of(version)}")
            record = self._school.correct(laptop, version.record)
            self._hand_out(laptop, self._model.replace(version, record, "suspect"))
        else:
            self._tell(f"the thief withdraws {_name_of(version)}")
            version.thiefs_withdrawal = self._school.withdraw(laptop, version.record)
            version.flags.add("withdrawn")

    def mend(self) -> None:
        """The clerk keeps or undoes each deed of a thief that she can see."""
        versions = [one for one in self._of_school() if one.allows("tell")]
        suspect = [one for one in versions if "suspect" in one.flags and not one.has_ended]
        withdrawn = [one for one in versions if one.thiefs_withdrawal]
        if not (suspect or withdrawn):
            raise NothingToDo
        for version in suspect:
            if self._decide(version, version.record.id, "the thief's"):
                self._replaced(version, version.record.result)
            elif version.before:
                self._replaced(version, version.before.record.result)
            else:
                version.flags.add("withdrawn")
        for version in withdrawn:
            if not self._decide(version, version.thiefs_withdrawal, "the withdrawal of"):
                record = self._school.live_version(version.record, version.record.result)
                self._hand_out(self._school.clerk, self._model.add(replace(record, entry=""), version.pupil))
            version.thiefs_withdrawal = ""

    def _decide(self, version: Version, item: str, what: str) -> bool:
        is_kept = self._choose((True, False))
        self._tell(f"the clerk {'keeps' if is_kept else 'undoes'} {what} {_name_of(version)}")
        Office(self._school).decide(item, is_kept=is_kept)
        return is_kept

    # The agency, and time

    def restore_node(self) -> None:
        """The node loses the clerk's newest work. Then the families confirm what the loss has paused."""
        if self._stolen_on == date.today():
            raise NothingToDo  # the node would wait for the stolen key to resend, or for two other clerks
        self._check_no_erasure_is_near()
        self._tell("the node is backed up")
        saved = set(self._school.handed_out)
        with self._school.node_losing(self._check_no_ended_file_passes, self._sampling.getrandbits(32)):
            self._take_first_possible([*self._random.sample(["withdraw", "correct"], 2), "record"])
            self._tell("the node is restored")
        self._lost_awards |= self._school.handed_out.keys() - saved
        self.night()  # links are paused for all that is signed on the day of a loss
        self._school.catch_up()
        for pupil in self._model.pupils:
            self._school.resume_links(pupil.name)
        for pupil, kind, erasure in self._model.waiting_erasures():
            suspended = erasure.wish
            erasure.wish = self._school.ask_to_erase(pupil.name, kind)
            self._school.undo(pupil.name, suspended)  # as the family's page does

    def night(self) -> None:
        self._check_no_erasure_is_near()
        self._tell("a night passes")
        self._school.pass_night()

    def fortnight(self) -> None:
        self._tell("a fortnight passes")
        self._school.pass_fortnight()
        for *_, erasure in self._model.waiting_erasures():
            erasure.is_done = True

    # Parts of steps

    def _tell(self, event: str) -> None:
        self.story.append(event)

    def _choose[Item](self, items: Iterable[Item]) -> Item:
        if not (choices := list(items)):
            raise NothingToDo
        return self._random.choice(choices)

    def _check_no_erasure_is_near(self) -> None:
        """The model does not know the very day of an erasure, so only a fortnight passes over it."""
        days = [(date.today() - erasure.asked_on).days for *_, erasure in self._model.waiting_erasures()]
        if max(days, default=0) + 1 >= DAYS_TO_ERASE:
            raise NothingToDo

    def _pupils_here(self) -> list[Pupil]:
        return [pupil for pupil in self._model.pupils if not pupil.has_left]

    def _of_school(self) -> list[Version]:
        return [version for version in self._model.versions if not version.record.is_of_club]

    def _enrol(self) -> None:
        pupil = Pupil(f"p{len(self._model.pupils) + 1}")
        self._tell(f"{pupil.name} is enrolled")
        self._school.enrol(pupil.name)
        self._model.pupils.append(pupil)

    def _record(self, computer: Clerk, who: str, *flags: str) -> None:
        """Sign a new fact. If no pupil can get one, enrol another."""
        here = self._pupils_here()
        places = [
            (pupil, kind) for pupil in here for kind in self._school.kinds if kind not in pupil.erasures
        ]
        if places:
            self._sign(computer, who, *self._choose(places), *flags)
        else:
            self._enrol()
            self._record(computer, who, *flags)

    def _sign(self, computer: Clerk, who: str, pupil: Pupil, kind: str, *flags: str) -> None:
        may_expire = kind in (DIPLOMA, LICENCE)
        expires = self._choose((None, date.today() + timedelta(days=3))) if may_expire else None
        self._tell(f"{who} records a {kind} of {pupil.name}")
        record = self._school.record(computer, pupil.name, kind, expires=expires)
        self.story[-1] += f": {record.title}"
        self._hand_out(computer, self._model.add(record, pupil, *flags))

    def _replaced(self, old: Version, result: str) -> None:
        record = self._school.live_version(old.record, result)
        self._hand_out(self._school.clerk, self._model.replace(old, record))

    def _hand_out(self, computer: Clerk, version: Version) -> None:
        """A thief's record is not suspect until the theft is reported."""
        if set(version.state) <= {"suspect", "expired"}:
            self._school.hand_out(computer, version.record)

    def _change(self, use: str) -> Version:
        """Try a change on a record that forbids it. Then make it on one that allows it, and return that."""
        ways = [way for way in ways_of_staff(self._school) if way.use == use]
        tries = [(version, way) for version in self._of_school() for way in ways if _can_try(version, way)]
        allowed = self._choose(pair for pair in tries if pair[0].allows(use))
        forbidden = [pair for pair in tries if not pair[0].allows(use)]
        for version, way in (*self._random.sample(forbidden, min(1, len(forbidden))), allowed):
            self._tell(f"the clerk tries to {use} {_name_of(version)} by {way.name}")
            self._check(version, way)
        return allowed[0]

    # The comparison

    def _compare(self) -> None:
        """Try what must not get out before the computer catches up: those ways have to ask the node.

        The costly ways are tried on the records whose state has changed, or else on any one.
        """
        school = self._school
        school.wait_until_published()
        versions = self._model.versions
        changed = [one for one in versions if self._checked.get(one.record.id) != one.state]
        sample = changed or [self._sampling.choice(versions)]
        ways = [way for way in (*ways_of_staff(school), *ways_of_others(school)) if way.use not in CHANGES]
        self._sampling.shuffle(ways)
        tries = [
            (version, way)
            for way in ways
            for version in (sample if way.is_costly else versions)
            if self._can_observe(version, way)
        ]
        leaks = [(one, way) for one, way in tries if way.use in _WAYS_OUT and not one.allows(way.use)]
        for version, way in leaks:
            self._check(version, way)
        school.catch_up()
        for version, way in tries:
            if (version, way) not in leaks:
                self._check(version, way)
        school.check_no_internal_error()
        self._compared_on = date.today()
        self._checked = {version.record.id: version.state for version in versions}

    def _check_no_ended_file_passes(self) -> None:
        """This has to hold at any time, also while the node waits for lost work."""
        ways = [way for way in Outsider(self._school).ways() if way.use in ("file", "link")]
        for version in (one for one in self._model.versions if one.has_ended):
            for way in (way for way in ways if self._can_observe(version, way)):
                assert way.attempt(version.record).cell != "0", f"{_name_of(version)} passes {way.name}"

    def _can_observe(self, version: Version, way: Way) -> bool:
        handed_out = self._school.handed_out.get(version.record.id)
        if way.use in ("stand", "file", "link") and not handed_out:
            return False
        if way.use == "stand":  # the node revokes an award within a day
            return self._compared_on < date.today() and version.record.id not in self._lost_awards
        if way.use == "link" and not handed_out.link:
            return False
        if version.record.is_of_club and not way.knows_clubs:
            return False
        if way.use == "export" and self._model.has_twin(version):
            return False
        return way.fits(version.record.kind)

    def _check(self, version: Version, way: Way) -> None:
        outcome = way.attempt(version.record)
        self._school.check_no_internal_error()
        if way.use in ("file", "link"):
            cell = version.exit_code(way.use)
        else:
            cell = "yes" if version.allows(way.use) else "-"
        expected = Outcome(cell, outcome.flags and version.state)
        assert outcome == expected, f"{way.use} of {_name_of(version)} by {way.name}: {outcome}"


def _can_try(version: Version, way: Way) -> bool:
    """The id of one of the clerk's own entries stands for the latest versions of its records."""
    is_meant = "ENTRY" not in way.name or (bool(version.record.entry) and not version.has_ended)
    return is_meant and way.fits(version.record.kind)


def _name_of(version: Version) -> str:
    record = version.record
    return f"{record.title} = {record.result} [{' '.join(version.state) or 'live'}]"


def play(seed: int, folder: Path, steps: int = STEPS_IN_A_LIFE) -> list[str]:
    """Play a life, and return its story. An exception gets a note with the seed and the story so far."""
    sort = SORTS[seed % len(SORTS)]
    with open_school(sort, folder) as school:
        life = Life(school, seed)
        try:
            life.play(steps)
        except Exception as error:
            command = f"python -m tests.lives --first {seed} --seeds 1 --steps {steps}"
            error.add_note("\n  ".join([f"seed {seed} ({sort}); to replay: {command}", *life.story]))
            raise
    return life.story
