"""Stories in which a lying node tries to outweigh an honest one, or to have it left out."""

from dataclasses import replace

from msgspec.structs import replace as with_fields

from ledger.governance.public_records import Revoke
from ledger.log.chain import head_of, open_era
from ledger.origin import Place
from tests.forger.attempt import DISPUTED, FORKED, INCOMPLETE, VERIFIED, Attempts
from tests.forger.files import certify, forge, govern
from tests.forger.scene import Scene
from tests.forger.servers import Node, branch_of, liar
from tests.support.forked_logs import cut, dishonest, nothing, reopened
from tests.support.ledger_files import ALL, tree
from tests.support.memory_ledger import record


def a_node_with_a_newer_card_hides_a_theft() -> Attempts:
    scene = Scene()
    invented = forge(scene.log)
    certify(scene.log)
    report = scene.report_theft(invented)
    lagging = scene.publish()
    govern(scene.log, scene.log.next_card(registrar_keys=(scene.log.key("registrar 2").public_key,)))
    certify(scene.log)
    hiding = liar(scene.world, branch_of(scene.log, without=[report]))
    yield from scene.beside(invented.proof(), hiding, lagging, DISPUTED)


def a_node_refuses_to_be_compared_with_a_third() -> Attempts:
    """The liar's log is the longest, so the first node owes a root only after the liar is left out."""
    scene = Scene()
    invented = forge(scene.log)
    scene.record()
    lagging = Node(scene.publish())
    skipped_size = scene.log.state.size
    scene.report_theft(invented)
    certify(scene.log)
    honest = Node(scene.publish())
    scene.record()
    longest = branch_of(scene.log)
    roots = [root for root in longest.roots if root.size != skipped_size]
    refusing = liar(
        scene.world, with_fields(longest, leaves=longest.leaves[:1], roots=roots, certificates=[])
    )
    yield scene.attempt(invented.proof(), [honest, refusing, lagging], DISPUTED)


def a_replaced_root_key_makes_an_honest_node_owe_many_roots() -> Attempts:
    scene = Scene()
    invented = forge(scene.log)
    void = reopened([scene.log])
    openings = []
    for number in range(9):
        forge(void, record(number=number))
        start = open_era(void.state, 3 + number)
        era = replace(void, state=start, start=start, leaves=[], kept={}, log_key_name="thief")
        openings.append(branch_of(dishonest(era, nothing(head_of(void.state)))))
    second = scene.replace_root()
    certify(second)
    shown = [branch_of(scene.log), branch_of(second)]
    for _ in openings:
        scene.record(log=second)
    govern(second, Revoke(key=second.key("clerk").public_key, suspect_from=Place(1, 0)), by="registrar")
    scene.truth.stolen.add(invented.entry_id)
    honest = Node(scene.publish(second))
    for count, says in ((8, '"agency": "sport"'), (9, "too many branches")):
        hiding = liar(scene.world, *shown, branch_of(void), *openings[:count])
        yield scene.attempt(invented.proof(), [honest, hiding], DISPUTED, says=says)


def each_node_has_one_side_of_a_fork() -> Attempts:
    scene = Scene()
    won = scene.record()
    shorter = cut(scene.log)
    for log in (shorter, scene.log, scene.log):
        scene.record(log=log, is_certified=False)
    scene.truth.cheats.add("district")
    for target in (won.proof(), won.entry_id):
        yield from scene.beside(target, Node(tree(shorter)), scene.publish(), FORKED)


def a_node_revives_a_rejected_entry_under_a_smaller_roster() -> Attempts:
    scene = Scene()
    scene.vote(*ALL, "north", "south", "east", "west")
    losing = cut(scene.log)
    invented = forge(losing)
    certify(losing, ALL)
    scene.record()
    second = reopened([scene.log])
    certify(second)
    hiding = liar(scene.world, branch_of(losing, without=[invented.receipt.index - 1]))
    scene.truth.cheats.add("district")
    yield from scene.beside(invented.proof(), hiding, scene.publish(second), None)


def the_first_node_serves_junk_as_a_later_roster() -> Attempts:
    scene = Scene()
    won = scene.record()
    files = scene.publish()
    junk = Node(files | {"roster/2.json": b"junk", "roster/2.note": b"junk"})
    for trust in (scene.invitation(), scene.own_folder()):
        yield scene.attempt(won.proof(), [junk], INCOMPLETE, trust=trust)
        yield scene.attempt(won.proof(), [junk, Node(files), Node(files)], VERIFIED, trust=trust)
