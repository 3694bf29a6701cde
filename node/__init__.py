"""An agency's node, with its configuration and key files."""
