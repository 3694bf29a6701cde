"""Puts the changes of settings into words, for the review after a theft."""

from cli.office.parts.fields import line_about, line_of_fields
from cli.office.web.render import term_name
from ledger.schema.record_types import check_fields
from pledger.i18n import say
from pledger.workspace.store.local.edits import suspect_edits
from pledger.workspace.store.local.excused_marks import no_mark_in
from pledger.workspace.store.local.feed_cases import all_cases
from pledger.workspace.store.local.subjects import listed_in
from pledger.workspace.tasks.after_theft.findings import SuspectEdit
from pledger.workspace.view.workspace_view import WorkspaceView


def edit_about(found: SuspectEdit) -> str:
    """Return the subject or the mark that a change of the school's lists is about; else ""."""
    if found.setting != "listed":
        return ""
    name, text = listed_in(found.subject)
    return say("The mark “{text}”", text) if name == "value" else say("The subject “{text}”", text)


def edit_texts(view: WorkspaceView, found: SuspectEdit) -> tuple[str, str]:
    """Return the values before and after a change."""
    return _value_text(view, found, found.edit.before), _value_text(view, found, found.edit.after)


def former_names_text(view: WorkspaceView, found: SuspectEdit) -> str:
    """Return the former names that are kept or undone together with a name; else ""."""
    former = suspect_edits(view.store, "former_names").get(found.subject) if found.setting == "name" else None
    return say("Former names: {names}", former.after.replace("\n", "; ") or "–") if former else ""


def person_text(view: WorkspaceView, pseudonym: str) -> str:
    """Return the name and the number of the pupil with a pseudonym in hex digits."""
    pupil = view.register.with_pupil(bytes.fromhex(pseudonym))
    return f"{pupil.name}, {pupil.local_id}" if pupil else say("somebody who is not in the register")


def _value_text(view: WorkspaceView, found: SuspectEdit, text: str) -> str:
    match found.setting:
        case "returned_as" if text == found.pseudonym.hex():
            return say("Did not come back")
        case "returned_as" if text:
            return say("Came back as {person}", person_text(view, text))
        case "own_number" if pupil := view.register.with_pupil(found.pseudonym):
            return text or pupil.local_id
        case "no_mark":
            mark = no_mark_in(found.subject)
            what = ", ".join(filter(None, [mark.subject, mark.term and term_name(mark.term), mark.year]))
            return f"{what}: {say('no mark will be given') if text else say('a mark is expected')}"
        case "listed":
            return say("in the list") if text else say("not in the list")
        case "feed_row":
            return _decision_text(view, found.subject.hex(), text)
    return text.replace("\n", "; ")


def _decision_text(view: WorkspaceView, name: str, decision: str) -> str:
    if not decision:
        return say("waits for a decision")
    case = next(case for case in all_cases(view.store) if case.name == name)
    held = view.history.find(case.pseudonym, case.record)
    kind = view.record_schema.kinds.get(case.kind)
    if kind and not check_fields(kind, dict(case.fields)):
        row = line_of_fields(case.kind, case.fields, view.record_schema)
    else:
        row = line_about(held.record, view.record_schema) if held else case.written
    return say("accepted: {row}", row) if decision == "follow" else say("left unchanged: {row}", row)
