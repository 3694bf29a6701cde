"""Makes unsigned records from typed values and from rows, and compares names. Knows no file format."""
