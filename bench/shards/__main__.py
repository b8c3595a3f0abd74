"""`make bench NAME=shards`: measures pools with replicas (consistency = "async" and "all").

    shards --build build                 everything; writes bench/results/shards.md (15 minutes)
    shards --build build --mode quick    a short round into BUILD/bench-results
    shards --build build cost failover   repeats these parts and keeps the other results

The parts are instructions, commands, cost, latency, memory, failover, min_copies, lost_all,
lost_async, lost_sentinel and lost_cluster. Everything runs on loopback of this machine, with the
harness of the integration tests, and ends with this program. The results are saved in
BUILD/bench-shards.
"""
import os
import sys

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "common"))
from parts import Run  # noqa: E402


def main():
    run = Run("shards", __doc__, uses=("quorum", "cluster", "side_by_side"))
    from harness.cluster import ClusterTest

    ClusterTest.TIMES = {}  # the defaults
    import commands
    import counted
    import kills
    import lost
    import prices
    import tables

    full, build = run.full, run.build
    parts = {
        "instructions": lambda: counted.measure(build, *(3, 1) if full else (1, 0.1)),
        "commands": lambda: commands.measure(build, *(2, 0.4, 10_000) if full else (1, 0.05, 1_000)),
        "cost": lambda: prices.cost(build, *(5, 0.4) if full else (1, 0.1)),
        "latency": lambda: prices.latency(build, *(5, 1500) if full else (1, 100)),
        "memory": lambda: prices.memory(build, 100_000 if full else 5_000),
        "failover": lambda: kills.measure(*(100, 3) if full else (6, 1)),
        "min_copies": lambda: kills.with_min_copies(50 if full else 5),
        "lost_all": lambda: lost.in_shards("all", 90 if full else 0),
        "lost_async": lambda: lost.in_shards("async", 90 if full else 0),
        "lost_sentinel": lambda: lost.with_sentinel(45 if full else 0),
        "lost_cluster": lambda: lost.in_redis_cluster(45 if full else 0),
    }
    run.measure(parts, tables.write)


main()
