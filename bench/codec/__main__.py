"""`make bench NAME=codec`: the servers' memory and the proxy's CPU time for JSON of 1, 4 and 16 KiB that is
stored unchanged, compressed and encrypted, in Redis and in memcached.

    codec --build build                 writes bench/results/codec.md (4 minutes)
    codec --build build --mode quick    few keys and rounds, into BUILD/bench-results
    codec --build build redis           repeats this part and keeps the other results

The parts are redis and memcached. Everything runs on loopback of this machine, with the harness of
the integration tests, and ends with this program.
"""
import os
import sys

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "common"))
from parts import Run  # noqa: E402


def main():
    run = Run("codec", __doc__, uses=("quorum", "cluster"))
    import codec_cost
    import codec_page

    effort = {"keys": 2048, "rounds": 31, "mebibytes": 16} if run.full else {"keys": 64, "rounds": 3, "mebibytes": 1}
    run.measure(
        {
            "redis": lambda: codec_cost.measure(codec_cost.Redis, **effort),
            "memcached": lambda: codec_cost.measure(codec_cost.Memcached, **effort),
        },
        codec_page.write,
    )


main()
