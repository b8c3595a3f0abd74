"""Measures a pool of one user and a pool of several in turn, under the same load, and writes users.md."""
import contextlib
import csv
import os
import statistics
import subprocess

from harness.shards import ShardsTest
from report import write_page
from setting import cpu_ns, setting

USERS = 8


class Pool(ShardsTest):
    workers = 1

    def runTest(self):
        """Does nothing: only the harness's setup and cleanup are used."""

    def build(self, _proxies, mode, users, **settings):
        self.users = users
        settings["users"] = "user default off\n" + "".join(
            f"user u{number} on >secret ~* +@read +@write +config|get\n" for number in range(users)
        )
        self.servers = self.shard_servers(copies=1 if mode == "none" else 2)[0]
        if mode == "none":
            self.proxy = self.found("a", {"backends": [self.servers[0].address], **settings})[0].proxy
        else:
            self.proxy = self.found_with_shards([self.servers], mode, **settings)[0].proxy
        return self

    def measure(self, command, programs, connections, pipeline, requests, keys):
        """Runs redis-benchmark `programs` times at once, each as another user if the pool has several."""
        host, port = self.proxy.host_and_port()
        groups = [self.proxy], [one.child for one in self.servers]
        before = [sum(map(cpu_ns, group)) for group in groups]
        loads = [
            subprocess.Popen(
                map(
                    str,
                    [
                        "redis-benchmark",
                        "-h",
                        host,
                        "-p",
                        port,
                        "--user",
                        f"u{number % self.users}",
                        "-a",
                        "secret",
                        "--csv",
                        "--precision",
                        3,
                        "-c",
                        connections,
                        "-P",
                        pipeline,
                        "-n",
                        requests // programs,
                        "-r",
                        keys,
                        "-d",
                        100,
                        "-t",
                        command,
                    ],
                ),
                stdout=subprocess.PIPE,
                text=True,
            )
            for number in range(programs)
        ]
        rows = [list(csv.DictReader(load.communicate()[0].splitlines()))[-1] for load in loads]
        proxy_us, servers_us = ((sum(map(cpu_ns, group)) - was) / requests / 1000 for group, was in zip(groups, before))
        return {
            "p50": statistics.median(float(row["p50_latency_ms"]) for row in rows),
            "proxy_us": proxy_us,
            "servers_us": servers_us,
        }


def compare(mode, loads, rounds, requests, keys=10_000, **settings):
    """Returns a row for each load, with the medians of the rounds for "one" user and for "several"."""
    rows = []
    with contextlib.ExitStack() as stack:
        pools = {
            name: stack.enter_context(setting(1, Pool, mode=mode, users=users, **settings))
            for name, users in (("one", 1), ("several", USERS))
        }
        for command, programs, connections, pipeline in loads:
            count = requests * min(pipeline, 8) // (4 if programs == 1 else 1)
            runs = {name: [] for name in pools}
            for number in range(rounds):
                for name in sorted(pools, reverse=number % 2 == 1):
                    runs[name].append(pools[name].measure(command, programs, connections, pipeline, count, keys))
            rows.append(
                {
                    "mode": mode,
                    "command": command.upper(),
                    "clients": programs * connections,
                    "pipeline": pipeline,
                    **{
                        name: {figure: statistics.median(run[figure] for run in every) for figure in every[0]}
                        for name, every in runs.items()
                    },
                }
            )
    return rows


def commands(**size):
    loads = [(command, *shape) for command in ("set", "get") for shape in ((1, 1, 1), (USERS, 6, 1), (USERS, 6, 16))]
    return [row for mode in ("none", "all") for row in compare(mode, loads, **size)]


def fills(**size):
    return compare(
        "none",
        [("get", 1, 1, 1), ("get", USERS, 6, 1)],
        **size,
        keys=1_000_000_000,
        near_cache_prefixes=["key:"],
        near_cache_admit_after=1,
    )


def table(rows):
    def both(row, figure, form):
        one, several = row["one"][figure], row["several"][figure]
        return f"{one:{form}} → {several:{form}} | {several / one:.2f}"

    return [
        "| mode | command | clients | pipeline | p50 ms | times | CPU µs of the proxy | times | CPU µs of the servers | times |",
        "|---|---|--:|--:|--:|--:|--:|--:|--:|--:|",
        *(
            f"| `{row['mode']}` | {row['command']} | {row['clients']} | {row['pipeline']} | {both(row, 'p50', '.3f')} | "
            f"{both(row, 'proxy_us', '.1f')} | {both(row, 'servers_us', '.1f')} |"
            for row in rows
        ),
        "",
    ]


def write(folder, kept):
    lines = [
        "# A pool of several users, beside a pool of one",
        "",
        f"`make bench NAME=users` wrote this page. Each pair of numbers is: one user → {USERS} users, among which the same "
        "clients are divided. The pools were measured in turn, and each number is the median of its rounds. The load "
        "is `redis-benchmark` with values of 100 bytes. The proxy has one worker, and the CPU time is that of one command.",
        "",
        "Several users cost more in two ways. Their commands no longer leave in one write. Under `all`, the ack round "
        "follows the reply, on the proxy's own connection, so a command takes two round trips to the primary.",
        "",
    ]
    write_page(
        os.path.join(folder, "users.md"),
        lines,
        {
            "commands": ("Commands", lambda _, it: table(it.commands)),
            "fills": (
                "Reads that each start a fill of the near cache, which has sync markers",
                lambda _, it: table(it.fills),
            ),
        },
        kept,
    )
