"""Prints the verdict of ``pledger verify`` on a sample: a row for each record, and a summary."""

from collections.abc import Iterator, Sequence

from cli.commands.auditor.findings_text import events_of
from cli.commands.auditor.verdict_output import finish_by
from cli.terminal import output
from cli.wording.answer import Part, Table
from ledger.days import hour_text
from ledger.proofs.sample import SampleReport, SampleRow
from ledger.sentence import joined
from ledger.verify.report import LogProblem
from pledger.i18n import headings, say, say_word, translated, translated_under


def show_sample(name: str, report: SampleReport, notes: Sequence[str]) -> None:
    """Print the verdict on a sample, and exit with its code."""
    headline = f"{say_word('verdict', report.headline).upper()}: {name}"
    parts = _parts_of(report) if report.rows else map(_text_of, report.problems)
    events = dict.fromkeys([*events_of(report), *report.warnings])
    notes = [*(say("note: {text}", translated(text)) for text in events), *notes]
    output.show({**report.value(), "file": name, "notes": notes}, headline, *parts, *notes)
    finish_by(report)


def _parts_of(report: SampleReport) -> Iterator[Part]:
    """Yield the table, each problem once with the number by which the rows name it, and the summary."""
    texts = dict.fromkeys(_text_of(problem) for row in report.rows for problem in row.report.problems)
    numbers = {text: number for number, text in enumerate(texts, 1)}
    columns = headings(["record", "place", "key", "school", "verdict"])
    yield Table(columns=columns, rows=[_cells_of(row, numbers) for row in report.rows])
    yield from (f"[{number}] {text}" for text, number in numbers.items())
    counts = report.counts()
    yield say(
        "{traced} of {chosen} traced to the log. Proven to stand: {passed}.",
        traced=counts["traced"],
        chosen=counts["chosen"],
        passed=counts["passed"],
    )
    if report.as_of:
        yield say("That holds as of {time} UTC.", hour_text(report.as_of))
    if report.has_grants:
        yield say(
            "Keys whose school and role match their grant: {matching} of {keys}",
            matching=counts["keys_matching"],
            keys=counts["keys"],
        )
    yield say("Not checked: {list}.", joined("; ", report.unchecked))


def _cells_of(row: SampleRow, numbers: dict[str, int]) -> list[str]:
    marks = sorted({numbers[_text_of(problem)] for problem in row.report.problems})
    return [
        row.record[:16],
        row.proven.place if row.proven else "-",
        row.proven.logged.author.key.hex()[:16] if row.proven else "-",
        row.scope.unit if row.scope else "-",
        " ".join([say_word("verdict", row.report.headline), *(f"[{mark}]" for mark in marks)]),
    ]


def _text_of(problem: LogProblem) -> str:
    return ": ".join(filter(None, [problem.place, translated_under(problem.code, problem.text)]))
