"""Reading and erasing private records."""
