"""Puts what a stolen key has done into words, and into groups on which staff decide together."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from cli.office.parts.entries import lists_with
from cli.office.parts.fields import details_of, line_about, titled_line
from cli.office.parts.suspect_edits import edit_about, edit_texts, former_names_text, person_text
from cli.office.web.render import day
from cli.office.web.responses import in_address
from ledger.records.record import Record
from ledger.records.requests import slip_number
from ledger.records.state import WORDING, RecordState, Use
from ledger.schema.record_types import is_withdrawal
from ledger.sentence import Sentence
from pledger.drafts.names import sort_key
from pledger.i18n import say, translated
from pledger.protocol.refetch import MEANWHILE, SuspectAct
from pledger.workspace.model.pupil import Pupil, by_name
from pledger.workspace.sync.colleagues.settings import SETTINGS
from pledger.workspace.tasks.after_theft.findings import (
    Choice,
    Finding,
    SuspectEdit,
    SuspectEmblem,
    SuspectRecord,
    choices_for,
)
from pledger.workspace.tasks.families.forms import describe_wish
from pledger.workspace.view.workspace_view import WorkspaceView

BUTTONS: Mapping[Choice, Sentence] = {
    "keep": Sentence("Keep"),
    "undo": Sentence("Undo"),
    "earlier": Sentence("Keep the earlier suspect version"),
    "done": Sentence("Done"),
}
_SECTIONS: Mapping[str, tuple[Sentence, Sentence]] = {
    "name": (
        Sentence("Changes of names"),
        Sentence(
            "The register has the name under “Before” again. It gets the other one only if you keep it."
        ),
    ),
    "former_names": (
        Sentence("Changes of former names"),
        Sentence(
            "A list can name a person by a former name. The register has the names under “Before” again. If "
            "you have imported a list since, check that its rows went to the right person."
        ),
    ),
    "own_number": (
        Sentence("Numbers that have replaced made-up ones"),
        Sentence(
            "The register has the number under “Before” again. If you have imported a list by the other "
            "number since, check that its rows went to the right person."
        ),
    ),
    "second_number": (
        Sentence("Changes of second numbers"),
        Sentence(
            "The register has the number under “Before” again. If you have imported a list by the other "
            "number since, check that its rows went to the right person."
        ),
    ),
    "returned_as": (
        Sentence("Joined and separated enrolments"),
        Sentence("The register has what is under “Before” again."),
    ),
    "class_name": (
        Sentence("Changes of the names of classes"),
        Sentence("The register has what is under “Before” again."),
    ),
    "no_mark": (
        Sentence("Notes that no mark will be given"),
        Sentence("This computer has what is under “Before” again."),
    ),
    "listed": (
        Sentence("Subjects and own marks"),
        Sentence("This computer has what is under “Before” again."),
    ),
    "feed_row": (
        Sentence("Decisions about rows from the electronic journal"),
        Sentence("These rows wait for a decision again, unless you keep this one."),
    ),
    "emblem": (
        Sentence("The emblem"),
        Sentence(
            "The certificates have the earlier emblem again. If the change was right, make it again under "
            "“Settings”."
        ),
    ),
    "own": (
        Sentence("Slips and certificates that may have a false name"),
        Sentence(
            "You or a colleague made these before the theft was reported, and they still work. Keep those "
            "that have the right name and went to the right family. “Undo” cancels the others."
        ),
    ),
    "waiting": (
        Sentence("Forms that waited for a confirmation"),
        Sentence(
            "Nobody can confirm these any more. Look for the signed form: “Keep” enters it again, and “Undo” "
            "drops it."
        ),
    ),
    "request": (
        Sentence("Families' requests"),
        Sentence(
            "Look for the signed form, or ask the family. Until you decide, the requests stay in force, but "
            "no record is destroyed."
        ),
    ),
    "consent": (
        Sentence("Permissions for other agencies"),
        Sentence(
            "These permissions show nothing any more. If a family wants one, enter its form again on the "
            "person's page."
        ),
    ),
    "lifted": (
        Sentence("Withdrawn requests"),
        Sentence("These requests are not in force now. Undo the withdrawal unless the family has signed it."),
    ),
    "slip": (
        Sentence("Slips"),
        Sentence(
            "These slips no longer work. If the family has no other slip, open the person's page, press "
            "“Slip”, and choose “The slip was lost”."
        ),
    ),
    "link": (
        Sentence("Links of certificates"),
        Sentence(
            "These links no longer work. If a person needs the certificate, make a new one on their page. A "
            "diploma has to be signed again for that."
        ),
    ),
}
"""The title and the advice of each group that is no signed list."""


_ONE_BY_ONE = (*SETTINGS, "own", "waiting", "request", "lifted")
"""The groups whose rows are not ticked at first: each needs its own paper, and no preview follows."""


class Cell(NamedTuple):
    """A value, and the details that are shown below it."""

    text: str = ""
    details: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class SuspectRow:
    """A finding in words."""

    id: str
    pupil: Pupil | None
    about: str = ""
    """What the row is about, if that is no person."""
    before: Cell
    after: Cell
    earlier: Sequence[Cell] = ()
    """The suspect versions between `before` and `after`, the oldest first."""
    page: str = ""
    """The path of the page on which the record can be corrected."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SuspectGroup:
    """The findings of a signed list, or of one sort, that have the same choices."""

    title: str
    advice: str = ""
    time_ms: int = 0
    is_ticked: bool = True
    choices: Sequence[Choice]
    """Empty if the user's key may not decide."""
    rows: Sequence[SuspectRow]


def may_decide(view: WorkspaceView, finding: Finding) -> bool:
    """Return whether the user's key may keep and undo a finding."""
    if isinstance(finding, SuspectRecord):
        return view.offers.may_change([finding.sound or [finding.record, *finding.earlier][-1]])
    return view.offers.includes("give_names" if isinstance(finding, SuspectEdit) else "act_for_family")


def groups_of(view: WorkspaceView, findings: Sequence[Finding]) -> list[SuspectGroup]:
    """Return the groups: settings and what was done for families, then the signed lists, the newest first."""
    lists = lists_with(view, {found.entry_id for found in findings if isinstance(found, SuspectRecord)})
    paths = {bytes.fromhex(entry): signed.path for signed in lists for entry in signed.entries}
    pupils = {pupil.pseudonym: pupil for pupil in (*view.register.withdrawn, *view.register.pupils.values())}
    rows = dict[str, dict[tuple[Choice, ...], list[SuspectRow]]]()
    for finding in findings:
        section = paths[finding.entry_id] if isinstance(finding, SuspectRecord) else _section_of(finding)
        choices = choices_for(finding) if may_decide(view, finding) else ()
        row = _row_of(view, finding, pupils.get(finding.pseudonym))
        rows.setdefault(section, {}).setdefault(choices, []).append(row)
    groups = [
        SuspectGroup(
            title=translated(title),
            advice=translated(advice),
            is_ticked=section not in _ONE_BY_ONE,
            choices=choices,
            rows=_sorted(some),
        )
        for section, (title, advice) in _SECTIONS.items()
        for choices, some in rows.get(section, {}).items()
    ]
    return groups + [
        SuspectGroup(title=signed.title, time_ms=signed.time_ms, choices=choices, rows=_sorted(some))
        for signed in lists
        for choices, some in rows.get(signed.path, {}).items()
    ]


def _section_of(finding: SuspectEdit | SuspectAct | SuspectEmblem) -> str:
    if isinstance(finding, SuspectEdit):
        return finding.setting
    if isinstance(finding, SuspectEmblem):
        return "emblem"
    if finding.sort in MEANWHILE:
        return "own"
    return "consent" if finding.action == "allow" else finding.sort.removeprefix("ended_")


def _sorted(rows: Iterable[SuspectRow]) -> list[SuspectRow]:
    return sorted(rows, key=lambda row: (by_name(row.pupil) if row.pupil else sort_key(row.about), row.after))


def _row_of(view: WorkspaceView, finding: Finding, pupil: Pupil | None) -> SuspectRow:
    name = in_address(finding.id)
    if isinstance(finding, SuspectEdit):
        before, after = edit_texts(view, finding)
        cell = Cell(after, former_names_text(view, finding))
        return SuspectRow(id=name, pupil=pupil, about=edit_about(finding), before=Cell(before), after=cell)
    if isinstance(finding, SuspectEmblem):
        changed = Cell(say("replaced or removed"))
        return SuspectRow(id=name, pupil=None, about=say("The emblem"), before=Cell(), after=changed)
    if isinstance(finding, SuspectAct):
        before, after = _act_texts(view, finding)
        return SuspectRow(id=name, pupil=pupil, before=Cell(before), after=Cell(after))
    record = finding.record
    missing = say("not on this computer") if finding.lacks_sound else ""
    has_page = pupil is not None and view.history.allows(record, Use.CORRECT)
    return SuspectRow(
        id=name,
        pupil=pupil,
        before=_cell_of(view, finding.sound) if finding.sound else Cell(missing),
        after=_cell_of(view, record),
        earlier=[_cell_of(view, version) for version in reversed(finding.earlier)],
        page=f"pupils/{in_address(record.pseudonym)}/record/{name}" if has_page else "",
    )


def _cell_of(view: WorkspaceView, record: Record) -> Cell:
    """Return all values of a record. An alias names the other person, and a reply the objected record."""
    fields = record.fields
    if is_withdrawal(fields):
        return Cell(translated(WORDING[RecordState.WITHDRAWN].word))
    if "other_pseudonym" in fields:
        return Cell(
            f"{titled_line(record, view.record_schema)}: {person_text(view, fields['other_pseudonym'])}"
        )
    if record.kind == "reply":
        about = _lines_of(view, record.pseudonym, [bytes.fromhex(fields["target"])])
        return Cell(f"{titled_line(record, view.record_schema)}: {about}")
    return Cell(
        *filter(None, (line_about(record, view.record_schema), details_of(record, view.record_schema)))
    )


def _lines_of(view: WorkspaceView, pseudonym: bytes, hashes: Iterable[bytes]) -> str:
    found = filter(None, (view.history.find(pseudonym, name) for name in hashes))
    return "; ".join(titled_line(held.record, view.record_schema) for held in found)


def _act_texts(view: WorkspaceView, act: SuspectAct) -> tuple[str, str]:
    """Return what held before a suspect act, and what after it."""
    records = _lines_of(view, act.pseudonym, act.records)
    if act.sort in ("link", "own_link"):
        return "", say("A certificate with these records: {records}", records)
    if act.sort in ("slip", "own_slip", "ended_slip"):
        slip = say("Slip {number}", slip_number(act.slip))
        return (slip, say("cancelled on {day}", day(act.on))) if act.sort == "ended_slip" else ("", slip)
    if act.action == "allow":
        wish = say("Show records to another agency") + "."
    else:
        wish = f"{translated(describe_wish(act.action, act.arguments, {}))} {records}".strip()
    if act.sort == "lifted":
        return wish, say("withdrawn on {day}", day(act.on))
    return "", f"{day(act.on)}: {wish}"
