"""`make bench NAME=users`: what it costs that different users do not share a server connection.

    users --build build                 writes bench/results/users.md (2 minutes)
    users --build build --mode quick    a short round into BUILD/bench-results

The parts are commands and fills. Everything runs on loopback of this machine, with the harness of the
integration tests, and ends with this program.
"""
import os
import sys

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "common"))
from parts import Run  # noqa: E402


def main():
    run = Run("users", __doc__, uses=("quorum",))
    from harness.cluster import ClusterTest

    ClusterTest.TIMES = {}  # the defaults
    import users_cost

    size = {"rounds": 7, "requests": 8000} if run.full else {"rounds": 1, "requests": 400}
    run.measure(
        {"commands": lambda: users_cost.commands(**size), "fills": lambda: users_cost.fills(**size)}, users_cost.write
    )


main()
