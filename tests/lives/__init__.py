"""Puts a school's records into every state, and compares what all interfaces say about them.

`table` spells out what each state allows. `school` lets things happen, and `observers` has the knowledge of
each interface. ``test_table`` builds each row of the table once. `life` draws steps from a seed, and compares
the interfaces with `model` after each. docs/reference/SIMULATOR.md says how to run both.
"""
