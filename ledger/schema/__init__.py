"""The record schema that each roster carries: the kinds of records, their fields, and the roles."""
