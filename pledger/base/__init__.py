"""Files, key files, logging and worker threads."""
