"""Judges and stores new records for the sequencer."""
