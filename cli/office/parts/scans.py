"""Carries a scan from the form in which it was chosen to the signature, and serves stored scans."""

from __future__ import annotations

from collections.abc import Sequence

from cli.office.parts.fields import FIELD
from cli.office.web.answers import Download, PageRequest, Upload
from cli.office.web.state import Office
from ledger.records.record import Record
from pledger.i18n import say
from pledger.workspace.families.photos import JPEG_START
from pledger.workspace.reports.view import WorkspaceView
from pledger.workspace.store import scans

_TYPES = {
    JPEG_START: ("scan.jpg", "image/jpeg"),
    b"\x89PNG\r\n\x1a\n": ("scan.png", "image/png"),
    b"%PDF-": ("scan.pdf", "application/pdf"),
}
"""By the first bytes of a file. Its name is not kept, because it may be a pupil's."""


def remember_scan(office: Office, request: PageRequest) -> None:
    """Keep the file that was chosen in a record's form in memory, until the record is signed."""
    if (file := request.files.get(FIELD + scans.FIELD)) is not None:
        office.keep(file, file.sha256.hex())


def chosen_scans(office: Office, records: Sequence[Record]) -> tuple[list[bytes], list[str]]:
    """Return the chosen files to keep with unsigned records, and a note if a chosen file cannot be kept."""
    chosen = (office.kept(name, Upload) for name in set(map(scans.scan_of, records)))
    files = [file.data for file in chosen if file is not None]
    if all(len(data) <= scans.BYTES_MAX for data in files):
        return files, []
    note = say(
        "The file is larger than {size} MB, so this computer will keep only its fingerprint.",
        scans.BYTES_MAX // 1024**2,
    )
    return [], [note]


def scan_type(view: WorkspaceView, record: Record) -> str:
    """Return the media type of a record's scan; "" if this computer has none."""
    scan = view.scans.of(record)
    return "" if scan is None else as_download(scan).content_type


def as_download(scan: bytes) -> Download:
    """Return a scan with a type that lets no browser run it."""
    known = (found for start, found in _TYPES.items() if scan.startswith(start))
    name, content_type = next(known, ("scan", "application/octet-stream"))
    return Download(name=name, data=scan, content_type=content_type)
