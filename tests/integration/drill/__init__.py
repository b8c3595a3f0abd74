"""Drills, their injected faults and their canaries."""
