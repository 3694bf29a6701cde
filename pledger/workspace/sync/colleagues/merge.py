"""Merges a colleague's file into the workspace: checks its entries, and decides which names change."""

from collections.abc import Collection, Iterable, Sequence, Set
from dataclasses import dataclass, replace

from ledger.errors import VerificationError
from ledger.records.requests import KEY_KIND
from pledger.workspace.model.pupil import Pupil
from pledger.workspace.store.from_node.hidden import SETTLED, note_slip_events
from pledger.workspace.store.from_node.missing import NAMES_ONLY, note_names_saved
from pledger.workspace.store.from_node.thefts import note_checked
from pledger.workspace.store.local.colleagues import (
    Colleague,
    note_naming_keys,
    read_colleagues,
    write_colleagues,
)
from pledger.workspace.store.local.edits import Editor, Setting
from pledger.workspace.store.local.excused_marks import NO_MARKS
from pledger.workspace.store.local.families import CANCELLED, note_slips
from pledger.workspace.store.local.feed_cases import (
    drop_erased_rows,
    note_case_decisions,
    receive_lists,
    short_digest,
)
from pledger.workspace.store.local.subjects import note_decisions, note_subjects
from pledger.workspace.store.outbox import OutboxEntry
from pledger.workspace.store.register import is_ahead, merge_pupils, with_own_ids
from pledger.workspace.sync.colleagues.authorship import ReceivedEntry, check_entry
from pledger.workspace.sync.colleagues.completeness import compare_if_online, note_register_from
from pledger.workspace.sync.colleagues.edits import taking_edits
from pledger.workspace.sync.colleagues.file import ColleagueFile, open_colleague_file, writer_of
from pledger.workspace.sync.colleagues.outgoing import for_colleague
from pledger.workspace.sync.family_news import news_about
from pledger.workspace.sync.session import Session


@dataclass(frozen=True, slots=True, kw_only=True)
class ColleagueFileSummary:
    """Summary of the new entries and pupils in a colleague's file."""

    entries: int
    """Number of new entries."""
    pupils: Sequence[str]
    """Local ids of the new pupils."""


def add_file(
    session: Session, data: bytes, named: bytes = b"", *, sharing: Collection[bytes] | None = None
) -> ColleagueFileSummary:
    """Read a colleague's file and store the new entries and names; return what was new.

    The writer must be a colleague, or the key that a person has ``named``. ``sharing`` are the
    keys that may still change names: from all other writers only entries are accepted, because those can
    be checked. Raises `Malformed` or `VerificationError` for an invalid file, and then changes nothing. The
    node is asked for the rights of an unknown author, so this may raise as `Session.ask` does.
    """
    writer = writer_of(data)
    colleagues = read_colleagues(session.store)
    colleague = colleagues.called(writer)
    if not (colleague or writer == named):
        raise VerificationError("the file was made by somebody whom you have not added as a colleague")
    # Only after the check, because anybody can encrypt a file for this key.
    file = open_colleague_file(data, session.signer)
    own = {author: key for author, key in file.naming_keys.items() if author == writer}
    note_naming_keys(session.store, own)  # all that a feed or a leaver may add: keys are kept for ever
    if sharing is not None and writer not in sharing:
        file = ColleagueFile(entries=file.entries)
    is_newest = colleague is not None and file.made_ms > colleague.names_ms
    if colleague and colleague.is_feed:
        return _take_from_feed(session, file, colleague, is_newest=is_newest)
    note_naming_keys(session.store, file.naming_keys)
    known = session.register.all_pseudonyms()
    taken = take_missing(session, file, colleague if is_newest else None, writer=writer)
    if file.pupils or (colleague and file.made_ms):  # an empty register shows that the exchange works
        note_names_saved(session.store, writer, file.pupils)
    if file.pupils:
        _note_new_pupils(session, file, writer, known, is_first=not (colleague and colleague.lines_taken))
    if colleague:
        changed = replace(colleague, taken=colleague.taken + taken.entries)
        if file.pupils and is_newest:
            lines_taken = {**colleague.lines_taken, **pupil_digests(file.pupils)}
            names_ms = min(file.made_ms, session.now_ms())
            changed = replace(changed, lines_taken=lines_taken, names_ms=names_ms)
        write_colleagues(session.store, colleagues.with_colleague(changed))
    if sharing is None:  # `exchange` waits for the files of all colleagues
        compare_if_online(session)
    return taken


def _note_new_pupils(
    session: Session, file: ColleagueFile, writer: bytes, known: Set[bytes], *, is_first: bool
) -> None:
    """Record which pupils in a colleague's file may need their records downloaded, and which are names only.

    Only a colleague's first file (``is_first``) needs this check: later new pupils come with their records.
    """
    names_only = NAMES_ONLY.read(session.store)
    given = {pupil.pseudonym for pupil in file.pupils}
    if file.is_names_only:
        if not session.workspace.settings.is_issuer:  # an issuer can fetch only its own results
            NAMES_ONLY.refresh(session.store, names_only | (given - known))
        return
    NAMES_ONLY.refresh(session.store, names_only - given)
    note_register_from(session, writer, (given & names_only) | (given - known if is_first else set()))


def _take_from_feed(
    session: Session, file: ColleagueFile, feed: Colleague, *, is_newest: bool
) -> ColleagueFileSummary:
    """Store a feed's own new entries, their subjects, and its rows that need a decision. Ignore the rest.

    Only new entries are checked against the log, so nothing is read from the others.
    """
    own = tuple(stored for stored in file.entries if stored.submission.entry.header.author == feed.key)
    new = [stored for stored in own if not session.shared.has(stored.entry_id)]
    taken = take_missing(session, ColleagueFile(entries=own))
    signed = (record.fields for stored in new for record in stored.records)
    note_subjects(session.store, signed, Editor(feed.key, session.now_ms()))
    feed = replace(feed, taken=feed.taken + taken.entries)
    if is_newest:
        of_feeds: tuple[Setting, ...] = ("feed_row", "approval")
        edits = {name: file.edits.get(name, {}) for name in of_feeds}
        with taking_edits(session, ColleagueFile(feed_lists=file.feed_lists, edits=edits), feed.key):
            receive_lists(session.store, feed.key, file.feed_lists, session.now_ms())
        drop_erased_rows(session.store, session.record_schema)
        feed = replace(feed, names_ms=min(file.made_ms, session.now_ms()))
    write_colleagues(session.store, read_colleagues(session.store).with_colleague(feed))
    return taken


def take_missing(
    session: Session,
    file: ColleagueFile,
    colleague: Colleague | None = None,
    *,
    writer: bytes = b"",
    is_own: bool = False,
    is_checked: bool = False,
) -> ColleagueFileSummary:
    """Store the entries and pupils of a colleague's file that this workspace lacks; raise as `add_file`.

    Known pupils change only if ``colleague`` has changed them, or with ``is_own``, which means that the file
    comes from a newer copy of this workspace. ``is_checked`` says that `ReceivedEntry` has passed the records
    already, or that they come from the user's own backup. Changes of settings are noted as the ``writer``'s.
    """
    new = [
        entry
        for entry in file.entries
        if not (session.outbox.has(entry.entry_id) or session.shared.has(entry.entry_id))
    ]
    completed = _completing(session, file.entries)
    for stored in (*new, *completed):
        if is_checked:
            check_entry(session, stored)
        else:
            ReceivedEntry(session, stored).check_records(stored.records)
    with taking_edits(session, file, writer):
        pupils = _take_pupils(session, file, colleague, new, is_own=is_own)
        NO_MARKS.merge(session.store, file.no_marks)
        note_decisions(session.store, file.lists)
        note_case_decisions(session.store, file.decided)
    with session.store.writing():
        for stored in (*new, *completed):
            _tell_of_changes(session, stored)
        session.shared.update(*map(for_colleague, (*new, *completed)))
        SETTLED.remove(session.store, (record.hash for stored in completed for record in stored.records))
    if file.checked and file.pupils_use != "fill":
        note_checked(session.store, file.checked, writer)
    note_slip_events(session.store, file.slip_events)
    note_slips(session.store, CANCELLED, file.cancelled_slips)
    return ColleagueFileSummary(entries=len(new) + len(completed), pupils=pupils)


def _tell_of_changes(session: Session, stored: OutboxEntry) -> None:
    """Tell the user if an entry that is about to be stored corrects or withdraws records signed here."""
    replaced = {
        record.supersedes for record in stored.records if record.supersedes and record.kind != KEY_KIND
    }
    if not replaced or stored.submission.entry.header.author == session.signer.public_key:
        return
    for known in session.shared.accepted_among([stored.entry_id]):
        replaced -= {record.supersedes for record in known.records}
    own = (record for entry in session.outbox.about(map(bytes.hex, replaced)) for record in entry.records)
    if pseudonyms := dict.fromkeys(record.pseudonym for record in own if record.hash in replaced):
        news = news_about("record.changed", [*map(session.register.with_pupil, pseudonyms)])
        session.screen.tell(replace(news, entry=stored.entry_id.hex()))


def _completing(session: Session, entries: Sequence[OutboxEntry]) -> list[OutboxEntry]:
    """Return the entries of a colleague's file that bring records which the stored copy of the entry lacks.

    The colleague had hidden these records before. A record that was destroyed here does not come back, and no
    record that is here gets lost.
    """
    offered = {stored.entry_id: stored for stored in entries}
    completed = list[OutboxEntry]()
    for known in session.shared.accepted_among(offered):
        stored = offered[known.entry_id].without(
            {name for name in known.gone if SETTLED.get(session.store, name)}
        )
        if {record.hash for record in stored.records} > {record.hash for record in known.records}:
            completed.append(stored)
    return completed


def pupil_digests(pupils: Iterable[Pupil]) -> dict[bytes, bytes]:
    """Return a digest of each pupil's data in the class register, by pseudonym.

    The local id is left out, as it may differ between computers. The second number has its own version.
    """
    digests = {}
    for pupil in pupils:
        movements = [(movement.record, sorted(movement.facts.items())) for movement in pupil.movements]
        details = [pupil.pseudonym, pupil.name, movements, pupil.is_declined, *pupil.former_names]
        digests[pupil.pseudonym] = short_digest(details)
    return digests


def _ended_movements(session: Session, pupils: Iterable[Pupil], new: Iterable[OutboxEntry]) -> set[bytes]:
    """Return the hashes of the pupils' movements that were corrected or withdrawn, here or in ``new``."""
    tags = session.outbox.tags
    replaced = session.outbox.index.replaced()
    replaced |= {
        tags.record(record.supersedes) for entry in new for record in entry.records if record.supersedes
    }
    names = (movement.record for pupil in pupils for movement in pupil.movements)
    return {name for name in names if tags.record(name) in replaced}


def _take_pupils(
    session: Session,
    file: ColleagueFile,
    colleague: Colleague | None,
    new: Iterable[OutboxEntry],
    *,
    is_own: bool,
) -> Sequence[str]:
    """Add new pupils to the class register, and apply the colleague's newest changes.

    Returns the local ids of the new pupils. If an enrolment was withdrawn after the file was written, the
    file does not restore the enrolment.
    """
    pupils = file.pupils
    is_replaced = file.pupils_use == "replace"
    if not pupils:
        return ()
    lines = pupil_digests(pupils)
    ended = _ended_movements(session, [*pupils, *session.register.pupils.values()], new)
    own_pupils = {name: pupil.without(ended) for name, pupil in session.register.pupils.items()}
    unchanged_pseudonyms = {
        pupil.pseudonym for name, pupil in own_pupils.items() if pupil == session.register.pupils[name]
    }
    theirs = _offered_pupils(session, file, ended)
    merged = merge_pupils(replace(session.register, pupils=own_pupils), theirs)

    def is_changed(pupil: Pupil) -> bool:
        """Return whether the colleague has changed this pupil's data since both computers exchanged it."""
        portfolio = pupil.pseudonym
        if colleague is None or file.pupils_use == "fill":
            return False
        if is_replaced:
            return lines[portfolio] != colleague.lines_taken.get(portfolio)
        if portfolio not in colleague.lines_taken:  # in a first file, only further records show what is newer
            return is_ahead(pupil, session.register.with_pupil(portfolio) or pupil)
        seen = colleague.lines_taken[portfolio], colleague.lines_given.get(portfolio)
        return lines[portfolio] not in seen

    changed = [
        pupil
        for pupil in with_own_ids(theirs, merged.register)
        if is_own or pupil.pseudonym not in unchanged_pseudonyms or is_changed(pupil)
    ]
    register = merge_pupils(merged.register, changed, theirs=True, may_shrink=is_replaced).register
    if register != session.register:
        session.save_register(register)
    return merged.added


def _offered_pupils(session: Session, file: ColleagueFile, ended: set[bytes]) -> list[Pupil]:
    """Return a file's pupils without the ``ended`` movements, and without what its writer may not change."""
    withdrawn = {pupil.pseudonym for pupil in session.register.withdrawn}
    theirs = [pupil.without(ended) for pupil in file.pupils]
    theirs = [pupil for pupil in theirs if pupil.is_enrolled or pupil.pseudonym not in withdrawn]
    if file.pupils_use == "fill":  # this writer may change no number, and no joining of stays
        theirs = [replace(pupil, number_version=0, return_version=0, former_id="") for pupil in theirs]
    return theirs
