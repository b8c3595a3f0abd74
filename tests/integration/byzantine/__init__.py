"""Pools with consistency = "byzantine"."""
