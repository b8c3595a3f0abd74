"""`make bench NAME=quorum`: measures the cost and the failover times of a pool with consistency =
"quorum".

    quorum --build build                 everything; writes bench/results/ (150 minutes; "garbage" takes 100)
    quorum --build build --mode quick    a short round into BUILD/bench-results
    quorum --build build cost memory     repeats these parts and keeps the other results

QUORATE_REFERENCE may name another build of quorate. The costs are then ratios to that program.

Everything runs on loopback of this machine, with the harness of the integration tests, and ends
with this program. The results are saved in BUILD/bench-quorum.
"""
import os
import sys

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "common"))
from parts import Run  # noqa: E402


def main():
    run = Run("quorum", __doc__)
    from harness.cluster import ClusterTest

    ClusterTest.TIMES = {}  # the defaults
    import beside_cluster
    import commands
    import cost
    import counted
    import garbage
    import in_doubt
    import memory
    import msets
    import owners
    import pauses
    import repair
    import report
    import restarts
    import resync
    import transactions
    import transfers

    full = run.full
    parts = {
        "cost": lambda: cost.measure(*(3, 1.5) if full else (1, 0.3)),
        "commands": lambda: commands.measure(*(7, 50_000) if full else (3, 40_000)),
        "latency": lambda: cost.latencies(3 if full else 1),
        "owners": lambda: owners.measure(run.build, *(3, 30_000) if full else (3, 15_000)),
        "transactions": lambda: transactions.measure(*(3, 200_000) if full else (1, 10_000)),
        "msets": lambda: msets.measure(*(5, 3200) if full else (3, 1600)),
        "transfers": lambda: transfers.measure(*(500_000, 3) if full else (100_000, 2)),
        "counted": lambda: counted.measure(5 if full else 2),
        "memory": lambda: memory.measure(100_000 if full else 10_000),
        "coordinators": lambda: pauses.coordinators(24 if full else 2),
        "restarts": lambda: restarts.measure(8 if full else 2),
        "in_doubt": lambda: in_doubt.measure(9 if full else 3),
        "backends": lambda: pauses.backends(10 if full else 1),
        "cluster": lambda: beside_cluster.measure(300 if full else 20),
        "repair": lambda: repair.measure(1_000_000 if full else 20_000),
        "resync": lambda: resync.measure(1_000_000 if full else 100_000),
        "garbage": lambda: garbage.measure(*(1_000_000, 5000, 1800) if full else (50_000, 5000, 30)),
    }
    run.measure(parts, report.write)


main()
