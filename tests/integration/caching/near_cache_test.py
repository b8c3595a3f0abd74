"""Tests the near cache against real servers. tests/simulation/near_cache tries the orders of events."""

import base64
import re
import socket
import threading
import time

import harness
from harness import HOST, free_port, slow, wait_until
from harness.resp import Error, Resp
from harness.tcp import TcpRelay
from harness.upgrades import UpgradeTest, upgrade
from migration.migrations import MigrationTest

# With this staleness, a busy machine causes no miss.
CACHE = {"near_cache_prefixes": ["n:"], "near_cache_admit_after": 1, "near_cache_max_staleness": "10s"}


class Tap(TcpRelay):
    """Stands before a server. While `flowing` is clear, its tracking connections get no bytes."""

    shutdown = socket.SHUT_WR
    piece_size = 1 << 20

    def __init__(self, test, server):
        self.tracking = set()  # the numbers of connections
        self.flowing = threading.Event()
        self.flowing.set()
        super().__init__(test, server.address)
        test.addCleanup(self.flowing.set)

    def requests(self, pieces, number):
        for data in pieces:
            if b"TRACKING" in data:
                self.tracking.add(number)
            yield data

    def replies(self, pieces, number):
        for data in pieces:
            if number in self.tracking:
                self.flowing.wait()
            yield data


class Caching:
    def client(self, address, *first):
        client = Resp(address)
        self.addCleanup(client.close)
        if first:
            self.assertNotIsInstance(client.ask(*first), Error)
        return client

    def watch(self, *servers):
        """Returns a direct client of the first server. calls() then counts at all of them."""
        self.direct = [self.client(server.address) for server in servers]
        return self.direct[0]

    def calls(self, names="get|mget|hget|hgetall"):
        text = b"".join(one.ask("INFO", "commandstats") for one in self.direct).decode()
        return sum(map(int, re.findall(rf"cmdstat_(?:{names}):calls=(\d+)", text)))

    def is_hit(self, client, *command):
        before = self.calls()
        self.reply = client.ask_raw(*command)
        return self.calls() == before

    def cached(self, client, *command):
        """Returns the raw reply, once no server gets the command."""
        wait_until(lambda: self.is_hit(client, *command), f"a hit of {command}")
        return self.reply

    def assert_rare_reads_are_cheap(self, client):
        """Each read comes after the default staleness. A busy machine can send one the usual way."""

        def cost_only_pings():
            before = self.calls("get|echo")
            for _ in range(4):
                time.sleep(0.15)
                self.assertEqual(client.ask("GET", "n:k"), b"1")
            return self.calls("get|echo") == before

        client.ask("SET", "n:k", 1)
        wait_until(cost_only_pings, "reads without a GET and a sync marker")

    def pool(self, *options, count=1, workers=1, top=None, program="redis-server", **settings):
        self.servers = [self.redis(*options, program=program) for _ in range(count)]
        self.proxy = self.quorate(
            {"p": {"backends": [one.address for one in self.servers], **CACHE, **settings}}, workers, top=top or {}
        )
        return self.client(self.proxy.address()), self.watch(*self.servers)

    def counted(self, name):
        return self.proxy.metric(f"quorate_near_cache_{name}")


class Hits(Caching, harness.Test):
    def test_a_hit_has_the_bytes_of_the_server_in_both_protocols(self):
        client, direct = self.pool()
        direct.ask_all(
            [
                ("SET", "n:s", b"a\r\n\0"),
                ("SET", "n:empty", ""),
                ("HSET", "n:h", "f", 1, "", 2),
                ("SET", "n:large", "x" * 60_000),
            ]
        )
        reads = [
            ("GET", "n:s"),
            ("GET", "n:empty"),
            ("GET", "n:none"),
            ("GET", "n:large"),
            ("HGET", "n:h", "f"),
            ("HGET", "n:h", ""),
            ("HGET", "n:h", "none"),
            ("HGETALL", "n:h"),
            ("HGETALL", "n:none"),
            ("MGET", "n:s", "n:none", "n:s", "n:other"),
        ]
        for version in (2, 3):
            plain = self.client(self.servers[0].address, "HELLO", version)
            client.ask("HELLO", version)
            for read in reads:
                self.assertEqual(self.cached(client, *read), plain.ask_raw(*read), read)
            mixed = [*reads, ("GET", "plain"), ("GET", "n:h"), ("MGET", "n:h", "n:s"), *reads]
            self.assertEqual(client.ask_all(mixed), plain.ask_all(mixed))
            self.assertEqual(client.ask_all([("SET", "n:s", version), ("GET", "n:s")]), [b"OK", b"%d" % version])
        for read in (("GET", "plain"), ("GET", "n:h"), ("MGET", "n:s", "plain")):
            self.assertFalse(any(self.is_hit(client, *read) for _ in range(5)), read)
        self.assertGreater(self.counted("hits_total"), 0)

    def test_the_cache_follows_an_address_that_leads_to_another_server(self):
        former, present = self.redis(), self.redis()
        tap = Tap(self, former)
        client = self.client(self.quorate({"p": {"backends": [tap.address], **CACHE}}, 1).address())
        direct = self.watch(former, present)
        client.ask("SET", "n:k", "old")
        self.cached(client, "GET", "n:k")
        tap.target = present.address
        for line in direct.ask("CLIENT", "LIST").splitlines():  # as an idle timeout would
            if b"flags=t" not in line:
                direct.ask("CLIENT", "KILL", "ID", line.split()[0][len("id=") :])
        wait_until(lambda: client.ask("SET", "n:k", "new") == b"OK", "a new connection")
        self.assertEqual(self.cached(client, "GET", "n:k"), b"$3\r\nnew\r\n")

    def test_the_server_and_the_clock_end_entries(self):
        client, direct = self.pool("--enable-debug-command", "yes")
        direct.ask("DEBUG", "SET-ACTIVE-EXPIRE", 0)
        for change, value in ((("SET", "n:k", 1), b"1"), (("FLUSHALL",), None), (("INCR", "n:k"), b"1")):
            self.cached(client, "GET", "n:k")
            direct.ask(*change)
            wait_until(lambda value=value: client.ask("GET", "n:k") == value, "the invalidation", 5)
        direct.ask_all([("HSET", "n:h", "a", 1, "b", 1)])
        reads = [("HGET", "n:h", "a"), ("HGET", "n:h", "b"), ("HGETALL", "n:h")]
        for read in reads:
            self.cached(client, *read)
        direct.ask_all([("CLIENT", "KILL", "TYPE", "normal"), ("DEL", "n:h")])
        wait_until(lambda: client.ask_all(reads) == [None, None, []], "the loss of the link", 5)
        self.cached(client, *reads[0])

        def is_cached_until_it_expires():
            client.ask("SET", "n:short", 1, "PX", 200)
            was_hit = any(self.is_hit(client, "GET", "n:short") for _ in range(20))
            end = direct.ask("PEXPIRETIME", "n:short")
            wait_until(
                lambda: (now := direct.ask("TIME")) and int(now[0]) * 1000 + int(now[1]) // 1000 > end, "the expiry"
            )
            self.assertIsNone(client.ask("GET", "n:short"))
            return was_hit

        wait_until(is_cached_until_it_expires, "a hit within the key's life")

    def test_a_rare_read_costs_the_server_only_a_ping(self):
        client, _ = self.pool(near_cache_max_staleness="100ms")
        self.assert_rare_reads_are_cheap(client)

    def test_a_frozen_server_ends_the_hits(self):
        client, direct = self.pool(near_cache_max_staleness="200ms", request_timeout="300ms")
        direct.ask("SET", "n:k", 1)
        self.cached(client, "GET", "n:k")
        self.servers[0].freeze()
        wait_until(lambda: isinstance(client.ask("GET", "n:k"), Error), "a read to fail", 5)
        self.servers[0].thaw()
        wait_until(lambda: self.cached(client, "GET", "n:k") == b"$1\r\n1\r\n", "hits again")

    def test_some_clients_get_no_hits(self):
        client, direct = self.pool(users="user default on nopass ~* &* +@all\nuser app on >secret ~n:own +@all")
        direct.ask("SET", "n:k", 1)
        self.cached(client, "GET", "n:k")
        app = self.client(self.proxy.address(), "AUTH", "app", "secret")
        self.assertRegex(app.ask("GET", "n:k"), b"^NOPERM")
        self.cached(app, "GET", "n:own")
        self.assertIsNone(self.client(self.proxy.address(), "SELECT", 1).ask("GET", "n:k"))
        self.assertFalse(self.is_hit(self.client(self.proxy.address(), "WATCH", "n:k"), "GET", "n:k"))
        self.assertEqual(self.client(self.proxy.address(), "MULTI").ask("GET", "n:k"), b"QUEUED")
        tracking = self.client(self.proxy.address(), "HELLO", 3)
        tracking.ask("CLIENT", "TRACKING", "ON")
        self.assertFalse(self.is_hit(client, "GET", "n:k"))
        tracking.close()
        self.cached(client, "GET", "n:k")

    def test_a_server_that_refuses_tracking_or_resp3_is_only_not_cached(self):
        for options in (
            ("--user", "default", "on", "nopass", "~*", "&*", "+@all", "-client|tracking"),
            ("--rename-command", "HELLO", ""),
        ):
            client, _ = self.pool(*options)
            for number in range(100):
                self.assertEqual(client.ask_all([("SET", "n:k", number), ("GET", "n:k")]), [b"OK", b"%d" % number])
                self.assertFalse(self.is_hit(client, "GET", "n:k"))
            self.assertEqual(self.counted("hits_total"), 0)
            self.assertEqual(self.proxy.metric("quorate_backend_connect_failures_total"), 0)
            self.assertLess(int(re.search(rb"total_connections_received:(\d+)", self.direct[0].ask("INFO"))[1]), 30)

    def test_a_key_is_admitted_after_its_misses_and_a_large_one_is_not_read_twice(self):
        client, direct = self.pool(near_cache_admit_after=20)
        direct.ask("SET", "n:large", "x" * 100_000)
        client.ask_all([("GET", f"n:{number % 100}") for number in range(1900)])
        self.assertEqual(self.counted("entries"), 0)
        self.cached(client, "GET", "n:1")
        before = self.calls("pttl")
        for _ in range(100):
            self.assertEqual(len(client.ask("GET", "n:large")), 100_000)
        self.assertLessEqual(self.calls("pttl"), before + 1)

    def test_a_full_cache_evicts_the_least_recently_used_entry(self):
        client, direct = self.pool(near_cache_size="64KiB")
        direct.ask_all([("SET", f"n:{number}", "x" * 4000) for number in range(40)])
        for number in range(40):
            self.cached(client, "GET", f"n:{number}")
            client.ask("GET", "n:0")
        self.assertEqual(self.calls("pttl"), 40)
        self.assertFalse(self.is_hit(client, "GET", "n:1"))
        self.assertGreater(self.counted("evictions_total"), 20)
        self.assertLessEqual(self.counted("bytes"), 65536)

    def test_values_are_decoded_and_each_miss_of_a_leased_key_is_counted(self):
        client, direct = self.pool(
            compress_prefixes=["n:z"],
            encrypt_prefixes=["n:s"],
            lease_prefixes=["n:l"],
            encrypt_keys=[base64.b64encode(bytes(32)).decode()],
            lease_wait="10ms",
        )
        value = b"v" * 5000
        client.ask_all([("SET", "n:z", value), ("SET", "n:s", "secret")])
        self.assertEqual(self.cached(client, "MGET", "n:z", "n:s"), b"*2\r\n$5000\r\n%s\r\n$6\r\nsecret\r\n" % value)
        self.assertEqual(self.cached(client, "STRLEN", "n:z"), b":5000\r\n")
        for read in (("GET", "n:l1"), ("MGET", "n:s", "n:l1")):
            self.assertFalse(any(self.is_hit(client, *read) for _ in range(5)))
        self.assertEqual(client.ask_all([("GET", "n:l2")]) + client.ask_all([("SET", "n:l2", 1)]), [None, b"OK"])
        self.assertEqual(self.cached(client, "GET", "n:l2"), b"$1\r\n1\r\n")

    @slow
    def test_a_field_that_expires_is_not_served_for_long(self):
        client, direct = self.pool(
            "--enable-debug-command", "yes", program=harness.newer_redis("7.4"), near_cache_max_staleness="200ms"
        )
        direct.ask_all([("DEBUG", "SET-ACTIVE-EXPIRE", 0), ("HSET", "n:h", "f", 1, "g", 2)])
        self.cached(client, "HGET", "n:h", "f")
        direct.ask("HPEXPIRE", "n:h", 300, "FIELDS", 1, "f")
        wait_until(lambda: client.ask("HGET", "n:h", "f") is None, "the field to expire", 0.9)

    @slow
    def test_the_cache_is_emptied_when_memory_is_tight(self):
        if harness.SANITIZED:
            self.skipTest("needs a build without a sanitizer, which has its own memory")
        client, direct = self.pool(top={"max_memory": "128MiB"}, max_split="512MiB", max_client_output="512MiB")
        keys = [f"n:{number}" for number in range(400)]
        direct.ask_all([("SET", key, "x" * 60_000) for key in keys])
        wait_until(
            lambda: client.ask_all([("GET", key) for key in keys]) and self.counted("evictions_total"), "a full cache"
        )
        self.assertLessEqual(self.counted("bytes"), 16 << 20)
        # Each of these commands is collected, and never ends.
        for _ in range(100):
            if self.counted("entries") == 0:
                break
            self.assertEqual(self.proxy.metric("quorate_client_limits_reached_total"), 0)
            self.client(self.proxy.address()).send_raw(b"*2\r\n$4\r\nECHO\r\n$9000000\r\n" + b"x" * (1 << 20))
        self.assertEqual(self.counted("entries"), 0)
        self.assertEqual(client.ask("STRLEN", "n:0"), 60_000)


class Writes(Caching, harness.Test):
    """The servers' invalidations are held back, so only the proxy can know of a write."""

    @slow
    def test_every_worker_knows_each_write_that_was_acknowledged(self):
        server, other = self.redis(), self.redis()
        tap = Tap(self, server)
        patient = {"busy_timeout": "60s", "max_split": "1MiB"}
        proxy = self.quorate(
            {
                "p": {"backends": [tap.address], **CACHE, "lease_prefixes": ["n:l"], **patient},
                "plain": {"backends": [tap.address], **CACHE, **patient},
                "front": {"backends": [other.address], "rule": [{"prefix": "n:", "pool": "plain"}], **patient},
            }
        )
        direct = self.watch(server)
        large = b"x" * (2 << 20)
        undeclared = "redis.call('set', 'n:k', 'new')"
        cases = [
            ("plain", [("SET", "n:k", "new")]),
            ("plain", [("SET", "n:k", large)]),
            ("plain", [("APPEND", "n:k", "!")]),
            ("plain", [("MSET", "a", large[:200_000], "n:k", "new")]),
            ("plain", [("UNLINK", "a", "n:k")]),
            ("plain", [("MSET", *(word for n in range(300) for word in (f"n:{n}", n)), "n:k", "new")]),
            ("plain", [("SET", "a", "new"), ("RENAME", "a", "n:k")]),
            ("plain", [("PEXPIRE", "n:k", -1)]),
            ("plain", [("MULTI",), ("SET", "n:k", "new"), ("EXEC",)]),
            ("plain", [("MULTI",), ("CLIENT", "ID"), ("SET", "n:k", "new"), ("EXEC",)]),
            ("plain", [("EVAL", undeclared, 0)]),
            ("plain", [("MULTI",), ("EVAL", undeclared, 0), ("EXEC",)]),
            ("plain", [("FLUSHALL",)]),
            ("plain", [("SWAPDB", 0, 1)]),
            ("plain", [("SELECT", 2), ("SET", "n:k", "new"), ("COPY", "n:k", "n:k", "DB", 0, "REPLACE")]),
            ("front", [("SET", "n:k", "new")]),
            ("front", [("SET", "n:k", large)]),
            ("front", [("DEL", "a", "n:k")]),
            ("front", [("MSET", "a", 1, "n:k", "new")]),
            ("p", [("SET", "n:k", "new")]),
        ]
        readers = {pool: [self.client(proxy.address(pool)) for _ in range(2)] for pool in ("p", "plain", "front")}

        def check(clients, key, write):
            tap.flowing.set()
            old = b"old%d" % self.calls()
            direct.ask("SET", key, old)
            for client in clients:
                wait_until(lambda client=client: old in self.cached(client, "GET", key), "a hit")
            tap.flowing.clear()
            write()
            new = direct.ask("GET", key)
            self.assertNotEqual(new, old)
            return [client.ask("GET", key) == new for client in clients]

        both = readers["plain"] + readers["front"]
        self.assertIn(False, check(both, "n:k", lambda: direct.ask("SET", "n:k", "unseen")))
        for pool, commands in cases:
            with self.subTest(pool=pool, commands=str(commands)[:80]), Resp(proxy.address(pool)) as writer:
                self.assertNotIn(False, check(both, "n:k", lambda: writer.ask_all(commands)))

        def write_silently():
            for command in (("CLIENT", "REPLY", "OFF"), ("SET", "n:k", "new")):
                readers["plain"][0].send(*command)
            readers["plain"][0].ask("CLIENT", "REPLY", "ON")

        self.assertNotIn(False, check(both, "n:k", write_silently))
        for command in (("DEL", "n:l"), ("QUORATE", "PREPARE", "n:l", 1)):
            self.assertNotIn(False, check(readers["p"], "n:l", lambda: readers["p"][0].ask(*command)))

    def test_a_write_that_is_older_than_the_list_is_known(self):
        server = self.redis()
        tap = Tap(self, server)
        pool = {"backends": [tap.address], "listen": f"{HOST}:{free_port()}", **CACHE, "busy_timeout": "60s"}
        proxy = self.quorate({"p": {**pool, "near_cache_prefixes": []}})
        direct = self.watch(server)
        reader, blocked = self.client(proxy.address()), self.client(proxy.address())
        blocked.send("BLMOVE", "jobs", "n:k", "LEFT", "LEFT", 0)
        wait_until(lambda: b"blocked_clients:1" in direct.ask("INFO", "clients"), "the client to block")

        def reload(old, new):
            with open(proxy.config) as file:
                text = file.read()
            self.write(proxy.config, text.replace(f"near_cache_prefixes = {old}", f"near_cache_prefixes = {new}"))
            self.assertEqual(proxy.reload().returncode, 0)

        reload("[]", '["n:"]')
        self.assertEqual(self.cached(reader, "GET", "n:k"), b"$-1\r\n")
        tap.flowing.clear()
        direct.ask("LPUSH", "jobs", "job")
        self.assertEqual(blocked.read(), b"job")
        self.assertRegex(reader.ask("GET", "n:k"), b"^WRONGTYPE")
        tap.flowing.set()
        reload('["n:"]', "[]")
        wait_until(lambda: b"tracking_clients:0" in direct.ask("INFO", "clients"), "the tracking links to close")


@slow
class Changes(Caching, MigrationTest):
    def assert_follows(self, client, server, value):
        """The cache must have the value of `server`, and hear of its next change."""
        direct = self.watch(server)
        for one in (value, value + b"!"):
            direct.ask("SET", "n:k", one)
            wait_until(lambda one=one: client.ask("GET", "n:k") == one, "the new value", 8)
            self.assertEqual(self.cached(client, "GET", "n:k"), b"$%d\r\n%s\r\n" % (len(one), one))

    def test_the_cache_follows_a_failover(self):
        (servers,) = self.shard_servers()
        (member,) = self.found_with_shards([servers], "async", **CACHE)
        primary = self.primary_of(member, servers)
        client = self.client(member.proxy.address())
        self.assert_follows(client, primary, b"before")
        primary.kill()
        wait_until(
            lambda: self.primary_of(member, servers) is not primary and client.ask("SET", "a", 1) == b"OK",
            "the failover",
        )
        self.assert_follows(client, self.primary_of(member, servers), b"after")

    def test_a_rare_read_costs_a_primary_only_a_ping(self):
        (servers,) = self.shard_servers()
        (member,) = self.found_with_shards([servers], "async", **{**CACHE, "near_cache_max_staleness": "100ms"})
        self.watch(self.primary_of(member, servers))
        self.assert_rare_reads_are_cheap(self.client(member.proxy.address()))

    def test_the_cache_follows_the_sentinels(self):
        options = ["--repl-diskless-sync-delay", "0", "--replica-announce-ip", HOST]
        primary = self.redis(*options)
        replica = self.redis(*options, "--replicaof", HOST, str(primary.port))
        copy = self.client(replica.address)
        wait_until(lambda: b"master_link_status:up" in copy.ask("INFO", "replication"), "the copy")
        port = free_port()
        config = self.write(
            "sentinel.conf", f"port {port}\nbind {HOST}\nsentinel monitor main {HOST} {primary.port} 1\n"
        )
        sentinel = harness.Server(self, ["redis-server", config, "--sentinel"], f"{HOST}:{port}").start()
        proxy = self.quorate(
            {"p": {"discovery": "sentinel", "sentinel_name": "main", "backends": [sentinel.address], **CACHE}}
        )
        client, asked = self.client(proxy.address()), self.client(sentinel.address)
        self.assert_follows(client, primary, b"before")
        wait_until(lambda: asked.ask("SENTINEL", "FAILOVER", "main") == b"OK", "a replica to promote", 40)
        wait_until(
            lambda: replica.address.encode() in str(client.ask("QUORATE", "ROUTE", "n:k")).encode(), "the failover", 40
        )
        self.assert_follows(client, replica, b"after")

    def test_the_cache_follows_a_migration(self):
        (old,), (new,) = self.nodes(2)
        (member,) = self.found_with_nodes([[old]], **CACHE, **self.PATIENT)
        client = self.client(member.proxy.address())
        self.watch(old, new)
        keys = [f"n:{number}" for number in range(40)]
        client.ask_all([("SET", key, "old") for key in keys])
        self.cached(client, "MGET", *keys)
        self.begin(member, "add", new.address, *self.LONG_PAUSE)
        wait_until(
            lambda: client.ask("MGET", *keys) == [b"old"] * 40 and self.pool_status(member).get("last_migration"),
            "the migration",
            60,
        )
        moved = self.direct[1].ask("KEYS", "n:*")
        self.cached(client, "MGET", *keys)
        self.direct[1].ask_all([("SET", key, "new") for key in moved])
        wait_until(lambda: set(client.ask("MGET", *moved)) == {b"new"}, "the new owner's invalidations", 5)


@slow
class Upgrade(Caching, UpgradeTest):
    def test_a_client_keeps_its_writes_and_gets_hits_from_the_new_process(self):
        client, _ = self.pool()
        client.ask("SET", "n:k", 1)
        self.cached(client, "GET", "n:k")
        upgrade(self, self.proxy)
        self.assertEqual(client.ask_all([("INCR", "n:k"), ("GET", "n:k")]), [2, b"2"])
        self.assertEqual(self.cached(client, "GET", "n:k"), b"$1\r\n2\r\n")


if __name__ == "__main__":
    harness.main()
