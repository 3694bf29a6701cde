"""Benchmarks for PERFORMANCE.md and SCALE.md (``make bench``). No test depends on a time."""
