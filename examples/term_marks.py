"""Enrols a pupil and records a term's marks; a second run signs nothing: python term_marks.py notice.txt

The first enrolment of a workspace needs PLEDGER_BACKUP_FOLDER, or a call of `Workspace.set_backup_folder`.
"""

import os
import sys
from datetime import date
from pathlib import Path

from pledger import Fact, Newcomer, Notice, Workspace

school = Workspace(os.environ["PLEDGER_HOME"], passphrase=os.environ["PLEDGER_PASSPHRASE"])
year = date.today().year - (date.today().month < 9)
first_day = date(year, 9, 1)
notice = Notice(Path(sys.argv[1]).read_bytes(), shown_on=first_day)
school.enrol(Newcomer("p2", "Ada Byron", "10A", since=first_day, how="new"), notice=notice)

term = {"school_year": f"{year}/{year + 1}", "term": "t1", "scale": "gcse", "result_type": "term"}
marks = {"Art and Design": "9", "History": "6"}
facts = [
    Fact("p2", "subject_result", {**term, "subject_title": subject, "value": mark})
    for subject, mark in marks.items()
]
result = school.append(*facts)
print(f"{len(result.records)} new, {result.known} recorded before")
if result.records:
    print("entry", school.wait(result.records[0]).entry)
