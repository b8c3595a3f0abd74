"""Runs tests that know nothing of TLS through a TLS listener."""

import os

import harness
from transactions_test import OverOneBackend, OverThreeBackends  # noqa: F401

if __name__ == "__main__":
    os.environ.setdefault("QUORATE_TLS", "1.3")
    harness.main()
