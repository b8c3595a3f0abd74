"""`make bench NAME=tls`: measures the price of TLS, beside HAProxy, stunnel and a pool without TLS.

    tls --build build                    everything; writes bench/results/tls.md (8 minutes)
    tls --build build --mode quick       three short rounds into BUILD/bench-results
    tls --build build get memory         repeats these parts and keeps the other results

QUORATE_BEFORE names a program from before TLS, for the part `plain`. Everything runs on loopback of
this machine, and ends with this program. The results are saved in BUILD/bench-tls.
"""
import os
import sys

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "common"))
from parts import Run  # noqa: E402


def main():
    run = Run("tls", __doc__, uses=("quorum", "side_by_side"))
    import measures
    import tls_page
    from contenders import Stage

    stage = Stage(run.build, *(15, 400) if run.full else (3, 100))
    parts = {
        "get": lambda: measures.get(stage),
        "pipelines": lambda: measures.pipelines(stage),
        "large": lambda: measures.large(stage),
        "connections": lambda: measures.connections(stage),
        "memory": lambda: measures.memory(stage, 400 if run.full else 100),
        "crowds": lambda: measures.crowds(stage, 10_000 if run.full else 500),
        "plain": lambda: measures.plain(stage, 3 if run.full else 1),
    }
    run.measure(parts, lambda results, kept: tls_page.write(results, kept, stage))


main()
