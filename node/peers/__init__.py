"""Fetches and checks copies of the other agencies' logs."""
