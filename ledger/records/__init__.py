"""Records about pupils: their form, what may be recorded, and who may see them."""
