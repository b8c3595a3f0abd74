"""`make bench NAME=leases`: a real cache-aside application without leases, with a second DEL, with leases,
and with locks. It counts stale reads, keys that end stale, and database queries.

    leases --build build                 writes bench/results/leases.md (3 minutes)
    leases --build build --mode quick    one scenario of each part, into BUILD/bench-results
    leases --build build hot             repeats this part and keeps the other results

The parts are application, hot, cost and misses. A part fails if leases break their promise.
QUORATE_REFERENCE names an older program, for the part misses. Everything runs on loopback of this
machine, with the harness of the integration tests, and ends with this program.
"""
import os
import sys

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "common"))
from parts import Run  # noqa: E402


def main():
    run = Run("leases", __doc__, uses=("quorum", "cluster"))
    import lease_cost
    import lease_loads
    import leases_page

    scenarios = None if run.full else 1
    run.measure(
        {
            "application": lambda: lease_loads.application(scenarios, rows=120 if run.full else 10),
            "hot": lambda: lease_loads.hot_key(scenarios, seconds=5 if run.full else 2),
            "cost": lambda: lease_cost.measure(rounds=21 if run.full else 3, keys=1024),
            "misses": lambda: lease_cost.misses(rounds=21 if run.full else 3, keys=1024),
        },
        leases_page.write,
    )


main()
