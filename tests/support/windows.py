"""Runs ``pledger`` as Windows would: ``python -m tests.support.windows verify dossier.zip``.

The functions that only POSIX has are removed before pledger is loaded, and `pledger.base.system` sees
Windows. Open files and folders cannot be renamed or deleted, names cannot have signs that NTFS forbids, and a
virus scanner holds each new file for two tries. ``msvcrt.locking`` works as Microsoft documents. Libraries
stay unchanged, because they have their own support for Windows.
"""

from __future__ import annotations

import asyncio
import concurrent.futures.process
import contextlib
import ctypes
import errno
import fcntl
import getpass
import importlib
import multiprocessing
import os
import re
import signal
import sqlite3
import ssl
import subprocess
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path
from types import ModuleType, SimpleNamespace
from typing import Any

import aiohttp
import click

LOADED = (asyncio, concurrent.futures.process, getpass, sqlite3, ssl, subprocess, tempfile, aiohttp, click)
"""What looks for its own system while it is loaded."""
MISSING_MODULES = "fcntl grp posix pty pwd readline resource syslog termios tty"
MISSING = {
    os: "O_CLOEXEC O_DIRECTORY O_NOFOLLOW O_NONBLOCK chown chroot fork forkpty getegid geteuid getgid "
    "getgroups getuid killpg mkfifo openpty sched_getaffinity setsid statvfs uname wait",
    signal: "SIGALRM SIGCHLD SIGHUP SIGKILL SIGPIPE SIGQUIT SIGUSR1 SIGUSR2 alarm pause",
    time: "CLOCK_BOOTTIME CLOCK_MONOTONIC clock_gettime tzset",
}
FORBIDDEN = re.compile(r'[<>:"|?*\\\x00-\x1f]|[ .]$|^(con|prn|aux|nul|com\d|lpt\d)(\.|$)', re.I)
PATH_CHARS_MAX = 259
RUSSIAN_OF_RUSSIA = 0x0419
SCANNED = 2
"""Tries that a scanner refuses."""


class Locks(ModuleType):
    """The locks of ``msvcrt``: bytes from the file position on, for a single open file."""

    LK_UNLCK, LK_LOCK, LK_NBLCK, LK_RLCK, LK_NBRLCK = range(5)

    def __init__(self) -> None:
        super().__init__("msvcrt")
        self.held = dict[int, tuple[int, int]]()

    def locking(self, descriptor: int, mode: int, count: int) -> None:
        """Lock or unlock, or raise the C library's EACCES."""
        region = (os.lseek(descriptor, 0, os.SEEK_CUR), count)
        if mode == self.LK_UNLCK:
            if self.held.pop(descriptor, None) != region:
                raise PermissionError(errno.EACCES, "Permission denied")
            fcntl.flock(descriptor, fcntl.LOCK_UN)
            return
        assert mode == self.LK_NBLCK, "another mode waits ten seconds"
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise PermissionError(errno.EACCES, "Permission denied") from None
        self.held[descriptor] = region


def open_files() -> set[Path]:
    """Return the files that this process has open."""
    found = set[Path]()
    for descriptor in os.listdir("/proc/self/fd"):
        with contextlib.suppress(OSError):  # the listing's own is closed again
            found.add(Path(os.readlink(f"/proc/self/fd/{descriptor}")))
    return found


class WindowsDisk:
    """NTFS and a virus scanner, which see each call before the call is made."""

    def __init__(self) -> None:
        self.tries = Counter[str]()

    def __call__(self, event: str, arguments: tuple[Any, ...]) -> None:
        if event in ("open", "os.mkdir") and isinstance(arguments[0], str | os.PathLike):
            self.check_name(os.fspath(arguments[0]))
        elif event == "os.rename":
            self.check_free(arguments[0])
            self.check_free(arguments[1])
            self.check_name(os.fspath(arguments[1]))
        elif event in ("os.remove", "os.rmdir"):
            self.check_free(arguments[0])

    def check_name(self, path: str | bytes) -> None:
        """Raise the error of Windows for a forbidden name."""
        name = os.fsdecode(path)
        if name.startswith(("/proc/", "/dev/")):
            return
        if any(FORBIDDEN.search(part) for part in Path(name).parts[1:]):
            raise OSError(errno.EINVAL, "Invalid argument", name)
        if len(os.path.abspath(name)) > PATH_CHARS_MAX:
            raise FileNotFoundError(errno.ENOENT, "No such file or directory", name)

    def check_free(self, path: str | Path) -> None:
        """Raise the error of Windows if the file, or a file in the folder, is open."""
        absolute = Path(os.path.abspath(path))
        if not absolute.exists():
            return
        self.tries[str(absolute)] += 1
        is_scanned = absolute.is_file() and self.tries[str(absolute)] <= SCANNED
        if is_scanned or any(path.is_relative_to(absolute) for path in open_files()):
            raise PermissionError(errno.EACCES, "The process cannot access the file", str(path))


def become_windows() -> None:
    """Remove the functions that Windows lacks, and load `pledger.base.system` as on Windows."""
    windll = SimpleNamespace(kernel32=SimpleNamespace(GetUserDefaultUILanguage=lambda: RUSSIAN_OF_RUSSIA))
    ctypes.windll = windll  # type: ignore[attr-defined]
    multiprocessing.get_all_start_methods = lambda: ["spawn"]
    for module, names in MISSING.items():
        for name in names.split():
            delattr(module, name)
    sys.modules |= dict.fromkeys(MISSING_MODULES.split())  # type: ignore[arg-type]
    real, sys.platform, sys.modules["msvcrt"] = sys.platform, "win32", Locks()
    system = importlib.import_module("pledger.base.system")
    sys.platform = real
    del sys.modules["msvcrt"]
    system.sys = SimpleNamespace(platform="win32")  # type: ignore[attr-defined]
    sys.addaudithook(WindowsDisk())


if __name__ == "__main__":
    become_windows()
    importlib.import_module("cli.main").main()
