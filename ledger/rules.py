"""The table of rules: each reason for refusing data, in the order in which violations are reported.

A rule has a name, the verdict that the rule belongs to, a class of error, and who is at fault for a breach.
The checks themselves are in ``ledger.log.leaf``, ``ledger.log.state``, ``ledger.records.portfolio`` and
``ledger.verify.ledger``. This table only names the rules, so that node, verifier and documentation use the
same names in the same order. A node stops at the first violation, and a verifier lists all violations. Both
get the violations in the order of the table, even if the checks ran in another order.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Literal

from ledger.errors import LedgerError, Malformed, Refused, Undecided, Unproven
from ledger.sentence import Sentence

Verdict = Literal["roster", "log", "leaf", "record"]
Fault = Literal["author", "owner", "bundle"]
"""Who is at fault. ``owner``: the agency that the log belongs to. ``bundle``: whoever handed over the files.
``author``: the signer of the entry; only for rules about records, which no report on a log covers."""


@dataclass(frozen=True, slots=True)
class Rule:
    """A rule: a row of the table below."""

    name: str
    verdict: Verdict
    error: type[LedgerError]
    fault: Fault
    text: str
    is_conflict: bool = False
    """True if the cause is data that is recorded already, and not a missing right."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Violation:
    """A breach of a rule: what is wrong, and the leaf's index and the record's hash where they apply."""

    rule: Rule
    detail: Sentence
    index: int | None = None
    record: bytes | None = None
    existing: bytes | None = None
    """For conflicts: the hash of the existing record that the new record contradicts or repeats."""
    is_equal: bool | None = None
    """If the same fact is recorded already: whether the existing record has the same content. Otherwise
    None."""

    def __str__(self) -> str:
        return Sentence("{rule}: {detail}", self.rule.name, self.detail)


_CONFLICT = True

_TABLE: tuple[
    tuple[str, Verdict, type[LedgerError], Fault, str]
    | tuple[str, Verdict, type[LedgerError], Fault, str, bool],
    ...,
] = (
    # the root of trust
    ("roster.missing", "roster", Undecided, "bundle", "a roster version or its signatures are not in hand"),
    ("roster.ledger_id", "roster", Unproven, "bundle", "the first roster is not the one the ledger id names"),
    ("roster.form", "roster", Malformed, "bundle", "a roster version is not well formed"),
    ("roster.chain", "roster", Unproven, "bundle", "a roster version does not follow those before it"),
    (
        "roster.quorum",
        "roster",
        Unproven,
        "bundle",
        "too few of the keys that must sign a roster version did",
    ),
    # the files of a log
    ("tree.name", "log", Malformed, "bundle", "a file name that could lead outside, or is given twice"),
    ("tree.limit", "log", Malformed, "bundle", "a file is damaged, or larger than its kind can be"),
    ("zip.layout", "log", Malformed, "bundle", "the file is no ZIP, or a damaged one"),
    ("log.missing", "log", Undecided, "bundle", "a log of the roster, or a part of it, is not in hand"),
    ("reconcile.missing", "log", Undecided, "bundle", "what a new era keeps or closes is not in hand"),
    ("branch.name", "log", Unproven, "bundle", "a branch not named by the first leaf that is its own"),
    ("checkpoint.form", "log", Malformed, "bundle", "a checkpoint is not well formed"),
    ("checkpoint.origin", "log", Unproven, "bundle", "a checkpoint of another log or era"),
    ("checkpoint.signature", "log", Unproven, "bundle", "a checkpoint not signed by this era's log key"),
    ("bundle.form", "log", Malformed, "bundle", "an entry bundle is not well formed"),
    # a leaf alone
    ("leaf.form", "leaf", Malformed, "owner", "a leaf is not canonical, or exceeds a limit"),
    ("entry.root", "leaf", Unproven, "owner", "public bodies do not give the root that was signed"),
    ("entry.signature", "leaf", Unproven, "owner", "the entry's signature does not verify"),
    # a leaf after the earlier leaves
    ("leaf.prev", "leaf", Unproven, "owner", "the leaf does not name the leaf before it"),
    ("leaf.hour", "leaf", Unproven, "owner", "the hour is before that of the leaf before it"),
    ("entry.ledger", "leaf", Unproven, "owner", "an entry of another ledger"),
    ("entry.agency", "leaf", Unproven, "owner", "an entry meant for another agency"),
    ("entry.repeated", "leaf", Refused, "owner", "the entry already stands in this log", _CONFLICT),
    ("entry.sunset", "leaf", Refused, "owner", "the ledger has ended: staff write no more"),
    ("author.unknown", "leaf", Refused, "owner", "the author's key was never granted in this log"),
    ("author.early", "leaf", Refused, "owner", "the author's grant does not hold yet"),
    ("author.late", "leaf", Refused, "owner", "the author's grant has ended"),
    ("author.revoked", "leaf", Refused, "owner", "the author's key was revoked before"),
    ("author.office", "leaf", Refused, "owner", "this key may not write that"),
    ("governance.form", "leaf", Malformed, "owner", "a public record is not of its closed form"),
    ("opening.form", "leaf", Refused, "owner", "an era begins with one card, one adopt, later one reconcile"),
    ("card.chain", "leaf", Refused, "owner", "the card does not follow the card before it"),
    (
        "card.keys",
        "leaf",
        Refused,
        "owner",
        "a card key has another use, or the log key changed or came back",
    ),
    ("adopt.version", "leaf", Refused, "owner", "an adopt of an older or another roster"),
    ("adopt.key", "leaf", Refused, "owner", "an adopt whose root key has, or had, another purpose here"),
    ("adopt.undecided", "leaf", Undecided, "bundle", "the adopted roster version is not in hand"),
    ("adopt.cards", "leaf", Refused, "owner", "pins that fall, or are not those of the other agencies"),
    (
        "grant.key",
        "leaf",
        Refused,
        "owner",
        "a grant for a key revoked, in another office, or granted too often",
    ),
    ("grant.days", "leaf", Refused, "owner", "a grant that ends before it begins"),
    ("revoke.key", "leaf", Refused, "owner", "a revocation of the root key or of a key of the card"),
    ("revoke.position", "leaf", Refused, "owner", "suspect_from lies beyond the revocation itself"),
    ("reconcile.era", "leaf", Refused, "owner", "log.reconcile opens era 2 or later, and nothing else"),
    ("reconcile.heads", "leaf", Refused, "owner", "an opening that keeps or closes no earlier state"),
    (
        "reconcile.ends",
        "leaf",
        Refused,
        "owner",
        "a new root key's opening not where the roster ends the log",
    ),
    ("reconcile.hour", "leaf", Refused, "owner", "opening and moved entries bear the hour it states"),
    ("reconcile.kinds", "leaf", Refused, "owner", "a card, adopt or reconcile is bound to its place"),
    ("reconcile.moved", "leaf", Unproven, "owner", "the moved entries are not those the opening announces"),
    # all leaves of a log together
    ("reconcile.lists", "log", Unproven, "owner", "an opening's lists are not what the closed branches give"),
    ("reconcile.limit", "log", Undecided, "owner", "openings close the same leaves too often to be judged"),
    ("checkpoint.moved", "log", Refused, "owner", "a checkpoint that does not cover all moved entries"),
    ("checkpoint.root", "log", Unproven, "bundle", "the leaves do not give the root of the checkpoint"),
    ("log.forked", "log", Undecided, "owner", "two histories of one log, and no certified era after them"),
    ("log.unproven", "log", Undecided, "owner", "a checkpoint whose leaves nobody shows"),
    ("log.late_entry", "log", Undecided, "owner", "the log lacks an entry of a late branch"),
    ("log.level", "log", Undecided, "bundle", "the log is not certified up to its end"),
    # a record whose content is in hand
    ("record.form", "record", Malformed, "author", "a record's parts are not well formed"),
    ("record.root", "record", Unproven, "author", "the records do not give the root that was signed"),
    ("scope.opening", "record", Unproven, "author", "a scope that does not open the grant's commitment"),
    ("record.kind", "record", Refused, "author", "the kind is not on the statutory list"),
    ("record.scope", "record", Refused, "author", "the kind, role or school is not in the author's scope"),
    ("record.fields", "record", Refused, "author", "the fields are not those of the kind"),
    ("record.period", "record", Refused, "author", "the period is not that of the fields"),
    ("record.date", "record", Refused, "author", "a date in the future, or before the first enrolment"),
    ("record.notice", "record", Refused, "author", "the family was not told before the first record"),
    ("record.enrolment", "record", Refused, "author", "the pupil is not enrolled at this school"),
    ("record.declined", "record", Refused, "author", "the family declined: only what a law requires follows"),
    ("record.erased", "record", Refused, "author", "the family had it erased: it is not recorded anew"),
    ("record.request", "record", Refused, "author", "no family signed what is written as its will"),
    (
        "record.family_key",
        "record",
        Refused,
        "author",
        "a key that speaks for a family without its word",
    ),
    ("record.basis", "record", Refused, "author", "no legal act or consent in force supports the record"),
    (
        "record.supersedes",
        "record",
        Refused,
        "author",
        "what it corrects is no live record of that pupil",
        _CONFLICT,
    ),
    ("record.identity", "record", Refused, "author", "the same fact is already recorded", _CONFLICT),
    ("record.displaced", "record", Refused, "owner", "a moved record breaks a rule by the move alone"),
    ("record.proof", "record", Unproven, "bundle", "a shown record does not lie in the entry it names"),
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
    existing: bytes | None = None,
    is_equal: bool | None = None,
) -> Violation:
    """Return a violation of the rule ``name``, which must be in the table."""
    return Violation(
        rule=RULES[name],
        detail=Sentence(detail),
        index=index,
        record=record,
        existing=existing,
        is_equal=is_equal,
    )


def in_order(violations: Iterable[Violation]) -> list[Violation]:
    """Return ``violations`` sorted as the table is; violations of the same rule keep their order."""
    return sorted(violations, key=lambda breach: _ORDER[breach.rule.name])


def check_none(violations: Iterable[Violation]) -> None:
    """Raise `Refused` if there are any ``violations``; the error lists them in the order of the table."""
    ordered = in_order(violations)
    if ordered:
        raise Refused(tuple(ordered))
