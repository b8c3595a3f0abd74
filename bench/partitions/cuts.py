"""The cuts, the clients that measure them, and the page of results."""
import itertools
import json
import os
import time
from concurrent.futures import ThreadPoolExecutor

from harness.resp import Resp
from stage import stage

SECONDS = 10
TIMEOUT = 0.25
KEYS = 10

INTRODUCTION = f"""# Pauses in partial partitions

`make bench NAME=partitions` drops the packets between single pairs of processes with nftables, for {SECONDS} s. The processes a, b and c decide
on failovers: sentinels, other primaries of the Redis Cluster, or proxies, of which a is the leader. Sentinel and Redis Cluster give up a silent
server after 1 s; quorate has its defaults. A `quorum` pool has three equal servers, and two of them stand for the primary and the replica.

Each of a, b and c has one client, unless it is cut off from a server. The client writes {KEYS} new keys at a time, and starts again after
{TIMEOUT} s without a reply. The pause is the longest time in which one client had no complete success. Clients of Sentinel and Redis
Cluster write to the primary directly, and are never cut off from it.
"""


def primary_is_unreached(service):
    service.cut((service.deciders[0], service.primary))
    time.sleep(3)
    service.replica.kill()


def replica_is_unreached(service):
    service.cut((service.deciders[0], service.replica))
    time.sleep(3)
    service.restart_empty(service.primary)


def servers_are_unreached(service):
    service.cut(*[(service.deciders[1], server) for server in service.servers])


def deciders_are_parted(service):
    service.cut(service.deciders[:2])


# The title, the fault, and the deciders that have a client.
CUTS = [
    ("a cannot reach the primary; then the replica dies", primary_is_unreached, (1, 2)),
    ("a cannot reach the replica; then the primary restarts empty", replica_is_unreached, (1, 2)),
    ("b cannot reach the servers", servers_are_unreached, (0, 2)),
    ("a and b cannot reach each other", deciders_are_parted, (0, 1, 2)),
]


def write_until(end, service, decider):
    """Returns the longest pause in seconds, and the acknowledged keys."""
    marks, acknowledged = [time.monotonic()], []
    numbers = itertools.count()
    while time.monotonic() < end:
        keys = [f"{service.tag}{decider.name}-{next(numbers)}" for _ in range(KEYS)]
        try:
            with Resp(service.address(decider), TIMEOUT) as client:
                if client.ask_all([("SET", key, "v") for key in keys]) == [b"OK"] * KEYS:
                    marks.append(time.monotonic())
                    acknowledged += keys
        except (OSError, EOFError):
            pass
        time.sleep(0.02)
    marks.append(time.monotonic())
    return max(later - earlier for earlier, later in zip(marks, marks[1:])), acknowledged


def count_lost(service, keys):
    """Returns None if the service does not answer the reads."""
    for _ in range(20):
        time.sleep(1)
        try:
            with Resp(service.address(service.deciders[2]), 10) as client:
                replies = client.ask_all([("GET", key) for key in keys])
            if set(replies) <= {b"v", None}:
                return replies.count(None)
        except (OSError, EOFError):
            pass
    return None


def measure(kind, cuts):
    rows = []
    for title, fault, with_client in cuts:
        with stage(kind) as service, ThreadPoolExecutor() as threads:
            service.begin()
            end = time.monotonic() + 1 + SECONDS
            clients = [threads.submit(write_until, end, service, service.deciders[one]) for one in with_client]
            time.sleep(1)
            fault(service)
            pauses, keys = zip(*[one.result() for one in clients])
            service.firewall.heal()
            keys = list(itertools.chain(*keys))
            rows.append(
                {"cut": title, "pause": max(pauses), "acknowledged": len(keys), "lost": count_lost(service, keys)}
            )
    return rows


def write(services, folder, kept):
    parts = {}
    for name, kind in services.items():
        if os.path.exists(path := os.path.join(kept, name + ".json")):
            with open(path, encoding="utf-8") as file:
                parts[kind.title] = json.load(file)
    if not parts:
        return
    lines = [INTRODUCTION]
    for title, _, _ in CUTS:
        rows = [
            f"| {service} | {row['pause']:.2f} | {row['acknowledged']:,} | "
            f"{'not readable' if row['lost'] is None else format(row['lost'], ',')} |"
            for service, part in parts.items()
            for row in part["values"]
            if row["cut"] == title
        ]
        if rows:
            lines += [
                f"## {title}",
                "",
                "| service | longest pause, s | writes acknowledged | lost |",
                "|---|--:|--:|--:|",
                *rows,
                "",
            ]
    lines.append(
        f"All processes ran on a machine with {os.cpu_count()} cores, at a load average of up to "
        f"{max(part['load'] for part in parts.values()):.1f}. Each row is a single run.\n"
    )
    with open(os.path.join(folder, "partitions.md"), "w", encoding="utf-8") as file:
        file.write("\n".join(lines))
    print("\n".join(lines))
