"""Writes tls.md: each part's figures, and whether they meet their targets."""
import math
import os
import re
import statistics
import subprocess

from contenders import HAPROXY, PLAIN, STUNNEL, TLS
from report import write_page

CROWDS = {"get": "none", "silent": "silent", "stall": "stalled after the ClientHello", "shake": "shaking hands"}
CROWD_P99_US = 5000
SAME_INSTRUCTIONS = 1.01  # the batches of two runs differ a little


def interval(values):
    """Returns the bounds that contain the true median with a probability of 95 % or more, whatever
    the distribution is. Fewer than six values give their range."""
    ordered, count, outside = sorted(values), len(values), 0
    while sum(math.comb(count, k) for k in range(outside + 2)) / 2**count <= 0.025:
        outside += 1
    return ordered[outside], ordered[-1 - outside]


def number(value):
    return f"{value:,.0f}" if value >= 100 else f"{value:.1f}" if value >= 10 else f"{value:.2f}"


def figure(values):
    low, high = interval(values)
    return f"{number(statistics.median(values))} ({number(low)}–{number(high)})"


def table(head, rows):
    return [
        "| " + " | ".join(head) + " |",
        "|---|" + "--:|" * (len(head) - 1),
        *("| " + " | ".join(row) + " |" for row in rows),
        "",
    ]


def figures(rounds, columns):
    """`columns` is {heading: figure}."""
    return table(
        ["", *columns], ([name, *(figure(of[key]) for key in columns.values())] for name, of in rounds.items())
    )


def ratios(rounds, key, other):
    return [ours / theirs for ours, theirs in zip(rounds[TLS][key], rounds[other][key])]


def target(what, values, sign, limit):
    median = statistics.median(values)
    is_met = median <= limit if sign == "≤" else median >= limit
    return [what, figure(values), f"{sign} {limit:,}", "met" if is_met else "**missed**"]


def targets(*rows):
    return table(["", "measured", "target", ""], rows)


REQUESTS = {"CPU µs per request": "proxy_us", "requests/s": "per_second", "p50 µs": "p50_us", "p99 µs": "p99_us"}


def _get(_, it):
    return figures(it.get, REQUESTS) + targets(
        target("CPU ÷ HAProxy's", ratios(it.get, "proxy_us", HAPROXY), "≤", 0.9),
        target("CPU ÷ stunnel's", ratios(it.get, "proxy_us", STUNNEL), "≤", 0.6),
    )


def _pipelines(_, it):
    lines = [
        "The cipher's cost is that of `openssl speed -aead` for one record with the requests and one with "
        "the replies. In the closed loop, a client with TLS is slower, so the proxy wakes up more often and "
        "has smaller batches. In waves, all clients send at once and compute between the waves: the proxy "
        "gets the same arrivals with and without TLS.",
        "",
    ]
    rows = []
    for depth, found in it.pipelines.items():
        rounds, cipher = found["rounds"], found["cipher_us"]
        lines += [f"Pipeline {depth}; the cipher costs {cipher:.3f} µs per request:", "", *figures(rounds, REQUESTS)]
        for load, cpu in (("closed loop", rounds), ("waves", found["waves"])):
            shares = [(ours - cipher) / plain for ours, plain in zip(cpu[TLS]["proxy_us"], cpu[PLAIN]["proxy_us"])]
            rows.append(target(f"pipeline {depth}, {load}: (CPU − cipher) ÷ CPU without TLS", shares, "≤", 1.1))
    return lines + targets(*rows)


def _large(_, it):
    return figures(it.large, {"CPU µs per request": "proxy_us", "MiB/s": "per_second"}) + targets(
        target("throughput ÷ HAProxy's", ratios(it.large, "per_second", HAPROXY), "≥", 1)
    )


def _connections(_, it):
    lines = [
        "Each connection shakes hands, sends one GET and closes; 50 do so at a time. A client's handshake costs "
        "more than a server's, so the clock stands while the clients compute. HAProxy and stunnel also open a "
        "connection to the server for each client.",
        "",
    ]
    rows = []
    for mode, rounds in it.connections.items():
        for of in rounds.values():
            of["per_cpu"] = [1e6 / one for one in of["proxy_us"]]
        lines += figures(rounds, {f"{mode}: per second": "per_second", "per CPU second of the proxy": "per_cpu"})
        rows += [
            target(f"{mode}: {what} ÷ HAProxy's", ratios(rounds, key, HAPROXY), "≥", 1)
            for what, key in (("per second", "per_second"), ("per CPU second", "per_cpu"))
        ]
    return lines + targets(*rows)


def _memory(_, it):
    rounds = it.memory["rounds"]
    return [
        f"Each round adds {it.memory['count']:,} connections, up to {it.memory['total']:,}. Each connection has sent one "
        "GET. The figure is the growth of the process's private pages; the kernel's memory is not counted.",
        "",
        *figures(rounds, {"bytes per connection": "bytes"}),
        *targets(target("memory ÷ HAProxy's", ratios(rounds, "bytes", HAPROXY), "≤", 1)),
    ]


def _crowds(_, it):
    by_crowd = it.crowds["rounds"]
    rounds = {f"{CROWDS[mode]}: {name}": of for mode, found in by_crowd.items() for name, of in found.items()}
    return [
        f"One connection sends GETs while {it.crowds['count']:,} others stay in their handshake. The measurement "
        "starts when the last of them has sent its ClientHello. One that is shaking hands begins again when it "
        "is answered.",
        "",
        *figures(rounds, {"requests/s": "per_second", "p50 µs": "p50_us", "p99 µs": "p99_us", "max µs": "max_us"}),
        *targets(
            *(
                target(f"{CROWDS[mode]}: p99 µs", found[TLS]["p99_us"], "≤", CROWD_P99_US)
                for mode, found in by_crowd.items()
                if mode != "get"
            )
        ),
    ]


def _plain(_, it):
    def row(case, now, before=None):
        if before is None:
            return [case, "–", number(now), "–", "–"]
        return [
            case,
            number(before),
            number(now),
            f"{now / before:.3f}",
            "met" if now / before <= SAME_INSTRUCTIONS else "**missed**",
        ]

    return [
        "Instructions per request, counted once by callgrind. `before` is the program that QUORATE_BEFORE named.",
        "",
        *table(
            ["", "before", "now", "now ÷ before", f"target ≤ {SAME_INSTRUCTIONS}"],
            (row(case, **counts) for case, counts in it.plain.items()),
        ),
    ]


SECTIONS = {
    "get": ("GET of 100 bytes, 50 connections", _get),
    "pipelines": ("Pipelines, 50 connections", _pipelines),
    "large": ("GET of 1 MiB, 8 connections", _large),
    "connections": ("New connections", _connections),
    "memory": ("An idle connection", _memory),
    "crowds": ("A served client in a crowd", _crowds),
    "plain": ("No TLS configured", _plain),
}


def version(*command):
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    return re.search(r"\d+\.\d+[.\d]*", done.stdout + done.stderr)[0]


def write(folder, kept, stage):
    lines = [
        "# The price of TLS",
        "",
        f"`make bench NAME=tls` wrote this page on {os.cpu_count()} cores, with {stage.placement.describe()}. The clients "
        f"use TLS 1.3 with AES-128-GCM, X25519 and an ECDSA P-256 certificate. HAProxy {version('haproxy', '-v')} "
        f"runs in TCP mode with one thread. It, stunnel {version('stunnel4', '-version')} and quorate use OpenSSL "
        f"{version('openssl', 'version')}, and one Redis server without TLS.",
        "",
        f"A figure is the median of {stage.rounds} rounds, in which the proxies take turns. The brackets hold the "
        "median's 95 % confidence interval. A ratio is taken within each round. CPU is the proxy's, in user space "
        "and in the kernel.",
        "",
    ]
    write_page(os.path.join(folder, "tls.md"), lines, SECTIONS, kept)
