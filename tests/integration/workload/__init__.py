"""Refusals, `quorate advise`, and the plans that know the traffic."""
