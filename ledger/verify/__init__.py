"""The offline verifier: reads files and a ledger id, and returns a report."""
