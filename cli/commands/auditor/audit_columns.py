"""Has the words of an auditor's tables: the heading of each column, its values, and how to read a table."""

from collections.abc import Mapping
from typing import NamedTuple

from ledger.sentence import Sentence


class Column(NamedTuple):
    """A heading, the width in characters, and the words for a column of codes."""

    title: str
    width: int
    words: Mapping[object, Sentence] | None = None
    is_prose: bool = False
    """Whether a cell may need several lines."""


_YES_NO: Mapping[object, Sentence] = {True: Sentence("yes"), False: Sentence("no")}
_NAME = 18
_PLACE = 21
_TIME = 19
_DAY = 15
_NUMBER = 16
_KEY = 23

COLUMNS: Mapping[str, Column] = {
    "item": Column(Sentence("Item"), 38),
    "statement": Column(Sentence("Statement"), 120, is_prose=True),
    "finding": Column(Sentence("Finding"), 110, is_prose=True),
    "agency": Column(Sentence("Agency"), _NAME),
    "title": Column(Sentence("Full name"), 48, is_prose=True),
    "witness": Column(Sentence("Witness"), _NAME),
    "era": Column(Sentence("Era"), 10),
    "root": Column(Sentence("Root hash"), 72),
    "key": Column(Sentence("Key"), _KEY),
    "key_role": Column(Sentence("Kind of key"), _NAME),
    "school": Column(Sentence("School"), _NAME),
    "role": Column(Sentence("Role"), _NAME),
    "key_state": Column(
        Sentence("State of the right"),
        _KEY,
        {
            "valid": Sentence("in force"),
            "future": Sentence("not yet begun"),
            "expired": Sentence("ran out"),
            "revoked": Sentence("revoked"),
            "replaced": Sentence("key replaced"),
            "void": Sentence("declared void"),
            "stolen": Sentence("key stolen"),
            "closed": Sentence("log ended by a vote"),
        },
    ),
    "granted": Column(Sentence("Granted (UTC)"), _TIME),
    "writes_from": Column(Sentence("Could write from"), _DAY),
    "writes_until": Column(Sentence("Could write until"), _DAY),
    "ended": Column(Sentence("Taken away (UTC)"), _TIME),
    "stated_from": Column(Sentence("The grant says from"), _DAY),
    "stated_until": Column(Sentence("The grant says until"), _DAY),
    "granted_in": Column(Sentence("Granted in entry"), _PLACE),
    "entries": Column(Sentence("Number of entries"), _NUMBER),
    "new_entries": Column(Sentence("New entries"), _NUMBER),
    "suspect_entries": Column(Sentence("Suspect entries"), _TIME),
    "uncertified": Column(Sentence("Entries not certified"), _PLACE),
    "first_entry": Column(Sentence("First entry (UTC)"), _TIME),
    "last_entry": Column(Sentence("Last entry (UTC)"), _TIME),
    "hours_of_day": Column(Sentence("Wrote at the hours (UTC)"), _KEY),
    "place": Column(Sentence("Place in the log"), _PLACE),
    "old_place": Column(Sentence("Place before the repair"), _PLACE),
    "received": Column(Sentence("Received (UTC)"), _TIME),
    "hour_of_day": Column(Sentence("Hour (UTC)"), 10),
    "leaf": Column(Sentence("Content"), 60),
    "records_max": Column(Sentence("Records, at most"), _NUMBER),
    "is_suspect": Column(Sentence("Suspect"), _TIME, _YES_NO),
    "is_certified": Column(Sentence("Certified"), _TIME, _YES_NO),
    "certified_by": Column(Sentence("Certified no later than (UTC)"), _TIME),
    "waited_hours": Column(Sentence("Known wait, hours"), _NUMBER),
    "waited_hours_max": Column(Sentence("Possible wait, hours"), _NUMBER),
    "entry_id": Column(Sentence("Id of the entry"), 72),
    "repaired": Column(Sentence("Repaired (UTC)"), _TIME),
    "outcome": Column(
        Sentence("What happened"),
        _PLACE,
        {
            "opened": Sentence("era opened"),
            "moved": Sentence("entry moved"),
            "rejected": Sentence("entry rejected"),
        },
    ),
    "reason": Column(Sentence("Reason"), 48, is_prose=True),
    "stolen": Column(
        Sentence("What happened"),
        28,
        {"staff": Sentence("staff key stolen"), "registrar": Sentence("registrar's key stolen")},
    ),
    "since": Column(Sentence("Suspect since (UTC)"), _TIME),
    "reported": Column(Sentence("Reported (UTC)"), _TIME),
    "suspect_from": Column(Sentence("Suspect from entry"), _PLACE),
    "reported_in": Column(Sentence("Reported in entry"), _PLACE),
    "timing": Column(
        Sentence("Cosignature"),
        26,
        {
            "prompt": Sentence("within a day"),
            "late": Sentence("after a day or more"),
            "pending": Sentence("not yet in the dossier"),
            "missing": Sentence("not in the dossier"),
        },
    ),
    "delay_hours": Column(Sentence("Delay, hours"), _NUMBER),
    "cosigned": Column(Sentence("Cosigned (UTC)"), _TIME),
    "novelty": Column(
        Sentence("New"), _DAY, {"new": Sentence("yes"), "changed": Sentence("changed"), "old": Sentence("no")}
    ),
}
"""By the name of the field in the rows of `ledger.verify.tables`."""

KEYS_NOTE = Sentence(
    "One row for each grant, and for each of an agency's own keys. A right begins when it is granted, "
    "whatever earlier day the grant names. A grant for a later day counts from the day before in UTC. No "
    "entry in these tables was written without a right: it would fail the verification. Attempts that a node "
    "refused leave no trace. Only the agency knows who holds a key. Schools and roles are shown if it has "
    "opened its grants, and are then checked against the log."
)
ENTRIES_NOTE = Sentence(
    "One row for each entry. Count entries, and not records: a private entry is padded to 4, 8, 16 or more "
    "records, so one award counts as 4. The system key writes the access journal and families' requests. "
    "Hours come from the agency's clock. An entry that a repair has moved keeps its first hour here. "
    "The possible wait lasts until the next cosignatures that the dossiers keep: the true wait is usually "
    "seconds, but these files cannot show that."
)
REPAIRS_NOTE = Sentence(
    "One row for each repair, and for each entry of a closed history that it has moved or rejected. A "
    "rejected entry is not part of the log, and counts in no other table."
)
THEFTS_NOTE = Sentence(
    "One row for each key that its agency has reported stolen. The agency chooses from which entry on the "
    "key is suspect. For a registrar's key, the entries under its grants count too. No entry counts twice."
)
WITNESSES_NOTE = Sentence(
    "A dossier keeps only the newest cosignatures of each era, and the first under each roster. So a wait is "
    "known only for the last entry before each of these, and for entries that were uncertified when a "
    "dossier ended. An outage leaves no trace once newer entries are cosigned: only pledger watch, or a "
    "dossier from that time, shows it. Each witness dates its own cosignature, and a copy can lack one that "
    "was made. A delay accuses no witness: the log's own node may have been off."
)
