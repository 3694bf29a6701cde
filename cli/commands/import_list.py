"""``pledger import``: the options and the help. ``cli.terminal.import_dialog`` does the work.

That module is loaded only when the command runs. So the help and errors in the options appear at once.
"""

from __future__ import annotations

import datetime
from pathlib import Path
from typing import Any

import click

from cli.terminal.options import (
    FILE,
    HEX32,
    ISO_DATE,
    again_option,
    command,
    correct_option,
    encoding_option,
    home_option,
    offline_option,
    passphrase_option,
    plan_options,
    sheet_option,
    skip_bad_option,
)
from pledger.errors import Usage


@command(
    "import",
    "pledger import export.xlsx --set kind=subject_result --set columns=exact",
    "pledger import export.xlsx --dry-run --save-reading export.json",
    "pledger import export.xlsx --reading export.json --set term=t1 --yes",
    "pledger import class.csv --notice-file notice.pdf --shown-on 2026-09-01 "
    "--set date=2026-09-01 --set entry_type=new",
)
@click.argument("file", type=click.Path(path_type=Path, dir_okay=False, allow_dash=True))
@sheet_option
@encoding_option
@click.option(
    "--set",
    "assignments",
    multiple=True,
    metavar="FIELD=VALUE",
    help="An answer about the file; may be repeated. See above.",
)
@click.option(
    "--reading", type=FILE, help="Map the columns as --save-reading has written it, and ask nothing."
)
@click.option(
    "--save-reading", type=FILE, help="Write the mapping of the columns, for files with the same header."
)
@click.option("--notice-file", type=FILE, help="For a class list: the notice that the families were shown.")
@click.option("--notice-hash", type=HEX32, help="The SHA-256 of the notice, instead of its file.")
@click.option("--shown-on", type=ISO_DATE, help="The day on which the families were shown it.")
@click.option(
    "--notice-lang", default="", help="Language of the notice. Default: ru under Russian law, else en."
)
@skip_bad_option
@click.option("--unattended", is_flag=True, help="Run as a feed from the school's own system. See above.")
@click.option(
    "--source", default="", metavar="NAME", help="For a feed: the name of this export, the same in each run."
)
@click.option("--until", type=ISO_DATE, help="For a feed: the last day on which it signs.")
@click.option(
    "--corrections",
    type=click.IntRange(min=1),
    metavar="COUNT",
    help="For a feed: confirm exactly so many corrections.",
)
@correct_option
@again_option
@plan_options
@offline_option
@home_option
@passphrase_option
def import_command(
    home: Path,
    passphrase_file: Path | None,
    unattended: bool,
    source: str,
    until: datetime.date | None,
    corrections: int | None,
    **typed: Any,
) -> None:
    """Record a file as the school's program saved it: marks, awards, attendance, courses, or a class list.

    You say what to record and what each column is; all other columns are ignored. Nothing is taken from a
    title. The command shows this form once, prints the options that repeat it, and asks whether to sign. The
    columns are remembered for files with exactly the same header. A file that has only pledger's own field
    names, and all values, needs no answer. What is recorded already is left alone, so a file may be imported
    twice. Without a terminal, answers come from --set or --reading, and --yes must be given.

    FILE is XLSX, XLS, ODS, CSV or a saved web page. Nothing is taken that is hidden or struck out. The exit
    code is 3 if the file has nothing to record.

    --set fills in the form. For the file: kind=enrolment, term=q1, or any other field; columns=exact accepts
    the columns whose headers match exactly. For a sheet: names=B,C, marks=D-F, first=6, last=30, header=4-5,
    headings=class, turned=yes, split=12, hidden=yes, table=-. For a column, a row or a word: column:C=class,
    term:D=q2, order:E=day, line:12=-, pupil:12=7a-01, value:2+=2, class_level:7a=7. Write 2! before a place
    in the second sheet: term:2!=q3, column:2!C=-. The answer - leaves something out.

    With --unattended and --source, a key with the role feed signs what is new or changed since its last run,
    and leaves all else to the clerk's office. FILE is a table with --reading, or else JSON Lines; - is
    standard input. A school year, term or day in --set needs --until. The exit code is 6 if FILE is empty or
    unreadable, or after that day.
    """
    from cli.terminal import feed_run, import_dialog, prompts

    options = import_dialog.ImportOptions(**typed)
    if unattended:
        export = feed_run.take_source(options, source, until)
        with prompts.open_session(home, passphrase_file, exchanges=False) as session:
            feed_run.run_and_report(session, export, options, corrections)
    elif source or until or corrections:
        raise Usage("--source, --until and --corrections are for a feed: add --unattended")
    else:
        with prompts.open_session(home, passphrase_file) as session:
            import_dialog.import_file(session, options)


COMMANDS = [import_command]
