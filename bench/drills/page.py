"""Writes the results as Markdown."""
import json
import os

from contenders import ALL
from drilling import FAULTS, RATE, SECONDS

INTRODUCTION = f"""# The same drills against Redis Sentinel, Redis Cluster and quorate

`make bench-drills` runs `quorate drill run` once for each row, with `--endpoint` for Sentinel and Redis Cluster. The
faults are real, and last {SECONDS} s. The canaries send at most {RATE} commands per second, and look for every acknowledged
write when the service has healed. A pause is the longest time in which a key had no successful command.

| service | servers | the fault hits |
|---|---|---|
| Redis Sentinel | a primary, a replica and three sentinels | the primary |
| Redis Cluster | three primaries with one replica each | one primary, and so a third of the keys |
| quorate, `async` and `all` | a primary and a follower behind three proxies | the primary |
| quorate, `quorum` | three servers behind three proxies | one server, which has a copy of every key |

Each service gives up a silent server after 1 s (`down-after-milliseconds`, `cluster-node-timeout`, `busy_timeout`). The
servers of Sentinel and Redis Cluster have `appendonly yes`; none has `min-replicas-to-write`, and no pool has `bounded_loss`.
A server that is cut off is still reached by clients. With quorate, one of the proxies is on that server's side of the cut.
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
        found = [f"| {row['service']} | {row['acknowledged']:,} | **{row['lost']:,}** | "
                 f"{row['unchecked']:,} | {row['pause_ms']:,.0f} | {row['errors']:,} | {row['unknown']:,} |"
                 for row in rows if row["fault"] == fault]
        if found:
            lines += [f"## A server: {title}", "",
                      "| service | writes acknowledged | lost | not checked | longest pause, ms | errors | unknown |",
                      "|---|--:|--:|--:|--:|--:|--:|", *found, ""]
    lines.append(f"All processes ran on loopback of a machine with {os.cpu_count()} cores, at a load average of up to "
                 f"{max(loads):.1f}. Each row is a single run, so small differences mean nothing.\n")
    with open(os.path.join(folder, "drills.md"), "w", encoding="utf-8") as file:
        file.write("\n".join(lines))
    print("\n".join(lines))
