"""Other systems and processors."""
