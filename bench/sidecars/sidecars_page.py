"""Writes sidecars.md from the saved results."""
import json
import os


def table(heads, rows, texts=1):
    """The first `texts` columns are aligned to the left, and the others to the right."""
    lines = [heads, ["---"] * texts + ["--:"] * (len(heads) - texts), *rows]
    return ["| " + " | ".join(map(str, cells)) + " |" for cells in lines] + [""]


def standing(values):
    base, *rows = values["rows"]

    def each(row, state, program, name):
        return max(0, row[state][program][name] - base["idle"][program][name]) / row["sidecars"]

    def connections(row, state, program):
        pairs = zip(row[state][program]["connections"], base["idle"][program]["connections"])
        return f"{max(now - before for now, before in pairs) / row['sidecars']:.1f}"

    def of_server(row, state, program, name):
        return each(row, state, program, name) / len(row[state][program]["connections"])

    def cells(row, state, program):
        return [
            program,
            row["sidecars"],
            connections(row, state, program),
            f"{of_server(row, state, program, 'commands'):.1f}",
            f"{of_server(row, state, program, 'bytes'):,.0f}",
            f"{each(row, state, program, 'wakeups'):.1f}",
            f"{1e6 * each(row, state, program, 'sidecar_cpu'):,.0f}",
            f"{1e6 * each(row, state, program, 'voter_cpu'):,.0f}" if program != "twemproxy" else "",
        ]

    def both(state):
        heads = ["", "sidecars", "connections", "commands", "bytes", "wake-ups", "own CPU µs", "voters' CPU µs"]
        return table(heads, [cells(row, state, program) for row in rows for program in row[state]])

    new = base["idle"]["new"]
    return [
        "## The cost of one sidecar",
        "",
        "The pool is `all`, with a primary and a replica. twemproxy has one server. All fleets ran at the same time. "
        "Each figure is for one sidecar and one second, above the cost without sidecars. Commands and bytes are the mean of the servers; "
        "connections are those of the server that has the most.",
        f"Without sidecars, the voters send each server {new['commands'] / 2:.0f} commands a second, and use {100 * new['voter_cpu']:.1f} % of a core. "
        "The noise of this base hides the cost of one or ten sidecars.",
        "",
        "An idle sidecar has had its last request more than a minute ago:",
        "",
        *both("idle"),
        f"With {values['rate']} commands a second at each sidecar, RPUSH and LLEN in turn:",
        "",
        *both("busy"),
    ]


def lent(values):
    return [
        "## Connections of transactions",
        "",
        "Fifty clients of one sidecar each run one transaction with WATCH, at the same time. Other traffic goes on.",
        "",
        *table(
            ["", "connections opened", "still open", "after s"],
            [[name, one["opened"], one["left"], f"{one['seconds']:.0f}"] for name, one in values.items()],
        ),
    ]


def churn(values):
    return [
        "## A pod comes and goes",
        "",
        "The pool is `quorum`. The figures are for one pod, above the idle cost; noise can make them negative.",
        "",
        *table(
            ["", "other sidecars", "server commands", "voters' CPU ms", "all other sidecars' CPU ms"],
            [
                [name, one["sidecars"], f"{one['commands']:,.0f}"]
                + [f"{1000 * one[part]:.1f}" for part in ("voter_cpu", "sidecar_cpu")]
                for name, one in values.items()
            ],
        ),
    ]


def _queue(values):
    heads = ["", "workers", "commands/s without workers", "with idle workers"]
    for job in next(iter(values.values()))[0]["jobs"]:
        heads += [f"commands for a job, at {job['rate']}/s", "p50 ms", "p99 ms"]
    rows = [
        [name, one["sidecars"], f"{one['without']:,.0f}", f"{one['waiting']:,.0f}"]
        + [f"{figure:.1f}" for job in one["jobs"] for figure in (job["commands"], 1000 * job["p50"], 1000 * job["p99"])]
        for name, fleets in values.items()
        for one in fleets
    ]
    return table(heads, sorted(rows, key=lambda row: row[1]))


def jobs(values):
    return [
        "## A job queue in `all`",
        "",
        "Each sidecar has one worker in BRPOP, and another proxy pushes the jobs. The commands are those of all servers. "
        "A job's commands are above the cost with idle workers. Its time is from before the push until a worker has it.",
        "",
        *_queue(values),
    ]


def waiters(values):
    return [
        "## A job queue in `quorum`",
        "",
        "The load is the same, with three servers. Most commands without workers come from the voters, which check the owner of each slot every 30 s.",
        "",
        *_queue(values),
    ]


def _operations(fleets):
    def outcome(one):
        errors = sum(one["errors"].values())
        return [f"{one['requests']:,}", errors, one["lost"], one["doubled"], f"{1000 * one['longest']:,.0f}"]

    def dials(one):
        return f"{(one['failover']['dials'] - one['voter_dials']) / one['sidecars']:.1f}"

    def length(migration):
        if migration["seconds"] is None:
            return ["no end", "", ""]
        return [f"{migration['seconds']:.0f}", migration["pauses"], migration["pause_ms"]]

    heads = ["", "sidecars", "requests", "errors", "lost", "doubled", "longest request ms"]
    first = next(iter(fleets.values()))
    return [
        f"Each sidecar has {first['rate']} commands a second. The primary of an `all` pool is killed. "
        f"The dials are the refused connects in the next {first['window']} s, without those of the voters:",
        "",
        *table(
            [*heads, "dials of a sidecar"],
            [[name, one["sidecars"], *outcome(one["failover"]), dials(one)] for name, one in fleets.items()],
        ),
        "The pool gets a second shard:",
        "",
        *table(
            [*heads, "migration s", "pauses", "last pause ms"],
            [
                [name, one["sidecars"], *outcome(one["migration"]), *length(one["migration"])]
                for name, one in fleets.items()
            ],
        ),
    ]


def operations(values):
    return ["## A failover and a migration", "", *_operations(values)]


def largest(values):
    return [f"## The same with {values['sidecars']} sidecars", "", *_operations({"new": values})]


def simulated(values):
    return [
        f"## {values['observers']:,} simulated observers",
        "",
        "The voters are real. One process holds idle observers with the real protocol, and shares the cores with them.",
        "",
        *table(
            ["", ""],
            [
                ["seconds until all have a session", f"{values['joined_seconds']:.0f}"],
                ["the busiest voter's CPU, % of a core", f"{100 * values['cpu']:.0f}"],
                ["the largest voter's memory, MiB", values["memory"] >> 20],
                [
                    "the primary is killed: ms from the first to the last observer that has a change",
                    values["spread_ms"],
                ],
                ["the leader is killed: new connections of observers", f"{values['moves']:,}"],
                ["sessions that have ended, in the whole run", values["lost"]],
            ],
        ),
    ]


def unix_socket(values):
    return [
        "## A unix socket",
        "",
        "64 clients connect at once to a proxy with 8 workers. These are the clients of the busiest worker, in ten bursts.",
        "",
        *table(["", "least", "most"], [[name, one["least"], one["most"]] for name, one in values.items()]),
    ]


def large_values(values):
    return [
        "## Large values",
        "",
        "Four clients send small GETs. Others read a value of 1 MB twice a second. A relay makes a round trip of 20 ms to the server.",
        "",
        *table(
            ["", "p99 ms alone", "beside the large GETs", "ratio"],
            [
                [name, *(f"{one[part]:.1f}" for part in ("alone_ms", "beside_ms", "ratio"))]
                for name, one in values.items()
            ],
        ),
    ]


def write(results, kept):
    loads, references, lines = [], set(), []
    for part in (standing, lent, churn, jobs, waiters, operations, largest, simulated, unix_socket, large_values):
        if os.path.exists(path := os.path.join(kept, part.__name__ + ".json")):
            with open(path, encoding="utf-8") as file:
                saved = json.load(file)
            loads.append(saved["load"])
            references.add(saved["reference"])
            lines += part(saved["values"])
    if not lines:
        return
    text = "\n".join(
        [
            "# A fleet of sidecars",
            "",
            f"`make bench NAME=sidecars` wrote this page on {os.cpu_count()} cores, at a load average of up to {max(loads):.1f}. "
            "Three voters, the sidecars and the servers ran on loopback, with the settings of the Helm chart. "
            "The sidecars had the lowest priority, so that they took no CPU from the voters and the servers.",
            *(f"The rows `reference` are {one}." for one in references if one),
            "",
            *lines,
        ]
    )
    with open(os.path.join(results, "sidecars.md"), "w", encoding="utf-8") as file:
        file.write(text)
    print(text)
