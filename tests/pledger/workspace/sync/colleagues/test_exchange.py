"""Colleagues of a school work on with each other's records, also after a lost key."""

import os
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from ledger.errors import LedgerError, VerificationError
from ledger.governance.authorization import Author
from ledger.log.leaf import make_leaf
from ledger.records.private_entry import PrivateBodies, sign_private
from ledger.records.record import Record
from ledger.tlog.checkpoint import Checkpoint, sign_checkpoint
from ledger.tlog.merkle import leaf_hash
from ledger.tlog.proof import TlogProof, format_proof
from node.records.access.refetch import Refetch
from pledger.protocol.refetch import RecordOrigin
from pledger.protocol.submission import Submission
from pledger.workspace.model.pupil import enrolled_by_two
from pledger.workspace.store.local.colleagues import Terms, read_colleagues, set_folder, write_colleagues
from pledger.workspace.store.outbox import OutboxEntry
from pledger.workspace.sync.catch_up import catch_up
from pledger.workspace.sync.colleagues.adding import add_by_code, add_colleague
from pledger.workspace.sync.colleagues.exchange import exchange
from pledger.workspace.sync.colleagues.file import BYTES_MAX as FILE_BYTES_MAX
from pledger.workspace.sync.colleagues.file import ColleagueFile, open_colleague_file, seal_colleague_file
from pledger.workspace.sync.colleagues.merge import add_file
from pledger.workspace.sync.colleagues.outgoing import names_for
from pledger.workspace.sync.colleagues.shared_folder import KEPT_DAYS
from pledger.workspace.tasks.recording.corrections import DEFAULT_REASON, Corrector, record_corrections
from tests.support.agencies import Nodes
from tests.support.clerks import Clerk, clerk_of, file_for, grant, live_records, stopped_node
from tests.support.lying_node import lying_node
from tests.support.memory_ledger import key, record
from tests.support.pupil_changes import at_work, join, move_up, rename
from tests.support.staff_workspace import UNIT

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("two_marks")]


@pytest.fixture
def folder(clerk: Clerk, colleague: Clerk, tmp_path: Path) -> Path:
    """A folder through which both clerks share their records."""
    path = tmp_path / "drive"
    path.mkdir()
    for own, partner in ((clerk, colleague), (colleague, clerk)):
        with at_work(own) as session:
            known = add_colleague(session, bytes.fromhex(partner.key), partner.name)
            write_colleagues(session.store, replace(known, folder=str(path)))
    return path


def look(*clerks: Clerk) -> int:
    """Let each clerk's office look into the folder in turn; return how many entries the last clerk took."""
    for clerk in clerks:
        with at_work(clerk) as session:
            catch_up(session)
            taken = exchange(session)
    return taken


def marks(clerk: Clerk) -> list[Record]:
    """Return the live marks on this computer."""
    return live_records(clerk, "subject_result")


def everything_on(clerk: Clerk) -> list[OutboxEntry]:
    with at_work(clerk) as session:
        return [*session.outbox.entries(), *session.shared.entries()]


def test_names_marks_and_corrections_reach_both_clerks_through_the_folder(
    clerk: Clerk, colleague: Clerk, folder: Path
) -> None:
    look(clerk)
    assert look(colleague) == 2, "the class list, and the marks"
    assert colleague.register().pseudonyms() == clerk.register().pseudonyms()
    assert sorted(mark.fields["value"] for mark in marks(colleague)) == ["4", "5"]
    with at_work(colleague) as session:
        old = next(mark for mark in marks_in(session.shared.entries()) if mark.fields["value"] == "4")
        corrector = Corrector(session)
        correction = corrector.correct(
            corrector.find(old.hash.hex()), {"value": "3"}, DEFAULT_REASON, "by hand"
        )
        assert record_corrections(session, [correction]).recorded == 1
    look(colleague, clerk)
    assert sorted(mark.fields["value"] for mark in marks(clerk)) == ["3", "5"]
    assert not list(folder.rglob("*.pledger")), "what is taken is deleted"


def test_the_name_of_a_file_confirms_no_guess_about_the_class_register(
    clerk: Clerk, colleague: Clerk, folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Two computers that send the same names call their files differently."""
    monkeypatch.setattr(
        "pledger.workspace.sync.colleagues.shared_folder.register_file", lambda _: ColleagueFile()
    )
    digests = set[str]()
    for member in (clerk, colleague):
        look(member)
        digests |= {path.name.split("-")[1] for path in folder.glob("*/names-*")}
    assert len(digests) == 2


@pytest.mark.parametrize("forged", [None, b"", bytes(64), bytes(65)])
def test_files_that_somebody_deletes_from_the_folder_are_written_again(
    clerk: Clerk, colleague: Clerk, folder: Path, forged: bytes | None
) -> None:
    """Only the reader can acknowledge a file."""
    look(clerk)
    for path in list(folder.rglob("*.pledger")):
        path.unlink()
        if forged is not None:
            path.with_suffix(".read").write_bytes(forged)
    assert look(clerk, colleague) == 2, "the class list, and the marks"
    assert colleague.register().pseudonyms() == clerk.register().pseudonyms()
    look(clerk, clerk)
    assert [path.name for path in (folder / colleague.key[:16]).iterdir()] == ["here"], "nothing comes twice"


def test_a_record_that_is_shown_again_follows_through_the_folder(
    clerk: Clerk, colleague: Clerk, folder: Path
) -> None:
    with lying_node(marks(clerk)[0].hash):
        look(clerk, colleague, clerk)
        assert len(marks(colleague)) == 1
    look(clerk, colleague)
    assert len(marks(colleague)) == 2


def marks_in(entries: list[OutboxEntry]) -> list[Record]:
    return [record for entry in entries for record in entry.records if record.kind == "subject_result"]


def test_what_the_node_has_destroyed_is_hidden_on_all_computers_and_leaves_the_folder(
    clerk: Clerk, colleague: Clerk, folder: Path, nodes: Nodes
) -> None:
    """The record also leaves a file that a colleague has not taken yet."""
    look(clerk, colleague)
    marks_before = {mark.pseudonym: mark.hash for mark in marks(colleague)}
    erased = marks_before[clerk.register().pupils["7a-01"].pseudonym]
    late = clerk_of(clerk.agency, colleague.home.with_name("late"), "late")
    grant(clerk.agency, "late")
    with at_work(clerk) as session:
        add_colleague(session, bytes.fromhex(late.key), "late")
    look(clerk)
    assert holds(folder, late, erased)
    with stopped_node(clerk.agency, nodes) as node:
        node.stores.bodies.eraser.erase([erased])
    nodes.serve(clerk.agency)
    look(colleague)
    assert erased not in {record.hash for stored in everything_on(colleague) for record in stored.records}
    look(clerk)
    assert not holds(folder, late, erased)
    assert holds(
        folder, late, next(record_hash for record_hash in marks_before.values() if record_hash != erased)
    )


def holds(folder: Path, reader: Clerk, record: bytes) -> bool:
    """Return whether a file for this reader in the folder has a record."""
    signer = key(f"{reader.agency.name} {reader.name}")
    files = [open_colleague_file(path.read_bytes(), signer) for path in folder.rglob("*.pledger")]
    return any(
        candidate.hash == record for file in files for stored in file.entries for candidate in stored.records
    )


def test_a_forged_foreign_or_repeated_file_changes_nothing(
    clerk: Clerk, colleague: Clerk, folder: Path
) -> None:
    """Somebody who can write into the folder must not be able to give a mark."""
    look(clerk)
    own = folder / colleague.key[:16]
    good = {path.name: path.read_bytes() for path in own.glob("*.pledger")}
    look(colleague)
    before = everything_on(colleague), colleague.register()
    reader = bytes.fromhex(colleague.key)
    with at_work(clerk) as session:
        entry = next(entry for entry in session.outbox.entries() if marks_in([entry]))
    largest = max(good.values(), key=len)
    files = {
        "repeated": good.values(),
        "by a stranger": [sealed(ColleagueFile(entries=(entry,)), "stranger", reader)],
        "damaged": [*damaged(largest), b"", b"text"],
    }
    for name, contents in files.items():
        for number, data in enumerate(contents):
            (own / f"{name} {number}.pledger").write_bytes(data)
    look(colleague)
    assert (everything_on(colleague), colleague.register()) == before


def damaged(data: bytes) -> list[bytes]:
    """Return the bytes cut off, and with single bits changed."""
    places = range(0, len(data), len(data) // 40)
    return [data[:-1], *(data[:at] + bytes([data[at] ^ 1]) + data[at + 1 :] for at in places)]


def test_an_entry_that_the_log_does_not_have_is_not_taken_from_a_colleague(
    clerk: Clerk, colleague: Clerk, folder: Path
) -> None:
    """The colleague's key signs each file, and the entry is new on the other computer."""
    class_list, entry = sorted(everything_on(clerk), key=lambda entry: bool(marks_in([entry])))
    assert entry.submission.private is not None
    bodies = replace(entry.submission.private, records=class_list.records[: len(entry.records)])
    other_records = replace(entry, submission=replace(entry.submission, private=bodies))

    def take(entry: OutboxEntry) -> int:
        file = ColleagueFile(entries=(entry,))
        with at_work(colleague) as session:
            return add_file(session, sealed(file, "district clerk", bytes.fromhex(colleague.key))).entries

    for forged, reason in (
        (other_records, "records in an entry .* do not match"),
        (replace(entry, receipt=class_list.receipt), "receipt"),
        (replace(entry, receipt=None), "receipt"),
    ):
        with pytest.raises(LedgerError, match=reason):
            take(forged)
    assert take(entry) == 1


def with_forged_receipt(true: OutboxEntry, invented: Record, by: str, *, is_signed: bool) -> OutboxEntry:
    """Return an entry that no node has seen, with a receipt by the stolen log key."""
    header = true.submission.entry.header
    bodies = PrivateBodies(padding_seed=bytes(32), records=(invented,))
    entry = sign_private(
        bodies, signer=key(by), ledger_id=header.ledger_id, agency="district", created_day=header.created_day
    )
    if not is_signed:
        entry = replace(entry, signature=bytes(64))
    leaf = make_leaf(entry, prev=bytes(32), received_hour=header.created_day * 24).raw
    head = Checkpoint(origin="test/district/1", size=1, root=leaf_hash(leaf))
    proof = TlogProof(extra=leaf, index=0, hashes=(), checkpoint=sign_checkpoint(head, key("district log")))
    submission = Submission(entry=entry, private=bodies)
    return OutboxEntry(
        submission=submission, created_ms=true.created_ms, state="accepted", receipt=format_proof(proof)
    )


def test_a_colleague_with_a_log_key_plants_nothing(clerk: Clerk, colleague: Clerk, folder: Path) -> None:
    """The node supports her too: it shows the grants of every author."""
    look(clerk, colleague)
    grant(clerk.agency, "teacher", role="subject_teacher", kinds=("attendance_summary",))
    before = everything_on(colleague)
    true = before[0]
    honest_origin = Refetch.origin

    def take(invented: Record, by: str, *, is_signed: bool = True) -> int:
        def origin(self: Refetch, asker: Author, _: bytes) -> RecordOrigin | None:
            answer = honest_origin(self, asker, true.records[0].hash)
            grants = self.staff_keys.grants_at(key(by).public_key, {UNIT})
            leaves = [[self.sequencer.leaf_at(placed.place).raw, scope] for placed, scope in grants]
            return answer and RecordOrigin(answer.padding_seed, answer.hashes, tuple(leaves), answer.cards)

        file = ColleagueFile(entries=(with_forged_receipt(true, invented, by, is_signed=is_signed),))
        with at_work(colleague) as session, pytest.MonkeyPatch.context() as patch:
            patch.setattr(Refetch, "origin", origin)
            return add_file(session, sealed(file, "district clerk", bytes.fromhex(colleague.key))).entries

    mark = record(subject_title="Invented")
    with pytest.raises(VerificationError, match="not signed by its author"):
        take(mark, "district clerk", is_signed=False)
    for invented, by in (
        (mark, "never granted"),
        (mark, "district teacher"),
        (mark, "district system"),
        (record(value="six"), "district clerk"),
    ):
        with pytest.raises(VerificationError, match="invalid, or its author had no right"):
            take(invented, by)
    assert everything_on(colleague) == before
    assert take(mark, "district clerk") == 1, "only the faults above were refused"


def test_a_file_waits_until_the_node_can_show_its_authors_rights(
    clerk: Clerk, colleague: Clerk, folder: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    look(clerk)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Refetch, "origin", lambda *_: None)
        assert look(colleague) == 0
    assert "rights cannot be checked" in " ".join(capsys.readouterr().err.split()) and not marks(colleague)
    assert look(colleague) == 2


def sealed(file: ColleagueFile, writer: str, reader: bytes) -> bytes:
    return seal_colleague_file(file, key(writer), reader)


def test_only_staff_of_the_school_is_named(clerk: Clerk, colleague: Clerk) -> None:
    with at_work(clerk) as session:
        with pytest.raises(LedgerError, match="this key has no rights"):
            add_colleague(session, key("stranger").public_key, "a stranger")
        with pytest.raises(LedgerError, match="your own key"):
            add_colleague(session, session.signer.public_key, "myself")
        grant(clerk.agency, "elsewhere", unit="school-2")
        with pytest.raises(LedgerError, match="this key has no rights"):
            add_colleague(session, key("district elsewhere").public_key, "another school")
    grant(clerk.agency, "clerk", unit="school-2")  # nor may a clerk of both schools name that key
    with at_work(clerk) as session, pytest.raises(LedgerError, match="this key has no rights"):
        add_colleague(session, key("district elsewhere").public_key, "another school")


def test_who_lost_the_key_gets_names_and_records_back(clerk: Clerk, colleague: Clerk, folder: Path) -> None:
    """The colleague also has the records that the lost key signed."""
    look(clerk, colleague)
    grant(clerk.agency, "new")
    new = clerk_of(clerk.agency, clerk.home.with_name("new"), "new")
    with at_work(colleague) as session:
        add_colleague(session, bytes.fromhex(new.key), "the same with a new key")
        data = file_for(session, bytes.fromhex(new.key))
    with at_work(new) as session:
        with pytest.raises(VerificationError, match="not added"):
            add_file(session, data)
        taken = add_file(session, data, bytes.fromhex(colleague.key))
    assert (taken.entries, len(taken.pupils)) == (2, 3)
    assert {mark.hash for mark in marks(new)} == {mark.hash for mark in marks(clerk)}


def test_a_first_file_moves_known_pupils_to_their_new_class(
    clerk: Clerk, colleague: Clerk, folder: Path
) -> None:
    """The clerk has never had a file from the colleague."""
    with at_work(clerk) as session:
        data = file_for(session, bytes.fromhex(colleague.key))
    with at_work(colleague) as session:
        add_file(session, data)
    move_up(colleague, "7а", "7б", "2026-10-01")
    look(colleague, clerk)
    assert clerk.classes()["7a-01"] == "7б"


def test_names_alone_have_no_record(clerk: Clerk, colleague: Clerk) -> None:
    """An examination office gets only the chosen classes, with their pseudonyms."""
    with at_work(clerk) as session:
        data = names_for(session, bytes.fromhex(colleague.key), [(UNIT, "7б")]).data
    with at_work(colleague) as session:
        assert add_file(session, data, bytes.fromhex(clerk.key)).entries == 0
    assert list(colleague.register().pupils) == ["7b-01"]
    assert colleague.register().pseudonyms()["7b-01"] == clerk.register().pseudonyms()["7b-01"]
    assert everything_on(colleague) == []


def test_files_that_nobody_takes_are_deleted_after_a_month(
    clerk: Clerk, colleague: Clerk, folder: Path
) -> None:
    """A colleague who comes back later still gets the records."""
    look(clerk)
    own = folder / colleague.key[:16]
    assert len(list(own.glob("*.pledger"))) == 3
    assert all(path.stat().st_mode & 0o044 == 0o044 for path in own.glob("*.pledger")), (
        "other users read them"
    )
    later = datetime.now(UTC) + timedelta(days=KEPT_DAYS + 1)
    with at_work(clerk) as session:
        session.now = lambda: later
        exchange(session)
    assert not [path for path in own.glob("*.pledger") if not path.name.startswith("names")]
    look(colleague, clerk)
    assert look(colleague) == 2


def test_a_newcomer_whom_two_have_enrolled_is_noticed(clerk: Clerk, colleague: Clerk, folder: Path) -> None:
    """Only a person knows whether the two pupils are the same child."""
    look(clerk, colleague)
    roster = "name;class;class_level;entry_type;date\nЛужайкин Савва Ильич;7а;7;new;2026-09-01\n"
    for computer in (clerk, colleague):
        computer.enrol("--offline", roster=roster)  # or the second would learn of the first
    for computer in (clerk, colleague):
        computer.type("outbox", "send")
    look(clerk, colleague)
    [(first, second)] = enrolled_by_two(colleague.register().pupils)
    assert first.name == second.name == "Лужайкин Савва Ильич" and first.pseudonym != second.pseudonym
    assert second.local_id == f"{first.local_id}-2"


def test_what_is_no_file_of_a_colleague_does_not_stop_the_others(
    clerk: Clerk, colleague: Clerk, folder: Path
) -> None:
    """The folder has a pipe, a folder, a dead link, a huge file, and files with odd content."""
    look(clerk)
    own = folder / colleague.key[:16]
    (own / "0-folder.pledger").mkdir()
    os.mkfifo(own / "0-pipe.pledger")
    (own / "0-link.pledger").symlink_to(own / "nothing")
    with (own / "0-huge.pledger").open("wb") as stream:
        stream.truncate(FILE_BYTES_MAX + 1)
    reader = bytes.fromhex(colleague.key)
    with at_work(clerk) as session:
        entry = next(entry for entry in session.outbox.entries() if marks_in([entry]))
    odd = [replace(entry, labels=(1, 2)), replace(entry, created_ms=2**62), replace(entry, gone=("",))]  # type: ignore[arg-type]
    for number, odd_entry in enumerate(odd):
        data = sealed(ColleagueFile(entries=(odd_entry,)), "district clerk", reader)
        (own / f"0-odd-{number}.pledger").write_bytes(data)
    assert look(colleague) == 2
    assert marks(colleague) == marks(clerk)


def test_records_of_another_school_are_not_taken(clerk: Clerk, colleague: Clerk, folder: Path) -> None:
    """A clerk of two schools must not give the records of a school to colleagues at the other school."""
    grant(clerk.agency, "elsewhere", unit="school-2")
    elsewhere = clerk_of(clerk.agency, clerk.home.with_name("elsewhere"), "elsewhere", unit="school-2")
    elsewhere.enrol()
    file = ColleagueFile(entries=tuple(elsewhere.entries()))
    data = sealed(file, "district clerk", bytes.fromhex(colleague.key))
    with at_work(colleague) as session, pytest.raises(VerificationError, match="another organisation"):
        add_file(session, data)
    assert everything_on(colleague) == []


def test_who_is_no_colleague_any_more_gets_and_gives_nothing(
    clerk: Clerk, colleague: Clerk, folder: Path
) -> None:
    """After the last day the folder is empty, and no name is taken."""
    look(clerk, colleague, clerk)
    rename(clerk, "7a-02", "Небывалов Тихон Второй")
    look(clerk)
    own = folder / colleague.key[:16]
    assert len(list(own.glob("*.pledger"))) == 1
    with at_work(clerk) as session:
        known = read_colleagues(session.store)
        ended = replace(known.all[0], until="2024-01-01")
        write_colleagues(session.store, known.with_colleague(ended))
    look(clerk)
    assert list(own.glob("*.pledger")) == []
    rename(colleague, "7a-01", "Другая Алёна")
    look(colleague, clerk)
    assert clerk.register().pupils["7a-01"].name == "Сказкина Алёна"
    with at_work(clerk) as session:
        known = read_colleagues(session.store)
        again = replace(known.all[0], until="")
        write_colleagues(session.store, known.with_colleague(again))
    look(clerk)
    assert len(list(own.glob("*.pledger"))) == 3, "who is a colleague again gets all"


def test_a_child_enrolled_twice_is_the_same_child_on_all_computers(
    clerk: Clerk, colleague: Clerk, folder: Path
) -> None:
    """Two clerks gave the same local id to two newcomers, so the computers have different local ids."""
    rows = "local_id;name;stage;class_level;entry_type;date;class\n7a-09;{};basic;7;new;2026-09-01;7а\n"
    look(clerk, colleague)
    clerk.enrol(roster=rows.format("Небылицына Аглая"))
    colleague.enrol("--offline", roster=rows.format("Присказкин Фрол"))
    colleague.type("outbox", "send")
    look(clerk, colleague, clerk, colleague)
    aglaya, tikhon = (clerk.register().pupils[local_id].pseudonym for local_id in ("7a-09", "7a-02"))
    join(clerk, "7a-09", "7a-02")
    look(clerk, colleague)
    for computer in (clerk, colleague):
        with at_work(computer) as session:
            second = session.register.with_pupil(tikhon)
            assert second is not None and second.alias_of
            assert session.child(second.local_id).pseudonym == aglaya


def test_an_older_file_brings_no_older_name_back(clerk: Clerk, colleague: Clerk, folder: Path) -> None:
    """Somebody who can write into the folder may have kept older files.

    A newer file has another name, because the reader deletes a file after reading it.
    """
    look(clerk)
    own = folder / colleague.key[:16]
    old = {path: path.read_bytes() for path in own.glob("names*.pledger")}
    rename(clerk, "7a-01", "Премудрова Алёна")
    look(clerk)
    [newer] = own.glob("names*.pledger")
    assert newer not in old
    look(colleague)
    for path, data in old.items():
        path.write_bytes(data)
    look(colleague)
    assert colleague.register().pupils["7a-01"].name == "Премудрова Алёна"


def test_a_colleague_s_copy_of_an_earlier_name_does_not_undo_a_later_name(
    clerk: Clerk, colleague: Clerk, folder: Path
) -> None:
    look(clerk, colleague, clerk)
    rename(clerk, "7a-01", "Премудрова Алена")
    look(clerk, colleague)
    rename(clerk, "7a-01", "Премудрова Алёна")
    look(clerk, colleague, clerk, colleague)
    for computer in (clerk, colleague):
        assert computer.register().pupils["7a-01"].name == "Премудрова Алёна"


def test_a_file_that_cannot_be_kept_changes_nothing(clerk: Clerk, colleague: Clerk) -> None:
    """A class register that names a portfolio twice could not be opened again."""
    with at_work(clerk) as session:
        whole = open_colleague_file(
            file_for(session, bytes.fromhex(colleague.key)), key("district colleague")
        )
    first = replace(whole.pupils[0], local_id="7a-77")
    data = sealed(
        replace(whole, pupils=(*whole.pupils, first)), "district clerk", bytes.fromhex(colleague.key)
    )
    with at_work(colleague) as session, pytest.raises(LedgerError):
        add_file(session, data, bytes.fromhex(clerk.key))
    assert everything_on(colleague) == []
    assert not colleague.register().pupils


def test_an_enrolment_that_was_taken_back_stays_so(clerk: Clerk, colleague: Clerk, folder: Path) -> None:
    """A new name from the colleague does not bring the pupil back."""
    look(clerk, colleague, clerk)
    pupil = clerk.register().pupils["7b-01"]
    assert pupil.enrolment is not None
    with at_work(clerk) as session:
        name = pupil.enrolment.record.hex()
        corrector = Corrector(session)
        correction = corrector.withdraw(corrector.find(name), DEFAULT_REASON, "by hand")
        assert record_corrections(session, [correction]).recorded == 1
    assert "7b-01" not in clerk.register().pupils
    rename(colleague, "7b-01", "Придумов Елисей Первый")
    look(colleague, clerk, colleague, clerk)
    for computer in (clerk, colleague):
        assert "7b-01" not in computer.register().pupils


def test_the_last_day_is_a_day(clerk: Clerk, tmp_path: Path) -> None:
    """Text that is no ISO date would sort behind all days."""
    with at_work(clerk) as session:
        set_folder(session.store, tmp_path)
        with pytest.raises(LedgerError, match="is not a date"):
            add_by_code(session, "CODE", Terms(name="colleague", until="31.12.2024"))
