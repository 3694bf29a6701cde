"""The backup is what is on the drive: files are copied, cut and deleted, and the drive is away or hangs."""

import builtins
import io
import os
import random
import shutil
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from pledger.base import drives, system
from pledger.workspace.backup import renewal
from pledger.workspace.store.encrypted import Backup, tables_saved
from pledger.workspace.store.folder import WorkspaceFolder
from pledger.workspace.store.local import backup_folder
from pledger.workspace.store.local.backup_folder import RENEWAL
from pledger.workspace.store.outbox import Outbox
from pledger.workspace.tasks.families.forms import family_of
from pledger.workspace.tasks.families.slips import cancel_slip, without_slip
from tests.support.clerks import Clerk, colleague_of, exchange
from tests.support.family_slips import slips_of
from tests.support.pupil_changes import at_work, rename
from tests.support.school_staff import joined, meet

pytestmark = pytest.mark.slow

OUT_OF_DATE = "the backup of the names is out of date"
MENDED = "has been written again"
NEWCOMER = ("--class", "7а", "--since", "today", "--how", "new", "--notice", "model", "--shown-on", "today")


@pytest.fixture
def stick(clerk: Clerk, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The clerk's backup folder."""
    monkeypatch.delenv(system.BACKUP_VARIABLE)
    (folder := tmp_path / "stick").mkdir()
    clerk.type("workspace", "backup-folder", folder)
    return folder


def said(clerk: Clerk, *words: str | Path, code: int = 0) -> str:
    return " ".join(clerk.type(*words, code=code).output.split())


def add_scan(clerk: Clerk, number: int = 0) -> bytes:
    """Record an award with a new scan, and return the scan."""
    scan = b"%PDF-1.4 " + random.Random(number).randbytes(2000)
    (path := clerk.folder / "scan.pdf").write_bytes(scan)
    fields = (f"title=Prize {number}", "level=school", "result=Gold", "date=2026-10-05")
    clerk.type("append", "contest_award", "--pupil", "7a-01", *fields, f"evidence_hash=@{path}")
    return scan


def scans_at(clerk: Clerk) -> set[bytes]:
    return set(Outbox(clerk.store).scans.all())


def names_at(clerk: Clerk) -> dict[str, str]:
    return {local_id: pupil.name for local_id, pupil in clerk.register().pupils.items()}


def pass_a_day(clerk: Clerk) -> None:
    state = RENEWAL.read(clerk.store)
    RENEWAL.write(clerk.store, replace(state, checked_on=state.checked_on - 1, failed_on=0))


def lose_computer(clerk: Clerk, backup: Path) -> str:
    shutil.rmtree(clerk.home)
    return said(clerk, "workspace", "restore", backup)


@contextmanager
def frozen(folder: Path) -> Iterator[list[str]]:
    """Let each access to a folder hang, and yield the accessed paths. A wait without a limit fails."""
    thawed = threading.Event()
    touched = list[str]()

    def hanging(call: Callable[..., Any]) -> Callable[..., Any]:
        def access(path: Any = ".", *arguments: Any, **options: Any) -> Any:
            if isinstance(path, str | Path) and str(path).startswith(str(folder)):
                assert threading.current_thread().name == "drive", f"{path} is touched without a time limit"
                touched.append(str(path))
                thawed.wait()
            return call(path, *arguments, **options)

        return access

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(system, "DISK_ANSWER_S", 0.2)
        patch.setattr(backup_folder, "RETRY_S", 0.2)
        for module, names in ((os, "stat lstat open scandir listdir"), (io, "open"), (builtins, "open")):
            for name in names.split():
                patch.setattr(module, name, hanging(getattr(module, name)))
        try:
            yield touched
        finally:
            thawed.set()
            for thread in drives._left_behind.values():
                thread.join()


def test_after_the_restore_of_a_copied_file_the_scans_come_back_from_the_drive(
    clerk: Clerk, stick: Path, tmp_path: Path
) -> None:
    scan = add_scan(clerk)
    [file] = stick.rglob("*.pledger-backup")
    assert "connect the backup's drive" in lose_computer(clerk, Path(shutil.copy(file, tmp_path)))
    clerk.type("pupils")
    assert scans_at(clerk) == {scan} and len(list(stick.rglob("*.scan"))) == 1
    lose_computer(clerk, stick)
    assert scans_at(clerk) == {scan}


def test_a_scan_that_no_record_here_names_stays_on_the_drive(clerk: Clerk, stick: Path) -> None:
    [own] = stick.iterdir()
    (unknown := own / f"{'ab' * 16}.scan").write_bytes(b"perhaps the only copy")
    rename(clerk, "7a-01", "Былинина Алёна")
    clerk.type("workspace", "backup-folder")
    assert unknown.read_bytes() == b"perhaps the only copy"


def test_a_restore_never_moves_the_backup(clerk: Clerk, stick: Path, tmp_path: Path) -> None:
    downloads = shutil.copytree(stick, tmp_path / "Downloads")
    away = stick.rename(tmp_path / "away")
    lose_computer(clerk, downloads)
    assert "connect its drive, or choose another backup folder" in said(clerk, "pupils")
    assert clerk.ask("workspace", "backup-folder")["folder"] == str(stick)
    assert OUT_OF_DATE not in said(clerk, "workspace", "backup-folder", away)


def cut(path: Path) -> None:
    path.write_bytes(path.read_bytes()[:-1])


def flip(path: Path) -> None:
    data = path.read_bytes()
    path.write_bytes(data[:-1] + bytes([data[-1] ^ 1]))


@pytest.mark.parametrize("harm", [cut, flip, Path.unlink])
@pytest.mark.parametrize("pattern", ["*.scan", "*.pledger-backup"])
def test_a_damaged_file_is_written_again_on_the_next_day(
    clerk: Clerk, stick: Path, pattern: str, harm: Callable[[Path], None]
) -> None:
    scan = add_scan(clerk)
    harm(next(stick.rglob(pattern)))
    assert MENDED not in said(clerk, "pupils")
    pass_a_day(clerk)
    assert MENDED in said(clerk, "pupils") and MENDED not in said(clerk, "workspace", "backup-folder")
    lose_computer(clerk, stick)
    assert scans_at(clerk) == {scan} and len(names_at(clerk)) == 3


@pytest.mark.parametrize("is_named", [False, True])
def test_the_command_for_the_folder_reads_the_backup_back(clerk: Clerk, stick: Path, is_named: bool) -> None:
    shutil.rmtree(next(stick.iterdir()))
    assert MENDED in said(clerk, "workspace", "backup-folder", *[stick] * is_named)


def test_many_scans_are_read_back_in_turns(
    clerk: Clerk, stick: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    scans = {add_scan(clerk, number) for number in range(4)}
    monkeypatch.setattr(renewal, "READ_BACK_BYTES", 4000)
    for path in stick.rglob("*.scan"):
        flip(path)
    for day in range(1, 4):
        monkeypatch.setattr(renewal, "_today", lambda _, day=day: day)
        clerk.type("pupils")
    lose_computer(clerk, stick)
    assert scans_at(clerk) == scans


@pytest.mark.parametrize("is_in_environment", [False, True])
def test_a_drive_that_hangs_holds_up_no_command(
    clerk: Clerk, stick: Path, monkeypatch: pytest.MonkeyPatch, is_in_environment: bool
) -> None:
    if is_in_environment:
        monkeypatch.setenv(system.BACKUP_VARIABLE, str(stick))
    with frozen(stick) as touched:
        clerk.type("pupils")
        assert touched == [], "nothing has changed"
        assert f"{stick} has not answered" in said(clerk, "enrol", "7a-09", "Новикова Ия", *NEWCOMER)
        assert OUT_OF_DATE in said(clerk, "pupils") and len(touched) == 1, "nobody waits a second time"
        for words in (["backup-folder"], ["backup"], ["restore"]):
            assert "has not answered" in clerk.type("workspace", *words, stick, code=None).stderr
    assert OUT_OF_DATE not in said(clerk, "pupils")
    lose_computer(clerk, stick)
    assert "7a-09" in names_at(clerk)


def test_a_shared_folder_that_hangs_holds_up_no_command(clerk: Clerk) -> None:
    colleague = joined(clerk, "clerk", "head")
    with frozen(clerk.folder / "shared"):
        assert "has not answered" in said(clerk, "enrol", "7a-09", "Новикова Ия", *NEWCOMER)
    meet(clerk, colleague)
    assert "7a-09" in names_at(colleague)


def test_a_school_that_backs_up_to_its_own_disk_goes_on_and_is_told(
    clerk: Clerk, stick: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(WorkspaceFolder, "is_trial", lambda _: False)
    assert "has not reached a backup" in said(clerk, "enrol", "7a-09", "Новикова Ия", *NEWCOMER)
    (other := tmp_path / "other").mkdir()
    monkeypatch.setenv(system.BACKUP_VARIABLE, str(other))
    moved = said(clerk, "pupils")
    assert "on the same disk" in moved and "no longer renewed" in moved
    lose_computer(clerk, other)
    assert "7a-09" in names_at(clerk)


def test_a_restored_computer_and_a_colleague_know_that_a_slip_was_cancelled(
    clerk: Clerk, stick: Path
) -> None:
    def lacking(of: Clerk) -> list[str]:
        with at_work(of) as session:
            pupils = without_slip(session.store, session.register.pupils.values(), session.now().date())
        return sorted(pupil.local_id for pupil in pupils)

    slips_of(clerk, "7a-01", "7a-02")
    with at_work(clerk) as session:
        pupil = session.known_pupil("7a-01")
        cancel_slip(session, pupil, family_of(session, pupil).slips[0], "lost")
    lose_computer(clerk, stick)
    colleague = colleague_of(clerk)
    exchange(clerk, colleague)
    assert lacking(clerk) == lacking(colleague) == ["7a-01", "7b-01"]


def test_the_tables_that_never_expire_are_those_without_records() -> None:
    """A new table here needs a second look: an erasure does not reach a copy of a backup."""
    kept = {name for name in tables_saved(Backup.AT_ONCE, Backup.ALONG) if not name.startswith("changes_of_")}
    expected = """announced_thefts backup_renewal cancelled_slips checked_after_theft colleagues emails
        import_mappings names_only naming_keys no_marks notices opened_slips queries recent_pupils register
        school_lists unknown_pupils unprinted_slips"""
    assert kept == set(expected.split())


class Accidents:
    """A clerk's work between accidents. The model is all that a command has confirmed as backed up."""

    def __init__(self, clerk: Clerk, stick: Path, seed: int) -> None:
        self.clerk = clerk
        self.stick = stick
        self.random = random.Random(seed)
        self.names = names_at(clerk)
        self.scans = set[bytes]()
        self.is_drive_whole = True

    def work(self) -> None:
        number = self.random.randrange(10**6)
        if self.random.random() < 0.5:
            self.scans.add(add_scan(self.clerk, number))
        else:
            self.names["7a-01"] = f"Алёна {self.random.choice(['Былинина', 'Громова', 'Дубова', 'Ершова'])}"
            rename(self.clerk, "7a-01", self.names["7a-01"])

    def cut(self) -> None:
        if files := sorted(path for path in self.stick.rglob("*") if path.is_file()):
            self.random.choice([cut, flip, Path.unlink])(self.random.choice(files))
        self.is_drive_whole = False

    def unplug(self) -> None:
        away = self.stick.rename(self.stick.with_name("away"))
        self.work()
        away.rename(self.stick)
        self.is_drive_whole = False

    def freeze(self) -> None:
        with frozen(self.stick):
            self.work()
        self.is_drive_whole = False

    def night(self) -> None:
        pass_a_day(self.clerk)
        assert OUT_OF_DATE not in said(self.clerk, "pupils")
        self.is_drive_whole = True

    def restore(self) -> None:
        """Lose the computer, but never while the drive is hit too."""
        if not self.is_drive_whole:
            self.night()
        [file] = self.stick.rglob("*.pledger-backup")
        copies = self.stick.with_name("copies")
        shutil.rmtree(copies, ignore_errors=True)
        shutil.copytree(self.stick, copies)
        source = self.random.choice([self.stick, copies, Path(shutil.copy(file, self.stick.parent))])
        lose_computer(self.clerk, source)
        self.night()


@pytest.mark.parametrize("seed", range(3))
def test_no_name_or_scan_is_lost_unless_both_copies_are_hit(clerk: Clerk, stick: Path, seed: int) -> None:
    life = Accidents(clerk, stick, seed)
    steps = [life.work, life.work, life.cut, life.unplug, life.freeze, life.night, life.restore] * 2
    for step in [*life.random.sample(steps, len(steps)), life.restore]:
        step()
        assert (names_at(clerk), scans_at(clerk)) == (life.names, life.scans), step.__name__
