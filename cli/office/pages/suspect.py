"""Lists what was signed with a stolen key, and signs a list again once a clerk has checked it.

Signing again is a correction with the same values. Withdrawing the list and importing it again would lose the
records that the node no longer accepts as new, and would tell the families that they were a mistake.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from cli.office.pages.signed import changeable_list_in, digest_of, label_of, suspect_in
from cli.office.pages.signing import OUT_OF_DATE, SigningTexts, propose_corrections, refusal_text
from cli.office.parts.entries import SignedList, suspect_lists
from cli.office.parts.fields import titled_line
from cli.office.web.errors import refuse
from cli.office.web.responses import Answer, PageRequest, page
from cli.office.web.routes import Job, Routes
from cli.office.web.state import Office
from ledger.records.portfolio import record_identity
from ledger.records.record import Record
from ledger.records.requests import KEY_KIND
from ledger.records.state import Use
from ledger.schema.record_types import is_withdrawal
from pledger.errors import ListRefused
from pledger.i18n import say
from pledger.spoken import spoken
from pledger.workspace.catch_up import catch_up_or_raise
from pledger.workspace.model.pupil import Pupil, in_order
from pledger.workspace.recording.checks import DOUBTS
from pledger.workspace.recording.corrections import DEFAULT_REASON, Correction, Corrector, check_corrections
from pledger.workspace.reports.gaps import find_gaps
from pledger.workspace.reports.topics import kinds_of_topic
from pledger.workspace.reports.view import WorkspaceView
from pledger.workspace.sync.session import Session

routes = Routes()


@routes.get("suspect")
def show_suspect(office: Office, _: PageRequest) -> Answer:
    """Show the suspect lists that are still to be checked, and the withdrawals and slips of stolen keys."""
    view = office.view()
    records = [record for stored in view.entries(view.history.suspect_entries) for record in stored.records]
    slips = {record.pseudonym for record in records if record.kind == KEY_KIND}
    return page(
        "suspect.html",
        lists=suspect_lists(view),
        gaps=find_gaps(view, view.register.pupils.values(), kinds_of_topic(view.record_schema, "")),
        is_unasked=view.history.has_unasked_entries,
        has_leavings=any(
            record.kind == "transfer" and view.history.allows(record, Use.READ) for record in records
        ),
        withdrawn=list(_still_withdrawn(view, records)),
        with_stolen_slip=in_order(filter(None, map(view.register.with_pupil, slips))),
    )


def _still_withdrawn(view: WorkspaceView, records: Sequence[Record]) -> Iterator[tuple[Pupil | None, str]]:
    """Yield pupil and description for each withdrawal in ``records``, unless its fact is recorded again."""
    schema = view.record_schema
    for withdrawal in (record for record in records if is_withdrawal(record.fields)):
        pupil = view.register.with_pupil(withdrawal.pseudonym)
        old = view.history.find(withdrawal.pseudonym, withdrawal.supersedes or b"")
        live = {record_identity(schema, record) for record in view.about(pupil)} - {None} if pupil else ()
        if old is None:
            yield pupil, spoken("title", withdrawal.kind)
        elif record_identity(schema, old.record) not in live:
            yield pupil, titled_line(old.record, schema)


@routes.post("signed/{list}/checked", changeable_list_in)
def sign_again(office: Office, request: PageRequest, chosen: SignedList) -> Job:
    """Propose to sign a list's suspect records again, if the page has shown them all."""
    session = yield say("Contacting the server")
    catch_up_or_raise(session)  # hides the records that families have asked to erase
    view = WorkspaceView(session.workspace, session.store)
    suspect = suspect_in(view, chosen)
    if request.text("shown") != digest_of(suspect):
        return refuse(say(OUT_OF_DATE))
    corrector = Corrector(session)
    corrections = [corrector.sign_again(record, DEFAULT_REASON, label_of(view, record)) for record in suspect]
    corrections, refusals = _acceptable(session, corrections)
    if not corrections:
        return refuse(*refusals or [say("This list has no suspect record left to sign.")])
    note = say(
        "You vouch for {count} record: it is signed again with your key, and with the same values. Earlier "
        "links, certificates and award files with it stay invalid, so give out new ones.",
        len(corrections),
        plural="You vouch for {count} records: they are signed again with your key, and with the same "
        "values. Earlier links, certificates and award files with them stay invalid, so give out new ones.",
    )
    shown = SigningTexts(say("Sign again without a change"), "suspect", chosen.title)
    return propose_corrections(office, session, shown, corrections, note, *refusals)


def _acceptable(session: Session, corrections: Sequence[Correction]) -> tuple[list[Correction], list[str]]:
    """Leave out the pupils whose records the node refuses now; return the rest, and the reasons."""
    try:
        check_corrections(session, corrections, confirmed=DOUBTS, needs_node=True)
    except ListRefused as error:
        refused = {problem.pseudonym: problem for problem in error.problems}
        notes = [
            say("The records of {name} stay suspect. {reason}", name=pupil.name, reason=refusal_text(problem))
            for pseudonym, problem in refused.items()
            if (pupil := session.register.with_pupil(pseudonym))
        ]
        return [correction for correction in corrections if correction.old.pseudonym not in refused], notes
    return list(corrections), []
