"""Files, keys, logging and workers."""
