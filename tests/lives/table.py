"""Spells out what each state of a record, and each pair of states, allows. Imports nothing of the program.

Only a school prints report cards, and only a diploma is renewed and has a link. The columns are:

========  ==========================================================================================
read      Staff see it as a present fact.
tell      ``pledger show`` tells what has become of it.
copy      The same, on a computer that has lost its records and has got them back from the node.
family    The family's page has it.
object    That page offers to dispute it.
print     A report card has it.
export    A download has it.
show      Staff or the family can make a proof, a certificate, an award or a link of it.
renew     Staff can sign it again unseen, for a new link.
correct   Staff can correct it.
withdraw  Staff can withdraw it.
stand     The revocation list leaves out the award that was handed out while it was live.
file      The exit code of ``pledger verify`` for that award.
link      The exit code for the link that was handed out with it.
========  ==========================================================================================

"yes" and "-" hold for every way of every interface. A record stays unsent only while the node is away, so
"here" allows the ways that need no node. "." marks what cannot be tried, because nothing was handed out.
Only a club's record is withheld after a leaving, and a club gives out no links. No other agency
confirms this ledger's records, so a suspect file fails (1) where it would else be disputed (8).
"""

from collections.abc import Mapping

FLAGS = (
    *("refused", "erased", "misfiled", "withdrawn", "corrected", "hidden"),
    *("after_leaving", "suspect", "objected", "restricted", "expired", "unsent"),
)
"""In the order in which the interfaces list them."""

_TABLE = """
state                    read tell copy family object print export show renew correct withdraw stand file link
live                     yes  yes  yes  yes    yes    yes   yes    yes  yes   yes     yes      yes   0    0
refused                  -    yes  -    -      -      -     -      -    -     -       -        .     .    .
erased                   -    -    -    -      -      -     -      -    -     -       -        -     3    3
misfiled                 -    yes  yes  -      -      -     -      -    -     -       -        -     8    8
withdrawn                -    yes  yes  yes    -      -     -      -    -     -       -        -     8    8
corrected                -    yes  yes  yes    -      -     -      -    -     -       -        -     8    8
hidden                   -    -    -    yes    -      -     -      -    -     -       yes      yes   0    3
after_leaving            -    -    -    -      -      -     -      -    -     -       -        yes   0    .
suspect                  yes  yes  yes  yes    yes    -     -      -    -     yes     yes      -     1    8
objected                 yes  yes  yes  yes    -      yes   yes    -    yes   yes     yes      yes   0    3
restricted               yes  yes  yes  yes    yes    yes   yes    -    yes   yes     yes      yes   0    3
expired                  yes  yes  yes  yes    yes    yes   yes    yes  yes   yes     yes      yes   8    8
unsent                   here here -    -      -      here  -      -    -     here    here     .     .    .

refused+restricted       -    yes  -    -      -      -     -      -    -     -       -        .     .    .
refused+expired          -    yes  -    -      -      -     -      -    -     -       -        .     .    .

erased+misfiled          -    yes  -    -      -      -     -      -    -     -       -        -     8    3
erased+withdrawn         -    -    -    -      -      -     -      -    -     -       -        -     8    3
erased+corrected         -    -    -    -      -      -     -      -    -     -       -        -     8    3
erased+after_leaving     -    -    -    -      -      -     -      -    -     -       -        -     3    .
erased+suspect           -    -    -    -      -      -     -      -    -     -       -        -     1    3
erased+restricted        -    -    -    -      -      -     -      -    -     -       -        -     3    3
erased+expired           -    -    -    -      -      -     -      -    -     -       -        -     8    3

misfiled+hidden          -    -    -    -      -      -     -      -    -     -       -        -     8    8
misfiled+after_leaving   -    -    -    -      -      -     -      -    -     -       -        -     8    .
misfiled+suspect         -    yes  yes  -      -      -     -      -    -     -       -        -     1    8
misfiled+restricted      -    yes  yes  -      -      -     -      -    -     -       -        -     8    8
misfiled+expired         -    yes  yes  -      -      -     -      -    -     -       -        -     8    8
misfiled+unsent          -    here -    -      -      -     -      -    -     -       -        .     .    .

withdrawn+hidden         -    -    -    yes    -      -     -      -    -     -       -        -     8    8
withdrawn+after_leaving  -    -    -    -      -      -     -      -    -     -       -        -     8    .
withdrawn+suspect        -    yes  yes  yes    -      -     -      -    -     -       -        -     1    8
withdrawn+restricted     -    yes  yes  yes    -      -     -      -    -     -       -        -     8    8
withdrawn+expired        -    yes  yes  yes    -      -     -      -    -     -       -        -     8    8
withdrawn+unsent         -    here -    -      -      -     -      -    -     -       -        .     .    .

corrected+hidden         -    -    -    yes    -      -     -      -    -     -       -        -     8    8
corrected+after_leaving  -    -    -    -      -      -     -      -    -     -       -        -     8    .
corrected+suspect        -    yes  yes  yes    -      -     -      -    -     -       -        -     1    8
corrected+restricted     -    yes  yes  yes    -      -     -      -    -     -       -        -     8    8
corrected+expired        -    yes  yes  yes    -      -     -      -    -     -       -        -     8    8
corrected+unsent         -    here -    -      -      -     -      -    -     -       -        .     .    .

hidden+after_leaving     -    -    -    -      -      -     -      -    -     -       -        yes   0    .
hidden+suspect           -    -    -    yes    -      -     -      -    -     -       yes      -     1    8
hidden+objected          -    -    -    yes    -      -     -      -    -     -       yes      yes   0    3
hidden+restricted        -    -    -    yes    -      -     -      -    -     -       yes      yes   0    3
hidden+expired           -    -    -    yes    -      -     -      -    -     -       yes      yes   8    3

after_leaving+suspect    -    -    -    -      -      -     -      -    -     -       -        -     1    .
after_leaving+objected   -    -    -    -      -      -     -      -    -     -       -        yes   0    .
after_leaving+restricted -    -    -    -      -      -     -      -    -     -       -        yes   0    .
after_leaving+expired    -    -    -    -      -      -     -      -    -     -       -        yes   8    .

suspect+objected         yes  yes  yes  yes    -      -     -      -    -     yes     yes      -     1    8
suspect+restricted       yes  yes  yes  yes    yes    -     -      -    -     yes     yes      -     1    8
suspect+expired          yes  yes  yes  yes    yes    -     -      -    -     yes     yes      -     1    8

objected+restricted      yes  yes  yes  yes    -      yes   yes    -    yes   yes     yes      yes   0    3
objected+expired         yes  yes  yes  yes    -      yes   yes    -    yes   yes     yes      yes   8    3

restricted+expired       yes  yes  yes  yes    yes    yes   yes    -    yes   yes     yes      yes   8    3
restricted+unsent        here here -    -      -      here  -      -    -     here    here     .     .    .

expired+unsent           here here -    -      -      here  -      -    -     here    here     .     .    .
"""

IMPOSSIBLE = {
    "A record is either refused or still waiting.": "refused+unsent",
    "A record ends only once.": "misfiled+withdrawn misfiled+corrected withdrawn+corrected",
    "The node refuses the ending of a record that it has refused.": (
        "refused+misfiled refused+withdrawn refused+corrected"
    ),
    "The node hides, withholds and erases only what it has, and a family disputes only what it sees there.": (
        "refused+erased refused+hidden refused+after_leaving refused+objected "
        "erased+unsent hidden+unsent after_leaving+unsent objected+unsent"
    ),
    "Only the stolen computer has what its key has signed in vain, and that computer shows no records.": (
        "refused+suspect suspect+unsent"
    ),
    "The erasure ends the wait for it.": "erased+hidden",
    "An objection is about the live version: it passes to a correction, and ends with the record.": (
        "erased+objected misfiled+objected withdrawn+objected corrected+objected"
    ),
}
"""Why each of the other pairs has no row."""

(_, *COLUMNS), *_LINES = filter(None, map(str.split, _TABLE.splitlines()))
ROWS: Mapping[str, Mapping[str, str]] = {
    state: dict(zip(COLUMNS, cells, strict=True)) for state, *cells in _LINES
}
CHANGES = ("renew", "correct", "withdraw")
"""The uses that end the version on which they are tried."""


def flags_of(state: str) -> tuple[str, ...]:
    """Return the flags in the name of a row."""
    return () if state == "live" else tuple(state.split("+"))
