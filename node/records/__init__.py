"""Shows and erases private records, and logs who has read them."""
