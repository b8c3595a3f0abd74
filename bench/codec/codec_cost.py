"""Measures one protocol. One proxy has a pool without lists, and a pool with both lists."""
import base64
import os
import re
from random import Random

from documents import document
from harness import Test, connect
from harness.resp import Resp, encode
from setting import cpu_ns

SIZES = (1024, 4096, 16384)
# The pool, and the prefix of the keys.
VARIANTS = {
    "plain": ("plain", "p:"),
    "unlisted": ("lists", "u:"),
    "compressed": ("lists", "c:"),
    "encrypted": ("lists", "e:"),
}
PIPELINE = 32
CPU_KEYS = 256


class Redis:
    name = "redis"

    @staticmethod
    def start(stage):
        return stage.redis()

    @staticmethod
    def exchanges(key, value):
        """Returns the request and the reply of each command."""
        return {
            "SET": (encode("SET", key, value), b"+OK\r\n"),
            "GET": (encode("GET", key), b"$%d\r\n%s\r\n" % (len(value), value)),
        }

    @staticmethod
    def memory(server):
        with Resp(server.address) as client:
            return sum(client.ask("MEMORY", "USAGE", key) for key in client.ask("KEYS", "*"))


class Memcached:
    name = "memcached"

    @staticmethod
    def start(stage):
        return stage.memcached("-m", "256")

    @staticmethod
    def exchanges(key, value):
        return {
            "SET": (b"set %s 0 0 %d\r\n%s\r\n" % (key, len(value), value), b"STORED\r\n"),
            "GET": (b"get %s\r\n" % key, b"VALUE %s 0 %d\r\n%s\r\nEND\r\n" % (key, len(value), value)),
        }

    @staticmethod
    def memory(server):
        with connect(server.address) as connection:
            connection.sendall(b"stats slabs\r\nquit\r\n")
            stats = connection.makefile().read()
        sizes, counts = (re.findall(rf":{name} (\d+)", stats) for name in ("chunk_size", "used_chunks"))
        return sum(int(size) * int(count) for size, count in zip(sizes, counts))


def pipelines(protocol, command, prefix, values):
    """Returns pairs of the requests and the replies of one pipeline."""
    pairs = [
        protocol.exchanges(b"%s%06d" % (prefix.encode(), number), value)[command] for number, value in enumerate(values)
    ]
    return [tuple(map(b"".join, zip(*pairs[first : first + PIPELINE]))) for first in range(0, len(pairs), PIPELINE)]


class Client:
    def __init__(self, address):
        self.connection = connect(address)
        self.replies = self.connection.makefile("rb")

    def run(self, load):
        for requests, replies in load:
            self.connection.sendall(requests)
            if self.replies.read(len(replies)) != replies:
                raise SystemExit("a reply is wrong")


class Stage(Test):
    def __init__(self, protocol):
        super().__init__()
        self.protocol = protocol

    def __enter__(self):
        self.setUp()
        self.servers = {pool: self.protocol.start(self) for pool in ("plain", "lists")}
        pools = {
            pool: {"protocol": self.protocol.name, "backends": [server.address]}
            for pool, server in self.servers.items()
        }
        pools["lists"].update(
            compress_prefixes=["c:"],
            encrypt_prefixes=["e:"],
            encrypt_keys=["${file:%s}" % self.write("pool.key", base64.b64encode(os.urandom(32)).decode())],
        )
        self.proxy = self.quorate(pools, workers=1)
        self.clients = {pool: Client(self.proxy.address(pool)) for pool in pools}
        return self

    def __exit__(self, *_):
        self.doCleanups()


def memory_of(protocol, size, keys):
    """Returns the bytes for each key. The sizes spread over one size class of the servers' allocators."""
    random = Random(size)
    values = [document(random, random.randrange(size, size + size // 4)) for _ in range(keys)]
    result = {"value": sum(map(len, values)) / keys}
    for variant, (pool, prefix) in VARIANTS.items():
        if variant == "unlisted":
            continue
        with Stage(protocol) as stage:
            stage.clients[pool].run(pipelines(protocol, "SET", prefix, values))
            result[variant] = protocol.memory(stage.servers[pool]) / keys
            if variant == "compressed":
                result["stored"] = stage.proxy.metric("quorate_compression_output_bytes_total") / keys
    return result


def cpu_of(stage, size, rounds, mebibytes):
    """Returns {command: {variant: the microseconds for a request in each round}}."""
    random = Random(size)
    values = [document(random, size) for _ in range(min(CPU_KEYS, (mebibytes << 20) // size))]
    repeats = (mebibytes << 20) // (size * len(values))
    result = {}
    for command in ("SET", "GET"):
        loads = {
            variant: pipelines(stage.protocol, command, prefix, values) for variant, (_, prefix) in VARIANTS.items()
        }
        result[command] = {variant: [] for variant in VARIANTS}
        for _ in range(rounds):
            for variant in random.sample(list(VARIANTS), len(VARIANTS)):
                client = stage.clients[VARIANTS[variant][0]]
                client.run(loads[variant][:1])
                before = cpu_ns(stage.proxy)
                client.run(loads[variant] * repeats)
                result[command][variant].append((cpu_ns(stage.proxy) - before) / 1000 / repeats / len(values))
    return result


def measure(protocol, keys, rounds, mebibytes):
    memory = {size: memory_of(protocol, size, keys) for size in SIZES}
    with Stage(protocol) as stage:
        cpu = {size: cpu_of(stage, size, rounds, mebibytes) for size in SIZES}
    return {"keys": keys, "rounds": rounds, "mebibytes": mebibytes, "pipeline": PIPELINE, "memory": memory, "cpu": cpu}
