"""`make bench NAME=zones`: a pool with consistency = "quorum", with a delay between all hosts.

    zones --build build                  writes bench/results/zones.md (9 minutes)
    zones --build build --mode quick     a short round into BUILD/bench-results
    zones --build build hot_key reads    repeats these parts and keeps the other results

QUORATE_REFERENCE may name another build of quorate. The page then has ratios to that program.

Everything runs on loopback of this machine, with the harness of the integration tests, and ends
with this program.
"""
import os
import sys

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "common"))
from parts import Run  # noqa: E402


def compared(measure, *arguments, **options):
    """Returns a part that calls measure(program, …) for the reference and for this program."""
    programs = {"reference": os.environ.get("QUORATE_REFERENCE"), "this program": os.environ["QUORATE"]}
    return lambda: {name: measure(program, *arguments, **options) for name, program in programs.items() if program}


def main():
    run = Run("zones", __doc__, uses=("shards", "quorum", "cluster", "side_by_side"))
    from harness.cluster import ClusterTest

    ClusterTest.TIMES = {}  # the defaults
    import hot_key
    import one_client
    import threads
    import zones_page

    seconds, count = (8, 9) if run.full else (1, 3)
    parts = {
        "hot_key": compared(hot_key.rates, seconds / 4),
        "others": lambda: {"a second": hot_key.others(seconds / 4)},
        "open_loop": compared(hot_key.open_loop, seconds),
        "overload": compared(hot_key.overload, hot_key.INCR, seconds, 900, apart_ms=40),
        "overload_alone": compared(hot_key.overload, hot_key.PUBLISHER, seconds, 60),
        "pipelines": compared(one_client.pipelines, count),
        "reads": compared(hot_key.reads, seconds / 2),
        "far_server": compared(one_client.far_server, 50 * count),
        "far_voter": compared(one_client.far_voter, 10 * count, 2 * seconds),
        "new_sidecar": compared(one_client.new_sidecar, 100 if run.full else 15),
        "modes": lambda: one_client.modes(count),
        "workers": compared(threads.workers, count // 3, seconds / 6),
        "control_thread": compared(threads.control_thread, seconds * 0.6),
    }
    run.measure(parts, zones_page.write)


main()
