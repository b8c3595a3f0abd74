"""Measures the near cache. Each proxy has one thread for clients, and stands before one server."""
import os
import re
import statistics

from children import make_work_folder, run_tool
from harness.resp import Resp
from peers import Server, start_proxy
from placement import Placement

CONNECTIONS = 50
PIPELINE = 16
NEAR_CACHE = 'near_cache_prefixes = ["key:"]\n'
PROXIES = {
    "nutcracker": ("nutcracker", {}),
    "quorate": ("quorate", {}),
    "quorate with the near cache": ("quorate", {"settings": NEAR_CACHE}),
}
# Under callgrind the program is so slow that it would send a PING after every few hits.
COUNTED_CACHE = NEAR_CACHE + 'near_cache_max_staleness = "10s"\nnear_cache_admit_after = 1\n'
COUNTED = {
    "PING, no lists": ("", "PING"),
    "GET, no lists": ("", "GET key:1"),
    "a hit": (COUNTED_CACHE, "GET key:1"),
    "GET of a key outside the list": (COUNTED_CACHE, "GET other:1"),
}


class Bench:
    def __init__(self, build):
        self.program = os.path.join(build, "quorate")
        self.load = os.path.join(build, "zipf_load")
        self.folder = make_work_folder()
        self.placement = Placement()
        self.placement.pin_self()

    def _server(self, keys):
        server = Server(self.folder, "redis", 0, "--enable-debug-command", "yes")
        direct = Resp(f"127.0.0.1:{server.port}")
        direct.ask_all([("DEBUG", "POPULATE", keys, "key", 100), ("DEBUG", "POPULATE", 2, "other", 100)])
        return server, direct

    def zipf(self, keys, warm_up, requests, rounds):
        """Returns rows with the medians of the rounds."""
        server, direct = self._server(keys)
        seeds = iter(range(1, 1 << 30))

        def calls(name):
            found = re.search(rf"cmdstat_{name}:calls=(\d+)", direct.ask("INFO", "commandstats").decode())
            return int(found[1]) if found else 0

        def load(proxy, writes, pipeline, count):
            return run_tool(
                [
                    self.load,
                    f"127.0.0.1:{proxy.port}",
                    *map(str, (keys, writes, CONNECTIONS, pipeline, count, next(seeds))),
                ]
            )

        def measure(proxy, writes, pipeline):
            count = requests * (1 if pipeline == 1 else 4)
            levels = lambda: (proxy.child.cpu_ns(), server.child.cpu_ns(), calls("get"), calls("pttl"))  # noqa: E731
            before = levels()
            gets, p50, p99 = map(float, load(proxy, writes, pipeline, count).split())
            own, served, arrived, fills = (now - then for now, then in zip(levels(), before))
            return {
                "proxy_us": own / count / 1000,
                "server_us": served / count / 1000,
                "p50_us": p50,
                "p99_us": p99,
                "hits": 1 - (arrived - fills) / gets,
                "arrived": arrived / gets,
            }

        rows = []
        for writes in (1, 50):
            # Each proxy has its own stretch of time: a cache that waits for the others gets cold.
            for name, (kind, more) in PROXIES.items():
                proxy = start_proxy(kind, self.folder, "redis", [server], self.program, **more)
                self.placement.pin_proxy(proxy.child)
                load(proxy, writes, 64, warm_up if more else requests)
                for pipeline in (PIPELINE, 1):
                    runs = [measure(proxy, writes, pipeline) for _ in range(rounds)]
                    rows.append(
                        {
                            "writes": writes,
                            "pipeline": pipeline,
                            "proxy": name,
                            **{key: statistics.median(run[key] for run in runs) for key in runs[0]},
                        }
                    )
                proxy.child.stop()
        direct.close()
        server.child.stop()
        return {"keys": keys, "rounds": rounds, "placement": self.placement.describe(), "rows": rows}

    def instructions(self, requests):
        """Returns {case: instructions per request}, from the difference of two runs."""
        server, direct = self._server(2)

        def count(settings, command, how_many):
            out = os.path.join(self.folder, "callgrind.out")
            proxy = start_proxy(
                "quorate",
                self.folder,
                "redis",
                [server],
                self.program,
                ["valgrind", "--tool=callgrind", f"--callgrind-out-file={out}"],
                settings=settings,
            )
            with Resp(f"127.0.0.1:{proxy.port}") as client:
                for _ in range(how_many // PIPELINE):
                    client.ask_all([command.split()] * PIPELINE)
            proxy.child.stop()
            with open(out, encoding="ascii", errors="replace") as file:
                return int(re.search(r"^totals: (\d+)", file.read(), re.M)[1])

        counts = {
            name: (count(*case, 5 * requests) - count(*case, requests)) / (4 * requests)
            for name, case in COUNTED.items()
        }
        direct.close()
        server.child.stop()
        return counts
