"""Verifies the ledger at a path or an address. The command and the API both call this module."""

from __future__ import annotations

from tempfile import TemporaryFile
from typing import Any

from ledger.errors import Malformed
from ledger.verify.ledger import verify
from ledger.verify.report import Level, Report, problem_report
from pledger.base.workers import verify_many
from pledger.dossier.addresses import open_source


def verify_place(place: str, ledger_id: bytes, level: Level, **options: Any) -> Report:
    """Verify all logs at ``place``, and return the report. A damaged archive is a problem in the report.

    ``options`` are those of `ledger.verify.ledger.verify`, such as ``progress``.
    """
    try:
        with open_source(place) as source:
            return verify(
                source, ledger_id, level=level, check_signatures=verify_many, scratch=TemporaryFile, **options
            )
    except Malformed as error:
        return problem_report(ledger_id, "zip.layout", str(error))
