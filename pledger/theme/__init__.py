"""The style sheet and icons of all pages and papers, and the drawing of a fork."""
