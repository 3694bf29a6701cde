"""The program that staff, operators and auditors use, in Russian and English."""
