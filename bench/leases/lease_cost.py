"""The CPU time of a server and of a proxy for each command of cache-aside, with and without leases."""
import os
from collections import defaultdict

from caching.cache_aside import LEASES, PLAIN
from harness import QUORATE, Quorate, Test
from harness.resp import Resp
from setting import cpu_ns

PIPELINE = 32
VALUE = b"x" * 100
# In the order of a key's life: the command, the words behind the key, and the reply.
STEPS = {
    "a GET that misses": ("GET", (), None),
    "its SET": ("SET", (VALUE, "EX", 3600), b"OK"),
    "a GET that hits": ("GET", (), VALUE),
    "DEL": ("DEL", (), 1),
}


def microseconds(client, processes, names, command, words, reply):
    """Returns the CPU time of each process for one command."""
    before = [cpu_ns(process) for process in processes]
    for first in range(0, len(names), PIPELINE):
        if set(client.ask_all([(command, name, *words) for name in names[first : first + PIPELINE]])) != {reply}:
            raise SystemExit("a reply is wrong")
    return [(cpu_ns(process) - then) / 1000 / len(names) for process, then in zip(processes, before)]


def measure(rounds, keys):
    """`cpu` is {step: {variant: the pair of the server's and the proxy's time in each round}}."""
    stage, cpu = Test(), defaultdict(lambda: defaultdict(list))
    stage.setUp()
    try:
        server = stage.redis()
        pool = {"backends": [server.address]}
        proxy = stage.quorate({PLAIN: pool, LEASES: {**pool, "lease_prefixes": [LEASES + ":"]}}, workers=1)
        for _ in range(rounds):
            for variant in (PLAIN, LEASES):
                names = [f"{variant}:{number}" for number in range(keys)]
                with Resp(proxy.address(variant)) as client:
                    for step, exchange in STEPS.items():
                        cpu[step][variant].append(microseconds(client, (server.child, proxy), names, *exchange))
    finally:
        stage.doCleanups()
    return {"rounds": rounds, "keys": keys, "pipeline": PIPELINE, "cpu": cpu}


def start(stage, program, server):
    name = f"proxy-{len(stage.proxies)}"
    pool = {"backends": [server.address], "lease_prefixes": ["u:"]}
    config = stage.config({"p": pool}, name + ".toml", {"workers": 1})
    proxy = Quorate(config, stage.path(name + ".ready"), stage.path(name + ".log"), stage.env, program)
    stage.proxies.append(proxy)
    proxy.wait_for_start()
    proxy.wait_until_ready()
    return proxy


def misses(rounds, keys):
    """`cpu` is {other keys in the database: {program: the server's time for a miss in each round}}. The programs
    take turns at one server. From 8,192 keys on, the script also keeps the sum of a sample of the records."""
    programs = {"now": QUORATE, "reference": os.environ.get("QUORATE_REFERENCE")}
    stage, cpu = Test(), defaultdict(lambda: defaultdict(list))
    stage.setUp()
    try:
        server = stage.redis("--enable-debug-command", "yes")
        proxies = {when: start(stage, program, server) for when, program in programs.items() if program}
        names = [f"u:{number}" for number in range(keys)]
        for others in (0, 100_000):
            with Resp(server.address) as direct:
                direct.ask("DEBUG", "POPULATE", others)
            for _ in range(rounds):
                for when, proxy in proxies.items():
                    with Resp(proxy.address()) as client:
                        miss, *later = STEPS.values()
                        cpu[others][when] += microseconds(client, [server.child], names, *miss)
                        for exchange in later:
                            microseconds(client, [], names, *exchange)
    finally:
        stage.doCleanups()
    return {"rounds": rounds, "cpu": cpu}
