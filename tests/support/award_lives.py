"""Lets ordinary events happen to a district's awards and marks, and notes what has truly become of each.

One real node runs, or three. Nobody lies, and after a loss a computer reconnects only when it is told to.
"""

import json
import re
import shutil
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import date
from itertools import count
from pathlib import Path
from typing import Any, Literal, NamedTuple

import pytest
from click.testing import CliRunner

import pledger
from cli.main import pledger as program
from ledger.proofs.claim import parse_claim
from node.service.agency_files import AgencyFiles, card_in_force
from tests.support.agencies import Agency, Nodes, ServedNode, wait_for
from tests.support.clerks import Clerk, clerk_of, exchange
from tests.support.family_slips import slips_of
from tests.support.memory_ledger import key
from tests.support.moved_clock import MovedClock
from tests.support.operator_commands import (
    ask,
    back_up,
    destroy_left_overs,
    founded,
    grant_by_command,
    public,
    say,
    write_secret,
)
from tests.support.postgres_server import PostgresServer
from tests.support.programs import program_of
from tests.support.rest import at_rest, wait_published

SCHOOLS = ("oak", "ash")
"""Each school's first computer has the school's name."""
AWARD = "contest_award"
MARK = "subject_result"
KEPT_DAYS = {AWARD: 3652, MARK: 7305}
"""The retention periods."""

type Whereabouts = Literal["here", "gone", "revoked"]
"""A computer that is gone never connects again, but its key keeps its rights."""


@dataclass(kw_only=True)
class Deed:
    """Something that a computer has done or was given: a record, a withdrawal, a correction or a grant."""

    computer: str
    is_saved: bool = False
    """Whether it is older than the newest backup."""
    is_lost: bool = False
    """Whether a lone agency's restore has ever lost it."""
    is_copied: bool = False
    """Whether a file has brought it to the school's first computer."""


@dataclass(kw_only=True)
class Proof:
    """A file that a pupil holds, and what has truly become of its record."""

    file: Path
    record_id: str
    kind: str
    pupil: str
    made_on: date
    recorded: Deed
    replaces: Proof | None = None
    ending: str = ""
    ended: Deed | None = None
    """The withdrawal or the correction."""
    may_lack_ending: bool = False
    """Whether the log may lack the record's ending until the all-clear."""
    may_be_moved: bool = False
    """Whether it was recorded on a branch that a repair has closed."""
    has_rejected_key: bool = False
    """Whether the node signed the file with a system key that only such a branch has named."""

    @property
    def has_expired(self) -> bool:
        return (date.today() - self.made_on).days > KEPT_DAYS[self.kind]


@dataclass(kw_only=True)
class Staff:
    """A clerk with her computer."""

    clerk: Clerk
    school: str
    granted: Deed
    state: Whereabouts = "here"
    has_left_revoked: bool = False
    """Whether her key was revoked on the day when she left."""
    is_given_up: bool = False
    is_told_to_return: bool = False


class Verdict(NamedTuple):
    """The answer of ``pledger verify``. A file that is not proven has no fate."""

    exit_code: int
    fate: str | None
    report: dict[str, Any]


class District:
    """An agency with two schools. Each public method is an event, or a part of one.

    ``watch`` is called in the middle of an accident, as soon as an outsider can ask again.
    """

    def __init__(
        self,
        folder: Path,
        nodes: Nodes,
        patch: pytest.MonkeyPatch,
        *,
        is_alone: bool = False,
        format: int | None = None,
        postgres: PostgresServer | None = None,
    ) -> None:
        self.folder = folder
        self.nodes = nodes
        self.is_alone = is_alone
        self.has_old_format = format is not None
        self.proofs = list[Proof]()
        self.staff = dict[str, Staff]()
        self.watch: Callable[[], object] = lambda: None
        self._deeds = list[Deed]()
        self._numbers = count()
        self._postgres = postgres
        names = ("district",) if is_alone else ("district", "centre", "sport")
        self.own, *self.others = founded(folder, names, format=format).values()
        self._here = ("--dir", self.own.directory)
        self._root_key = shutil.copy(self.own.directory / "keys" / "root.key", folder / "root.key")
        self._settings = (self.own.directory / "node.toml").read_text()
        if postgres:
            postgres.keep(self.own.directory)
        for agency in (self.own, *self.others):
            nodes.serve(agency)
        at_rest(nodes)
        self._clock = MovedClock(patch, self.own, nodes, *self.others)
        at_rest(nodes)
        for school in SCHOOLS:
            self._employ(school, school)
        self.back_up()

    @property
    def handed_out(self) -> list[Proof]:
        """The records that have a file."""
        return [proof for proof in self.proofs if proof.file.exists()]

    def verdict(self, proof: Proof, number: int = 0) -> Verdict:
        """Return what an outsider reads. The number chooses the running node whose invitation she has."""
        invitations = [node.agency.invitation for node in sorted(self.nodes, key=lambda one: one.agency.name)]
        invitation = invitations[number % len(invitations)]
        done = CliRunner().invoke(program, ["verify", str(proof.file), "--ledger", invitation, "--json"])
        report = json.loads(done.stdout)
        [proven] = report.get("proven") or [{}]
        return Verdict(done.exit_code, proven.get("fate"), report)

    # The schools and the families

    def enrol(self, computer: str) -> str:
        """Enrol a pupil, and return the local id."""
        pupil = f"p{next(self._numbers)}"
        newcomer = pledger.Newcomer(pupil, f"Robin {pupil}", "10A", since=date.today(), how="new")
        notice = pledger.Notice(b"What is recorded", shown_on=date.today())
        self._program(computer).enrol(newcomer, notice=notice)
        return pupil

    def record(self, computer: str, kind: str = AWARD, pupil: str = "") -> Proof:
        """Record the same fact as always, by default of a new pupil."""
        pupil = pupil or self.enrol(computer)
        today = date.today()
        fields: dict[str, Any] = {"title": "Chess", "result": "Gold", "date": today}
        if kind == MARK:
            year = today.year - (today.month < 9)
            term = {"school_year": f"{year}/{year + 1}", "term": "q1", "result_type": "term"}
            fields = {**term, "subject_title": "Алгебра", "scale": "ru5", "value": "5"}
        result = self._program(computer).append(pledger.Fact(pupil, kind, fields))
        return self._hand_out(result, self._deed(computer), kind, pupil)

    def withdraw(self, proof: Proof, computer: str) -> None:
        assert self._program(computer).withdraw(proof.record_id, reason="decision_changed").records
        self._end(proof, "withdrawn", self._deed(computer))

    def correct(self, proof: Proof, computer: str) -> None:
        fields = {"result": f"Place {next(self._numbers)}"}
        if proof.kind == MARK:
            fields = {"value": "43"[_count_earlier(proof) % 2]}
        result = self._program(computer).correct(proof.record_id, fields, reason="entered_in_error")
        deed = self._deed(computer)
        self._end(proof, "corrected", deed)
        self._hand_out(result, deed, proof.kind, proof.pupil).replaces = proof

    def erase(self, proof: Proof) -> None:
        """Let the family ask for the erasure of a kind, and wait until it is due.

        Do nothing while the school waits after a loss, which pauses erasures.
        """
        if self._is_school_waiting:
            return
        self.pass_days(1)  # what is signed on the day of a loss is paused
        [slip] = slips_of(self.staff[proof.recorded.computer].clerk, proof.pupil)
        slip.open().ask("erase", {"kinds": [proof.kind], "period": ""})
        for days in (8, 1, 1, 1):  # a node that was off gives the family two more days
            self.pass_days(days)
        self._end(proof, "erased")

    # The computers

    def hire(self, school: str) -> str:
        """Give a school another clerk, and return the name of her computer."""
        name = f"{school}-{next(self._numbers)}"
        self._employ(name, school)
        return name

    def hand_over(self, giver: str, taker: str) -> None:
        """Bring a colleague all names and records in a file."""
        exchange(self.staff[giver].clerk, self.staff[taker].clerk)
        for deed in self._deeds:
            deed.is_copied |= deed.computer == giver and taker in SCHOOLS

    def connect(self, computer: str) -> None:
        """Let a computer resend. If a restore has lost its grant, the operator repeats that only now."""
        member = self.staff[computer]
        if member.granted.is_lost:
            self._grant(computer)
        said = member.clerk.type("outbox", "send", code=None).output
        member.is_told_to_return = "connect once more" in " ".join(said.split())

    def part_with(self, computer: str, state: Whereabouts) -> None:
        member = self.staff[computer]
        member.state = state
        if state == "revoked":
            member.has_left_revoked = True
            self.revoke(computer)

    def revoke(self, computer: str) -> None:
        ask("staff", "revoke", self.staff[computer].clerk.key, "--yes", *self._here)
        self.staff[computer].state = "revoked"

    def awaited_computers(self) -> set[str]:
        """Return the computers for which the node tells its operator that it waits."""
        keys = (self.own.status()["all_clear"] or {}).get("keys", ())
        return {name for name, member in self.staff.items() if member.clerk.key in keys}

    def give_up(self, computer: str) -> None:
        member = self.staff[computer]
        command = ("staff", "give-up", member.clerk.key[:16], "--yes", *self._here)
        wait_for(lambda: "error" not in ask(*command, code=None), "the doctor's list of awaited keys")
        member.is_given_up = True

    def is_idle(self, connected: Sequence[str]) -> bool:
        """Return whether the node has logged the all-clear, or waits for more than these computers."""
        keys = {self.staff[computer].clerk.key for computer in connected}
        awaited = self.own.status()["all_clear"]
        return awaited is None or bool(awaited["entries"] or set(awaited["keys"]) - keys)

    # Time

    def pass_days(self, days: int) -> None:
        at_rest(self.nodes)
        self._clock.later(days)
        at_rest(self.nodes)

    def pass_years(self, years: int) -> None:
        at_rest(self.nodes)
        self._clock.go_years_on(date.fromordinal(date.today().toordinal() + 365 * years))
        at_rest(self.nodes)

    # The operator

    def replace_system_key(self) -> None:
        draft, card = self._new_path("draft"), self._new_path("card")
        ask("agency", "card", "--rotate", "system", *self._here, "-o", draft)
        registrar = card_in_force(self.own.config()).card.registrar_keys[0].hex()
        ask("agency", "sign", draft, "--root-key", self._root_key, "--registrar", registrar, "-o", card)
        self._own_node.stop()  # a restart loads the new key
        self.nodes.serve(self.own, is_vouched=bool(self.others) and not list(self.nodes))
        wait_for(lambda: self.own.status()["is_sequencing"], "the node to record again")
        ask("agency", "post", card, *self._here)

    def repair(self, *options: str) -> dict[str, Any]:
        """Repair the log. If the command asks which registrars are the operator's, all are."""
        command = ("repair", *options, "--root-key", self._root_key, *self._here, "--yes")
        done = ask(*command, code=None)
        if "error" in done:
            registrars = re.findall("[0-9a-f]{64}", done["text"])
            done = ask(*command, *(f"--registrar={name}" for name in registrars))
        self.watch()
        at_rest(self.nodes)
        with AgencyFiles(self.own.config()) as files:
            known_keys = list(files.state.authority.uses)
        for proof in self.handed_out:
            if proof.may_be_moved and (signed := parse_claim(proof.file.read_bytes()).award):
                proof.has_rejected_key = not any(map(signed.names, known_keys))
        return done

    def back_up(self) -> None:
        at_rest(self.nodes)
        self._restore = back_up(self.own, self._new_path("night"))
        for deed in self._deeds:
            deed.is_saved = True

    def restore(self) -> None:
        """Restore the newest backup."""
        self._stop_own()
        ask(*self._restore)
        destroy_left_overs(self.own)
        for deed in self._deeds:
            deed.is_lost |= self.is_alone and not deed.is_saved
        self._start_after_loss()

    def rebuild(self) -> None:
        """Lose all but the root key, and fetch the log from another agency."""
        self._stop_own()
        shutil.rmtree(self.own.directory)
        source = ("--from", self.others[0].url, "--ledger", self.own.world.ledger_id.hex())
        ask("node", "restore", "--new-keys", *source, "--root-key", self._root_key, *self._here, "--yes")
        (self.own.directory / "node.toml").write_text(self._settings)
        shutil.copy(self._root_key, self.own.directory / "keys" / "root.key")
        self._start_after_loss()

    def fork(self, on_clone: Callable[[], object], on_original: Callable[[], object]) -> None:
        """Let a clone work and get its entries certified. Then the original works, and sees nobody."""
        self._stop_own()
        if self._postgres:  # only files are cloned with the folder
            ask("node", "store", "copy", *self._here)
        original = shutil.copytree(self.own.directory, self._new_path("original"))
        self.nodes.serve(self.own)
        at_rest(self.nodes)
        on_clone()
        at_rest(self.nodes)
        for node in self.nodes.served:
            node.stop()
        shutil.rmtree(self.own.directory)
        original.rename(self.own.directory)
        self.nodes.serve(self.own, is_vouched=True)
        on_original()
        wait_published(self.own)
        for agency in self.others:
            self.nodes.serve(agency)
        wait_for(lambda: not self.own.status()["is_sequencing"], "the node to notice the fork")
        self._return_to_postgres()

    # The agencies

    def end_of_log(self) -> str:
        """Return where the log ends now, as ``--last-era`` takes it."""
        at_rest(self.nodes)
        status = self.own.status()
        return f"district={status['era']}:{status['size']}"

    def vote_for_new_root_key(self, cut_at: str = "") -> None:
        at_rest(self.nodes)
        name = f"root {next(self._numbers)}"
        renewed = public("district", self.folder, url=self.own.url, root=name)
        self._vote(renewed, *(("--last-era", cut_at) if cut_at else ()), cuts_off=bool(cut_at))
        for path in (self._root_key, self.own.directory / "keys" / "root.key"):
            path.unlink()
            write_secret(path, name, "root")

    def vote_without_changes(self) -> None:
        """This is the upgrade of a ledger in an old format."""
        at_rest(self.nodes)
        self._vote(voters=(self.own, *self.others))
        self.has_old_format = False

    def leave(self) -> None:
        """Leave the ledger in good order, and switch the node off."""
        at_rest(self.nodes)
        ask("roster", "leave", *self._here)
        self._vote("--leave", "district", "--recovery-key", key("recovery").public_key.hex())
        self._own_node.stop()

    def _vote(self, *changes: object, voters: Sequence[Agency] = (), cuts_off: bool = False) -> None:
        """Pass the next roster. By default only the other agencies vote."""
        voters = voters or self.others
        draft = self._new_path("roster")
        ask("roster", "draft", "--next", *changes, "--dir", voters[-1].directory, "-o", draft)
        votes = [self._new_path("vote") for _ in voters]
        for agency, vote in zip(voters, votes, strict=True):
            say(
                "agency",
                "sign",
                "--yes",
                draft,
                "--dir",
                agency.directory,
                "-o",
                vote,
                *["--cut-off"] * cuts_off,
            )
        for agency in (*self.others, self.own):
            say("agency", "post", draft, *votes, "--dir", agency.directory)
        version = json.loads(draft.read_bytes())["version"]
        wait_for(lambda: {_roster_version(node.agency) for node in self.nodes} == {version}, "the new roster")
        self.watch()

    def _start_after_loss(self) -> None:
        """Start the node, and repeat the grants, as the manual says. See also `connect`."""
        self.nodes.serve(self.own)
        self.watch()
        at_rest(self.nodes)
        self._return_to_postgres()
        for name, member in self.staff.items():
            is_due = not self.is_alone or (member.state == "gone" and member.granted.is_lost)
            if is_due and member.state != "revoked":
                self._grant(name)

    def _return_to_postgres(self) -> None:
        """Move the databases out of the files in which a restore or a fork has left them."""
        if self._postgres:
            self._own_node.stop()
            stores = (f"--{name}-store={self._postgres.new_database()}" for name in ("log", "key"))
            ask("node", "store", "copy", *stores, *self._here)
            destroy_left_overs(self.own)
            self.nodes.serve(self.own)
            self.watch()

    def _employ(self, name: str, school: str) -> None:
        clerk = clerk_of(self.own, self.folder / name, name, unit=school)
        self.staff[name] = Staff(clerk=clerk, school=school, granted=self._deed(name))
        self._grant(name)

    def _grant(self, computer: str) -> None:
        wait_for(lambda: self.own.status()["is_sequencing"], "the node to record")
        grant_by_command(self.own, computer, "--school", self.staff[computer].school, "--kinds", "all")

    def _program(self, computer: str) -> pledger.Workspace:
        return program_of(self.staff[computer].clerk)

    def _deed(self, computer: str) -> Deed:
        self._deeds.append(Deed(computer=computer))
        return self._deeds[-1]

    def _end(self, proof: Proof, ending: str, deed: Deed | None = None) -> None:
        proof.ending = ending
        proof.ended = deed
        proof.may_lack_ending = proof.kind == MARK and self.has_old_format

    def _hand_out(self, result: pledger.Result, deed: Deed, kind: str, pupil: str) -> Proof:
        """Note a new record. It gets no file while its school waits for a clerk, which pauses sharing."""
        [record] = result.records
        file = self._new_path("proof")
        done = self.staff[deed.computer].clerk.type("prove", record.id, "-o", file, code=None)
        assert done.exit_code == 0 or self._is_school_waiting, done.output
        self.proofs.append(
            Proof(file=file, record_id=record.id, kind=kind, pupil=pupil, made_on=date.today(), recorded=deed)
        )
        return self.proofs[-1]

    def _stop_own(self) -> None:
        at_rest(self.nodes)
        self._own_node.stop()

    @property
    def _is_school_waiting(self) -> bool:
        return bool(self.own.status()["condition"]["schools_waiting"])

    @property
    def _own_node(self) -> ServedNode:
        return [node for node in self.nodes.served if node.agency is self.own][-1]

    def _new_path(self, word: str) -> Path:
        return self.folder / f"{word}-{next(self._numbers)}"


def _roster_version(agency: Agency) -> int:
    return agency.status()["condition"]["roster_version"]


def _count_earlier(proof: Proof) -> int:
    return 1 + _count_earlier(proof.replaces) if proof.replaces else 0
