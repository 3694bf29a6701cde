"""Reads a node that goes on recording as if it stood still, if possible at certified checkpoints.

The newest entries of a busy log are not certified yet. So a reader notes the heads, waits until a quorum has
cosigned at least that much, and stops there. Nothing that the node showed at first is left out, and side
branches, evidence and other eras are never shortened. No cosignature is checked here: the verifier does that.
"""

import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from ledger.errors import LedgerError, Malformed, MissingData, VerificationError
from ledger.forks.fork_choice import limits_of
from ledger.governance.public_records import Card, parse_governance
from ledger.governance.quorum import size_of
from ledger.governance.roster import Roster, quorum_of
from ledger.log.layout import COSIGNED_FILES, LogPath, Source, is_checkpoint_file, parse_tree_path, read_file
from ledger.log.leaf import parse_leaf
from ledger.origin import Origin, parse_origin, witness_key_name
from ledger.tlog.checkpoint import parse_checkpoint
from ledger.tlog.note import format_line, format_note, parse_note
from ledger.tlog.tiles import TILE_WIDTH, bundles_of, decode_bundle
from ledger.verify.rosters import read_checked_rosters
from pledger.audit.certified_checkpoints import CERTIFIED_FILE
from pledger.audit.histories import is_void, read_branch
from pledger.audit.sources import HttpSource
from pledger.protocol.heads import HeadRow
from pledger.protocol.pace import pace_s
from pledger.protocol.status import NodeStatus, fetch_status

WAIT_MAX_S = 15.0
"""Longest wait for cosignatures. With the default intervals they reach every node in a few seconds."""
POLL_S = 0.25


@dataclass(frozen=True, slots=True, kw_only=True)
class _Stop:
    """The state at which a main branch is read."""

    size: int
    notes: dict[str, bytes | None]
    """``checkpoint`` and the cosigned checkpoints, by file name."""
    is_certified: bool = False

    @property
    def signers(self) -> set[str]:
        """The names on the checkpoint's signatures."""
        return {line.name for line in parse_note(self.notes["checkpoint"] or b"").lines}


class NodeSnapshot:
    """A node's files, with the logs stopped at fixed checkpoints."""

    def __init__(self, node: HttpSource) -> None:
        self._node = node
        self._stops: dict[tuple[str, int], _Stop] = {}
        self.uncertified: dict[str, list[str]] = {}
        """For each agency whose log was not certified in time: the agencies whose cosignatures it lacks."""
        self.forked: set[Origin] = set()
        """The eras with a fork that no certified repair has closed, by the node's own account."""

    def read(self, path: str, offset: int = 0, *, bytes_max: int) -> bytes | None:
        """Return a file of the node, but no checkpoint beyond the stop of its log."""
        match parse_tree_path(path):
            case LogPath(agency, era, "", str(file)) if is_checkpoint_file(file):
                if stop := self._stops.get((agency, era)):
                    note = (
                        stop.notes[file] if file in stop.notes else self._node.read(path, bytes_max=bytes_max)
                    )
                    return None if note is None or _is_beyond(note, stop) else note[offset:]
        return self._node.read(path, offset, bytes_max=bytes_max)

    def names(self) -> list[str] | None:
        """Return None: a node does not list its files."""
        return None

    def branches(self, origin: Origin) -> list[str]:
        """Return the names of a forked log's side branches."""
        return self._node.branches(origin)

    def eras(self, agency: str) -> list[int] | None:
        """Return the eras that the node had when the logs were stopped."""
        return self._node.eras(agency)

    def stop_logs(self, ledger_id: bytes, wait_s: float) -> None:
        """Choose a stop for each log that can grow; wait ``wait_s`` and the pace for certified stops."""
        start_s = time.monotonic()
        wanted: dict[tuple[str, int], HeadRow] = {}
        rosters: list[Roster] = []
        is_last_look = False
        while (heads := self._node.heads) is not None:
            if heads.roster[0] != len(rosters):
                rosters = read_checked_rosters(self._node, ledger_id)
            rows = {row.log: row for row in self._growing_logs(rosters, heads.rows)}
            self._stops = {
                log: stop
                for log, stop in self._stops.items()
                if log in rows
                and rows[log].forks == wanted[log].forks
                and not self._omits_card(stop, rows[log])
            }
            wanted |= {log: row for log, row in rows.items() if log not in self._stops}
            pending = [log for log in rows if log not in self._stops or not self._stops[log].is_certified]
            for log in pending:
                self._look(Origin(rosters[0].ledger, *log), wanted[log].size)
            self.forked = self._open_forks(heads.rows)
            if is_last_look or not self._may_be_certified(pending, rosters[-1]):
                self.uncertified = dict(self._missing_cosigners(rosters[-1]))
                return
            is_last_look = time.monotonic() - start_s >= _longest_wait_s(rosters[-1], wait_s)
            if not is_last_look and not all(stop.is_certified for stop in self._stops.values()):
                time.sleep(POLL_S)
            self._node = HttpSource(self._node.client)  # asks for the heads again

    def _open_forks(self, rows: Sequence[HeadRow]) -> set[Origin]:
        """Ask the node in which eras a verifier of its files would report a fork. A standby names none."""
        if not any(row.forks for row in rows):
            return set()
        with suppress(LedgerError):
            if isinstance(status := self._node.client.run(fetch_status()), NodeStatus):
                logs = (log for log in status.logs if log.fork and log.fork.is_proven and log.fork.is_open)
                return {parse_origin(log.origin) for log in logs}
        return set()

    def _may_be_certified(self, logs: Sequence[tuple[str, int]], roster: Roster) -> bool:
        """Return whether waiting can help any of ``logs``.

        Nobody cosigns a forked era, and its agency cosigns no other log until it has opened a new era.
        """
        stopped = {log for log in self._stops if Origin(roster.ledger, *log) in self.forked}
        count = len(roster.agencies)
        return count - len(stopped) >= quorum_of(count) and not stopped.issuperset(logs)

    def _growing_logs(self, rosters: Sequence[Roster], rows: Sequence[HeadRow]) -> Iterator[HeadRow]:
        """Yield the row of each agency's last era that is not void, unless a roster has ended the era."""
        for agency in rosters[-1].agencies:
            limits = limits_of(rosters, agency)
            for row in reversed(rows):
                if row.agency != agency or not row.size or limits.has_ended(row.era):
                    continue
                branch = limits.end and read_branch(self._node, Origin(rosters[0].ledger, *row.log))
                if not branch or not is_void(branch, rosters):
                    yield row
                    break

    def _look(self, origin: Origin, size_min: int) -> None:
        """Stop a log at its certified checkpoint if that has ``size_min`` leaves, else at its head.

        Of two heads the one with more cosignatures stays: a very new head does not show who is silent.
        """
        log = origin.agency, origin.era
        notes = {file: read_file(self._node, LogPath(*log, "", file)) for file in COSIGNED_FILES}
        branch = read_branch(self._node, origin)  # read last, so that no other checkpoint is newer
        if branch is None:
            raise MissingData("{path} is missing", f"{origin.path}/checkpoint")
        stop = _Stop(size=branch.checkpoint.size, notes=notes | {"checkpoint": branch.note})
        if raw := notes[CERTIFIED_FILE]:
            note = parse_note(raw)
            certified = parse_checkpoint(note.text)
            if certified.size >= size_min and branch.has_state(certified.size, certified.root):
                if certified.size < stop.size:
                    own = [format_line(line) for line in note.lines if line.name == str(origin)]
                    stop = _Stop(
                        size=certified.size, notes=notes | {"checkpoint": format_note(note.text, own)}
                    )
                stop = replace(stop, is_certified=True)
        if stop.is_certified or len(stop.signers) >= len(self._stops.get(log, stop).signers):
            self._stops[log] = stop

    def _omits_card(self, stop: _Stop, head: HeadRow) -> bool:
        """Return whether a log has a card beyond its stop. Another log may have pinned that card."""
        for bundle in bundles_of(stop.size, head.size) if stop.size < head.size else ():
            raws = decode_bundle(read_file(self._node, LogPath(*head.log, "", bundle)) or b"", bundle.width)
            leaves = map(parse_leaf, raws[max(0, stop.size - bundle.index * TILE_WIDTH) :])
            bodies = (body for leaf in leaves if leaf.header.is_public for body in leaf.entry.bodies)
            if any(isinstance(parse_governance(body), Card) for body in bodies):
                return True
        return False

    def _missing_cosigners(self, roster: Roster) -> Iterator[tuple[str, list[str]]]:
        for (agency, _), stop in self._stops.items():
            if not stop.is_certified and len(roster.agencies) > 1:
                signers = stop.signers
                keys = {name: witness_key_name(roster.ledger, name) for name in roster.agencies}
                yield agency, [name for name, key in keys.items() if key not in signers]


def snapshot_of(source: Source, ledger_id: bytes, *, waits: bool = True) -> Source:
    """Return a `NodeSnapshot` of a node, and any other source as it is.

    A node with damaged files is returned as it is too, so that the reader finds and names the damage.
    """
    if isinstance(source, HttpSource) and source.heads is not None:
        snapshot = NodeSnapshot(source)
        with suppress(Malformed, MissingData, VerificationError):
            snapshot.stop_logs(ledger_id, WAIT_MAX_S if waits else 0)
            return snapshot
    return source


def _longest_wait_s(roster: Roster, wait_s: float) -> float:
    """Add the pace to a wait: a head that was copied from a standby is certified with the next checkpoint."""
    return wait_s + pace_s(roster) if wait_s and len(roster.agencies) > 1 else 0


def _is_beyond(note: bytes, stop: _Stop) -> bool:
    with suppress(Malformed):  # the verifier reports it
        return size_of(parse_note(note)) > stop.size
    return False
