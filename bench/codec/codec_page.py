"""Writes codec.md from the saved results."""
import json
import os
import statistics

SERVERS = {"redis": "Redis", "memcached": "memcached"}
MAX_MEMORY_SHARE = 1 / 3
MAX_ADDED_MICROSECONDS = 1.5


def added(rounds, variant):
    """Returns the quartiles of the difference from the pool without lists, in the same round."""
    return statistics.quantiles(
        [one - plain for one, plain in zip(rounds[variant], rounds["plain"])], method="inclusive"
    )


def added_text(rounds, variant):
    low, median, high = added(rounds, variant)
    return f"{median:+.2f} ({low:.2f} to {high:.2f})"


def memory_rows(server, values):
    for size, one in values["memory"].items():
        yield (
            f"| {server} | {int(size) // 1024} KiB | {one['value']:,.0f} | {one['stored']:,.0f} | {one['plain']:,.0f} | "
            + " | ".join(
                f"{one[variant]:,.0f} ({one[variant] / one['plain']:.0%})" for variant in ("compressed", "encrypted")
            )
            + " |"
        )


def cpu_rows(server, values):
    for size, commands in values["cpu"].items():
        for command, rounds in commands.items():
            yield (
                f"| {server} | {int(size) // 1024} KiB | {command} | {statistics.median(rounds['plain']):.2f} | "
                + " | ".join(added_text(rounds, variant) for variant in ("unlisted", "compressed", "encrypted"))
                + " |"
            )


def target_lines(server, values):
    def verdict(is_reached):
        return "reached" if is_reached else "**missed**"

    share = values["memory"]["4096"]["compressed"] / values["memory"]["4096"]["plain"]
    yield f"- {server}, memory: {share:.1%}, {verdict(share <= MAX_MEMORY_SHARE)}."
    for command, rounds in values["cpu"]["1024"].items():
        median = added(rounds, "encrypted")[1]
        yield f"- {server}, {command}: {median:.2f} µs, {verdict(median <= MAX_ADDED_MICROSECONDS)}."


def write(results, kept):
    saved = {}
    for part, server in SERVERS.items():
        if os.path.exists(path := os.path.join(kept, part + ".json")):
            with open(path, encoding="utf-8") as file:
                saved[server] = json.load(file)
    if not saved:
        return

    def of_all(lines):
        return [line for server, one in saved.items() for line in lines(server, one["values"])]

    effort = next(iter(saved.values()))["values"]
    text = "\n".join(
        [
            "# Compression and encryption",
            "",
            f"`make bench NAME=codec` wrote this page on {os.cpu_count()} cores, at a load average of up to "
            f"{max(one['load'] for one in saved.values()):.1f}. All processes ran on loopback.",
            "",
            "The values are JSON: [lists of orders](../codec/documents.py) with random UUIDs, times, names and prices. "
            "Your values may compress better or worse.",
            "",
            "## The servers' memory",
            "",
            f"Bytes for each of {effort['keys']:,} keys. The values are up to a quarter larger than their row says, because "
            "the servers round sizes up in such steps.",
            "The memory is Redis' `MEMORY USAGE`, or the chunks that memcached uses.",
            "",
            "| server | JSON | value | value, compressed | memory, plain | memory, compressed | memory, encrypted |",
            "|---|--:|--:|--:|--:|--:|--:|",
            *of_all(memory_rows),
            "",
            "## The proxy's CPU time",
            "",
            "Microseconds for each request, in user space and in the kernel. The proxy has one worker. "
            f"One client sends pipelines of {effort['pipeline']} commands, and checks each reply.",
            f"In each of {effort['rounds']} rounds, the four columns take turns in a random order, with {effort['mebibytes']} MiB of values each.",
            "The first column is the median of a pool without lists. The others are what a pool with lists adds to that in the same round: "
            "the median, and the range of the middle half of the rounds.",
            "",
            "| server | JSON | command | pool without lists | key outside the lists | compressed | encrypted |",
            "|---|--:|---|--:|--:|--:|--:|",
            *of_all(cpu_rows),
            "",
            "## Targets",
            "",
            f"JSON of 4 KiB takes at most a third of the memory. Encryption adds at most {MAX_ADDED_MICROSECONDS} µs to a request of 1 KiB.",
            "",
            *of_all(target_lines),
            "",
        ]
    )
    with open(os.path.join(results, "codec.md"), "w", encoding="utf-8") as file:
        file.write(text)
    print(text)
