"""Backup, restore and import."""
