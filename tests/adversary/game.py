"""The moves of the liar and of the honest agencies.

The liar has no list of attacks. Each argument of a move has a harmless default, and `moves` draws the others
one by one. A move that is impossible at the moment does nothing, so any list of moves is a game.

``on`` names a state by its position in `Liar.states`: 0 is the empty log, 1 the opening, 3 the teacher's
mark, and -1 the last state that the liar has signed. ``to`` and ``ask`` name agencies by their letters.
"""

import re
from collections.abc import Callable, Mapping, Sequence

from ledger.errors import Conflict, MissingData, VerificationError
from ledger.forks.final_head import check_end, propose_end, states_cut_off
from ledger.forks.reasons import KEY_STOLEN, ROOT_CHANGED
from ledger.governance.authorization import PlacedGrant
from ledger.governance.public_records import Revoke
from ledger.governance.roster import LogEnd, quorum_of
from ledger.origin import ERA_MAX
from node.admin.repair.eras import FORK
from pledger.protocol.submission import Submission
from tests.adversary import trees
from tests.adversary.agencies import Agencies, RepairReport
from tests.adversary.laws import Laws, require
from tests.adversary.liar import NO_ENTRIES, Liar
from tests.adversary.truth import HONEST, LIAR, Breach, Cosignatures, State, Truth
from tests.support.memory_ledger import Files, judged

SPLITS = {"each": tuple(HONEST), "halves": ("abc", "def"), "alternate": ("ace", "bdf"), "one": ("a", "bcdef")}
"""Ways to divide the witnesses into groups."""


class Game:
    """A ledger with a liar in it. Each move raises `Breach` if it reveals that a law is broken."""

    liar: Liar
    laws: Laws

    def __init__(self, agencies: Callable[[Truth], Agencies], *, asks_second_verifier: bool = True) -> None:
        self._make_agencies = agencies
        self._asks_second_verifier = asks_second_verifier
        self._draft: LogEnd | None = None
        self._is_rekeyed = False
        """Whether a vote has given the liar's agency a root key that he lacks."""
        self._is_repaired = False
        """Whether the owner has taken the log back since the last theft or vote."""
        self._owner_runs = False

    def found(
        self,
        *,
        size: int = 2,
        founder: str = LIAR,
        stolen: str = "all",
        owner_runs: bool = False,
        ask: str = HONEST,
    ) -> None:
        """Begin with one agency, and admit more until there are ``size``. This is the first move.

        ``stolen`` names the liar's `LOOT`. If the ``owner_runs``, the true node of that agency works on.
        """
        self.truth = Truth(founder)
        self.agencies = self._make_agencies(self.truth)
        if founder != LIAR:
            self.agencies.start(founder)
            self._next_roster(self._root_names() | {LIAR: f"{LIAR} root"})
        self.liar = Liar(self.truth)
        self.laws = Laws(self.truth, self.liar.marked, asks_second_verifier=self._asks_second_verifier)
        self.admit(count=size - len(self._members), meets=False)
        if self._honest:
            self.show(ask="")
            self.agencies.gossip(self.liar.cosign)
            self.write(kind="adopt", ask=ask)
        self.liar.keep_only(stolen)
        self._owner_runs = owner_runs
        if owner_runs:
            self.agencies.start_owner(self._state(-1))

    # The liar

    def write(
        self,
        *,
        on: int = -1,
        kind: str = "mark",
        by: str = "",
        version: str = "newest",
        pins: str = "true",
        text: str = "plain",
        hours_later: int = 0,
        to: str = HONEST,
        ask: str = HONEST,
        hides: bool = False,
    ) -> None:
        """Sign an entry after any state, with the key of the role ``by``, and `show` the result."""
        base = self._state(on)
        if self.liar.write(
            base, kind, by=by, adopt=self.liar.adopt(base, version, pins), text=text, hours_later=hours_later
        ):
            self.show(to=to, ask=ask, hides=hides)

    def post(self, *, kind: str = "mark", by: str = "", pins: str = "true") -> None:
        """Send an entry to the owner's running node, for which he needs no log key."""
        if LIAR not in self.agencies.running or kind in NO_ENTRIES:
            return
        base = self.agencies.owners_log()
        adopt = self.liar.adopt(base, "newest", pins)
        if submission := self.liar.sign(base, kind, by=by, adopt=adopt, text="plain"):
            self._post(submission)

    def open(
        self,
        *,
        on: int = -1,
        jump: int = 1,
        version: str = "newest",
        pins: str = "true",
        false_list: str = "",
        revoke: str = "",
        to: str = HONEST,
        ask: str = HONEST,
        hides: bool = False,
    ) -> None:
        """Open an era on any state, ``jump`` eras above the liar's last state, and `show` the result."""
        kept = self._state(on)
        era = min(max(self._state(-1).era + jump, kept.era + 1), ERA_MAX)
        if self.liar.open(kept, era, self.liar.adopt(kept, version, pins), false_list, revoke):
            self.show(to=to, ask=ask, hides=hides)

    def split(self, *, on: int = -1, groups: str = "each", hides: bool = False) -> None:
        """Show each group of witnesses another entry after the same state."""
        on %= len(self.liar.states)
        for group in SPLITS[groups]:
            if self._among(group):
                self.write(on=on, to=group, hides=hides)

    def show(self, *, on: int = -1, to: str = HONEST, ask: str = HONEST, hides: bool = False) -> None:
        """Serve a state, ask for cosignatures, and serve those too unless the liar ``hides`` them."""
        state = self._state(on)
        if not state.path:
            return
        known = self.truth.cosignatures
        known.add(state, self.liar.lines_on(state))
        for name in self._among(to):
            self.agencies.show(name, state, Cosignatures())
            if name in ask:
                known.add(state, self.agencies.ask(name, state, Cosignatures() if hides else known))
        if not hides:
            for name in self._among(to):
                self.agencies.show(name, state, known)
        self.laws.check_unique()

    def claim(self, *, on: int = -1, longer: int = 50, forges: str = "", to: str = HONEST) -> None:
        """Serve what the liar ``forges``, or else an invented root, some leaves ``longer`` than a state."""
        state = self._state(on)
        for name in self._among(to) if self.liar.has_log_key(state) else ():
            if forges:
                self.agencies.show_forged(name, state, self.liar.forge(state, forges))
            else:
                self.agencies.claim(name, state, self.liar.claim(state, state.head.size + longer))

    def sulk(self) -> None:
        """Stop cosigning the honest logs."""
        self.liar.is_cosigning = False

    def steal(self) -> None:
        """Take the newest root key too, and after a repair all other new keys."""
        if self._is_repaired:
            self.liar.steal(self.truth.state(LIAR, self.agencies.fork_choice(LIAR, LIAR).end))
            if not self._owner_runs:
                self.agencies.stop(LIAR)
        elif LIAR in self._members:
            self.liar.keys.append(self.truth.key_name(self._members[LIAR]))
        self._is_rekeyed = False
        self._is_repaired = False

    def propose(self, *, on: int = -1, jump: int = 1) -> None:
        """Slip the voters a draft that ends the liar's log where he likes."""
        head = self._state(on).head
        if head.era < ERA_MAX:
            self._draft = LogEnd(head=head, next_era=min(head.era + max(jump, 1), ERA_MAX))

    def hand_over(
        self,
        *,
        on: int = -1,
        adds: str = "all",
        omits: str = "",
        junk: str = "",
        forges: str = "",
        changes: str = "",
        is_copied: bool = False,
    ) -> None:
        """Give the auditor an honest dossier with changes.

        The liar ``adds`` "all" his states, "one" history or "nothing", or puts a history "instead" of his
        log. He ``omits`` the files whose names contain a text, and adds a ``junk`` file. What he ``forges``
        replaces the files of an era. His server ``changes`` files whose names contain a text while they are
        read. If the dossier ``is_copied``, it goes into the auditor's lasting copy.
        """
        files = self._dossier()
        if adds == "instead":
            files = trees.without(files, f"log/{LIAR}/")
        added = {"all": self._last_states(), "nothing": []}.get(adds, self._state(on).eras())
        files = self._with_lies(files, added)
        if forges and self.liar.has_log_key(self._state(on)):
            files = trees.without(files, f"{self._state(on).log.origin.path}/")
            files |= self.liar.forge(self._state(on), forges)
        if omits:
            files = trees.without(files, omits)
        self.laws.check_handed_over(files, junk)
        if changes:
            self.laws.check_changing(files, changes, self.liar.states)
        if is_copied:
            self.laws.check_copied(files, junk)

    def frame(self) -> None:
        """Give the auditor only the opening of an honest log, and its newest checkpoint as unexplained."""
        files = self._dossier()
        if note := files.get("log/a/1/checkpoint"):
            opening = self.truth.state("a", self.agencies.fork_choice(self._honest[0], "a").end).path[:1]
            files = self._with_lies(trees.without(files, "log/a/"), opening)
            self.laws.check_handed_over(files | {"log/a/1/unexplained/0": note}, "")

    # The honest agencies

    def gossip(self) -> None:
        """Let the honest nodes exchange everything."""
        self.agencies.gossip(self.liar.cosign)
        self.laws.check_unique()

    def record(self) -> None:
        """Let the honest teacher send an entry to the owner's node."""
        if LIAR in self.agencies.running and self._post(self.truth.new_notice("teacher")):
            self.truth.receipted.append(self.agencies.owners_log())

    def audit(self) -> None:
        """Gossip, and let the auditor judge the dossiers of the oldest and the newest honest node."""
        self.gossip()
        self.laws.check_nodes(self.agencies, dict.fromkeys(self._honest[:1] + self._honest[-1:]))

    def admit(self, *, count: int = 1, opens: bool = True, meets: bool = True) -> None:
        """Vote newcomers in, who get only the first leaf of the liar's log.

        Unless it ``opens`` its log, the last of them never starts its node. Unless a newcomer ``meets`` the
        honest nodes, it lacks their cards until the next gossip.
        """
        names = [name for name in HONEST if name not in self.truth.world.logs][: max(count, 0)]
        if not names:
            return
        self._next_roster(self._root_names() | {name: f"{name} root" for name in names})
        for name in names:
            self.truth.begin(name)
            if opens or name != names[-1] or not self._honest:
                self.agencies.start(name)
                self.agencies.show(name, self.liar.states[1], Cosignatures())
        if meets:
            self.agencies.exchange_own_logs()
        if len(self._members) == len(HONEST) + 1:
            self.liar.accomplice = HONEST[-1]

    def leave(self, *, who: int = -1) -> None:
        """Let an honest agency leave by a vote, unless that leaves too few for two liars."""
        if len(self._honest) > 1 and not self.liar.accomplice:
            self._drop(self._honest[who % len(self._honest)])

    def restore(self, *, who: int = -1) -> None:
        """Rebuild an honest node that has lost its disk.

        Only one witness of a game forgets, because two could wait for each other until an operator decides.
        """
        if len(self._honest) < 2 or self.truth.forgetful or self._is_rekeyed or self._absent:
            return
        name = self._honest[who % len(self._honest)]
        self.gossip()
        self.agencies.stop(name)
        self._rebuild(name)
        self.agencies.repair(name, "restored", ())
        self.gossip()

    def draft(self, *, who: int = 0) -> None:
        """Draft the end of the liar's log. He can go on lying before the vote."""
        if self._honest and LIAR in self._members:
            name = self._honest[who % len(self._honest)]
            self._draft = self._propose_end(name, LIAR)

    def vote(self, *, expels: bool = True, may_cut: bool = False) -> None:
        """Expel the liar or replace his root key. If the voters refuse the draft, they draft again."""
        if not self._honest or LIAR not in self._members:
            return
        self.audit()
        end = self._agreed_end(LIAR, self._draft, may_cut=may_cut)
        roots = self._root_names()
        self._is_rekeyed = not expels and self.truth.forgetful <= {LIAR}
        if self._is_rekeyed:
            end = self._continuable_end(end)
            roots[LIAR] = f"{LIAR} {self.truth.key_name(self.truth.next_root_key())}"
        else:
            del roots[LIAR]
        if LIAR in self.agencies.running and not (self._owner_runs and self._is_rekeyed):
            self.agencies.stop(LIAR)
        self._is_repaired = False
        self._next_roster(roots, {LIAR: end})
        self.sulk()

    def repair(self) -> None:
        """Let the true operator replace all keys that the liar has, if he alone has the root key."""
        root_key = self._members.get(LIAR)
        if root_key is None or self.truth.key_name(root_key) in self.liar.keys:
            return
        if self._is_repaired or self.truth.forgetful - {LIAR} or self._absent or not self._honest:
            return
        self.gossip()
        self.sulk()
        needs_no_vote = not self._is_rekeyed and self.laws.are_witnesses_united()
        self._take_log_back()
        if needs_no_vote:
            self._check_healed()

    def heal(self, *, expels: bool = True) -> None:
        """Do whatever law 5 still asks of the honest agencies, and check that law."""
        if not self._honest:
            self.admit()
        for name in self._absent:
            self._drop(name)
        if not self._is_rekeyed:
            self.vote(expels=expels)
        self.repair()
        self._check_healed()

    def _check_healed(self) -> None:
        self.agencies.gossip(self.liar.cosign, is_patient=True)
        self.audit()
        files = self._dossier()
        self.laws.check_healed(files, self._with_lies(files, self._last_states()))
        if self._is_repaired:
            self.laws.check_taken_back(files, self.liar.keys)

    def _with_lies(self, files: Files, branches: Sequence[State]) -> Files:
        """Return files with more branches, their hidden certificates, and the evidence of their forks."""
        more = trees.with_branches(files, branches, self.truth.cosignatures, self.truth.cards)
        return trees.evidence_files(branches) | judged(more)

    def _drop(self, name: str) -> None:
        self.gossip()
        end = self._agreed_end(name, None, may_cut=False)
        if name in self.agencies.running:
            self.agencies.stop(name)
        roots = self._root_names()
        del roots[name]
        self._next_roster(roots, {name: end})
        if name == self.liar.accomplice:
            self.liar.accomplice = ""

    def _agreed_end(self, agency: str, draft: LogEnd | None, *, may_cut: bool) -> LogEnd:
        """Return an end that a quorum signs. Voters who are bound to different sides of a fork must cut."""
        voters = [name for name in self._honest if name != agency]
        fresh = self._propose_end(voters[0], agency)
        self.laws.check_draft(self.agencies.dossier(voters[0]), self.truth.state(agency, fresh.head))
        for end, cuts in ((draft or fresh, may_cut), (fresh, False), (fresh, True)):
            ayes = [name for name in voters if self._accepts_end(name, agency, end, may_cut=cuts)]
            if len(ayes) >= quorum_of(len(voters)):
                if agency == LIAR and not cuts:
                    self.laws.check_vote(self.truth.state(LIAR, end.head))
                return end
        raise Breach("5 healing: the voters refuse a fresh draft", fresh)

    def _continuable_end(self, end: LogEnd) -> LogEnd:
        """Return ``end``, or the earlier end that a voter's program advises. That advice has to work."""
        for name in self._honest:
            try:
                self.agencies.try_next_opening(name, self.truth.draft_new_root(end))
            except Conflict as refusal:
                [(era, size)] = re.findall(rf"--last-era {LIAR}=(\d+):(\d+)", str(refusal))
                advised = self._propose_end(name, LIAR, int(era), int(size))
                end = self._agreed_end(LIAR, advised, may_cut=True)
                self.agencies.try_next_opening(name, self.truth.draft_new_root(end))
        return end

    def _propose_end(self, name: str, agency: str, *cut: int) -> LogEnd:
        facts = self.agencies.voter_facts(name, agency)
        return propose_end(self.agencies.fork_choice(name, agency), facts, *cut)

    def _accepts_end(self, name: str, agency: str, end: LogEnd, *, may_cut: bool) -> bool:
        fork_choice = self.agencies.fork_choice(name, agency)
        facts = self.agencies.voter_facts(name, agency)
        try:
            check_end(fork_choice, facts, end)
        except MissingData, VerificationError:
            return False
        return may_cut or not states_cut_off(fork_choice, facts, end.head)

    def _post(self, submission: Submission) -> bool:
        """Return whether the owner's node takes an entry. The log is public, so the liar can build on it."""
        is_taken = self.agencies.post(submission)
        if is_taken and not self._is_repaired:
            self.liar.states.append(self.agencies.owners_log())
        return is_taken

    def _rebuild(self, name: str) -> None:
        self.truth.forgetful.add(name)
        self.agencies.rebuild(name)

    def _take_log_back(self) -> None:
        """Do what docs/guides/RECOVERY.md tells an operator who knows which of his keys were stolen."""
        if LIAR not in self.agencies.running:
            self._rebuild(LIAR)
            self.laws.note_lost_disk(self.agencies.fork_choice(LIAR, LIAR).branches)
        reason = KEY_STOLEN if self.liar.has_robbed_server else ROOT_CHANGED
        revoke = [self.truth.public_key(LIAR, "clerk")] if "clerk" in self.liar.keys else []
        report = self._open_era(reason, revoke)
        self._is_repaired = True
        for key in sorted({placed.grant.key for placed in report.grants if self._needs_a_person(placed)}):
            self._revoke(key)
        # An opening closes only earlier eras. The plan advises another repair if staff have recorded later.
        last_recorded = max(state.era for state in self.truth.receipted)
        while report.unclosed and self.agencies.owners_log().era <= last_recorded:
            report = self._open_era(FORK, ())

    def _open_era(self, reason: str, revoke: Sequence[bytes]) -> RepairReport:
        report = self.agencies.repair(LIAR, reason, revoke)
        self.laws.note_rejected(report.rejected)
        self.gossip()
        return report

    def _needs_a_person(self, placed: PlacedGrant) -> bool:
        """Return whether the thief has made a grant with the owner's registrar key, as no program can tell.

        The operator revokes no other grant by hand, because that would hide a fault of the repair.
        """
        is_root = any(placed.author == roster.agencies.get(LIAR) for roster in self.truth.rosters)
        is_own_registrar = not is_root and placed.author not in self.truth.false_keys
        return is_own_registrar and placed.grant in self.truth.false_grants

    def _revoke(self, key: bytes) -> None:
        state = self.agencies.owners_log()
        registrar = self.truth.key_name(state.card.registrar_keys[0])
        entry = state.log.entry([Revoke(key=key, suspect_from=None)], by=registrar)
        require(self._post(Submission(entry=entry)), "5 healing: the repaired node refuses a revocation")

    def _next_roster(self, roots: Mapping[str, str], ends: Mapping[str, LogEnd] | None = None) -> None:
        self.truth.world.next_roster(roots, final_heads=ends or {})
        self._draft = None
        self.agencies.announce()

    def _root_names(self) -> dict[str, str]:
        return {name: self.truth.world.root_names[name] for name in self._members}

    def _dossier(self) -> Files:
        return self.agencies.dossier(self._honest[0]) if self._honest else trees.roster_files(self.truth)

    def _state(self, number: int) -> State:
        return self.liar.states[number % len(self.liar.states)]

    def _last_states(self) -> list[State]:
        """Return the last state of each branch that the liar has signed."""
        states = self.liar.states[1:]
        return [one for one in states if not any(other.extends(one) for other in states if other is not one)]

    def _among(self, letters: str) -> list[str]:
        return [name for name in self._honest if name in letters]

    @property
    def _members(self) -> Mapping[str, bytes]:
        return self.truth.world.roster.agencies

    @property
    def _honest(self) -> list[str]:
        return [name for name in HONEST if name in self.agencies.running]

    @property
    def _absent(self) -> list[str]:
        return [name for name in HONEST if name in self._members and name not in self.agencies.running]
