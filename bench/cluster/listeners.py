"""Measures the proxy's CPU time for a GET from a client on TCP, and from one on a unix socket."""
import statistics

from fleet import cpu_seconds
from harness import HOST, free_port, run
from stage import stage

REQUESTS = 50_000


def measure(rounds):
    """Returns {clients: {listener: CPU seconds for one GET}}. The server is always on TCP."""
    with stage() as on:
        port, path = free_port(), on.path("pool.sock")
        proxy = on.quorate(
            {"p": {"backends": [on.redis().address], "listen": [f"{HOST}:{port}", f"unix:{path}"]}}, workers=1
        )
        listeners = {"tcp": ["-h", HOST, "-p", port], "unix": ["-s", path]}

        def cost(clients, listener):
            before = cpu_seconds(proxy)
            run("redis-benchmark", *listeners[listener], "-c", clients, "-n", REQUESTS, "-t", "get").check_returncode()
            return (cpu_seconds(proxy) - before) / REQUESTS

        results = {}
        for clients in (1, 50):
            costs = [{listener: cost(clients, listener) for listener in listeners} for _ in range(rounds)]
            results[clients] = {listener: statistics.median(one[listener] for one in costs) for listener in listeners}
        return results
