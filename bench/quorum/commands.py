"""Measures the CPU time of pipelined commands of one key in a quorum pool. If QUORATE_REFERENCE names
another program, the ratios are to its SET and its GET."""
import contextlib
import statistics

from harness import run
from harness.resp import Resp
from setting import KEYS, VALUE, Setting, cpu_ns, reference, setting, settle

_VALUE = "x" * VALUE
COMMANDS = {
    "GET": "GET key:__rand_int__",
    "SET": f"SET key:__rand_int__ {_VALUE}",
    "SET EX": f"SET expiring:__rand_int__ {_VALUE} EX 3600",
    "INCR": "INCR counter:__rand_int__",
    "HSET": f"HSET hash:__rand_int__ field {_VALUE}",
    "LPUSH": f"LPUSH list:__rand_int__ {_VALUE}",
    "SADD": "SADD set:__rand_int__ member:__rand_int__",
    "ZADD": "ZADD zset:__rand_int__ __rand_int__ member",
    "HGET": "HGET hash:__rand_int__ field",
}


def measure_one(on, command, requests, pipeline=16, connections=20):
    """Returns the CPU µs of the proxy and of the servers for one command."""
    groups = ([one.proxy for one in on.members], [one.child for one in on.servers("p")])
    host, port = on.members[0].proxy.address("p").rsplit(":", 1)
    before = [sum(map(cpu_ns, group)) for group in groups]
    done = run(
        "redis-benchmark",
        "-h",
        host,
        "-p",
        port,
        "-q",
        "-c",
        connections,
        "-n",
        requests,
        "-P",
        pipeline,
        "-r",
        KEYS,
        *command.split(),
        timeout=300,
    )
    if done.returncode != 0:
        raise SystemExit(f"redis-benchmark failed: {done.stdout}{done.stderr}")
    return [(sum(map(cpu_ns, group)) - ns) / requests / 1000 for group, ns in zip(groups, before)]


def warm(on, command):
    """Runs the command once on each key."""
    settle(on)
    with Resp(on.members[0].proxy.address("p")) as client:
        for first in range(0, KEYS, 500):
            client.ask_all(
                [COMMANDS[command].replace("__rand_int__", f"{n:012}").split() for n in range(first, first + 500)]
            )


def measure(rounds, requests):
    """Returns a row for each command. Each has a pool of its own, and runs in turn with a command of
    the reference, because the speed of the machine changes. All figures are medians of the rounds."""
    rows = []
    with contextlib.ExitStack() as stack:
        base = stack.enter_context(setting(1, reference() or Setting))
        pools = {command: stack.enter_context(setting(1)) for command in COMMANDS}
        warm(base, "SET")
        for command, on in pools.items():
            words, beside = COMMANDS[command], "GET" if command.endswith("GET") else "SET"
            warm(on, {"GET": "SET", "HGET": "HSET"}.get(command, command))
            pairs = [
                (measure_one(on, words, requests), measure_one(base, COMMANDS[beside], requests)) for _ in range(rounds)
            ]
            figures = [(*own, sum(other), sum(own) / sum(other), own[1] / other[1]) for own, other in pairs]
            rows.append([command, beside, *map(statistics.median, zip(*figures))])
            print(rows[-1], flush=True)
    return rows
