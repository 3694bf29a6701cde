"""A liar with valid keys plays against honest agencies, and the laws of FORMAT.md are the oracle.

`game` has the moves, and `laws` the oracle, which learns from `truth` who really signed what. The honest side
is `agencies.Agencies`, played by `in_memory` or by `on_nodes`. SIMULATOR.md says how to run games.
"""
