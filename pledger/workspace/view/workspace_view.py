"""Answers the questions of the office's pages: about a pupil, a class, a school year or a signed list.

A view takes no lock, so pages and commands work at the same time. Each answer reads only the rows that it
needs (`pledger.workspace.store.index`), so the time does not grow with the age of the school. Hidden records
(`pledger.workspace.store.from_node.hidden`) are in no answer. Make a new view after each change of the
database.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from datetime import UTC, datetime
from functools import cached_property

from ledger.records.record import Record
from ledger.records.rights import may_read_all, reads_only_own
from ledger.records.school_terms import TERMS, terms_in
from ledger.records.state import RecordState, Use, obstacles
from ledger.records.wishes import answered_on
from pledger.workspace.model.gradebook import GivenMark, Gradebook, NoMark, SchoolClass, given_mark
from pledger.workspace.model.pupil import Pupil
from pledger.workspace.store.download_notes import read_downloads
from pledger.workspace.store.encrypted import SealedStore
from pledger.workspace.store.folder import WorkspaceFolder
from pledger.workspace.store.from_node.hidden import (
    ERASED,
    ERASURE_NEWS,
    Erased,
    pupils_with_erased_copies,
    read_cases,
)
from pledger.workspace.store.from_node.missing import MISSING
from pledger.workspace.store.from_node.objections import NEWS_FAILED_MS
from pledger.workspace.store.from_node.rights import OWN_RIGHTS, REGISTRATION, scopes_of
from pledger.workspace.store.history import UNSHOWN, History, fact_about_child
from pledger.workspace.store.index import IndexedRecord, RecordTag
from pledger.workspace.store.local.colleagues import read_colleagues
from pledger.workspace.store.local.excused_marks import NO_MARKS, without_mark
from pledger.workspace.store.local.subjects import read_lists
from pledger.workspace.store.outbox import Outbox, OutboxEntry
from pledger.workspace.store.register import read_register
from pledger.workspace.view.offers import Offers

RECENT_RECORDS = 500
"""`WorkspaceView.recent` stops at this number of records: more than a class gets in a term."""
RECENT_ENTRIES = 50
"""Most entries that `WorkspaceView.recent` opens. Entries that were typed by hand have a single record."""


class WorkspaceView:
    """Reads a workspace for the pages. All methods raise a `LedgerError` if the database is damaged."""

    def __init__(self, workspace: WorkspaceFolder, store: SealedStore) -> None:
        """Read the class register, the unaccepted entries, and state such as objections and rights."""
        self.workspace = workspace
        self.store = store
        self.own_key = workspace.public_key()
        self.record_schema = workspace.record_schema()
        outbox = Outbox(store, self.record_schema)
        self._tags = outbox.tags
        self.index = outbox.index
        self.scans = outbox.scans
        with store.reading():
            unaccepted = outbox.waiting(with_refused=True)
            settled = read_register(store)
            self.cases = read_cases(store)
            """Records that the node calls destroyed without proof."""
            self.copies_to_destroy = pupils_with_erased_copies(store)
            self._erasure_news = ERASURE_NEWS.read(store)
            self.news_failed_ms = NEWS_FAILED_MS.read(store)
            self.colleagues = read_colleagues(store)
            self.lists = read_lists(store)
            self.downloads = read_downloads(store)
            self.missing = MISSING.read(store)
            self.own_rights = OWN_RIGHTS.read(store)
            self._no_marks = without_mark(NO_MARKS.read(store))
            shared = Outbox(store, self.record_schema, box="shared")
            self.history = History(store, outbox, shared, datetime.now(UTC).date())
        self._boxes = outbox, shared
        waiting = [stored for stored in unaccepted if stored.state == "waiting"]
        self.register = settled.after(change for stored in waiting for change in stored.changes)
        """The class register with the changes of all waiting entries."""
        self.children = self.register.children
        self._scopes = scopes_of(self.own_rights, self.own_key, workspace.settings)
        self.unsent = len(waiting)
        self.reasons = {stored.entry_id: stored.reason for stored in unaccepted}
        """Each waiting or refused entry's id to the reason for the refusal, or ""."""
        self._unproven = {name for case in self.cases if not case.is_kept for name in case.records}
        self._gradebooks: dict[str, Gradebook] = {}
        self._class_books: dict[tuple[str, frozenset[bytes] | None, Use], Gradebook] = {}
        self._books_by_names: dict[tuple[str, frozenset[str]], Gradebook] = {}
        self._records: dict[tuple[frozenset[bytes], str], list[IndexedRecord]] = {}

    @cached_property
    def offers(self) -> Offers:
        """What the user's key can do in this organisation."""
        return Offers(
            self.workspace.settings,
            self.record_schema,
            self._scopes,
            self.register.pupils.values(),
            title=REGISTRATION.read(self.store).title,
            has_marks=lambda: bool(self.lists.subjects or self.index.entry_ids("subject_result")),
        )

    @cached_property
    def is_sole_agency(self) -> bool:
        """Whether the ledger has only one agency, so that nobody witnesses its records."""
        return len(self.workspace.rosters()[-1].agencies) == 1

    def may_read(self, kind: str) -> bool:
        """Return whether this key may read all of the school's records of a kind.

        The answer is True while the key's rights are unknown.
        """
        known = self.record_schema.kinds[kind]
        return not self._scopes or any(may_read_all(scope, known) for scope in self._scopes)

    def reads_only_own(self, kind: str) -> bool:
        """Return whether the own rights cover only those records of a kind that this key has signed."""
        known = self.record_schema.kinds[kind]
        return not self.may_read(kind) and any(reads_only_own(scope, known) for scope in self._scopes)

    def hidden_kinds(self, pupils: Iterable[Pupil], year: str) -> tuple[set[str], set[str]]:
        """Return the kinds of records that are hidden or erased for some pupils, in a year or else in any.

        The first set was requested by families. The second was reported as destroyed by the node without
        proof.
        """
        pseudonyms = self._owners_among({pupil.pseudonym for pupil in pupils}).keys()
        requested = {
            erased.kind
            for erased in self._erasure_news.groups
            if erased.pseudonym in pseudonyms and (not year or erased.year in ("", year))
        }
        records = (held.record for held in self.history.hidden_of(pseudonyms))
        hidden = [record for record in records if year in ("", record.period)]
        requested.update(record.kind for record in hidden if RecordState.HIDDEN in self.history.state(record))
        return requested, {record.kind for record in hidden if record.hash in self._unproven}

    def suspect_kinds(self, pupils: Iterable[Pupil], year: str) -> set[str]:
        """Return the kinds of which some pupils have suspect records, in a year or else in any."""
        found = self.in_year(pupils, year or None).values() if self.history.suspect_entries else ()
        records = (held.record for of_pupil in found for held in of_pupil)
        return {record.kind for record in records if RecordState.SUSPECT in self.history.state(record)}

    # Pupils

    def name_of(self, pupil: Pupil) -> str:
        """Return a pupil's name for a list, with a number if another pupil has the same name."""
        same = self.register.index.find(_name, pupil.name)
        count = sum(line.pseudonym not in self._duplicates for line in same)
        return f"{pupil.name} · {pupil.numbers[-1]}" if count > 1 else pupil.name

    def is_still_to_fetch(self, *pupils: Pupil) -> bool:
        """Return whether records of any of these pupils may be at the node, and not on this computer yet."""
        return any(map(self.missing.is_still_to_fetch, self._owners_among({one.pseudonym for one in pupils})))

    def about(self, pupil: Pupil) -> list[Record]:
        """Return a pupil's live records, including records that wait for the node."""
        return [
            held.record
            for held in self.history.of_pupil(pupil.pseudonym)
            if self.history.allows(held.record, Use.READ)
        ]

    def about_child(self, pupil: Pupil) -> list[Record]:
        """Return the live records of a pupil's earlier stays, and then those of this stay."""
        return [record for stay in reversed(self.children.stays(pupil)) for record in self.about(stay)]

    def signed_twice(self, pupil: Pupil) -> list[list[Record]]:
        """Return the live records of each fact that is in more than one of a child's stays."""
        by_fact = dict[bytes | None, list[Record]]()
        for record in self.about_child(pupil) if self.children.before(pupil.pseudonym) else ():
            by_fact.setdefault(fact_about_child(self.record_schema, record), []).append(record)
        return [same for fact, same in by_fact.items() if fact and same[0].pseudonym != same[-1].pseudonym]

    @cached_property
    def pupils_signed_twice(self) -> list[Pupil]:
        """The pupils at the school for whom `signed_twice` finds something."""
        returned = {pupil.pseudonym for pupil in self.children.former.values()}
        pupils = (pupil for pupil in self.register.pupils.values() if pupil.pseudonym in returned)
        return [pupil for pupil in pupils if pupil.is_here and self.signed_twice(pupil)]

    def erased(self, pupil: Pupil) -> list[Erased]:
        """Return what a pupil's family has had destroyed, as far as this computer had copies."""
        return sorted(ERASED.get(self.store, pupil.pseudonym) or ())

    def in_year(
        self, pupils: Iterable[Pupil], year: str | None, kinds: Sequence[str] = (), use: Use = Use.READ
    ) -> dict[bytes, list[IndexedRecord]]:
        """Return the pupils' records that allow a use, from a school year or else from all, by pseudonym.

        A child gets the records under all her pseudonyms. ``kinds`` limits the result.
        """
        found = {pupil.pseudonym: list[IndexedRecord]() for pupil in pupils}
        owners = self._owners_among(found)
        for held in self.history.of_pupils(owners, year, kinds):
            if self.history.allows(held.record, use):
                found[owners[held.record.pseudonym]].append(held)
        return found

    @cached_property
    def objected_records(self) -> Sequence[Record]:
        """The live records that families object to."""
        return [record for record in self._of_objecting_families if self.history.objection(record)]

    @cached_property
    def answered(self) -> Mapping[bytes, str]:
        """The day (ISO) on which the school confirmed an objected record as right, by the record's hash."""
        objections = ((record.hash, self.history.objection(record)) for record in self.objected_records)
        days = {name: objection.day for name, objection in objections if objection}
        return answered_on(self._of_objecting_families, days)

    # Classes

    def gradebook(self, year: str) -> Gradebook:
        """Return which marks the whole school has in a school year. No record is read for this."""
        if year not in self._gradebooks:
            book = self._gradebook(self.register.pupils.values(), self.index.marks(year), year)
            of_earlier_views = self.store.cache("gradebooks")
            if year in of_earlier_views:
                book.take_over(of_earlier_views[year])
            self._gradebooks[year] = of_earlier_views[year] = book
        return self._gradebooks[year]

    def gradebook_around(self, pupil: Pupil, year: str, use: Use = Use.READ) -> Gradebook:
        """Return which marks a pupil and the classmates have in a school year, for a use."""
        places = self._classes_without_marks(pupil, year)
        classes = {stay.school_class for term in TERMS if (stay := places.stay_in(pupil, term))}
        return self._gradebook_of([pupil, *places.pupils_of(classes)], year, use)

    def gradebook_of(self, school_class: SchoolClass, year: str) -> Gradebook:
        """Return which marks a class has in a school year. Other classes are not read."""
        places = self._book_of_names(frozenset([school_class.name]), year)
        return self._gradebook_of(places.pupils_of({school_class}), year, Use.READ)

    def marks_of(
        self, school_class: SchoolClass, year: str, term: str
    ) -> dict[bytes, dict[str, IndexedRecord]]:
        """Return the records with a class's marks of a term, by pupil and subject."""
        book = self.gradebook_of(school_class, year)
        found = {
            row.pupil.pseudonym: dict[str, IndexedRecord]() for row in book.of_term(school_class, term).pupils
        }
        owners = self._owners_among(found)
        for held in self._records_of(frozenset(pupil.pseudonym for pupil in book.pupils), year):
            mark = given_mark(held.record)
            is_wanted = (
                mark and mark.term == term and mark.pseudonym in owners and self.history.shows(held.state)
            )
            if mark and is_wanted and self.history.allows(held.record, Use.READ):
                found[owners[mark.pseudonym]][mark.subject] = held
        return found

    def _records_of(self, pseudonyms: frozenset[bytes], year: str) -> list[IndexedRecord]:
        """Return `RecordIndex.records`, which include hidden records. They are decrypted only once."""
        if (pseudonyms, year) not in self._records:
            self._records[pseudonyms, year] = self.index.records(pseudonyms, year)
        return self._records[pseudonyms, year]

    def _gradebook_of(self, pupils: Iterable[Pupil], year: str, use: Use) -> Gradebook:
        owners = frozenset(self._owners_among({pupil.pseudonym for pupil in pupils}))
        key = year, owners, use
        if key not in self._class_books:
            marks = [
                (self._tags.record(held.record.hash), mark)
                for held in self._records_of(owners, year)
                if held.state != "refused" and (mark := given_mark(held.record))
            ]
            self._class_books[key] = self._gradebook(self.register.among(owners), marks, year, use)
        return self._class_books[key]

    def school_without_marks(self, year: str) -> Gradebook:
        """Return a gradebook that only knows who is in which class."""
        key = year, None, Use.READ
        if key not in self._class_books:
            self._class_books[key] = self._gradebook(self.register.pupils.values(), (), year)
        return self._class_books[key]

    def _classes_without_marks(self, pupil: Pupil, year: str) -> Gradebook:
        """Return `school_without_marks` for a pupil, and all who have been in a class of the same name."""
        stays = self.children.stays(self.children.main(pupil))
        return self._book_of_names(frozenset(name for stay in stays for name in _class_names(stay)), year)

    def _book_of_names(self, names: frozenset[str], year: str) -> Gradebook:
        if (year, names) not in self._books_by_names:
            lines = (*self.register.index.find(_class_names, *names), *self.register.linked)
            pupils = self.register.among(line.pseudonym for line in lines)
            self._books_by_names[year, names] = self._gradebook(pupils, (), year)
        return self._books_by_names[year, names]

    def class_in(self, pupil: Pupil, year: str, term: str) -> str:
        """Return the name of the class that has a pupil's marks of a term, or ""."""
        stay = self._classes_without_marks(pupil, year).stay_in(pupil, term if term in TERMS else "year")
        return stay.school_class.name if stay else ""

    def state_of_mark(self, mark: NoMark) -> RecordState:
        """Return why a mark is absent from its table: `RecordState.HIDDEN`, `RecordState.ERASED`, or none."""
        wanted = GivenMark(mark.portfolio, mark.subject, mark.term)
        records = (held.record for held in self.index.records([mark.portfolio], mark.year))
        states = (self.history.state(record) for record in records if given_mark(record) == wanted)
        return next(filter(None, (state & UNSHOWN for state in states)), RecordState.LIVE)

    # Entries

    def entries(self, entry_ids: Collection[bytes]) -> list[OutboxEntry]:
        """Return the own and the colleagues' entries with these ids."""
        return list(map(self.history.without_hidden, self.stored(entry_ids)))

    def stored(self, entry_ids: Collection[bytes]) -> list[OutboxEntry]:
        """Return `entries` with their hidden records, which the caller must not show."""
        return [stored for outbox in self._boxes for stored in outbox.among(entry_ids)]

    def count_hidden(self, entry_ids: Collection[bytes]) -> int:
        """Count the hidden records of some entries that can still be withdrawn."""
        count = 0
        for stored in self.stored(entry_ids):
            covered = (record for record in self.history.records_in(stored) if not record.fields)
            latest = [record.hash for record in filter(None, map(self.history.newest, covered))]
            states = map(self.history.state_of_hash, [*latest, *stored.gone])
            count += sum(
                RecordState.HIDDEN in state and not obstacles(state, Use.WITHDRAW) for state in states
            )
        return count

    def recent(self, kind: str) -> list[Record]:
        """Return the live records of a kind from the newest entries that have any, the newest last."""
        records = list[Record]()
        for entry_id in self.index.entry_ids(kind)[:RECENT_ENTRIES]:
            live = self.history.allowing(Use.READ, self.entries([entry_id]))
            records[:0] = [record for record in live if record.kind == kind]
            if len(records) >= RECENT_RECORDS:
                break
        return records

    @cached_property
    def _of_objecting_families(self) -> Sequence[Record]:
        """The live records of the pupils with an objected record that was not corrected."""
        return self.history.of_objectors()

    @cached_property
    def _duplicates(self) -> Mapping[bytes, bytes]:
        """Each further pseudonym of a child who came back or was enrolled twice, to the main pseudonym."""
        mains = ((pupil, self.children.main(pupil)) for pupil in self.register.linked)
        return {pupil.pseudonym: main.pseudonym for pupil, main in mains if main is not pupil}

    def _owners_among(self, pseudonyms: Collection[bytes]) -> dict[bytes, bytes]:
        """Map all pseudonyms of some children to their main pseudonyms, which are in ``pseudonyms``."""
        owners = {pseudonym: pseudonym for pseudonym in pseudonyms}
        return owners | {second: main for second, main in self._duplicates.items() if main in pseudonyms}

    def _gradebook(
        self,
        pupils: Collection[Pupil],
        marks: Iterable[tuple[RecordTag, GivenMark]],
        year: str,
        use: Use = Use.READ,
    ) -> Gradebook:
        """Return a gradebook of the live marks. A hidden mark is neither given nor missing.

        Nor is a mark that may not be put to the ``use``, so a thief's mark adds no subject to a report card.
        A corrected mark keeps its place, because the order of the marks gives the order of the subjects.
        """
        is_live = dict[GivenMark, bool]()
        no_marks = set(self._no_marks)
        with_state = self.history.tags_with_state()
        for tag, mark in () if self.history.is_key_refused else marks:
            if tag not in with_state:  # nearly all marks, and operations on flags are slow
                is_live[mark] = True
                continue
            state = self.history.state_of_tag(tag)
            is_readable = not obstacles(state, Use.READ)
            if state & UNSHOWN or (is_readable and obstacles(state, use)):
                no_marks.add(NoMark(mark.pseudonym, mark.subject, year, mark.term))
            else:
                is_live[mark] = is_live.get(mark) or is_readable
        given = [mark for mark, counts in is_live.items() if counts]
        return Gradebook(
            pupils=pupils,
            marks=given,
            year=year,
            no_marks=no_marks,
            terms=terms_in(self.record_schema),
            listed=self.lists.subjects,
            erased=self._erasure_news.portfolios("subject_result", year),
        )


def _name(line: Pupil) -> tuple[str]:
    return (line.name,)


def _class_names(line: Pupil) -> list[str]:
    return [movement.facts["class"] for movement in line.movements if "class" in movement.facts]
