"""Defines the name and contact details of a school or club.

A node shows them to families, outsiders and staff.
"""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class Organisation:
    """A school or issuer, as named by the agency's registrar. Fields unknown to the node are empty."""

    id: str = ""
    """The organisation's code. It groups records, and is never shown to a family or an outsider."""
    title: str = ""
    town: str = ""
    telephone: str = ""
    registered_by: str = ""
    """Title of the agency that vouches for the other fields."""
