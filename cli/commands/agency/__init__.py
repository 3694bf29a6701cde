"""The commands of an agency's operator and registrar."""
