"""The server, the lock and the worker. Nothing here knows a page."""
