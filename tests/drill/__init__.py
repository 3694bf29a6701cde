"""Accidents strike an installed node, and a program then does only what is printed.

`sequences` draws the steps, and `accidents` lets them happen in a `region` of `server` machines. `operators`
follows the advice that `advice` finds on the screen, and `oracle` judges the end. `families` share and
withdraw in between, and `visitors` judges that after every step. `root_thief` and `forger` are the thieves.
docs/reference/SIMULATOR.md says how to run the drill.
"""
