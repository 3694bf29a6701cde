"""The commands of a school's staff."""
