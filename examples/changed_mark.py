"""Follows a mark that a teacher has changed in the school's own system: python changed_mark.py"""

import os
from datetime import date

from pledger import Fact, Rejected, Workspace

school = Workspace(os.environ["PLEDGER_HOME"], passphrase=os.environ["PLEDGER_PASSPHRASE"])
year = date.today().year - (date.today().month < 9)
term = {"school_year": f"{year}/{year + 1}", "term": "t1", "scale": "gcse", "result_type": "term"}
try:
    school.append(Fact("p2", "subject_result", {**term, "subject_title": "History", "value": "7"}))
except Rejected as rejected:
    problem = rejected.problems[0]
    if problem.existing is None or problem.signed_by != school.key:
        raise  # no changed mark, or a mark that a person has signed: let a person decide
    school.correct(problem.existing, {"value": "7"}, reason="decision_changed")

for record in school.portfolio("p2"):
    if record.kind == "subject_result":
        print(f"{record.fields['subject_title']}: {record.fields['value']}")
