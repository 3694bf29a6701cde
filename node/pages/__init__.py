"""The families' page: one HTML file without data, the same at every node."""
