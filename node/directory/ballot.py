"""Keeps the draft of the next roster for which an agency has voted, with the votes that are known.

The operator's commands write ``votes/draft.json`` and ``votes/draft.note``. The node only reads the files,
and exchanges votes with other nodes (`node.gossip.votes`). An agency votes for a single draft at a time.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path

from ledger.errors import Malformed
from ledger.governance.roster import (
    ROSTER_BYTES_MAX,
    Roster,
    note_verifiers,
    parse_roster,
    signing_text,
    voters,
)
from ledger.origin import root_key_name
from ledger.tlog import note
from pledger.base.files import PUBLIC_MODE, is_file, make_folder, read_file, replace_files

DRAFT_FILE = "votes/draft.json"
VOTES_FILE = "votes/draft.note"


@dataclass(frozen=True, slots=True, kw_only=True)
class Ballot:
    """A drafted roster, the version before it, and the valid votes for the draft."""

    before: Roster
    draft: Roster
    votes: Mapping[str, str] = field(default_factory=dict)
    """Name of a key that may vote, to its signature line."""
    leavers: Mapping[str, str] = field(default_factory=dict)
    """Signature lines of the agencies that propose to leave. An agency has no vote on its own leaving."""

    @property
    def signers(self) -> set[str]:
        """The names of all keys that have signed the draft."""
        return {*self.votes, *self.leavers}

    @property
    def needed(self) -> int:
        """The number of votes that the draft needs."""
        return voters(self.before, self.draft)[1]

    @property
    def is_carried(self) -> bool:
        """Whether the draft has enough votes."""
        return len(self.votes) >= self.needed

    @property
    def signed_note(self) -> bytes:
        """The votes as a signed note. There must be at least one vote."""
        return note.format_note(signing_text(self.draft), sorted(self.votes.values()))

    @property
    def shown_note(self) -> bytes:
        """The signatures of all `signers` as a signed note. There must be at least one."""
        lines = [*self.votes.values(), *self.leavers.values()]
        return note.format_note(signing_text(self.draft), sorted(lines))

    def with_votes(self, raw: bytes) -> Ballot:
        """Return the ballot plus the valid votes in the untrusted signature file ``raw``; ignore the rest."""
        text, lines = signed_lines(self.before, raw)
        if text != signing_text(self.draft):
            return self
        names = voters(self.before, self.draft)[0]
        dropped = self.before.agencies.keys() - self.draft.agencies.keys()
        leaving = {root_key_name(self.before.ledger, agency) for agency in dropped}.difference(names)
        return replace(
            self,
            votes={name: lines[name] for name in names if name in lines} | dict(self.votes),
            leavers={name: lines[name] for name in leaving if name in lines} | dict(self.leavers),
        )


def signed_lines(before: Roster, raw: bytes) -> tuple[str, dict[str, str]]:
    """Return a signature file's text and its valid lines by the roster's keys; ("", {}) if malformed."""
    with suppress(Malformed):
        signed = note.parse_note(raw)
        by_name = {line.name: line for line in signed.lines}
        return signed.text, {
            verifier.name: note.format_line(by_name[verifier.name])
            for verifier in note_verifiers(before)
            if verifier.name in by_name
            and note.is_signed(note.Note(text=signed.text, lines=(by_name[verifier.name],)), verifier)
        }
    return "", {}


def load_ballot(directory: Path, rosters: Sequence[Roster]) -> Ballot | None:
    """Return an agency directory's ballot; None unless it has votes for the version after ``rosters``."""
    if not is_file(directory / DRAFT_FILE) or not is_file(directory / VOTES_FILE):
        return None
    draft = parse_roster(read_file(directory / DRAFT_FILE, bytes_max=ROSTER_BYTES_MAX))
    if draft.prev != rosters[-1].hash:
        return None
    ballot = Ballot(before=rosters[-1], draft=draft)
    ballot = ballot.with_votes(read_file(directory / VOTES_FILE, bytes_max=note.NOTE_BYTES_MAX))
    return ballot if ballot.signers else None


def save_ballot(directory: Path, ballot: Ballot) -> None:
    """Write a ballot into an agency's directory, in place of an earlier ballot."""
    make_folder((directory / DRAFT_FILE).parent)
    files = {directory / DRAFT_FILE: ballot.draft.raw, directory / VOTES_FILE: ballot.shown_note}
    replace_files(files, mode=PUBLIC_MODE)
