"""A local id says nothing about a pupil, however much it looks like an id that the register makes up."""

from collections.abc import Iterable
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from ledger import codec
from pledger.workspace.model.local_ids import with_id_holders
from pledger.workspace.model.pupil import TEXT_MAX, Movement, Pupil, earlier_stays, enrolled_by_two
from pledger.workspace.store.encrypted import Backup, SealedValue
from pledger.workspace.store.register import Register, merge_pupils, read_register
from pledger.workspace.sync.colleagues.file import ColleagueFile, open_colleague_file, seal_colleague_file
from pledger.workspace.sync.colleagues.merge import take_missing
from tests.support.clerks import ROSTER, Clerk, exchange
from tests.support.memory_ledger import key, portfolio_of, seed
from tests.support.office_client import unlocked_office
from tests.support.pupil_changes import at_work
from tests.support.register_pupils import change
from tests.support.staff_workspace import store_in

FIRST_DAY = "2024-09-01"
LAST_DAY = "2025-01-10"
BACK = "2025-09-01"
FORMER = f"Storey ({LAST_DAY})"
NAMES = ("Ivo Storey", "Nadia Fernleigh", "Ada Byron", "Tom Quill")
SUFFIXES = st.lists(st.sampled_from([f" ({LAST_DAY})", " (2011-05-06)", "-2", "-3"]), max_size=2)
IDS = st.lists(SUFFIXES.map(lambda parts: "".join(["Storey", *parts])), min_size=2, max_size=4, unique=True)


def stay(local_id: str, name: str = NAMES[0], since: str = FIRST_DAY, left: str = "") -> Pupil:
    words = f"{local_id} {name} {since}"
    movements = [Movement(record=seed(words), facts={"class": "7A", "level": "7", "since": since})]
    if left:
        movements.append(Movement(record=seed(f"{words} left"), facts={"left": f"{left}, transferred"}))
    return Pupil(
        local_id=local_id, pseudonym=portfolio_of(words), name=name, movements=tuple(movements), id_holder=b""
    )


def recorded(register: Register, *pupils: Pupil) -> Register:
    return register.after(change(pupil, after=movement) for pupil in pupils for movement in pupil.movements)


def of_old_release(pupils: Iterable[Pupil]) -> Any:
    """Return lines with the fields that release 0.3.0 writes."""
    return [
        {name: value for name, value in asdict(pupil).items() if name not in ("id_holder", "is_former")}
        for pupil in pupils
    ]


def migrated(pupils: Iterable[Pupil]) -> dict[str, Pupil]:
    lines = codec.load(tuple[Pupil, ...], codec.dump(of_old_release(pupils)), "register")
    return {line.local_id: line for line in with_id_holders(lines)}


def names_of_stays(pupils: Any) -> dict[str, list[str]]:
    """Return the name in each stay of each pupil, by the pupil's present local id."""
    return {
        local_id: [line.name for line in (pupil, *earlier_stays(pupils, pupil))]
        for local_id, pupil in pupils.items()
        if not pupil.is_former
    }


@pytest.mark.slow
@given(ids=IDS, turns=st.lists(st.integers(0, 3), min_size=4, max_size=12))
@example(ids=["Storey", FORMER], turns=[0, 0, 0, 1, 1, 1])
@example(ids=["Storey", FORMER], turns=[1, 1, 0, 0, 0, 1])
def test_pupils_come_leave_and_return_under_any_ids(ids: list[str], turns: list[int]) -> None:
    """A colleague gets each version of the register, and an older one again."""
    register = Register(pupils={})
    copy = Register(pupils={})
    steps = {
        local_id: [stay(local_id, name), stay(local_id, name, left=LAST_DAY), stay(local_id, name, BACK)]
        for local_id, name in zip(ids, NAMES, strict=False)
    }
    expected = dict[str, list[str]]()
    for local_id in (ids[turn % len(ids)] for turn in turns):
        if not steps[local_id]:
            continue
        pupil = steps[local_id].pop(0)
        if not pupil.left:
            expected.setdefault(local_id, []).append(pupil.name)
        before = register
        register = recorded(register, pupil)
        for sent in (register, before):
            copy = merge_pupils(copy, sent.pupils.values(), theirs=True).register
        assert names_of_stays(register.pupils) == expected
        assert names_of_stays(copy.pupils) == expected
        assert names_of_stays(migrated(register.pupils.values())) == expected


def test_a_pupil_with_the_longest_id_can_return() -> None:
    longest = "x" * TEXT_MAX
    register = recorded(Register(pupils={}), stay(longest, left=LAST_DAY), stay(longest, since=BACK))
    assert names_of_stays(register.pupils) == {longest: [NAMES[0]] * 2}


def test_a_made_up_id_avoids_the_ids_of_the_school() -> None:
    """The namesake whom the school calls Storey-2 was not enrolled twice."""
    own = recorded(Register(pupils={}), stay("Storey"))
    pupils = merge_pupils(own, [stay("Storey", since=BACK), stay("Storey-2")]).register.pupils
    assert pupils["Storey-2"] == stay("Storey-2")
    assert enrolled_by_two(pupils) == [(pupils["Storey"], pupils["Storey-3"])]


@pytest.mark.parametrize(
    ("line", "holder", "is_former"),
    [
        pytest.param(stay(FORMER, left=LAST_DAY), stay("Storey", "Ivo Quill", BACK), True, id="renamed"),
        pytest.param(stay(FORMER, left="2025-01-12"), stay("Storey", since=BACK), True, id="day corrected"),
        pytest.param(
            stay(FORMER, left=LAST_DAY), replace(stay("Storey"), movements=()), True, id="withdrawn"
        ),
        pytest.param(stay(FORMER), stay("Storey", since=BACK), False, id="still here"),
        pytest.param(stay(FORMER, left=LAST_DAY), stay("Other", since=BACK), False, id="nobody came back"),
        pytest.param(stay(FORMER, left=LAST_DAY), stay("Storey", "Ada Storey"), False, id="classmates"),
        pytest.param(
            stay("Storey (2011-05-06)", left=LAST_DAY), stay("Storey", since=BACK), False, id="born"
        ),
    ],
)
def test_facts_decide_whether_an_old_line_is_a_former_stay(
    *, line: Pupil, holder: Pupil, is_former: bool
) -> None:
    assert migrated([line, holder])[line.local_id].is_former == is_former


def test_old_registers_and_files_get_the_fields_when_they_are_read(tmp_path: Path) -> None:
    old = of_old_release([stay(FORMER, left=LAST_DAY), stay("Storey", since=BACK), stay("Storey-2")])
    store = store_in(tmp_path)
    SealedValue("register", list, Backup.AT_ONCE).write(store, old)
    pupils = read_register(store).pupils
    assert earlier_stays(pupils, pupils["Storey"]) == [pupils[FORMER]]
    assert enrolled_by_two(pupils) == [(pupils["Storey"], pupils["Storey-2"])]
    data = seal_colleague_file(ColleagueFile(pupils=old), key("writer"), key("reader").public_key)
    assert open_colleague_file(data, key("reader")).pupils == tuple(pupils.values())


@pytest.mark.slow
def test_a_return_under_a_colleague_s_other_id_leaves_no_line_twice(clerk: Clerk) -> None:
    first = stay("Storey-2", left=LAST_DAY)
    theirs = recorded(Register(pupils={}), first, stay("Storey-2", since=BACK))
    with at_work(clerk) as session:
        session.save_pupils([replace(first, local_id="Storey")])
        take_missing(session, ColleagueFile(pupils=tuple(theirs.pupils.values())))
    assert names_of_stays(clerk.register().pupils)["Storey-2"] == [NAMES[0]] * 2


@pytest.mark.slow
def test_renaming_a_waiting_newcomer_spares_the_former_stay_that_had_the_id(clerk: Clerk) -> None:
    returned = recorded(Register(pupils={}), stay("Storey", left=LAST_DAY), stay("Storey", since=BACK))
    with at_work(clerk) as session:
        session.save_pupils(list(returned.pupils.values()))
    row = f"{FORMER};{NAMES[1]};basic;7;new;2026-09-01;7а"
    clerk.enrol("--offline", roster=f"{ROSTER.splitlines()[0]}\n{row}\n")
    with at_work(clerk) as session:
        session.store_names(replace(session.register.pupils[FORMER], name=NAMES[2]))
    assert names_of_stays(clerk.register().pupils)["Storey"] == [NAMES[0]] * 2


@pytest.mark.slow
@pytest.mark.parametrize("local_id", ["Storey", FORMER])
def test_a_change_to_either_stay_keeps_both_while_the_return_is_unsent(clerk: Clerk, local_id: str) -> None:
    first = stay("Storey", left=LAST_DAY)
    with at_work(clerk) as session:
        session.save_pupils([first])
    row = f"Storey;{NAMES[0]};basic;8;re_entry;2026-09-01;8а"
    clerk.enrol("--offline", roster=f"{ROSTER.splitlines()[0]}\n{row}\n")
    with at_work(clerk) as session:
        changed = session.register.pupils[local_id].with_second_number("77")
        session.save_register(session.register.knowing([changed]))
        on_disk = [line.pseudonym for line in session.settled.pupils.values()]
        assert on_disk.count(first.pseudonym) == 1
        assert names_of_stays(session.register.pupils)["Storey"] == [NAMES[0]] * 2


@pytest.mark.slow
@pytest.mark.usefixtures("since_2024")
def test_commands_office_and_colleague_tell_pupils_with_such_ids_apart(
    clerk: Clerk, colleague: Clerk
) -> None:
    names = dict(zip(("Storey", FORMER, "Storey (2011-05-06)", "Storey-2"), NAMES, strict=True))
    header = ROSTER.splitlines()[0]
    for local_id, name in names.items():
        clerk.enrol(roster=f"{header}\n{local_id};{name};basic;7;new;{FIRST_DAY};7а\n")
        clerk.type("append", "transfer", "--pupil", local_id, "exit_type=transferred", f"date={LAST_DAY}")
        clerk.enrol(roster=f"{header}\n{local_id};{name};basic;8;re_entry;{BACK};8а\n")
        exchange(clerk, colleague)
    rows = "".join(f"{local_id},Chess,Gold,2025-10-01\n" for local_id in names)
    awards = colleague.file("awards.csv", f"local_id,title,result,date\n{rows}")
    colleague.type("import", awards, "--set", "kind=contest_award", "--yes")
    pupils = clerk.register().pupils
    assert {record.pseudonym for record in colleague.records()} == {pupils[one].pseudonym for one in names}
    with unlocked_office(colleague.home) as office:
        for local_id, name in names.items():
            assert names_of_stays(colleague.register().pupils)[local_id] == [name, name]
            assert name in office.press("Find", typed=local_id)
