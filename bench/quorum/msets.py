"""Measures the CPU time and the servers' commands of an MSET of 10 keys, beside a pipelined SET."""
import statistics

from harness.resp import Resp
from setting import KEYS, benchmark, cpu_ns, fill, reference, setting, settle
from transactions import Calm

CASES = {  # the command, the pipeline, the connections, and the number of keys from which it draws
    "SET of the reference, pipeline 16": ("SET", 16, 20, KEYS),
    "SET, pipeline 16": ("SET", 16, 20, KEYS),
    "MSET, 50 clients": ("MSET", 1, 50, KEYS),
    "MSET, pipeline 16": ("MSET", 16, 20, KEYS),
    "MSET of new keys, 50 clients": ("MSET", 1, 50, 1_000_000_000),
}


def measure_one(on, requests, operation, pipeline, connections, keys):
    proxy, servers = on.members[0].proxy, [one.child for one in on.quorum_servers]
    with Resp(on.quorum_servers[0].address) as server:
        server.ask("CONFIG", "RESETSTAT")
        before = cpu_ns(proxy), sum(map(cpu_ns, servers))
        benchmark(proxy.address(), operation, requests, connections, pipeline, keys)
        after = cpu_ns(proxy), sum(map(cpu_ns, servers))
        lines = server.ask("INFO", "commandstats").decode().splitlines()[1:]
    calls = {line.split(":")[0]: int(line.split("calls=")[1].split(",")[0]) for line in lines}
    inner = sum(int(line.split("usec=")[1].split(",")[0]) for line in lines if not line.startswith("cmdstat_evalsha"))
    return {
        "inner_us": inner / requests,
        "proxy_us": (after[0] - before[0]) / requests / 1000,
        "servers_us": (after[1] - before[1]) / requests / 1000,
        "scripts": calls["cmdstat_evalsha"] / requests,
        "commands": sum(calls.values()) / requests,
    }


def measure(rounds, requests):
    """Returns {case: figures}, medians of the rounds. The counts are those of one server."""
    with setting(1, reference(Calm) or Calm) as base, setting(1, Calm) as on:
        for one in base, on:
            settle(one)
            fill(one.members[0].proxy.address())
        runs = [
            {
                name: measure_one(
                    base if "reference" in name else on, requests * (20 if case[0] == "SET" else 1), *case
                )
                for name, case in CASES.items()
            }
            for _ in range(rounds)
        ]
    return {
        name: {figure: statistics.median(run[name][figure] for run in runs) for figure in runs[0][name]}
        for name in CASES
    }
