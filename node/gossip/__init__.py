"""What nodes ask of each other."""
