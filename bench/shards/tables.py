"""Writes the results as Markdown, with the verdict on each target."""
import os

from report import middle, write_page
from setting import percentile

SAME = 1.02  # two counts differ by the timers that run meanwhile
ALL_AGAINST_ASYNC = 1.3
ALL_AGAINST_QUORUM = 0.5
FAILOVER_SECONDS = 1.0
MIN_COPIES_SECONDS = 1.5
OUTCOMES = ("additions", "acknowledged", "refused", "unknown", "lost", "there though refused")


def write(folder, kept):
    lines = [
        "# Pools with replicas: lost writes, cost and failover times",
        "",
        f"All processes ran on loopback of a shared machine with {os.cpu_count()} cores. Times "
        "vary between runs, so compare only rows of the same table, which were measured in "
        "turn. Each proxy has one worker. Keys have 16 bytes, and values 100. A pool has three "
        "servers (`none`, `quorum`), or three shards of two servers (`async`, `all`).",
        "",
    ]
    write_page(os.path.join(folder, "shards.md"), lines, SECTIONS, kept)


def table(head, rows):
    return [
        f"| {' | '.join(head)} |",
        "|---" * len(head) + "|",
        *(f"| {' | '.join(str(cell) for cell in row)} |" for row in rows),
        "",
    ]


def target(words, is_reached, found):
    return [f"Target: {words}. {'Reached' if is_reached else '**Missed**'}: {found}.", ""]


def total(rows, figure):
    return sum(row[figure] for row in rows)


def by_fault(rows, figures):
    groups = {}
    for row in rows:
        groups.setdefault(row["fault"], []).append(row)
    groups["sum"] = rows
    return table(
        ("fault", "times", *figures),
        [(name, len(group), *(total(group, figure) for figure in figures)) for name, group in groups.items()],
    )


def _lost_all(_, it):
    lost, wrong = total(it.lost_all, "lost"), total(it.lost_all, "there though refused")
    return [
        "The load is the one under which Redis Cluster [lost writes](quorum.md#the-load-under-"
        "which-redis-cluster-loses-writes): ten clients add 1,000 unique values per second to "
        "sets. Every 5 s, or once the last fault has healed, a fault begins and lasts 3.5 s. Two "
        "of three faults hit a primary. A primary that is cut off keeps one of the three proxies "
        "and its clients; that proxy is cut off from the other two. A primary gets ahead of its replica by a cut of their link. Servers "
        "restart empty. `busy_timeout` is 1 s, like the timeouts of Sentinel and Redis Cluster "
        "below. An addition is lost if it was acknowledged but is missing at the end.",
        "",
        *by_fault(it.lost_all, ("failovers", *OUTCOMES)),
        *target(
            "no acknowledged addition is lost",
            lost == 0 and wrong == 0,
            f"{lost} of {total(it.lost_all, 'acknowledged')} are lost",
        ),
    ]


def _lost_async(_, it):
    alive = [row for row in it.lost_async if "primary is killed" not in row["fault"]]
    killed = [row for row in it.lost_async if row not in alive]
    wrong = total(alive, "lost and not kept") + total(alive, "kept without reason")
    said = [
        (
            row["fault"],
            row["lost"],
            ", ".join("unknown" if one is None else f"about {one}" for one in row["estimates"]),
            f"{sum(one or 0 for one in row['estimates']) - row['lost']:+}",
        )
        for row in killed
    ]
    told = sum(bool(row["estimates"]) and None not in row["estimates"] for row in killed)
    return [
        "The load and the faults are the same.",
        "",
        *by_fault(it.lost_async, ("failovers", *OUTCOMES)),
        "A former primary that still runs hands out the writes that its replica lacks. The "
        "kept files were replayed by `redis-cli --pipe`. A file also has the missing additions "
        "that the primary executed, but whose reply did not reach the client: no server can "
        "tell them from the others. `counted` is quorate's own figure; it includes the few "
        "writes by which the script checks that the pool serves.",
        "",
        *by_fault(alive, ("lost", "counted", "kept", "lost and not kept", "kept and unknown", "kept without reason")),
        *target(
            "the files have exactly the acknowledged additions that are missing",
            wrong == 0,
            f"they have {total(alive, 'lost') - total(alive, 'lost and not kept')} of "
            f"{total(alive, 'lost')}, and {total(alive, 'kept without reason')} additions "
            "that are not missing or were refused",
        ),
        "A killed primary takes its writes with it, so quorate can only estimate them.",
        "",
        *table(("fault", "lost", "quorate says", "error"), said),
        *target("each kill has an estimate", told == len(killed), f"{told} of {len(killed)}"),
    ]


def _lost_sentinel(_, it):
    return [
        "The load is the same. Three primaries have one replica and three sentinels each, with "
        "appendonly and `down-after-milliseconds 1000`. Clients ask a sentinel for the primary "
        "after any error, and still reach a primary that is cut off. Sentinel heals more slowly, "
        "so it gets fewer faults. It does not report lost writes.",
        "",
        *by_fault(it.lost_sentinel, OUTCOMES),
    ]


def _lost_cluster(_, it):
    return [
        "This is a short repetition of the run in [quorum.md](quorum.md).",
        "",
        *by_fault(it.lost_cluster, OUTCOMES),
    ]


def _instructions(_, it):
    rows = [
        (
            row["operation"],
            row["connections"],
            row["pipeline"],
            mode,
            f"{one['instructions']:.0f}",
            f"{one['calls']:.3f}",
        )
        for row in it.instructions
        for mode, one in row["modes"].items()
    ]
    exact = [row["modes"] for row in it.instructions if "async" in row["modes"] and row["connections"] == 1]
    worst = [
        max(modes["async"][figure] / modes["none"][figure] for modes in exact) for figure in ("instructions", "calls")
    ]
    return [
        "callgrind counts the worker thread, for one server or shard. MGET has 100 keys. The "
        "figures of 50 clients depend on how many requests a turn of the loop happens to find, "
        "so the target is judged with one client. It is a target for Redis: in a memcached pool "
        "the proxy itself makes the copies.",
        "",
        *table(("command", "clients", "pipeline", "mode", "instructions", "system calls"), rows),
        *target(
            f"`async` as `none`, within {SAME - 1:.0%}",
            max(worst) <= SAME,
            f"at most {worst[0]:.3f} times the instructions, and {worst[1]:.3f} times the system calls",
        ),
    ]


def _commands(_, it):
    found = it.commands
    cells = found["cells"]
    commands = tuple(cells["1"]["etcd"])

    def cpu(one):
        return _rounded(one["us"]) + (f" ({_rounded(one['proxies_us'])})" if one["proxies_us"] else "")

    def tables(cell):
        return [
            line
            for pipeline, rows in cells.items()
            for line in table(
                (f"pipeline {pipeline}", *commands),
                [(name, *(cell(row[command]) for command in commands)) for name, row in rows.items()],
            )
        ]

    lines = [
        "CPU µs of all proxies and servers for one command, with the proxies' part in brackets. "
        "The clients' CPU is not counted. MSET has 10 keys. The rows do not give the same "
        "guarantees: see below.",
        "",
        *tables(cpu),
        "Commands per second. All processes share the cores with the clients, so this is not "
        "what separate machines would reach.",
        "",
        *tables(lambda one: f"{one['rate']:,.0f}"),
    ]
    for command in ("GET", "SET"):
        waits, does_not = (cells["16"][mode][command] for mode in ("`all`", "`async`"))
        used, time = waits["us"] / does_not["us"], does_not["rate"] / waits["rate"]
        lines += target(
            f"{command} of `all` at 50 clients and pipeline 16 costs at most "
            f"{ALL_AGAINST_ASYNC} times that of `async`",
            max(used, time) <= ALL_AGAINST_ASYNC,
            f"{used:.2f} times the CPU, and {time:.2f} times the time",
        )
    return [*lines, COMMANDS_EXPLAINED.format_map(found)]


def _rounded(microseconds):
    return f"{microseconds:,.{1 if microseconds < 100 else 0}f}"


COMMANDS_EXPLAINED = """\
### What each row guarantees

| | processes | a write is acknowledged when | a failover loses acknowledged writes | GET is linearizable | MSET |
|---|---|---|---|---|---|
| `none` | a proxy, 3 servers | its only server has it | there is no failover | yes, there is one copy | split by server; not atomic |
| `async` | a proxy, 3 shards of 2 servers | the primary has it | the last ones | not across a failover | split by shard; not atomic |
| `all` | a proxy, 3 shards of 2 servers | the primary and its replica have it | no | yes | split by shard; not atomic |
| `quorum` | 1 or 3 proxies, 3 servers | 2 of 3 servers have it | no | yes | atomic, for any keys |
| Redis with WAIT | a primary, 2 replicas | all 3 have it | it may: nothing checks that the promoted replica has them | not across a failover | atomic; there is one shard |
| Redis Cluster | 3 shards of 2 servers | the primary has it | the last ones | not across a failover | atomic, but refused across slots: here its keys share a hash tag |
| etcd | 3 members | 2 of 3 have it on disk | no | yes | atomic; there is one shard |
| etcd without fsync | 3 members | 2 of 3 have written it to the page cache | no, unless a machine crashes and its member returns | yes | atomic; there is one shard |

Only the row "etcd" keeps its data if all machines lose power: no Redis server here has appendonly or snapshots. \
The rows with one proxy do not serve while that proxy is down.

### The load

50 clients each send a pipeline, and wait for all its replies. Each command has {keys:,} keys, which exist before the \
measurement. The clients take them in turn, so commands in flight rarely share a key. SET EX sets one hour, so no figure \
includes an expiry. HSET overwrites the only field of a hash. The rows run in turn, {rounds} × {seconds} s for each figure. \
A figure is all CPU time, from the first connection until 0.1 s after the last reply, divided by all commands.

- **Three proxies:** the clients are spread over them, and do not know the owners of the keys. So two thirds of the writes are forwarded.
- **Redis {redis} with WAIT:** one `WAIT 2 0` follows each pipeline of writes, in the same packet. GET has no WAIT.
- **Redis Cluster:** a client has a connection to each primary, and splits its pipeline between them.
- **etcd {etcd}:** the clients use its gRPC API, without the gateway and without TLS. All are connected to the leader, so nothing \
is forwarded. A pipeline is 16 concurrent calls on one connection; unlike in Redis, they have no order. The files of all members \
are in the temporary folder, on one disk. "Without fsync" is `--unsafe-no-fsync`. The history is never compacted, and the work of \
the kernel's own threads for the disk is not counted. Newer releases of etcd were not measured.

| command | in etcd |
|---|---|
| GET | a linearizable `Range` of one key |
| SET | `Put` |
| SET EX | `LeaseGrant`, and then `Put` with that lease. Keys that may end together could share a lease, and save the first call |
| INCR | a serializable `Range`, and then a `Txn` that puts the sum if the key's revision is unchanged. Both are repeated if it has changed |
| HSET | `Put` of the key `hash/field` |
| MSET | one `Txn` with 10 puts |
"""


def _cost(_, it):
    rows = [
        (
            row["operation"],
            row["connections"],
            row["pipeline"],
            mode,
            f"{one['proxy_us']:.2f}",
            f"{one['servers_us']:.2f}",
            f"{one['sum_us']:.2f}",
            f"{one['rate']:.0f}",
            f"{one['p50']:.2f}",
        )
        for row in it.cost
        for mode, one in row["modes"].items()
    ]
    return [
        "These are deep pipelines, and memcached. The figures are medians of rounds, with one "
        "proxy. The servers' time includes the replicas.",
        "",
        *table(
            ("command", "clients", "pipeline", "mode", "proxy µs", "servers µs", "sum", "per second", "p50 ms"), rows
        ),
    ]


def _latency(_, it):
    lines = [
        "With three proxies, the client uses one of them. A quorum pool then forwards two "
        "thirds of the writes to another proxy, and the other modes forward nothing.",
        "",
        *table(
            ("proxies", "command", "mode", "p50 ms", "p99 ms"),
            [
                (row["proxies"], row["operation"], mode, f"{one['p50']:.3f}", f"{one['p99']:.3f}")
                for row in it.latency
                for mode, one in row["modes"].items()
            ],
        ),
    ]
    shares = {
        row["proxies"]: row["modes"]["all"]["p50"] / row["modes"]["quorum"]["p50"]
        for row in it.latency
        if row["operation"] == "SET"
    }
    return lines + target(
        "with three proxies, p50 of SET in `all` is at most half of the quorum pool's",
        shares[3] <= ALL_AGAINST_QUORUM,
        f"{shares[3]:.2f} times (with one proxy: {shares[1]:.2f} times)",
    )


def _memory(_, it):
    return [
        "The figures leave out Redis' replication backlog, which has a fixed limit.",
        "",
        *table(
            ("mode", "copies", "bytes per key, in all copies"),
            [(mode, one["copies"], f"{one['bytes']:.0f}") for mode, one in it.memory.items()],
        ),
    ]


def _failover(_, it):
    worst = max(percentile(it.failover[mode], 0.99) for mode in ("all", "async"))
    return [
        "Three proxies with default times serve five shards. Each proxy has a client that writes "
        "to the shard from the kill on, and repeats 5 ms after an error. The table shows the "
        "slowest client of each kill. Sentinel's default `down-after-milliseconds` is 30,000; "
        "[cluster.md](cluster.md) has more runs of Sentinel.",
        "",
        *table(
            ("", "kills", "p50 ms", "p99 ms", "worst ms"),
            [
                (
                    who,
                    len(waits),
                    *(f"{1000 * one:.0f}" for one in (middle(waits), percentile(waits, 0.99), max(waits))),
                )
                for who, waits in it.failover.items()
            ],
        ),
        *target("p99 below 1 s", worst < FAILOVER_SECONDS, f"{1000 * worst:.0f} ms"),
    ]


def _min_copies(_, it):
    waits = it.min_copies
    return [
        "As above, with `all` and shards of three servers. A write then needs two copies (`min_copies`), "
        "so it also waits until the other replica has followed the new primary.",
        "",
        *table(
            ("kills", "p50 ms", "worst ms"), [(len(waits), f"{1000 * middle(waits):.0f}", f"{1000 * max(waits):.0f}")]
        ),
        *target("at most 1.5 s", max(waits) <= MIN_COPIES_SECONDS, f"{1000 * max(waits):.0f} ms"),
    ]


SECTIONS = {
    "lost_all": ("Lost writes: `all`", _lost_all),
    "lost_async": ("Lost writes: `async`", _lost_async),
    "lost_sentinel": ("Lost writes: Redis Sentinel", _lost_sentinel),
    "lost_cluster": ("Lost writes: Redis Cluster", _lost_cluster),
    "instructions": ("Instructions and system calls of the proxy for a request", _instructions),
    "commands": ("Six commands in every mode, beside Redis with WAIT, Redis Cluster and etcd", _commands),
    "cost": ("CPU of the proxy and all servers for a command", _cost),
    "latency": ("Latency of one client that waits for each answer", _latency),
    "memory": ("Memory of the servers for a key", _memory),
    "failover": ("From kill -9 of a primary to the next acknowledged write", _failover),
    "min_copies": ("The same with three servers and `min_copies` of 2", _min_copies),
}
