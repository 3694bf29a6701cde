"""The files of an agency."""
