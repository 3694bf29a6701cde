"""Policies (C2SP tlog-policy): which log keys count, and which witnesses must have cosigned a checkpoint.

::

    log <vkey> [url]
    witness <name> <vkey> [url]
    group <name> all|any|<k> <member>...
    quorum <name>|none

``#`` begins a comment. A name is defined before a group or quorum uses the name, and is a member of at most
one group. There is exactly one quorum line. No key occurs twice.
"""

from collections.abc import Mapping
from dataclasses import dataclass

from ledger.errors import Malformed
from ledger.tlog.cosignature import WITNESS_TYPES, cosigners
from ledger.tlog.note import KeyName, Note, NoteVerifier, named, parse_vkey

LINES_MAX = 5000
"""Most lines of a policy: a log and a witness for each of a thousand agencies, with groups and some
comments."""
NO_QUORUM = "none"


@dataclass(frozen=True, slots=True, kw_only=True)
class WitnessGroup:
    """A group has cosigned if ``needed`` of its members have. Members are witnesses and earlier groups."""

    needed: int
    members: tuple[str, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class Policy:
    """A parsed list of trusted log keys and witnesses. ``quorum`` names a witness or group, or ``none``."""

    logs: Mapping[str, NoteVerifier]
    """Log keys by origin."""
    witnesses: Mapping[str, NoteVerifier]
    groups: Mapping[str, WitnessGroup]
    quorum: str
    urls: Mapping[str, str]
    """The submission prefix of each witness whose line has one, by name."""


def parse_policy(text: str) -> Policy:
    """Return the policy in ``text``; raise `Malformed` with the line number if a line is wrong."""
    lines = text.split("\n")
    if len(lines) > LINES_MAX:
        raise Malformed("the witness policy has more than {most} lines", LINES_MAX)
    reader = _PolicyParser()
    for number, line in enumerate(lines, start=1):
        words = line.split("#", 1)[0].split()
        try:
            if words:
                reader.add_line(words)
        except Malformed as error:
            raise Malformed("witness policy line {number}: {problem}", number=number, problem=error) from None
    if reader.quorum is None:
        raise Malformed("the witness policy has no quorum line")
    return Policy(
        logs=reader.logs,
        witnesses=reader.witnesses,
        groups=reader.groups,
        quorum=reader.quorum,
        urls=reader.urls,
    )


def has_quorum(policy: Policy, note: Note) -> bool:
    """Return whether the policy's quorum has cosigned ``note``, a checkpoint."""
    signed = cosigners(note, named(policy.witnesses.values()))
    met = {name: (witness.name, witness.key_id) in signed for name, witness in policy.witnesses.items()}
    for name, group in policy.groups.items():  # a group comes after its members
        met[name] = sum(met[member] for member in group.members) >= group.needed
    return policy.quorum == NO_QUORUM or met[policy.quorum]


class _PolicyParser:
    def __init__(self) -> None:
        self.logs: dict[str, NoteVerifier] = {}
        self.witnesses: dict[str, NoteVerifier] = {}
        self.groups: dict[str, WitnessGroup] = {}
        self.urls: dict[str, str] = {}
        self.quorum: str | None = None
        self._keys: set[bytes | KeyName] = set()
        """All keys of the policy, both as bytes and as (name, key id): neither may occur twice."""
        self._free: set[str] = set()
        """Names of witnesses and groups that are not yet a member of a group."""

    def add_line(self, words: list[str]) -> None:
        """Add the log, witness, group or quorum that a policy line defines; raise `Malformed` if invalid."""
        match words:
            case ["log", vkey] | ["log", vkey, _]:
                verifier = self._new_key(vkey)
                self.logs[verifier.name] = verifier
            case ["witness", name, vkey, *urls] if len(urls) <= 1:
                self._define(name)
                verifier = self._new_key(vkey)
                if verifier.type not in WITNESS_TYPES:
                    raise Malformed("the key of witness {name} is not a cosignature key", name)
                self.witnesses[name] = verifier
                if urls:
                    self.urls[name] = urls[0]
            case ["group", name, needed, *members] if members:
                self._take_members(members)
                self._define(name)
                self.groups[name] = WitnessGroup(needed=_needed(needed, len(members)), members=tuple(members))
            case ["quorum", name] if self.quorum is None:
                if name != NO_QUORUM and name not in self.witnesses and name not in self.groups:
                    raise Malformed("the witness or group {name} is not defined", name)
                self.quorum = name
            case _:
                raise Malformed(
                    "{words} is not a valid policy line, or is a second quorum line",
                    repr(" ".join(words)[:80]),
                )

    def _new_key(self, vkey: str) -> NoteVerifier:
        verifier = parse_vkey(vkey)
        both: set[bytes | KeyName] = {verifier.public_key, (verifier.name, verifier.key_id)}
        if both & self._keys or verifier.name in self.logs:
            raise Malformed("the key or log {verifier} occurs twice", verifier.name)
        self._keys |= both
        return verifier

    def _define(self, name: str) -> None:
        if name == NO_QUORUM or name in self.witnesses or name in self.groups:
            raise Malformed("the name {name} is defined already", name)
        self._free.add(name)

    def _take_members(self, members: list[str]) -> None:
        for member in members:
            if member not in self._free:
                raise Malformed(
                    "the witness or group {member} is not defined, or is already in a group", member
                )
            self._free.remove(member)


def _needed(word: str, members: int) -> int:
    """Return how many of a group's members must have cosigned. ``word`` is all, any, or a number."""
    if word in ("all", "any"):
        return members if word == "all" else 1
    if not (word.isascii() and word.isdigit() and len(word) <= 4) or not 1 <= int(word) <= members:
        raise Malformed(
            "expected all, any, or a number from 1 to {members}, got {word}", members=members, word=repr(word)
        )
    return int(word)
