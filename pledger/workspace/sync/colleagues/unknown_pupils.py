"""Stops enrolments while the school has pupils whom this computer's class register lacks.

Only a register has names, so a child whom it lacks would get a second portfolio. The node lists the pupils
whom the school has enrolled. Its answer is stored, and so holds offline too, until a colleague or a backup
brings the names, or a person says that they are lost.

Rejected: comparing each key's last entry. A colleague's marks would stop enrolments, and later marks would
hide a lost enrolment.
"""

from contextlib import suppress
from dataclasses import replace
from functools import partial

from ledger.errors import Malformed, VerificationError
from ledger.sentence import Sentence
from pledger.base.refusals import format_reason
from pledger.errors import CellProblem, ListRefused
from pledger.i18n import say
from pledger.news import News
from pledger.protocol.messages import ProblemAnswer, Unreachable
from pledger.protocol.refetch import ask_enrolled
from pledger.workspace.model.pupil import Pupil
from pledger.workspace.store.from_node.missing import UNKNOWN_PUPILS, has_pupil
from pledger.workspace.store.outbox import refused
from pledger.workspace.store.register import Register
from pledger.workspace.sync.colleagues.completeness import lacks_latest
from pledger.workspace.sync.receipts import LOOK_TIMEOUT_S
from pledger.workspace.sync.session import Session

INCOMPLETE = "register.incomplete"
LACKS_PUPILS = Sentence(
    "your organisation has enrolled people whose names are not on this computer, so nobody can be enrolled "
    "here yet: the same person could be enrolled twice"
)
_SECOND = "register.second"
_NOT_SENT = Sentence(
    "this enrolment was not sent, because a colleague may have enrolled the same people: discard it, get "
    "your colleague's names, and enrol whoever is still missing"
)


def ask_about_pupils(session: Session, *, from_start: bool = False) -> None:
    """Store which pupils the node has and the register lacks. Without an answer, nothing changes."""
    before = UNKNOWN_PUPILS.read(session.store)
    if before.may_have_lone_notices and before.pupils:
        before = replace(before, pupils=frozenset(), after=0)
    unit = session.workspace.settings.unit
    with suppress(Unreachable, ProblemAnswer, Malformed, VerificationError):
        answer = session.ask(partial(ask_enrolled, unit, 0 if from_start else before.after), LOOK_TIMEOUT_S)
        enrolled = before.pupils | answer.pupils
        unknown = frozenset(name for name in enrolled - before.lost if not has_pupil(session.register, name))
        is_unlisted = not (enrolled or before.after or session.settled.pupils or before.is_given_up)
        has_entries = is_unlisted and lacks_latest(session, of_all_keys=True)
        found = replace(before, pupils=unknown, after=answer.after, has_entries=has_entries)
        UNKNOWN_PUPILS.refresh(session.store, replace(found, may_have_lone_notices=False))


def lacks_pupils(session: Session) -> bool:
    """Return whether the node has said that the school has pupils whom the register still lacks."""
    return UNKNOWN_PUPILS.read(session.store).is_missing_from(session.register)


def check_no_pupil_lacking(session: Session) -> None:
    """Raise `ListRefused` if the register `lacks_pupils`. The node is not asked."""
    if lacks_pupils(session):
        raise ListRefused(
            [CellProblem(file=say("the enrolment"), text=LACKS_PUPILS, code=INCOMPLETE)]
        ).with_advice("register.get_names")


def refuse_second_enrolments(session: Session) -> None:
    """Mark waiting entries as refused if they were signed without names, or enrol a colleague's newcomer."""
    unknown = UNKNOWN_PUPILS.read(session.store)
    is_blind = not session.settled.pupils and (unknown.has_entries or lacks_pupils(session))
    register = session.settled
    for stored in session.outbox.waiting():
        if not any(is_blind or _is_second(register, change.pupil) for change in stored.changes):
            register = register.after(stored.changes)  # a pupil may leave, and come back in a later entry
        else:
            session.outbox.update(refused(stored, format_reason(_SECOND, _NOT_SENT)))
            session.screen.tell(News(code="entry.withdrawn", entry=stored.entry_id.hex(), detail=_NOT_SENT))
            session.apply_waiting_changes()


def _is_second(register: Register, pupil: Pupil) -> bool:
    """Return whether a newcomer has the number and the name of a pupil who is enrolled already."""
    holder = None if register.with_pupil(pupil.pseudonym) else register.pupils.get(pupil.local_id)
    return holder is not None and holder.is_here and holder.has_had_name(pupil.name)


def give_up_names(session: Session) -> None:
    """Note that the names which the register lacks now are lost for good, so that enrolments can go on."""
    known = UNKNOWN_PUPILS.read(session.store)
    lost = known.lost | known.pupils
    UNKNOWN_PUPILS.write(
        session.store, replace(known, pupils=frozenset(), has_entries=False, lost=lost, is_given_up=True)
    )
