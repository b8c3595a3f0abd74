"""Unmodified client libraries. programs/ has the programs that use them."""
