"""``pledger export`` copies every log into a single file, or into a folder that each run brings up to date.

The command compares the histories of all sources, but does not judge the entries. Readers of the copy do.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import takewhile
from pathlib import Path

import click

from cli.commands.auditor.trust import own_invitation
from cli.terminal import output
from cli.terminal.options import ADDRESS, HEX32, command, home_option
from ledger.errors import LedgerError, MissingData
from ledger.governance.roster import Roster, members_of, parse_roster
from ledger.log.layout import (
    PIECES_MAX,
    WITNESSED_FILE,
    LogPath,
    Progress,
    RosterPath,
    Source,
    parse_tree_path,
    piece_file,
    read_file,
)
from ledger.origin import Origin
from ledger.sentence import Sentence, joined
from ledger.verify.rosters import read_rosters
from pledger.base.system import as_typed
from pledger.dossier import archive
from pledger.dossier.addresses import is_address, open_source
from pledger.dossier.archive import eras_of
from pledger.dossier.histories import PublishedBranch, left_behind, read_branch, read_branches, two_histories
from pledger.dossier.publishing import publish
from pledger.dossier.sources import HttpSource, branches_in
from pledger.errors import Rewritten
from pledger.i18n import say
from pledger.protocol.invitation import is_invitation, parse_invitation
from pledger.workspace.sync.public_log import ask_agency


class _CombinedSource:
    """Reads each log from the source that has the longest copy of it."""

    def __init__(self, sources: Sequence[Source], by_agency: dict[str, Source]) -> None:
        """Read rosters from the first source, and each agency's log from its source in ``by_agency``."""
        self._first = sources[0]
        self._by_agency = by_agency

    def read(self, path: str, offset: int = 0, *, bytes_max: int) -> bytes | None:
        """Read a file of the ledger from the source that was chosen for it; None if the file is missing."""
        parsed = parse_tree_path(path)
        source = self._by_agency.get(parsed.agency) if isinstance(parsed, LogPath) else self._first
        return None if source is None else source.read(path, offset, bytes_max=bytes_max)

    def names(self) -> list[str] | None:
        """Return None, because the combined sources cannot list their files."""
        return None

    def is_own_node(self, agency: str) -> bool:
        """Return whether the source of an agency's log claims to be that agency's own node."""
        source = self._by_agency.get(agency)
        with contextlib.suppress(LedgerError):  # a plain web server has no status
            return isinstance(source, HttpSource) and ask_agency(source.client) == agency
        return False

    def branches(self, origin: Origin) -> list[str]:
        """Name a forked log's further branches, from the source that was chosen for the log."""
        source = self._by_agency.get(origin.agency)
        return [] if source is None else branches_in(source, origin)


@dataclass(frozen=True, slots=True, kw_only=True)
class _GatheredLogs:
    """The combined source for an export, the ledger's name and id, and the agencies without a log."""

    source: _CombinedSource
    ledger: str
    ledger_id: bytes
    missing: Sequence[str]
    """Agencies whose log is in no source."""


@command(
    "export",
    "pledger export -o dossier.zip",
    "pledger export --from http://127.0.0.1:8700 -o public",
)
@click.option(
    "--from",
    "urls",
    type=ADDRESS,
    multiple=True,
    help="Where to copy from: a node's URL, an invitation, a folder or a dossier. Default: this computer's "
    "ledger.",
)
@click.option(
    "-o",
    "target",
    required=True,
    type=ADDRESS,
    metavar="FILE.zip|FOLDER",
    help="Where to write: a dossier (.zip), a folder, or an object store such as s3://ledger/tree.",
)
@click.option(
    "--ledger", "ledger_id", type=HEX32, help="The expected ledger id. Any other ledger is refused."
)
@home_option
def export(urls: Sequence[str], target: str, ledger_id: bytes | None, home: Path) -> None:
    """Copy every log of a ledger into one file (a dossier) that anyone can verify offline, or into a folder.

    A name that ends in .zip is a dossier. Into a folder only new files are copied, so the command can run on
    a schedule. Any web server or object store can serve that folder; pledger verify takes its address.

    The command fails if two sources, or a source and the folder, have different histories of a log, or if an
    agency has rolled its log back. Nothing is ever deleted from the folder.
    """
    urls = urls or [str(own_invitation(home, Sentence("add --from with an invitation or a node's address")))]
    is_dossier = target.lower().endswith(".zip") and not is_address(target)
    write = _write_dossier if is_dossier else _write_folder
    with _open_sources(urls, ledger_id) as gathered, output.progress() as step:
        value, written = write(gathered, target, step)
    output.show(
        {**value, "ledger_id": gathered.ledger_id.hex(), "missing": gathered.missing},
        written,
        *(f"  the log of {name} is missing: no source has it" for name in gathered.missing),
        f"  verify it anywhere: pledger verify {as_typed([target])} --ledger {gathered.ledger_id.hex()}",
    )
    if gathered.missing:
        output.finish(output.INCOMPLETE)


def _write_dossier(gathered: _GatheredLogs, target: str, step: Progress) -> tuple[dict[str, object], str]:
    """Write the logs into a dossier; return a summary for ``--json`` and as a sentence."""
    members = archive.members_of(gathered.source, gathered.ledger_id, gathered.source.branches)
    count = archive.write(Path(target), _with_progress(members, step))
    return {"dossier": target, "files": count}, f"wrote {target}: {count} files of ledger {gathered.ledger}"


def _write_folder(gathered: _GatheredLogs, target: str, step: Progress) -> tuple[dict[str, object], str]:
    """Copy the files that a folder lacks; return a summary for ``--json`` and as a sentence.

    Raise `Rewritten` for a second history, and if an agency's own node has less of its log than the folder.
    """
    result = publish(gathered.source, gathered.ledger_id, gathered.source.branches, target, step)
    if result.rewrites:
        raise Rewritten(
            "{problem}. Both histories are saved in {folder}",
            problem=joined("; ", result.rewrites.values()),
            folder=target,
        )
    for origin in result.behind:
        if gathered.source.is_own_node(origin.agency):
            raise Rewritten(
                "{origin}: the agency's own node no longer has entries that it signed earlier; they are "
                "still in {folder}",
                origin=origin,
                folder=target,
            )
        output.remark(
            say("note: {origin}: the source lacks entries that {folder} has", origin=origin, folder=target)
        )
    value = {"published": target, "new_files": result.files, "behind": list(map(str, result.behind))}
    return value, f"{target}: {result.files} new files of ledger {gathered.ledger}"


@contextlib.contextmanager
def _open_sources(urls: Sequence[str], ledger_id: bytes | None) -> Iterator[_GatheredLogs]:
    """Open the nodes or folders at ``urls``; yield a combined source with the longest copy of each log.

    An invitation stands for its node. Raise `VerificationError` if the rosters do not fit an invitation.
    """
    invitations = {url: parse_invitation(url) for url in urls if is_invitation(url)}
    urls = [invitations[url].url if url in invitations else url for url in urls]
    with contextlib.ExitStack() as stack:
        sources = [stack.enter_context(open_source(url)) for url in urls]
        roster_bytes = read_file(sources[0], RosterPath(1, is_note=False))
        if roster_bytes is None:
            raise MissingData("{urls} has no roster/1.json: it is not a pledger node", urls[0])
        roster = parse_roster(roster_bytes)
        versions, _ = read_rosters(sources[0], ledger_id or roster.hash)
        for invitation in invitations.values():
            invitation.check_rosters(versions or [roster])
        for source in sources[1:]:
            _check_same_rosters(versions, read_rosters(source, roster.hash)[0])
        names = dict.fromkeys(
            name for roster_version in (roster, *versions) for name in roster_version.agencies
        )
        by_agency = _choose_sources(sources, versions or [roster], list(names))
        yield _GatheredLogs(
            source=_CombinedSource(sources, by_agency),
            ledger=roster.ledger,
            ledger_id=ledger_id or roster.hash,
            missing=[name for name in names if name not in by_agency],
        )


def _check_same_rosters(rosters: Sequence[Roster], others: Sequence[Roster]) -> None:
    """Raise `Rewritten` if two valid chains of rosters differ in a version."""
    for roster, other in zip(rosters, others, strict=False):
        if roster.hash != other.hash:
            problem = Sentence(
                "two different rosters with the same version number both have valid signatures"
            )
            raise _disagreement(problem)


def _choose_sources(
    sources: Sequence[Source], rosters: Sequence[Roster], agencies: Sequence[str]
) -> dict[str, Source]:
    """Return, for each agency, the source with the most complete copy of its log.

    A later era counts more than a longer log; after that, the source with more branches and evidence wins.
    Raises `Rewritten` if another source has a history, in any era, that the chosen source lacks.
    """
    chosen: dict[str, Source] = {}
    for agency in agencies:
        first = Origin(rosters[0].ledger, agency)
        eras = sorted({origin for source in sources for origin in eras_of(source, first, rosters)})
        newest = [branch for source in sources if (branch := read_branch(source, eras[-1]))]
        if newest:
            chosen[agency] = max(newest, key=lambda branch: _rank(branch, eras)).source
            ends = members_of(rosters)[agency].final_heads.values()
            for origin in eras if len(sources) > 1 else ():
                is_ended = any(end.head.era <= origin.era < end.next_era for end in ends)
                _check_one_history(sources, chosen[agency], origin, may_lag=is_ended or origin == eras[-1])
    return chosen


def _rank(newest: PublishedBranch, eras: Sequence[Origin]) -> tuple[int, ...]:
    """Return a sort key for copies of a log: the size of the ``newest`` era, the number of files about forks,
    and whether outside witnesses have cosigned."""
    fork_files = sum(_count_fork_files(newest.source, origin) for origin in eras)
    return newest.checkpoint.size, fork_files, newest.read(WITNESSED_FILE) is not None


def _check_one_history(sources: Sequence[Source], chosen: Source, origin: Origin, *, may_lag: bool) -> None:
    """Raise `Rewritten` if another source has a checkpoint that the source ``chosen`` for export lacks.

    If ``may_lag`` is true, ``chosen`` may be out of date: only contradicting checkpoints are an error.
    """
    branches = [branch for source in sources for branch in read_branches(source, origin)]
    exported = read_branches(chosen, origin)
    for branch in branches:
        if branch.source is chosen or any(held.contains(branch) for held in exported):
            continue
        if other := next(filter(branch.contradicts, branches), None):
            raise _disagreement(two_histories(branch, other))
        if not may_lag:
            raise _disagreement(left_behind(branch))


def _disagreement(problem: object) -> Rewritten:
    return Rewritten(
        "{problem}. To keep both versions, export the sources into the same folder, one after the other",
        problem,
    )


def _count_fork_files(source: Source, origin: Origin) -> int:
    pieces = takewhile(
        lambda number: read_file(
            source, LogPath(origin.agency, origin.era, "", piece_file("evidence", number))
        ),
        range(PIECES_MAX),
    )
    return len(branches_in(source, origin)) + len(list(pieces))


def _with_progress(members: Iterator[tuple[str, bytes]], step: Progress) -> Iterator[tuple[str, bytes]]:
    """Yield the files of an export unchanged, and show the count as progress. The total is unknown."""
    for number, member in enumerate(members, start=1):
        step("files", number, number)
        yield member


COMMANDS = [export]
