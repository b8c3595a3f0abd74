"""Writes the results as Markdown, with the verdict on each target."""
import os

from report import Measured

from moving import CLIENTS, QUIET_SECONDS

COLUMNS = {
    "none": "`none`",
    "all": "`all`",
    "frozen": "`none`, one proxy frozen",
    "redis_cluster": "`redis-cli --cluster reshard`",
}
ROWS = [
    ("keys moved", "moved", ",d"),
    ("seconds to the cutover", "cutover", ".1f"),
    ("seconds to the end", "seconds", ".1f"),
    ("the runner's last pause, ms", "pause_ms", "d"),
    ("pauses", "pauses", "d"),
    ("attempts", "attempts", "d"),
    ("longest wait of a client, ms", "longest", ".0f"),
    ("p99 before, ms", "p99_before", ".2f"),
    ("p99 meanwhile, ms", "p99_during", ".2f"),
    ("replies meanwhile", "replies", ",d"),
    ("errors", "errors", ",d"),
    ("… of them at the frozen proxy", "errors_of_frozen", ",d"),
    ("wrong replies", "wrong", ",d"),
    ("keys read afterwards", "keys", ",d"),
    ("… of them missing or wrong", "bad_keys", ",d"),
]
KEYS = 1_000_000
SECONDS = 60
PAUSE_MS = {"none": 50, "all": 50, "frozen": 200}


def verdict(part, run):
    misses = [
        words
        for words, is_reached in (
            ("too few keys have moved", run["moved"] >= KEYS),
            ("the time", run["seconds"] <= SECONDS),
            ("the pause", run["pause_ms"] <= PAUSE_MS[part] and run["pauses"] == 1),
            ("errors", run["errors"] == run["errors_of_frozen"]),
            ("wrong replies", run["wrong"] + run["bad_keys"] == 0),
        )
        if not is_reached
    ]
    return f"- {COLUMNS[part]}: " + (f"**missed** ({', '.join(misses)})." if misses else "reached.")


def write(folder, kept):
    it = Measured(kept, COLUMNS)
    runs = {part: getattr(it, part) for part in COLUMNS if getattr(it, part)}
    text = "\n".join(
        [
            "# Migrating keys under load",
            "",
            f"`make bench NAME=migration` wrote this page on {os.cpu_count()} cores, at a load average of up to "
            f"{max(it.loads.values(), default=0):.1f}. All processes ran on loopback, with default settings.",
            "",
            "One node has all keys, with values of 100 bytes. `quorate backend add` gives about half of them to a second node. "
            "In `all`, each node has a replica. Redis Cluster moves half of its slots, between two primaries without replicas.",
            f"{CLIENTS} clients use three proxies with one worker each, or else the two primaries. Each client sends GET and SET "
            "for random keys of its own, checks each reply, and rests for 10 ms.",
            "",
            f"| | {' | '.join(COLUMNS[part] for part in runs)} |",
            "|---" + "|--:" * len(runs) + "|",
            *(
                f"| {title} | {' | '.join(format(run[name], form) if name in run else '–' for run in runs.values())} |"
                for title, name, form in ROWS
            ),
            "",
            "The times count from the start of the command. The time to the end includes the 10 s that the cleanup waits.",
            f'Each p99 is that of the worst address; "before" is {QUIET_SECONDS} s. A pause delays only one command of each '
            "client, so read the longest wait too.",
            "The frozen proxy is neither the leader nor the runner, and stands still until the cutover. The waits of its clients are left out.",
            "",
            f"Target: {KEYS:,} keys move in {SECONDS} s, without an error or a wrong reply. The pause is at most {PAUSE_MS['none']} ms, "
            f"or {PAUSE_MS['frozen']} ms with a frozen proxy.",
            "",
            *(verdict(part, run) for part, run in runs.items() if part in PAUSE_MS),
            "",
        ]
    )
    with open(os.path.join(folder, "migration.md"), "w", encoding="utf-8") as file:
        file.write(text)
    print(text)
