"""Messages between nodes, staff and auditors, and their procedures, without I/O."""
