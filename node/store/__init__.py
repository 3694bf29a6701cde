"""A node's databases, in SQLite or PostgreSQL, and the logs in them."""
