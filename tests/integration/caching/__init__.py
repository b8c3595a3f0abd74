"""Leases and the near cache."""
