"""Keys that move when the ring changes, and the orphans that stay behind."""
