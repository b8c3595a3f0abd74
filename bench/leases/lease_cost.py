"""The CPU time of a server and of a proxy for each command of cache-aside, with and without leases."""
from collections import defaultdict

from caching.cache_aside import LEASES, PLAIN
from harness import Test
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
