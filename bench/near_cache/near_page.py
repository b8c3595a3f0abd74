"""Writes near_cache.md from the parts that have results."""
import json
import os

from near_cost import CONNECTIONS, PIPELINE
from report import machine_line


def _verdict(is_reached):
    return "reached" if is_reached else "**not reached**"


def _zipf(values):
    yield (
        f"## A Zipf load\n\nGET and SET of {values['keys']:,} keys with the exponent 0.99 and values of 100 bytes, from {CONNECTIONS} connections, "
        f"with {values['placement']}.\nThe cache has its default settings, and is warm. Each figure is the median of {values['rounds']} rounds. "
        "CPU time is for one command, and latency for one pipeline.\nThe GETs at the server include the cache's own.\n"
    )
    yield "| writes | pipeline | proxy | proxy CPU, µs | server CPU, µs | hits | GETs at the server | p50, µs | p99, µs |"
    yield "|--:|--:|---|--:|--:|--:|--:|--:|--:|"
    for row in sorted(values["rows"], key=lambda row: (row["writes"], row["pipeline"])):
        yield (
            f"| {row['writes'] / 10:g} % | {row['pipeline']} | {row['proxy']} | {row['proxy_us']:.2f} | {row['server_us']:.2f} | "
            f"{100 * max(row['hits'], 0):.0f} % | {100 * row['arrived']:.0f} % | {row['p50_us']:,.0f} | {row['p99_us']:,.0f} |"
        )
    worst = max(row["arrived"] for row in values["rows"] if row["writes"] == 1 and "cache" in row["proxy"])
    yield f"\nWith 0.1 % writes, the server should get at most half of the GETs: {_verdict(worst <= 0.5)}.\n"


def _instructions(counts):
    yield f"## Instructions\n\ncallgrind has counted the whole program, with one client and pipelines of {PIPELINE}.\n"
    yield "| request | instructions |\n|---|--:|"
    yield from (f"| {name} | {count:,.0f} |" for name, count in counts.items())
    hit = counts["a hit"] - counts["PING, no lists"]
    outside = counts["GET of a key outside the list"] - counts["GET, no lists"]
    yield f"\nA hit should cost at most 600 instructions more than PING. The difference is {hit:,.0f}: {_verdict(hit <= 600)}."
    yield f"A key outside the list should cost at most 300 more than without lists. The difference is {outside:,.0f}: {_verdict(outside <= 300)}.\n"


def _steady(values):
    yield (
        "## Steady reads\n\nOne client reads a key that never changes, through one worker. The table has the commands that the server gets for each read, "
        f"in {values['seconds']} s after {values['warm_up']} s of such reads.\nThey include PINGs and sync markers, but no health checks. "
        "The settings for sidecars are those of [the guide](../../docs/operating/near-cache.md#in-a-sidecar). The reference is the program that QUORATE_REFERENCE named.\n"
    )
    yield "| settings | reads a second | gaps | commands | with the reference |\n|---|--:|---|--:|--:|"
    for row in values["rows"]:
        reference = f"{row['reference']:.2f}" if "reference" in row else ""
        yield f"| {row['settings']} | {row['rate']} | {row['gaps']} | {row['now']:.2f} | {reference} |"
    yield f"\nA read should cost at most 1.1 commands: {_verdict(max(row['now'] for row in values['rows']) <= 1.1)}.\n"


def write(results, kept):
    lines, load = [], 0
    for name, render in (("zipf", _zipf), ("instructions", _instructions), ("steady", _steady)):
        path = os.path.join(kept, name + ".json")
        if os.path.exists(path):
            with open(path, encoding="utf-8") as file:
                part = json.load(file)
            lines += render(part["values"])
            load = max(load, part["load"])
    path = os.path.join(results, "near_cache.md")
    with open(path, "w", encoding="utf-8") as file:
        file.write(
            f"# The near cache\n\n`make bench NAME=near_cache` wrote this page on {machine_line()}, "
            f"at a load average of up to {load:.1f}.\n\n" + "\n".join(lines)
        )
    print(path)
