"""`node.admin.backups.backup`: backups are complete, encrypted, and useless a month after an erasure."""

import contextlib
import datetime
import shutil
import sqlite3
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from cli.commands.agency.agency_prompts import copy_check
from ledger.errors import Conflict, Malformed, StoreError, VerificationError, WrongPassphrase
from ledger.verify.ledger import quiet
from node.admin.backups import backup, backup_file
from node.admin.backups.backup import back_up, backups_in, check_backup, place_warnings
from node.admin.folder.file_checks import damage_findings
from node.admin.repair.restore import plan_restore, staged_backup
from node.admin.server.doctor import examine_directory
from node.directory.config import load_config
from node.directory.stored_passphrase import store_passphrase
from node.records.store.wrapping_keys import GONE_AFTER_DAYS, RENEWED_AFTER_DAYS
from node.service.node import Node, open_node
from node.store import postgres as postgres_module
from node.store.database import Row
from node.store.sqlite import SqliteDatabase
from pledger.base import system
from tests import clock
from tests.support.agencies import PASSPHRASE, Agency, found_agencies, mark, put_empty_databases
from tests.support.canaries import ERASED, KEPT, ON, certificate
from tests.support.damaged_bytes import flip_bit
from tests.support.memory_ledger import HOUR
from tests.support.operator_commands import ask, say
from tests.support.postgres_server import PostgresServer
from tests.support.remedies import ending
from tests.support.school import Parent, School
from tests.support.staff_requests import HOUR_MS, MS_PER_DAY, NOW_MS, take

pytestmark = pytest.mark.slow

MADE = 1_800_000_000


@pytest.fixture
def running(tmp_path: Path) -> Iterator[tuple[Agency, Node]]:
    """Yield an agency and a running node with a pupil, and make a folder for backups."""
    yield from _run(found_agencies(tmp_path)["district"])


def _run(agency: Agency) -> Iterator[tuple[Agency, Node]]:
    node = agency.node()
    take(node, agency, agency.grant(), agency.enrol("anna"))
    (agency.directory.parent / "backups").mkdir()
    yield agency, node
    node.close()


def back_up_now(agency: Agency, name: str = "one") -> tuple[Path, Path]:
    """Make a backup, and return the file and the folder of keys."""
    base = agency.directory.parent
    file, keys = base / "backups" / f"{name}.backup", base / "apart"
    back_up(agency.config(), PASSPHRASE, file, keys, MADE)
    return file, keys


def restore(file: Path, keys: Path, passphrase: str, directory: Path) -> None:
    """Unpack a backup, without a new era."""
    plan = plan_restore(directory, datetime.datetime.now(datetime.UTC))
    with staged_backup(plan, file, keys, passphrase, None, copies=copy_check(is_ignored=False, yes=False)):
        pass


def night(agency: Agency, day: int, disk: Path | None = None, keep: int = backup.KEEP) -> Path:
    """Make the backup of a day in January under its usual name, and return the file."""
    base = agency.directory.parent
    file = (disk or base / "backups") / f"district-2027-01-{day:02}-030000.backup"
    back_up(agency.config(), PASSPHRASE, file, base / "apart", MADE, keep=keep)
    return file


def findings(agency: Agency) -> dict[str, dict[str, str]]:
    """Return the doctor's findings by state, except that no node answers and the tests have one disk."""
    found = ask("node", "doctor", "--dir", agency.directory, code=None)["findings"]
    usual = ("start", "busy", "backup_place")
    return {finding["state"]: finding for finding in found if finding["state"] not in usual}


def test_a_backup_of_a_running_node_has_all_that_was_recorded(
    running: tuple[Agency, Node], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Entries arrive between the copies of the two databases."""
    (agency, node), copy_to = running, SqliteDatabase.copy_to

    def copy(database: SqliteDatabase, path: Path) -> None:
        copy_to(database, path)
        marks = [mark("anna", f"{path.stem}-{at}") for at in range(200)]
        take(node, agency, agency.entry(marks, number=len(path.stem)))

    monkeypatch.setattr(SqliteDatabase, "copy_to", copy)
    file, keys = back_up_now(agency)
    found = check_backup(file, keys, PASSPHRASE, quiet)
    assert (found.report.verdict, found.size, found.made) == ("verified", 3, MADE)
    assert found.records == {"held": 3, "erased": 0, "missing": 0}
    assert node.own.sequencer.state.size == 5
    assert list(file.parent.iterdir()) == [file]


def test_a_killed_backup_blocks_nothing_and_a_running_one_is_left_alone(running: tuple[Agency, Node]) -> None:
    agency, base = running[0], running[0].directory.parent
    left = [base / "backups" / ".district.new" / "log.db", base / "apart" / ".keys.new" / "data.key"]
    for path in left:
        path.parent.mkdir(parents=True)
        path.write_bytes(b"half")
    with backup._only_backup(agency.config().data), pytest.raises(Conflict, match="another backup"):
        back_up_now(agency)
    assert all(path.exists() for path in left)
    back_up_now(agency)
    assert not any(path.parent.exists() for path in left)


def test_a_damaged_key_file_never_replaces_its_last_good_copy(running: tuple[Agency, Node]) -> None:
    """The doctor needs no passphrase for this, and its command mends the file."""
    agency, node = running
    good, keys = back_up_now(agency)
    path, before = agency.directory / "keys" / "data.key", (keys / "data.key").read_bytes()
    flip_bit(path, 40)
    [found] = examine_directory(agency.directory, None, MADE).findings[:1]
    assert found.state == "file" and str(keys / "data.key") in found.command
    with pytest.raises(StoreError, match=r"data\.key is damaged"):
        back_up_now(agency, "two")
    assert (keys / "data.key").read_bytes() == before and list(good.parent.iterdir()) == [good]
    assert check_backup(good, keys, PASSPHRASE, quiet).records["held"] == 3
    assert set(findings(agency)) == {"file", "backup"}
    subprocess.run(found.command, shell=True, check=True)
    node.close()
    agency.node().close()
    back_up_now(agency, "two")
    assert findings(agency) == {}


def test_a_copy_that_is_damaged_or_too_old_is_not_named_as_the_remedy(school: School, parent: Parent) -> None:
    agency = school.agency
    (agency.directory.parent / "backups").mkdir()
    school.enter(certificate("anna", ERASED), number=300)
    assert isinstance(parent.ask("erase", kinds=["certificate"], period=""), dict)
    _, keys = back_up_now(agency)
    for day in (1, ON, ON + RENEWED_AFTER_DAYS):
        school.node.records.enter_journal(NOW_MS + day * MS_PER_DAY + HOUR_MS)
    for path in (
        agency.directory / "keys" / "data.key",
        agency.directory / "keys" / "node.key",
        keys / "node.key",
    ):
        flip_bit(path, 40)
    states = [finding.state for finding in damage_findings(agency.directory, agency.config(), None)]
    assert states == ["keys", "keys"]


def test_a_backup_that_does_not_read_back_replaces_nothing(
    running: tuple[Agency, Node], monkeypatch: pytest.MonkeyPatch
) -> None:
    agency, pack = running[0], backup_file.pack
    good = night(agency, 1)

    def pack_badly(files: dict[str, Path], target: Path, *rest: Any) -> dict[str, int]:
        sizes = pack(files, target, *rest)
        flip_bit(target, 5000)
        return sizes

    monkeypatch.setattr(backup, "pack", pack_badly)
    with pytest.raises(VerificationError):
        night(agency, 2, keep=1)
    assert list(good.parent.iterdir()) == [good]


def test_a_backup_of_a_damaged_record_is_refused_and_told(running: tuple[Agency, Node]) -> None:
    agency, node = running
    good = night(agency, 1)
    [(sealed,)] = node.stores.database.rows("SELECT sealed FROM record ORDER BY place LIMIT 1")
    node.close()
    flip_bit(agency.log_path, agency.log_path.read_bytes().index(sealed) + 20)
    with pytest.raises(StoreError, match=r"data/log\.db is damaged: a record of entry 2"):
        night(agency, 2, keep=1)
    assert list(good.parent.iterdir()) == [good]
    assert set(findings(agency)) == {"healing"}
    assert "pledger repair " in findings(agency)["healing"]["do"]


def test_backups_of_an_empty_database_push_out_no_good_one(running: tuple[Agency, Node]) -> None:
    agency, node = running
    good = night(agency, 1)
    node.close()
    agency.log_path.unlink()
    put_empty_databases(agency.config())
    agency.node(found=False).close()
    with pytest.raises(StoreError, match="this node has signed 3"):
        night(agency, 2, keep=1)
    assert list(good.parent.iterdir()) == [good]


def test_a_backup_that_is_cut_short_leads_to_the_newest_good_one(running: tuple[Agency, Node]) -> None:
    agency, _ = running
    oldest, good, damaged, newest = (night(agency, day) for day in range(1, 5))
    whole = newest.read_bytes()
    damaged.write_bytes(whole[:-1])
    base = agency.directory.parent
    for size in (*range(0, 150, 7), len(whole) // 2, len(whole) - 1):
        newest.write_bytes(whole[:size])
        with pytest.raises((Malformed, VerificationError), match=f"the newest good backup: {good}$"):
            restore(newest, base / "apart", PASSPHRASE, base / "restored")
    oldest.unlink()
    good.unlink()
    with pytest.raises(VerificationError, match="no good backup beside it"):
        restore(newest, base / "apart", PASSPHRASE, base / "restored")
    assert not (base / "restored").exists()


def test_only_the_newest_backups_of_this_agency_stay(running: tuple[Agency, Node]) -> None:
    """A clock that was wrong has left a backup with a later name than the new one."""
    agency, disk = running[0], running[0].directory.parent / "backups"
    foreign = [disk / "district-7-2027-01-01-030000.backup", disk / "district-before-the-upgrade.backup"]
    for path in foreign:
        path.write_bytes(b"")
    made = [night(agency, day, keep=2) for day in (2, 3, 4)]
    assert set(disk.iterdir()) == {*foreign, *made[1:]}
    earlier = night(agency, 1, keep=1)
    assert set(disk.iterdir()) == {*foreign, earlier}


def fill_but(disk: Path, free_bytes: float) -> None:
    """Fill a disk until so many bytes are left."""
    (disk / "filler").write_bytes(bytes(shutil.disk_usage(disk).free - int(free_bytes)))


def test_a_disk_for_two_and_a_half_backups_always_has_the_newest(
    running: tuple[Agency, Node], small_disk: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """With room for one and a half, the last good backup stays and the doctor says why no other comes."""
    agency = running[0]
    for name in ("_BLOCK_BYTES", "_PIECE_BYTES"):  # as small beside these databases as beside real ones
        monkeypatch.setattr(backup_file, name, 4096)
    size = night(agency, 1, small_disk).stat().st_size
    fill_but(small_disk, 1.5 * size)
    made = [night(agency, day, small_disk) for day in (2, 3, 4)]
    assert sorted(small_disk.glob("*.backup")) == made[1:]
    for path in (made[1], small_disk / "filler"):
        path.unlink()
    fill_but(small_disk, size / 2)
    with pytest.raises(StoreError, match="full"):
        night(agency, 5, small_disk)
    assert sorted(small_disk.iterdir()) == [made[2], small_disk / "filler"]
    assert "the disk is full" in findings(agency)["backup"]["text"]


def test_no_room_is_made_at_the_cost_of_the_last_backup_that_opens(
    running: tuple[Agency, Node], small_disk: Path
) -> None:
    good, rotten = (night(running[0], day, small_disk) for day in (1, 2))
    flip_bit(rotten, 5000)
    fill_but(small_disk, good.stat().st_size / 2)
    with pytest.raises(StoreError, match="full"):
        night(running[0], 3, small_disk)
    assert good.exists()


def test_a_backup_and_its_check_need_no_room_on_the_node_s_disk(
    tmp_path: Path, small_disk: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The folder for temporary files is on the same nearly full disk."""
    agency = found_agencies(tmp_path)["district"]
    agency.change_config('data = "data"', f'data = "{small_disk / "data"}"')
    agency.node().close()
    (tmp_path / "backups").mkdir()
    fill_but(small_disk, 100_000)
    monkeypatch.setattr(tempfile, "tempdir", str(small_disk))
    file = night(agency, 1, tmp_path / "backups")
    assert (small_disk / "data" / "log.db").stat().st_size > 100_000
    (small_disk / "filler").unlink()
    fill_but(small_disk, file.stat().st_size * 0.8)
    assert check_backup(file, tmp_path / "apart", PASSPHRASE, quiet).size == 1
    assert list(file.parent.iterdir()) == [file]


def test_the_doctor_names_the_age_of_the_last_good_backup(running: tuple[Agency, Node]) -> None:
    agency = running[0]
    age_s = 40 * 86_400 + 60
    assert findings(agency) == {}
    clock.set_age(agency.directory / "opening.entry", age_s)
    assert "there is no record of any backup" in findings(agency)["backup"]["text"]
    back_up_now(agency)
    assert findings(agency) == {}
    assert "backup was made less than an hour ago" in say(
        "node", "doctor", "--dir", agency.directory, code=None
    )
    clock.set_age(agency.config().data / "last.backup", age_s)
    assert "made 40 days ago" in findings(agency)["backup"]["text"]
    with ending("backup", agency) as remedy:
        remedy.type("pledger node backup")


@pytest.mark.parametrize("there", ["lost+found", "keys", "an older restore"])
def test_a_backup_is_restored_onto_a_mount_point(
    running: tuple[Agency, Node], small_disk: Path, there: str
) -> None:
    file, keys = back_up_now(running[0])
    if there == "an older restore":
        restore(file, keys, PASSPHRASE, small_disk)
    else:
        (small_disk / there).mkdir()
    restore(file, keys, PASSPHRASE, small_disk)
    with contextlib.closing(open_node(load_config(small_disk), PASSPHRASE, is_vouched=True)) as node:
        assert node.own.sequencer.state.size == 3


def test_a_damaged_list_of_erasures_restores_nothing(running: tuple[Agency, Node], tmp_path: Path) -> None:
    agency, node = running
    node.stores.bodies.eraser.erase([mark("anna").hash])
    file, keys = back_up_now(agency)
    flip_bit(keys / "erased.txt", 30)
    with pytest.raises(StoreError, match="line 1 is damaged"):
        restore(file, keys, PASSPHRASE, tmp_path / "new")
    night(agency, 2)
    restore(file, keys, PASSPHRASE, tmp_path / "new")


def test_a_copy_of_a_key_file_that_a_cloud_folder_made_stays_behind(running: tuple[Agency, Node]) -> None:
    """The copy would open records that were erased since."""
    own = running[0].directory / "keys"
    copy = own / "data (conflicted copy).key"
    copy.write_bytes((own / "data.key").read_bytes())
    _, keys = back_up_now(running[0])
    assert {path.name for path in own.iterdir()} - {path.name for path in keys.iterdir()} == {copy.name}


def test_nothing_in_it_is_readable_and_a_changed_one_leaves_nothing(
    running: tuple[Agency, Node], tmp_path: Path
) -> None:
    file, keys = back_up_now(running[0])
    whole, other = file.read_bytes(), tmp_path / "other.backup"
    assert not [word for word in (b"district", b"SQLite", b"node.toml") if word in whole]
    places = [0, 20, 30, 96, 100, 120, 130, len(whole) // 2, len(whole) - 1]
    changed = [whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1 :] for at in places]
    for data in (*changed, whole[:-1], whole[:121], whole[:60], b"", whole + b"\0"):
        other.write_bytes(data)
        with pytest.raises((Malformed, VerificationError, StoreError)):
            restore(other, keys, PASSPHRASE, tmp_path / "new")
        assert not (tmp_path / "new").exists()
    with pytest.raises(WrongPassphrase):
        restore(file, keys, "another passphrase", tmp_path / "new")


def test_a_backup_of_many_pieces_is_no_backup_without_its_last(
    running: tuple[Agency, Node], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The backup is cut off where a piece ends, or two pieces are exchanged."""
    monkeypatch.setattr(backup_file, "_PIECE_BYTES", 512)  # the archive ends before its last piece
    file, keys = back_up_now(running[0])
    whole, size = file.read_bytes(), 512 + 17
    first = len(backup_file._MAGIC) + 8 + 72 + 24
    pieces = [whole[at : at + size] for at in range(first, len(whole), size)]
    assert len(pieces) > 20
    restore(file, keys, PASSPHRASE, tmp_path / "whole")
    for changed in (pieces[:-1], [pieces[0], pieces[2], pieces[1], *pieces[3:]]):
        file.write_bytes(whole[:first] + b"".join(changed))
        with pytest.raises(VerificationError, match="cut short"):
            restore(file, keys, PASSPHRASE, tmp_path / "new")


def test_a_restored_node_never_goes_on_in_its_era(running: tuple[Agency, Node], tmp_path: Path) -> None:
    agency, node = running
    file, keys = back_up_now(agency)
    take(node, agency, agency.entry([mark("anna", "art")], number=1))
    restore(file, keys, PASSPHRASE, tmp_path / "new")
    again = open_node(load_config(tmp_path / "new"), PASSPHRASE, is_vouched=True)
    answer = again.own.waiting
    again.close()
    assert answer is not None and "restored" in answer


def test_what_is_there_is_not_overwritten(running: tuple[Agency, Node], tmp_path: Path) -> None:
    """Backups and foreign keys are kept, and a backup never lies beside its keys."""
    agency, _ = running
    file, keys = back_up_now(agency)
    before = {path: path.read_bytes() for path in tmp_path.rglob("*.*") if path.is_file()}
    with pytest.raises(Conflict, match="already exists"):
        back_up_now(agency)
    for place in (file.parent, file.parent / "keys", file.parent.parent):
        with pytest.raises(Malformed, match="would be stored together"):
            back_up(agency.config(), PASSPHRASE, file.with_name("two.backup"), place, MADE)
    other = found_agencies(tmp_path / "elsewhere", ("sport",))["sport"]
    other.node().close()
    with pytest.raises(Conflict, match="belongs to another node"):
        back_up(other.config(), PASSPHRASE, file.with_name("two.backup"), keys, MADE)
    assert {path: path.read_bytes() for path in before} == before
    assert list(file.parent.iterdir()) == [file]


def test_a_database_outside_of_the_folder_is_not_touched_by_a_check(
    running: tuple[Agency, Node], tmp_path: Path
) -> None:
    """A restoration uses the place that ``node.toml`` names, if that place is empty."""
    agency, node = running
    node.close()
    place = tmp_path / "large disk"
    (agency.directory / "data").rename(place)
    agency.change_config('data = "data"', f'data = "{place}"')
    before = {path: path.read_bytes() for path in place.glob("*.db")}
    file, keys = back_up_now(agency)
    assert check_backup(file, keys, PASSPHRASE, quiet).size == 3
    with pytest.raises(Conflict, match=r"\.db already exists"):
        restore(file, keys, PASSPHRASE, tmp_path / "new")
    assert {path: path.read_bytes() for path in place.glob("*.db")} == before
    shutil.rmtree(place)
    restore(file, keys, PASSPHRASE, tmp_path / "newer")
    assert sorted(path.name for path in place.iterdir()) == ["keys.db", "log.db"]


def test_an_erasure_reaches_every_backup_within_its_days(school: School, parent: Parent) -> None:
    """A restored backup destroys the record again, and 30 days later no older backup opens."""
    base = school.agency.directory.parent
    (base / "backups").mkdir()
    school.take(school.agency.entry([certificate("anna", ERASED), certificate("boris", KEPT)], number=300))
    old, keys = back_up_now(school.agency, "old")
    known = check_backup(old, keys, PASSPHRASE, quiet).records
    assert isinstance(parent.ask("erase", kinds=["certificate"], period=""), dict)
    for day in (1, ON, ON + RENEWED_AFTER_DAYS):
        assert school.node.records.enter_journal(NOW_MS + day * MS_PER_DAY + HOUR_MS)
    newer, _ = back_up_now(school.agency, "newer")
    found = check_backup(old, keys, PASSPHRASE, quiet).records
    assert found == known | {"held": known["held"] - 1, "erased": known["erased"] + 1}
    school.node.records.enter_journal(NOW_MS + (ON + GONE_AFTER_DAYS) * MS_PER_DAY)
    back_up_now(school.agency, "newest")
    with pytest.raises(StoreError, match="since been erased"):
        check_backup(old, keys, PASSPHRASE, quiet)
    assert check_backup(newer, keys, PASSPHRASE, quiet).records["missing"] == 0


def test_a_backup_that_reads_while_the_wrapping_key_changes_shuts_nothing(
    school: School, parent: Parent
) -> None:
    school.enter(certificate("anna", ERASED), number=300)
    assert isinstance(parent.ask("erase", kinds=["certificate"], period=""), dict)
    school.node.records.enter_journal(NOW_MS + ON * MS_PER_DAY)
    reader = sqlite3.connect(school.agency.config().data / "keys.db", isolation_level=None)
    reader.execute("BEGIN")
    reader.execute("SELECT count(*) FROM data_keys").fetchall()
    school.node.stores.keys_database._run("PRAGMA busy_timeout = 0")
    with pytest.raises(StoreError, match="reading the database"):
        school.node.records.enter_journal(NOW_MS + (ON + RENEWED_AFTER_DAYS) * MS_PER_DAY)
    reader.close()
    new = [certificate("boris", f"{KEPT}-{at}") for at in range(300)]
    for _ in range(2):
        school.take(school.agency.entry(new, number=301), hour=HOUR + 24 * 30)
        assert {school.node.stores.bodies.state(record.hash) for record in new} == {"held"}
        school.restart()


@pytest.fixture
def on_server(tmp_path: Path, postgres: PostgresServer) -> Iterator[tuple[Agency, Node]]:
    """Yield the same as `running`, with databases on a server."""
    agency = found_agencies(tmp_path)["district"]
    postgres.keep(agency.directory)
    agency.change_config("log_store =", '"log_store" =')  # TOML allows both spellings
    yield from _run(agency)


def test_a_node_on_a_server_is_backed_up_while_it_runs_and_restored_to_files(
    on_server: tuple[Agency, Node], tmp_path: Path
) -> None:
    """A check of the backup leaves the running node alone."""
    agency, node = on_server
    file, keys = back_up_now(agency)
    take(node, agency, agency.enrol("boris", number=1))
    found = check_backup(file, keys, PASSPHRASE, quiet)
    assert (found.size, found.records["held"], found.records["missing"]) == (3, 3, 0)
    assert node.stores.renew_lease()
    restore(file, keys, PASSPHRASE, tmp_path / "new")
    assert load_config(tmp_path / "new").log_database == (tmp_path / "new" / "data" / "log.db").resolve()


def test_the_commands_say_what_comes_next(running: tuple[Agency, Node], tmp_path: Path) -> None:
    agency, keys = running[0], tmp_path / "apart"
    made = ask("node", "backup", "--dir", agency.directory, "--to", tmp_path / "backups", "--keys", keys)
    found = ask("node", "restore", made["backup"], "--keys", keys, "--check")
    assert (found["size"], found["report"]["verdict"]) == (3, "verified")
    store_passphrase(tmp_path / "other", "the passphrase of another node")
    check = ("node", "restore", made["backup"], "--keys", keys, "--check", "--dir", tmp_path / "other")
    assert "does not unlock" in say(*check, code=1) and not (tmp_path / "other").exists()
    ask("node", "restore", made["backup"], "--keys", keys, "--dir", tmp_path / "new")
    doctor = ask("node", "doctor", "--dir", tmp_path / "new", code=3)
    assert "restored" in {finding["state"] for finding in doctor["findings"]}
    ask("node", "restore", made["backup"], "--keys", keys, code=2)


def test_a_backup_on_the_disk_that_it_replaces_is_told(
    running: tuple[Agency, Node], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The command also warns of a disk that should be mounted and is not."""
    words = ("node", "backup", "--dir", running[0].directory, "--keys", tmp_path / "apart", "--to")
    assert [
        warning.partition(" is on ")[2][:25] for warning in ask(*words, tmp_path / "backups")["warnings"]
    ] == ["the same disk as the node"] * 2
    (tmp_path / "fstab").write_text(f"# disks\n/dev/sdb1 {tmp_path / 'backups'} ext4 defaults 0 2\n")
    monkeypatch.setattr(system, "MOUNTS", tmp_path / "fstab")
    assert [tmp_path / "backups"] == [system.unmounted_above(tmp_path / "backups" / "district")]
    assert place_warnings(running[0].config(), [Path("/dev")]) == [], "always another file system"


def test_a_large_table_on_a_server_is_backed_up(
    on_server: tuple[Agency, Node], monkeypatch: pytest.MonkeyPatch
) -> None:
    """The server must not wait in a transaction while the copy is read back."""
    agency, _ = on_server
    pages = SqliteDatabase.pages

    def read_slowly(database: SqliteDatabase, sql: str) -> Iterator[list[Row]]:
        time.sleep(0.3 if "FROM leaf" in sql else 0)
        yield from pages(database, sql)

    monkeypatch.setitem(postgres_module._SETTINGS, "idle_in_transaction_session_timeout", "200ms")
    monkeypatch.setattr(SqliteDatabase, "pages", read_slowly)
    assert check_backup(*back_up_now(agency), PASSPHRASE, quiet).size == 3


def test_a_backup_from_the_future_is_the_first_to_go(tmp_path: Path) -> None:
    paths = [tmp_path / f"district-{year}-01-01-000000.backup" for year in (2099, 2001, 2002)]
    for path in paths:
        path.touch()
    assert backups_in(tmp_path, "district") == paths
