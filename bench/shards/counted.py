"""Counts the instructions and system calls of the proxy's worker thread per request, by callgrind.
The other threads do not handle requests: their work grows with time, and valgrind stretches time.

With one client and one shard, every turn of the loop has the same work. Two counts then differ only
by the timers that run meanwhile, so the machine must be quiet. With many clients, the figures depend
on how many requests a turn happens to find."""
import glob
import os
import re
from unittest import mock

import harness
from harness import QUORATE, run
from modes import MEMCACHED, Modes, modes_of
from prices import medians
from stage import stage
from workloads import Workload

MODES = ("none", "async", "all", *MEMCACHED)
LOADS = [
    Workload("", "redis", "GET", 1),
    Workload("", "redis", "SET", 1),
    Workload("", "redis", "MGET", 1),
    Workload("", "redis", "GET", 1, 16),
    Workload("", "redis", "GET", 50),
    Workload("", "redis", "SET", 50, 16),
    Workload("", "memcached", "GET", 1),
    Workload("", "memcached", "SET", 1),
]
LONG_TIMEOUTS = {"election_timeout": "2s", "heartbeat_interval": "200ms", "probe_timeout": "2s", "probe_interval": "2s"}


def count(on, mode, workload, requests):
    """Returns the instructions and calls per request. The worker is the busiest thread, apart from
    the first."""
    pid = on.members[0].proxy.pid

    def tell(word):
        done = run("vgdb", f"--vgdb-prefix={on.path('vgdb')}", f"--pid={pid}", word)
        if done.returncode != 0:
            raise AssertionError(f"callgrind does not obey: {done.stdout}{done.stderr}")

    tell("zero")
    on.load(mode, workload, requests)
    tell("dump")
    threads = []
    for path in glob.glob(on.path("callgrind.out.*")):
        with open(path, encoding="ascii", errors="replace") as file:
            totals = re.search(r"^totals: (\d+) (\d+)", file.read(), re.M)
        os.unlink(path)
        if totals and not path.endswith("-01"):
            threads.append((int(totals.group(1)), int(totals.group(2))))
    return {name: total / requests for name, total in zip(("instructions", "calls"), max(threads))}


def measure(build, rounds, share):
    """Returns [{operation, connections, pipeline, modes: {mode: {instructions, calls}}}]. `share`
    scales the requests."""
    rows = []
    with mock.patch.object(harness, "TIME_FACTOR", 10), stage(Modes) as on:
        on.TIMES = LONG_TIMEOUTS
        on.program = on.write(
            "under-callgrind",
            "#!/bin/sh\nexec valgrind --tool=callgrind "
            "--fair-sched=yes --separate-threads=yes --collect-systime=yes "
            f"--vgdb-prefix='{on.path('vgdb')}' "
            f"--callgrind-out-file='{on.path('callgrind.out')}' '{QUORATE}' \"$@\"\n",
        )
        os.chmod(on.program, 0o700)
        # Under callgrind, ordinary commands would enter the slow log.
        on.begin(build, modes=MODES, count=1, connect_timeout="10s", busy_timeout="60s", slowlog_log_slower_than="10s")
        for mode in MODES:
            on.fill(mode)
        for workload in LOADS:
            batch = workload.connections * workload.pipeline
            wanted = 300 if workload.operation == "MGET" else 2000 if batch == 1 else 16_000
            requests = max(int(share * wanted) // batch, 1) * batch
            modes = tuple(mode for mode in modes_of(workload) if mode in MODES)
            for mode in modes:
                on.load(mode, workload, 4 * batch)  # buffers and tables grow
            found = medians(
                on, modes, rounds if workload.connections == 1 else 1, lambda mode: count(on, mode, workload, requests)
            )
            rows.append(
                {
                    "operation": workload.operation,
                    "connections": workload.connections,
                    "pipeline": workload.pipeline,
                    "modes": found,
                }
            )
            print(
                f"{workload.operation}, {workload.connections} clients, pipeline {workload.pipeline}: "
                + ", ".join(f"{mode} {one['instructions']:.0f}" for mode, one in found.items()),
                flush=True,
            )
    return rows
