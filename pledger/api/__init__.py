"""The interface for programs, which ``import pledger`` exports. Prints nothing and asks nothing."""
