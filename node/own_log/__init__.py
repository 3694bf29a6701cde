"""The log that this node writes."""
