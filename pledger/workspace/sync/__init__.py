"""The session, and the steps by which ``catch_up`` keeps the workspace in step with its node."""
