"""The private contents of the own log's entries: judges them for the sequencer, and stores them."""
