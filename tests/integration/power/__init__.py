"""Power failures of a whole site."""
