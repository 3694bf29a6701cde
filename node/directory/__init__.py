"""The files of an agency: configuration, rosters and openings."""
