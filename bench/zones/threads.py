"""The workers and the control thread under a pipelined load, without a delay between the hosts. Each
function returns {figure: value}."""
import collections
import contextlib
import os
import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import run
from network import BUILD, zones
from setting import KEYS, cpu_ns
from transactions import Calm


def pipelined_sets(addresses, clients, seconds, pipeline=16, keys=KEYS):
    """Returns the number of SETs."""
    done = run(os.path.join(BUILD, "commands_load"), "redis", "SET", clients, pipeline, keys, seconds, *addresses)
    if done.returncode != 0:
        raise SystemExit(done.stderr)
    return int(done.stdout.split()[0])


def totals(on):
    """Returns the CPU µs of the servers, and those of the voters."""
    return [sum(map(cpu_ns, group)) / 1000 for group in ([one.child for one in on.servers], on.proxies)]


def workers(program, rounds, seconds):
    """The clusters are measured in turn, and each number is the median of its rounds."""
    found = collections.defaultdict(list)
    with contextlib.ExitStack() as stack:
        clusters = {n: stack.enter_context(zones(program, apart_ms=0, workers=n, TIMES=Calm.TIMES)) for n in (1, 8)}
        for on in clusters.values():
            pipelined_sets(on.voter_addresses(), 50, 0)
        for clients in (20, 50) * rounds:
            servers_us = {}
            for count, on in clusters.items():
                before = totals(on)
                sets = pipelined_sets(on.voter_addresses(), clients, seconds)
                servers_us[count], voters_us = ((b - a) / sets for a, b in zip(before, totals(on)))
                found[f"{clients} clients, workers = {count}: the servers' µs"].append(servers_us[count])
                found[f"{clients} clients, workers = {count}: the proxies' µs"].append(voters_us)
            found[f"{clients} clients: the servers' µs, 8 workers to 1"].append(servers_us[8] / servers_us[1])
    return {figure: statistics.median(values) for figure, values in found.items()}


def control_seconds(proxy):
    """Returns the time for which the control thread has run, and that for which it has waited for a core."""
    return [int(word) / 1e9 for word in Path(f"/proc/{proxy.pid}/schedstat").read_text().split()[:2]]


def slow_down(on, proxy):
    """Leaves one core to the control thread and a busy loop, which takes most of it."""
    own, *others = os.sched_getaffinity(0)
    for child in on.proxies + on.children:
        for task in os.listdir(f"/proc/{child.pid}/task"):
            os.sched_setaffinity(int(task), others)
    for pid in (proxy.pid, on.spawn(["sh", "-c", "while :; do :; done"], on.path("loop.log")).pid):
        os.sched_setaffinity(pid, [own])
    os.setpriority(os.PRIO_PROCESS, proxy.pid, 15)  # in Linux, of one thread
    return others


def saturate(program, is_leader, pipeline, seconds):
    with zones(program, apart_ms=0) as on, ThreadPoolExecutor() as threads:
        sidecars = [on.sidecar().address() for _ in range(6)]
        leader = on.leader(on.voters)
        proxy = next(one for one in on.voters if (one is leader) == is_leader).proxy
        term = proxy.metric("quorate_raft_term")
        cores = slow_down(on, proxy)
        threads.submit(os.sched_setaffinity, 0, cores).result()
        before, began, longest = control_seconds(proxy), time.monotonic(), 0
        load = threads.submit(pipelined_sets, sidecars, 60, seconds, pipeline, 1_000_000)
        while not load.done():
            asked = time.monotonic()
            proxy.get("/readyz")
            longest = max(longest, time.monotonic() - asked)
            time.sleep(0.1)
        took = time.monotonic() - began
        ran, waited = (b - a for a, b in zip(before, control_seconds(proxy)))
        return {
            "SETs a second": str(load.exception()) if load.exception() else load.result() / took,
            "the thread runs, %": 100 * ran / took,
            "it runs or waits for the core, %": 100 * (ran + waited) / took,
            "longest reply of its admin port, ms": 1000 * longest,
            "elections": int(max(one.proxy.metric("quorate_raft_term") for one in on.voters) - term),
        }


def control_thread(program, seconds):
    return {
        f"{role}, pipelines of {pipeline}: {figure}": value
        for role, pipeline in (("leader", 16), ("leader", 1000), ("follower", 1000))
        for figure, value in saturate(program, role == "leader", pipeline, seconds).items()
    }
