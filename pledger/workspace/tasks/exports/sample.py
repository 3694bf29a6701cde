"""Saves the proofs of the records that an auditor has chosen in one ZIP. The command and the API call this.

Each record passes the checks of `pledger.workspace.tasks.exports.proof`, here and at the node. A record that
may not be shown is listed without a proof. The file never tells what a family has asked for.
"""

import io
import re
import zipfile
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from ledger.log.layout import Progress
from ledger.proofs.record_proof import make_record_proof
from ledger.proofs.sample import RECORDS_MAX, Content, format_sample
from ledger.records.open_badge import award_text, proof_document
from ledger.records.record import Record
from ledger.records.state import ENDED, WORDING, RecordState, Use, obstacles
from ledger.sentence import Sentence
from ledger.verify.ledger import quiet
from pledger.errors import INVALID, CellProblem, NoSample, Usage
from pledger.i18n import say
from pledger.protocol.showing import ASKED_MAX, SAMPLE, SampleQuestion
from pledger.workspace.store.download_notes import RecordFile
from pledger.workspace.store.history import History
from pledger.workspace.store.outbox import OutboxEntry
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.exports.hand_out import hand_out
from pledger.workspace.tasks.exports.proof import tell_if_vote_needed
from pledger.workspace.tasks.reading import current_view

_ID = re.compile("[0-9a-f]{6,64}")
_NO_ID = Sentence("not a record's id, which has 6 to 64 of the digits 0-9 and the letters a-f")
_UNKNOWN = Sentence("no record on this computer has this id")
_AMBIGUOUS = Sentence("more than one record has an id that starts like this: give more digits")
_REFUSED = Sentence(
    "The node does not let this record be shown to others now, or you have no permission to read it."
)


@dataclass(frozen=True, slots=True, kw_only=True)
class ChosenId:
    """What stands for a record's id in a row of a list."""

    text: str
    file: str = ""
    row: int

    def problem(self, text: str, code: str = INVALID) -> CellProblem:
        """Return a problem in this row."""
        return CellProblem(file=self.file, row=self.row, value=self.text, text=text, code=code)


@dataclass(frozen=True, slots=True, kw_only=True)
class SavedSample:
    """What a sample has, and what it lacks."""

    proven: Sequence[bytes]
    left_out: Sequence[CellProblem]
    newest: OutboxEntry
    """The entry of a proof that was logged last. Once it is certified, all are."""


def save_sample(
    session: Session, chosen: Sequence[ChosenId], path: Path, progress: Progress = quiet
) -> SavedSample:
    """Write the proofs of the ``chosen`` records to a new file.

    Raises `NoSample` if an id names no single record, or if no record may be shown. Raises `Usage` for too
    few or too many ids, and otherwise as `hand_out` does.
    """
    if not 0 < len({one.text.lower() for one in chosen}) <= RECORDS_MAX:
        raise Usage(
            "a sample must have from 1 to {most} record ids: check the list, or split it", RECORDS_MAX
        )
    history = current_view(session).history
    found = _find_records(history, chosen)
    shown = {name: held for name, (_, held) in found.items() if held and history.allows(held[1], Use.SHOW)}
    scopes = dict(_ask_node(session, sorted(shown), progress))
    proofs, newest = _make_proofs(session, map(shown.__getitem__, scopes), scopes)
    contents = dict[str, bytes | Content]()
    left_out = []
    for name, (one, held) in found.items():
        if name in proofs:
            contents[name.hex()] = proofs[name]
        else:
            contents[one.text.lower()], reason = _why_left_out(history, held[1] if held else None)
            left_out.append(one.problem(reason, "node.unreadable"))
    if newest is None:
        raise NoSample(left_out)
    hand_out(session, RecordFile(data=_zipped(format_sample(contents)), hashes=list(proofs)), path)
    tell_if_vote_needed(session, (shown[name][1] for name in proofs))
    return SavedSample(proven=list(proofs), left_out=left_out, newest=newest)


def _find_records(
    history: History, chosen: Sequence[ChosenId]
) -> dict[bytes, tuple[ChosenId, tuple[OutboxEntry, Record] | None]]:
    """Map the hash of each chosen record to its first row, and to the record unless that is erased."""
    prefixes = {one.text.lower() for one in chosen if _ID.fullmatch(one.text.lower())}
    named = history.named_each(prefixes, with_hidden=True)
    unnamed = [prefix for prefix in prefixes if not named[prefix]]
    gone = {name for stored in history.entries_about(*unnamed) for name in stored.gone}
    found = dict[bytes, tuple[ChosenId, tuple[OutboxEntry, Record] | None]]()
    problems = []
    for one in chosen:
        prefix = one.text.lower()
        if prefix not in prefixes:
            problems.append(one.problem(_NO_ID))
            continue
        held = {record.hash: (stored, record) for stored, record in named[prefix]}
        names = list(held) or [name for name in gone if name.hex().startswith(prefix)]
        if len(names) == 1:
            found.setdefault(names[0], (one, held.get(names[0])))
        else:
            problems.append(one.problem(_AMBIGUOUS) if names else one.problem(_UNKNOWN, "record.unknown"))
    if problems:
        raise NoSample(problems)
    return found


def _ask_node(session: Session, hashes: Sequence[bytes], progress: Progress) -> Iterator[tuple[bytes, bytes]]:
    """Yield each record that the node lets be shown, with its scope opening. The families see the access."""
    for start in range(0, len(hashes), ASKED_MAX):
        progress(say("Asking the node"), start, len(hashes))
        asked = hashes[start : start + ASKED_MAX]
        scopes = session.ask(partial(SAMPLE.ask, SampleQuestion(list(asked))))
        yield from (pair for pair in scopes.shown if pair[0] in asked)


def _make_proofs(
    session: Session, records: Iterable[tuple[OutboxEntry, Record]], scopes: Mapping[bytes, bytes]
) -> tuple[dict[bytes, bytes], OutboxEntry | None]:
    """Return the proofs by hash, and the entry that was logged last. Each entry's tree is built once."""
    by_entry = defaultdict[bytes, list[tuple[OutboxEntry, Record]]](list)
    for stored, record in records:
        by_entry[stored.entry_id].append((stored, record))
    proofs = {}
    entries = {}
    for held in by_entry.values():
        stored = held[0][0]
        assert stored.receipt is not None  # an unsent record may not be shown
        receipt, leaf, _ = session.workspace.check_receipt(stored.receipt, stored.entry_id)
        entries[leaf.received_hour, receipt.index] = stored
        hashes = stored.hashes()
        for _, record in held:
            proof = make_record_proof(receipt, record, hashes, scopes[record.hash] or None)
            proofs[record.hash] = award_text(proof_document(proof)).encode()
    return proofs, entries[max(entries)] if entries else None


def _why_left_out(history: History, record: Record | None) -> tuple[Content, str]:
    """Return why a record has no proof: what the auditor is told, and what the school is told."""
    blocking = obstacles(history.state(record), Use.SHOW) if record else RecordState.ERASED
    reason = WORDING[blocking.leading].sentence if blocking else _REFUSED
    if not blocking or blocking & ~ENDED:
        return "withheld", reason
    if blocking != RecordState.CORRECTED:
        return "withdrawn", reason
    if record and (newest := history.newest(record)) and newest.hash != record.hash:
        reason = Sentence(
            "This record has been corrected. To prove its latest version, add {record} to the list.",
            newest.hash.hex()[:16],
        )
    return "corrected", reason


def _zipped(files: Iterable[tuple[str, bytes]]) -> bytes:
    stream = io.BytesIO()
    with zipfile.ZipFile(stream, "w") as archive:
        for name, data in files:
            archive.writestr(name, data)
    return stream.getvalue()
