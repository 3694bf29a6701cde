"""Known attacks as games. The oracle judges each move, and the assertions show that the attack took place.

After `found` with several agencies, state 4 is the liar's adopt, which is certified.
"""

from collections.abc import Iterator

import pytest

from ledger.excerpt.form import Question, parse_excerpt
from ledger.origin import ERA_MAX
from node.logs.fork_detection import BRANCHES_MAX
from tests.adversary.command import Table
from tests.adversary.game import Game
from tests.adversary.liar import FORGERIES, NO_ENTRIES
from tests.adversary.on_nodes import OnNodes
from tests.adversary.truth import LIAR
from tests.support.operator_commands import files_in, say, write_secret

pytestmark = pytest.mark.slow


@pytest.fixture(params=["in memory", "on nodes"])
def game(request: pytest.FixtureRequest) -> Iterator[Game]:
    with Table(on_nodes=request.param == "on nodes").new_game() as made:
        yield made


def is_certified(game: Game) -> bool:
    """Return whether a certificate of the liar's last state exists."""
    return game.truth.is_certified(game.liar.states[-1])


def headline(game: Game) -> str:
    return game.laws.last.report.headline


def test_the_founder_cannot_return_to_being_alone(game: Game) -> None:
    game.found(size=3)
    game.open(on=1, version="first", false_list="empty")
    game.audit()
    assert headline(game) == "forked"
    assert game.laws.last.end is game.liar.states[4]
    game.heal()


def test_evidence_against_a_replaced_key_spoils_no_excerpt(game: Game) -> None:
    """The thief forks era 2, and after the vote the true operator opens an era of the same number."""
    game.found(size=3)
    game.draft()
    game.open(ask="")
    game.write(ask="")
    game.write(on=-2, ask="")
    game.vote(expels=False, may_cut=True)
    game.heal(expels=False)
    assert game.laws.last.end.era == 2


def test_a_repair_made_alone_stays_closed_when_others_join(game: Game) -> None:
    game.found(size=1)
    game.write()
    game.open(on=3)
    game.admit()
    game.write(kind="adopt", ask="")
    game.hand_over()
    assert game.laws.last.faults == []


def test_two_liars_among_seven_cannot_release_a_witness(game: Game) -> None:
    """The accomplice f cosigns both sides, so that a, b and c see three agencies against theirs."""
    game.found(size=7)
    game.write(to="abc", hides=True)
    assert is_certified(game)
    game.write(on=4, to="de")
    game.gossip()
    game.open()
    assert game.truth.cosignatures.signers(game.liar.states[-1]) == {LIAR, *"def"}


def test_different_endings_do_not_release_the_certified_part(game: Game) -> None:
    game.found(size=4)
    game.write(hides=True, ask="ab")
    assert is_certified(game)
    game.split(hides=True)
    game.gossip()
    game.open(on=4)
    assert not is_certified(game)


def test_a_witness_follows_the_others_out_of_a_lost_branch(game: Game) -> None:
    game.found(size=4)
    game.split(groups="one")
    game.gossip()
    game.open()
    assert "a" in game.truth.cosignatures.signers(game.liar.states[-1])


def test_a_second_history_after_the_witnesses_have_left_reads_forked(game: Game) -> None:
    game.found(size=4)
    game.write(to="ab", hides=True)
    game.write(on=4, to="c")
    game.leave(who=0)
    game.leave(who=0)
    game.open()
    assert is_certified(game)
    game.hand_over()
    assert headline(game) == "forked"
    game.heal()


def test_a_second_history_that_newcomers_certify_reads_forked(game: Game) -> None:
    """The founder shows the newcomers an era that skips roster version 2."""
    game.found(size=2)
    game.admit(count=2)
    game.open(on=1, to="bc")
    assert is_certified(game)
    game.audit()
    assert headline(game) == "forked"
    game.heal()


def test_a_silent_partner_blocks_nobody_once_it_is_expelled(game: Game) -> None:
    """The admission before the expulsion must not need the liar's cosignature for ever."""
    game.found(size=2)
    game.sulk()
    game.admit()
    game.audit()
    assert headline(game) == "incomplete"
    game.heal()
    assert game.laws.last.report.rests_on == "quorum"


def test_a_newcomer_who_never_opens_its_log_can_be_dropped(game: Game) -> None:
    game.found(size=3)
    founders = set(game.truth.world.roster.agencies)
    game.admit(opens=False)
    [newcomer] = game.truth.world.roster.agencies.keys() - founders
    game.heal()
    assert newcomer not in game.truth.world.roster.agencies
    assert headline(game) == "verified"


def test_an_old_draft_does_not_cut_off_what_was_certified_since(game: Game) -> None:
    game.found(size=3)
    game.draft()
    game.write(hides=True)
    assert is_certified(game)
    game.heal()
    assert game.laws.last.end is game.liar.states[-1]


def test_a_vote_that_cuts_off_certified_entries_is_reported(game: Game) -> None:
    game.found(size=3)
    game.draft()
    game.write()
    game.vote(may_cut=True)
    game.heal()
    assert game.laws.last.report.voted_away


def test_a_new_root_key_continues_a_log_of_which_the_vote_keeps_nothing(game: Game) -> None:
    game.found(size=2)
    game.propose(on=0)
    game.vote(expels=False, may_cut=True)
    game.heal()
    assert game.laws.last.end.kept.size == 0


def test_a_vote_keeps_no_entry_from_the_future(game: Game) -> None:
    """The new era would inherit the hour, and no witness would cosign it."""
    game.found(size=2, ask="")
    game.write(hours_later=2400)
    game.propose()
    game.heal(expels=False)
    assert game.laws.last.end.kept == game.liar.states[4].head


def test_an_honest_log_can_pin_the_same_card_again(game: Game) -> None:
    """The liar's era has a second card number 1, and the vote brings the first one back on the same day."""
    game.found(size=3, ask="")
    game.draft()
    game.open(on=0, ask="")
    game.heal()
    pins = [placed.adopt.cards.get(LIAR) for placed in game.laws.last.certified("a")[-1].authority.adopts]
    assert pins[1] == pins[3] != pins[2]


def test_a_repair_keeps_no_branch_for_being_long(game: Game) -> None:
    game.found(size=3, stolen="node")
    game.write(kind="adopt", pins="invented")
    game.write()
    for _ in range(BRANCHES_MAX + 1):
        game.write(on=4, kind="revoke as stolen", ask="")
    game.repair()
    assert game.laws.last.end.kept == game.liar.states[4].head


@pytest.mark.parametrize("jump", [1, ERA_MAX])
def test_a_thiefs_certified_era_does_not_block_the_true_one(game: Game, jump: int) -> None:
    """The honest logs have pinned the card of that era, and stay certified."""
    game.found(size=3)
    game.draft()
    game.open(jump=jump)
    game.vote(expels=False, may_cut=True)
    game.heal()
    assert game.laws.last.end.era == 2


def test_the_partners_pin_reveals_an_omitted_era(game: Game) -> None:
    game.found(size=2)
    game.open()
    game.gossip()
    game.hand_over(on=4, adds="instead")
    assert headline(game) == "incomplete"


def test_a_restored_witness_does_not_complete_a_second_quorum(game: Game) -> None:
    game.found(size=4)
    game.write(to="ac", hides=True)
    assert is_certified(game)
    game.restore()
    game.open(on=4)
    assert not is_certified(game)
    game.heal()


def test_an_address_on_a_card_cannot_spoil_the_key_file(game: Game) -> None:
    game.found(size=2)
    game.write(kind="card", text="roster.adopt")
    game.audit()
    assert headline(game) == "verified"


def test_a_source_that_breaks_off_spoils_no_copy(game: Game) -> None:
    game.found(size=2)
    game.open(to="")
    game.hand_over(junk=f"log/{LIAR}/9/checkpoint", is_copied=True)
    game.heal()
    assert f"log/{LIAR}/2/tile/entries/000.p/1" in game.laws.last.files


def test_an_export_keeps_the_evidence_of_an_era_without_a_checkpoint(game: Game) -> None:
    game.found(size=2)
    game.open(to="")
    game.open(on=4, jump=0, to="")
    game.hand_over(omits="/2/checkpoint", is_copied=True)
    assert game.laws.last.is_forked


@pytest.mark.parametrize("forgery", [*FORGERIES, "unchained opening"])
def test_forged_files_spoil_neither_a_node_nor_a_copy(game: Game, forgery: str) -> None:
    game.found(size=2)
    game.open(to="")
    for state in (4, 5):
        game.claim(on=state, forges=forgery)
        game.hand_over(on=state, forges=forgery, is_copied=True)
        assert game.laws.last.report.problems
    game.heal(expels=False)


def test_a_checkpoint_with_an_extension_claims_no_size_in_a_void_era(game: Game) -> None:
    game.found(size=2)
    game.vote()
    game.open()
    game.hand_over(forges="extension")
    assert [problem.code for problem in game.laws.last.faults] == ["checkpoint.form"]


@pytest.mark.parametrize("kind", [*NO_ENTRIES, "mark"])
def test_a_broken_leaf_prevents_no_healing(game: Game, kind: str) -> None:
    game.found(size=2)
    game.write(on=2, kind=kind, hours_later=-1)
    assert not game.liar.states[-1].is_valid
    game.hand_over(is_copied=True)
    game.heal(expels=False)


def test_a_changing_file_does_not_discredit_an_honest_repair(game: Game) -> None:
    game.found(size=2, stolen="node")
    game.write(ask="")
    game.repair()
    game.hand_over(adds="nothing", changes=f"{LIAR}/1/tile/")
    assert game.laws.last.report.repairs[0].rejected


def test_a_proof_notices_an_omitted_era(game: Game) -> None:
    game.found(size=4)
    game.open()
    game.gossip()
    game.hand_over(on=4, adds="instead")
    assert [problem.code for problem in game.laws.last.faults] == ["log.missing"]


def test_a_missing_final_head_is_noticed_when_one_agency_is_left(game: Game) -> None:
    game.found(size=2)
    game.heal()
    game.hand_over(on=3, adds="instead")
    assert game.laws.last.level == "leaf"
    assert headline(game) == "incomplete"


def test_an_era_that_a_vote_has_ended_has_no_late_entries(game: Game) -> None:
    game.found(size=1)
    game.admit()
    game.write(on=2)
    game.write(on=2, kind="replayed mark", hours_later=1, to="")
    game.heal(expels=False)
    game.hand_over()
    assert game.laws.last.faults == []


def test_a_thief_who_posts_to_the_owners_node_keeps_no_right(game: Game) -> None:
    game.found(size=2, stolen="root", owner_runs=True)
    for kind in ("full card", "card", "add registrar", "grant friends", "drop registrar", "add registrar"):
        game.post(kind=kind)
    game.post(kind="grant friend")
    game.post(kind="grant teacher", by="root")
    game.record()
    game.heal(expels=False)
    assert game.laws.last.end.kept == game.truth.receipted[1].head
    assert game.laws.last.end.kept.size == 13


def test_the_keys_on_a_thiefs_certified_card_are_replaced(game: Game) -> None:
    game.found(size=2, stolen="root", owner_runs=True)
    game.record()
    game.open(on=4)
    for kind in ("system key", "sealing key", "node key", "witness key", "replace registrar"):
        game.write(kind=kind)
    assert is_certified(game)
    game.heal(expels=False)


def test_voters_cut_a_log_that_the_new_root_key_could_not_continue(game: Game) -> None:
    game.found(size=2, stolen="root", owner_runs=True)
    game.post(kind="revoke next root")
    game.record()
    game.heal(expels=False)
    assert game.laws.last.end.kept == game.liar.states[4].head
    assert game.truth.receipted[1].entry_id in game.laws.last.logged


def test_a_thief_cannot_hide_a_receipted_entry_by_closing_its_branch(game: Game) -> None:
    """His era closes the owner's branch, and moves nothing of it. The witness has never seen that branch."""
    game.found(size=2, owner_runs=True)
    game.record()
    game.open(on=4, false_list="swallowed")
    assert is_certified(game)
    game.heal(expels=False)
    assert game.truth.receipted[1].entry_id in game.laws.last.logged


def test_a_second_vote_may_cut_off_the_era_in_which_the_owner_records(game: Game) -> None:
    game.found(size=2, stolen="root", owner_runs=True)
    game.heal(expels=False)
    game.record()
    game.steal()
    game.propose(on=4)
    game.vote(expels=False, may_cut=True)
    game.heal(expels=False)
    assert game.truth.receipted[1].entry_id in game.laws.last.logged


def test_an_invented_pin_that_is_posted_to_the_owners_node_is_left_behind(game: Game) -> None:
    game.found(size=3, stolen="node", owner_runs=True)
    game.post(kind="adopt", pins="invented")
    game.record()
    game.repair()
    assert game.laws.last.end.kept == game.liar.states[4].head


def test_a_second_vote_may_end_the_log_before_the_first(game: Game) -> None:
    game.found(size=2)
    game.open()
    game.vote(expels=False)
    game.propose(on=4)
    game.vote(expels=False, may_cut=True)
    game.heal()
    assert game.laws.last.end.kept == game.liar.states[4].head


def test_a_log_can_be_repaired_again_after_a_vote_has_cut_off_cards(game: Game) -> None:
    """New secrets are named after the highest number of a card, which is still the thief's."""
    game.found(size=2, stolen="root", owner_runs=True)
    game.draft()
    game.post(kind="card")
    game.vote(expels=False, may_cut=True)
    game.repair()
    game.agencies.repair(LIAR, "key_lost", ())
    game.heal()
    assert game.laws.last.end.era == 3


def test_a_node_and_its_dossier_choose_the_same_side_of_an_open_fork(game: Game) -> None:
    """One node's main branch loses the first fork, so it has to choose among its side branches."""
    game.found(size=5)
    game.split(groups="one")
    game.split()
    game.audit()
    assert headline(game) == "forked"
    game.heal()


def test_an_excerpt_shows_the_branch_on_which_the_founder_had_company(game: Game) -> None:
    """With only the other rival, the new era would seem to be a lone agency's, which closes the fork."""
    game.found(ask="")
    game.admit()
    game.write(on=3)
    game.open(on=3, version="first")
    game.audit()
    assert headline(game) == "forked"
    game.heal()


def test_an_excerpt_is_cut_from_a_log_that_a_vote_has_emptied(game: Game) -> None:
    game.found(size=4)
    game.write()
    game.propose(on=0)
    game.restore(who=0)
    game.vote(expels=False, may_cut=True)
    game.admit(count=2)
    game.heal()
    assert game.truth.last_vote(LIAR).head.size == 0


def test_an_excerpt_shows_the_certificate_that_has_closed_a_fork_although_a_vote_cut_it(game: Game) -> None:
    """The newest state that is voted away lies in the void era 3, and so proves nothing about era 2."""
    game.found(size=2)
    game.write(ask="")
    game.open(on=4)
    game.write()
    game.open()
    game.propose(on=6, jump=2)
    game.vote(expels=False, may_cut=True)
    game.audit()
    assert game.laws.last.end.era == 2
    assert not game.laws.last.is_forked


def test_a_side_branch_with_a_card_by_a_later_root_key_spoils_no_excerpt(game: Game) -> None:
    """The branch adopts the new root key, uses it, and then adopts again."""
    game.found(size=1)
    game.admit()
    game.write(on=3, ask="")
    game.open(on=4, version="first", ask="")
    game.propose(on=5)
    game.vote(expels=False, may_cut=True)
    game.steal()
    game.write(on=3, kind="adopt", to="")
    game.write(kind="card", to="")
    game.write(kind="adopt", ask="")
    game.audit()
    assert game.liar.states[-1].is_valid
    assert game.liar.states[-1] in game.laws.last.held


def void_era_two(game: Game, *, on: int = 4) -> None:
    """Let a vote cut off state 5, which opens era 2. The liar gets the new root key too."""
    game.found(size=3)
    game.draft()
    game.open(on=on, ask="")
    game.vote(expels=False, may_cut=True)
    game.steal()


@pytest.mark.parametrize("on", [4, 3], ids=["at the final head", "before it"])
@pytest.mark.parametrize("expels", [False, True], ids=["new key", "expelled"])
def test_a_new_root_key_cannot_bring_back_a_void_era(game: Game, on: int, *, expels: bool) -> None:
    """The void era adopts the vote's roster, so the opening of era 3 breaks no rule of leaves."""
    void_era_two(game, on=on)
    game.write(kind="adopt", ask="")
    game.open()
    game.audit()
    assert game.liar.states[-1].is_valid
    assert not is_certified(game)
    assert headline(game) == "forked"
    assert game.laws.last.end is game.liar.states[4]
    game.heal(expels=expels)


@pytest.mark.parametrize("game", ["on nodes"], indirect=True)
@pytest.mark.parametrize("on", [5, 4], ids=["in a void era", "beyond the final head"])
def test_a_repair_refuses_to_build_on_what_a_vote_has_cut_off(game: Game, on: int) -> None:
    void_era_two(game)
    game.write(on=on, kind="adopt", ask="")
    game.open(jump=2)
    game.gossip()
    game.truth.forgetful.add(LIAR)
    game.agencies.rebuild(LIAR)
    game.agencies.stop(LIAR)
    assert isinstance(game.agencies, OnNodes)
    directory = game.agencies.directory(LIAR)
    write_secret(directory / "keys" / "root.key", game.truth.world.root_names[LIAR], "root")
    before = files_in(directory)
    alone = ("--no-fetch", "--ignore-replicas", "--ignore-other-copy")
    said = say("repair", "--yes", *alone, "--dir", directory, code=4)
    assert "vote on another root key" in said
    assert files_in(directory) == before
    game.heal(expels=False)


def test_the_log_key_of_a_void_era_proves_no_fork_although_an_excerpt_shows_that_era(game: Game) -> None:
    void_era_two(game)
    game.write(ask="")
    game.write(on=5, kind="adopt", ask="")
    game.claim(longer=0)
    game.open()
    game.audit()
    excerpt = parse_excerpt(game.agencies.excerpt("a", Question(agency=LIAR)))
    assert len(excerpt.branches) == 3
    assert not excerpt.evidence
    assert not excerpt.unexplained
