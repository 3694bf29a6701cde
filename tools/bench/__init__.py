"""Benchmarks for docs/PERFORMANCE.md and docs/SCALE.md (``make bench``). No test depends on a time."""
