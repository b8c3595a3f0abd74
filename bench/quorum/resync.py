"""Measures the resync of a server that has restarted empty: its time, its CPU, and what a client
notices meanwhile."""
import random
import time

from closed_loop import processes
from harness import wait_until
from harness.resp import Resp
from repair import are_the_same, fill_all, is_sweeping
from setting import VALUE, cpu_ns, key_name, percentile, reference_set_us, setting
from transactions import Calm

PAUSE = 0.002  # seconds between two commands of the client
RATES = (20_000, 2_000)  # the default sweep_rate, and a limited one
LIMITED_SECONDS = 15  # the client is measured for at most this time


def latencies(on, keys, is_over):
    """Returns the milliseconds of one client's commands, GET and SET in turn."""
    draw, times = random.Random(1), []
    with Resp(on.members[0].proxy.address(), 60) as client:
        while not is_over():
            key = key_name(draw.randrange(keys))
            words = ("SET", key, b"x" * VALUE) if len(times) % 2 else ("GET", key)
            began = time.perf_counter()
            client.ask(*words)
            times.append(1000 * (time.perf_counter() - began))
            time.sleep(PAUSE)
    return times


def p99_for(on, keys, seconds):
    end = time.monotonic() + seconds
    return percentile(latencies(on, keys, lambda: time.monotonic() > end), 0.99)


def set_rate(on, rate):
    member = on.members[0]
    member.pools["p"]["sweep_rate"] = rate
    member.write_config()
    on.ok(member.proxy.reload())


def restart(on):
    victim = on.quorum_servers[0]
    victim.kill()
    victim.start()
    wait_until(lambda: on.members[0].state(victim.address) == "joining", "the loss to be noticed", 60)


def wait_for_end(on):
    while on.members[0].state(on.quorum_servers[0].address) != "up":
        time.sleep(0.25)


def wait_for_rest(on):
    while time.sleep(1) or is_sweeping(on):
        pass


def measure(keys):
    set_us = reference_set_us()
    with setting(1, Calm) as on:
        fill_all(on, keys)
        found = {"keys": keys, "set_us": set_us, "p99": {}}
        began = time.monotonic()
        used = sum(map(cpu_ns, processes(on))) - cpu_ns(on.quorum_servers[0].child)
        restart(on)
        wait_for_end(on)
        found["seconds"] = time.monotonic() - began
        wait_for_rest(on)  # the slots have a new term, and are compared once more
        found["us"] = (sum(map(cpu_ns, processes(on))) - used) / keys / 1000
        print(found, flush=True)
        assert are_the_same(on, list(range(keys)))
        seconds = min(LIMITED_SECONDS, keys / RATES[0] / 2)
        for rate in RATES:
            wait_for_end(on)
            wait_for_rest(on)
            usual = p99_for(on, keys, seconds)
            set_rate(on, rate)
            restart(on)
            wait_until(lambda: is_sweeping(on), "the resync to begin", 60)
            found["p99"][rate] = usual, p99_for(on, keys, seconds)
    print(found, flush=True)
    return found
