"""The web server, the passphrase lock and the background jobs. Nothing here depends on a page."""
