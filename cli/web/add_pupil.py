"""Enrols a single pupil. The form has the columns of a class list, and the same checks."""

from __future__ import annotations

import datetime
from contextlib import suppress

from cli.i18n import say
from cli.imports.cells import clean
from cli.imports.rows import Row
from cli.web.answers import Answer, Page, PageRequest, in_address
from cli.web.drawing import day
from cli.web.office import Office, WorkspaceView
from cli.web.proposal import Shown, propose, refuse
from cli.web.pupils import class_address, classes_of
from cli.web.route import Route
from cli.workspace.enrolment import ListedChild, Notice, read_enrolment
from cli.workspace.precheck import make_plan, record_plan
from cli.workspace.session import Session

ENTRIES = ("transfer", "new", "re_entry")
"""Reasons for an enrolment: the child changes the school, enters a school for the first time, or returns."""


def add(office: Office, sent: PageRequest) -> Answer:
    """Show the form for a new pupil. If the form is filled in, check the values and propose the enrolment."""
    notice = _notice(office, sent)
    if not sent.text("name") or sent.text("change") or notice is None:
        return _form(office, sent, is_wrong=bool(sent.text("name") and notice is None))
    typed = {name: clean(sent.text(name)) for name in ("name", "class", "date", "entry_type")}
    row = Row(file="", number=0, cells=typed, cell="1")

    def do(session: Session) -> Answer:
        """Check the child like a row of a class list. Then propose the enrolment, ask or refuse."""
        is_said = {"1": True} if sent.text("is_another") else {}
        enrolment = read_enrolment(session, [row], notice, is_said)
        child = enrolment.children[0]
        shown = Shown(
            title=say("Enrol {name}", typed["name"]),
            about="",
            back=f"pupils/{in_address(child.pupil.pseudonym)}",
            form="add",
            typed={name: sent.text(name) for name in (*typed, "shown_on", "is_another")},
            done=say("Now make the family's slip: the button is beside the report card."),
        )
        if child.is_open:
            return _form(office, sent, child=child)
        if not child.is_chosen:
            text = child.text or say("{name} is enrolled already.", child.pupil.name)
            return refuse(shown, text)
        plan = make_plan(session, enrolment.drafts, enrolment.problems, offline=False, again=True)
        if plan.problems:
            return refuse(shown, *(str(problem.text) for problem in plan.problems))
        return propose(
            office,
            session,
            shown,
            plan.records,
            lambda session: record_plan(session, plan, named=enrolment.named, offline=False),
            [
                (say("Class"), "", child.row.cells["class"]),
                (say("First day in the class"), "", day(child.row.cells["date"])),
                (say("Number"), "", child.pupil.local_id),
            ],
        )

    return office.begin(say("Asking the node"), do)


def _notice(office: Office, sent: PageRequest) -> Notice | None:
    """Return the notice that the family was shown: the chosen file, or the last notice of other families.

    None without a notice, or without a valid day on which the family was shown the notice.
    """
    known, file = _last_notice(office.seen()), sent.files.get("notice")
    text_hash = file.sha256 if file else known[0] if known else b""
    with suppress(ValueError):
        shown_on = datetime.date.fromisoformat(sent.text("shown_on"))
        if text_hash and shown_on <= office.today:
            return Notice(text_hash=text_hash, shown_on=shown_on)
    return None


def _last_notice(seen: WorkspaceView) -> tuple[bytes, str] | None:
    """Return the hash of the notice that a family was shown last, and the day (ISO)."""
    shown = [record.fields for record in seen.live if record.kind == "notice"]
    last = max(shown, key=lambda fields: str(fields["shown_on"]), default=None)
    return (bytes.fromhex(last["text_hash"]), last["shown_on"]) if last else None


def _form(
    office: Office, sent: PageRequest, *, child: ListedChild | None = None, is_wrong: bool = False
) -> Page:
    """Return the page with the form and the typed values.

    If ``child`` is given, the page asks a question about this child. ``is_wrong``: the notice or its day is
    missing.
    """
    seen = office.seen()
    classes = classes_of(seen.register)
    wanted = next(
        (
            school_class.name
            for school_class in classes
            if class_address(school_class) == sent.text("in_class")
        ),
        "",
    )
    return Page(
        template="add.html",
        values={
            "classes": [school_class.name for school_class in classes],
            "name": sent.text("name"),
            "class_name": sent.text("class") or wanted,
            "date": sent.text("date") or office.today.isoformat(),
            "entry_type": sent.text("entry_type") or ENTRIES[0],
            "entries": ENTRIES,
            "shown_on": sent.text("shown_on") or office.today.isoformat(),
            "notice": _last_notice(seen),
            "child": child,
            "is_wrong": is_wrong,
        },
        status=422 if is_wrong else 200,
    )


ROUTES = (
    Route(path="add", screen=add),
    Route(path="add/{in_class}", screen=add),
    Route(path="add", screen=add, method="POST"),
)
