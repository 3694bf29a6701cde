"""The client library, and the school's workspace with its imports, which is most of it.

Programs use only the names in ``__all__``, which API.md describes. All modules below this package are
internal, and change without notice::

    from pledger import Fact, Workspace

    school = Workspace("~/.pledger", passphrase=passphrase)
    school.append(Fact("p1", "subject_result", fields))

A name is loaded on first use. Every command and every node imports this package, and most of them
need none of the names.
"""

from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING

__all__ = [
    "Busy",
    "Certificate",
    "Fact",
    "LedgerError",
    "LogEntry",
    "Malformed",
    "Newcomer",
    "News",
    "NoBackupFolder",
    "NoWorkspace",
    "Notice",
    "OtherWorkspace",
    "Problem",
    "Receipt",
    "Rejected",
    "Report",
    "Result",
    "SignedRecord",
    "StoreError",
    "Unreachable",
    "VerificationError",
    "Workspace",
    "WrongPassphrase",
    "read_log",
    "verify",
]

_MODULES = {
    "Busy": "pledger.errors",
    "Certificate": "pledger.workspace.families.certificates",
    "Fact": "pledger.drafts.facts",
    "LedgerError": "ledger.errors",
    "LogEntry": "pledger.api.logs",
    "Malformed": "ledger.errors",
    "Newcomer": "pledger.workspace.pupils.newcomers",
    "News": "pledger.news",
    "NoBackupFolder": "pledger.errors",
    "NoWorkspace": "pledger.errors",
    "Notice": "pledger.api.workspace",
    "OtherWorkspace": "pledger.errors",
    "Problem": "pledger.api.results",
    "Receipt": "pledger.api.results",
    "Rejected": "pledger.api.results",
    "Report": "ledger.verify.report",
    "Result": "pledger.api.results",
    "SignedRecord": "pledger.workspace.recording.portfolio",
    "StoreError": "ledger.errors",
    "Unreachable": "pledger.protocol.messages",
    "VerificationError": "ledger.errors",
    "Workspace": "pledger.api.workspace",
    "WrongPassphrase": "ledger.errors",
    "read_log": "pledger.api.logs",
    "verify": "pledger.api.audit",
}
"""The module that defines each public name."""

if TYPE_CHECKING:
    from ledger.errors import LedgerError, Malformed, StoreError, VerificationError, WrongPassphrase
    from ledger.verify.report import Report
    from pledger.api.audit import verify
    from pledger.api.logs import LogEntry, read_log
    from pledger.api.results import Problem, Receipt, Rejected, Result
    from pledger.api.workspace import Notice, Workspace
    from pledger.drafts.facts import Fact
    from pledger.errors import Busy, NoBackupFolder, NoWorkspace, OtherWorkspace
    from pledger.news import News
    from pledger.protocol.messages import Unreachable
    from pledger.workspace.families.certificates import Certificate
    from pledger.workspace.pupils.newcomers import Newcomer
    from pledger.workspace.recording.portfolio import SignedRecord

    __version__: str
else:

    def __getattr__(name: str) -> object:
        """Load a public name."""
        if name == "__version__":
            return import_module("pledger.base.version").VERSION
        if name not in _MODULES:
            raise AttributeError(f"module 'pledger' has no attribute {name!r}")
        return getattr(import_module(_MODULES[name]), name)

    def __dir__() -> list[str]:
        """Return the public names, for ``help`` and for completion in a console."""
        return __all__


def _check_ledger_is_ours() -> None:
    """Raise `ImportError` if the importing program has a module that hides our package `ledger`."""
    spec = find_spec("ledger")
    if (
        spec
        and spec.origin
        and Path(spec.origin).resolve().parent.parent != Path(__file__).resolve().parents[1]
    ):
        raise ImportError(f"pledger needs its own package 'ledger', but {spec.origin} hides it: rename that")


_check_ledger_is_ours()
