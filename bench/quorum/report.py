"""Writes the results as tables (Markdown, TSV) and plots."""
import json
import os

from setting import gnuplot, percentile

COLOURS = ("#c8553d", "#6f8fb3", "#8fae6b", "#b8b8b8", "#8a6fb3", "#c9a227")
TARGETS = {"GET": 2.5, "SET": 5.0}  # times the CPU of a pool without replicas, without pipelining
MSET_ROUND_TRIPS = 3
TIMES_SET = {"MSET": 4, "EVAL": 2.5}  # the targets for p50


class Measured:
    """The saved results. A part that never ran in this build folder is None."""

    def __init__(self, kept, parts):
        self.loads, self.references = {}, {}
        for part in parts:
            path = os.path.join(kept, part + ".json")
            setattr(self, part, None)
            if not os.path.exists(path):
                continue
            with open(path, encoding="utf-8") as file:
                found = json.load(file)
            setattr(self, part, found["values"])
            self.loads[part], self.references[part] = found["load"], found.get("reference")

    def note(self, part):
        reference = f" Reference: {self.references[part]}." if self.references[part] else ""
        return f"Load average during the run: {self.loads[part]:.0f}.{reference}"


def middle(values):
    return percentile(values, 0.5)


def write(folder, kept):
    lines = [
        '# A pool with consistency = "quorum": cost and failover times',
        "",
        f"All processes ran on loopback of a shared machine with {os.cpu_count()} cores. Times "
        "vary between runs, so compare only rows of the same table, which were measured in "
        "turn. The pool has three servers and three replicas, each proxy has one worker, and "
        "values have 100 bytes. The reference is this program, unless a section names another.",
        "",
    ]
    write_page(os.path.join(folder, "quorum.md"), lines, SECTIONS, kept)


def write_page(page, lines, sections, kept):
    """Writes `lines`, and then the `sections`: {part: (title, function)}. A part without saved
    results keeps the section that the page has."""
    it = Measured(kept, sections)
    folder = os.path.dirname(page)
    before = _sections(page)
    for part, (title, section) in sections.items():
        if getattr(it, part) is not None:
            lines += [f"## {title}", "", *section(folder, it), it.note(part), ""]
        elif title in before:
            lines += [f"## {title}", "", before[title], ""]
    with open(page, "w", encoding="utf-8") as file:
        file.write("\n".join(lines))
    print("\n".join(lines))


def _sections(page):
    """Returns {title: text} of a page that was written before."""
    if not os.path.exists(page):
        return {}
    with open(page, encoding="utf-8") as file:
        sections = (section.split("\n", 1) for section in file.read().split("\n## ")[1:])
    return {title: text.strip() for title, text in sections}


def _commands(_, it):
    return [
        "One proxy, pipeline 16, 10,000 keys.",
        "",
        "| command | proxy µs | servers µs | beside the reference's | its µs | times, in all | times, on the servers |",
        "|---|--:|--:|---|--:|--:|--:|",
        *(
            f"| {command} | {proxy:.1f} | {servers:.1f} | {beside} | {other:.1f} | {times:.2f} | {of_servers:.2f} |"
            for command, beside, proxy, servers, other, times, of_servers in it.commands
        ),
        "",
    ]


def _cost(folder, it):
    lines = [
        "The table compares a quorum pool with a pool without replicas on the same proxies. "
        "With three proxies, the client uses one proxy, which forwards two thirds of the writes "
        "to the slots' owners. Deep pipelines remove nearly all system calls, but a quorum "
        "pool still pays for its scripts and its coordinator.",
        "",
        "| proxies | command | pipeline | proxies µs | servers µs | sum | without replicas: sum | times | target |",
        "|---|---|---|---|---|---|---|---|---|",
    ]
    bars = []
    for quorum, none in _pairs(it.cost):
        both = [row["proxies_us"] + row["servers_us"] for row in (quorum, none)]
        target = TARGETS[quorum["operation"]] if quorum["pipeline"] == 1 else None
        shown = "" if target is None else f"{target} {'reached' if both[0] <= target * both[1] else '**missed**'}"
        lines.append(
            f"| {quorum['proxies']} | {quorum['operation']} | {quorum['pipeline']} | "
            f"{quorum['proxies_us']:.1f} | {quorum['servers_us']:.1f} | {both[0]:.1f} | "
            f"{both[1]:.1f} | {both[0] / both[1]:.2f} | {shown} |"
        )
        bars.append(
            (f"{quorum['operation']}, {quorum['proxies']} proxies, pipeline {quorum['pipeline']}", quorum, none)
        )
    _draw_bars(os.path.join(folder, "quorum_cost.png"), bars)
    return [*lines, "", "![CPU](quorum_cost.png)", ""]


def _pairs(rows):
    """Returns pairs of rows: (quorum pool, pool without replicas)."""
    return [
        (one, other)
        for one in rows
        for other in rows
        if one["pool"] == "p"
        and other["pool"] == "n"
        and all(one[name] == other[name] for name in ("proxies", "pipeline", "operation"))
    ]


def _latency(_, it):
    lines = ["| command | through | p50 ms | p99 ms |", "|---|---|---|---|"]
    for operation, rows in it.latency.items():
        lines += [
            f"| {operation} | {who} | {middle([a for a, _ in every]):.3f} | {middle([b for _, b in every]):.3f} |"
            for who, every in rows.items()
        ]
    return [*lines, ""]


def _owners(_, it):
    lines = [
        "All rows have the same load generator, and the same number of clients in all. Each client "
        "waits for its reply. A cluster client sends each SET to the owner of its key.",
        "",
        "| clients | through | CPU µs of servers and proxies | times one proxy | times the reference | p50 ms | "
        "times one proxy | times the reference |",
        "|--:|---|--:|--:|--:|--:|--:|--:|",
    ]
    for row in it.owners:
        base, one = [other for other in it.owners if other["clients"] == row["clients"]][:2]
        cpu, p50 = (f"{row[name] / one[name]:.2f} | {row[name] / base[name]:.2f}" for name in ("cpu_us", "p50_us"))
        lines.append(
            f"| {row['clients']} | {row['who']} | {row['cpu_us']:.0f} | {cpu} | {row['p50_us'] / 1000:.2f} | {p50} |"
        )
    return [*lines, ""]


def _verdict(value, target):
    return "" if target is None else f" ({target} {'reached' if value <= target else '**missed**'})"


def _times_set(name, by_proxies):
    """Returns the cells of one command: its p50, and how many times that of SET it is."""
    cells = []
    for p50 in by_proxies.values():
        times = p50[name] / p50["SET"]
        cells += [f"{p50[name]:.2f}", f"{times:.1f}{_verdict(times, TIMES_SET.get(name.split()[0]))}"]
    return " | ".join(cells)


def _transactions(_, it):
    found = it.transactions
    columns = "one proxy: p50 ms | times SET | three proxies: p50 ms | times SET"
    lines = [
        "One client sends each command as soon as it has the last answer. With three proxies, it does not use the transaction coordinator, so "
        "commands of several keys are forwarded; so are the scripts and two thirds of the SETs. "
        "The script sets one field. Round trips to the servers are counted until the answer, "
        "with one proxy whose servers answer 50 ms late. Targets are in brackets.",
        "",
        f"| command | round trips | {columns} |",
        "|---|---|---|---|---|---|",
    ]
    for name, measured in found["round_trips"].items():
        trips = int(measured)  # the fraction is CPU time
        verdict = _verdict(trips, MSET_ROUND_TRIPS if name.startswith("MSET") else None)
        lines.append(f"| {name} | {trips}{verdict} | {_times_set(name, found['p50'])} |")
    lines += [
        "",
        "MSET answers before its keys are confirmed. So in the table above, each MSET shares "
        "the cores with the confirms of the last one. Below, the client pauses for 2 ms after "
        "each answer. A pause also makes SET slower, which lowers all ratios.",
        "",
        f"| command | {columns} |",
        "|---|---|---|---|---|",
    ]
    lines += [f"| {name} | {_times_set(name, found['paused'])} |" for name in found["round_trips"]]
    lines += [
        "",
        "50 clients send MSETs of 10 out of 10,000 keys. One worker of one proxy, the transaction coordinator, "
        "runs them all.",
        "",
        "| proxies | MSET/s | p50 ms | p99 ms | CPU µs of proxies | CPU µs of servers |",
        "|---|---|---|---|---|---|",
    ]
    lines += [
        f"| {proxies} | {row['rate']:.0f} | {row['p50']:.1f} | {row['p99']:.1f} | "
        f"{row['proxies_us']:.0f} | {row['servers_us']:.0f} |"
        for proxies, row in found["msets"].items()
    ]
    return [*lines, ""]


def _counted(_, it):
    lines = [
        "One client sends pipelines of 16 to one proxy. The figures are per command, from the "
        "round with the least work in the background.",
        "",
        "| command | bytes to the servers | commands on the servers, also in scripts | instructions of the proxy |",
        "|---|---|---|---|",
    ]
    before = it.counted.get("before")
    if before:
        lines[0] += " In brackets: the change against the program that QUORATE_BEFORE named."
    for name, figures in it.counted["now"].items():
        cells = [
            f"{value:,.1f}" + (f" ({value / before[name][at] - 1:+.1%})" if before else "")
            for at, value in enumerate(figures)
        ]
        lines.append(f"| {name} | {' | '.join(cells)} |")
    return [*lines, ""]


def _memory(_, it):
    lines = ["| | bytes per key and copy |", "|---|---|"]
    lines += [f"| {who} | {value:.0f} |" for who, value in it.memory.items()]
    return [*lines, ""]


def _coordinators(folder, it):
    found = it.coordinators["resumed"]
    lines = [
        "32 clients use the two other proxies, each with its own key. The table shows the "
        "longest wait per kill, with default timeouts.",
        "",
        "| the proxy | kills | p50 ms | p99 ms | worst ms |",
        "|---|---|---|---|---|",
    ]
    worst = {
        "led the group too": [max(one) for one in found["leader"]],
        "did not lead": [max(one) for one in found["other"]],
    }
    worst["all"] = [value for values in worst.values() for value in values]
    lines += [
        f"| {who} | {len(values)} | {middle(values) * 1000:.0f} | "
        f"{percentile(values, 0.99) * 1000:.0f} | {max(values) * 1000:.0f} |"
        for who, values in worst.items()
        if values
    ]
    lines += [
        "",
        f"Outcomes of the whole run: {_ends(it.coordinators['ends'])}.",
        "",
        "![distribution](quorum_takeover.png)",
        "",
    ]
    del worst["all"]
    _draw_steps(
        os.path.join(folder, "quorum_takeover.png"),
        "From kill -9 of a coordinator until the last client writes again",
        worst,
    )
    return lines


def _restarts(_folder, it):
    lines = [
        "Six clients use all three proxies, write to keys of all slots, and move to the next "
        "proxy when theirs closes. Half of the restarts hit the leader. Each pause is the "
        "longest of any client, from the signal until the proxy has had its slots for a second "
        "again. Error replies include `-INDETERMINATE`.",
        "",
        "| signal, and the start | restarts | p50 ms | worst ms | error replies |",
        "|---|---|---|---|---|",
    ]
    for how, runs in it.restarts.items():
        pauses = [pause for pause, _ in runs]
        lines.append(
            f"| {how} | {len(runs)} | {middle(pauses) * 1000:.0f} | "
            f"{max(pauses) * 1000:.0f} | {sum(errors for _, errors in runs)} |"
        )
    return [*lines, ""]


def _in_doubt(_folder, it):
    ends = ("succeeded", "unknown", "failed", "wrong")
    return [
        "Four clients of each proxy count up keys of their own, in pipelines of 16: INCR, HINCRBY, RPUSH "
        "and a script. A proxy that is killed or frozen has no clients. A wrong reply would show a write "
        "that was lost or has run twice.",
        "",
        "| program | one of three proxies is | times | writes that succeeded | `-INDETERMINATE` | other errors | wrong replies |",
        "|---|---|---|---|---|---|---|",
        *(
            f"| {row['program']} | {row['fault']} | {row['rounds']} | "
            + " | ".join(f"{row.get(end, 0):,}" for end in ends)
            + " |"
            for row in it.in_doubt
        ),
        "",
    ]


def _backends(folder, it):
    pauses = [value for values in it.backends["pauses"] for value in values]
    lines = [
        "| kills | clients | p50 ms | p99 ms | worst ms |",
        "|---|---|---|---|---|",
        f"| {len(it.backends['pauses'])} | {len(pauses)} | {middle(pauses) * 1000:.0f} | "
        f"{percentile(pauses, 0.99) * 1000:.0f} | {max(pauses) * 1000:.0f} |",
        "",
        f"Outcomes in the three seconds after each kill: {_ends(it.backends['ends'])}.",
        "",
        "![distribution](quorum_backend.png)",
        "",
    ]
    _draw_steps(
        os.path.join(folder, "quorum_backend.png"),
        "After kill -9 of one of three servers: longest pause of each client",
        {"clients": pauses},
    )
    return lines


def _cluster(_, it):
    figures = list(next(iter(it.cluster.values())))
    return [
        "Ten clients add 1,000 unique values per second to sets, as in Jepsen's test of Redis "
        "Cluster. Every 5 s, or once the last fault has healed, a process is killed, or is cut "
        "off from its peers for 3.5 s while clients still reach it. The quorum pool has five "
        "servers without persistence and three proxies; kills hit any process, and partitions "
        "hit a proxy. Redis Cluster has three primaries and three replicas with appendonly, a "
        "node timeout of 1 s, and no required full coverage; faults hit any server. Faults never "
        "overlap, so the system that heals more slowly gets fewer faults. A client waits up to "
        "2 s for a reply and does not catch up afterwards. A write is lost if it was "
        "acknowledged but is missing at the end.",
        "",
        f"| | {' | '.join(figures)} |",
        "|---" * (len(figures) + 1) + "|",
        *(f"| {who} | {' | '.join(str(row[one]) for one in figures)} |" for who, row in it.cluster.items()),
        "",
    ]


def _repair(_, it):
    lines = ["| | keys | stale | s | of these, since a sweep began |", "|---|---|---|---|---|"]
    lines += [
        f"| {row['what']} | {row['keys']} | {row['stale']} | {row['seconds']:.1f} | {row['sweep']:.1f} |"
        for row in it.repair
    ]
    return [*lines, ""]


def _resync(_, it):
    found = it.resync
    lines = [
        f"One of three servers restarts empty, and gets {found['keys']:,} keys again from one proxy. "
        f"It is `up` after **{found['seconds']:.0f} s**, at the default `sweep_rate`. A key costs "
        f"{found['us']:.0f} µs of CPU in proxy and servers, including the comparison after the move: "
        f"**{found['us'] / found['set_us']:.2f} pipelined SETs** of the reference, which ran just before.",
        "",
        "| `sweep_rate` | a client's p99 before, ms | during the resync | times |",
        "|---|---|---|---|",
    ]
    lines += [
        f"| {rate} | {usual:.2f} | {during:.2f} | {during / usual:.1f} |"
        for rate, (usual, during) in found["p99"].items()
    ]
    return [*lines, ""]


def _garbage(_, it):
    lines = [
        "A client writes new keys at a fixed rate, and as many keys end. The entries are those of the "
        "fullest server, divided by those of the live keys. The CPU time is that of proxy and servers "
        "for a key's whole life: its SET, its end, and the removal of its tombstone. The SETs are those of the reference, which ran just before.",
        "",
        "| | live keys | keys/s | minutes | mean entries in each third of the run | highest | "
        "longest GC lag, s | µs per key | pipelined SETs |",
        "|---|---|---|---|---|---|---|---|---|",
    ]
    for row in it.garbage:
        cost = f"{row['us']:.0f} | {row['us'] / row['set_us']:.1f}" if row["us"] else " | "
        lines.append(
            f"| {row['what']} | {row['live']:,} | {row['rate']:.0f} | {row['seconds'] / 60:.0f} | "
            f"{', '.join(f'{one:.3f}' for one in row['thirds'])} | {row['highest']:.3f} | "
            f"{row['lag']:.1f} | {cost} |"
        )
    return [*lines, ""]


def _msets(_, it):
    def total(row):
        return row["proxy_us"] + row["servers_us"]

    one_set = total(next(iter(it.msets.values())))
    return [
        "An MSET of 10 keys is 21 writes: 10 locks, the commit record and 10 confirms.",
        "",
        "| | CPU µs of the proxy | of the servers | times SET | scripts on one server | all its commands | µs in those, without Lua |",
        "|---|---|---|---|---|---|---|",
        *(
            f"| {name} | {row['proxy_us']:.0f} | {row['servers_us']:.0f} | {total(row) / one_set:.1f} | "
            f"{row['scripts']:.2f} | {row['commands']:.1f} | {row['inner_us']:.1f} |"
            for name, row in it.msets.items()
        ),
        "",
    ]


def _transfers(_, it):
    found = it.transfers
    return [
        f"{found['keys']:,} keys: half of them strings, the others hashes, lists, sets and sorted sets.",
        "",
        "| backup of | keys a second | CPU µs for a key, with the command's own |",
        "|---|---|---|",
        *(f"| {name} | {one['rate']:,.0f} | {one['cpu_us']:.0f} |" for name, one in found["backups"].items()),
        "",
        f"An import into the quorum pool, under up to {found['writes']:,} writes a second, stopped the writers "
        f"for {found['stop']:.2f} s.",
        "",
    ]


def _ends(counts):
    return ", ".join(f"{count} {how}" for how, count in sorted(counts.items()))


def _draw_bars(path, bars):
    script = [
        "set terminal pngcairo size 1300,700 font 'sans,12' background rgb 'white'",
        f"set output '{path}'",
        "set title 'CPU of all servers and proxies per command, microseconds (logarithmic)'",
        "set style data histograms",
        "set style histogram clustered gap 1",
        "set style fill solid 1.0 noborder",
        "set logscale y",
        "set yrange [1:]",
        "set grid ytics lc rgb '#dddddd'",
        "set border 3",
        "set key top right",
        "set xtics rotate by 28 right nomirror",
        "set bmargin 9",
        "$data << END",
    ]
    script += [
        f'"{name}" {quorum["proxies_us"] + quorum["servers_us"]:.2f} ' f'{none["proxies_us"] + none["servers_us"]:.2f}'
        for name, quorum, none in bars
    ]
    script += [
        "END",
        f"plot $data using 2:xtic(1) title 'quorum, three replicas' lc rgb '{COLOURS[0]}', "
        f"$data using 3 title 'without replicas' lc rgb '{COLOURS[1]}'",
    ]
    gnuplot("\n".join(script))


def _draw_steps(path, title, series):
    script = [
        "set terminal pngcairo size 1100,600 font 'sans,12' background rgb 'white'",
        f"set output '{path}'",
        f"set title '{title}'",
        "set xlabel 'milliseconds'",
        "set ylabel 'share'",
        "set yrange [0:1.02]",
        "set xrange [0:]",
        "set grid lc rgb '#dddddd'",
        "set key bottom right",
        "set border 3",
    ]
    plots = []
    for number, (who, values) in enumerate(series.items()):
        if not values:
            continue
        points = "\n".join(
            f"{value * 1000:.2f} {(at + 1) / len(values):.4f}" for at, value in enumerate(sorted(values))
        )
        script.append(f"$data{number} << END\n0 0\n{points}\nEND")
        plots.append(f"$data{number} using 1:2 with steps lw 3 lc rgb '{COLOURS[number]}' title '{who}'")
    script.append("plot " + ", ".join(plots))
    gnuplot("\n".join(script))


SECTIONS = {
    "cost": ("CPU of all servers and proxies for a command", _cost),
    "commands": ("CPU time of other commands", _commands),
    "latency": ("Latency of one client that waits for each answer", _latency),
    "owners": ("SET through one proxy and through three", _owners),
    "transactions": ("Commands of several keys, and scripts", _transactions),
    "msets": ("MSET of 10 keys beside SET", _msets),
    "transfers": ("Backup and import", _transfers),
    "counted": ("Keys in no transaction", _counted),
    "memory": ("Memory of a server for a key of 16 bytes with a value of 100", _memory),
    "coordinators": ("After kill -9 of a proxy that owns slots, until writes resume", _coordinators),
    "restarts": ("A restart of one of three proxies: the longest pause of a client", _restarts),
    "in_doubt": ("Writes in flight when their owner is lost", _in_doubt),
    "backends": ("After kill -9 of one of three servers: the longest pause of a client", _backends),
    "cluster": ("The load under which Redis Cluster loses writes", _cluster),
    "repair": ("Repair of a replica with stale keys", _repair),
    "resync": ("Resync of an empty server", _resync),
    "garbage": ("Expired and deleted keys in a steady state", _garbage),
}
