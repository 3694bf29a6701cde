"""Shows and erases records, and writes down who has read them."""
