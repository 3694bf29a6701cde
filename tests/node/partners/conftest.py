"""The networks that these tests share."""

from tests.support.replicating import on_each_database, three

__all__ = ["on_each_database", "three"]
