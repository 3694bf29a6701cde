"""Verifies a whole ledger for ``pledger verify``, including the extra requirements set by options."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import dataclass, replace

from cli.terminal import output
from ledger.errors import VerificationError
from ledger.log.layout import Progress
from ledger.sentence import Sentence
from ledger.tlog.policy import Policy
from ledger.verify.changes import LedgerChange, audited_counts, log_changes, roster_changes
from ledger.verify.ledger import Audit
from ledger.verify.outside import require_witnesses
from ledger.verify.report import Level
from ledger.verify.since import compare_with_earlier, states_of
from pledger.base.workers import judging_ahead, judging_on
from pledger.dossier.audit import audit_place
from pledger.i18n import say, translated


@dataclass(frozen=True, slots=True, kw_only=True)
class Demands:
    """The requirements on a ledger beyond validity: a level, an earlier copy, outside witnesses."""

    level: Level
    since: str | None = None
    """Path of an earlier dossier or folder, which the ledger must continue."""
    witnesses: Policy | None = None


@dataclass(frozen=True, slots=True)
class AuditOutcome:
    """The result of a verification."""

    audit: Audit
    added: Sequence[LedgerChange] | None = None
    """What is new since the earlier dossier; None without one, or if the ledger does not continue it."""


def verify_ledger(place: str, ledger_id: bytes, demands: Demands, dask: str | None) -> AuditOutcome:
    """Verify the ledger at ``place``; raise `VerificationError` if the earlier dossier itself is false.

    All cores of this machine work on the signatures, or the Dask cluster at the address ``dask``.
    """
    judging = judging_ahead() if dask is None else judging_on(dask)
    with judging as judge_ahead, output.progress() as step, ExitStack() as stack:  # forks before threads
        old = None
        if demands.since is not None:
            old = stack.enter_context(
                audit_place(
                    demands.since,
                    ledger_id,
                    "leaf",
                    progress=_bar(step, demands.since),
                    judge_ahead=judge_ahead,
                )
            )
            _check_usable(demands.since, old)
        new = stack.enter_context(
            audit_place(
                place,
                ledger_id,
                demands.level,
                progress=_bar(step, place),
                judge_ahead=judge_ahead,
                compared=None if old is None else states_of(old),
            )
        )
        if demands.witnesses is not None and new.rosters:
            new = replace(new, report=require_witnesses(new, demands.witnesses))
        return AuditOutcome(new) if old is None or not new.rosters else _compared(old, new, demands.witnesses)


def explain(audit: Audit) -> list[str]:
    """Return sentences that explain the numbers in the table of logs."""
    report = audit.report
    if not report.logs:
        return []
    size = say(
        "{entries} in {logs}. An entry is one signed step, such as a list of records or the right to write.",
        Sentence("{count} entry", report.entries, plural="{count} entries"),
        Sentence(
            "the log of {count} agency",
            len({log.agency for log in report.logs}),
            plural="the logs of {count} agencies",
        ),
    )
    if len(audit.rosters[-1].agencies) == 1:
        return [size, say("Only other agencies can certify an entry, and this ledger has no others.")]
    return [size, say("An entry is certified once enough agencies have cosigned it.")]


def added_lines(added: Sequence[LedgerChange] | None) -> list[str]:
    """Return the lines about the comparison with an earlier dossier, if the ledger continues one."""
    if added is None:
        return []
    if not added:
        return [say("Every log continues the earlier dossier. Nothing was added.")]
    lines = [f"  {translated(change.text)}" for change in added]
    return [say("Every log continues the earlier dossier. Added since:"), *lines]


def _check_usable(place: str, old: Audit) -> None:
    """Raise `VerificationError` if a dossier is damaged or cut: a comparison would prove too little."""
    logs = [log for agency in old.agencies for log in agency.logs if log.checkpoint is not None]
    is_damaged = old.report.verdict == "failed" and any(
        problem.fault == "bundle" for problem in old.report.problems
    )
    if is_damaged or not logs or not all(log.is_whole for log in logs):
        raise VerificationError(
            "{path} cannot be the earlier dossier: {problem}", place, old.report.problems[0]
        )


def _compared(old: Audit, new: Audit, policy: Policy | None) -> AuditOutcome:
    report = compare_with_earlier(old, new, policy.witnesses.values() if policy else ())
    if "since" not in report.completed:
        return AuditOutcome(replace(new, report=report))
    added = [
        *roster_changes(new.rosters, len(old.rosters)),
        *log_changes(audited_counts(old), audited_counts(new)),
    ]
    return AuditOutcome(replace(new, report=report), added)


def _bar(step: Progress, label: str) -> Progress:
    """Return a function that shows all logs in one bar, so that the time left is that of the whole run."""
    return lambda origin, done, total: step(label, done, total)
