"""The bounds on memory and on all else that grows under load."""
