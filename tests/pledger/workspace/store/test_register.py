"""`pledger.workspace.store.register`: names stand on staff machines only, under the staff key."""

from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import pytest

from ledger.errors import Conflict, Malformed
from pledger.errors import DamagedWorkspace
from pledger.workspace.model.pupil import Movement
from pledger.workspace.store.encrypted import Backup, SealedStore, SealedValue
from pledger.workspace.store.register import (
    RECENT_MAX,
    REGISTER_TABLES,
    Register,
    copy_register,
    read_register,
    write_register,
)
from tests.support.memory_ledger import key, portfolio_of, seed
from tests.support.register_pupils import NAMES, change, enrolment, pupil
from tests.support.staff_workspace import store_in


def register(count: int = 2) -> Register:
    return Register(pupils={}).knowing(pupil(number) for number in range(count))


@pytest.mark.slow
def test_a_register_of_10_000_pupils_is_read_back_one_version_later(tmp_path: Path) -> None:
    many = Register(pupils={}).knowing(pupil(number, "7", name="Ли Ян") for number in range(10_000))
    for number, written in enumerate((register(), many)):
        store = store_in(tmp_path / str(number))
        write_register(store, written)
        assert read_register(store) == replace(written, version=1)


def test_nobody_is_named_on_the_disk(tmp_path: Path) -> None:
    store = store_in(tmp_path)
    write_register(store, register())
    data = store.path.read_bytes()
    canaries = [
        *(line.name.encode() for line in register().pupils.values()),
        b"7a-00",
        *register().pseudonyms().values(),
    ]
    assert [canary for canary in canaries if canary in data] == []
    assert store.path.stat().st_mode & 0o077 == 0


def test_another_key_s_register_is_not_opened(tmp_path: Path) -> None:
    """A foreign register could give a child's marks to another child."""
    store = store_in(tmp_path)
    write_register(SealedStore(store.path, key("stranger")), register())
    with pytest.raises(DamagedWorkspace):
        read_register(store)


def test_a_withdrawn_enrolment_restores_the_state_before_it() -> None:
    first, second, third = (enrolment(number, f"{number + 7}а") for number in range(3))
    whole = register(1).after(change(pupil(), after=entry) for entry in (second, third))
    assert whole.pupils["7a-00"].class_name == "9а"
    without_second = whole.after([change(pupil(), before=second)])
    assert without_second.pupils["7a-00"].class_name == "9а"
    assert without_second.after([change(pupil(), before=third)]) == register(1)
    gone = register(1).after([change(pupil(), before=first)])
    assert gone.pupils == {} and gone.with_pupil(pupil().pseudonym) is not None


def test_a_change_made_twice_is_made_once_and_can_be_undone() -> None:
    """After a kill between register and receipt everything is done again."""
    move = change(pupil(), after=enrolment(1, "8а"))
    mended = change(pupil(), before=enrolment(1, "8а"), after=enrolment(2, "8б"))
    once = register().after([move, mended])
    assert once.after([mended]) == once
    assert once.after([mended.inverse(), move.inverse()]) == register()


def test_no_child_ever_takes_the_line_of_another() -> None:
    """Two pupils with the same local id both stay, each with a pseudonym."""
    other = pupil(0, pseudonym=portfolio_of("other"), name="Иная")
    both = register(1).after([change(other, after=other.movements[0])])
    assert {line.pseudonym: line.name for line in both.pupils.values()} == {
        pupil().pseudonym: NAMES[0],
        other.pseudonym: "Иная",
    }
    assert both.pupils["7a-00"] == pupil()


def test_a_pupil_who_comes_back_twice_keeps_a_line_for_each_stay() -> None:
    known = Register(pupils={})
    for number in range(3):
        stay = pupil(0, pseudonym=portfolio_of(f"stay {number}"))
        known = known.after([change(stay, after=enrolment(number))])
        left = Movement(record=seed(f"leaving {number}"), facts={"left": "2026-06-01, transferred"})
        if number < 2:
            known = known.after([change(stay, after=left)])
    assert len(known.pupils) == 3
    assert known.pupils["7a-00"].pseudonym == portfolio_of("stay 2")


def test_a_write_over_a_version_not_seen_is_refused_and_changes_nothing(tmp_path: Path) -> None:
    """Otherwise two windows that both enrol would lose a class."""
    store = store_in(tmp_path)
    first = read_register(store)
    assert first == Register(pupils={})
    write_register(store, first.knowing([pupil(0)]))
    before = store.path.read_bytes()
    with pytest.raises(Conflict, match="in the meantime"):
        write_register(store, first.knowing([pupil(1)]))
    assert store.path.read_bytes() == before


def test_a_register_is_decrypted_again_only_after_a_change(tmp_path: Path) -> None:
    store = store_in(tmp_path)
    write_register(store, register(1))
    first = read_register(store)
    assert read_register(store).pupils["7a-00"] is first.pupils["7a-00"]
    second = write_register(store_in(tmp_path), first.knowing([pupil(1)]))
    assert read_register(store) == second


@pytest.mark.parametrize(
    "changes",
    [{"name": ""}, {"name": "a\nb"}, {"name": "x" * 121}, {"local_id": "\x1b"}, {"pseudonym": b"short"}],
)
def test_a_line_that_could_confuse_is_refused(changes: dict[str, object]) -> None:
    with pytest.raises(Malformed):
        pupil(**changes)


def test_one_pseudonym_for_two_children_is_refused(tmp_path: Path) -> None:
    store = store_in(tmp_path)
    write_register(store, register(0).knowing([pupil(0), pupil(1, pseudonym=pupil(0).pseudonym)]))
    with pytest.raises(Malformed, match="twice"):
        read_register(store)


def test_a_register_that_nothing_changes_is_not_made_again() -> None:
    """An import of marks asks for the register four times."""
    known = register()
    assert known.after(iter(())) is known


def enrolled(known: Register, number: int) -> Register:
    new = pupil(number, id_holder=b"")
    return known.after([change(new, after=new.movements[0])])


def test_newcomers_are_stored_without_the_others_until_there_are_many(tmp_path: Path) -> None:
    store = store_in(tmp_path)
    known = write_register(store, register())
    stamps = set()
    for number in range(2, RECENT_MAX + 4):
        stamps.add(*store.stamps("register"))
        known = write_register(store, enrolled(read_register(store), number))
        assert list(read_register(store_in(tmp_path)).pupils.items()) == list(known.pupils.items())
    assert len(stamps) == 2 and len(known.pupils) == RECENT_MAX + 4


def test_a_newcomer_s_old_name_is_in_no_row_after_a_change(tmp_path: Path) -> None:
    store = store_in(tmp_path)
    write_register(store, register(1))
    known = write_register(store, enrolled(read_register(store), 1))
    write_register(store, known.knowing([replace(known.pupils["7a-01"], name="Иной")]))
    rows = [
        line for table in REGISTER_TABLES for line in SealedValue(table, list, Backup.AT_ONCE).read(store)
    ]
    assert [line["name"] for line in rows] == [NAMES[0], "Иной"]


def test_a_kept_register_goes_with_a_rollback_and_with_an_erasure(tmp_path: Path) -> None:
    store = store_in(tmp_path)
    first = write_register(store, register())
    with suppress(KeyError), store.writing():
        write_register(store, enrolled(read_register(store), 2))
        raise KeyError
    other = store_in(tmp_path)
    second = write_register(other, enrolled(first, 3))
    assert read_register(store) == second
    assert store.kept(REGISTER_TABLES, Register) is not None
    store.compact()
    assert store.kept(REGISTER_TABLES, Register) is None


@pytest.mark.parametrize("table", REGISTER_TABLES)
def test_half_a_register_is_not_copied(tmp_path: Path, table: str) -> None:
    """Beside the other row of a backup, it would lack pupils or have them twice."""
    source, target = store_in(tmp_path / "source"), store_in(tmp_path / "target")
    write_register(source, register())
    whole = write_register(source, enrolled(read_register(source), 2))
    copy_register(source, target)
    write_register(source, enrolled(whole, 3))
    with source.writing() as database:
        database.execute("UPDATE sealed_rows SET sealed = zeroblob(100) WHERE kind = ?", [table])
    with pytest.raises(DamagedWorkspace):
        copy_register(source, target)
    assert read_register(target).pupils == whole.pupils


def test_indexes_follow_each_change_and_leave_the_earlier_register_alone() -> None:
    first = register()
    assert first.in_class("7а") == [pupil(0), pupil(1)]
    second = enrolled(first, 2)
    third = second.after([change(pupil(0), after=enrolment(9, "8а"))])
    classes = [[line.local_id for line in known.in_class("7а")] for known in (first, second, third)]
    assert classes == [["7a-00", "7a-01"], ["7a-00", "7a-01", "7a-02"], ["7a-01", "7a-02"]]
