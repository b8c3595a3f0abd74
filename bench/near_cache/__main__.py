"""`make bench NAME=near_cache`: a Zipf load through nutcracker, and through
quorate without and with the near cache; the instructions of a hit; and the server's commands at low rates.

    near_cache --build build                 writes bench/results/near_cache.md (7 minutes)
    near_cache --build build --mode quick    few keys and requests, into BUILD/bench-results
    near_cache --build build zipf            repeats this part and keeps the other results

The parts are zipf, instructions and steady. QUORATE_REFERENCE names an older program, for the part
steady. Everything runs on loopback of this machine, and ends with this program.
"""
import os
import sys

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "common"))
from parts import Run  # noqa: E402


def main():
    run = Run("near_cache", __doc__, uses=("side_by_side",))
    import near_cost
    import near_page
    import near_steady

    bench = near_cost.Bench(run.build)
    effort = (
        {"keys": 1_000_000, "warm_up": 4_000_000, "requests": 150_000, "rounds": 5}
        if run.full
        else {"keys": 10_000, "warm_up": 100_000, "requests": 10_000, "rounds": 1}
    )
    run.measure(
        {
            "zipf": lambda: bench.zipf(**effort),
            "instructions": lambda: bench.instructions(16_000 if run.full else 1600),
            "steady": lambda: near_steady.measure(bench.program, *((60, 60) if run.full else (1, 2))),
        },
        near_page.write,
    )


main()
