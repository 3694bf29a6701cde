"""Forms and wording that several pages share."""
