"""`make bench NAME=partitions`: drops packets between single pairs of processes, and measures the pauses of
Redis Sentinel, Redis Cluster and quorate. Needs root, for a network namespace with nftables.

    partitions --build build                 everything; writes bench/results/partitions.md (5 minutes)
    partitions --build build --mode quick    only the first cut, into BUILD/bench-results
    partitions --build build sentinel all    repeats these parts and keeps the other results

The parts are sentinel, cluster, all and quorum.
"""
import functools
import os
import sys

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "common"))
from parts import Run  # noqa: E402


def main():
    run = Run("partitions", __doc__, uses=("shards", "quorum", "cluster"))
    from harness.cluster import ClusterTest

    ClusterTest.TIMES = {}  # the defaults
    import cuts
    import services

    chosen = cuts.CUTS if run.full else cuts.CUTS[:1]
    run.measure(
        {name: functools.partial(cuts.measure, kind, chosen) for name, kind in services.ALL.items()},
        functools.partial(cuts.write, services.ALL),
    )


main()
