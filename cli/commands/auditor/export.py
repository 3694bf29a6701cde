"""``pledger export`` copies every log into a single file, or into a folder that each run brings up to date.

The copy is the union of all sources, so no source can take away what another has. Its readers judge it.
"""

import contextlib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

import click

from cli.terminal import output
from cli.terminal.options import ADDRESS, command, home_option
from cli.terminal.trust import named_trust, own_invitation
from ledger.errors import LedgerError, MissingData, VerificationError
from ledger.forks.branches import START
from ledger.forks.fork_choice import limits_of
from ledger.governance.roster import Roster, members_of, parse_roster
from ledger.log.layout import (
    LogPath,
    Progress,
    RosterPath,
    Source,
    read_file,
)
from ledger.origin import Origin, parse_origin
from ledger.sentence import Sentence, joined
from ledger.verify.report import FORKED
from ledger.verify.rosters import read_rosters
from ledger.verify.trust import Trust
from pledger.audit import archive
from pledger.audit.addresses import is_address, open_source
from pledger.audit.archive import eras_of
from pledger.audit.certified_checkpoints import Offers, audit_offers
from pledger.audit.damage import DAMAGED, Damage
from pledger.audit.histories import read_branch
from pledger.audit.mirror import Publication, damage_in, open_copy, publish
from pledger.audit.public_log import ask_agency
from pledger.audit.snapshot import NodeSnapshot, snapshot_of
from pledger.audit.sources import DirectorySource, HttpSource, branches_in
from pledger.base.files import check_free, disk_errors
from pledger.base.system import as_typed
from pledger.errors import Rewritten
from pledger.i18n import say, translated
from pledger.protocol.invitation import URL_FORM, invitation_to, is_invitation, parse_invitation


@dataclass(frozen=True, slots=True, kw_only=True)
class _Sources:
    """The sources of an export, and the longest chain of rosters among them."""

    by_url: dict[str, Source]
    """A source with the newest roster comes first, so that the copy knows which keys were replaced."""
    rosters: Sequence[Roster]
    ledger_id: bytes
    trust: Trust
    """That of the first invitation, or else of the ledger id."""

    def recent_invitation(self) -> str:
        """Return an invitation with the newest roster; the ledger id if no node's address is known."""
        urls = [*self.by_url, *self.rosters[-1].urls.values()]
        url = next(filter(URL_FORM.fullmatch, urls), self.trust.url)
        return str(invitation_to(url, self.rosters)) if url else self.ledger_id.hex()

    def missing(self) -> list[str]:
        """Return the agencies whose log is in no source, unless a vote has kept nothing of it."""
        return [
            agency
            for agency in members_of(self.rosters)
            if START not in limits_of(self.rosters, agency).heads[-1:]
            and not any(
                read_branch(source, origin)
                for source in self.by_url.values()
                for origin in eras_of(source, Origin(self.rosters[0].ledger, agency), self.rosters)
            )
        ]

    def uncertified(self) -> dict[str, list[str]]:
        """Return the agencies whose log is not certified at some node, each with the missing cosigners."""
        nodes = (source for source in self.by_url.values() if isinstance(source, NodeSnapshot))
        return {agency: names for node in nodes for agency, names in node.uncertified.items()}

    def forked(self) -> list[str]:
        """Return the agencies with an open fork at every source. One source with the repair closes a fork."""
        forks = (one.forked if isinstance(one, NodeSnapshot) else set() for one in self.by_url.values())
        return sorted({origin.agency for origin in set.intersection(*forks)})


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
    "--ledger",
    type=ADDRESS,
    metavar="ID|INVITATION",
    help="The ledger id or an invitation. Any other ledger is refused.",
)
@home_option
def export(urls: Sequence[str], target: str, ledger: str | None, home: Path) -> None:
    """Copy every log of a ledger into one file (a dossier) that anyone can verify offline, or into a folder.

    A name that ends in .zip is a dossier, which must be a new file. Into a folder only new files are copied,
    so the command can run on a schedule.
    Any web server or object store can serve that folder; pledger verify takes its address.

    The copy has everything that any source has. The command waits a few seconds for the cosignatures on a
    node's newest entries.

    The command fails if two sources, or a source and the folder, have different histories of a log, or if an
    agency has rolled its log back. The copy then has both histories. Nothing is ever deleted from the folder:
    a damaged file is downloaded again, and its old content is kept in FOLDER/damaged.
    """
    urls = urls or [str(own_invitation(home, Sentence("add --from with an invitation or a node's address")))]
    is_dossier = target.lower().endswith(".zip") and not is_address(target)
    if is_dossier:
        check_free(Path(target))
    write = _write_dossier if is_dossier else _write_folder
    with _open_sources(urls, ledger) as sources, output.progress() as step:
        value, written = write(sources, target, step)
        missing = sources.missing()
        caveats = list(sources.trust.admit(next(iter(sources.by_url.values())), sources.rosters).caveats())
    uncertified = sources.uncertified()
    forked = sources.forked()
    output.remark(*_verdict_notes(forked, uncertified))
    value |= {"ledger_id": sources.ledger_id.hex(), "caveats": caveats}
    verify = as_typed(["pledger", "verify", target, "--ledger", sources.recent_invitation()])
    output.show(
        {**value, "missing": missing, "uncertified": uncertified, "forked": forked},
        written,
        *(f"  the log of {name} is missing: no source has it" for name in missing),
        f"  verify it anywhere: {verify}",
        *map(translated, caveats),  # that invitation would hide them
    )
    if missing:
        output.finish(output.INCOMPLETE)


def _verdict_notes(forked: Sequence[str], uncertified: Mapping[str, list[str]]) -> list[str]:
    """Return the notes on what ``pledger verify`` will say. FORKED outranks INCOMPLETE."""
    if forked:
        return [
            say(
                "note: the log of {agency} has forked, so pledger verify will say FORKED. That agency's "
                "operator should run pledger node doctor",
                agency,
            )
            for agency in forked
        ]
    return [
        say(
            "note: the log of {agency} was not certified in time, so pledger verify may say INCOMPLETE. "
            "Missing cosignatures: {names}",
            agency=agency,
            names=", ".join(names) or "-",
        )
        for agency, names in uncertified.items()
    ]


def _write_dossier(sources: _Sources, target: str, step: Progress) -> tuple[dict[str, object], str]:
    """Write the logs into a dossier; return a summary for ``--json`` and as a sentence."""
    source, *others = sources.by_url.values()
    merged = Publication()
    with contextlib.ExitStack() as stack:
        if others:
            with disk_errors(Path(target)):  # beside the dossier, because /tmp may be too small
                folder = stack.enter_context(TemporaryDirectory(dir=Path(target).parent))
            merged = _merge(sources, folder, step, damage_in(folder))
            source = DirectorySource(Path(folder))
        members = archive.members_of(source, sources.ledger_id, partial(branches_in, source))
        count = archive.write(Path(target), _with_progress(members, step))
    _check_not_rewritten(merged, target)
    ledger = sources.rosters[0].ledger
    return {"dossier": target, "files": count}, f"wrote {target}: {count} files of ledger {ledger}"


def _write_folder(sources: _Sources, target: str, step: Progress) -> tuple[dict[str, object], str]:
    """Copy the files that a folder lacks; return a summary for ``--json`` and as a sentence.

    Raise `Rewritten` for a second history, and if an agency's own node has less of its log than the folder.
    """
    damage = damage_in(target)
    inspect = partial(damage.inspect, *open_copy(target), sources.rosters[0].ledger, step)
    inspect(is_quick=is_address(target))  # a store checks its own disks, and charges for each read
    was_incomplete = bool(damage.branches)
    result = _merge(sources, target, step, damage)
    if was_incomplete:
        inspect()
    if damage.files:
        output.remark(translated(damage.mended_text(f"{target}/{DAMAGED}")))
    _check_not_rewritten(result, target)
    for origin in result.behind:
        if any(_is_own_node(url, origin.agency) for url in sources.by_url):
            raise Rewritten(
                "{origin}: the agency's own node no longer has entries that it signed earlier; they are "
                "still in {folder}",
                origin=origin,
                folder=target,
            )
        output.remark(
            say("note: {origin}: the source lacks entries that {folder} has", origin=origin, folder=target)
        )
    if damage.branches:
        raise MissingData(damage.unmended_text())
    value: dict[str, object] = {
        "published": target,
        "new_files": result.files,
        "behind": list(map(str, result.behind)),
        "mended": damage.files,
    }
    written = f"wrote the folder {target}: {result.files} new files of ledger {sources.rosters[0].ledger}"
    return value, f"{written}. For a single file, give a name that ends in .zip"


def _merge(sources: _Sources, place: str, step: Progress, damage: Damage) -> Publication:
    """Add every source to the copy at ``place``, and return how the sources together differ from the copy.

    A source may lack a branch that another source has, unless the fork is still open. An open fork counts
    even if each source has both histories.
    """
    offers: Offers | None = {} if len(sources.by_url) > 1 else None
    results = []
    for url, source in sources.by_url.items():
        try:
            branches = partial(branches_in, source)
            results.append(
                publish(source, sources.ledger_id, branches, place, step, offers=offers, damage=damage)
            )
        except LedgerError:
            output.remark(say("note: the export stopped while copying from {url}", url))
            raise
    if offers is None:
        return results[0]
    copy, write = open_copy(place)
    found = audit_offers(copy, damage.guarded(write), sources.ledger_id, offers, step)
    damaged = damage.undecided(found.agencies)
    forks = {
        LogPath(problem.agency, parse_origin(problem.log).era, "", "checkpoint"): VerificationError(
            "{origin}: {problem}", origin=problem.log, problem=problem.text
        )
        for problem in found.report.problems
        if problem.code in FORKED and problem.agency not in damaged
    }
    confirmed = {path for result in results for path in result.confirmed}
    return Publication(
        files=sum(result.files for result in results),
        rewrites=forks
        | {
            path: error
            for result in results
            for path, error in result.rewrites.items()
            if path not in confirmed
        },
        behind=[origin for origin in results[0].behind if all(origin in result.behind for result in results)],
    )


def _check_not_rewritten(result: Publication, target: str) -> None:
    if result.rewrites:
        raise Rewritten(
            "{problem}. Both histories are saved in {folder}",
            problem=joined("; ", result.rewrites.values()),
            folder=target,
        )


def _is_own_node(url: str, agency: str) -> bool:
    """Return whether a source claims to be an agency's own node."""
    with contextlib.suppress(LedgerError), open_source(url) as source:  # a plain web server has no status
        return isinstance(source, HttpSource) and ask_agency(source.client) == agency
    return False


@contextlib.contextmanager
def _open_sources(urls: Sequence[str], ledger: str | None) -> Iterator[_Sources]:
    """Open the nodes or folders at ``urls``, and wait for the nodes' cosignatures.

    An invitation stands for its node. Raise `VerificationError` if the rosters do not fit an invitation.
    """
    invitations = {text: parse_invitation(text) for text in (ledger or "", *urls) if is_invitation(text)}
    urls = [invitations[url].url if url in invitations else url for url in urls]
    with contextlib.ExitStack() as stack:
        sources = {url: stack.enter_context(open_source(url)) for url in urls}
        roster_bytes = read_file(sources[urls[0]], RosterPath(1, is_note=False))
        if roster_bytes is None:
            raise MissingData("{urls} has no roster/1.json: it is not a pledger node", urls[0])
        roster = parse_roster(roster_bytes)
        ledger_id = roster.hash if ledger is None else named_trust(ledger).trust.ledger_id
        chains = {url: read_rosters(source, ledger_id)[0] for url, source in sources.items()}
        urls = sorted(chains, key=lambda url: -len(chains[url]))
        rosters = chains[urls[0]] or [roster]
        for invitation in invitations.values():
            invitation.check_rosters(rosters)
        for chain in chains.values():
            _check_same_rosters(rosters, chain)
        by_url = {url: snapshot_of(sources[url], ledger_id) for url in urls}
        trust = named_trust(next(iter(invitations), ledger_id.hex())).trust
        yield _Sources(by_url=by_url, rosters=rosters, ledger_id=ledger_id, trust=trust)


def _check_same_rosters(rosters: Sequence[Roster], others: Sequence[Roster]) -> None:
    """Raise `Rewritten` if two valid chains of rosters differ in a version."""
    for roster, other in zip(rosters, others, strict=False):
        if roster.hash != other.hash:
            problem = Sentence(
                "two different rosters with the same version number both have valid signatures"
            )
            raise Rewritten(
                "{problem}. To keep both versions, export the sources into the same folder, one after the "
                "other",
                problem,
            )


def _with_progress(members: Iterator[tuple[str, bytes]], step: Progress) -> Iterator[tuple[str, bytes]]:
    """Yield the files of an export unchanged, and show the count as progress. The total is unknown."""
    for number, member in enumerate(members, start=1):
        step("files", number, number)
        yield member


COMMANDS = [export]
