"""Turns a school's file into records to sign."""
