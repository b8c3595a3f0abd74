"""Servers that are found by DNS, by Sentinel or in a Redis Cluster."""
