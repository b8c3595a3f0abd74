"""Measures what each mode costs: CPU time, latency and memory."""
import os
import statistics

import closed_loop
from harness import connect, wait_until
from harness.resp import Resp
from modes import MEMCACHED, REDIS, Modes, modes_of
from setting import cpu_ns
from stage import stage
from workloads import Workload

OPERATIONS = ("GET", "SET")
LOADS = [
    Workload("", protocol, operation, connections, pipeline)
    for protocol, connections, pipeline in (("redis", 10, 64), ("memcached", 50, 1))
    for operation in OPERATIONS
]


def medians(on, modes, rounds, measure):
    """Returns {mode: {figure: median}} of measure(mode). Each round begins with another mode."""
    samples = {mode: [] for mode in modes}
    for number in range(rounds):
        first = number % len(modes)
        for mode in modes[first:] + modes[:first]:
            samples[mode].append(on.with_all_copies(mode, lambda: measure(mode)))
    return {
        mode: {name: statistics.median(one[name] for one in rows) for name in rows[0]} for mode, rows in samples.items()
    }


def cpu_of_load(on, mode, workload, requests):
    groups = ([one.proxy for one in on.members], [one.child for one in on.servers(mode)])
    before = [sum(map(cpu_ns, group)) for group in groups]
    load = on.load(mode, workload, requests)
    proxy_us, servers_us = ((sum(map(cpu_ns, group)) - used) / requests / 1000 for group, used in zip(groups, before))
    return {
        "proxy_us": proxy_us,
        "servers_us": servers_us,
        "sum_us": proxy_us + servers_us,
        "rate": load.per_second,
        "p50": load.p50_ms,
    }


def cost(build, rounds, seconds):
    """Returns [{operation, connections, pipeline, modes: {mode: {figure: median}}}]."""
    rows = []
    with stage(Modes) as on:
        on.begin(build)
        for mode in REDIS + MEMCACHED:
            on.fill(mode)
        for workload in LOADS:
            batch = workload.connections * workload.pipeline
            requests = {}
            for mode in modes_of(workload):
                rate = cpu_of_load(on, mode, workload, 40 * batch)["rate"]
                requests[mode] = max(int(rate * seconds / batch), 10) * batch
            found = medians(
                on, modes_of(workload), rounds, lambda mode: cpu_of_load(on, mode, workload, requests[mode])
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
                f"{workload.operation}, pipeline {workload.pipeline}: "
                + ", ".join(f"{mode} {one['sum_us']:.1f} us" for mode, one in found.items()),
                flush=True,
            )
    return rows


def latency_of_one_client(on, build, mode, operation, requests):
    if mode in REDIS and operation == "SET":  # redis-benchmark rounds to 8 us
        _, p50, p99 = closed_loop.load(os.path.join(build, "quorum_load"), on.address(mode), requests, 1)
        return {"p50": p50 / 1000, "p99": p99 / 1000}
    protocol = "redis" if mode in REDIS else "memcached"
    load = on.load(mode, Workload("", protocol, operation, connections=1), requests)
    return {"p50": load.p50_ms, "p99": load.p99_ms}


def latency(build, rounds, requests):
    """Returns [{proxies, operation, modes: {mode: {p50, p99}}}], in milliseconds."""
    rows = []
    for names, modes in (("a", REDIS + MEMCACHED), ("abc", REDIS)):
        with stage(Modes) as on:
            on.begin(build, names, modes)
            for mode in modes:
                on.fill(mode)
            for operation in OPERATIONS:
                found = medians(
                    on, modes, rounds, lambda mode: latency_of_one_client(on, build, mode, operation, requests)
                )
                rows.append({"proxies": len(names), "operation": operation, "modes": found})
    return rows


def memcached_figure(server, name):
    with connect(server.address) as connection, connection.makefile("rb") as lines:
        connection.sendall(b"stats\r\n")
        return next(int(line.split()[2]) for line in lines if line.split()[1].decode() == name)


def used(mode, server):
    """Returns the server's bytes, without the replication backlog: that does not grow with keys."""
    if mode in MEMCACHED:
        return memcached_figure(server, "bytes")
    with Resp(server.address) as client:
        lines = client.ask("INFO", "memory").decode().splitlines()
    figures = dict(line.split(":") for line in lines if ":" in line)
    return int(figures["used_memory"]) - int(figures["mem_total_replication_buffers"])


def items(mode, server):
    if mode in MEMCACHED:
        return memcached_figure(server, "curr_items")
    with Resp(server.address) as client:
        return client.ask("DBSIZE")


def memory(build, keys):
    """Returns {mode: {servers per key, bytes per key in all of them}}."""
    found = {}
    with stage(Modes) as on:
        on.begin(build)
        for mode in REDIS + MEMCACHED:
            servers = on.servers(mode)
            copies = 3 if mode == "quorum" else len(on.groups[mode][0])
            before = sum(used(mode, one) for one in servers)
            on.fill(mode, keys)
            wait_until(
                lambda: sum(items(mode, one) for one in servers) >= 0.999 * copies * keys, f"the copies of {mode}"
            )
            found[mode] = {"copies": copies, "bytes": (sum(used(mode, one) for one in servers) - before) / keys}
    return found
