"""Runs whole networks of real nodes in a single process; clock, network, disk and chance come from a seed.

The code under test is the production code, `node.service.service.Service` over `node.service.node.Node` with
SQLite files. Only its surroundings (`pledger.protocol.environment`) are simulated. SIMULATOR.md lists
the faults and the invariants.
"""
