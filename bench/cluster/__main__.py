"""`make bench NAME=cluster`: measures a cluster's commit rate, its failover time against Redis Sentinel,
the time to detect dead leaders and proxies, the cost of many backends, and that of TCP for a sidecar.

    cluster --build build                 everything; writes bench/results/ (20 minutes)
    cluster --build build --mode quick    a short round into BUILD/bench-results
    cluster --build build leaders deaths  repeats these parts and keeps the other results

Everything runs on loopback of this machine, with the harness of the integration tests, and ends
with this program. The results are saved in BUILD/bench-cluster.
"""
import os
import sys

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "common"))
from parts import Run  # noqa: E402


def main():
    run = Run("cluster", __doc__)
    import changes
    import deaths
    import failover
    import fleet
    import leaders
    import listeners
    import report
    import spread

    full = run.full
    parts = {
        "changes": lambda: changes.measure(seconds=8 if full else 2),
        "spread": lambda: spread.measure({17: 40, 50: 40} if full else {5: 10}),
        "failover": lambda: failover.measure(20 if full else 2, 4 if full else 1),
        "leaders": lambda: leaders.measure({3: 60, 5: 40} if full else {3: 5, 5: 3}),
        "deaths": lambda: deaths.measure(20 if full else 3),
        "fleet": lambda: fleet.measure(fleet.FLEETS if full else fleet.FLEETS[:3], 10 if full else 4),
        "listeners": lambda: listeners.measure(5 if full else 2),
    }
    run.measure(parts, report.write)


main()
