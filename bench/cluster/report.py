"""Tables (Markdown, TSV) and plots of distributions."""
import json
import os
import subprocess

from stage import percentile

COLOURS = ("#c8553d", "#6f8fb3", "#8fae6b", "#b8b8b8", "#8a6fb3", "#c9a227")


def ms(seconds):
    return seconds * 1000


def spans(values):
    """The columns p50, p99 and worst, in ms."""
    return f"{ms(percentile(values, 0.5)):.0f} | {ms(percentile(values, 0.99)):.0f} | {ms(max(values)):.0f}"


class Measured:
    """The saved results of all parts."""

    PARTS = ("changes", "spread", "failover", "leaders", "deaths")

    def __init__(self, kept):
        self.loads = {}
        for part in self.PARTS:
            with open(os.path.join(kept, part + ".json"), encoding="utf-8") as file:
                found = json.load(file)
            setattr(self, part, found["values"])
            self.loads[part] = found["load"]

    def note(self, part):
        return f"Load average during the run: {self.loads[part]:.0f}."


def _write_fleet(folder, kept):
    """Writes fleet.md from those of its two parts that have run."""

    def saved(part):
        path = os.path.join(kept, part + ".json")
        if not os.path.exists(path):
            return None
        with open(path, encoding="utf-8") as file:
            return json.load(file)

    lines = []
    if fleet := saved("fleet"):
        lines += [
            "## Many backends",
            "",
            "The proxies have no clients. The time until all are ready includes founding the cluster. "
            f"The CPU is that of the busiest proxy. Load average during the run: {fleet['load']:.0f}.",
            "",
            "| backends | pools | consistency | voters | ready s | % of a core | /metrics KiB | CPU ms | status KiB | CPU ms |",
            "|--:|--:|---|--:|--:|--:|--:|--:|--:|--:|",
        ]
        lines += [
            f"| {one['backends']:,} | {one['pools']} | {one['consistency']} | {one['voters'] or 'alone'} | "
            f"{one['ready']:.1f} | {100 * one['idle']:.1f} | "
            + " | ".join(f"{size / 1024:.0f} | {ms(cpu):.0f}" for size, cpu in (one["metrics"], one["status"]))
            + " |"
            for one in fleet["values"]
        ] + [""]
    if listeners := saved("listeners"):
        lines += [
            "## A sidecar's listener",
            "",
            "The proxy's CPU µs for one GET, without pipelining. The server is on TCP.",
            "",
            "| clients | TCP | unix socket | saved |",
            "|--:|--:|--:|--:|",
        ]
        lines += [
            f"| {clients} | {1e6 * one['tcp']:.1f} | {1e6 * one['unix']:.1f} | {100 * (1 - one['unix'] / one['tcp']):.0f} % |"
            for clients, one in listeners["values"].items()
        ] + [""]
    if lines:
        text = "\n".join(["# The cost of a fleet", "", *lines])
        with open(os.path.join(folder, "fleet.md"), "w", encoding="utf-8") as file:
            file.write(text)
        print(text)


def write(folder, kept):
    _write_fleet(folder, kept)
    if not all(os.path.exists(os.path.join(kept, part + ".json")) for part in Measured.PARTS):
        return
    it = Measured(kept)
    _write_values(folder, it)
    lines = [
        "# A cluster: commit rate and failover times",
        "",
        f"All processes ran on loopback of a shared machine with {os.cpu_count()} cores. Times "
        "vary between runs, so compare only rows of the same table. The [cluster] timeouts are "
        "the defaults.",
        "",
        "## Committed changes",
        "",
        "Clients post changes to the leader's admin port. Each change is synced to a majority "
        f"of disks, applied and published before the reply. {it.note('changes')}",
        "",
        "| members | clients | changes/s | p50 ms | p99 ms |",
        "|---|---|---|---|---|",
    ]
    lines += [
        f"| {members} | {clients} | {rate:.0f} | {ms(percentile(every, 0.5)):.2f} | "
        f"{ms(percentile(every, 0.99)):.2f} |"
        for members, clients, rate, every in it.changes
    ]
    lines += [
        "",
        "![distribution](changes.png)",
        "",
        "## From an operator's command until every sidecar serves with the new epoch",
        "",
        "The times cover all proxies and all changes, and include the commit and its disk "
        f"syncs. CPU is the total of all proxies for one change. {it.note('spread')}",
        "",
        "| proxies | changes | p50 ms | p99 ms | worst ms | CPU ms |",
        "|---|---|---|---|---|---|",
    ]
    lines += [
        f"| {one['proxies']} | {len(one['reached']) // one['proxies']} | "
        f"{spans(one['reached'])} | {ms(one['cpu']):.1f} |"
        for one in it.spread
    ]
    lines += [
        "",
        "## After kill -9 of a server, until writes to its keys succeed again",
        "",
        "Each of 20 clients uses its own quorate (three servers, `rehash`) or asks Sentinel "
        "(three sentinels, a primary, two replicas). The rounds alternate. The results of a "
        "failover differ: Sentinel promotes a replica, while this pool continues without the "
        f"dead server's data. {it.note('failover')}",
        "",
        "| | runs | all clients: p50 ms | p99 ms | worst ms | last client: median ms | times quorate |",
        "|---|---|---|---|---|---|---|",
    ]
    lasts = {who: percentile([max(ones) for ones in runs], 0.5) for who, runs in it.failover.items()}
    own = next(iter(lasts.values()))
    for who, runs in it.failover.items():
        every = [wait for ones in runs for wait in ones]
        lines.append(f"| {who} | {len(runs)} | {spans(every)} | {ms(lasts[who]):.0f} | {lasts[who] / own:.1f} |")
    lines += [
        "",
        "![distribution](failover.png)",
        "",
        "## After kill -9 of the leader, under load",
        "",
        it.note("leaders"),
        "",
        "| members | leaders killed | until | p50 ms | p99 ms | worst ms |",
        "|---|---|---|---|---|---|",
    ]
    for members, (leads, changes) in it.leaders.items():
        lines.append(f"| {members} | {len(leads)} | another one leads | {spans(leads)} |")
        lines.append(f"| {members} | {len(changes)} | a change is acknowledged | {spans(changes)} |")
    lines += [
        "",
        "No change that was acknowledged was missing afterwards.",
        "",
        "![distribution](leader.png)",
        "",
        "## After the end of a sidecar, until its session has ended",
        "",
        it.note("deaths"),
        "",
        "| by | times | p50 ms | p99 ms | worst ms |",
        "|---|---|---|---|---|",
    ]
    lines += [f"| {how} | {len(every)} | {spans(every)} |" for how, every in it.deaths.items()]
    lines.append("")
    with open(os.path.join(folder, "cluster.md"), "w", encoding="utf-8") as file:
        file.write("\n".join(lines))
    print("\n".join(lines))
    _draw(
        folder,
        "changes",
        "Committed changes, 8 clients: latency",
        "milliseconds (logarithmic)",
        "share of changes",
        {
            f"{members} members" if members > 1 else "1 member": every
            for members, clients, _, every in it.changes
            if clients == 8
        },
    )
    _draw(
        folder,
        "failover",
        "From kill -9 of a server until writes succeed again",
        "milliseconds after the kill (logarithmic)",
        "share of clients that write again",
        {who: [wait for ones in runs for wait in ones] for who, runs in it.failover.items()},
    )
    _draw(
        folder,
        "leader",
        "From kill -9 of the leader, under load",
        "milliseconds after the kill (logarithmic)",
        "share of kills",
        {
            f"{members} members: {what}": every
            for members, both in it.leaders.items()
            for what, every in zip(("another one leads", "a change is acknowledged"), both)
        },
    )


def _write_values(folder, it):
    """Writes the raw values as TSV. Changes are too many to list, so they get only a summary."""
    with open(os.path.join(folder, "cluster.tsv"), "w", encoding="utf-8") as file:
        file.write("members\tclients\tchanges_per_second\tp50_ms\tp99_ms\n")
        for members, clients, rate, every in it.changes:
            file.write(
                f"{members}\t{clients}\t{rate:.0f}\t{ms(percentile(every, 0.5)):.2f}\t"
                f"{ms(percentile(every, 0.99)):.2f}\n"
            )
    with open(os.path.join(folder, "failover.tsv"), "w", encoding="utf-8") as file:
        file.write("what\trun\tms\n")

        def put(what, values, run=0):
            for value in values:
                file.write(f"{what}\t{run}\t{ms(value):.1f}\n")

        for who, runs in it.failover.items():
            for run, ones in enumerate(runs):
                put(f"server killed: {who}", ones, run)
        for members, (leads, changes) in it.leaders.items():
            put(f"leader of {members} killed: another leads", leads)
            put(f"leader of {members} killed: a change is acknowledged", changes)
        for how, every in it.deaths.items():
            put(f"sidecar, {how}: its session has ended", every)


def _draw(folder, name, title, x, y, series):
    script = [
        "set terminal pngcairo size 1200,700 font 'sans,12' background rgb 'white'",
        f"set output '{os.path.join(folder, name + '.png')}'",
        f"set title '{title}'",
        f"set xlabel '{x}'",
        "set logscale x",
        f"set ylabel '{y}'",
        "set yrange [0:1.02]",
        "set grid lc rgb '#dddddd'",
        "set key bottom right",
        "set border 3",
    ]
    plots = []
    for number, (who, values) in enumerate(series.items()):
        every = sorted(ms(value) for value in values)
        points = "\n".join(f"{max(value, 0.01):.2f} {(at + 1) / len(every):.4f}" for at, value in enumerate(every))
        script.append(f"$data{number} << END\n{points}\nEND")
        plots.append(f"$data{number} using 1:2 with steps lw 3 lc rgb '{COLOURS[number % len(COLOURS)]}' title '{who}'")
    script.append("plot " + ", ".join(plots))
    done = subprocess.run(["gnuplot"], input="\n".join(script), text=True, capture_output=True, check=False)
    if done.returncode != 0:
        raise SystemExit(f"gnuplot failed:\n{done.stderr}")
