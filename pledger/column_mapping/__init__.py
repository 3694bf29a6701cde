"""Maps the columns of a school's file to fields, and finds its records."""
