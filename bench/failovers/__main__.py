"""`make bench NAME=failovers`: kills, freezes and cuts off the primary of Redis Sentinel, Redis Cluster and
quorate, and counts what real clients and job queues see. Needs root, for a network namespace with nftables.

    failovers --build build                 one part after another; writes bench/results/failovers.md (2 hours)
    failovers --build build --mode quick    five faults each, into BUILD/bench-results
    failovers --build build all             repeats this part and keeps the other results

The parts are sentinel, cluster and all. FAULTS=30,6,6 sets the number of kills, freezes and cuts.
The logs of a part's clients, servers and proxies stay in BUILD/bench-failovers/PART.
"""
import functools
import os
import sys

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "common"))
from parts import Run  # noqa: E402


def main():
    run = Run("failovers", __doc__, uses=("partitions", "cluster"))
    import failovers_page
    import faults
    from failing_services import ALL

    counts = [int(one) for one in os.environ.get("FAULTS", "100,20,20" if run.full else "3,1,1").split(",")]
    run.measure(
        {
            name: functools.partial(faults.measure, kind, counts, os.path.join(run.kept, name))
            for name, kind in ALL.items()
        },
        functools.partial(failovers_page.write, ALL),
    )


main()
