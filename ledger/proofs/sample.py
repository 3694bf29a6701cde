"""Parses an auditor's sample, a ZIP with the proofs of chosen records, and joins their reports (FORMAT 16.1).

Nobody signs the ZIP or its index. So they can only make a verdict worse: each record has the report on its
own proof, and the sample has the problems of all records.
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Annotated, Any, Literal

from ledger.codec import MapForm, bounded, typed
from ledger.days import EpochHour
from ledger.errors import LedgerError, Malformed, MissingData, VerificationError
from ledger.governance.authorization import valid_grants_on
from ledger.json_reader import parse_json
from ledger.log.layout import Source
from ledger.proofs.claim import Claim, parse_claim
from ledger.proofs.issuer import allows_record
from ledger.proofs.judge import ProvenRecord
from ledger.proofs.verdict import FileReport, problem_of
from ledger.schema.vocabulary import Scope
from ledger.sentence import Sentence
from ledger.verify.report import LogProblem, Report, count_bodies, file_problem

INDEX = "pledger-sample.json"
RECORDS_MAX = 5_000
BYTES_MAX = 128 * 1024 * 1024
"""Most unpacked bytes of all proofs. A proof has about 3 KiB, and more with many cosignatures."""

type Content = Literal["proof", "corrected", "withdrawn", "withheld"]
"""What a sample has for a chosen record: its proof, or the school's reason for giving none."""
_NO_PROOF: Mapping[Content, Sentence] = {
    "corrected": Sentence("no proof: the sender says that the record has been corrected"),
    "withdrawn": Sentence("no proof: the sender says that the record has been withdrawn"),
    "withheld": Sentence("no proof: the sender says that the record may not be shown"),
}
_NOT_OPENED = Sentence("the agency has not opened all grants of the key: ask it for a new file of grants")
_OF_CHOICE = Sentence("that these are the records that you chose (compare the ids)")
_OF_PUPILS = Sentence("whose records these are, and the school of a record that names none")
_OF_GRANTS = Sentence("the keys against the agency's file of grants, because none was given")


class _Index(MapForm, frozen=True):
    records: Annotated[
        dict[Annotated[str, bounded(6, 64, r"^[0-9a-f]+\Z")], Content], bounded(1, RECORDS_MAX)
    ]


def format_sample(records: Mapping[str, bytes | Content]) -> Iterator[tuple[str, bytes]]:
    """Yield name and content of a sample's files, from each record's proof or the reason why it has none."""
    index = {name: "proof" if isinstance(item, bytes) else item for name, item in records.items()}
    yield INDEX, json.dumps({"records": index}, indent=1).encode()
    yield from ((_file_of(name), item) for name, item in records.items() if isinstance(item, bytes))


def _file_of(record_id: str) -> str:
    return f"proofs/{record_id}.json"


def parse_sample(source: Source) -> dict[str, Claim | LogProblem]:
    """Return each listed record's claim, or why it has none. Raise `Malformed` if the whole is no sample."""
    index = typed(_Index, parse_json(source.read(INDEX, bytes_max=2**20) or b"", INDEX), INDEX).records
    proofs = [name for name, content in index.items() if content == "proof"]
    files = [name for name in source.names() or () if name != "proofs/"]
    if sorted(files) != sorted([INDEX, *map(_file_of, proofs)]):
        raise Malformed("the files in the sample are not those that its index lists")
    claims = {}
    rest_bytes = BYTES_MAX
    for name in proofs:
        data = source.read(_file_of(name), bytes_max=rest_bytes) or b""
        rest_bytes -= len(data)
        claims[name] = _claim_in(data, name)
    if len({claim.agency for claim in claims.values() if isinstance(claim, Claim)}) > 1:
        raise Malformed("the sample has proofs of more than one agency")
    return {
        name: claims[name] if content == "proof" else file_problem("log.missing", _NO_PROOF[content])
        for name, content in index.items()
    }


def _claim_in(data: bytes, record_id: str) -> Claim | LogProblem:
    try:
        claim = parse_claim(data)
    except (Malformed, MissingData, VerificationError) as error:
        return problem_of(error)
    if claim.record is None or claim.record.record_hash.hex() != record_id:
        return problem_of(LedgerError("the file under this id is not the proof of that record"))
    return claim


@dataclass(frozen=True, slots=True, kw_only=True)
class SampleRow:
    """A chosen record, and the report on its proof."""

    record: str
    report: FileReport
    scope: Scope | None = None
    """The grant of the record's key, if the proof or the agency has opened it."""
    matches_grant: bool | None = None
    """Whether a grant that the agency has opened allows the record; None if that was not checked."""

    @property
    def proven(self) -> ProvenRecord | None:
        """The record, if it is genuine."""
        return next(iter(self.report.proven), None)

    def value(self) -> dict[str, Any]:
        """Return the row as a JSON object. What is not proven is null."""
        proven = self.proven
        return {
            "record": self.record,
            "place": proven and proven.place,
            "key": proven and proven.logged.author.key.hex(),
            "school": self.scope and self.scope.unit,
            "role": self.scope and self.scope.role,
            "matches_grant": self.matches_grant,
            "verdict": self.report.verdict,
            "headline": self.report.headline,
            "is_genuine": self.report.is_genuine,
            "problems": [problem.value() for problem in self.report.problems],
            "proven": next(iter(self.report.value()["proven"]), None),
        }


def row_of(record: str, report: FileReport, scopes: Mapping[bytes, Scope] | None) -> SampleRow:
    """Return a record's row. With the agency's checked ``scopes``, a grant must allow the record."""
    row = SampleRow(record=record, report=report)
    proven = row.proven
    if proven is None or proven.record is None:
        return row
    logged = proven.logged
    if scopes is None or not logged.author.grants:  # a node's own key has a card, and no grant
        return replace(row, scope=proven.scope)
    grants = valid_grants_on(proven.view.authority, logged.author.key, logged.leaf.day, logged.place)
    opened = [scopes[placed.grant.scope] for placed in reversed(grants) if placed.grant.scope in scopes]
    for scope in opened:
        if allows_record(scope, proven.record, proven.view):
            return replace(row, scope=scope, matches_grant=True)
    if not opened or len(opened) < len(grants):
        row = replace(row, scope=proven.scope)
        problem = file_problem("log.missing", _NOT_OPENED)
    else:
        row = replace(row, scope=opened[0], matches_grant=False)
        text = Sentence(
            "the key's grant, as {role} at {school}, does not cover this record of the kind {kind}",
            role=opened[0].role,
            school=opened[0].unit,
            kind=proven.record.shown.kind,
        )
        problem = file_problem("record.scope", text)
    return replace(row, report=replace(report, problems=(*report.problems, problem)))


@dataclass(frozen=True, slots=True, kw_only=True)
class SampleReport(Report):
    """The report on a sample. It has no problem only if none of its ``rows`` has any."""

    rows: Sequence[SampleRow] = ()
    has_grants: bool = False
    """Whether the keys were checked against grants that the agency has opened."""

    @property
    def headline(self) -> str:
        """As for a ledger, but "self-signed" if any record is."""
        usual = super(SampleReport, self).headline  # with slots, a bare super() names another class
        return "self-signed" if usual == "verified" and self.rests_on == "owner" else usual

    @property
    def as_of(self) -> EpochHour | None:
        """The hour up to which the log shows that the live records stand; None if no record is live."""
        fates = (fate for row in self.rows for fate in row.report.fates.values())
        return min((fate.hour for fate in fates if fate.what == "live"), default=None)

    def counts(self) -> dict[str, int | None]:
        """Count the records that are chosen, in the log and without problems, and their keys."""
        keys = [(row.proven.logged.author.key, row.matches_grant) for row in self.rows if row.proven]
        distinct = {key for key, _ in keys}
        matching = distinct - {key for key, matches in keys if not matches}
        return {
            "chosen": len(self.rows),
            "traced": len(keys),
            "passed": sum(not row.report.problems for row in self.rows),
            "keys": len(distinct),
            "keys_matching": len(matching) if self.has_grants else None,
        }

    def value(self) -> dict[str, Any]:
        """Return the report as the JSON object that ``pledger verify --json`` prints."""
        return Report.value(self) | {"summary": self.counts(), "rows": [row.value() for row in self.rows]}


def report_on_sample(ledger_id: bytes, rows: Sequence[SampleRow], *, has_grants: bool) -> SampleReport:
    """Return the report on the rows of a sample, of which there is at least one."""
    reports = [row.report for row in rows]
    of_log = next((report for report in reports if report.logs), reports[0])
    proven = [row.proven for row in rows if row.proven]
    unchecked = [_OF_CHOICE, _OF_PUPILS, *([] if has_grants else [_OF_GRANTS])]
    return SampleReport(
        ledger_id=ledger_id,
        input_kind="sample",
        rows=rows,
        has_grants=has_grants,
        problems=tuple(dict.fromkeys(problem for report in reports for problem in report.problems)),
        unchecked=tuple(unchecked),
        entries=len({one.logged.place for one in proven}),
        records=len(proven),
        bodies=count_bodies(held=len(proven)),
        rests_on="quorum" if proven and all(one.confirmation for one in proven) else "owner",
        logs=of_log.logs,
        repairs=of_log.repairs,
        voted_away=of_log.voted_away,
        warnings=(*of_log.warnings, *of_log.silent),
        caveats=of_log.caveats,
        roster_hashes=of_log.roster_hashes,
        is_alone=of_log.is_alone,
    )
