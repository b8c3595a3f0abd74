"""Writes byzantine.md."""
import os

from beside_quorum import SERVERS
from report import write_page

TARGET = 1.3  # times the p50 of a quorum pool, for GET and SET


def command_tables(rows):
    def both(row, figure, form):
        quorum, byzantine = row["quorum"][figure], row["byzantine"][figure]
        return f"{quorum:{form}} → {byzantine:{form}} | {byzantine / quorum:.2f}"

    def target(row):
        is_reached = row["byzantine"]["p50"] <= TARGET * row["quorum"]["p50"]
        return "" if row["command"] == "INCR" else f"{TARGET} " + ("reached" if is_reached else "**missed**")

    return [
        "| connections | command | p50 ms | times | target | p99 ms | times | commands a second | times |",
        "|--:|---|--:|--:|---|--:|--:|--:|--:|",
        *(
            f"| {row['connections']} | {row['command']} | {both(row, 'p50', '.3f')} | {target(row)} | "
            f"{both(row, 'p99', '.3f')} | {both(row, 'rate', ',.0f')} |"
            for row in rows
        ),
        "",
        "| connections | command | CPU µs of the proxies | times | CPU µs of the servers | times |",
        "|--:|---|--:|--:|--:|--:|",
        *(
            f"| {row['connections']} | {row['command']} | {both(row, 'proxies_us', '.1f')} | "
            f"{both(row, 'servers_us', '.1f')} |"
            for row in rows
        ),
        "",
    ]


def three_proxies(_, it):
    return [
        "The clients use one proxy, which forwards two thirds of the writes to the slots' owners.",
        "",
        *command_tables(it.three_proxies),
    ]


def memory(_, it):
    return [
        "| pool | bytes per key and copy | bytes per key | times |",
        "|---|--:|--:|--:|",
        *(
            f"| {name} | {size / SERVERS[name]:.0f} | {size:.0f} | {size / it.memory['quorum']:.2f} |"
            for name, size in it.memory.items()
        ),
        "",
    ]


def write(folder, kept):
    lines = [
        '# A pool with consistency = "byzantine", beside a quorum pool',
        "",
        "`make bench NAME=byzantine` wrote this page. Each pair of numbers is: a quorum pool of three servers → a "
        "byzantine pool of four. The pools were measured in turn, and each number is the median of its rounds. "
        "The load is `redis-benchmark` without pipelining, on 10,000 keys; values have 100 bytes, and each proxy "
        "has one worker. The CPU time is that of one command, and includes the pool's background work.",
        "",
        f"All servers, proxies and clients shared {os.cpu_count()} cores and loopback. So the servers of a pool "
        "waited for each other, and the fourth server's work shows as latency. With a machine for each server, "
        "they work at the same time.",
        "",
    ]
    write_page(
        os.path.join(folder, "byzantine.md"),
        lines,
        {
            "three_proxies": ("Three proxies", three_proxies),
            "one_proxy": ("One proxy", lambda _, it: command_tables(it.one_proxy)),
            "memory": ("Memory of the servers for a key of 16 bytes with a value of 100", memory),
        },
        kept,
    )
