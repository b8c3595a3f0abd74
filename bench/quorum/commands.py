"""Measures the CPU time of pipelined commands of one key in a quorum pool. If QUORATE_REFERENCE names
another program, that one is measured in turn, and the ratios are to its SET and its GET."""
import contextlib
import os
import statistics

from harness import run
from setting import KEYS, VALUE, Setting, cpu_ns, fill, setting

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
    done = run("redis-benchmark", "-h", host, "-p", port, "-q", "-c", connections, "-n", requests,
               "-P", pipeline, "-r", KEYS, *command.split(), timeout=300)
    if done.returncode != 0:
        raise SystemExit(f"redis-benchmark failed: {done.stdout}{done.stderr}")
    return [(sum(map(cpu_ns, group)) - ns) / requests / 1000 for group, ns in zip(groups, before)]


def measure(rounds, requests):
    """Returns {program: {command: [proxy µs, servers µs]}}, medians of the rounds."""
    kinds = {"this": (Setting, list(COMMANDS))}
    if reference := os.environ.get("QUORATE_REFERENCE"):
        kinds["reference"] = (type("Reference", (Setting,), {"program": reference}), ["GET", "SET"])
    samples = {name: {command: [] for command in commands} for name, (_, commands) in kinds.items()}
    with contextlib.ExitStack() as stack:
        settings = {name: stack.enter_context(setting(1, kind)) for name, (kind, _) in kinds.items()}
        for name, on in settings.items():
            fill(on.members[0].proxy.address("p"))
            for command in samples[name]:  # the owner reads each key once
                measure_one(on, COMMANDS[command], 4 * KEYS)
        for _ in range(rounds):
            for command, words in COMMANDS.items():
                for name, on in settings.items():
                    if command in samples[name]:
                        samples[name][command].append(measure_one(on, words, requests))
    return {name: {command: [statistics.median(part) for part in zip(*figures)]
                   for command, figures in commands.items()} for name, commands in samples.items()}
