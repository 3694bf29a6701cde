"""Some tests of files import them on a clerk's computer, as the tests of the commands do."""

from tests.cli.conftest import new_computer, world

__all__ = ["new_computer", "world"]
