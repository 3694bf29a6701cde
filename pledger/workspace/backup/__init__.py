"""Saves and restores a workspace, and renews the backup of its names and scans."""
