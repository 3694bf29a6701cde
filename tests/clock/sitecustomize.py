"""Shifts the wall clock of a Python process by the seconds in two environment variables.

Python imports this file at its start if the folder is on PYTHONPATH. It needs only the standard library, so
it also works in an older release and on Windows. Monotonic clocks, and thus all timeouts, stay as they are.

A library would not do: freezegun and time-machine reach neither child processes nor the times of files, and
libfaketime is more than ``make test`` may ask of a newcomer's computer.
"""

import ctypes
import datetime
import gc
import os
import pathlib
import time

CLOCK_SHIFT = "TEST_CLOCK_SHIFT_S"
FILE_SHIFT = "TEST_FILE_SHIFT_S"
"""The kernel stamps files by its own clock, which ``.ci/on-day`` does not move."""


def shift_s(variable: str) -> int:
    """Return the shift. It is read at each use, so a process and its later children always agree."""
    return int(os.environ.get(variable, 0))


def _shift_clock() -> None:
    computer_ns = time.time_ns

    def time_ns() -> int:
        return computer_ns() + shift_s(CLOCK_SHIFT) * 10**9

    time.time_ns = time_ns
    time.time = lambda: time_ns() / 10**9
    _replace_method(datetime.datetime, "now", lambda cls, tz=None: cls.fromtimestamp(time.time(), tz))
    _replace_method(datetime.date, "today", lambda cls: cls.fromtimestamp(time.time()))


def _replace_method(built_in: type, name: str, function: object) -> None:
    """Replace a class method of a built-in type. A subclass in its place would break ``isinstance``."""
    [attributes] = gc.get_referents(vars(built_in))
    attributes[name] = classmethod(function)
    ctypes.pythonapi.PyType_Modified(ctypes.py_object(built_in))


def _shift_files() -> None:
    """Shift ``Path.stat().st_mtime``, by which the program tells the age of a file."""
    computer_stat = pathlib.Path.stat

    def stat(path: pathlib.Path, **options: bool) -> os.stat_result:
        _, (numbered, named) = computer_stat(path, **options).__reduce__()
        named["st_mtime"] += shift_s(FILE_SHIFT)
        return os.stat_result(numbered, named)

    pathlib.Path.stat = stat


# A child that imports ``tests.clock`` loads this file a second time.
if not hasattr(time, "is_shiftable"):
    time.is_shiftable = True
    _shift_clock()
    _shift_files()
