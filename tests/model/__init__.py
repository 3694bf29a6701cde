"""A model of cosigning, eras and roster changes, which Spin searches exhaustively."""
