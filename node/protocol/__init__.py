"""Messages between nodes, staff tools and auditors, and the HTTP client."""
