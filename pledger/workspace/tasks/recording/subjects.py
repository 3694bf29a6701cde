"""Changes a school's lists of subjects and own marks, for the office and for ``pledger subjects``."""

from collections.abc import Sequence

from ledger.schema.line import line_key, line_problem
from pledger.drafts.cells import clean
from pledger.drafts.curricula import similar_subject
from pledger.drafts.sensitive_text import review_line
from pledger.errors import Usage
from pledger.workspace.store.local.subjects import DECISIONS, ListName, decide, read_lists
from pledger.workspace.sync.session import Session


def add_subject(session: Session, typed: str, *, is_apart: bool = False) -> None:
    """Add a subject to the school's list. Raises `Usage` for an unfit text, or if the subject is listed.

    With ``is_apart`` a second name of a listed subject is accepted as a subject of its own: a school may
    teach both Religious Education and Religious Studies. So is a name that looks like a typing error.
    """
    text = _checked(session, "subject_title", typed)
    lists = read_lists(session.store)
    listed = lists.subject(text)
    if not is_apart and lists.is_new_subject(text) and (similar := similar_subject(text, lists.subjects)):
        raise Usage(
            "did you mean “{similar}”? “{subject}” looks like a misspelling, so it was not added",
            similar=similar,
            subject=text,
        ).with_advice("subject.similar")
    if listed and not (is_apart and line_key(listed) != line_key(text)):
        raise Usage("the list has this subject already, as “{name}”", listed)
    decide(session.store, "subject_title", [text], "apart" if listed else "listed", session.editor())


def add_marks(session: Session, typed: Sequence[str]) -> None:
    """Add marks to the school's own scale, in their order.

    Raises `Usage` for an unfit text, and adds none.
    """
    texts = [_checked(session, "value", text) for text in typed]
    lists = read_lists(session.store)
    new = [text for text in texts if not lists.own_mark(text)]
    decide(session.store, "value", new, "listed", session.editor())


def remove_from_list(session: Session, name: ListName, typed: str) -> None:
    """Remove a subject or a mark from the school's list; raise `Usage` if not listed. Signed marks stay.

    Synonyms that a colleague has added are removed too, or they would take its place.
    """
    lists = read_lists(session.store)
    text = clean(typed)
    if text not in (lists.marks if name == "value" else lists.subjects):
        raise Usage("“{text}” is not in the school's list of subjects or marks", text)
    spelled = lists.own_mark if name == "value" else lists.subject
    names = [
        other
        for list_name, other in DECISIONS.read(session.store)
        if list_name == name and spelled(other) == text
    ]
    decide(session.store, name, names, "removed", session.editor())


def _checked(session: Session, name: ListName, typed: str) -> str:
    """Return a typed text; raise `Usage` unless a mark can have the text in the field ``name``."""
    text = clean(typed)
    part = session.record_schema.kinds["subject_result"].schema["properties"][name]
    pupils = session.register.name_finder()
    refusals = (finding.message for finding in review_line(text, pupils) if finding.is_refusal)
    if why := line_problem(text, part["maxLength"]) or next(refusals, ""):
        raise Usage("“{text}”: {why}", text=text, why=why)
    return text
