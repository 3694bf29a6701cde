"""The rules of the ledger. They use no network, database, file, clock or randomness."""
