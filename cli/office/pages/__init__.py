"""A module for each task of a clerk."""
