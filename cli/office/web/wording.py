"""Lists the sentences that a kindergarten or a club reads in place of a school's.

Whole sentences are exchanged before they are translated, because Russian words change with their case.
Before you add one, try to word the school's sentence so that it suits everybody.
"""

from __future__ import annotations

from collections.abc import Mapping

from ledger.sentence import Sentence
from pledger.workspace.reports.offers import Sort

_KINDERGARTEN = {
    "Classes": Sentence("Groups"),
    "Class": Sentence("Group"),
    "Class {name}": Sentence("Group {name}"),
    "Back to the classes": Sentence("Back to the groups"),
    "Pupil": Sentence("Child"),
    "Pupils": Sentence("Children"),
    "Pupil number": Sentence("Child's number"),
    "Find a pupil": Sentence("Find a child"),
    "Add a pupil": Sentence("Add a child"),
    "School": Sentence("Kindergarten"),
    "Leaves the school": Sentence("Leaves the kindergarten"),
    "Attendance in a term": Sentence("Attendance"),
    "School award": Sentence("Kindergarten award"),
    "Year of study": Sentence("Year of study (0 is pre-school)"),
    "{name} (year of study {level})": Sentence("{name} (pre-school)"),
    "A class list": Sentence("A list of groups"),
    "First day in the class": Sentence("First day in the group"),
    "Give the class, the first day, and how the child came.": Sentence(
        "Give the group, the first day, and how the child came."
    ),
    "from another school": Sentence("from another kindergarten"),
    "goes to school for the first time": Sentence("goes to kindergarten for the first time"),
    "Another class, name or number": Sentence("Another group, name or number"),
    "To another class": Sentence("To another group"),
    "First day in another class": Sentence("First day in another group"),
    "Give the first day in the new class.": Sentence("Give the first day in the new group."),
    "It is another pupil's": Sentence("It is another child's"),
    "Move up": Sentence("Move to the next group"),
    "Next class": Sentence("Next group"),
    "{name}: next class": Sentence("{name}: next group"),
    "as the class": Sentence("as the group"),
    "New pupils": Sentence("New children"),
    "Pupils in the draft: {pupils}": Sentence("Children in the draft: {pupils}"),
    "Check the new classes: {pupils}": Sentence("Check the new groups: {pupils}"),
    "Check the new pupils: {pupils}": Sentence("Check the new children: {pupils}"),
    "Does a pupil repeat the year, change the class or leave? Open the class, and fill in only that "
    "pupil's row.": Sentence(
        "Does a child go to a different group, or leave? Open the group, and fill in only that child's row."
    ),
    "for each class, enter its next class or mark it as leaving: fill in the empty rows": Sentence(
        "each group needs its next group, or else has to leave: fill in the empty rows"
    ),
    "Your child's marks and awards: see for yourself": Sentence("Your child's records: see for yourself"),
    "The school keeps final marks, awards and attendance. With this slip you see them on your phone, "
    "and who has looked at them.": Sentence(
        "The kindergarten keeps records of awards and attendance. With this slip you see them on your "
        "phone, and who has looked at them."
    ),
    "{count} pupil is enrolled.": Sentence(
        "{count} child is enrolled.", plural="{count} children are enrolled."
    ),
    "{count} pupil loses these records:": Sentence(
        "{count} child loses these records:", plural="{count} children lose these records:"
    ),
}
WORDING: Mapping[Sort, Mapping[str, Sentence]] = {
    "school": {},
    "kindergarten": _KINDERGARTEN,
    "issuer": {"School": Sentence("Organisation")},
}
