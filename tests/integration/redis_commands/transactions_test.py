"""Runs the cases of transaction_cases.py."""

import harness
from redis_commands import transaction_cases

if __name__ == "__main__":
    harness.main(transaction_cases)
