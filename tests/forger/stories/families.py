"""Stories about the files that families save, with which they can accuse a node of hiding records."""

from __future__ import annotations

from ledger.log.leaf import make_leaf, parse_leaf
from tests.forger.attempt import (
    FAILED,
    FORGED,
    INCOMPLETE,
    VERIFIED,
    Attempts,
    Verdict,
)
from tests.forger.files import (
    attendance,
    certify,
    erasure,
    forge,
    govern,
    saved,
    with_members,
    zipped,
)
from tests.forger.scene import Scene
from tests.forger.servers import branch_of, liar
from tests.support.forked_logs import cut, reopened
from tests.support.memory_ledger import HOUR, record


def a_node_hides_a_record() -> Attempts:
    scene = Scene()
    won = scene.record()
    earlier = saved(scene.log, [won])
    mark = scene.record(record())
    whole = saved(scene.log, [won, mark])
    yield from scene.both_ways(earlier, scene.publish(), VERIFIED, more=[whole])
    scene.truth.cheats.add("district")
    short = saved(scene.log, [won])
    for other, says in ((whole, "two different inventories"), (mark.proof(for_family=True), "omits")):
        yield from scene.both_ways(short, scene.publish(), FAILED, more=[other], says=says)


def a_family_hides_why_a_record_was_destroyed() -> Attempts:
    for reason, by in (
        (erasure("subject_result"), "system"),
        (record(supersedes=record().hash, reason_code="misfiled"), "clerk"),
    ):
        scene = Scene()
        won = scene.record()
        before = saved(scene.log, [won, scene.record(record())])
        excuse = scene.record(reason, by=by)
        dossier = zipped(scene.publish())
        hiding = saved(scene.log, [won], unopened=[excuse])
        yield scene.attempt(saved(scene.log, [won, excuse]), dossier, VERIFIED, more=[before])
        yield scene.attempt(hiding, dossier, VERIFIED, more=[before])
    yield scene.attempt(hiding, dossier, VERIFIED, says="all of the child's records")


def a_family_moves_bytes_from_one_hash_to_the_next() -> Attempts:
    """The root stays the same, so one signed inventory would contradict itself."""
    scene = Scene()
    entered = sorted((scene.record() for _ in range(4)), key=lambda entered: entered.fact.hash)
    first, second, *rest = entered
    both = first.fact.hash + second.fact.hash
    border = next(end for end in range(1, 32) if both[:end] < both[end:] < rest[0].fact.hash)
    rows = [[both[:border].hex()], [both[border:].hex()], *(shown.row() for shown in rest)]
    true = saved(scene.log, entered)
    yield scene.attempt(
        true, zipped(scene.publish()), FAILED, more=[with_members(true, records=[], proofs=rows)]
    )


def a_family_makes_an_expired_record_younger() -> Attempts:
    scene = Scene()
    won = scene.record()
    expired = scene.record(attendance())
    later = saved(scene.log, [won, scene.record(erasure("sport_award"), by="system", days_later=2400)])
    yield from scene.both_ways(later, scene.publish(), VERIFIED, more=[expired.proof(for_family=True)])
    leaf = make_leaf(parse_leaf(expired.receipt.extra).entry, prev=bytes(32), received_hour=HOUR + 100_000)
    younger = expired.with_receipt(extra=leaf.raw)
    yield scene.attempt(later, zipped(scene.publish()), FAILED, more=[younger.proof(for_family=True)])


def a_family_edits_its_file() -> Attempts:
    scene = Scene()
    won = scene.record()
    mark = scene.record(record())
    of_friend = scene.record(record(pseudonym="boris"))
    dossier = zipped(scene.publish())
    true = saved(scene.log, [won, mark])
    edited = true.replace(b"Bronze", FORGED.encode())
    name = won.fact.hash.hex().encode()
    yield scene.attempt(edited.replace(name, name.upper()), dossier, INCOMPLETE)
    unknown = {"record": "", "kind": "diploma", "period": "", "fields": {"title": FORGED}}
    yield scene.attempt(with_members(true, records=[unknown]), dossier, INCOMPLETE)
    yield scene.attempt(edited, dossier, FAILED)
    yield scene.attempt(true, dossier, Verdict("", 2), more=[saved(scene.log, [of_friend])])
    yield scene.attempt(edited.replace(b'"record"', b'"id"'), dossier, FAILED)
    yield scene.attempt(with_members(true, records=[], proofs=[won.row()]), dossier, FAILED, more=[true])
    yield scene.attempt(true, dossier, Verdict("", 2), more=[won.proof()])
    for borrowed in (of_friend.row(), [*mark.row()[:2], of_friend.proof().decode()]):
        file = with_members(true, records=[], inventory=[], proofs=[won.row(), borrowed])
        yield scene.attempt(file, dossier, FAILED)


def somebody_else_signs_an_inventory() -> Attempts:
    """The thief of a replaced system key must not convict the node either."""
    scene = Scene()
    log = scene.log
    govern(log, log.next_card(system_keys=(log.key("system 2").public_key,)))
    won = scene.record()
    omitted = scene.record(record()).proof(for_family=True)
    dossier = zipped(scene.publish())
    for file, expected in (
        (saved(log, [won], by="stranger"), FAILED),
        (saved(log, [won], by="registrar"), FAILED),
        (saved(log, [won], by="system"), INCOMPLETE),
        (saved(cut(log, 3), [won], by="system"), INCOMPLETE),
        (saved(log, [won], by="system 2", ledger_id=bytes(32)), FAILED),
        (saved(log, [won], by="system 2", head=(log.state.size, bytes(32))), INCOMPLETE),
    ):
        yield scene.attempt(file, dossier, expected, more=[omitted])


def a_thief_signs_an_inventory_after_a_repair() -> Attempts:
    scene = Scene()
    won = scene.record()
    omitted = scene.record(record()).proof(for_family=True)
    second = reopened([scene.log])
    certify(second)
    scene.publish(second)
    fake = cut(scene.log)
    forge(fake, by="system")
    node = liar(scene.world, branch_of(fake), branch_of(second))
    yield scene.attempt(saved(fake, [won]), [node], INCOMPLETE, more=[omitted])


def an_inventory_lists_an_unlogged_record() -> Attempts:
    scene = Scene()
    won = scene.record()
    longer = saved(scene.log, [won, forge(cut(scene.log))])
    yield scene.attempt(longer, zipped(scene.publish()), INCOMPLETE, more=[saved(scene.log, [won])])


def a_lone_node_hides_that_an_inventorys_key_was_replaced() -> Attempts:
    scene = Scene()
    card = govern(scene.log, scene.log.next_card(system_keys=(scene.log.key("system 2").public_key,)))
    won = scene.record()
    omitted = scene.record().proof(for_family=True)
    hiding = liar(scene.world, branch_of(scene.log, without=[card]))
    yield from scene.beside(saved(scene.log, [won]), hiding, scene.publish(), INCOMPLETE, more=[omitted])
    yield scene.attempt(saved(scene.log, [won]), [hiding], INCOMPLETE, more=[omitted], says="only one node")


def a_replaced_key_signs_inventories_of_an_old_state_with_newer_records() -> Attempts:
    scene = Scene()
    log = scene.log
    earlier = cut(log)
    govern(log, log.next_card(system_keys=(log.key("system 2").public_key,)))
    won = scene.record()
    longer = saved(earlier, [won, scene.record()])
    yield from scene.both_ways(saved(earlier, [won]), scene.publish(), INCOMPLETE, more=[longer])


def a_file_is_newer_than_the_dossier() -> Attempts:
    scene = Scene()
    won = scene.record()
    dossier = zipped(scene.publish())
    govern(scene.log, scene.log.next_card(system_keys=(scene.log.key("system 2").public_key,)))
    yield scene.attempt(saved(scene.log, [won], by="system 2"), dossier, INCOMPLETE)


def the_system_key_withdraws_a_mark_under_a_kind_of_its_own() -> Attempts:
    scene = Scene()
    mark = scene.record(record())
    ending = scene.record(
        record("restriction", supersedes=mark.fact.hash, reason_code="misfiled"), by="system"
    )
    yield scene.attempt(saved(scene.log, [mark, ending]), zipped(scene.publish()), VERIFIED)
