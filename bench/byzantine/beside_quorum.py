"""Measures both pools in turn. Each has its own proxies and servers, so that the CPU time of its
sweeps counts for itself."""
import base64
import contextlib
import os
import statistics

from cost import measure_one
from harness import wait_until
from memory import used
from setting import benchmark, fill, setting
from transactions import Calm

SERVERS = {"quorum": 3, "byzantine": 4}


class OnePool(Calm):
    def build(self, proxies, consistency):
        self.quorum_servers = [self.redis() for _ in range(SERVERS[consistency])]
        key = {"mac_key": base64.b64encode(os.urandom(32)).decode()} if consistency == "byzantine" else {}
        self.serve(proxies, [one.address for one in self.quorum_servers], consistency=consistency, **key)
        wait_until(
            lambda: sum(one.proxy.status()["pools"][0]["replication"]["sweep"]["in_sync"] for one in self.members)
            == 4096,
            "all slots to have their owners",
            60,
        )
        self.address = self.members[0].proxy.address()
        return self


def commands(proxies, rounds, seconds, keys):
    """Returns [{command, connections, and for each consistency the medians of the rounds}]."""
    rows = []
    with contextlib.ExitStack() as stack:
        pools = {name: stack.enter_context(setting(proxies, OnePool, consistency=name)) for name in SERVERS}
        for on in pools.values():
            fill(on.address, keys)
            benchmark(on.address, "INCR", 3 * keys, keys=keys)  # creates nearly all counters
        for connections in (1, 50):
            for command in ("GET", "SET", "INCR"):
                few = 200 + 20 * connections
                rate, *_ = benchmark(pools["byzantine"].address, command, few, connections, keys=keys)
                requests = max(few, int(rate * seconds))
                runs = {name: [] for name in pools}
                for number in range(rounds):
                    for name in sorted(pools, reverse=number % 2 == 1):
                        runs[name].append(measure_one(pools[name], "p", command, requests, 1, connections, keys))
                rows.append(
                    {
                        "command": command,
                        "connections": connections,
                        **{
                            name: {figure: statistics.median(run[figure] for run in every) for figure in every[0]}
                            for name, every in runs.items()
                        },
                    }
                )
    return rows


def memory(keys):
    """Returns {consistency: bytes per key, on all servers together}."""
    found = {}
    for name in SERVERS:
        with setting(1, OnePool, consistency=name) as on:
            before = sum(map(used, on.quorum_servers))
            fill(on.address, keys)
            found[name] = (sum(map(used, on.quorum_servers)) - before) / keys
    return found
