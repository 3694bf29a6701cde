"""All that a node knows of pupils."""
