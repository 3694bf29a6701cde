"""An agency's log: its leaves, their hash chain, and its files."""
