"""Handles the differences between Windows and other systems. No other module asks which system this is.

On Windows:

- Virus scanners keep a new file open for a moment, and an open file cannot be replaced or deleted. So `move`
  and `remove` try again for `HELD_S` seconds. A folder with an open file cannot be renamed.
- Folders cannot be synced. The file system decides whether a new name survives a power cut.
- Files have no mode. The folder decides who may read a file: in a user's own profile, only this user.

``make types-windows`` checks the types as on Windows, and ``make test-windows`` runs the program under Wine.
"""

import contextlib
import ctypes
import errno
import os
import re
import shlex
import signal
import socket
import struct
import subprocess
import sys
import sysconfig
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import BinaryIO, TextIO

from ledger.errors import StoreError
from ledger.sentence import Sentence

PASSPHRASE_VARIABLE = "PLEDGER_PASSPHRASE"
ROOT_PASSPHRASE_VARIABLE = "PLEDGER_ROOT_PASSPHRASE"
PASSPHRASE_FILE_VARIABLE = "PLEDGER_PASSPHRASE_FILE"
"""Environment variables that contain a passphrase, and the path of a file with a passphrase."""
HOME_VARIABLE = "PLEDGER_HOME"
BACKUP_VARIABLE = "PLEDGER_BACKUP_FOLDER"
DEFAULT_HOME = "~/.pledger"
SERVICE_HOME = "var/lib/pledger"
"""The folder below a server's root in which ``pledger node install`` puts the agencies' directories."""

if sys.platform == "win32":
    import msvcrt
else:
    import pwd
    import resource

type End = tuple[str, int]
"""IPv4 address and port of an end of a connection."""
HELD_S = 2.0
"""Seconds to wait for an open file. A virus scanner needs a fraction of this time. If a file stays open
longer, another program is working with it."""
DISK_ANSWER_S = 15
"""Seconds in which a disk must answer. A sleeping disk spins up in less."""
NO_LINK: int = getattr(os, "O_NOFOLLOW", 0)
"""Flag with which `os.open` follows no links. Windows lacks the flag, and lets few users create links."""
WITHOUT_WINDOW: int = getattr(subprocess, "CREATE_NO_WINDOW", 0)
"""Flag for a process that a program without a console starts. Without the flag, Windows opens a black
window."""
CORES = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1

_COUNTING = getattr(time, "CLOCK_BOOTTIME", getattr(time, "CLOCK_MONOTONIC", 0))
"""Clock that also counts while the machine sleeps. Linux's monotonic clock, which the event loop uses, does
not."""
_STANDARD_ERROR = 2
_ASK_DISK = "import os, sys; os.statvfs(sys.argv[1]); os.listdir(sys.argv[1])"
"""A program that reaches a folder's disk. A network file system may answer a plain stat from its cache."""
_NOBODY = 65534
_PR_SET_DUMPABLE = 4
"""Constant from ``linux/prctl.h``."""
_CONNECTIONS = (Path("/proc/net/tcp"), Path("/proc/net/tcp6"))
"""Tables with a connection in each line. The second table has the connections of programs that reach IPv4
addresses by IPv6."""
MOUNTS = Path("/etc/fstab")
_CLOUD_VARIABLES = ("OneDrive", "OneDriveConsumer", "OneDriveCommercial")
"""Windows names OneDrive's folders here, wherever the user has moved them."""
_CLOUD = re.compile(
    r"(OneDrive|Dropbox|Google ?Drive|My Drive|Мой диск|Yandex[. ]?Disk|Яндекс[. ]?Диск|iCloud ?Drive"
    r"|Mobile Documents|CloudStorage|Nextcloud|ownCloud|Seafile|pCloud ?Drive|MEGAsync"
    r"|(Cloud|Облако)[ @]Mail\.ru)( ?[-(].*|\.localized)?",
    re.IGNORECASE,
)
"""Usual names of the folders of cloud services, such as "OneDrive - School 7"."""
_RUSSIAN = 0x19
"""Number of the Russian language on Windows: the lower ten bits of the language id, without the country."""
_PLAIN = re.compile(r"[\w=.:/\\+-]+")
_QUOTE = re.compile("(['\u2018-\u201b])")
"""All characters that PowerShell reads as a single quote."""
_ACTIVE_IN_DOUBLE_QUOTES = re.compile(r'["\u201c-\u201e`]|\$.|\\$')
"""What PowerShell expands or reads as a double quote, and a last backslash, which would escape the quote."""
_ERROR_NOT_READY = 21
"""The error of the Windows API for a drive with no disk in it."""
_JOB_EXTENDED_LIMITS = 9
"""The class of information with the extended limits of a job, in the Windows API."""
_JOB_LIMIT_PROCESS_TIME = 0x2
_JOB_LIMIT_PROCESS_MEMORY = 0x100
"""The flag that limits the memory of each process in a job, in the Windows API."""
_OWN_PROCESS = -1
"""The handle that means the calling process on Windows."""


if sys.platform == "win32":
    OUT_OF_TIME = (1816, 0xC0000044)  # ERROR_NOT_ENOUGH_QUOTA, and the kernel's status for it
else:
    OUT_OF_TIME = (-signal.SIGXCPU,)


class _JobLimits(ctypes.Structure):
    """The structure that Windows calls JOBOBJECT_EXTENDED_LIMIT_INFORMATION."""

    _fields_ = (
        ("times", ctypes.c_int64 * 2),
        ("flags", ctypes.c_uint32),
        ("working_set_bytes", ctypes.c_size_t * 2),
        ("processes", ctypes.c_uint32),
        ("affinity", ctypes.c_size_t),
        ("priorities", ctypes.c_uint32 * 2),
        ("io_counters", ctypes.c_uint64 * 6),
        ("process_bytes", ctypes.c_size_t),
        ("job_and_peak_bytes", ctypes.c_size_t * 3),
    )


def move(source: Path, target: Path) -> None:
    """Rename a file or folder. If a file with the new name exists, it is replaced."""
    _retry_while_locked(lambda: os.replace(source, target))


def remove(path: Path) -> None:
    """Delete a file if it exists."""
    _retry_while_locked(lambda: path.unlink(missing_ok=True))


def remove_folder(folder: Path) -> None:
    """Delete an empty folder."""
    _retry_while_locked(folder.rmdir)


def sync_folder(folder: Path) -> None:
    """Sync a folder, so that new and replaced names in it survive a power cut. On Windows, do nothing."""
    if sys.platform == "win32":
        return
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def forget_cached(stream: BinaryIO) -> None:
    """Drop a synced file from the system's cache, where possible.

    The next reads then come from the disk.
    """
    if sys.platform == "linux":
        os.posix_fadvise(stream.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def python_child(
    module: str, words: Sequence[str], variables: Mapping[str, str]
) -> tuple[list[str], dict[str, str]]:
    """Return the command and the environment that run one of our modules in a child process.

    The child imports from where this process does. With a plain ``python -m`` it would prefer the files in
    the current folder, which may be the folder of a browser's downloads.
    """
    paths = [str(Path(__file__).parents[2]), *filter(None, sys.path)]
    return [sys.executable, "-P", "-m", module, *words], {**variables, "PYTHONPATH": os.pathsep.join(paths)}


def give_to_owner(made: Path | int, folder: Path) -> None:
    """Give a file or folder that root has created in ``folder`` to the owner of ``folder``.

    Otherwise the node's own user could not use the files that a command of root has written.
    """
    if sys.platform != "win32" and os.geteuid() == 0:
        owner = folder.stat()
        with contextlib.suppress(PermissionError):  # a disk without owners, or one that refuses root
            os.chown(made, owner.st_uid, owner.st_gid)


def give_to(path: Path, user: int, group: int) -> None:
    """Change the owner of a file or folder, if this process is root."""
    if sys.platform != "win32" and is_root():
        os.chown(path, user, group)


def is_root() -> bool:
    """Return whether this process runs as root."""
    return sys.platform != "win32" and os.geteuid() == 0


def has_root_rights() -> bool:
    """Return whether this process runs as root, or has only dropped root temporarily with `as_owner`."""
    return sys.platform == "linux" and 0 in os.getresuid()


@contextlib.contextmanager
def as_owner(folder: Path) -> Iterator[None]:
    """If the process is root, run the block as the owner of ``folder``, or of its nearest existing parent.

    That user could put links into the folder, and paths into its settings, that make root access any file.
    Programs that the block starts cannot become root again. The process stays root if a root-owned parent
    folder, such as /root, denies the owner access. Raise as `check_program_usable` before the block begins.
    """
    user, group = _controlling_ids(folder.absolute()) if is_root() else (0, 0)
    if user:
        check_program_usable(user, group)
    with _as_user(user, group) if user else contextlib.nullcontext():
        yield


def check_program_usable(user: int = _NOBODY, group: int = _NOBODY) -> None:
    """Raise `StoreError` unless a user can run this Python, and read all files of the program. Only for root.

    Python loads modules, codecs and data at any moment, so a command could fail halfway. To read them as
    root, the command would have to keep the very rights that `as_owner` gives up.
    """
    needs = {str(interpreter()): os.X_OK, **dict.fromkeys(_program_files(), os.R_OK)}
    with _as_user(user, group):
        closed = [path for path, mode in needs.items() if not os.access(path, mode)]
    if path := next(filter(os.path.exists, closed), None):
        raise StoreError(
            "the node's user has no permission to use {path}, which belongs to this installation of Python "
            "and pledger",
            path,
        ).with_advice("program.closed")


def interpreter() -> Path:
    """Return the file of the running Python, to which a virtual environment only links."""
    return Path(sys.executable).resolve()


def _program_files() -> Iterator[str]:
    """Yield the folders and files of Python's library, the installed libraries and our own packages."""
    libraries = {sysconfig.get_path(name) for name in ("stdlib", "purelib", "platlib")}
    packages = [str(Path(__file__).parents[2] / name) for name in ("ledger", "pledger", "node", "cli")]
    for top in (*sorted(libraries), *packages):
        for folder, inner, names in os.walk(top):
            # Python works without its caches, and a virtual environment without the system's libraries.
            inner[:] = sorted(set(inner) - {"__pycache__", "site-packages"})
            yield folder
            yield from (f"{folder}/{name}" for name in names)


@contextlib.contextmanager
def as_caller() -> Iterator[None]:
    """Switch back to root inside `as_owner`, to read a secret that the folder's owner must not read."""
    with _as_user(0, 0) if has_root_rights() and not is_root() else contextlib.nullcontext():
        yield


def give_up_root() -> None:
    """Drop root permanently inside `as_owner`.

    An attacker who takes over this process then cannot become root again.
    """
    if sys.platform == "linux":
        os.setresuid(*[os.geteuid()] * 3)


def _controlling_ids(folder: Path) -> tuple[int, int]:
    """Return user and group of the nearest existing folder. Another user's link counts as that user's."""
    nearest = next(place for place in (folder, *folder.parents) if place.is_symlink() or place.is_dir())
    status = nearest.lstat()
    if status.st_uid == 0 and nearest.is_dir():
        status = nearest.stat()
    for above in reversed(nearest.parents):
        gate = above.stat()
        if gate.st_uid != 0:  # the owner could change the mode of this folder, and of all below
            break
        if not gate.st_mode & 0o011:
            return 0, 0
    return status.st_uid, status.st_gid


@contextlib.contextmanager
def _as_user(user: int, group: int) -> Iterator[None]:
    """Run the block, and all threads meanwhile, as another user.

    Without HOME, libraries look for files such as ``~/.pgpass`` in that user's own home folder.
    """
    if sys.platform == "linux":
        before = (os.geteuid(), os.getegid(), os.getgroups())
        home = os.environ.pop("HOME", None)
        try:
            _become(user, group, _groups_of(user, group))
            yield
        finally:
            if has_root_rights():
                _become(*before)
            os.environ.update({"HOME": home} if home else {})
    else:
        yield


def _become(user: int, group: int, groups: Sequence[int]) -> None:
    """Change all ids but the saved user id, which lets this process return to root."""
    if sys.platform == "linux":
        os.seteuid(0)
        os.setgroups(groups)
        os.setresgid(group, group, group)
        os.setresuid(user, user, 0)


def _groups_of(user: int, group: int) -> list[int]:
    """Return the groups that a user has after logging in. A container's user may have no account."""
    if sys.platform == "linux":
        with contextlib.suppress(KeyError):
            return os.getgrouplist(pwd.getpwuid(user).pw_name, group)
    return [group]


def unprivileged_ids(folder: Path) -> tuple[int, int] | tuple[None, None]:
    """Return user and group for a program that must not run as root; None if this process is not root.

    These are the owners of ``folder``, with ``nobody`` in the place of root.
    """
    if not is_root():
        return None, None
    owner = folder.stat()
    return owner.st_uid or _NOBODY, owner.st_gid or _NOBODY


def owner_of(path: Path) -> int:
    """Return the id of the user who owns a file; 0 on Windows."""
    return path.stat().st_uid


def is_private(path: Path) -> bool:
    """Return whether only its owner may use a file, and that is this user, root, or the folder's owner."""
    if sys.platform == "win32":
        return True
    status = path.stat()
    return not status.st_mode & 0o077 and status.st_uid in (os.geteuid(), 0, owner_of(path.parent))


def is_own(path: Path) -> bool:
    """Return whether this user owns a file or folder. A link is not followed."""
    return sys.platform == "win32" or path.lstat().st_uid == os.geteuid()


def is_on_one_disk(path: Path, other: Path) -> bool:
    """Return whether two files or folders are on the same file system."""
    return path.stat().st_dev == other.stat().st_dev


def check_disk_answers(folder: Path) -> None:
    """Raise `StoreError` if a folder's disk hangs. Any error, such as a missing folder, counts as an answer.

    A child process asks, because a thread that hangs would block each change of user in this process.
    """
    command = [sys.executable, "-I", "-S", "-c", _ASK_DISK, str(folder)]
    child = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        child.wait(DISK_ANSWER_S)
    except subprocess.TimeoutExpired:
        child.kill()  # without a wait, because some disks delay even this
        raise silent_disk_error(folder, DISK_ANSWER_S) from None


def silent_disk_error(folder: Path, seconds: int) -> StoreError:
    """Return the error for a folder whose disk hangs."""
    return StoreError(
        "{path} has not answered for {seconds} seconds: check its disk, and the network to it",
        path=folder,
        seconds=seconds,
    )


def unmounted_above(path: Path) -> Path | None:
    """Return the folder at or above ``path`` where ``/etc/fstab`` has a disk that is not mounted, or None."""
    if not MOUNTS.is_file():
        return None
    lines = [line.split() for line in MOUNTS.read_text("utf-8").splitlines() if not line.startswith("#")]
    places = {Path(line[1]) for line in lines if len(line) > 1 and line[1] != "/"}
    above = (path.resolve(), *path.resolve().parents)
    return next((folder for folder in above if folder in places and not os.path.ismount(folder)), None)


def cloud_folder_of(path: Path) -> Path | None:
    """Return the folder at or above ``path`` that a known cloud service synchronises, or None."""
    named = {Path(os.environ[name]).resolve() for name in _CLOUD_VARIABLES if os.environ.get(name)}
    above = (path.resolve(), *path.resolve().parents)
    return next((folder for folder in above if folder in named or _CLOUD.fullmatch(folder.name)), None)


def is_mounted_read_only(folder: Path) -> bool:
    """Return whether the file system of ``folder`` is read-only. On Windows, always return False."""
    return sys.platform != "win32" and bool(os.statvfs(folder).f_flag & os.ST_RDONLY)


def means_missing(error: OSError) -> bool:
    """Return whether an error says that a path leads to nothing, and not that the user may not look there.

    On Windows that includes an impossible name, such as "a?", and a drive with no disk in it.
    """
    is_drive_empty = getattr(error, "winerror", None) == _ERROR_NOT_READY
    return is_drive_empty or error.errno in (errno.ENOENT, errno.ENOTDIR, errno.ELOOP, errno.EINVAL)


def denied_advice() -> Sentence:
    """Return advice for users when the system forbids an operation on a file."""
    if sys.platform == "win32":
        return Sentence(
            "the file is open in another program, or you do not have permission: close it there (in Excel, "
            "for example) and try again"
        )
    return Sentence("check the owner and the permissions of the file and its folder")


def forbid_core_dumps() -> None:
    """Prevent core dumps, so that the memory of this process never gets onto the disk.

    The limit works only for dumps into files. Many systems send dumps to a program. Only Linux's ``prctl``
    prevents that, and Python has no function for it. Windows writes no dumps unless an administrator asks for
    them. If a system does not support these calls, nothing changes.
    """
    if sys.platform != "win32":
        with contextlib.suppress(OSError, ValueError):
            resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        with contextlib.suppress(AttributeError, OSError):
            ctypes.CDLL(None).prctl(_PR_SET_DUMPABLE, 0, 0, 0, 0)


def return_free_memory() -> None:
    """Return freed memory to the system. Only the C library of Linux keeps it until it is asked to."""
    if sys.platform == "linux":
        with contextlib.suppress(AttributeError):  # musl has no such function, and needs none
            ctypes.CDLL(None).malloc_trim(0)


def limit_own_process(bytes_max: int, processor_s_max: int) -> None:
    """Limit this process's memory and processor time. Raises `OSError` if that fails.

    A larger allocation raises `MemoryError`. At the other limit the exit code is in `OUT_OF_TIME`.
    Linux limits the address space. On Windows the process enters a new job object, which limits the
    committed memory. macOS has no limit of memory.
    """
    if sys.platform == "win32":
        kernel = ctypes.windll.kernel32
        kernel.CreateJobObjectW.restype = ctypes.c_void_p
        job = ctypes.c_void_p(kernel.CreateJobObjectW(None, None))
        limits = _JobLimits(
            times=(processor_s_max * 10**7, 0),  # in units of 100 ns
            flags=_JOB_LIMIT_PROCESS_MEMORY | _JOB_LIMIT_PROCESS_TIME,
            process_bytes=bytes_max,
        )
        is_set = job and kernel.SetInformationJobObject(
            job, _JOB_EXTENDED_LIMITS, ctypes.byref(limits), ctypes.sizeof(limits)
        )
        if not (is_set and kernel.AssignProcessToJobObject(job, ctypes.c_void_p(_OWN_PROCESS))):
            raise ctypes.WinError()
    else:
        memory = {} if sys.platform == "darwin" else {resource.RLIMIT_AS: bytes_max}
        for name, wanted in {resource.RLIMIT_CPU: processor_s_max, **memory}.items():
            _, hard = resource.getrlimit(name)
            resource.setrlimit(name, (wanted if hard == resource.RLIM_INFINITY else min(wanted, hard), hard))


def uptime_s() -> float:
    """Return the seconds since the machine was started, including the time in which it was asleep."""
    if sys.platform == "win32":
        return time.monotonic()
    return time.clock_gettime(_COUNTING)


def user_language() -> str:
    """Return "ru" if Windows shows Russian to this user, otherwise "".

    Other systems use the environment.
    """
    if sys.platform != "win32":
        return ""
    return "ru" if ctypes.windll.kernel32.GetUserDefaultUILanguage() & 0x3FF == _RUSSIAN else ""


def is_terminal(stream: TextIO) -> bool:
    """Return whether a stream is a terminal.

    On Windows ``isatty`` is also true of the device NUL, where nobody would answer a question.
    """
    if sys.platform == "win32" and stream.isatty():
        handle = ctypes.c_void_p(msvcrt.get_osfhandle(stream.fileno()))
        return bool(ctypes.windll.kernel32.GetConsoleMode(handle, ctypes.byref(ctypes.c_uint32())))
    return stream.isatty()


def has_colours() -> bool:
    """Return whether every terminal of this system understands colour codes.

    Older terminals of Windows print them.
    """
    return sys.platform != "win32"


def is_background_job() -> bool:
    """Return whether standard error is a terminal at which the user is working with another program."""
    if sys.platform != "win32":
        with contextlib.suppress(OSError):  # a file, a pipe, or the terminal of another session
            return os.tcgetpgrp(_STANDARD_ERROR) != os.getpgrp()
    return False


def stop_signals() -> list[signal.Signals]:
    """Return the signals that ask a process to stop. SIGHUP is left out if nohup has disabled it."""
    signals = [signal.SIGTERM, signal.SIGINT]
    if sys.platform != "win32" and signal.getsignal(signal.SIGHUP) is not signal.SIG_IGN:
        signals.append(signal.SIGHUP)
    return signals


def call_in_forked_child(function: Callable[[], None]) -> None:
    """Call ``function`` in each process that this process forks from now on. Windows does not fork."""
    if sys.platform != "win32":
        os.register_at_fork(after_in_child=function)


def as_typed(words: Iterable[object]) -> str:
    """Return a command, or a part of it, as people type it in the shells of this system.

    Every value in a printed command goes through this function. On POSIX it uses single quotes, because an
    interactive bash expands ``!`` within double quotes.
    """
    texts = map(str, words)
    return " ".join(map(_for_windows, texts)) if sys.platform == "win32" else shlex.join(texts)


def _for_windows(word: str) -> str:
    """Quote a word for both cmd and PowerShell; if no spelling suits both, for PowerShell."""
    if _PLAIN.fullmatch(word):
        return word
    if _ACTIVE_IN_DOUBLE_QUOTES.search(word):
        return "'" + _QUOTE.sub(r"\1\1", word) + "'"
    return f'"{word}"'


def is_of_another_user(end: End, other: End) -> bool:
    """Return whether the socket ``end`` of a local TCP connection belongs to another user's program.

    Programs of root count as the user's own: root can read everything anyway, and virus scanners pass on the
    requests of browsers. The office needs this check because other users can read its secret address in the
    browser's command line. Windows hides that command line from them. On macOS the check finds nothing.
    """
    if sys.platform == "win32":
        return False
    ends = [f"{struct.unpack('=I', socket.inet_aton(host))[0]:08X}:{port:04X}" for host, port in (end, other)]
    lines = [
        line.split()
        for path in _CONNECTIONS
        if path.exists()
        for line in path.read_text("utf-8").splitlines()
    ]
    users = {int(line[7]) for line in lines if all(map(str.endswith, line[1:3], ends, strict=True))}
    return not users <= {0, os.getuid()}


def _retry_while_locked(step: Callable[[], None]) -> None:
    """Run ``step``. On Windows, try again for a moment while another program has the file open."""
    end = time.monotonic() + (HELD_S if sys.platform == "win32" else 0)
    while True:
        try:
            return step()
        except PermissionError:
            if time.monotonic() >= end:
                raise
        time.sleep(HELD_S / 100)
