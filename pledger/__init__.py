"""The client library: what staff, auditors and nodes need to talk to a ledger."""

from importlib.util import find_spec
from pathlib import Path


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
