"""Writes structured logs: a JSON object in each line on standard error, without personal data.

An event may contain agencies, origins, sizes, entry ids, rule names and durations. It never contains the
content or the kind of a record, a pseudonym, or the address of a reader.
"""

from __future__ import annotations

import json
import logging
from datetime import UTC, datetime
from typing import Any

from pledger.base.system import is_background_job

_logger = logging.getLogger("pledger")
_logger.addHandler(logging.NullHandler())  # a command that runs a node for a moment shows no events


class _JsonLines(logging.Formatter):
    def format(self, record: logging.LogRecord) -> str:
        """Return the event as JSON, with time, level, name and fields."""
        time = datetime.fromtimestamp(record.created, UTC).isoformat(timespec="milliseconds")
        fields: dict[str, Any] = getattr(record, "fields", {})
        event = {"time": time, "level": record.levelname.lower(), "event": record.getMessage(), **fields}
        return json_bytes(event).decode()


def json_bytes(value: object) -> bytes:
    """Return ``value`` as JSON in UTF-8, even if its strings are not valid Unicode.

    A lone surrogate, as in a message from a peer or in a requested path, is written as an escape. JSON allows
    this.
    """
    return json.dumps(value, ensure_ascii=False).encode(errors="backslashreplace")


def start() -> None:
    """Write all later events to standard error.

    A background job in a terminal writes only warnings and errors.
    """
    handler = logging.StreamHandler()
    handler.addFilter(lambda record: record.levelno >= logging.WARNING or not is_background_job())
    handler.setFormatter(_JsonLines())
    _logger.handlers = [handler]
    _logger.setLevel(logging.INFO)
    _logger.propagate = False


def event(name: str, *, level: int = logging.INFO, **fields: Any) -> None:
    """Write an event with its fields."""
    _logger.log(level, name, extra={"fields": fields})


def fault(name: str, error: BaseException, **fields: Any) -> None:
    """Write an event about an error."""
    event(name, level=logging.WARNING, error=type(error).__name__, detail=str(error)[:500], **fields)


class LastingFault:
    """Logs the errors of an operation that is retried, without logging the same error twice in a row."""

    def __init__(self, name: str) -> None:
        """Log the errors as events called ``name``."""
        self._name = name
        self._logged: str | None = None

    def note(self, error: Exception | None) -> None:
        """Note the outcome of an attempt: its error, or None."""
        text = None if error is None else str(error)
        if error is not None and text != self._logged:
            fault(self._name, error)
        self._logged = text
