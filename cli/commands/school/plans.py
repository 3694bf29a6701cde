"""Formats the result of checking a list before it is signed, as text and JSON."""

from collections.abc import Iterator, Sequence
from typing import Any

from cli.terminal import output
from cli.wording.advice import correction_command, hour_text, reason_text, signer_text, todo_text
from cli.wording.answer import Part, Table
from cli.wording.results import KNOWN_SHOWN, earlier_admission_texts
from pledger.errors import ExistingRecord, Undone
from pledger.i18n import headings, say, say_label
from pledger.protocol.signed_request import Word
from pledger.workspace.tasks.pupils.enrolment import Enrolment
from pledger.workspace.tasks.recording.checks import FACT_WITHDRAWN
from pledger.workspace.tasks.recording.other_stays import ERASED
from pledger.workspace.tasks.recording.plan import ListPlan, Verdicts

ROWS_SHOWN = 20
"""Most rows to show on the screen; ``--json`` contains all rows."""
WORDS: tuple[Word, ...] = ("new", "recorded", "conflict", "refused", "withdrawn")


def verdicts_value(checked: Verdicts) -> dict[str, Any]:
    """Return the node's verdicts as JSON: a count for each verdict, and every row that is not new."""
    counts = checked.counts
    return {word: counts[word] for word in WORDS} | {
        "rows": [
            {
                "from": draft.label,
                "row": draft.row,
                "verdict": verdict.word,
                "rule": verdict.rule,
                "text": verdict.text,
                "existing": verdict.existing.hex() if verdict.existing else None,
                "is_suspect": verdict.existing in checked.suspect,
                "recorded_by": verdict.signer.hex() if verdict.signer else None,
                "since": hour_text(verdict.hour) or None,
                "command": correction_command(checked.problem(draft, verdict))
                if verdict.word == "conflict"
                else None,
            }
            for draft, verdict in checked.pairs()
            if verdict.word != "new"
        ]
    }


def plan_parts(plan: ListPlan) -> Iterator[Part]:
    """Yield a summary of the node's verdicts, with a table of the records that the ledger has already."""
    if plan.excused:
        yield say(
            "Marks that will not be given, and so will not count as missing: {number}.", len(plan.excused)
        )
    counts = plan.verdicts.counts
    if not plan.is_checked:
        yield say("The node was not asked which records already exist.")
        if counts["recorded"] or counts["conflict"]:
            yield say(
                "Compared with the records on this computer: {new} new, {recorded} recorded already, "
                "{conflict} in conflict.",
                new=counts["new"],
                recorded=plan.known,
                conflict=counts["conflict"],
            )
        yield from known_parts(plan)
        return
    restored = min(counts["withdrawn"], sum(doubt.code == FACT_WITHDRAWN for doubt in plan.doubts))
    yield say(
        "Checked with the node: {new} new, {recorded} recorded already, {conflict} in conflict, {refused} "
        "refused.",
        new=counts["new"] + restored,
        recorded=counts["recorded"],
        conflict=counts["conflict"],
        refused=counts["refused"] - len(plan.skipped) + counts["withdrawn"] - restored,
    )
    if plan.skipped:
        erased = [draft.label for draft, verdict in plan.verdicts.pairs() if verdict.rule == ERASED]
        yield say(
            "{count} record is skipped, because the family had it erased: {labels}",
            count=len(erased),
            labels=", ".join(map(say_label, erased[:KNOWN_SHOWN])),
            plural="{count} records are skipped, because the families had them erased: {labels}",
        )
    if restored:
        yield say(
            "{count} of these records was withdrawn earlier, and will be recorded again.",
            restored,
            plural="{count} of these records were withdrawn earlier, and will be recorded again.",
        )
    yield from known_parts(plan)


def _waiting_text(plan: ListPlan) -> str:
    """Return the sentence that says how many of the list's records already wait in the outbox."""
    return say(
        "{count} record of this list is already waiting to be sent, and will not be signed again.",
        plan.waiting,
        plural="{count} records of this list are already waiting to be sent, and will not be signed again.",
    )


def known_parts(plan: ListPlan) -> Iterator[Part]:
    """Yield a table of the first records that the ledger has already, with their signers.

    A warning about suspect records comes first, and the number of waiting records.
    """
    if plan.suspect:
        yield say(
            "The ledger's record for {count} row is suspect, because it was signed with a key that has been "
            "reported stolen. A clerk has to check it in pledger office, under Signed.",
            plan.suspect,
            plural="The ledger's records for {count} rows are suspect, because they were signed with a key "
            "that has been reported stolen. A clerk has to check them in pledger office, under Signed.",
        )
    if plan.waiting:
        yield _waiting_text(plan)
    if not plan.known:
        return
    recorded = {record.hash for record in plan.recorded}
    known = [
        pair for pair in plan.verdicts.pairs() if pair[1].word == "recorded" and pair[1].existing in recorded
    ]
    rows = [
        [say_label(draft.label), draft.kind, *_existing_cells(plan.verdicts.problem(draft, verdict).existing)]
        for draft, verdict in known[:KNOWN_SHOWN]
    ]
    yield say("{count} already recorded and left unchanged:", len(known))
    yield Table(columns=headings(["from", "kind", "author", "since", "recorded as"]), rows=rows)
    if len(known) > KNOWN_SHOWN:
        yield say("… and {count} more", len(known) - KNOWN_SHOWN)


def _existing_cells(existing: ExistingRecord | None) -> list[str]:
    """Return table cells for the signer, hour and hash of an existing record; empty cells for None."""
    if existing is None:
        return ["", "", ""]
    return [signer_text(existing), hour_text(existing.hour), existing.hash.hex()[:16]]


def refusal_parts(plan: ListPlan) -> Iterator[Part]:
    """Yield a table of the first records that the node would refuse, each with a command or advice."""
    problems = set(plan.problems)
    wrong = [pair for pair in plan.verdicts.findings() if pair[1] in problems]
    rows = [
        [say_label(draft.label), reason_text(problem), todo_text(problem)]
        for draft, problem in wrong[:ROWS_SHOWN]
    ]
    if rows:
        yield Table(columns=headings(["from", "what", "command"]), rows=rows)
    if len(wrong) > ROWS_SHOWN:
        yield say("… and {count} more", len(wrong) - ROWS_SHOWN)


def confirm_plan(plan: ListPlan, parts: Sequence[Part], *, yes: bool) -> bool:
    """Show the records and ask whether to sign them; raise `Undone` on no. Return whether the user was asked.

    Without a terminal, ``--yes`` is required if there is something to sign. A script that imports the same
    list again has nothing to sign, and so needs no ``--yes``.
    """
    if yes or not plan.drafts:
        return False
    question = say("Sign {count} record?", len(plan.drafts), plural="Sign {count} records?")
    if not output.ask_yes(question, *parts, *refusal_parts(plan)):
        raise Undone("not confirmed: nothing was signed")
    return True


def enrolment_parts(enrolment: Enrolment) -> list[Part]:
    """Return the number of pupils to enrol in each class, and a table of children who need attention."""
    count = len(enrolment.chosen)
    plan = say("{count} pupil to enrol", count, plural="{count} pupils to enrol")
    classes = ", ".join(f"{name} ({size})" for name, size in enrolment.classes.items() if name)
    parts: list[Part] = [
        say("{pupils}, by class: {classes}", pupils=plan, classes=classes) if classes else plan
    ]
    parts += earlier_admission_texts(enrolment)
    if enrolment.here:
        parts.append(say("Pupils already in the register, left unchanged: {count}", enrolment.here))
    rows = [
        [child.row.cell, child.row.cells.get("name", ""), child.row.cells["class"], child.text]
        for child in enrolment.children
        if child.text
    ]
    return [*parts, with_classes(["row", "name", "class", "what"], rows)] if rows else parts


def with_classes(columns: Sequence[str], rows: Sequence[Sequence[str]]) -> Table:
    """Return a table of pupils. The column "class" is left out if nobody has a class."""
    kept = [at for at, name in enumerate(columns) if name != "class" or any(row[at] for row in rows)]
    return Table(
        columns=headings([columns[at] for at in kept]), rows=[[row[at] for at in kept] for row in rows]
    )
