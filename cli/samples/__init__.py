"""Sample lists for the demonstration, and a pupil with five school years."""
