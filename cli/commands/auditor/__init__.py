"""The commands of an auditor, and their verdicts."""
