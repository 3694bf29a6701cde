"""The log that this node writes, and the gate that says when it may."""
