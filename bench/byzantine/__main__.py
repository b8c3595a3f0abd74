"""`make bench NAME=byzantine`: the cost of a byzantine pool of four servers, beside a quorum pool of three.

    byzantine --build build                 writes bench/results/byzantine.md (2 minutes)
    byzantine --build build --mode quick    a short round into BUILD/bench-results
    byzantine --build build memory          repeats this part and keeps the other results

The parts are three_proxies, one_proxy and memory. Everything runs on loopback of this machine, with
the harness of the integration tests, and ends with this program.
"""
import os
import sys

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "common"))
from parts import Run  # noqa: E402


def main():
    run = Run("byzantine", __doc__, uses=("quorum",))
    from harness.cluster import ClusterTest

    ClusterTest.TIMES = {}  # the defaults
    import beside_quorum
    import byzantine_page

    size = {"rounds": 7, "seconds": 0.4, "keys": 10_000} if run.full else {"rounds": 1, "seconds": 0.1, "keys": 500}
    run.measure(
        {
            "three_proxies": lambda: beside_quorum.commands(3, **size),
            "one_proxy": lambda: beside_quorum.commands(1, **size),
            "memory": lambda: beside_quorum.memory(100_000 if run.full else 2000),
        },
        byzantine_page.write,
    )


main()
