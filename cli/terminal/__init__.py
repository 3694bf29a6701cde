"""Output, the status line, questions and options that all commands share."""
