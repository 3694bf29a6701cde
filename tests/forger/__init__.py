"""The forger gives false files to each verifier, and compares the answers with what truly happened (law 7).

An `attempt` is one input. The `stories` are attempts written by hand, and the `stages` generate thousands.
The `doors` hand them to pledger, and the `oracle` finds the lies in its answers. A new attack is a story.
"""
