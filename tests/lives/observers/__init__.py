"""One module for each interface: its `way.Way`s of using a record, and how its answers are read."""
