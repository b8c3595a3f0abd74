"""Compression and encryption of values."""
