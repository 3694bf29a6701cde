"""Keeps or undoes what a stolen key has done.

A decision has two steps: `corrections_for` builds the records that it needs, and `settle` does the rest once
these are signed. Keeping a record is a correction with the same values. Withdrawing it and recording it again
would lose the records that the node no longer accepts as new.
"""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from ledger.records.record import Record
from ledger.records.state import Use
from ledger.schema.record_types import is_withdrawal
from ledger.schema.vocabulary import KEY_STOLEN
from pledger.errors import ListRefused, Usage
from pledger.protocol.for_families import (
    DISOWN_LINK,
    END_SLIP,
    ENTER_FORM,
    LinkOfPupil,
    PaperForm,
    SlipEnding,
)
from pledger.protocol.refetch import MEANWHILE, SuspectAct
from pledger.workspace.model.pupil import NUMBER_TAKEN, Pupil
from pledger.workspace.store.from_node.thefts import note_checked
from pledger.workspace.store.local.edits import suspect_edits
from pledger.workspace.sync.catch_up import catch_up_or_raise
from pledger.workspace.sync.colleagues.edits import decide_edit
from pledger.workspace.sync.colleagues.refetch import recover_records
from pledger.workspace.sync.colleagues.thefts import fetch_thefts
from pledger.workspace.sync.family_news import fetch_family_news
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.after_theft.findings import (
    Choice,
    Finding,
    SuspectEdit,
    SuspectEmblem,
    SuspectRecord,
    school_subject_of,
)
from pledger.workspace.tasks.families.forms import EnteredRequest, disown, enter
from pledger.workspace.tasks.recording.checks import DOUBTS
from pledger.workspace.tasks.recording.corrections import (
    Batch,
    Correction,
    Corrector,
    build_each,
    check_corrections,
    suspect_in,
)
from pledger.workspace.tasks.recording.signed_names import SignedNames
from pledger.workspace.view.workspace_view import WorkspaceView


def view_to_decide(session: Session) -> WorkspaceView:
    """Return the view with the newest thefts and colleagues' decisions; raise if the node is silent."""
    catch_up_or_raise(session)
    if error := fetch_thefts(session):
        raise error
    return WorkspaceView(session.workspace, session.store)


def follow_decisions(session: Session) -> None:
    """Fetch what `settle` has changed at the node: records may no longer be hidden or objected to."""
    fetch_family_news(session)
    recover_records(session)
    fetch_thefts(session)


def corrections_for(session: Session, findings: Sequence[Finding], choice: Choice) -> Batch:
    """Build the records that a choice needs, without those that the node would refuse now.

    Undoing a name signs again the lasting records that honest staff have signed with it meanwhile. Raises
    `Usage` for a number that cannot be kept, because another pupil has got it.
    """
    if choice == "keep":
        _check_numbers_free(session, [found for found in findings if isinstance(found, SuspectEdit)])
    corrector = Corrector(session)
    history = session.history()
    versions = {
        found.id: _version_to_keep(found, choice) for found in findings if isinstance(found, SuspectRecord)
    }
    records = [
        found.record
        for found in findings
        if isinstance(found, SuspectRecord) and (versions[found.id] or not is_withdrawal(found.record.fields))
    ]
    if choice == "undo":
        records += _misnamed(session, [found for found in findings if isinstance(found, SuspectEdit)])

    def build(record: Record) -> Correction:
        held = history.find(record.pseudonym, record.hash)
        label = held.label if held else ""
        if record.hash not in versions:
            return corrector.renew(record, KEY_STOLEN, label)
        if version := versions[record.hash]:
            return corrector.vouch(record, version, label)
        return corrector.withdraw(record, KEY_STOLEN, label)

    return _acceptable(session, build_each(records, build))


def _check_numbers_free(session: Session, edits: Sequence[SuspectEdit]) -> None:
    for found in edits:
        if found.setting == "own_number" and (owner := session.register.pupils.get(found.edit.after)):
            raise Usage(NUMBER_TAKEN, local_id=owner.local_id, name=owner.name)


def _version_to_keep(found: SuspectRecord, choice: Choice) -> Record | None:
    """Return the version of a fact that is in force after a choice; None if the fact is withdrawn then."""
    if choice == "keep":
        return None if is_withdrawal(found.record.fields) else found.record
    return found.earlier[0] if choice == "earlier" else found.sound


def _misnamed(session: Session, names: Sequence[SuspectEdit]) -> list[Record]:
    """Return the sound lasting records that are signed with one of these suspect names."""
    kinds = session.record_schema.lasting
    wrong = {found.pseudonym: found.edit.after for found in names if kinds and found.setting == "name"}
    history = session.history()
    signed = SignedNames(session, history)
    records = (held.record for held in history.of_pupils(wrong, None, kinds))
    return [
        record
        for record in records
        if history.allows(record, Use.RENEW) and signed.of(record, may_ask=False) == wrong[record.pseudonym]
    ]


def _acceptable(session: Session, batch: Batch) -> Batch:
    """Leave out the records of the pupils about whom the node refuses something."""
    try:
        vouched = suspect_in(batch.corrections)
        check_corrections(session, batch.corrections, confirmed=DOUBTS, vouched=vouched, needs_node=True)
    except ListRefused as error:
        reasons = {problem.pseudonym: problem.text for problem in error.problems}
        refused = [one.old for one in batch.corrections if one.old.pseudonym in reasons]
        if not refused:
            raise
        corrections = [one for one in batch.corrections if one.old.pseudonym not in reasons]
        left_out = [*batch.left_out, *((record, reasons[record.pseudonym]) for record in refused)]
        return replace(batch, corrections=corrections, left_out=left_out)
    return batch


def settle(session: Session, finding: Finding, choice: Choice) -> EnteredRequest | None:
    """Carry out the part of a choice that is no record of the school; return the node's answer to a form.

    Raises `ProblemAnswer` if the node refuses.
    """
    match finding:
        case SuspectEdit(setting=setting, subject=subject):
            decide_edit(session, setting, subject, is_kept=choice == "keep")
            if setting == "name":
                decide_edit(session, "former_names", subject, is_kept=choice == "keep")
        case SuspectEmblem():
            note_checked(session.store, [finding.id], session.signer.public_key)
        case SuspectAct(sort=sort):
            pupil = session.register.with_pupil(finding.pseudonym)
            assert pupil is not None  # the node is asked only about the register's pupils
            entered = _ask_node(session, pupil, finding, choice)
            if entered is None or sort in ("waiting", *MEANWHILE):  # no record tells the node of the decision
                note_checked(session.store, [finding.id], session.signer.public_key)
            return entered
        case SuspectRecord(record=record) if is_withdrawal(record.fields):
            note_checked(session.store, [finding.id], session.signer.public_key)
        case SuspectRecord():
            edit = suspect_edits(session.store, "listed").get(school_subject_of(finding))
            if edit and not edit.before:  # the signature of a kept mark would have listed its subject again
                decide_edit(session, "listed", school_subject_of(finding), is_kept=False)
    return None


def _ask_node(session: Session, pupil: Pupil, act: SuspectAct, choice: Choice) -> EnteredRequest | None:
    """Send the request that a choice needs, if it needs one."""
    match act.sort, choice:
        case "slip" | "own_slip", "undo":
            return enter(session, END_SLIP, SlipEnding(pupil.pseudonym, slip=act.slip, reason=KEY_STOLEN))
        case "own_link", "undo":
            session.ask(partial(DISOWN_LINK.ask, LinkOfPupil(pupil.pseudonym, act.id)))
        case "request", "undo":
            return disown(session, pupil, act.id)
        case ("request" | "waiting", "keep") | ("lifted", "undo"):
            return _enter_again(session, pupil, act)
    return None


def _enter_again(session: Session, pupil: Pupil, act: SuspectAct) -> EnteredRequest:
    """Enter a family's request again. If it has no form, or one that is used up, its id stands for a scan."""
    has_form = act.sort != "lifted" and bool(act.scan)
    form = PaperForm(
        pupil.pseudonym,
        action=act.action,
        arguments=act.arguments,
        scan=act.scan if has_form else act.id,
        signed_on=act.signed_on if has_form else session.now().date().isoformat(),
        slip=act.slip,
    )
    return enter(session, ENTER_FORM, form)
