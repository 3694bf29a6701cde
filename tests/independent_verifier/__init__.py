"""A second verifier, written from docs/reference/FORMAT.md alone, and its tests."""
