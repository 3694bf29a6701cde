"""An agency's log: its leaves, its files, and which leaf may come next."""
