"""Output, questions and options that all commands share."""
