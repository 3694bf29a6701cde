"""Honest agencies as real nodes, with databases, gossip and witnesses, on virtual time.

The liar controls the network: between two rounds of gossip he delays all messages among honest nodes.
Operators put signed rosters into the node's directory, and repair with the code of ``pledger repair``.
"""

import asyncio
import datetime
import logging
import shutil
from collections.abc import Callable, Collection, Hashable, Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from random import Random
from typing import Any
from unittest.mock import patch

from ledger.excerpt.form import Question, format_message
from ledger.forks.final_head import VoterFacts
from ledger.forks.fork_choice import ForkChoice
from ledger.governance.roster import Roster
from ledger.log.chain import head_of
from ledger.tlog.checkpoint import parse_checkpoint
from ledger.tlog.merkle import prove_consistency
from ledger.tlog.note import parse_note
from node.admin.folder import keys
from node.admin.membership.log_ends import voter_facts
from node.admin.membership.next_opening import try_next_openings
from node.admin.reach.clone_check import CopyCheck
from node.admin.repair.diagnosis import complete_decision
from node.admin.repair.eras import (
    EraDecision,
    apply_era,
    install_opening,
    plan_era,
    registrars_in_doubt,
    sign_opening,
)
from node.admin.repair.theft import report_theft
from node.api.routes import answer
from node.directory.rosters import save_roster
from node.gossip.cosigning import format_add_checkpoint
from node.gossip.pull_schedule import PAUSE_MAX_S
from node.logs.excerpts import Excerpts
from node.service.file_inventory import NODE_KEY_FILE, REGISTRAR_KEY_FILE
from node.service.node import Node
from node.service.status import routes_of
from node.service.upgrade import SCHEMAS
from node.store import lease
from node.store.log_state import StoredBranch
from node.store.sqlite import SqliteDatabase
from node.witness.pinning import wanted_adopt
from node.witness.witness import ADD_CHECKPOINT_PATH
from pledger.audit import archive
from pledger.audit.sources import HttpSource
from pledger.base import failures, keyfile
from pledger.protocol.heads import HEADS_PATH, HeadRow
from pledger.protocol.messages import MSGPACK, Procedure, Request, Response
from pledger.protocol.submission import Submission, format_submission
from tests.adversary import trees
from tests.adversary.agencies import Cosigner, RepairReport
from tests.adversary.liar_server import LiarServer
from tests.adversary.truth import HONEST, LIAR, Breach, Cosignatures, State, Truth, port_of
from tests.support.agencies import PASSPHRASE, Agency, _write_directory, prepare_databases
from tests.support.memory_ledger import HOUR, Files, key, seed
from tests.support.virtual_network import WIRE_S, Net, Peer

PULL_S = 0.25
"""Virtual seconds for a node to fetch an era from the liar."""
STEP_S = 1.0
QUIET_S = 8.0
"""Gossip ends after so long without a change, because the liar may have made agreement impossible."""
PATIENT_S = 1.5 * PAUSE_MAX_S
"""The same if the honest nodes have to succeed: longer than any pause between two attempts."""
NOW = datetime.datetime.fromtimestamp(HOUR * 3600, datetime.UTC)
INTERVALS = {"publish_interval_s": 1.0, "pull_interval_s": 1.0}


class _HostileNet(Net):
    """A network whose agencies come and go, with the liar's server at the address of his agency."""

    def __init__(self, base: Path, truth: Truth) -> None:
        super().__init__(base, ())
        for name in (LIAR, *HONEST):
            self.agencies[name] = Agency(truth.world, name, base / name, port_of(name))
            self.names[self.agencies[name].url] = name
        self.liar = LiarServer(truth)
        self.is_open = asyncio.Event()
        self.may_pass_liars_log = asyncio.Event()
        self.may_pass_liars_log.set()

    def start(self, name: str, number: int = 0, *, is_vouched: bool = False) -> Peer:
        """Start a node that reads its key file, to which a repair adds keys."""
        config = self.agencies[name].config()
        prepare_databases(config)
        read = partial(keyfile.read_key_file, config.directory / NODE_KEY_FILE, PASSPHRASE)
        chance = Random(f"{name} {number}")
        node = Node(
            config, read(), chance.randbytes, is_vouched=is_vouched, host="machine", read_secrets=read
        )
        return self.serve(name, node, chance)

    async def carry(self, sender: str, name: str | None, request: Request) -> Response:
        is_hijacked = LIAR not in self.peers or (
            request.path.startswith("/log/") and not self.is_open.is_set()
        )
        if name == LIAR and is_hijacked and sender in self.peers:
            asker = self.peers[sender]
            await asyncio.sleep(WIRE_S)
            return await self.liar.answer(asker, request)
        await self.is_open.wait()
        if f"/{LIAR}/" in request.path:
            await self.may_pass_liars_log.wait()
            await self.is_open.wait()
        response = await super().carry(sender, name, request)
        await self.is_open.wait()
        return response


class _Auditor:
    """An HTTP client that calls a node's routes directly, so that no time passes during an export."""

    def __init__(self, node: Node) -> None:
        self._node = node
        self._routes = routes_of(node)

    def run(self, procedure: Procedure[Any]) -> Any:
        try:
            request = next(procedure)
            while True:
                request = procedure.send(self._answer(request))
        except StopIteration as stop:
            return stop.value

    def _answer(self, request: Request) -> Response:
        if request.path == HEADS_PATH:
            return Response(status=200, body=self._node.heads.head_list.answer(None, 0), content_type=MSGPACK)
        return answer(self._routes, request, HOUR)


@dataclass
class _KnownChance:
    """Replaces `os` where the product makes keys, so that a seed fixes them and the liar can steal them."""

    truth: Truth
    agency: str

    def urandom(self, size: int) -> bytes:
        name = self.truth.key_name(self.truth.new_key(self.agency, "key"))
        return seed(f"{self.agency} {name}")[:size]


class OnNodes:
    """See `Agencies`."""

    def __init__(self, truth: Truth, net: _HostileNet) -> None:
        self._truth = truth
        self._net = net

    @property
    def running(self) -> Collection[str]:
        return self._net.peers.keys()

    def directory(self, name: str) -> Path:
        return self._net.agencies[name].directory

    def start(self, name: str) -> None:
        self._truth.begin(name)
        self._install(name)
        self._net.start(name)

    def start_owner(self, state: State) -> None:
        self._install(LIAR)
        node = self._net.start(LIAR, is_vouched=True).node
        with patch.object(node.contents, "admit", return_value=False):  # the liar has kept no contents
            node.own.sequencer.append_late_entries([earlier.entry for earlier in state.path], HOUR)
        assert self.owners_log() is state
        self._net.wait(PULL_S)
        scopes = tuple(map(state.log.scope_opening, ("clerk", "teacher")))
        assert self.post(Submission(entry=state.at(2).entry, scopes=scopes))

    def owners_log(self) -> State:
        self._record_own_logs()
        return self._truth.state(LIAR, head_of(self._node(LIAR).own.sequencer.state))

    def post(self, submission: Submission) -> bool:
        body = format_submission(submission, self.owners_log().card.sealing_key)
        request = Request(method="POST", path="/v1/entries", body=body)
        return self._net.run(self._net.peers[LIAR].service.answer(request)).status == 200

    def _install(self, name: str) -> Agency:
        """Make a new directory. Of an earlier one, only the operator's copy of the keys survives."""
        agency = self._net.agencies[name]
        paths = (agency.directory / file for file in (NODE_KEY_FILE, REGISTRAR_KEY_FILE))
        key_files = {path: path.read_bytes() for path in paths if path.exists()}
        shutil.rmtree(agency.directory, ignore_errors=True)
        _write_directory(
            agency, [peer for peer in self._net.agencies.values() if peer is not agency], INTERVALS
        )
        registrar = {"registrar": seed(f"{name} registrar")}
        keyfile.write_key_file(agency.directory / REGISTRAR_KEY_FILE, name, registrar, PASSPHRASE, bytes)
        for path, content in key_files.items():
            path.write_bytes(content)
        for roster, signatures in self._truth.world.versions[1:]:
            save_roster(agency.directory, roster.version, (roster.raw, signatures))
        return agency

    def stop(self, name: str) -> None:
        self._record_own_logs()
        self._net.abandon(name)

    def announce(self) -> None:
        roster, signatures = self._truth.world.versions[-1]
        for node in self._nodes:
            save_roster(node.config.directory, roster.version, (roster.raw, signatures))
        self._net.wait_for(lambda: all(len(node.rosters) == roster.version for node in self._nodes), 60)

    def show(self, name: str, state: State, known: Cosignatures) -> None:
        files = trees.with_branches({}, state.eras(), known, self._truth.cards)
        files |= {f"{era.log.origin.path}/checkpoint": known.note(era) for era in state.eras()}
        self._serve(name, state, files)

    def claim(self, name: str, state: State, note: bytes) -> None:
        self.show_forged(name, state, {f"{state.log.origin.path}/checkpoint": note})

    def show_forged(self, name: str, state: State, forged: Files) -> None:
        self._serve(name, state, trees.with_branches({}, state.eras(), Cosignatures(), {}) | forged)
        note = forged[f"{state.log.origin.path}/checkpoint"]
        response = self._add_checkpoint(name, format_add_checkpoint(0, [], note))
        if response.status == 200 and note == state.note:
            self._truth.cosignatures.add(state, response.body.decode().splitlines())

    def _serve(self, name: str, state: State, files: Files) -> None:
        """Serve files, just when the node asks for the liar's log, as it does every few minutes."""
        self._net.liar.serve(name, files, [_row_of(era, files) for era in state.eras()])
        for era in state.eras() if LIAR in self._truth.world.roster.agencies else ():
            self._net.loop.call_soon(self._net.peers[name].service.pulls.schedule.send, LIAR, era.log.origin)
            self._net.wait(PULL_S)

    def ask(self, name: str, state: State, known: Cosignatures) -> Sequence[str]:
        old = self._node(name).witnessing.witness.latest(str(state.log.origin)).size
        if old > state.head.size:
            return ()
        proof = prove_consistency(state.reader, old, state.head.size)
        response = self._add_checkpoint(name, format_add_checkpoint(old, proof, known.note(state)))
        return response.body.decode().splitlines() if response.status == 200 else ()

    def _add_checkpoint(self, name: str, body: bytes) -> Response:
        request = Request(method="POST", path=ADD_CHECKPOINT_PATH, body=body)
        return self._net.run(self._net.peers[name].service.answer(request))

    def exchange_own_logs(self) -> None:
        self._net.may_pass_liars_log.clear()
        self._gossip_until(self._is_at_rest, QUIET_S)
        self._net.may_pass_liars_log.set()

    def gossip(self, liar: Cosigner, *, is_patient: bool = False) -> None:
        self._net.liar.cosigner = liar
        self._gossip_until(self._is_at_rest, PATIENT_S if is_patient else QUIET_S)

    def _gossip_until(self, is_done: Callable[[], bool], quiet_s: float) -> bool:
        """Open the network until a condition holds, or no heads change any more; return the condition."""
        self._net.is_open.set()
        heads = None
        unchanged_s = 0.0
        while unchanged_s < quiet_s:
            self._net.wait(STEP_S)
            before = heads
            heads = [node.heads.head_list.answer(None, 0) for node in self._nodes]
            unchanged_s = unchanged_s + STEP_S if heads == before else 0.0
            if unchanged_s % QUIET_S == STEP_S and is_done():
                break
        self._net.is_open.clear()
        self._record_own_logs()
        return unchanged_s < quiet_s

    def _is_at_rest(self) -> bool:
        """Return whether all honest logs are up to date and certified, and all nodes agree about each log."""
        for node in self._nodes:
            state = node.own.sequencer.state
            others = {name: log_copy.state for name, log_copy in node.all_logs.newest.items()}
            if not state.size or wanted_adopt(state, others, node.rosters) or node.eras.late_entries:
                return False
            if node.rosters.others and node.stores.leaves.certified_size(str(state.origin)) < state.size:
                return False
        return all(map(self._is_agreed, self._truth.world.logs))

    def _is_agreed(self, agency: str) -> bool:
        fork_choices = (self.fork_choice(name, agency) for name in self.running)
        return len(set(map(_what_matters, fork_choices))) <= 1

    def _record_own_logs(self) -> None:
        """Tell the truth what the honest nodes have signed."""
        for node in self._nodes:
            origin = node.own.origin
            size = node.own.sequencer.state.size
            leaves = [node.stores.leaves.leaf(str(origin), index) for index in range(size)]
            if leaves:
                state = self._truth.branch(origin.agency, origin.era, leaves)
                for size, line in node.stores.leaves.all_cosignatures(str(origin)):
                    if origin.agency == LIAR:
                        self._truth.cosignatures.add(state.at(size), [line])

    def voter_facts(self, name: str, agency: str) -> VoterFacts[StoredBranch]:
        return voter_facts(self._node(name).witnessing.cosignature_history, agency, HOUR)

    def try_next_opening(self, name: str, draft: Roster) -> None:
        try_next_openings(self._node(name).config, draft, HOUR)

    def rebuild(self, name: str) -> None:
        config = self._install(name).config()
        prepare_databases(config)
        with SqliteDatabase(config.log_database, SCHEMAS) as database:
            lease.store_stop_reason(database, "the disk was lost")  # as `recovery.copy_public_logs` does
        self._net.start(name, next(self._truth.numbers))
        self._gossip_until(lambda: all(map(self._is_agreed, self._truth.world.logs)), PATIENT_S)

    def repair(self, name: str, reason: str, revoke: Sequence[bytes]) -> RepairReport:
        node = self._node(name)
        config = node.config
        decision = EraDecision(reason_code=reason, rotate=(), revoke=revoke)
        if in_doubt := registrars_in_doubt(config, decision, NOW):
            own = sorted(in_doubt.keys() - self._truth.false_keys)
            decision = replace(decision, registrars=own, drops_other_registrars=True)
        decision = complete_decision(config, decision, NOW)
        with patch.object(keys, "os", _KnownChance(self._truth, name)):
            plan = plan_era(config, decision, NOW)
        root = keys.RootKey(path=Path("root.key"), signer=key(self._truth.world.root_names[name]))
        opening = sign_opening(apply_era(plan, PASSPHRASE), root)
        install_opening(config, opening, copies=CopyCheck(is_ignored=True, on_silence=lambda _: None))
        if not self._gossip_until(lambda: _log_key(node) == plan.rotation.public["log"], PATIENT_S):
            raise Breach("5 healing: the node does not open the planned era", node.eras.opening_problem)
        listed = report_theft(config, opening.bodies, None).grants
        return RepairReport(
            rejected=[entry.entry_id for entry in plan.era.plan.lists.rejected],
            unclosed=plan.era.unclosed,
            grants=[dated.placed for dated in listed],
        )

    def dossier(self, name: str) -> Files:
        self._record_own_logs()
        source = HttpSource(_Auditor(self._node(name)))
        return dict(archive.members_of(source, self._truth.world.ledger_id, source.branches))

    def excerpt(self, name: str, question: Question) -> bytes:
        node = self._node(name)
        return Excerpts(node.stores, node.all_logs, node.own).answer(format_message(question))

    def key_file(self, name: str) -> bytes:
        return self._node(name).all_logs.card_entries()

    def fork_choice(self, name: str, agency: str) -> ForkChoice[StoredBranch]:
        return self._node(name).stores.histories.fork_choice(agency)

    def _node(self, name: str) -> Node:
        return self._net.peers[name].node

    @property
    def _nodes(self) -> list[Node]:
        return [peer.node for peer in self._net.peers.values()]


def _what_matters(fork_choice: ForkChoice[StoredBranch]) -> Hashable:
    """Return the ends of a log and of its open forks, and its newest certified state."""
    ends = {fork_choice.end, *(branch.head for branch in fork_choice.open_branches())}
    return frozenset(ends), () if fork_choice.is_gone else tuple(fork_choice.certified[-1:])


def _log_key(node: Node) -> bytes | None:
    placed = node.own.sequencer.state.authority.card
    return placed and placed.card.log_key


def _row_of(era: State, files: Files) -> HeadRow:
    claimed = parse_checkpoint(parse_note(files[f"{era.log.origin.path}/checkpoint"]).text)
    certificate = files.get(f"{era.log.origin.path}/checkpoint.certified")
    size = parse_checkpoint(parse_note(certificate).text).size if certificate else 0
    return HeadRow(agency=LIAR, era=era.era, size=claimed.size, root=claimed.root, certified_size=size)


@contextmanager
def on_nodes(truth: Truth) -> Iterator[OnNodes]:
    """Yield agencies whose directories are deleted afterwards. No node may swallow an exception."""
    unforeseen: list[BaseException] = []

    def note(work: failures.Work, error: BaseException) -> failures.Unforeseen:
        unforeseen.append(error)
        return failures.Unforeseen(error)

    with (
        trees.scratch_folder() as base,
        patch.object(logging.getLogger("pledger"), "disabled", new=True),
        patch.object(keyfile, "DEFAULT_COST", keyfile.COST_MIN),
        patch.object(failures, "note", note),
        closing(_HostileNet(Path(base), truth)) as net,
    ):
        try:
            yield OnNodes(truth, net)
        finally:
            if unforeseen:
                raise unforeseen[0]
