"""The look of all pages and papers: one style sheet, and the icons."""
