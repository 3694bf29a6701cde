"""The folder and its encrypted database. Nothing here asks a node."""
