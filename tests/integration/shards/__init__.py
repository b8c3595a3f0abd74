"""Pools with replicas, and their failovers."""
