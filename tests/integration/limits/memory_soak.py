"""Attacks max_memory in many forms, with clients that come back when they are closed. The peak of every
proxy stays below the bound, and a neighbour gets no error. Run by `make soak ONLY=memory`."""

import os
import struct
import time

import harness
from discovery.redis_nodes import RedisNodes
from harness import MiB, wait_until
from harness.cluster import ClusterTest
from harness.resp import Resp, encode
from limits.hoarders import LONG_TIMEOUTS, Hoarder, Neighbour, attack, beginning, bulks

SECONDS = float(os.environ.get("SOAK_MEMORY_SECONDS", "5"))
POOL = {**LONG_TIMEOUTS, "max_clients": 15_000, "backlog": 4096}


class Sieges:
    """Mixed into a Test. Its setUp() sets `servers`, `members` (the proxies) and `limit`."""

    def neighbour(self):
        address = self.members[0].address()
        client, listener = Resp(address, 120), Resp(address, 120)
        listener.ask("SUBSCRIBE", "neighbours")

        def work(number):
            value = b"%d" % number + b"x" * 200_000
            self.assertEqual(client.ask("SET", "large", value), b"OK")
            values = client.ask("MGET", "large", "absent")
            self.assertTrue(values == [value, None], repr(values)[:200])
            self.assertEqual(set(client.ask_all([("SET", f"n{i}", i) for i in range(20)])), {b"OK"})
            with Resp(address, 120) as visitor:
                self.assertIsInstance(visitor.ask("PUBLISH", "neighbours", number), int)
            self.assertEqual(listener.read(), [b"message", b"neighbours", b"%d" % number])

        return work

    def siege(self, count, behaviour, frozen=0):
        """`behaviour(number)` returns the arguments of a Hoarder. A frozen backend stops the neighbour
        too, so the neighbour does not work then."""
        numbers = iter(range(1 << 62))
        make = lambda: Hoarder(self.members[0].address(), *behaviour(next(numbers)))
        with Neighbour((lambda _: None) if frozen else self.neighbour()) as neighbour:
            for server in self.servers[:frozen]:
                server.freeze()
            hoarders = [make() for _ in range(count)]
            end = time.monotonic() + SECONDS
            attack(hoarders, lambda: time.monotonic() > end, SECONDS + 120, make)
            for server in self.servers[:frozen]:
                server.thaw()
        peak = max(member.peak() for member in self.members)
        print(f"      peak {peak / MiB:.0f} MiB, the neighbour's slowest round {neighbour.longest:.2f} s")
        self.assertLess(peak, self.limit)

    def fill(self, count, size):
        with Resp(self.members[0].address(), 60) as client:
            for key in range(count):
                self.assertEqual(client.ask("SETRANGE", key, size - 1, "x"), size)

    def alone(self, servers, **settings):
        self.servers, self.limit = servers, 64 * MiB
        pool = {"backends": [one.address for one in servers], **POOL, **settings}
        self.members = [self.quorate({"p": pool}, 4, top={"max_memory": "64MiB"})]


class RedisSieges(Sieges):
    def test_the_end_of_a_value_is_held_back_by_ten_thousand_clients(self):
        self.siege(10_000, lambda _: (encode("SET", "k", b"x" * 60_000)[:-10], b"", True))

    def test_the_end_of_a_large_value_is_held_back(self):
        command = encode("SET", "k", b"x" * 2 * MiB)[:-10]
        self.siege(300, lambda _: (command, b"", True))

    def test_long_patterns(self):
        self.siege(200, lambda n: (b"", lambda i: encode("PSUBSCRIBE", b"%d.%d" % (n, i) + b"x" * 60_000), True))

    def test_subscriptions_in_steps(self):
        self.siege(
            1000,
            lambda n: (
                encode("SUBSCRIBE", "k") + encode("SUBSCRIBE", *(b"%d.%d" % (n, i) for i in range(2000))),
                b"",
                True,
            ),
        )

    def test_pops_on_many_keys(self):
        self.siege(500, lambda n: (encode("BLPOP", *(b"%d.%d" % (n, i) for i in range(4000)), 0), b"", True))

    def test_scripts_without_end(self):
        self.siege(
            200, lambda n: (b"", lambda i: encode("SCRIPT", "LOAD", b"--%d.%d" % (n, i % 9) + b"x" * 50_000), True)
        )

    def test_reads_of_tiny_keys(self):
        command = beginning(b"MGET", 100_000) + bulks("", "k") * 50_000
        self.siege(100, lambda _: (b"", command, True))

    def test_writes_for_frozen_backends(self):
        self.siege(2000, lambda n: (b"", encode("SET", n % 100, b"x" * 50_000), True), frozen=3)

    def test_split_reads_for_a_frozen_backend(self):
        self.fill(100, 1000)
        command = encode("MGET", *range(2000))
        self.siege(2000, lambda _: (b"", command, True), frozen=1)

    def test_subscriptions_for_frozen_backends(self):
        self.siege(1000, lambda n: (encode("SUBSCRIBE", b"%d" % n + b"x" * 60_000), b"", True), frozen=3)


class Sharded(RedisSieges, harness.Test):
    def setUp(self):
        super().setUp()
        self.alone([self.redis() for _ in range(3)])

    def test_filters_of_many_ids(self):
        command = encode("CLIENT", "LIST", "ID", *range(10**6, 10**6 + 60_000))
        self.siege(200, lambda _: (b"", command, True))


class RedisCluster(RedisSieges, RedisNodes):
    def setUp(self):
        super().setUp()
        self.cluster()
        self.alone(self.nodes, discovery="cluster")


class Memcached(Sieges, harness.Test):
    def setUp(self):
        super().setUp()
        self.alone([self.memcached() for _ in range(3)], protocol="memcached")

    def neighbour(self):
        client = Resp(self.members[0].address(), 120)
        value = b"x" * 200_000
        expected = b"STORED\r\nVALUE large 0 200000\r\n%s\r\nEND\r\n" % value

        def work(_):
            client.send_raw(b"set large 0 0 200000\r\n%s\r\nget large absent\r\n" % value)
            self.assertTrue(client.file.read(len(expected)) == expected)

        return work

    def test_lines_of_tiny_keys(self):
        line = b"get" + b" a b c d" * 100_000 + b"\r\n"
        self.siege(100, lambda _: (b"", line, True))

    def test_lines_for_a_frozen_backend(self):
        self.siege(1000, lambda _: (b"", b"get" + b" a b c d e f g h" * 2000 + b"\r\n", True), frozen=1)

    def test_the_end_of_a_value_is_held_back_in_each_protocol(self):
        value = b"x" * 800_000
        heads = [
            b"set k 0 0 900000\r\n" + value,
            b"ms k 900000\r\n" + value,
            struct.pack(">BBHBxxxIIQ", 0x80, 1, 1, 8, 900_009, 0, 0) + value,
        ]
        self.siege(1000, lambda n: (heads[n % 3], b"", True))


class Quorum(Sieges, ClusterTest):
    top = {"max_memory": "128MiB"}
    workers = 2
    TIMES = {}  # elections under this load are not the subject

    def setUp(self):
        super().setUp()
        self.servers, self.limit = [self.redis() for _ in range(3)], 128 * MiB
        self.members = [
            member.proxy
            for member in self.found(
                "abc", {"backends": [one.address for one in self.servers], "consistency": "quorum", **POOL}
            )
        ]
        with Resp(self.members[0].address(), 60) as client:
            wait_until(
                lambda: set(client.ask_all([("SET", f"w{i}", 1) for i in range(50)])) == {b"OK"},
                "the pool to serve",
                30,
            )

    def test_large_replies_of_forwarded_transactions(self):
        self.fill(20, 100_000)
        self.siege(100, lambda n: (b"", encode("MULTI") + encode("GET", n % 20) * 100 + encode("EXEC"), True))

    def test_large_replies_of_forwarded_writes(self):
        self.fill(20, 10_000_000)
        self.siege(30, lambda n: (b"", encode("GETEX", n % 20, "EX", 1000), True))

    def test_a_value_that_one_proxy_takes_has_room_at_the_owner_of_its_key(self):
        at_rest = max(one.resident() for one in self.members) + self.limit // 8
        for member in self.members:
            size = (self.limit * 3 // 4 - member.resident() - 2 * MiB) // 8  # see docs/reference/limits.md
            with Resp(member.address(), 60) as client:
                self.assertEqual(client.ask("SET", "k", b"x" * size), b"OK")
            wait_until(lambda: all(one.resident() < at_rest for one in self.members), "free memory")

    def test_reads_of_many_keys(self):
        self.siege(1000, lambda _: (b"", encode("MGET", *range(500)), True))

    def test_writes_beside_a_frozen_replica(self):
        self.siege(1000, lambda n: (b"", encode("SET", n % 100, b"x" * 60_000), True), frozen=1)


if __name__ == "__main__":
    harness.main()
