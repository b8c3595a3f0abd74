"""Writes bench/results/power_failure.md from the outcomes of all cells."""

from power.cells import MODES, PEERS, PERSISTENCE
from power.peers import SILENCE_MS
from power.scenario import Site

TITLES = {**{mode: f"`{mode}`" for mode in MODES}, "sentinel": "Sentinel", "cluster": "Redis Cluster"}

INTRODUCTION = """`make soak ONLY=power` kills every server and proxy with `kill -9`, and starts them with their files. The *newer* servers' files have 60 writes that the others lack,
and 20 further writes are in no file. Each figure is a number of keys, out of 100. 20 of the writes are deletes, so an empty pool counts 80. A range covers the orders of booting.

## Keys that have lost an acknowledged write

In brackets are those whose write had been on a disk, so a better choice of the copy, or a save at the right time, would have kept it.
"""

SUMMARY = """## What became of the newer files

A run *overwrites* if a server has lost a write that its file had, and that clients do not see. A loss is *silent* if no incident reports it; Sentinel and Redis Cluster have no such report.
A run *needs an operator* if the test had to obey a hint of `quorate status`, or if a protected server stays out until somebody empties it. This table includes the runs in which the operator gives up the newer servers.
"""

METHOD = f"""## Method

- **Servers.** `none` has two servers, `quorum` three and `byzantine` four; one of them is newer. The others have two shards of two servers: in one the replica is newer, and in the other the primary.
  Sentinel and Redis Cluster have three more processes that vote, and give up a server after {SILENCE_MS} ms; a time longer than the boot was not measured. quorate has its default times.
- **Files.** Only the newer servers take a second snapshot. `kill -9` loses nothing that the kernel has, so the test also cuts the end of each `everysec` log.
  With `always` it cuts only the log of one server for which no reply waits: a replica, or one server of a quorum. `none` and `all` have no such server. A plain server loads a copy of each file, and tells what it has.
- **Orders.** All servers and then the proxies; or the proxies, the older servers, and {Site.gap} s later the newer ones; or the reverse. In a fourth order, the operator runs `pool recover` before the newer servers come.
  The first table leaves that order out, because only quorate has it.
- **Migration.** A shard is added, or one server of a quorum is replaced. The power fails during the copy, at the cutover (in a quorum, when the new server has its first key), or after the end.
  **Key rotation.** It fails during `pool reencrypt`, after it, or when the old key is gone. These moments take turns among the runs; Redis Cluster has only the last one. A step's own saves can make the files equal.
- **The checker** demands the newest file, except where [the guide](../../docs/concepts/consistency.md#if-all-servers-lose-power) does not promise it. It allows no run that overwrites, and a silent loss only in `none`.
  After the verdict the test ends an interrupted rotation, and clients must read the same as before. In the fourth order it also acknowledges a quorum's loss, and waits until all slots have moved.
"""


def table(titles, rows, labels):
    lines = ["| " + " | ".join(map(str, row)) + " |" for row in (titles, *rows)]
    return "\n".join([lines[0], "|---" * labels + "|--:" * (len(titles) - labels) + "|", *lines[1:], ""])


def span(outcomes, name):
    least, most = (pick(one[name] for one in outcomes) for pick in (min, max))
    return str(least) if least == most else f"{least}–{most}"


def losses(outcomes):
    def figure(*wanted):
        found = [
            one
            for cell, one in outcomes.items()
            if (cell.service, cell.activity, cell.persistence) == wanted and cell.order != "newer_given_up"
        ]
        if not found or any("lost" not in one for one in found):
            return "failed" if found else "not run"
        stored = span(found, "older_than_files")
        return span(found, "lost") + ("" if stored == "0" else f" (**{stored}**)")

    rows = [
        [TITLES[service], activity, *(figure(service, activity, one) for one in PERSISTENCE)]
        for service, activity in dict.fromkeys((cell.service, cell.activity) for cell in outcomes)
    ]
    return table(["service", "when the power fails", "no persistence", "snapshots", "`everysec`", "`always`"], rows, 2)


def summary(outcomes):
    counts = {
        "runs": lambda one: True,
        "overwrite": lambda one: one.get("overwritten"),
        "silent loss": lambda one: one.get("lost") and not one["is_reported"],
        "report, but no loss": lambda one: one.get("is_reported") and not one["lost"],
        "need an operator": lambda one: one.get("obeyed") or one.get("protected"),
        "fail the test": lambda one: one["broken"],
    }
    rows = []
    for service in MODES + PEERS:
        own = [one for cell, one in outcomes.items() if cell.service == service]
        rows.append([TITLES[service], *(sum(bool(holds(one)) for one in own) for holds in counts.values())])
    return table(["service", *counts], rows, 1)


def page(cells, outcomes):
    setups = {
        f"{one['program']}, in a cluster of {one['proxies']}" for cell, one in outcomes.items() if cell.service in MODES
    }
    reasons = [cell.why_impossible() for cell in cells]
    left = sum(cell not in outcomes and not cell.why_impossible() for cell in cells)
    missing = "".join(f"- {one} ({reasons.count(one)} cells).\n" for one in dict.fromkeys(reasons) if one)
    return "\n".join(
        [
            "# When all servers lose power\n",
            f"Measured with {'; '.join(sorted(setups))}.{f' {left} cells were not run.' if left else ''}\n",
            INTRODUCTION,
            losses(outcomes),
            SUMMARY,
            summary(outcomes),
            METHOD,
            f"These cells do not exist:\n\n{missing}",
        ]
    )
