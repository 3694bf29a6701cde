"""The pinned inputs of the Windows installer. ``tests/windows`` tries the installer itself."""

from __future__ import annotations

import hashlib
import tomllib
from pathlib import Path

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name, parse_wheel_filename

from tests.support.agencies import REPOSITORY
from tools.installer.inputs import CONDA_FILES, BuildFailed, check_hashes, package_of, read_pins


def test_the_pins_have_all_that_the_program_needs() -> None:
    """If this fails, run ``make installer-pins``."""
    pins = read_pins()
    versions = dict(parse_wheel_filename(name)[:2] for name in pins if name.endswith(".whl"))
    project = tomllib.loads((REPOSITORY / "pyproject.toml").read_text())["project"]
    for requirement in map(Requirement, project["dependencies"]):
        assert versions[canonicalize_name(requirement.name)] in requirement.specifier
    assert {package_of(name) for name in pins if name.endswith(".conda")} == CONDA_FILES.keys()


def test_a_missing_or_changed_download_is_refused(tmp_path: Path) -> None:
    pins = {"library.whl": hashlib.sha256(b"as pinned").hexdigest()}
    with pytest.raises(BuildFailed):
        check_hashes(tmp_path, pins)
    (tmp_path / "library.whl").write_bytes(b"changed")
    with pytest.raises(BuildFailed):
        check_hashes(tmp_path, pins)
    (tmp_path / "library.whl").write_bytes(b"as pinned")
    check_hashes(tmp_path, pins)
