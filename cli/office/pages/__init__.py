"""The office's pages, with one module for each task of a clerk."""
