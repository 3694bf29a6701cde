"""Merkle trees, checkpoints and cosignatures, as RFC 6962 and C2SP specify them."""
