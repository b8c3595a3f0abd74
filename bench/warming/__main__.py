"""`make bench NAME=warming`: a memcached pool with 1,000,000 items goes from three servers to four and
back, while checked clients read and write through three proxies. twemproxy does the same.

    warming --build build                 writes bench/results/warming.md (2 minutes)
    warming --build build --mode quick    20,000 items, into BUILD/bench-results
    warming --build build quorate         repeats this part and keeps the other results

The parts are quorate and twemproxy. Everything runs on loopback of this machine, with the harness of
the integration tests, and ends with this program.
"""
import os
import sys

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "common"))
from parts import Run  # noqa: E402


def main():
    run = Run("warming", __doc__, uses=("quorum", "cluster"))
    import resizing
    import warming_page

    load = [os.path.join(run.build, "cache_load"), 1_000_000 if run.full else 20_000]
    run.measure(
        {"quorate": lambda: resizing.with_quorate(*load), "twemproxy": lambda: resizing.with_twemproxy(*load)},
        warming_page.write,
    )


main()
