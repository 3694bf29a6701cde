"""An agency's server, in parts that each own their state."""
