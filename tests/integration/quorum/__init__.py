"""Pools with consistency = "quorum"."""
