"""The HTTP client, which runs these procedures."""
