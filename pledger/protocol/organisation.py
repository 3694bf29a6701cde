"""Defines how a node names a school or a club to families, to readers of links, and to its own staff."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class Organisation:
    """A school or issuer, as named by the agency's registrar. Fields unknown to the node are empty."""

    id: str = ""
    """The code. It tells which records belong together, and is never shown to a family or an outsider."""
    title: str = ""
    town: str = ""
    telephone: str = ""
    registered_by: str = ""
    """Title of the agency that vouches for the other fields."""
