"""`make bench NAME=migration`: moves half of 2,000,000 keys to a new server while 50 checked clients go on,
and does the same with `redis-cli --cluster reshard`.

    migration --build build                 writes bench/results/migration.md (5 minutes)
    migration --build build --mode quick    20,000 keys, into BUILD/bench-results
    migration --build build none frozen     repeats these parts and keeps the other results

The parts are none, all, frozen and redis_cluster. Everything runs on loopback of this machine, with
the harness of the integration tests, and ends with this program.
"""
import os
import sys

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "common"))
from parts import Run  # noqa: E402


def main():
    run = Run("migration", __doc__, uses=("quorum", "cluster"))
    import migration_page
    import moving

    load = [os.path.join(run.build, "migration_load"), 2_000_000 if run.full else 20_000]
    run.measure(
        {
            "none": lambda: moving.in_pool(*load, "none"),
            "all": lambda: moving.in_pool(*load, "all"),
            "frozen": lambda: moving.in_pool(*load, "none", freezes=True),
            "redis_cluster": lambda: moving.in_redis_cluster(*load),
        },
        migration_page.write,
    )


main()
