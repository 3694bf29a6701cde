"""Shows and erases private records, and writes down who has read them."""
