"""Lists the subjects of curricula, each with all its usual names (``subjects.txt``)."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache
from importlib import resources


@cache
def curricula() -> Mapping[str, tuple[tuple[str, ...], ...]]:
    """Return the subjects of curricula by language. Each subject is a tuple of its names, the usual name
    first."""
    subjects_by_language = dict[str, list[tuple[str, ...]]]()
    for line in resources.files("pledger.drafts").joinpath("subjects.txt").read_text("utf-8").splitlines():
        if line.startswith("["):
            subjects_by_language[line.strip("[]")] = []
        elif line and not line.startswith("#"):
            next(reversed(subjects_by_language.values())).append(
                tuple(name.strip() for name in line.split("|"))
            )
    return {language: tuple(subjects) for language, subjects in subjects_by_language.items()}
