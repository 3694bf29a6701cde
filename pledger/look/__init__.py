"""The look of all pages and papers: one style sheet, the icons, and the drawing of a fork."""
