"""Verifies the ledger at a path or an address. The command and the API both call this module."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from tempfile import TemporaryFile
from typing import Any

from ledger.errors import Malformed
from ledger.verify.ledger import Audit, audit
from ledger.verify.report import Level, Report, problem_report
from pledger.base.workers import verify_many
from pledger.dossier.addresses import open_source


def verify_place(place: str, ledger_id: bytes, level: Level, **options: Any) -> Report:
    """Verify all logs at ``place``, and return the report of `audit_place`."""
    with audit_place(place, ledger_id, level, **options) as found:
        return found.report


@contextmanager
def audit_place(place: str, ledger_id: bytes, level: Level, **options: Any) -> Iterator[Audit]:
    """Verify all logs at ``place``, and yield the result while the files are open.

    A damaged archive is a problem in the report. ``options`` are those of `ledger.verify.ledger.audit`.
    """
    with ExitStack() as stack:
        try:
            source = stack.enter_context(open_source(place))
            found = audit(
                source, ledger_id, level=level, check_signatures=verify_many, scratch=TemporaryFile, **options
            )
        except Malformed as error:
            found = Audit(problem_report(ledger_id, "zip.layout", str(error)))
        yield found
