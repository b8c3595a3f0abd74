"""Writes leases.md from the saved results."""
import json
import os
import statistics

from caching.cache_aside import LEASES, LOCKS, LOCK_TIME, PLAIN, QUICK_FILL, SECOND_DEL, SECOND_DEL_DELAY, SLOW_FILL

TITLES = {PLAIN: "no leases", SECOND_DEL: "a second DEL", LEASES: "leases", LOCKS: "leases and PREPARE"}


def span(seconds):
    return "{:.0f} to {:.0f} ms".format(*(1000 * one for one in seconds))


def application_rows(scenarios):
    for scenario, variants in scenarios.items():
        for variant, counts in variants.items():
            promise = f"{counts['promised']} | {counts['never_stale']}" if variant in (LEASES, LOCKS) else " | "
            yield (
                f"| {scenario if variant == PLAIN else ''} | {TITLES[variant]} | {counts['stale_reads']:,} | "
                f"**{counts['ends_stale']}** | {counts['queries']:,} | {counts['errors']} | {promise} |"
            )


def application(values):
    rows, scenarios = values["rows"], values["scenarios"]
    return [
        "## A real application",
        "",
        "[The application](../../tests/integration/caching/cache_aside.py) is an unmodified redis-py with connection pools, and its database is SQLite. "
        "Each command goes to either of two proxies of one cluster. The pool has a primary and a replica. It is `all`, unless the row says `async`.",
        f"The four variants run the same seeded load at the same time: {next(iter(scenarios.values()))[PLAIN]['reads']:,} reads of {rows} keys. "
        "Each key gets 14 reads within 1.2 s, and 2 writes within the first 0.5 s. Such close writes make races frequent; most applications have fewer.",
        "",
        f"- A quick fill takes {span(QUICK_FILL)}, and a slow one {span(SLOW_FILL)}. `lease_wait` is 100 ms, and `lease_timeout` 10 s.",
        f"- The second DEL comes after {1000 * SECOND_DEL_DELAY:.0f} ms. PREPARE locks a key for {1000 * LOCK_TIME:.0f} ms.",
        "- A killed writer is a process that gets SIGKILL between its commit and its DEL or RELEASE.",
        "- In a failover, the primary gets SIGKILL. Writers repeat a command that fails. A reader whose GET fails asks the database, and does not fill.",
        "- To lose the records, the benchmark deletes all of them at the server ten times a second.",
        "- A read is stale if it is older than a write that had ended before the read began. A write ends with the reply to its DEL, "
        "or with its writer's death. With PREPARE, it already ends with its commit.",
        "",
        "| scenario | variant | stale reads | keys that end stale | database queries | errors | keys inside the promise | of these, with only quick fills |",
        "|---|---|--:|--:|--:|--:|--:|--:|",
        *application_rows(scenarios),
        "",
        "The benchmark fails if a key inside the promise ends stale, or if such a key with only quick fills has a stale read. "
        "Here a fill counts as quick if the application has measured less than `lease_wait` from its miss to the reply to its SET. "
        "If few keys of the first scenario have only quick fills, the machine was overloaded.",
        "A key is outside the promise if one of its writers was killed without a lock, or if its record may have been lost. "
        "The other columns count all keys, also those outside.",
        "A second DEL does not protect against a killed writer either. In this load, the key's other writer often deletes it later.",
        "",
    ]


def hot(values):
    def row(scenario, variants):
        return (
            f"| {scenario} | "
            + " | ".join(
                f"{variants[variant][name]:,}" for name in ("queries", "stale_reads") for variant in (PLAIN, LEASES)
            )
            + " |"
        )

    return [
        "## A hot key",
        "",
        f"The same application reads one key {values['rate']} times a second, for {values['seconds']} s. The key begins without a value.",
        "",
        "| scenario | queries, no leases | queries, leases | stale reads, no leases | stale reads, leases |",
        "|---|--:|--:|--:|--:|",
        *(row(*one) for one in values["scenarios"].items()),
        "",
        "Leases stop a herd only if the fill comes within `lease_wait`. After a miss that never fills, each DEL gives the key's fills "
        "a short TTL for up to `lease_timeout`. The key recovers when it has had no miss for that time.",
        "",
    ]


def cost(values):
    def row(step, variants):
        return (
            f"| {step} | "
            + " | ".join(
                f"{statistics.median(pair[process] for pair in variants[variant]):.1f}"
                for process in (0, 1)
                for variant in (PLAIN, LEASES)
            )
            + " |"
        )

    return [
        "## CPU time",
        "",
        f"Microseconds for each command, in user space and in the kernel: the median of {values['rounds']} rounds of {values['keys']:,} keys. "
        f"One client sends pipelines of {values['pipeline']} commands to a `none` pool with one server. A value has 100 bytes.",
        "",
        "| command | server, no leases | server, leases | proxy, no leases | proxy, leases |",
        "|---|--:|--:|--:|--:|",
        *(row(*one) for one in values["cpu"].items()),
        "",
    ]


def misses(values):
    def row(others, programs):
        now, *reference = map(statistics.median, programs.values())
        compared = f"{reference[0]:.1f} | {now / reference[0]:.2f}" if reference else " | "
        return f"| {int(others):,} | {now:.1f} | {compared} |"

    return [
        "## A miss at the server",
        "",
        f"The server's microseconds for a GET that misses, with its script: the median of {values['rounds']} rounds of the load above. "
        "The reference is the program that QUORATE_REFERENCE named. Both programs take turns at one server.",
        "",
        "| other keys in the database | this program | the reference | ratio |",
        "|--:|--:|--:|--:|",
        *(row(*one) for one in values["cpu"].items()),
        "",
    ]


def write(results, kept):
    loads, lines = [], []
    for part in (application, hot, cost, misses):
        if os.path.exists(path := os.path.join(kept, part.__name__ + ".json")):
            with open(path, encoding="utf-8") as file:
                saved = json.load(file)
            loads.append(saved["load"])
            lines += part(saved["values"])
    if not lines:
        return
    text = "\n".join(
        [
            "# Leases",
            "",
            f"`make bench NAME=leases` wrote this page on {os.cpu_count()} cores, at a load average of up to {max(loads):.1f}. "
            "All processes ran on loopback.",
            "",
            *lines,
        ]
    )
    with open(os.path.join(results, "leases.md"), "w", encoding="utf-8") as file:
        file.write(text)
    print(text)
