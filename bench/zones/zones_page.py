"""Writes zones.md. The result of each part is {column: {row: value}}."""
import os

from network import FAR_MS, NEAR_MS
from one_client import LONG_MS
from report import write_page

OVERLOAD = (
    "The capacity is the rate of {} clients that wait for their replies. Target: no `-INDETERMINATE`. A latency counts "
    "from the planned time, and so includes backpressure. `unanswered` commands still waited 8 s after the load."
)
SECTIONS = {
    "hot_key": ("60 clients write one key", "Commands a second. Target: 10 times the rate of 0.3.0."),
    "others": (
        "The same load in other systems",
        "Commands a second, with three copies. The clients of etcd are next to its three members.",
    ),
    "open_loop": ("1,500 INCRs a second are offered to one key", "A latency counts from the planned time."),
    "overload": (
        "INCRs at three times the key's capacity",
        "The hosts are 40 ms apart, so that this load starves no process. " + OVERLOAD.format(900),
    ),
    "overload_alone": ("A script that publishes, at three times the key's capacity", OVERLOAD.format(60)),
    "pipelines": ("Round trips of a pipeline to one list", "Target: ten RPUSH take at most twice as long as one."),
    "reads": ("1,000 GETs a second of one key, beside 200 INCRs", "Target: a quarter of the p99 of 0.3.0."),
    "far_server": (f"One of three servers is {FAR_MS} ms away", "Target: 1.2 times the mean with all servers near."),
    "far_voter": (
        f"One of three voters is {FAR_MS} ms away",
        "Target: it owns no slot, and no slot changes its owner.",
    ),
    "new_sidecar": ("The first writes of a new sidecar", "Targets: 1.1 forwards, and 3 round trips."),
    "modes": (
        "Round trips of each mode, from a sidecar",
        f"The far replica is {FAR_MS // LONG_MS} round trips away. Only SET NX uses a key for the first time.",
    ),
    "workers": (
        "CPU time of a SET, in pipelines of 16, without a delay",
        "Target: with 8 workers in each proxy, the servers take at most 1.5 times as much as with one.",
    ),
    "control_thread": (
        "Forwards through a slow control thread",
        "60 clients send pipelines of SET to six sidecars, without a delay. The thread shares a core with a busy "
        "loop, and gets at most a tenth of it. A reply of the admin port takes more than one turn of the thread's "
        "loop, and a heartbeat is late by at most one. The election timeout is 200 ms. Target: no election.",
    ),
}


def text(value):
    if isinstance(value, float):
        return f"{value:,.0f}" if value >= 100 else f"{value:.2f}"
    return f"{value:,}" if isinstance(value, int) else value


def table(columns):
    if "reference" in columns:
        pairs = {row: (value, columns["reference"][row]) for row, value in columns["this program"].items()}
        ratios = {
            row: new / old if old and str not in (type(new), type(old)) else "" for row, (new, old) in pairs.items()
        }
        columns = {**columns, "times": ratios}
    return [
        f"| | {' | '.join(columns)} |",
        "|---|" + "--:|" * len(columns),
        *(
            f"| {row} | {' | '.join(text(column[row]) for column in columns.values())} |"
            for row in next(iter(columns.values()))
        ),
    ]


def write(folder, kept):
    def section(part, words):
        return lambda _, it: [words, "", *table(getattr(it, part)), ""]

    lines = [
        '# A pool with consistency = "quorum", across zones',
        "",
        "`make bench NAME=zones` wrote this page. There are three voters with one worker each, and three servers. "
        f"A relay puts a round trip of {NEAR_MS} ms between any two hosts; only clients are next to their proxies. "
        f"A number of round trips is the shortest time with {LONG_MS} ms between the hosts, divided by that delay "
        "and rounded down to a half.",
        "",
        "The column `times` is the figure of this program divided by that of the reference. The two differ in their "
        "commit, even if they report the same release.",
        "",
        f"All processes shared {os.cpu_count()} cores, so the highest rates are limited by the CPU.",
        "",
    ]
    sections = {part: (title, section(part, words)) for part, (title, words) in SECTIONS.items()}
    write_page(os.path.join(folder, "zones.md"), lines, sections, kept)
