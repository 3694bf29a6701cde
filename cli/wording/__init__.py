"""Sentences and tables that both the terminal and the office show. Nothing here prints."""
