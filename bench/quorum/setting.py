"""The setup of every part: a cluster of proxies with two pools on separate servers. Pool "p" has
consistency = "quorum" and three replicas; pool "n" has no replicas. The pools are measured in turn,
so both figures include the proxies' background work."""
import contextlib
import os
import socket
import subprocess
import time

from harness import run, wait_until
from harness.cluster import ClusterTest
from harness.resp import Resp

KEYS = 10_000
VALUE = 100
SETTLED = 42  # seconds until an owner checks its slots only every 30 s (proxy/quorum/ownership/ownership_check.h)


class Setting(ClusterTest):
    def runTest(self):
        """Does nothing: only the harness's setup and cleanup are used."""

    def build(self, proxies, backends=3, replicas=3, front=str):
        """front(address) returns the address at which the proxies reach a server of "p"."""
        self.quorum_servers = [self.redis() for _ in range(backends)]
        self.none_servers = [self.redis() for _ in range(backends)]
        self.other_pools = {"n": {"backends": [one.address for one in self.none_servers]}}
        return self.serve(proxies, [front(one.address) for one in self.quorum_servers], replicas=replicas)

    def serve(self, proxies, addresses, **settings):
        pool = {"backends": addresses, "consistency": "quorum", **settings}
        self.began = time.monotonic()
        self.members = self.found("abcde"[:proxies], pool)
        for member in self.members:
            wait_until(lambda one=member: serves(one), "the pool to serve", 30)
        return self

    def servers(self, pool):
        return self.quorum_servers if pool == "p" else self.none_servers


def serves(member, pool="p"):
    try:
        with Resp(member.proxy.address(pool), 5) as client:
            return all(client.ask("SET", f"~{member.name}{i}", "x") == b"OK" for i in range(50))
    except (OSError, EOFError):
        return False


@contextlib.contextmanager
def setting(proxies, kind=Setting, **options):
    it = kind()
    it.setUp()
    try:
        yield it.build(proxies, **options)
    finally:
        it.doCleanups()


def settle(on):
    """A new owner checks all its slots every few seconds. That would count as the cost of a load."""
    time.sleep(max(0, on.began + SETTLED - time.monotonic()))


def reference(kind=Setting):
    """Returns `kind` with the program that QUORATE_REFERENCE names, or None."""
    program = os.environ.get("QUORATE_REFERENCE")
    return type("Reference", (kind,), {"program": program}) if program else None


def reference_set_us():
    """Returns the CPU µs of a pipelined SET in the reference, or else in this program."""
    with setting(1, reference() or Setting) as on:
        address, children = on.members[0].proxy.address(), [
            on.members[0].proxy,
            *(one.child for one in on.quorum_servers),
        ]
        fill(address)
        settle(on)
        before = sum(map(cpu_ns, children))
        benchmark(address, "SET", 100_000, 20, 16)
        return (sum(map(cpu_ns, children)) - before) / 100_000 / 1000


def cpu_ns(child):
    """CPU time of all threads of a process: its CPU clock (clock_getcpuclockid)."""
    return time.clock_gettime_ns((~child.pid << 3) | 2)


def key_name(number):
    return b"key:%012d" % number  # as redis-benchmark writes them


def fill(address, keys=KEYS, size=VALUE, begin=0):
    """Sets the keys from `begin` up to `keys` once, through a proxy or a server."""
    value = b"x" * size
    host, port = address.rsplit(":", 1)
    with socket.create_connection((host, int(port))) as connection:
        replies = connection.makefile("rb")
        for first in range(begin, keys, 256):
            numbers = range(first, min(first + 256, keys))
            connection.sendall(
                b"".join(b"*3\r\n$3\r\nSET\r\n$16\r\n%b\r\n$%d\r\n%b\r\n" % (key_name(n), size, value) for n in numbers)
            )
            for _ in numbers:
                reply = replies.readline()
                if reply != b"+OK\r\n":
                    raise SystemExit(f"{address} could not be filled: {reply!r}")


def benchmark(address, operation, requests, connections=50, pipeline=1, keys=KEYS):
    """Returns (per second, p50 ms, p99 ms) of redis-benchmark."""
    host, port = address.rsplit(":", 1)
    done = run(
        "redis-benchmark",
        "-h",
        host,
        "-p",
        port,
        "--csv",
        "--precision",
        "3",
        "-c",
        connections,
        "-n",
        requests,
        "-P",
        pipeline,
        "-r",
        keys,
        "-d",
        VALUE,
        "-t",
        operation.lower(),
        timeout=300,
    )
    row = [word.strip('"') for word in done.stdout.strip().splitlines()[-1].split(",")]
    if done.returncode != 0 or len(row) < 8:
        raise SystemExit(f"redis-benchmark failed: {done.stdout}{done.stderr}")
    # "test","rps","avg","min","p50","p95","p99","max"
    return float(row[1]), float(row[4]), float(row[6])


def percentile(values, share):
    ordered = sorted(values)
    return ordered[min(len(ordered) - 1, int(share * len(ordered)))]


def gnuplot(script):
    done = subprocess.run(["gnuplot"], input=script, text=True, capture_output=True, check=False)
    if done.returncode != 0:
        raise SystemExit(f"gnuplot failed:\n{done.stderr}")
