"""Writes the results as Markdown."""
import json
import os

from contenders import ALL
from drilling import FAULTS, RATE, SECONDS

INTRODUCTION = f"""# The same drills against Redis Sentinel, Redis Cluster and quorate

`make bench NAME=drills` runs `quorate drill run` once for each row, with `--endpoint` for Sentinel and Redis Cluster. The
faults are real, and last {SECONDS} s. The canaries send at most {RATE} commands per second, and look for every acknowledged
write when the service has healed. A pause is the longest time in which a key had no successful command.

| service | servers | the fault hits |
|---|---|---|
| Redis Sentinel | a primary, a replica and three sentinels | the primary |
| Redis Sentinel, `min-replicas-to-write` | a primary, two replicas and three sentinels; a primary takes writes only while a replica lags at most 1 s | the primary |
| Redis Cluster | three primaries with one replica each | one primary, and so a third of the keys |
| quorate, `async` and `all` | a primary and a replica behind three proxies | the primary |
| quorate, `quorum` | three servers behind three proxies | one server, which has a copy of every key |

Each service gives up a silent server after 1 s (`down-after-milliseconds`, `cluster-node-timeout`, `busy_timeout`). The
servers of Sentinel and Redis Cluster have `appendonly yes`, and those of quorate restart without it. No pool has `bounded_loss`.
All traffic to the servers passes the same relay, which makes the cuts.

These differences remain:

- quorate gives up a server that refuses connections sooner than a silent one. Sentinel and Redis Cluster wait 1 s for both.
- A canary waits 2 s for a reply, and only then looks for another server. So with Sentinel and Redis Cluster, a pause for a
  stopped server is rounded up to a multiple of 2 s. A client with a shorter timeout would wait less.
- A server that is cut off is still reached by clients. With Sentinel and Redis Cluster, all canaries reach it. With quorate, one
  proxy is on the server's side of the cut. Every third command goes to it; in a `quorum` pool, that command fails after 1 s.
- The canaries ask a Sentinel for the primary again only after a failure. A client that subscribes to `+switch-master` would
  leave the old primary at the failover, and lose only the writes until then.
- A drill lasts until its service has healed, so the numbers of acknowledged writes differ.
"""


def write(folder, kept):
    rows, loads = [], []
    for name in ALL:
        path = os.path.join(kept, name + ".json")
        if os.path.exists(path):
            with open(path, encoding="utf-8") as file:
                part = json.load(file)
            rows += part["values"]
            loads.append(part["load"])
    if not rows:
        return
    lines = [INTRODUCTION]
    for fault, title in FAULTS.items():
        found = [
            f"| {row['service']} | {row['acknowledged']:,} | **{row['lost']:,}** | "
            f"{row['unchecked']:,} | {row['pause_ms']:,.0f} | {row['errors']:,} | {row['unknown']:,} |"
            for row in rows
            if row["fault"] == fault
        ]
        if found:
            lines += [
                f"## A server: {title}",
                "",
                "| service | writes acknowledged | lost | not checked | longest pause, ms | errors | unknown |",
                "|---|--:|--:|--:|--:|--:|--:|",
                *found,
                "",
            ]
    lines.append(
        f"All processes ran on loopback of a machine with {os.cpu_count()} cores, at a load average of up to "
        f"{max(loads):.1f}. Each row is a single run, so small differences mean nothing.\n"
    )
    with open(os.path.join(folder, "drills.md"), "w", encoding="utf-8") as file:
        file.write("\n".join(lines))
    print("\n".join(lines))
