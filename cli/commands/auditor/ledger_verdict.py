"""Verifies a whole ledger for ``pledger verify``, including the extra requirements set by options."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from dataclasses import dataclass, field, replace
from itertools import pairwise
from pathlib import Path

from cli.commands.auditor.scope import AuditScope, verified_copy
from cli.terminal import output
from cli.terminal.options import chosen_directory
from cli.wording.roster_changes import changes_in_words
from ledger.errors import Malformed, VerificationError
from ledger.forks.graph import ForkGraph, fork_graph
from ledger.governance.roster import Roster
from ledger.log.layout import Progress, Source
from ledger.origin import parse_origin
from ledger.proofs.opened_grants import scopes_in_audit
from ledger.schema.vocabulary import Scope
from ledger.sentence import Sentence
from ledger.tlog.policy import Policy
from ledger.verify.changes import LedgerChange, audited_counts, log_changes, roster_changes, theft_changes
from ledger.verify.earlier_copy import compare_with_earlier, states_of
from ledger.verify.ledger import Audit
from ledger.verify.outside_witnesses import require_witnesses
from ledger.verify.report import InputKind, Level, LogProblem
from ledger.verify.trust import Trust
from pledger.audit.addresses import is_agency_folder, open_source
from pledger.audit.policy_file import read_witnesses
from pledger.audit.verify_ledger import audit_place
from pledger.audit.verify_sample import read_grants
from pledger.base.workers import judging_ahead, judging_on
from pledger.errors import Undone
from pledger.i18n import say, translated
from pledger.protocol.invitation import Invitation
lazy from node.directory.config import load_config
lazy from node.service.stored_files import open_stored_files


@dataclass(frozen=True, slots=True, kw_only=True)
class Requirements:
    """The requirements on a ledger beyond validity: a level, an earlier copy, outside witnesses."""

    level: Level | None
    """None stands for `ledger.verify.report.default_level`."""
    since: str | None = None
    """Path of an earlier dossier or folder, which the ledger must continue."""
    witnesses: Path | None = None
    """Path of a policy file that names outside witnesses."""
    expect: InputKind | None = None
    grants: Sequence[Path] = ()
    """Paths of the files in which agencies have opened their grants."""


@dataclass(frozen=True, slots=True)
class AuditOutcome:
    """The result of a verification."""

    audit: Audit
    scope: AuditScope
    added: Sequence[LedgerChange] | None = None
    """What is new since the earlier dossier; None without one, or if the ledger does not continue it."""
    earlier: Audit | None = None
    """The earlier dossier, if the ledger continues it."""
    graphs: Mapping[str, ForkGraph] = field(default_factory=dict)
    """The graph of each forked log by agency, and of each repaired log if the caller has asked."""
    scopes: Mapping[bytes, Scope] | None = None
    """The opened grants that the logs confirm, by `Grant.scope`; None if no file was given."""


def open_place(place: str) -> AbstractContextManager[Source]:
    """Open a ledger's published files, or the logs that an agency's directory stores."""
    if not is_agency_folder(place):
        return open_source(place)
    config = load_config(Path(place))
    if config.has_remote_store and config.directory.resolve() != chosen_directory().resolve():
        # A stranger's server would learn this computer's address, and any password in PGPASSWORD.
        raise Undone(
            "{path} names a PostgreSQL server on another machine, which was not contacted. If this is your "
            "own agency, set PLEDGER_DIR to that folder. Otherwise ask the agency for a dossier",
            place,
        )
    return open_stored_files(config)


@contextmanager
def verify_ledger(
    place: str, trust: Trust, requirements: Requirements, dask: str | None, *, with_graphs: bool = False
) -> Iterator[AuditOutcome]:
    """Verify the ledger at ``place``, and yield the outcome while the files are open.

    Raise `VerificationError` if the ``--earlier`` dossier or a file of grants is unusable.
    Signatures are checked on all cores of this machine, or on the Dask cluster at the address ``dask``.
    """
    policy = read_witnesses(requirements.witnesses) if requirements.witnesses else None
    grants = read_grants(requirements.grants, trust.ledger_id)
    judging = judging_ahead(output.remark) if dask is None else judging_on(dask, output.remark)
    with ExitStack() as stack, ExitStack() as verifying:
        judge_ahead = verifying.enter_context(judging)  # forks before threads
        step = verifying.enter_context(output.progress())
        old = None
        if requirements.since is not None:
            old = stack.enter_context(
                audit_place(
                    requirements.since,
                    trust.ledger_id,  # its rosters are compared with the trusted ones below
                    "leaf",
                    progress=_bar(step, requirements.since),
                    open_place=open_place,
                    judge_ahead=judge_ahead,
                )
            )
            _check_usable(requirements.since, old)
        new = stack.enter_context(
            audit_place(
                place,
                trust,
                requirements.level,
                progress=_bar(step, place),
                open_place=open_place,
                judge_ahead=judge_ahead,
                compared=None if old is None else states_of(old),
            )
        )
        if policy is not None and new.rosters:
            new = replace(new, report=require_witnesses(new, policy))
        outcome = AuditOutcome(new, _scope(place, trust, requirements, new, old))
        if old is not None and new.rosters:
            outcome = _compared(old, outcome, policy)
        verifying.close()
        forked = {problem.agency for problem in new.report.problems if problem.code == "log.forked"}
        drawn = (agency for agency in new.agencies if with_graphs or agency.agency in forked)
        graphs = {one.agency: graph for one in drawn if (graph := fork_graph(one.agency, one.fork_choice))}
        yield replace(outcome, graphs=graphs, scopes=scopes_in_audit(grants, new) if grants else None)


def entry_counts(audit: Audit) -> str:
    """List each agency with the entries of its log, including those that repairs have kept."""
    sizes = {agency.agency: sum(size for _, size in agency.counted()) for agency in audit.agencies}
    return ", ".join(f"{agency} {size}" for agency, size in sizes.items())


def placed_forks(forks: Sequence[LogProblem], graphs: Mapping[str, ForkGraph]) -> Iterator[LogProblem]:
    """Yield each fork with the index at which its histories diverge, if the files have both."""
    for fork in forks:
        runs = graphs[fork.agency].runs if fork.agency in graphs and fork.code == "log.forked" else ()
        starts = [run.start for run in runs if run.status == "open" and run.era == parse_origin(fork.log).era]
        yield replace(fork, index=min(starts, default=fork.index))


def added_lines(added: Sequence[LedgerChange] | None) -> list[str]:
    """Return the lines about the comparison with an earlier dossier, if the ledger continues one."""
    if added is None:
        return []
    if not added:
        return [say("Every log continues the earlier dossier. Nothing was added.")]
    lines = [f"  {translated(change.text)}" for change in added]
    return [say("Every log continues the earlier dossier. Added since:"), *lines]


def _check_usable(place: str, old: Audit) -> None:
    """Raise `VerificationError` if a dossier is damaged or truncated: a comparison would prove too little."""
    logs = [log for agency in old.agencies for log in agency.logs if log.checkpoint is not None]
    is_damaged = old.report.verdict == "failed" and any(
        problem.fault == "bundle" for problem in old.report.problems
    )
    if is_damaged or not logs or not all(log.is_whole for log in logs):
        raise VerificationError(
            "{path} cannot be used with --earlier: {problem}", path=place, problem=old.report.problems[0]
        )


def _scope(place: str, trust: Trust, requirements: Requirements, new: Audit, old: Audit | None) -> AuditScope:
    since = requirements.since
    hashes = new.report.roster_hashes
    ledger: object = trust.ledger_id.hex()
    if trust.url is not None and trust.roster_hash != trust.ledger_id:
        ledger = Invitation(url=trust.url, ledger_id=trust.ledger_id, roster_hash=trust.roster_hash)
    options = {
        "--ledger": ledger,
        "--earlier": since,
        "--level": requirements.level,
        "--witnesses": requirements.witnesses,
        "--expect": requirements.expect,
    }
    words = [str(word) for option in options.items() if option[1] is not None for word in option]
    words += [word for path in requirements.grants for word in ("--grants", str(path))]
    return AuditScope(
        copy=verified_copy(place, new.report),
        earlier=verified_copy(since, old.report) if since and old else None,
        roster_hash=trust.roster_hash,
        roster_version=hashes.index(trust.roster_hash) + 1 if trust.roster_hash in hashes else None,
        command=["pledger", "verify", f"./{place}" if place.startswith("-") else place, *words],
    )


def _compared(old: Audit, outcome: AuditOutcome, policy: Policy | None) -> AuditOutcome:
    new = outcome.audit
    report = compare_with_earlier(old, new, policy.witnesses.values() if policy else ())
    if "since" not in report.completed:
        return replace(outcome, audit=replace(new, report=report))
    added = [
        *_votes_in_words(new.rosters, len(old.rosters)),
        *log_changes(audited_counts(old), audited_counts(new)),
        *theft_changes(old.report.thefts, report.thefts),
    ]
    return replace(outcome, audit=replace(new, report=report), added=added, earlier=old)


def _votes_in_words(rosters: Sequence[Roster], known: int) -> Iterator[LedgerChange]:
    """Yield the summary of each later roster version, and then its changes as the voters have read them."""
    for pair in pairwise(rosters[max(known, 1) - 1 :]):
        changes = list(roster_changes(pair, 1))
        with suppress(Malformed):  # the values of a schema that cannot be read are listed as they are
            texts = (
                Sentence("roster version {version}: {change}", version=pair[1].version, change=text)
                for text in changes_in_words(*pair)
            )
            summary = [change for change in changes if change.code != "roster"]
            changes = [*summary, *(LedgerChange("roster", text) for text in texts)]
        yield from changes


def _bar(step: Progress, label: str) -> Progress:
    """Return a callback that shows all logs in one progress bar, so its estimate covers the whole run."""
    return lambda origin, done, total: step(label, done, total)
