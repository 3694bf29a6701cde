"""Lists the pages' own terms, and the sentences that a kindergarten or a club sees in place of a school's.

Whole sentences are replaced before they are translated, because Russian words change with their case. Before
you add a sentence, try to word the school's version so that it suits everybody.
"""

from collections.abc import Mapping

from ledger.sentence import Sentence
from pledger.workspace.view.offers import Sort

TERMS = frozendict(
    {"node": "server", "local id": "number", "local ids": "numbers", "узел": "сервер"}
    | {f"узл{ending}": f"сервер{ending}" for ending in ("а", "у", "ом", "е")}
)
"""What pages say for the terms in the library's messages."""

_KINDERGARTEN = {
    "Classes": Sentence("Groups"),
    "Class": Sentence("Group"),
    "Class {name}": Sentence("Group {name}"),
    "Pupil": Sentence("Child"),
    "Pupils": Sentence("Children"),
    "Pupil number": Sentence("Child's number"),
    "Find a pupil": Sentence("Find a child"),
    "Add a pupil": Sentence("Add a child"),
    "School": Sentence("Kindergarten"),
    "Leaves the organisation": Sentence("Leaves the kindergarten"),
    "Attendance in a term": Sentence("Attendance"),
    "School award": Sentence("Kindergarten award"),
    "Year of study": Sentence("Year of study (0 is pre-school)"),
    "{name} (year of study {level})": Sentence("{name} (pre-school)"),
    "First day in the class": Sentence("First day in the group"),
    "Enter the class and the first day, and choose where the child comes from.": Sentence(
        "Enter the group and the first day, and choose where the child comes from."
    ),
    "from another organisation": Sentence("from another kindergarten"),
    "is starting school for the first time": Sentence("is starting kindergarten for the first time"),
    "Change class, name or number": Sentence("Change group, name or number"),
    "Move to another class": Sentence("Move to another group"),
    "First day in the new class": Sentence("First day in the new group"),
    "Enter the first day in the new class.": Sentence("Enter the first day in the new group."),
    "It is another pupil's": Sentence("It is another child's"),
    "Move up": Sentence("Move to the next group"),
    "Next class": Sentence("Next group"),
    "{name}: next class": Sentence("{name}: next group"),
    "same as the class": Sentence("same as the group"),
    "New pupils": Sentence("New children"),
    "Pupils in the draft: {pupils}": Sentence("Children in the draft: {pupils}"),
    "Check the new classes: {pupils}": Sentence("Check the new groups: {pupils}"),
    "Check the new pupils: {pupils}": Sentence("Check the new children: {pupils}"),
    "If a pupil repeats the year, changes class or leaves, open their class below, and fill in only that "
    "pupil's row.": Sentence(
        "If a child moves to a different group or leaves, open their group below, and fill in only that "
        "child's row."
    ),
    "for each class, enter its next class or mark it as leaving: fill in the empty rows": Sentence(
        "each group must either move to a next group or leave: fill in the empty rows"
    ),
    "Your child's marks and awards: see for yourself": Sentence("Your child's records: see for yourself"),
    "The school keeps records of final marks, awards and attendance. With this slip you can see them on "
    "your phone, and find out who has looked at them.": Sentence(
        "The kindergarten keeps records of awards and attendance. With this slip you can see them on your "
        "phone, and find out who has looked at them."
    ),
    "{count} pupil is enrolled.": Sentence(
        "{count} child is enrolled.", plural="{count} children are enrolled."
    ),
    "By class": Sentence("By group"),
}
WORDING: Mapping[Sort, Mapping[str, Sentence]] = {
    "school": {},
    "kindergarten": _KINDERGARTEN,
    "issuer": {
        "School": Sentence("Organisation"),
        "Find a pupil": Sentence("Find a person"),
        "Add a pupil": Sentence("Add a person"),
    },
}
