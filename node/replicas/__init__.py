"""All logs that this node holds."""
