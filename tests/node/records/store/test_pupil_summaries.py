"""Pupil summaries: the node judges by sealed summaries exactly as if it had opened all bodies."""

import contextlib
import tempfile
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from hypothesis import HealthCheck, Phase, given, settings
from hypothesis import strategies as st

from ledger.errors import StoreError
from ledger.origin import Place
from ledger.records.portfolio import (
    format_summary,
)
from ledger.tlog.merkle import leaf_hash
from node.own_log.sequencer import Sequencer
from node.records.intake.pupils import DISPLACED_MAX, SUMMARY_FORM
from node.records.store.datakeys import TAG_BYTES, KeyStore
from node.records.store.record_rows import RecordRows
from node.store.logs import StoredLeaf
from pledger.protocol.submission import Submission
from tests.support.agencies import mark
from tests.support.memory_ledger import family, portfolio_of, record
from tests.support.summary_school import (
    GRANTS,
    PUPILS,
    SummarySchool,
)

PLAIN = ("math", "physics", "project", "early project", "consent")
WORDS = (
    *("notice", "school-1", "school-2", "declined", "transfer", "consent withdrawn"),
    *("correct", "withdraw", "misfiled", "exam", "early enrolment", "other mark", "again", "again", *PLAIN),
)
FACTS = st.tuples(st.sampled_from(WORDS), st.sampled_from(PUPILS), st.integers(0, 7))
ENTRIES = st.tuples(st.sampled_from(sorted(GRANTS)), st.lists(FACTS, min_size=1, max_size=4))
STEPS = st.one_of(
    st.tuples(
        st.sampled_from(["commit", "commit", "commit", "undone"]), st.lists(ENTRIES, min_size=1, max_size=4)
    ),
    st.tuples(st.sampled_from(["restart", "erase", "expire", "era"]), st.integers(0, 7)),
)


@contextlib.contextmanager
def undone() -> Iterator[None]:
    """Let every commit fail at the last step while the block runs."""

    def fail(self: Sequencer, batch: object) -> None:
        raise StoreError("log.db: the disk is full")

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Sequencer, "_sign_checkpoint", fail)
        yield


@pytest.fixture
def school(tmp_path: Path) -> Iterator[SummarySchool]:
    made = SummarySchool(tmp_path)
    yield made
    made.node.close()


def take_step(school: SummarySchool, word: str, what: Any) -> None:
    """Take a step, and check verdicts and summaries against the bodies."""
    if word == "restart":
        school.restart()
    elif word == "era":
        school.begin_era()
    elif word == "expire":
        school.expire(*(made[-1 - what % len(made)] for made in school.made.values() if made))
    elif word == "erase":
        signed = [record for pupil in PUPILS for record in school.made[pupil]]
        school.bodies.eraser.erase([record.hash for record in signed[what : what + 1]])
    else:
        entries = [(clerk, school.entry(facts, clerk)) for clerk, facts in what]
        expected = school.verdicts(entries)
        with undone() if word == "undone" else contextlib.nullcontext():
            answers = school.refusals(*(entry for _, entry in entries))
        assert word == "undone" or answers == expected
    school.check_rows()


@pytest.mark.slow
@settings(max_examples=40, deadline=None, phases=[Phase.generate], suppress_health_check=list(HealthCheck))
@given(steps=st.lists(STEPS, min_size=2, max_size=10))
def test_the_node_judges_as_if_it_had_opened_every_body(steps: list[tuple[str, Any]]) -> None:
    """Verdicts and summaries stay true over batches, restarts, eras, undone commits and erasures."""
    with tempfile.TemporaryDirectory() as folder:
        school = SummarySchool(Path(folder))
        try:
            enrol(school, *PUPILS)
            for word, what in steps:
                take_step(school, word, what)
        finally:
            school.node.close()


def enrol(school: SummarySchool, *pupils: str) -> None:
    facts = [(word, pupil, 0) for pupil in pupils for word in ("notice", "school-1")]
    assert school.refusals(school.entry(facts)) == [[]]


def test_what_is_changed_and_changed_back_in_one_commit_is_stored_as_it_was(school: SummarySchool) -> None:
    """A second enrolment is withdrawn in the same batch."""
    enrol(school, "anna")
    again = school.entry([("school-1", "anna", 1)])
    assert school.refusals(again, school.entry([("withdraw", "anna", 0)])) == [[], []]
    school.check_rows()


def test_a_body_that_comes_back_is_not_hidden_by_a_summary_made_without_it(school: SummarySchool) -> None:
    """The log came back from the peers without its bodies."""
    enrol(school, "anna", "boris")
    notice_withdrawn = school.entry([("withdraw", "anna", 1)])
    assert school.refusals(notice_withdrawn) == [[]]
    _forget(school, notice_withdrawn)
    assert school.refusals(school.entry([("math", "anna", 0)])) == [[]]
    assert school.refusals(notice_withdrawn) == [[]]
    school.check_rows()
    late = [("clerk", school.entry([("physics", "boris", 0), ("physics", "anna", 0)]))]
    assert school.refusals(late[0][1]) == school.verdicts(late) == [["record.notice"]]


def _forget(school: SummarySchool, entry: Submission) -> None:
    """Delete an entry's private rows, as if the leaf had been fetched back from peers."""
    database = school.node.stores.database
    found = school.bodies.places.find(entry.private.records[0].hash)  # type: ignore[union-attr]
    assert found is not None
    places = "BETWEEN (SELECT place FROM body_entry WHERE entry_id = ?) AND "
    places += "(SELECT place FROM body_entry WHERE entry_id = ?) + 4095"
    with database.transaction():
        for table in ("portfolio", "record", "record_by_hash", "entry_by_id", "body_entry"):
            database.write(f"DELETE FROM {table} WHERE place {places}", (found.entry_id, found.entry_id))
        database.write("DELETE FROM summaries")
    school.restart()


def give_key(school: SummarySchool, pupil: str) -> None:
    """Give a family an opened slip."""
    slip, opened = family(pupil)
    entries = [
        school.agency.entry([slip], by="clerk", number=501),
        school.agency.entry([opened], by="system", number=502),
    ]
    assert school.refusals(*entries) == [[], []]


def of_another_branch(school: SummarySchool, word: str) -> Submission:
    """Return an entry about Anna whose bodies are stored, but which the log lacks."""
    owed, record_schema = school.entry([(word, "anna", 0)]), school.node.contents.record_schema
    assert owed.private is not None
    stored = school.admission._stored(
        owed.private, owed.entry.header.entry_id, record_schema, Place(1, 1 << 36)
    )
    with school.node.stores.database.transaction():
        school.bodies.put([stored], {})
    return owed


def test_what_a_batch_took_before_an_entry_of_another_branch_still_counts(school: SummarySchool) -> None:
    """The pupil is read anew after that entry, with the unwritten records of the batch."""
    enrol(school, "anna")
    owed = of_another_branch(school, "project")
    batch = [school.entry([("physics", "anna", 0)]), owed, school.entry([("physics", "anna", 1)])]
    assert school.refusals(*batch) == [[], [], ["record.identity"]]
    school.check_rows()


def test_what_a_batch_took_before_a_body_came_back_still_counts(school: SummarySchool) -> None:
    enrol(school, "anna", "boris")
    notice_withdrawn = school.entry([("withdraw", "boris", 1)])
    assert school.refusals(notice_withdrawn) == [[]]
    _forget(school, notice_withdrawn)
    batch = [school.entry([("physics", "anna", 0), ("math", "boris", 0)]), notice_withdrawn]
    late = school.entry([("physics", "anna", 1), ("physics", "boris", 0)])
    assert school.refusals(*batch, late) == [[], [], ["record.identity", "record.notice"]]


def test_the_first_record_of_a_batch_changes_what_the_next_may(school: SummarySchool) -> None:
    enrol(school, "anna")
    give_key(school, "anna")
    batch = [
        ("clerk", school.entry([("declined", "anna", 0)])),
        ("clerk", school.entry([("physics", "anna", 0)])),
        ("clerk", school.entry([("math", "vera", 0)])),
        ("clerk", school.entry([("notice", "vera", 0)])),
        ("other", school.entry([("math", "vera", 0)], by="other")),
        ("clerk", school.entry([("school-1", "vera", 0), ("math", "vera", 0)])),
        ("board", school.entry([("exam", "vera", 0)], by="board")),
        ("board", school.entry([("physics", "vera", 0)], by="board")),
    ]
    expected = school.verdicts(batch)
    assert [bool(refusals) for refusals in expected] == [False, True, True, False, True, False, False, True]
    assert school.refusals(*(entry for _, entry in batch)) == expected
    school.check_rows()


def test_one_fact_signed_twice_stands_once(school: SummarySchool) -> None:
    enrol(school, "anna", "boris")
    twice = school.entry([("math", "anna", 0), ("math", "boris", 0), ("math", "anna", 1)])
    first, second = (
        school.entry([("math", "anna", 2)]),
        school.entry([("math", "boris", 0), ("math", "anna", 3)]),
    )
    assert school.refusals(twice, first, second) == [["record.identity"], [], ["record.identity"]]
    school.check_rows()


def test_a_summary_goes_with_the_record_that_it_followed_from(school: SummarySchool) -> None:
    """No file may tell the day of an erased enrolment."""
    enrol(school, "anna")
    early = record("enrolment", number=77, period="2023/2024", date="2024-08-31")
    assert school.refusals(school.agency.entry([early], number=77)) == [[]]
    tag = school.keys.pseudonym_tag(early.pseudonym)
    database = school.node.stores.database
    before = database.row("SELECT data_key, sealed FROM summaries WHERE pseudonym = ?", (tag,))
    assert before is not None and b"2024-08-31" in school.bodies.summaries.read([tag]).get(tag, b"")
    school.bodies.eraser.erase([early.hash])
    school.check_rows()
    assert not isinstance(school.keys.key(before[0]), bytes)
    folder = school.agency.log_path.parent
    assert not [path for path in folder.iterdir() if path.is_file() and before[1][-24:] in path.read_bytes()]
    assert school.fold(early.pseudonym).first_enrolled == "2024-09-01"


def test_no_summary_is_left_under_a_key_that_outlives_the_record(school: SummarySchool) -> None:
    """A summary that was given up is blanked with the next erasure, so that no older copy opens it."""
    enrol(school, "anna")
    entry = school.entry([("school-1", "anna", 1)])
    assert school.refusals(entry) == [[]]
    record_hash = entry.private.records[0].hash  # type: ignore[union-attr]
    database = school.node.stores.database
    rows = database.rows("SELECT data_key FROM summaries")
    with database.transaction():
        database.write(
            "UPDATE record SET data_key = NULL, sealed = NULL WHERE record_hash = ?", (record_hash,)
        )
    assert school.refusals(entry) == [[]]
    school.bodies.eraser.erase([record_hash])
    assert not [number for (number,) in rows if isinstance(school.keys.key(number), bytes)]


def test_a_summary_made_under_other_eras_is_not_believed(school: SummarySchool) -> None:
    """An opening or a late branch may change what an entry of an earlier era means."""
    enrol(school, "anna")
    give_key(school, "anna")
    assert school.refusals(school.entry([("declined", "anna", 0)])) == [[]]
    pseudonym = portfolio_of("anna")
    false = (
        SUMMARY_FORM
        + pseudonym
        + b"\x00\x00"
        + format_summary(replace(school.fold(pseudonym).summary, is_declined=False))
    )
    with school.node.stores.database.transaction():
        rows = {school.keys.pseudonym_tag(pseudonym): false}
        school.bodies.summaries.put(rows, frozenset(), iter(school.keys.new_keys(1)))
    assert school.refusals(school.entry([("math", "anna", 0)])) == [[]]
    school.begin_era()
    assert school.refusals(school.entry([("physics", "anna", 0)])) == [["record.declined"]]
    school.check_rows()


def test_each_change_of_an_earlier_era_changes_the_revision_of_the_summaries(school: SummarySchool) -> None:
    enrol(school, "anna")
    school.begin_era()
    moved, store, first = school.node.contents.moved, school.node.stores.leaves, "test/district/1"
    assert moved is not None
    revisions = [moved.revision()]
    with school.node.stores.database.transaction():
        store.open_branch(first, "late", start=2)
        revisions.append(moved.revision())
        leaf = store.leaf(first, 2)
        store.append(first, [StoredLeaf(2, leaf, leaf_hash(leaf), None)], "late")
        revisions.append(moved.revision())
    assert len(set(revisions)) == 3


def test_an_entry_of_another_branch_changes_by_what_the_next_is_judged(school: SummarySchool) -> None:
    """The entry comes into the log without being judged, so the earlier summary is given up."""
    enrol(school, "anna")
    give_key(school, "anna")
    school.begin_era()
    owed = of_another_branch(school, "declined")
    assert school.refusals(school.entry([("math", "anna", 0)])) == [[]]
    assert school.refusals(owed) == [[]]
    assert school.refusals(school.entry([("physics", "anna", 0)])) == [["record.declined"]]
    school.check_rows()


def accept(school: SummarySchool, *words: str) -> None:
    """Record facts about Anna in turn, and check the summaries after each."""
    for word in words:
        assert school.refusals(school.entry([(word, "anna", 0)])) == [[]], word
        school.check_rows()


@pytest.mark.parametrize("is_repaired", [False, True])
def test_a_known_fact_is_compared_with_its_live_record(school: SummarySchool, is_repaired: bool) -> None:
    """The mark is corrected, withdrawn, recorded anew, and withdrawn in the batch that repeats it."""
    enrol(school, "anna")
    if is_repaired:
        school.begin_era()
    accept(school, "math", "correct", "withdraw", "other mark")
    batch = [school.entry([(word, "anna", 0)]) for word in ("withdraw", "math", "math")]
    assert school.refusals(*batch) == [[], [], ["record.identity"]]
    school.check_rows()


def test_a_record_that_is_stored_but_does_not_count_holds_no_fact(school: SummarySchool) -> None:
    enrol(school, "anna")
    school.begin_era()
    of_another_branch(school, "math")
    accept(school, "physics", "math")


@pytest.mark.slow
def test_a_known_fact_is_judged_right_after_more_corrections_than_a_row_lists(school: SummarySchool) -> None:
    enrol(school, "anna")
    marks = [mark("anna", f"s{number}", number=number) for number in range(DISPLACED_MAX + 1)]
    school.enter(*marks, number=901)
    school.made["anna"] += marks[::-1]
    school.enter(*(school.record("withdraw", "anna", 2 * which) for which in range(len(marks))), number=902)
    school.check_rows()
    accept(school, "math")


def test_equal_tags_do_not_make_two_facts_the_same(
    school: SummarySchool, monkeypatch: pytest.MonkeyPatch
) -> None:
    enrol(school, "anna")
    monkeypatch.setattr(KeyStore, "identity_tag", lambda *_: bytes(TAG_BYTES))
    accept(school, "math", "physics")


def test_enrolments_and_notices_change_the_summary_as_they_change_the_portfolio(
    school: SummarySchool,
) -> None:
    """An earlier enrolment moves the first day, a later does not, and a pupil who left gets no enrolment."""
    accept(school, "notice", "school-1", "early enrolment")
    assert school.refusals(school.entry([("school-1", "anna", 1)])) == [[]]
    accept(school, "transfer")
    back = record("enrolment", number=88)
    assert school.refusals(school.agency.entry([back], number=88)) == [["record.enrolment"]]


def test_a_summary_outlives_expired_marks_under_a_new_key(school: SummarySchool) -> None:
    enrol(school, "anna")
    accept(school, "math", "correct", "physics")
    row = school.row_of("anna")
    [(number,)] = school.node.stores.database.rows("SELECT data_key FROM summaries")
    school.expire(school.made["anna"][-1])
    assert school.row_of("anna") == row != b""
    assert not isinstance(school.keys.key(number), bytes)
    school.check_rows()


@pytest.mark.parametrize(
    ("words", "expired"),
    [
        pytest.param(("early enrolment",), -1, id="the_first_enrolment"),
        pytest.param(("math", "correct"), -1, id="a_correction"),
        pytest.param(("math", "correct"), -2, id="a_corrected_mark"),
        pytest.param(("math", "declined"), -2, id="a_mark_beside_a_wish"),
    ],
)
def test_a_summary_goes_with_an_expired_record_that_it_may_depend_on(
    school: SummarySchool, words: tuple[str, ...], expired: int
) -> None:
    enrol(school, "anna")
    give_key(school, "anna")
    accept(school, *words)
    school.expire(school.made["anna"][expired])
    assert school.row_of("anna") == b""
    school.check_rows()


def decrypted_by(school: SummarySchool, entry: Submission, monkeypatch: pytest.MonkeyPatch) -> int:
    """Return how many records the node decrypts to check an entry, and then to accept it."""
    assert entry.private is not None
    places = list[int]()
    decrypt = RecordRows.body
    with monkeypatch.context() as patch:
        patch.setattr(RecordRows, "body", lambda *given: places.append(given[1]) or decrypt(*given))
        assert not any(school.judged(*entry.private.records).values())
        assert school.refusals(entry) == [[]]
    school.check_rows()
    return len(places)


@pytest.mark.parametrize("is_repaired", [False, True])
@pytest.mark.parametrize("word", ["withdraw", "misfiled", "correct", "rename"])
def test_a_withdrawal_or_a_correction_decrypts_only_its_fact(
    school: SummarySchool, monkeypatch: pytest.MonkeyPatch, word: str, is_repaired: bool
) -> None:
    enrol(school, "anna")
    if is_repaired:
        school.begin_era()
    school.enter(*(mark("anna", f"s{number}", number=number) for number in range(30)), number=901)
    accept(school, "math")
    renamed = mark("anna", "physics", number=902, supersedes=school.made["anna"][-1].hash)
    entry = (
        school.agency.entry([renamed], number=902) if word == "rename" else school.entry([(word, "anna", 0)])
    )
    assert decrypted_by(school, entry, monkeypatch) <= 3  # for the check, the commit and the ending


def test_a_record_is_replaced_only_once(school: SummarySchool) -> None:
    """The second withdrawal comes in the same commit, and the third in a later one."""
    enrol(school, "anna")
    accept(school, "math")
    first, second, third = (
        school.entry([(word, "anna", n)]) for n, word in enumerate(("withdraw", "misfiled", "misfiled"))
    )
    assert school.refusals(first, second) == [[], ["record.supersedes"]]
    assert school.refusals(third) == [["record.supersedes"]]
    school.check_rows()


def test_a_correction_cannot_repeat_another_fact(school: SummarySchool) -> None:
    enrol(school, "anna")
    accept(school, "math", "physics")
    assert school.refusals(school.entry([("correct", "anna", 0)])) == [["record.identity"]]


def test_a_record_of_another_pupil_cannot_be_replaced(
    school: SummarySchool, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Two pupils may have the same tag."""
    monkeypatch.setattr(KeyStore, "pseudonym_tag", lambda *_: bytes(TAG_BYTES))
    enrol(school, "anna")
    accept(school, "math")
    enrol(school, "boris")
    foreign = mark("boris", number=901, value="4", supersedes=school.made["anna"][-1].hash)
    assert school.refusals(school.agency.entry([foreign], number=901)) == [["record.supersedes"]]


def test_the_withdrawal_of_a_notice_reaches_the_summary(school: SummarySchool) -> None:
    accept(school, "notice", "withdraw")
    assert school.refusals(school.entry([("school-1", "anna", 0)])) == [["record.notice"]]
