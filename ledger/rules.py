"""The table of rules: each reason for refusing data, in the order in which violations are reported.

A rule has a name, the verdict that the rule belongs to, a class of error, and who is at fault for a breach.
The checks themselves are in ``ledger.log.leaf``, ``ledger.log.state``, ``ledger.records.portfolio`` and
``ledger.verify.ledger``. This table only names the rules, so that node, verifier and documentation use the
same names in the same order. A node stops at the first violation, and a verifier lists all violations. Both
get the violations in the order of the table, even if the checks ran in another order.
"""

from __future__ import annotations

from collections.abc import Iterable

from ledger.errors import (
    Fault,
    LedgerError,
    Malformed,
    MissingData,
    Refused,
    Rule,
    Verdict,
    VerificationError,
    Violation,
)
from ledger.sentence import Sentence

_CONFLICT = True

_TABLE: tuple[
    tuple[str, Verdict, type[LedgerError], Fault, str]
    | tuple[str, Verdict, type[LedgerError], Fault, str, bool],
    ...,
] = (
    # the root of trust
    ("roster.missing", "roster", MissingData, "bundle", "a roster version or its signatures are missing"),
    (
        "roster.ledger_id",
        "roster",
        VerificationError,
        "bundle",
        "the first roster does not match the ledger id",
    ),
    ("roster.form", "roster", Malformed, "bundle", "a roster version is not well formed"),
    (
        "roster.chain",
        "roster",
        VerificationError,
        "bundle",
        "a roster version does not follow the version before it",
    ),
    (
        "roster.quorum",
        "roster",
        VerificationError,
        "bundle",
        "a roster version has too few signatures",
    ),
    # the files of a log
    ("tree.name", "log", Malformed, "bundle", "a file name could lead outside the folder, or occurs twice"),
    ("tree.limit", "log", Malformed, "bundle", "a file is damaged or too large"),
    ("zip.layout", "log", Malformed, "bundle", "the file is not a ZIP, or is damaged"),
    ("log.missing", "log", MissingData, "bundle", "an agency's log, or a part of it, is missing"),
    (
        "reconcile.missing",
        "log",
        MissingData,
        "bundle",
        "the entries that a new era keeps or closes are missing",
    ),
    ("branch.name", "log", VerificationError, "bundle", "a branch is not named after its first own leaf"),
    ("checkpoint.form", "log", Malformed, "bundle", "a checkpoint is not well formed"),
    ("checkpoint.origin", "log", VerificationError, "bundle", "the checkpoint belongs to another log or era"),
    (
        "checkpoint.signature",
        "log",
        VerificationError,
        "bundle",
        "the checkpoint is not signed by this era's log key",
    ),
    ("bundle.form", "log", Malformed, "bundle", "an entry bundle is not well formed"),
    # a leaf alone
    (
        "leaf.version",
        "leaf",
        MissingData,
        "bundle",
        "the leaf has a later format version than this program knows",
    ),
    ("leaf.form", "leaf", Malformed, "owner", "a leaf is not canonical, or exceeds a limit"),
    ("entry.root", "leaf", VerificationError, "owner", "the public records do not match the signed root"),
    ("entry.signature", "leaf", VerificationError, "owner", "the entry's signature does not verify"),
    # a leaf after the earlier leaves
    ("leaf.prev", "leaf", VerificationError, "owner", "the leaf does not name the leaf before it"),
    (
        "leaf.hour",
        "leaf",
        VerificationError,
        "owner",
        "the leaf's hour is earlier than that of the leaf before it",
    ),
    ("entry.ledger", "leaf", VerificationError, "owner", "the entry was signed for another ledger"),
    ("entry.agency", "leaf", VerificationError, "owner", "the entry was signed for another agency"),
    ("entry.repeated", "leaf", Refused, "owner", "the entry is in this log already", _CONFLICT),
    ("entry.last_write_day", "leaf", Refused, "owner", "the ledger has ended, and takes no more records"),
    ("author.unknown", "leaf", Refused, "owner", "the author's key was never granted in this log"),
    ("author.early", "leaf", Refused, "owner", "the author's grant has not begun yet"),
    ("author.late", "leaf", Refused, "owner", "the author's grant has ended"),
    ("author.revoked", "leaf", Refused, "owner", "the author's key had been revoked"),
    ("author.key_role", "leaf", Refused, "owner", "this key may not write this kind of entry"),
    ("governance.form", "leaf", Malformed, "owner", "a public record is not well formed"),
    (
        "opening.form",
        "leaf",
        Refused,
        "owner",
        "an opening needs one card and one adopt, and from era 2 one reconcile",
    ),
    ("card.chain", "leaf", Refused, "owner", "the card does not follow the card before it"),
    (
        "card.keys",
        "leaf",
        Refused,
        "owner",
        "a card reuses a key, or changes the log key",
    ),
    ("adopt.version", "leaf", Refused, "owner", "the adopted roster is older, or belongs to another ledger"),
    ("adopt.key", "leaf", Refused, "owner", "the adopted root key has or had another purpose in this log"),
    ("adopt.undecided", "leaf", MissingData, "bundle", "the adopted roster version is missing"),
    (
        "adopt.cards",
        "leaf",
        Refused,
        "owner",
        "the pins are older than before, or do not name all other agencies",
    ),
    (
        "grant.key",
        "leaf",
        Refused,
        "owner",
        "the granted key is revoked, has another role, or has too many grants",
    ),
    ("grant.days", "leaf", Refused, "owner", "the grant ends before it begins"),
    ("revoke.key", "leaf", Refused, "owner", "the root key and the keys of the card cannot be revoked"),
    ("revoke.position", "leaf", Refused, "owner", "suspect_from lies beyond the revocation itself"),
    (
        "reconcile.era",
        "leaf",
        Refused,
        "owner",
        "log.reconcile is allowed only in the opening of era 2 or later",
    ),
    (
        "reconcile.heads",
        "leaf",
        Refused,
        "owner",
        "what the opening keeps or closes is not an earlier state of the log",
    ),
    (
        "reconcile.final_head",
        "leaf",
        Refused,
        "owner",
        "the opening under a new root key is not where the roster ends the log",
    ),
    (
        "reconcile.hour",
        "leaf",
        Refused,
        "owner",
        "the opening or a moved entry has another hour than the opening states",
    ),
    ("reconcile.kinds", "leaf", Refused, "owner", "a card, adopt or reconcile cannot be moved"),
    (
        "reconcile.moved",
        "leaf",
        VerificationError,
        "owner",
        "the moved entries are not those the opening announces",
    ),
    # all leaves of a log together
    (
        "reconcile.lists",
        "log",
        VerificationError,
        "owner",
        "an opening's lists do not match the closed branches",
    ),
    (
        "reconcile.limit",
        "log",
        MissingData,
        "owner",
        "openings close the same leaves too often to be checked",
    ),
    ("checkpoint.moved", "log", Refused, "owner", "the checkpoint does not cover all moved entries"),
    (
        "checkpoint.root",
        "log",
        VerificationError,
        "bundle",
        "the leaves do not match the root of the checkpoint",
    ),
    ("tile.content", "log", VerificationError, "bundle", "a hash tile does not match the leaves"),
    ("vkey.content", "log", VerificationError, "bundle", "the file vkey does not hold the log's key"),
    ("log.rewritten", "log", VerificationError, "owner", "the log does not continue an earlier copy of it"),
    ("log.shortened", "log", MissingData, "owner", "entries of an earlier copy do not count any more"),
    ("log.forked", "log", MissingData, "owner", "the log has two histories, and no certified era after them"),
    ("log.unexplained", "log", MissingData, "owner", "no node has the leaves of a signed checkpoint"),
    ("log.late_entry", "log", MissingData, "owner", "the log lacks an entry of a late branch"),
    ("log.level", "log", MissingData, "bundle", "the log is not certified up to its end"),
    ("log.unwitnessed", "log", MissingData, "bundle", "outside witnesses have not cosigned the whole log"),
    # a record whose content is in hand
    ("record.form", "record", Malformed, "author", "a record's parts are not well formed"),
    ("record.root", "record", VerificationError, "author", "the records do not match the signed root"),
    (
        "scope.opening",
        "record",
        VerificationError,
        "author",
        "the scope does not match the grant's commitment",
    ),
    ("record.kind", "record", Refused, "author", "the kind is not in the record schema"),
    ("record.scope", "record", Refused, "author", "the kind, role or school is not in the author's scope"),
    ("record.fields", "record", Refused, "author", "the fields do not match the kind"),
    ("record.period", "record", Refused, "author", "the school year does not match the fields"),
    ("record.date", "record", Refused, "author", "a date is in the future, or before the first enrolment"),
    ("record.notice", "record", Refused, "author", "the family got no notice before the first record"),
    ("record.enrolment", "record", Refused, "author", "the pupil is not enrolled at this school"),
    (
        "record.declined",
        "record",
        Refused,
        "author",
        "the family declined: only what a law requires is recorded",
    ),
    ("record.erased", "record", Refused, "author", "the family had this erased: it cannot be recorded again"),
    ("record.request", "record", Refused, "author", "the family did not sign this request"),
    (
        "record.family_key",
        "record",
        Refused,
        "author",
        "the family has not authorised this key",
    ),
    ("record.basis", "record", Refused, "author", "the record names another legal act than its kind"),
    (
        "record.supersedes",
        "record",
        Refused,
        "author",
        "the record to correct is not a live record of that pupil",
        _CONFLICT,
    ),
    ("record.identity", "record", Refused, "author", "the same fact is already recorded", _CONFLICT),
    ("record.displaced", "record", Refused, "owner", "a record breaks a rule only because it was moved"),
    ("record.proof", "record", VerificationError, "bundle", "the record is not in the entry that it names"),
)

RULES: dict[str, Rule] = {row[0]: Rule(*row) for row in _TABLE}
"""All rules by name, in the order of the table."""

_ORDER = {name: place for place, name in enumerate(RULES)}


def violation(
    name: str,
    detail: str,
    *,
    index: int | None = None,
    record: bytes | None = None,
    file: str = "",
    existing: bytes | None = None,
    is_equal: bool | None = None,
) -> Violation:
    """Return a violation of the rule ``name``, which must be in the table."""
    return Violation(
        rule=RULES[name],
        detail=Sentence(detail),
        index=index,
        record=record,
        file=file,
        existing=existing,
        is_equal=is_equal,
    )


def in_order(violations: Iterable[Violation]) -> list[Violation]:
    """Sort ``violations`` in the order of the table of rules; those of the same rule keep their order."""
    return sorted(violations, key=lambda breach: _ORDER[breach.rule.name])


def check_none(violations: Iterable[Violation]) -> None:
    """Raise `Refused` if there are any ``violations``; the error lists them in the order of the table."""
    ordered = in_order(violations)
    if ordered:
        raise Refused(tuple(ordered))
