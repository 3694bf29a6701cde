"""Builds the Windows installer on Linux: a Python, the libraries and pledger in one file."""
