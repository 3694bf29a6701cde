"""Runs the office's web server, its passphrase lock and its background jobs. The pages are in `pages`."""
