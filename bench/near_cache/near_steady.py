"""What a server pays for a key that never changes, at low and steady rates. Each case has its own proxy and
server, and all cases run at the same time. QUORATE_REFERENCE names an older program to measure beside this one."""
import os
import re
import time
from concurrent.futures import ThreadPoolExecutor
from random import Random

from children import make_work_folder
from harness.resp import Resp
from near_cost import NEAR_CACHE
from peers import Server, start_proxy

SETTINGS = {"default": "", "for sidecars": 'near_cache_max_staleness = "2s"\nnear_cache_admit_after = 4\n'}
CASES = [
    (settings, rate, gaps)
    for settings, rates in (("default", (1, 3, 10, 15, 30, 100)), ("for sidecars", (3,)))
    for rate in rates
    for gaps in ("equal", "random")
]


def commands_of_readers(monitor):
    """Returns the commands since the mark "begin" on the connections that have read the key. The others are
    those of health checks."""
    lines = []
    while b'"end"' not in (line := monitor.read()):
        lines.append(line)
    sender = lambda line: re.search(rb"\[.*?\]", line)[0]  # noqa: E731
    readers = {sender(line) for line in lines if b'"key:1"' in line}
    begin = next(number for number, line in enumerate(lines) if b'"begin"' in line)
    return [line for line in lines[begin:] if sender(line) in readers]


def run_case(server, proxy, rate, gaps, warm_up, seconds):
    random, address = Random(rate), f"127.0.0.1:{server.port}"
    with Resp(address) as direct, Resp(address) as monitor, Resp(f"127.0.0.1:{proxy.port}") as client:
        direct.ask("SET", "key:1", "value")
        monitor.ask("MONITOR")

        def read_for(span):
            due, end, reads = time.monotonic(), time.monotonic() + span, 0
            while due < end:
                if client.ask("GET", "key:1") != b"value":
                    raise SystemExit("a reply is wrong")
                reads += 1
                due += 1 / rate if gaps == "equal" else random.expovariate(rate)
                time.sleep(max(0, due - time.monotonic()))
            return reads

        read_for(warm_up)
        direct.ask("ECHO", "begin")
        reads = read_for(seconds)
        direct.ask("ECHO", "end")
        return len(commands_of_readers(monitor)) / reads


def measure(program, warm_up, seconds):
    programs = {"now": program, "reference": os.environ.get("QUORATE_REFERENCE")}
    folder, started = make_work_folder(), []
    for when in filter(programs.get, programs):
        for settings, rate, gaps in CASES:
            server = Server(folder, "redis", len(started))
            proxy = start_proxy(
                "quorate", folder, "redis", [server], programs[when], settings=NEAR_CACHE + SETTINGS[settings]
            )
            started.append((when, settings, server, proxy, rate, gaps))
    with ThreadPoolExecutor(len(started)) as threads:
        costs = list(threads.map(lambda one: run_case(*one[2:], warm_up, seconds), started))
    rows = {}
    for (when, settings, server, proxy, rate, gaps), cost in zip(started, costs):
        rows.setdefault((settings, rate, gaps), {"settings": settings, "rate": rate, "gaps": gaps})[when] = cost
        proxy.child.stop()
        server.child.stop()
    return {"warm_up": warm_up, "seconds": seconds, "rows": list(rows.values())}
