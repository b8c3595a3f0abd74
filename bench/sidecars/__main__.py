"""`make bench NAME=sidecars`: what a fleet of sidecars costs its servers and its voters, beside as many twemproxies.

    sidecars --build build                 everything; writes bench/results/sidecars.md (25 minutes)
    sidecars --build build --mode quick    up to 10 sidecars, into BUILD/bench-results
    sidecars --build build jobs waiters    repeats these parts and keeps the other results

QUORATE_REFERENCE may name an older program. Each part then measures that program, too: 40 minutes.
Everything runs on loopback of this machine, and ends with this program. The machine should be quiet:
the dials of a failover are the failed connects that its kernel counts.
"""
import os
import resource
import sys

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "common"))
from parts import Run  # noqa: E402


def main():
    run = Run("sidecars", __doc__, uses=("cluster",))
    import jobs
    import large_values
    import operations
    import sidecars_page
    import simulated
    import standing_cost
    import unix_socket
    from sidecar_fleet import PROGRAMS

    resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
    sizes = (1, 10, 100, 200) if run.full else (1, 10)
    seconds = 20 if run.full else 4
    period = 30 if run.full else 4  # has one round of a `quorum` pool's ownership check

    def of_each(measure, *arguments):
        return lambda: {name: measure(program, *arguments) for name, program in PROGRAMS.items()}

    run.measure(
        {
            "standing": lambda: standing_cost.side_by_side(sizes, seconds),
            "lent": of_each(standing_cost.lent_connections),
            "churn": of_each(standing_cost.pod_churn, sizes[:3][-1], period),
            "jobs": of_each(jobs.in_all, sizes[:3], seconds),
            "waiters": of_each(jobs.in_quorum, 50 if run.full else 10, period),
            "operations": of_each(operations.measure, sizes[-1]),
            "largest": lambda: operations.measure(PROGRAMS["new"], 500 if run.full else 20),
            "simulated": lambda: simulated.measure(
                PROGRAMS["new"], os.path.join(run.build, "observer_load"), 5000 if run.full else 200, seconds
            ),
            "unix_socket": of_each(unix_socket.measure),
            "large_values": of_each(large_values.measure, seconds),
        },
        sidecars_page.write,
    )


main()
