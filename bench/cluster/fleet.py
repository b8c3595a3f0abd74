"""Measures what many backends cost a proxy that has no clients: the time until it is ready, its CPU
time, and the size of its pages."""
import contextlib
import os
import time

from harness import HOST, free_port, wait_until
from harness.shards import ShardsTest
from stage import Stage, stage

# (backends, pools, consistency, voters). No voters means one proxy that is alone.
FLEETS = [
    (1000, 1, "none", 3),
    (1000, 250, "none", 3),
    (1000, 250, "none", 0),
    (100, 1, "none", 3),
    (200, 1, "all", 3),
    (200, 1, "quorum", 3),
]
ADDRESSES = 16  # a Redis listens on at most this many


class Fleet(Stage, ShardsTest):
    TIMES = {}  # the defaults


def shared_servers(on, count):
    """Returns `count` addresses of a few real servers."""
    hosts = [HOST] + [f"{HOST.rsplit('.', 1)[0]}.{last}" for last in range(1, ADDRESSES + 1)]
    hosts = list(dict.fromkeys(hosts))[:ADDRESSES]
    ports = [on.redis("--hz", "1", "--bind", *hosts).port for _ in range(0, count, ADDRESSES)]
    return [f"{host}:{port}" for host in hosts for port in ports][:count]


def start_proxies(on, pools, voters):
    """Returns the proxies, and the seconds until the last one was ready."""
    if voters:
        on.other_pools = pools
        listen = {name: f"{HOST}:{free_port()}" for name in "abcde"[:voters]}
        founders = [f"{name}={address}" for name, address in listen.items()]
        members = [on.member(name, pools["p"], listen=address, bootstrap=founders) for name, address in listen.items()]
        began = time.monotonic()
        proxies = [one.start().proxy for one in members]
    else:
        config = on.config(pools, top={"workers": 1})
        began = time.monotonic()
        proxies = [on.quorate_with(config, ready=False)]
    for one in proxies:  # a faster poll would be a load of its own
        wait_until(lambda: one.get("/readyz")[0] == 200 or time.sleep(0.1), "/readyz", 60)
    return proxies, time.monotonic() - began


def is_complete(proxy):
    return all(backend["in_use"] for pool in proxy.status()["pools"] for backend in pool["backends"])


def cpu_seconds(proxy):
    total = 0
    for task in os.listdir(f"/proc/{proxy.pid}/task"):
        with contextlib.suppress(OSError), open(f"/proc/{proxy.pid}/task/{task}/schedstat") as file:
            total += int(file.read().split()[0])
    return total / 1e9


def page(proxy, path):
    """Returns the bytes of a page, and the CPU seconds for it."""
    before = cpu_seconds(proxy)
    size = len(proxy.get(path)[1].encode())
    return size, cpu_seconds(proxy) - before


def measure_one(backends, pools, consistency, voters, seconds):
    """Pools with copies need a server for each backend."""
    with stage(Fleet) as on:
        if consistency == "none":
            servers = shared_servers(on, backends)
        else:
            servers = [on.shard_server("--hz", "2").address for _ in range(backends)]
        if consistency in ("async", "all"):
            servers = [{"address": one, "shard": f"s{at // (2 * pools)}"} for at, one in enumerate(servers)]
        proxies, ready = start_proxies(
            on,
            {f"p{at or ''}": {"backends": servers[at::pools], "consistency": consistency} for at in range(pools)},
            voters,
        )
        wait_until(lambda: is_complete(proxies[0]) or time.sleep(1), "all servers to be in use", 120)
        time.sleep(3)  # the run_ids of the servers reach the map
        before, began = [cpu_seconds(one) for one in proxies], time.monotonic()
        time.sleep(seconds)
        idle = [(cpu_seconds(one) - then) / (time.monotonic() - began) for one, then in zip(proxies, before)]
        return {
            "backends": backends,
            "pools": pools,
            "consistency": consistency,
            "voters": voters,
            "ready": ready,
            "idle": max(idle),
            "metrics": page(proxies[0], "/metrics"),
            "status": page(proxies[0], "/api/v1/status"),
        }


def measure(fleets, seconds):
    return [measure_one(*one, seconds) for one in fleets]
