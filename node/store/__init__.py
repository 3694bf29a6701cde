"""A node's databases, in SQLite or PostgreSQL."""
