"""Programs for developers: benchmarks, the soak run, translations, references and pictures."""
