"""Writes the results as Markdown, with the verdict on the target."""
import os

from report import Measured

from resizing import CLIENTS, QUIET_SECONDS

PARTS = ("quorate", "twemproxy")
STEPS = {"grow": "3 to 4", "shrink": "4 to 3"}
ROWS = [
    ("hit rate in the second before, %", "before", ".2f"),
    ("hit rate in the worst second, %", "lowest", ".2f"),
    ("misses", "misses", ",d"),
    ("stale reads", "stale", ",d"),
    ("errors", "errors", ",d"),
    ("reads a second", "reads_per_second", ",d"),
    ("items copied", "copied", ",d"),
    ("attempts", "attempts", "d"),
    ("seconds to the end", "seconds", ".1f"),
]
ITEMS = 1_000_000
POINTS = 1


def verdict(run):
    steps = [run[step] for step in STEPS]
    misses = [
        words
        for words, is_reached in (
            ("too few items", run["items"] >= ITEMS),
            ("the hit rate", all(one["before"] - one["lowest"] <= POINTS for one in steps)),
            ("stale reads", not any(one["stale"] for one in steps)),
            ("errors", not any(one["errors"] for one in steps)),
        )
        if not is_reached
    ]
    return f"**missed** ({', '.join(misses)})." if misses else "reached."


def write(folder, kept):
    it = Measured(kept, PARTS)
    runs = {part: getattr(it, part) for part in PARTS if getattr(it, part)}
    columns = {f"{part}, {title}": run[step] for part, run in runs.items() for step, title in STEPS.items()}
    text = "\n".join(
        [
            "# A memcached pool grows and shrinks",
            "",
            f"`make bench NAME=warming` wrote this page on {os.cpu_count()} cores, at a load average of up to "
            f"{max(it.loads.values(), default=0):.1f}. All processes ran on loopback, with default settings.",
            "",
            f"Three servers have {max((run['items'] for run in runs.values()), default=0):,} items of 100 bytes. "
            f"A fourth server is added, and then removed. {CLIENTS} clients use three proxies with one worker each, "
            "as fast as they can. Their keys have a Zipf distribution (0.99). 5 % of the requests are writes, and a "
            "miss is followed by a write. A read is stale if a newer value was acknowledged before the read began.",
            "",
            f"| | {' | '.join(columns)} |",
            "|---" + "|--:" * len(columns) + "|",
            *(
                f"| {title} | {' | '.join(format(one[name], form) if name in one else '–' for one in columns.values())} |"
                for title, name, form in ROWS
            ),
            "",
            f"The counts run from the command until {QUIET_SECONDS} s after its end. The worst second may begin at any "
            "tenth of a second. twemproxy needs a restart for a new ring; here, its clients all move at once to proxies "
            "that run already.",
            "",
            f"Target: with {ITEMS:,} items, quorate's hit rate falls by at most {POINTS} point in any second, and no read "
            "is stale: " + (verdict(runs["quorate"]) if "quorate" in runs else "not measured."),
            "",
        ]
    )
    with open(os.path.join(folder, "warming.md"), "w", encoding="utf-8") as file:
        file.write(text)
    print(text)
