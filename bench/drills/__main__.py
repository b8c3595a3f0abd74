"""`make bench NAME=drills`: runs `quorate drill run` with the same real faults against Redis Sentinel,
Redis Cluster and quorate.

    drills --build build                 everything; writes bench/results/drills.md (6 minutes)
    drills --build build --mode quick    only the kills, into BUILD/bench-results
    drills --build build sentinel all    repeats these parts and keeps the other results

The parts are sentinel, guarded, cluster, async, all and quorum. Everything runs on loopback of this
machine, with the harness of the integration tests, and ends with this program. The results and the
drills' own reports are saved in BUILD/bench-drills.
"""
import functools
import os
import sys

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "common"))
from parts import Run  # noqa: E402


def main():
    run = Run("drills", __doc__, uses=("shards", "quorum", "cluster"))
    from harness.cluster import ClusterTest

    ClusterTest.TIMES = {}  # the defaults
    sys.setswitchinterval(0.0002)  # a busy thread of this program must not delay the relay
    import contenders
    import drilling
    import page

    faults = list(drilling.FAULTS) if run.full else ["kill"]
    run.measure(
        {
            name: functools.partial(drilling.measure, kind, faults, os.path.join(run.kept, name))
            for name, kind in contenders.ALL.items()
        },
        page.write,
    )


main()
