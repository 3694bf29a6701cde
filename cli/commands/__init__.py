"""The commands of ``pledger``, with a module for each command."""
