"""Reads CSV, XLSX, XLS, ODS and web pages as sheets of text. Knows no pupil."""
