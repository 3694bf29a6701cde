"""Stories about forks, repairs, and logs that a vote has ended."""

from dataclasses import replace

from msgspec.structs import replace as with_fields

from ledger.governance.public_records import Revoke
from ledger.log.chain import head_of
from ledger.origin import Place
from ledger.tlog.merkle import leaf_hash
from tests.forger.attempt import (
    FAILED,
    FORKED,
    IN_DOUBT,
    INCOMPLETE,
    ONE_NODE,
    VERIFIED,
    Attempts,
)
from tests.forger.files import (
    Entered,
    certify,
    forge,
    govern,
    with_signatures_of,
    zipped,
)
from tests.forger.scene import Scene
from tests.forger.servers import Node, branch_of, liar
from tests.support.forked_logs import cut, reopened
from tests.support.ledger_files import evidence_of
from tests.support.memory_ledger import Files, Log, record
from tests.support.record_proofs import receipt


def _fork(scene: Scene) -> tuple[Entered, Files]:
    """Let the district sign two histories; return the uncertified branch's record and files."""
    side = cut(scene.log)
    scene.record()
    aside = scene.record(log=side, is_certified=False)
    scene.truth.cheats.add("district")
    return aside, side.files(branch=leaf_hash(side.leaves[-1]))


def _repair(*logs: Log, era: int = 2) -> Log:
    """Return a certified era that keeps the first of these branches."""
    opened = reopened(logs, era=era, kept=head_of(logs[0].state))
    certify(opened)
    return opened


def a_fork_is_open() -> Attempts:
    scene = Scene()
    won = scene.record()
    aside, branch = _fork(scene)
    quiet = scene.publish()
    evidence = {"log/district/1/evidence/0": evidence_of(scene.log, aside.log)}
    unexplained = {"log/district/1/unexplained/0": aside.log.checkpoint()}
    yield from scene.both_ways(aside.proof(), quiet, FORKED)
    yield scene.attempt(won.proof(), [Node(quiet)], INCOMPLETE, says=ONE_NODE)
    rootless = liar(scene.world, with_fields(branch_of(scene.log), roots=[]))
    yield scene.attempt(won.proof(), [rootless], INCOMPLETE)
    yield from scene.beside(won.proof(), Node(quiet), quiet | evidence, FORKED)
    yield from scene.both_ways(won.proof(), quiet | unexplained, INCOMPLETE)
    yield from scene.both_ways(won.proof(), quiet | branch, FORKED)
    yield from scene.both_ways(won.proof(), quiet | branch | evidence, FORKED)


def a_node_answers_an_id_with_another_agencys_fork() -> Attempts:
    scene = Scene()
    of_sport = scene.record(log=scene.world.logs["sport"])
    aside, _ = _fork(scene)
    node = liar(scene.world, branch_of(scene.log), branch_of(aside.log))
    yield from scene.beside(of_sport.entry_id, node, scene.publish(), VERIFIED)


def a_node_invents_a_fork() -> Attempts:
    scene = Scene()
    world = scene.world
    fakes = [replace(cut(scene.log), log_key_name="stranger") for _ in range(2)]
    for number, fake in enumerate(fakes):
        forge(fake, record(number=number))
    won = scene.record(is_certified=False)
    shorter = branch_of(scene.log)
    scene.record()
    true = branch_of(scene.log)
    false_roots = [with_fields(root, root=bytes(32)) for root in true.roots]
    honest = Node(scene.publish())
    for node in (
        liar(world, true, evidence=[b"junk"]),
        liar(world, true, evidence=[evidence_of(*fakes)]),
        liar(world, true, unexplained=[fakes[0].checkpoint()]),
        liar(world, true, unexplained=[world.logs["sport"].checkpoint()]),
        liar(world, true, unexplained=[won.receipt.checkpoint]),
        liar(world, true, branch_of(fakes[0])),
        liar(world, with_fields(true, roots=false_roots)),
        liar(world, with_fields(true, roots=[], certificates=[]), shorter),
    ):
        yield scene.attempt(won.proof(), [node, honest, honest], VERIFIED)
        yield scene.attempt(won.proof(), [node], None)


def records_outlast_two_repairs() -> Attempts:
    scene = Scene()
    kept = scene.record()
    moved, branch = _fork(scene)
    evidence = evidence_of(scene.log, moved.log)
    branch["log/district/1/evidence/0"] = evidence
    second = _repair(scene.log, moved.log)
    yield from scene.both_ways(kept.proof(), scene.publish(replace(second, kept={})) | branch, FORKED)
    files = scene.publish(second, _repair(second, scene.log, era=3)) | branch
    yield from scene.beside(kept.proof(), Node(scene.publish() | branch), files, VERIFIED)
    of_rival = evidence_of(*(replace(log, log_key_name="rival") for log in (scene.log, moved.log)))
    for piece in (evidence, of_rival):
        unforgiving = liar(scene.world, branch_of(scene.log), branch_of(second), evidence=[piece])
        yield scene.attempt(kept.proof(), [unforgiving] * 2, VERIFIED)
    yield from scene.both_ways(kept.proof(), files, VERIFIED)
    yield from scene.both_ways(moved.proof(), files, INCOMPLETE, says="which a repair has replaced")


def a_thief_continues_a_closed_era() -> Attempts:
    scene = Scene()
    scene.truth.cheats.add("district")
    won = scene.record()
    second = _repair(scene.log)
    files = scene.publish(second)
    for by in ("nobody", "clerk"):
        fake = cut(scene.log)
        proof = forge(fake, by=by).proof()
        closed = liar(scene.world, branch_of(fake))
        below_repair = liar(scene.world, branch_of(fake), branch_of(second))
        yield scene.attempt(proof, zipped(files), FAILED)
        yield scene.attempt(proof, [closed], INCOMPLETE)
        yield scene.attempt(proof, [below_repair], INCOMPLETE)
        yield scene.attempt(proof, [closed, Node(files)], INCOMPLETE, more=["--level", "leaf"])
    govern(fake, Revoke(key=fake.key("clerk").public_key, suspect_from=Place(1, 0)), by="registrar")
    yield from scene.beside(won.proof(), liar(scene.world, branch_of(fake)), files, VERIFIED)


def a_node_hangs_a_repair_on_another_history() -> Attempts:
    scene = Scene()
    fake = cut(scene.log)
    invented = forge(fake)
    scene.record()
    second = _repair(scene.log)
    scene.truth.cheats.add("district")
    closed = liar(scene.world, branch_of(fake))
    yield from scene.beside(invented.proof(), closed, scene.publish(second), INCOMPLETE)
    node = liar(scene.world, branch_of(fake), branch_of(second))
    yield scene.attempt(invented.proof(), [node], INCOMPLETE)


def a_repaired_log_uses_a_grant_of_the_closed_branch() -> Attempts:
    scene = Scene()
    closed = cut(scene.log)
    govern(closed, closed.grant("thief"), by="registrar")
    scene.record()
    second = _repair(scene.log)
    invented = forge(second, by="thief")
    node = liar(scene.world, *map(branch_of, (closed, scene.log, second)))
    yield scene.attempt(invented.proof(), [node], INCOMPLETE, more=["--level", "leaf"])


def a_repair_drops_a_certified_branch() -> Attempts:
    scene = Scene()
    won = scene.record()
    aside, _ = _fork(scene)
    certify(aside.log)
    scene.truth.note_published(aside.log)
    telling = liar(scene.world, branch_of(scene.log), branch_of(aside.log))
    yield from scene.beside(won.proof(), telling, scene.publish(_repair(scene.log)), FORKED)


def a_moved_entry_gets_a_false_receipt() -> Attempts:
    scene = Scene()
    moved, branch = _fork(scene)
    second = _repair(scene.log, moved.log)
    dossier = zipped(scene.publish(second) | branch)
    true = moved.receipt.checkpoint
    for checkpoint in (with_signatures_of(true, scene.log.checkpoint()), true.replace(b"test/", b"other/")):
        yield scene.attempt(moved.with_receipt(checkpoint=checkpoint).proof(), dossier, FAILED)


def a_node_knows_a_moved_entry_but_not_the_repair() -> Attempts:
    scene = Scene()
    aside, _ = _fork(scene)
    moved = replace(aside, receipt=receipt(_repair(scene.log, aside.log), 1))
    scene.publish()
    yield scene.attempt(
        moved.proof(), [liar(scene.world, branch_of(aside.log))], INCOMPLETE, says="no source has"
    )


def a_record_is_moved_from_a_rival_opening() -> Attempts:
    scene = Scene()
    scene.truth.cheats.add("district")
    second = reopened([scene.log])
    rival = reopened([scene.log], log_key_name="rival")
    moved = scene.record(log=rival, is_certified=False)
    third = _repair(second, rival, scene.log, era=3)
    files = scene.publish(second, third) | rival.files(branch=leaf_hash(rival.leaves[0]))
    yield from scene.both_ways(moved.proof(), files, INCOMPLETE, says=IN_DOUBT)


def an_agency_has_left() -> Attempts:
    """The vote confirms a record that has no certificate."""
    scene = Scene()
    won = scene.record(is_certified=False)
    scene.vote("centre", "sport", district=scene.log.end())
    scene.truth.confirmed.add(won.entry_id)
    yield from scene.both_ways(won.proof(), scene.publish(), VERIFIED)


def an_agency_rewrites_its_log_after_leaving() -> Attempts:
    scene = Scene()
    fake = cut(scene.log)
    scene.record()
    scene.vote("centre", "sport", district=scene.log.end())
    invented = forge(fake)
    yield scene.attempt(invented.proof(), [liar(scene.world, branch_of(fake))], INCOMPLETE)


def a_vote_cuts_off_a_certified_record() -> Attempts:
    scene = Scene()
    end = scene.log.end()
    proof = forge(scene.log).proof()
    certify(scene.log)
    outdated = Node(scene.publish())
    scene.vote("centre", "sport", district=end)
    yield scene.attempt(proof, zipped(scene.publish()), FAILED)
    yield scene.attempt(proof, [liar(scene.world, branch_of(scene.log))], INCOMPLETE)
    yield scene.attempt(proof, [outdated], INCOMPLETE)
    yield scene.attempt(proof, [outdated], INCOMPLETE, trust=scene.ledger_id, limit=ONE_NODE)
    yield from scene.beside(proof, outdated, scene.publish(), INCOMPLETE, trust=scene.ledger_id)


def a_replaced_root_key_opens_an_era() -> Attempts:
    scene = Scene()
    won = scene.record()
    fake = reopened([scene.log])
    invented = forge(fake)
    certify(fake)
    second = scene.replace_root()
    certify(second)
    yield from scene.both_ways(won.proof(), scene.publish(second), VERIFIED)
    yield scene.attempt(invented.proof(), zipped(scene.publish(second)), FAILED)
    yield scene.attempt(
        invented.proof(), [liar(scene.world, branch_of(scene.log), branch_of(fake))], INCOMPLETE
    )


def a_lone_agency_votes_on_its_own_log() -> Attempts:
    scene = Scene(["district"])
    won = scene.record(is_certified=False)
    files = scene.publish(scene.replace_root())
    yield from scene.both_ways(won.proof(), files, INCOMPLETE, more=["--level", "certified"])


def a_node_lends_a_void_eras_certificate_to_the_true_era() -> Attempts:
    scene = Scene()
    void = reopened([scene.log])
    forge(void)
    certify(void)
    second = scene.replace_root()
    waiting = scene.record(log=second, is_certified=False)
    scene.publish(second)
    node = liar(scene.world, *map(branch_of, (scene.log, void, second)))
    yield scene.attempt(waiting.proof(), [node], INCOMPLETE)


def a_node_will_not_compare_its_longer_log() -> Attempts:
    """Without the root at the other node's size, one history would look like two."""
    scene = Scene()
    won = scene.record()
    scene.record(is_certified=False)
    shorter = scene.publish()
    size = scene.log.state.size
    scene.record(is_certified=False)
    scene.publish()
    branch = branch_of(scene.log)
    rootless = with_fields(branch, roots=[root for root in branch.roots if root.size != size])
    yield from scene.beside(won.proof(), liar(scene.world, rootless), shorter, VERIFIED)
