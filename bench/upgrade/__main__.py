"""`make bench NAME=upgrade`: compares the latency of 16 clients in a quiet minute with a minute that has
ten upgrades and ten reloads.

    upgrade --build build                 writes bench/results/upgrade.md (2 minutes)
    upgrade --build build --mode quick    10 seconds for each minute, into BUILD/bench-results

Everything runs on loopback of this machine, with the harness and the clients of the integration
tests, and ends with this program. The exit code is 1 if a client has seen an error.
"""
import json
import os
import sys
import time

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "common"))
from parts import Run  # noqa: E402

CHANGES = 10
TARGET = 3
PAUSE = 0.01


def percentiles(seconds):
    """Returns the count, and p50, p99, p99.9 and the maximum in milliseconds."""
    ordered = sorted(seconds)
    return [len(ordered), *(1000 * ordered[int(share * (len(ordered) - 1))] for share in (0.5, 0.99, 0.999, 1))]


def measure(seconds):
    from process.upgrade_load import Load
    from harness.upgrades import UpgradeTest, upgrade

    stage = UpgradeTest()
    stage.setUp()
    try:
        proxy, _ = stage.redis_pool(2, request_timeout="30s")
        durations = []

        def change(number):
            if number % 2 == 0:
                stage.rewrite(proxy, f'request_timeout = "{30 + number}s"', f'request_timeout = "{32 + number}s"')
                stage.assertEqual(proxy.reload().returncode, 0)
            else:
                began = time.monotonic()
                upgrade(stage, proxy)
                durations.append(time.monotonic() - began)

        def minute(step):
            load, began = Load(proxy.address(), PAUSE), time.monotonic()
            for number in range(2 * CHANGES):
                step(number)
                time.sleep(max(0, began + (number + 1) * seconds / (2 * CHANGES) - time.monotonic()))
            load.stop()
            if load.problems:
                sys.exit("\n".join(load.problems))
            kinds = {**load.latencies, "all": sum(load.latencies.values(), [])}
            return {kind: percentiles(latencies) for kind, latencies in kinds.items()}

        return {"seconds": seconds, "quiet": minute(lambda _: None), "busy": minute(change), "durations": durations}
    finally:
        stage.doCleanups()


def write(results, kept):
    with open(os.path.join(kept, "latency.json"), encoding="utf-8") as file:
        saved = json.load(file)
    values = saved["values"]
    ratios = {kind: values["busy"][kind][2] / quiet[2] for kind, quiet in values["quiet"].items()}
    rows = [
        f"| {kind} | {name} | {values[part][kind][0]:,} | "
        + " | ".join(f"{ms:.2f}" for ms in values[part][kind][1:])
        + (f" | {ratio:.2f} |" if part == "busy" else " | |")
        for kind, ratio in ratios.items()
        for part, name in (("quiet", "quiet"), ("busy", "with changes"))
    ]
    text = "\n".join(
        [
            "# Upgrades and reloads under load",
            "",
            f"`make bench NAME=upgrade` wrote this page on {os.cpu_count()} cores, at a load average of up to {saved['load']:.1f}.",
            "",
            f"Sixteen clients use a proxy with two workers and two Redis servers: {values['seconds']} s without a change, and then "
            f"{values['seconds']} s with {CHANGES} upgrades and {CHANGES} reloads.",
            "No connection was refused or reset, and every reply was right.",
            f"The p99 grew by a factor of at most {max(ratios.values()):.2f}; the target is {TARGET}. "
            f"`quorate upgrade` took {min(values['durations']):.2f} to {max(values['durations']):.2f} s.",
            "",
            "| clients | time | rounds | p50 ms | p99 ms | p99.9 ms | max ms | p99 ÷ quiet p99 |",
            "|---|---|--:|--:|--:|--:|--:|--:|",
            *rows,
            "",
            "A round is a new connection with one command; a pipeline of 20; `BLPOP` with the push that ends it; or `SUBSCRIBE`, one message and `UNSUBSCRIBE`.",
            f"A client rests for {PAUSE * 1000:.0f} ms after each round, so a pause of the proxy delays only one round of each client: read the maximum too.",
            "The clients are threads of one Python program, whose own time is part of each figure.",
            "",
        ]
    )
    with open(os.path.join(results, "upgrade.md"), "w", encoding="utf-8") as file:
        file.write(text)
    print(text)


def main():
    run = Run("upgrade", __doc__)
    sys.setswitchinterval(0.0002)  # one client must not delay the others
    run.measure({"latency": lambda: measure(60 if run.full else 10)}, write)


main()
