"""Makes the pages that are printed for families: slips, confirmations of wishes, and empty forms.

In a Russian ledger each page is in Russian with the English text below, because nobody has asked the reader
for a language. In other ledgers the pages are in English.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import date

from ledger.schema.record_types import school_year
from ledger.sentence import Sentence
from pledger.workspace.families.forms import EnteredRequest
from pledger.workspace.families.slips import Slip
from pledger.workspace.model.pupil import Pupil
from pledger.workspace.sync.school_name import REGISTRATION
from pledger.workspace.sync.session import Session

FOR_PARENTS, FOR_PUPIL = Sentence("For the parents"), Sentence("For the pupil in person")
LETTER = (
    Sentence("Your child's marks and awards: see for yourself"),
    Sentence(
        "The school keeps final marks, awards and attendance. With this slip you see them on your phone, and "
        "who has looked at them."
    ),
    Sentence("1. Point your camera at the QR code below. You need a pen."),
    Sentence("2. The page shows 16 digits: write them into the boxes."),
    Sentence("3. Keep the lower half as you keep a document. You may throw the upper half away."),
    Sentence(
        "You need not do anything: nothing changes at school. The other parent gets a slip of his or her "
        "own. No phone? Ask at the office."
    ),
)
LETTER_TO_PUPIL = (
    Sentence("Your marks and awards: see for yourself"),
    *LETTER[1:5],
    Sentence("You need not do anything: nothing changes at school. No phone? Ask at the office."),
)
CODE = (
    Sentence("Point your camera at the QR code"),
    Sentence("Or type the address and these numbers. Open the slip by {day}."),
)
SECRET = Sentence("Tell these 16 digits to nobody")
CAREFUL = (
    Sentence("Nobody may ask for the digits"),
    Sentence(
        "Not the school, not a teacher, not a caller. Do not photograph this slip. If the page says that "
        "somebody else has opened the slip, call the school at once."
    ),
)

HEADING = Sentence("What you asked for on paper")
TO_KEEP = Sentence(
    "Keep this page. You can take this back: sign a form at the school, or use your slip if you have one. It "
    "does not affect your child at school."
)
IN_FORCE = Sentence("In force since {day}; entered by {unit}.")
THE_SCHOOL = Sentence("the school")
NOT_YET = Sentence("Not in force yet: a second member of staff has to confirm it by {until}.")

DISPUTES = (
    Sentence("What I want the school to do with the records of my child (mark one)"),
    Sentence("Show them to nobody outside the school."),
    Sentence("Erase what no law requires. Which kind, which years:"),
    Sentence("Show records to another office. Which, to whom, what for, until when:"),
    Sentence("Mark a record as wrong. Which one, and why:"),
    Sentence("Take back what I asked for earlier. What, and when:"),
)
SIGNED = (
    Sentence("Signed by"),
    Sentence("Name, day, signature:"),
    Sentence("The number on my slip, if I have one and have never opened it:"),
)
KNOW = (
    Sentence("You need not sign anything: then nothing changes at school"),
    Sentence(
        "Use one form for each child and each request. It is valid for 30 days. You get a page that says "
        "what was recorded."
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


def slip_sheet(slip: Slip, today: date, *, holder: str = "guardian") -> PrintedSheet:
    """Build the printed page with the secret code by which a family opens a child's records.

    The upper half is a letter. The lower half has the code and the boxes for digits, and the family keeps
    that half.
    """
    last_day = f"31.08.{school_year(today)[-4:]}"
    code = (CODE[0], Sentence(CODE[1], last_day))
    letter = ((FOR_PARENTS,), LETTER) if holder == "guardian" else ((FOR_PUPIL,), LETTER_TO_PUPIL)
    parts = [("", texts) for texts in (*letter, code, (SECRET,), CAREFUL)]
    return PrintedSheet(pupil=slip.pupil, number=slip.number, parts=parts, slip=slip)


def wish_sheet(
    session: Session, pupil: Pupil, sentences: Sequence[Sentence], made: EnteredRequest
) -> PrintedSheet:
    """Build the printed confirmation that a family keeps after signing a request on paper.

    The page has the sentences about the wish (``sentences``), and says whether the wish is in force.
    """
    state = Sentence(
        IN_FORCE, f"{session.now():%d.%m.%Y}", REGISTRATION.read(session.store).title or THE_SCHOOL
    )
    if made.number:
        state = Sentence(NOT_YET, f"{date.fromisoformat(made.until):%d.%m.%Y}")
    return PrintedSheet(
        pupil=pupil, number=pupil.local_id, parts=[("", [HEADING, *sentences, state, TO_KEEP])]
    )


def blank_form(pupil: Pupil) -> PrintedSheet:
    """Build the empty paper form on which a pupil's family ticks and signs a request, such as an erasure."""
    parts = (("wishes", DISPUTES), ("lines", SIGNED), ("", KNOW))
    return PrintedSheet(pupil=pupil, number=pupil.local_id, parts=parts)
