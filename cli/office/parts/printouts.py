"""Builds the pages that are printed for families: slips, confirmations of requests, and blank forms.

The pages are in the language of the ledger, whichever language the office is set to.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import date

from ledger.records.rights import last_day_of
from ledger.schema.record_types import school_year
from ledger.sentence import Sentence
from pledger.workspace.model.pupil import Pupil
from pledger.workspace.store.from_node.rights import REGISTRATION
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.families.forms import EnteredRequest
from pledger.workspace.tasks.families.slips import Slip

FOR_PARENTS = Sentence("For the parents")
FOR_PUPIL = Sentence("For you in person")
UNLISTED = Sentence(
    "The organisation's own staff read their own copies of the records, and that is not listed."
)
"""The family's page has the same sentence."""
LETTER = (
    Sentence("Your child's marks and awards: see for yourself"),
    Sentence(
        "The school keeps records of final marks, awards and attendance. With this slip you can see them on "
        "your phone, and find out who has looked at them."
    ),
    UNLISTED,
    Sentence("1. Point your camera at the QR code below. You need a pen."),
    Sentence("2. The page shows 16 digits: write them into the boxes."),
    Sentence("3. Keep the lower half with your important documents. You can throw the upper half away."),
    Sentence(
        "Using this slip is optional, and makes no difference to how your child is treated. The other "
        "parent gets a separate slip. No phone? Ask at the office."
    ),
)
LETTER_TO_PUPIL = (
    Sentence("Your results and awards: see for yourself"),
    Sentence(
        "We keep records about you, such as results and awards. With this slip you can see them on your "
        "phone, and find out who has looked at them."
    ),
    UNLISTED,
    *LETTER[3:6],
    Sentence(
        "Using this slip is optional, and makes no difference to how you are treated. No phone? Ask at the "
        "office."
    ),
)
CODE = (
    Sentence("Point your camera at the QR code"),
    Sentence("Or go to this address and type in these numbers. Use the slip for the first time by {day}."),
)
SECRET = Sentence("Never tell anyone these 16 digits")
CAREFUL = (
    Sentence("Nobody has the right to ask for your 16 digits"),
    Sentence(
        "That includes our staff and anyone who phones you. Do not photograph this slip. If the page says "
        "that somebody else has opened the slip, call us at once."
    ),
)

HEADING = Sentence("Confirmation of your written request")
TO_KEEP = Sentence(
    "Keep this page. To withdraw your request, sign a form at our office, or use your slip if you have one. "
    "Your request makes no difference to how anybody is treated."
)
IN_FORCE = Sentence("In force since {day}; entered by {unit}.")
THE_SCHOOL = Sentence("the organisation")
NOT_YET = Sentence("Not in force yet: a second member of staff has to confirm it by {until}.")

WISHES = (
    Sentence("What I want done with the records (tick one)"),
    Sentence("Do not show them to anyone outside the organisation."),
    Sentence("Record only what the law requires."),
    Sentence("Erase records that are not required by law. Which kinds, and for which years:"),
    Sentence(
        "Share records with another agency. Which records, with whom, for what purpose, and until when:"
    ),
    Sentence("Mark a record as wrong. Which one, and why:"),
    Sentence("Withdraw an earlier request. Which request, and its date:"),
)
SIGNED = (
    Sentence("Signed by"),
    Sentence("Name, date, signature:"),
    Sentence("The number on my slip, if I have one and have never opened it:"),
)
KNOW = (
    Sentence("You do not have to sign this form. If you do not, nothing changes"),
    Sentence(
        "Use a separate form for each person and each request. A signed form is valid for 30 days. You will "
        "get a printed confirmation of what was recorded."
    ),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class PrintedSheet:
    """A page to print for a family. The template ``sheets.html`` draws the page."""

    pupil: Pupil
    number: str
    """The number of the slip, or else the pupil's number."""
    parts: Sequence[tuple[str, Sequence[Sentence]]]
    """The parts of the page: a style, and a heading with paragraphs."""
    slip: Slip | None = None


def slip_sheet(slip: Slip, today: date, *, is_for_parents: bool) -> PrintedSheet:
    """Build the printed page with the secret code by which a family opens a child's records.

    The upper half is a letter. The lower half has the code and the boxes for digits, and the family keeps
    that half.
    """
    last_day = f"{last_day_of(school_year(today)):%d.%m.%Y}"
    code = (CODE[0], Sentence(CODE[1], last_day))
    letter = ((FOR_PARENTS,), LETTER) if is_for_parents else ((FOR_PUPIL,), LETTER_TO_PUPIL)
    parts = [("", texts) for texts in (*letter, code, (SECRET,), CAREFUL)]
    return PrintedSheet(pupil=slip.pupil, number=slip.number, parts=parts, slip=slip)


def wish_sheet(
    session: Session, pupil: Pupil, sentences: Sequence[Sentence], made: EnteredRequest
) -> PrintedSheet:
    """Build the printed confirmation that a family keeps after signing a request on paper.

    The page has the sentences about the wish (``sentences``), and says whether the wish is in force.
    """
    state = Sentence(
        IN_FORCE, day=f"{session.now():%d.%m.%Y}", unit=REGISTRATION.read(session.store).title or THE_SCHOOL
    )
    if made.number:
        state = Sentence(NOT_YET, f"{date.fromisoformat(made.until):%d.%m.%Y}")
    return PrintedSheet(
        pupil=pupil, number=pupil.local_id, parts=[("", [HEADING, *sentences, state, TO_KEEP])]
    )


def blank_form(pupil: Pupil) -> PrintedSheet:
    """Build the empty paper form on which a pupil's family ticks and signs a request, such as an erasure."""
    parts = (("wishes", WISHES), ("lines", SIGNED), ("", KNOW))
    return PrintedSheet(pupil=pupil, number=pupil.local_id, parts=parts)
