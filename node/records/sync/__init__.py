"""Keeps the schools' workspaces in step with this node, also after a restore."""
