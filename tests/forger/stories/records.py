"""Stories about who has signed a record, and who has cosigned it."""

from dataclasses import replace

from msgspec.structs import replace as with_fields

from ledger.governance.public_records import scope_commitment
from ledger.log.leaf import parse_leaf
from ledger.tlog.proof import format_proof
from tests.forger.attempt import (
    FAILED,
    FORGED,
    FORKED,
    HEARSAY,
    IN_DOUBT,
    INCOMPLETE,
    ONE_COPY,
    ONE_NODE,
    ONE_SOURCE,
    SCOPE,
    SELF_SIGNED,
    VERIFIED,
    Attempts,
)
from tests.forger.files import (
    certify,
    erasure,
    forge,
    govern,
    prize,
    with_signatures_of,
    zipped,
)
from tests.forger.scene import Scene
from tests.forger.servers import Node, branch_of, liar
from tests.support.forked_logs import cut
from tests.support.ledger_files import ALL, tree
from tests.support.lying import adopt
from tests.support.memory_ledger import record
from tests.support.record_proofs import receipt


def a_record_awaits_its_certificate() -> Attempts:
    scene = Scene()
    before = scene.publish()
    won = scene.record(is_certified=False)
    waiting = scene.publish()
    yield from scene.both_ways(won.proof(), before, INCOMPLETE)
    yield from scene.both_ways(won.proof(), waiting, INCOMPLETE)
    yield from scene.both_ways(won.proof(), waiting, SELF_SIGNED, more=["--level", "leaf"])
    scene.record()
    yield from scene.beside(won.proof(), Node(waiting), scene.publish(), VERIFIED, says="by centre and sport")
    uncertified = liar(scene.world, with_fields(branch_of(scene.log), certificates=[]))
    yield from scene.beside(won.proof(), uncertified, scene.publish(), VERIFIED)
    yield from scene.both_ways(won.entry_id, scene.publish(), VERIFIED)
    yield from scene.both_ways(won.proof(), scene.publish(), VERIFIED)


def a_node_withholds_a_record() -> Attempts:
    scene = Scene()
    won = scene.record()
    files = scene.publish()
    hiding = liar(scene.world, branch_of(scene.log, without=[won.receipt.index]))
    empty = liar(scene.world, with_fields(branch_of(scene.log), leaves=[]))
    repeating = liar(scene.world, *[branch_of(scene.log)] * 9)
    for node in (hiding, empty, repeating, Node(files, b"junk")):
        yield scene.attempt(won.proof(), [node], INCOMPLETE)
        yield scene.attempt(won.proof(), [node, Node(files)], INCOMPLETE, says=HEARSAY)
        yield from scene.beside(won.proof(), node, files, VERIFIED)
    yield scene.attempt(won.entry_id, [liar(scene.world)], INCOMPLETE)


def a_stranger_opens_a_log_in_the_districts_name() -> Attempts:
    scene = Scene()
    fake = replace(cut(scene.log, 0), log_key_name="stranger", kept={})
    fake.append(fake.leaf(fake.entry([fake.card(), fake.adopt()], by="stranger's root")))
    govern(fake, fake.grant(), by="registrar")
    forge(fake, record())
    invented = forge(fake)
    for files in (scene.publish(), tree(fake)):
        yield scene.attempt(invented.proof(), zipped(files), FAILED)
    yield scene.attempt(invented.proof(), [liar(scene.world, branch_of(fake))], INCOMPLETE)


def a_stranger_founds_his_own_ledger() -> Attempts:
    scene = Scene()
    other = Scene(["district", "puppet", "doll"])
    invented = other.record(prize(FORGED))
    yield from scene.both_ways(invented.award(), scene.publish(), FAILED)
    yield from scene.both_ways(invented.award(), other.publish(), FAILED)


def the_owner_forges_the_cosignatures() -> Attempts:
    scene = Scene()
    fake = cut(scene.log)
    invented = forge(fake)
    scene.record()
    scene.truth.cheats.add("district")
    for certificate in (
        fake.cosigned(ALL, keys={"centre": "puppet", "sport": "doll"}),
        fake.cosigned(["district"] * 3),
        scene.log.cosigned(ALL),
    ):
        fake.kept = {"checkpoint.certified": certificate}
        yield scene.attempt(invented.proof(), [liar(scene.world, branch_of(fake))], INCOMPLETE)


def a_clerk_and_a_node_pretend_that_a_record_is_logged() -> Attempts:
    """They lack the log's key."""
    scene = Scene()
    fake = replace(cut(scene.log), log_key_name="stranger")
    invented = forge(fake)
    scene.record()
    yield scene.attempt(invented.proof(), [Node(scene.publish())], INCOMPLETE)
    unsigned = branch_of(fake)
    swapped = with_fields(branch_of(scene.log), leaves=unsigned.leaves)
    for branch in (unsigned, swapped):
        yield scene.attempt(
            invented.entry_id, [liar(scene.world, branch)], INCOMPLETE, more=["--level", "leaf"]
        )


def the_system_key_writes_an_award() -> Attempts:
    scene = Scene()
    invented = forge(scene.log, by="system")
    certify(scene.log)
    for file in invented.wrappings().values():
        yield scene.attempt(file, zipped(scene.publish()), FAILED)
    yield scene.attempt(invented.proof(), [Node(scene.publish())] * 2, FAILED)


def a_node_passes_a_system_key_off_as_staff() -> Attempts:
    """It leaves out the card with that key, or shows a signed grant in the card's place."""
    scene = Scene()
    log = scene.log
    aside = cut(log)
    govern(aside, aside.grant("system 2"), by="registrar")
    card = govern(log, log.next_card(system_keys=(log.key("system 2").public_key,)))
    invented = forge(log, by="system 2")
    certify(log)
    granting = branch_of(log)
    granting.leaves[card] = with_fields(granting.leaves[card], raw=aside.leaves[card])
    for branch in (branch_of(log, without=[card]), granting):
        node = liar(scene.world, branch)
        yield scene.attempt(invented.proof(), [node], INCOMPLETE)
        yield scene.attempt(invented.proof(), [node, Node(scene.publish())], FAILED)


def the_system_key_writes_a_prize_under_a_kind_of_its_own() -> Attempts:
    scene = Scene()
    invented = forge(scene.log, prize(FORGED, "access"), by="system")
    request = scene.record(erasure("contest_award"), by="system")
    dossier = zipped(scene.publish())
    yield scene.attempt(invented.award(), dossier, FAILED)
    yield scene.attempt(invented.proof(), dossier, FAILED)
    yield scene.attempt(request.proof(), dossier, INCOMPLETE, says=IN_DOUBT)
    yield scene.attempt(request.award(), dossier, FAILED)


def a_subject_teacher_writes_an_award() -> Attempts:
    scene = Scene()
    scope = scene.log.scope_opening("teacher", role="subject_teacher", kinds=("subject_result",))
    govern(scene.log, scene.log.grant("teacher", scope=scope_commitment(scope)), by="registrar")
    invented = forge(scene.log, by="teacher")
    certify(scene.log)
    yield from scene.both_ways(invented.proof(), scene.publish(), VERIFIED, limit=SCOPE)


def another_agency_writes_a_mark_of_the_districts_school() -> Attempts:
    scene = Scene()
    mark = scene.record(record(), log=scene.world.logs["sport"])
    yield from scene.both_ways(mark.proof(), scene.publish(), VERIFIED, says="sport made this record")


def a_true_entry_gets_a_false_receipt() -> Attempts:
    scene = Scene()
    aside = cut(scene.log)
    won = scene.record()
    dossier = zipped(scene.publish())
    by_stranger = replace(scene.log, log_key_name="stranger").checkpoint()
    for checkpoint in (by_stranger, with_signatures_of(by_stranger, aside.checkpoint())):
        yield scene.attempt(won.with_receipt(checkpoint=checkpoint).proof(), dossier, FAILED)
    yield scene.attempt(won.with_receipt(index=1).proof(), dossier, FAILED)
    yield scene.attempt(replace(won, fact=prize(FORGED)).proof(), dossier, FAILED)
    entry = parse_leaf(won.receipt.extra).entry
    for log, shown in ((aside, replace(entry, signature=bytes(64))), (cut(scene.world.logs["sport"]), entry)):
        log.append(log.leaf(shown))
        yield scene.attempt(format_proof(receipt(log, won.receipt.index)), dossier, FAILED)


def the_witnesses_have_changed_their_keys() -> Attempts:
    scene = Scene()
    without_grant = cut(scene.log)
    fake = cut(scene.log)
    won = scene.record()
    for log in scene.world.logs.values():
        govern(log, log.next_card(witness_key=log.key("new").public_key))
    adopt(scene.log)
    certify(scene.log, **{name: f"{name} new" for name in ALL})
    yield from scene.both_ways(won.proof(), scene.publish(), VERIFIED)

    scene.truth.cheats.add("district")
    invented = forge(without_grant, by="nobody")
    certify(without_grant)
    yield scene.attempt(invented.proof(), [liar(scene.world, branch_of(without_grant))], INCOMPLETE)
    invented = forge(fake)
    certify(fake, ["centre", "district"])
    yield from scene.both_ways(invented.proof(), tree(fake), INCOMPLETE)
    certify(fake)  # with the retired keys of all agencies, which is beyond the laws' assumption
    yield scene.attempt(invented.proof(), zipped(tree(fake)), VERIFIED, limit=ONE_COPY)
    yield scene.attempt(invented.proof(), [Node(tree(fake))], INCOMPLETE, limit=ONE_NODE)
    # The limit excuses only `log`, which asks a single node, and says so.
    yield from scene.beside(invented.proof(), Node(tree(fake)), scene.publish(), FORKED, limit=ONE_SOURCE)


def a_log_repeats_an_entry_on_a_later_day() -> Attempts:
    scene = Scene()
    won = scene.record()
    forge(scene.log, won.fact, days_later=1)
    scene.publish()
    node = liar(scene.world, branch_of(scene.log))
    yield scene.attempt(won.proof(), [node] * 2, VERIFIED, says="logged on 2026-09-04")


def a_node_leaves_out_the_card_of_the_key_that_signed_a_file() -> Attempts:
    scene = Scene()
    won = scene.record()
    card = govern(scene.log, scene.log.next_card(system_keys=(scene.log.key("system 2").public_key,)))
    hiding = liar(scene.world, branch_of(scene.log, without=[card]))
    file = won.award(by="system 2")
    yield from scene.beside(file, hiding, scene.publish(), VERIFIED)
    yield scene.attempt(file, [hiding], INCOMPLETE)
