"""Messages and procedures, without I/O."""
