"""`pledger.workspace.backup.renewal`: the backup folder follows each change of a name or a scan."""

import shutil
from pathlib import Path

import pytest

from pledger.base import system
from pledger.workspace.backup import renewal
from pledger.workspace.backup.file import BackupReader
from pledger.workspace.store.encrypted import SealedStore
from pledger.workspace.store.outbox import Outbox
from pledger.workspace.sync.colleagues import refetch
from tests.support.agencies import Nodes
from tests.support.clerks import (
    RESULTS,
    ROSTER,
    Clerk,
    awards,
    clerk_of,
    colleague_of,
    exchange,
    grant,
    live_records,
    other_marks,
)
from tests.support.disk_failures import fill
from tests.support.family_slips import slips_of
from tests.support.moved_clock import MovedClock
from tests.support.office_client import unlocked_office
from tests.support.office_pages import ALENA, PHOTO, TIHON, award_with_photo
from tests.support.pupil_changes import rename
from tests.support.school_staff import joined

pytestmark = pytest.mark.slow

OUT_OF_DATE = "the backup of the names is out of date"


@pytest.fixture
def stick(clerk: Clerk, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The clerk's backup folder."""
    monkeypatch.delenv(system.BACKUP_VARIABLE)
    (folder := tmp_path / "d'Artagnan's флешка").mkdir()
    clerk.type("workspace", "backup-folder", folder)
    return folder


def files_in(folder: Path) -> dict[Path, tuple[int, int]]:
    """Return inode and size of each file. A file that is written again has another inode."""
    return {path: (path.stat().st_ino, path.stat().st_size) for path in folder.rglob("*") if path.is_file()}


def enrol(clerk: Clerk, *words: str) -> str:
    """Enrol one more pupil, and return all that the command prints."""
    terms = ("--since", "2026-09-01", "--how", "new", "--notice", "model", "--shown-on", "2026-09-01")
    if "--offline" in words:
        clerk.type("enrol", "--print-notice")
    return clerk.type("enrol", "7a-09", "Новикова Ия", "--class", "7а", *terms, *words).output


def after_disk_death(clerk: Clerk, backup: Path) -> dict[str, str]:
    """Delete the workspace, restore the backup, and return the names by local id."""
    shutil.rmtree(clerk.home)
    clerk.type("workspace", "restore", backup)
    return names_at(clerk)


def names_at(clerk: Clerk) -> dict[str, str]:
    return {local_id: pupil.name for local_id, pupil in clerk.register().pupils.items()}


def scans_at(clerk: Clerk) -> list[bytes]:
    return list(Outbox(clerk.store).scans.all())


def attach_photo(clerk: Clerk, *names: str) -> None:
    with unlocked_office(clerk.home) as office:
        for name in names:
            award_with_photo(office, name)


def test_a_new_name_and_a_colleague_s_pupil_reach_the_backup(clerk: Clerk, stick: Path) -> None:
    colleague = colleague_of(clerk)
    enrol(colleague)
    exchange(colleague, clerk)
    rename(clerk, "7a-01", "Былинина Алёна")
    names = after_disk_death(clerk, stick)
    assert (names["7a-01"], names["7a-09"]) == ("Былинина Алёна", "Новикова Ия")


@pytest.mark.parametrize("is_sent", [False, True])
def test_an_offline_enrolment_reaches_the_backup(clerk: Clerk, stick: Path, is_sent: bool) -> None:
    """The entry may be sent later, while the drive is away."""
    enrol(clerk, "--offline")
    away = stick.rename(stick.with_name("away"))
    if is_sent:
        clerk.type("outbox", "send")
    assert after_disk_death(clerk, away)["7a-09"] == "Новикова Ия"
    clerk.type("outbox", "send")
    assert "7a-09" in clerk.settled().pupils and len(live_records(clerk, "enrolment")) == 4


def test_records_cause_no_renewal_and_do_not_enlarge_it(clerk: Clerk, stick: Path) -> None:
    joined(clerk, "clerk")
    attach_photo(clerk, ALENA)
    before = files_in(stick)
    clerk.type("import", "--yes", clerk.file("marks.csv", other_marks(RESULTS, 1)))
    clerk.type("import", "--yes", clerk.file("awards.csv", awards(300)))
    assert files_in(stick) == before
    rename(clerk, "7a-01", "Былинина Алёна")
    after = files_in(stick)
    [old], [new] = before.keys() - after.keys(), after.keys() - before.keys()
    assert after.pop(new)[1] <= before.pop(old)[1] + 2 * 4096, "a page of SQLite for each new note"
    assert after == before and len(after) == 1, "the scan is not written again"


def test_a_class_list_renews_the_backup_once(clerk: Clerk, stick: Path) -> None:
    [before] = files_in(stick)
    names = ("Громов Лев", "Дубова Яна", "Ершов Ким")
    rows = [f"8a-0{number};{name};basic;8;new;2026-09-01;8а" for number, name in enumerate(names)]
    assert clerk.enrol(roster="\n".join([ROSTER.splitlines()[0], *rows]))["enrolled"] == 3
    [after] = files_in(stick)
    assert int(after.stem) == int(before.stem) + 1


def test_without_the_drive_work_goes_on_and_the_backup_catches_up(clerk: Clerk, stick: Path) -> None:
    away = stick.rename(stick.with_name("away"))
    assert OUT_OF_DATE not in clerk.type("pupils").output, "nothing has changed"
    assert OUT_OF_DATE in enrol(clerk, "--backup-folder", str(stick)) and not stick.exists()
    assert "connect its drive" in clerk.type("pupils").stderr
    with unlocked_office(clerk.home) as office:
        assert OUT_OF_DATE in office.get("classes") and "the backup is out of date" in office.get("signed")
    away.rename(stick)
    assert OUT_OF_DATE not in clerk.type("pupils").output
    with unlocked_office(clerk.home) as office:
        assert OUT_OF_DATE not in office.get("classes")
    assert "7a-09" in after_disk_death(clerk, stick)


def test_the_empty_mount_point_of_a_drive_gets_no_backup(
    clerk: Clerk, stick: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (drive := stick.with_name("drive")).mkdir()
    with monkeypatch.context() as mounted:
        mounted.setattr(system, "is_on_one_disk", lambda *_: False)
        said = clerk.type("workspace", "backup-folder", drive).stderr
    assert "same disk" not in said and "no longer renewed" in said
    shutil.rmtree(next(drive.iterdir()))
    assert "connect its drive" in enrol(clerk) and list(drive.iterdir()) == []


@pytest.mark.usefixtures("stick")
def test_a_full_drive_keeps_the_last_backup(clerk: Clerk, small_disk: Path) -> None:
    clerk.type("workspace", "backup-folder", small_disk)
    filler = fill(small_disk)
    before = files_in(small_disk)
    assert "the disk is full" in enrol(clerk) and files_in(small_disk) == before
    filler.unlink()
    assert OUT_OF_DATE not in clerk.type("pupils").output
    assert "7a-09" in after_disk_death(clerk, small_disk)


@pytest.mark.parametrize("step", ["begin_backup", "note_names_saved"])
def test_a_crash_leaves_a_whole_backup_and_the_next_command_finishes(
    clerk: Clerk, stick: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, step: str
) -> None:
    def crash(*_: object) -> None:
        raise SystemExit

    with monkeypatch.context() as patch:
        patch.setattr(renewal, step, crash)
        with pytest.raises(SystemExit):
            rename(clerk, "7a-01", "Былинина Алёна")
    left = shutil.copytree(stick, tmp_path / "left")
    assert OUT_OF_DATE not in clerk.type("pupils").output
    assert after_disk_death(clerk, stick)["7a-01"] == "Былинина Алёна"
    assert len(after_disk_death(clerk, left)) == 3


def test_an_older_copy_of_the_workspace_never_replaces_a_newer_backup(
    clerk: Clerk, stick: Path, tmp_path: Path
) -> None:
    saved = clerk.ask("workspace", "backup", tmp_path)["backup"]
    enrol(clerk)
    rename(clerk, "7a-01", "Былинина Алёна")
    before = files_in(stick)
    assert "7a-09" not in after_disk_death(clerk, Path(saved))
    assert "restore it here first" in clerk.type("pupils").stderr and files_in(stick) == before
    clerk.type("workspace", "restore", stick)
    assert OUT_OF_DATE not in clerk.type("pupils").output
    assert (names_at(clerk)["7a-01"], names_at(clerk)["7a-09"]) == ("Былинина Алёна", "Новикова Ия")


def test_a_folder_with_both_kinds_of_backup_gives_unsent_lists_and_the_latest_names(
    clerk: Clerk, stick: Path
) -> None:
    clerk.type("import", "--yes", clerk.file("marks.csv", other_marks(RESULTS, 1)), "--offline")
    clerk.type("workspace", "backup", stick)
    rename(clerk, "7a-01", "Былинина Алёна")
    assert after_disk_death(clerk, stick)["7a-01"] == "Былинина Алёна"
    assert clerk.ask("outbox", "send")["recorded"] == 2


def test_two_workspaces_share_a_folder(clerk: Clerk, stick: Path) -> None:
    [own] = stick.iterdir()
    colleague = colleague_of(clerk)
    colleague.type("workspace", "backup-folder", stick)
    rename(colleague, "7a-01", "Былинина Алёна")
    shutil.rmtree(clerk.home)
    assert str(own) in " ".join(clerk.type("workspace", "restore", stick, code=2).stderr.split())
    clerk.type("workspace", "restore", own)
    assert names_at(clerk)["7a-01"] == "Сказкина Алёна"


@pytest.mark.parametrize("has_new_key", [False, True])
def test_a_restored_scan_waits_for_its_record(
    clerk: Clerk, stick: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, has_new_key: bool
) -> None:
    """Each round of the download fetches a single pupil, and the backup is renewed in between."""
    attach_photo(clerk, "Придумов Елисей")
    monkeypatch.setattr(refetch, "ROUND_S", 0)
    restored = Clerk(clerk.agency, clerk.name, tmp_path / "new")
    if has_new_key:
        grant(clerk.agency, "successor")
        restored = clerk_of(clerk.agency, tmp_path / "new", "successor")
    assert restored.ask("workspace", "restore", stick)["to_fetch"] == 2
    assert (
        live_records(restored, "contest_award") == [] and len(list(stick.rglob("*.scan"))) == 1 + has_new_key
    )
    restored.type("outbox", "send")
    [award] = live_records(restored, "contest_award")
    assert Outbox(restored.store).scans.of(award) == PHOTO


def test_a_damaged_scan_is_named_and_the_rest_is_restored(clerk: Clerk, stick: Path) -> None:
    attach_photo(clerk, ALENA)
    [scan] = stick.rglob("*.scan")
    scan.write_bytes(scan.read_bytes()[:-1])
    shutil.rmtree(clerk.home)
    assert "missing or damaged in the backup: 1" in clerk.type("workspace", "restore", stick).stdout
    assert len(names_at(clerk)) == 3


@pytest.mark.parametrize("is_shared", [False, True])
def test_an_erased_scan_leaves_the_backup_and_comes_back_from_no_older_copy(
    clerk: Clerk, stick: Path, tmp_path: Path, nodes: Nodes, monkeypatch: pytest.MonkeyPatch, is_shared: bool
) -> None:
    """A team's diploma stays while another pupil's record names it."""
    attach_photo(clerk, ALENA, *[TIHON] * is_shared)
    older = shutil.copytree(stick, tmp_path / "older")
    slips_of(clerk, "7a-01")[0].open().ask("erase", {"kinds": ["contest_award"], "period": ""})
    MovedClock(monkeypatch, clerk.agency, nodes).later(8)
    clerk.type("outbox", "send")
    assert scans_at(clerk) == [PHOTO], "the workspace hides it for 30 days"
    assert len(list(stick.rglob("*.scan"))) == is_shared
    after_disk_death(clerk, older)
    assert scans_at(clerk) == [PHOTO] * is_shared


def test_the_backup_is_encrypted_and_has_no_record(clerk: Clerk, stick: Path, tmp_path: Path) -> None:
    attach_photo(clerk, ALENA)
    assert not any(
        secret in path.read_bytes() for path in files_in(stick) for secret in (PHOTO, ALENA.encode())
    )
    [path] = stick.rglob("*.pledger-backup")
    names = SealedStore(tmp_path / "names.db", clerk.signer)
    with path.open("rb") as stream:
        reader = BackupReader(stream, path)
        list(reader.read("description", clerk.signer))
        names.path.write_bytes(b"".join(reader.read("names", clerk.signer)))
        assert stream.read() == b""
    assert Outbox(names).ids() == []
