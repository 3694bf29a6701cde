"""The tests of the workspace use the same computers of staff as the tests of the commands."""

from tests.cli.conftest import (
    agency,
    clerk,
    colleague,
    computer,
    new_clerk,
    new_computer,
    offline_clerk,
    tmp_path,
    two_marks,
    world,
)

__all__ = [
    "agency",
    "clerk",
    "colleague",
    "computer",
    "new_clerk",
    "new_computer",
    "offline_clerk",
    "tmp_path",
    "two_marks",
    "world",
]
