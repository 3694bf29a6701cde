"""Stories about ledgers that grow, and about the roster version that the user trusts."""

from ledger.governance.public_records import Revoke
from ledger.origin import Place
from tests.forger.attempt import (
    FAILED,
    FORKED,
    FOUNDERS,
    INCOMPLETE,
    ONE_NODE,
    SELF_SIGNED,
    VERIFIED,
    Attempts,
)
from tests.forger.files import (
    certify,
    forge,
    govern,
    zipped,
)
from tests.forger.makers import made_by
from tests.forger.scene import Scene
from tests.forger.servers import Node, branch_of, liar
from tests.support.forked_logs import cut, replace_root
from tests.support.ledger_files import ALL, tree

SEVEN = ("district", "centre", "sport", "north", "south", "east", "west")


def a_ledger_grows_from_one_agency() -> Attempts:
    scene = Scene(["district"])
    won = scene.record()
    alone = scene.publish()
    yield from scene.both_ways(won.proof(), alone, SELF_SIGNED)
    scene.vote(*SEVEN[:2])
    two = zipped(scene.publish())
    scene.vote(*SEVEN[:3])
    for trust in (scene.ledger_id, scene.invitation(1), scene.invitation(2)):
        yield scene.attempt(zipped(scene.publish()), None, VERIFIED, trust=trust, says=FOUNDERS)
    yield from scene.both_ways(won.proof(), scene.publish(), VERIFIED, trust=scene.ledger_id, says=FOUNDERS)
    yield from scene.both_ways(won.proof(), scene.publish(), VERIFIED)
    yield from scene.both_ways(won.proof(), alone, INCOMPLETE)
    yield scene.attempt(two, None, VERIFIED, trust=scene.ledger_id, says=FOUNDERS)
    yield scene.attempt(two, None, INCOMPLETE)
    yield scene.attempt(two, None, VERIFIED, trust=scene.own_folder())
    yield scene.attempt(zipped(alone), None, SELF_SIGNED, trust=scene.ledger_id)
    yield scene.attempt(zipped(alone), None, INCOMPLETE, trust=scene.own_folder())


def a_log_is_idle_while_three_agencies_become_seven() -> Attempts:
    scene = Scene()
    won = scene.record()
    for count, idle in ((3, SEVEN), (4, ["district"]), (7, ["district"])):
        scene.vote(*SEVEN[:count], idle=idle)
        yield scene.attempt(zipped(scene.publish()), None, VERIFIED)
    yield from scene.both_ways(won.proof(), scene.publish(), VERIFIED)


def a_log_is_idle_while_two_agencies_become_seven() -> Attempts:
    scene = Scene(SEVEN[:2])
    won = scene.record()
    scene.vote(*SEVEN, idle=["district"])
    yield scene.attempt(zipped(scene.publish()), None, INCOMPLETE)
    yield from scene.both_ways(won.proof(), scene.publish(), INCOMPLETE, says="get a newer copy")


def one_of_two_founders_has_left() -> Attempts:
    scene = Scene(SEVEN[:2])
    old = zipped(scene.publish())
    scene.vote(*SEVEN)
    scene.vote(*SEVEN[1:], district=scene.log.end())
    yield scene.attempt(zipped(scene.publish()), None, VERIFIED)
    yield scene.attempt(old, None, VERIFIED, trust=scene.ledger_id)
    yield scene.attempt(old, None, INCOMPLETE, trust=scene.own_folder())


def most_founders_have_left_or_changed_their_root_keys() -> Attempts:
    scene = Scene()
    logs = scene.world.logs
    won = scene.record()
    scene.vote("district", "centre", "north", "south", idle=["district"], sport=logs["sport"].end())
    yield scene.attempt(won.proof(), zipped(scene.publish()), VERIFIED)
    del scene.world.root_names["sport"]
    replace_root(logs["centre"], logs["centre"].end().head, next_era=2)
    yield scene.attempt(won.proof(), zipped(scene.publish()), INCOMPLETE, says="get a newer copy")


def a_final_head_outlasts_its_roster() -> Attempts:
    scene = Scene()
    won = scene.record()
    scene.vote("centre", "sport", district=scene.log.end())
    scene.vote(*SEVEN[1:], "club")
    yield from scene.both_ways(won.proof(), scene.publish(), VERIFIED)


def the_founder_admits_puppets_in_a_rival_roster() -> Attempts:
    scene = made_by("true").scene
    rival = made_by("founder").inputs
    for target, logs in ((rival["dossier"], None), (rival["award"], rival["dossier"])):
        for trust in (scene.ledger_id, scene.invitation(1)):
            yield scene.attempt(target, logs, VERIFIED, trust=trust, limit=FOUNDERS)
        yield scene.attempt(target, logs, INCOMPLETE)
        yield scene.attempt(target, logs, FAILED, trust=scene.own_folder())
    yield scene.attempt(rival["award"], rival["nodes"], INCOMPLETE)
    yield scene.attempt(rival["forked-dossier"], None, INCOMPLETE)


def the_founder_shows_only_the_first_roster() -> Attempts:
    scene = Scene(["district"])
    fake = cut(scene.log)
    proof = forge(fake).proof()
    alone = tree(fake)
    scene.truth.cheats.add("district")
    scene.vote(*ALL)
    yield from scene.both_ways(proof, alone, INCOMPLETE)
    yield from scene.both_ways(proof, alone, INCOMPLETE, trust=scene.own_folder())
    yield scene.attempt(proof, [Node(alone)], SELF_SIGNED, trust=scene.ledger_id, limit="by no other agency")


def the_founders_old_keys_report_a_theft_in_another_history() -> Attempts:
    scene = Scene(["district"])
    won = scene.record()
    fake = cut(scene.log)
    scene.vote(*ALL)
    govern(scene.log, scene.log.next_card(registrar_keys=(scene.log.key("registrar 2").public_key,)))
    certify(scene.log)
    govern(fake, Revoke(key=fake.key("clerk").public_key, suspect_from=Place(1, 0)), by="registrar")
    scene.truth.cheats.add("district")
    yield from scene.beside(won.proof(), Node(tree(fake)), scene.publish(), FORKED)


def an_expelled_witness_certifies_an_award() -> Attempts:
    scene = Scene(["district"])
    scene.vote("district", "club")
    fake = cut(scene.log)
    proof = forge(fake).proof()
    certify(fake)
    short = tree(fake)
    scene.truth.cheats.add("district")
    scene.vote("district", club=scene.world.logs["club"].end())
    scene.vote(*SEVEN)
    yield scene.attempt(zipped(scene.publish()), None, VERIFIED)
    for trust in (scene.invitation(), scene.own_folder()):
        yield scene.attempt(zipped(tree(fake)), None, INCOMPLETE, trust=trust)
        yield from scene.both_ways(proof, tree(fake), INCOMPLETE, trust=trust)
        yield scene.attempt(proof, zipped(short), INCOMPLETE, trust=trust)
    yield scene.attempt(zipped(tree(fake)), None, VERIFIED, trust=scene.ledger_id, limit=FOUNDERS)
    yield scene.attempt(proof, zipped(short), VERIFIED, trust=scene.ledger_id, limit=FOUNDERS)
    yield scene.attempt(
        proof, [Node(short)], VERIFIED, trust=scene.invitation(2), limit="is reported by the server at"
    )
    yield from scene.beside(proof, Node(tree(fake)), scene.publish(), FORKED)


def newcomers_certify_without_the_old_agencies() -> Attempts:
    scene = Scene()
    newcomers = [f"new-{number}" for number in range(7)]
    scene.vote(*ALL, *newcomers, idle=newcomers)
    proof = forge(scene.log).proof()
    certify(scene.log, ["district", *newcomers])
    scene.truth.cheats.add("district")
    yield scene.attempt(proof, [liar(scene.world, branch_of(scene.log))], INCOMPLETE, trust=scene.ledger_id)


def a_source_adds_a_roster_that_no_agency_has_signed() -> Attempts:
    scene = Scene()
    won = scene.record()
    other = Scene()
    other.vote(*ALL, "puppet")
    draft = other.world.roster
    files = scene.publish() | {
        "roster/2.json": draft.raw,
        "roster/2.note": other.world.sign_roster(draft, ["puppet"]),
    }
    yield scene.attempt(won.proof(), zipped(files), FAILED)
    yield from scene.beside(won.proof(), Node(files), scene.publish(), VERIFIED)


def a_node_leaves_out_the_adopt_of_a_larger_roster() -> Attempts:
    scene = Scene()
    scene.vote(*SEVEN)
    waiting = scene.record(is_certified=False)
    files = scene.publish()
    certify(scene.log, ALL)
    hiding = liar(scene.world, branch_of(scene.log, without=[waiting.receipt.index - 1]))
    yield from scene.beside(waiting.proof(), hiding, files, INCOMPLETE)
    yield scene.attempt(waiting.proof(), [hiding], INCOMPLETE, limit=ONE_NODE)
