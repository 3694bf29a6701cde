"""The first commands, which serve both a school and an agency."""
