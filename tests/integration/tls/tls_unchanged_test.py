"""Runs tests that know nothing of TLS through a TLS listener."""

import os

import harness
from redis_commands import transaction_cases

if __name__ == "__main__":
    os.environ.setdefault("QUORATE_TLS", "1.3")
    harness.main(transaction_cases)
