"""Tests leases through real proxies and servers. lease_script_test.py has the rules of the script."""

import base64
import itertools
import random
import re
import threading
import time

import harness
from harness import effort, slow, wait_until
from harness.resp import Error, Resp, encode
from migration.migrations import MigrationTest

LEASES = {"lease_prefixes": ["u:"], "lease_wait": "1s", "lease_timeout": "5m"}
OK = b"OK"


class LeasesTest(MigrationTest):
    numbers = itertools.count()

    def client(self, address, protocol=2):
        client = Resp(address)
        self.addCleanup(client.close)
        client.ask("HELLO", protocol)
        return client

    def assert_error(self, reply, part):
        self.assertIsInstance(reply, Error)
        self.assertIn(part, reply)

    def within_lease_wait(self, scenario, expected):
        """Runs scenario(key) on a new key. A run that a busy machine has made too slow does not count."""
        for _ in range(20):
            began = time.monotonic()
            result = scenario(f"u:{next(self.numbers)}")
            if time.monotonic() - began < 0.95:
                break
        self.assertEqual(result, expected)

    def polls(self, servers):
        texts = [self.client(server.address).ask("INFO", "commandstats") for server in servers]
        return sum(
            int(text.split(b"cmdstat_hget:calls=")[1].split(b",")[0]) for text in texts if b"cmdstat_hget:" in text
        )

    def check_leases(self, first, second, servers, protocol=2):
        """Checks the promise with a miss on one proxy and its fill on another."""
        one, other = self.client(first, protocol), self.client(second, protocol)

        def stale_fill(key):
            return [
                one.ask("GET", key),
                other.ask("DEL", key),
                other.ask("SET", key, "old"),
                one.ask("GET", key),
                other.ask("SET", key, "new", "EX", 500),
                one.ask("GET", key),
                one.ask("TTL", key) > 400,
            ]

        self.within_lease_wait(stale_fill, [None, 0, OK, None, OK, b"new", True])

        readers = [self.client(address, protocol) for address in (first, second) * 5]

        def herd(key):
            before, missed = self.polls(servers), one.ask("GET", key)
            for reader in readers:
                reader.send("GET", key)
            deadline = time.monotonic() + 1
            while self.polls(servers) == before and time.monotonic() < deadline:
                pass
            return [missed, other.ask("SET", key, "row"), {reader.read() for reader in readers}]

        self.within_lease_wait(herd, [None, OK, {b"row"}])

        def lock(key):
            token = one.ask("QUORATE", "PREPARE", key)
            return [
                other.ask("GET", key),
                other.ask("SET", key, "old"),
                other.ask("EXISTS", key),
                other.ask("QUORATE", "RELEASE", key, token),
                one.ask("QUORATE", "RELEASE", key, token),
                one.ask("GET", key),
                one.ask("SET", key, "new"),
                one.ask("GET", key),
            ]

        self.within_lease_wait(lock, [None, OK, 0, 1, 0, None, OK, b"new"])

        def fills_with_nx(key):
            return [
                one.ask("GET", key),
                one.ask("DEL", key),
                other.ask("SET", key, "old", "NX"),
                *one.ask_all([("MGET", key), ("MGET", key)]),
                other.ask("SET", key, "new", "EX", 500, "nx"),
                other.ask("SETNX", key, "second"),
                *one.ask_all([("GET", key), ("DEL", key), ("GET", key)]),
                one.ask_all([("MULTI",), ("SETNX", key, "third"), ("SET", key, "x", "NX", "PX", 9), ("EXEC",)])[-1],
            ]

        self.within_lease_wait(fills_with_nx, [None, 0, None, [None], [None], OK, 0, b"new", 1, None, [1, None]])


class ThePromiseHolds(LeasesTest):
    def test_on_two_proxies_without_a_cluster(self):
        first, servers = self.redis_pool(2, **LEASES)
        second = self.quorate({"p": {"backends": [one.address for one in servers], **LEASES}})
        for protocol in (2, 3):
            self.check_leases(first.address(), second.address(), servers, protocol)

    def test_nx_succeeds_only_if_it_stores_as_asked_and_a_lock_needs_an_exception(self):
        proxy, _ = self.redis_pool(1, **{**LEASES, "lease_wait": "10ms"}, lease_except=["u:lock:"])
        client = self.client(proxy.address())
        client.ask("GET", "u:1")
        self.assertEqual(client.ask_all([("FLUSHALL",), ("SETNX", "u:1", "old"), ("EXISTS", "u:1")]), [OK, 0, 0])
        self.assert_error(client.ask("SETNX", "u:1", "lock"), b"lease_except")
        client.ask_all([("MGET", "u:2"), ("DEL", "u:2")])
        self.assertIsNone(client.ask("GET", "u:2"))  # it waits until fills are no longer dropped, but short
        self.assertIsNone(client.ask("SET", "u:2", "lock", "NX", "EX", 500))
        self.assertEqual(client.ask_all([("SETNX", "u:lock:1", 1)] * 2 + [("INCR", "u:lock:1")]), [1, 0, 2])

    def test_in_the_pool_that_a_rule_names_with_encryption(self):
        front, *servers = (self.redis() for _ in range(3))
        proxy = self.quorate(
            {
                "p": {"backends": [front.address], "rule": [{"prefix": "u:", "pool": "rows"}]},
                "rows": {
                    "backends": [one.address for one in servers],
                    **LEASES,
                    "encrypt_prefixes": [""],
                    "encrypt_keys": [base64.b64encode(bytes(32)).decode()],
                },
            }
        )
        self.check_leases(proxy.address(), proxy.address(), servers)
        client = self.client(proxy.address())
        self.assertEqual(client.ask("MGET", "u:a", "plain"), [None, None])
        self.assertEqual(client.ask("MSET", "u:a", 1, "plain", 2, "u:b", 3), OK)
        self.assertEqual(
            client.ask_all([("STRLEN", "u:a"), ("STRLEN", "u:b"), ("SET", "u:b", 4), ("EXISTS", "u:b")]), [1, 0, OK, 0]
        )  # STRLEN has reached the server as GET, and has taken no lease
        self.assertEqual(client.ask("DEL", "u:a", "plain", "u:b"), 2)

    @slow
    def test_on_the_newest_servers(self):
        servers = [self.redis(program=program) for program in (harness.newer_redis("8.8"), harness.valkey())]
        for server in servers:
            proxy = self.quorate({"p": {"backends": [server.address], **LEASES}})
            self.check_leases(proxy.address(), proxy.address(), [server], 3)

    @slow
    def test_across_a_switchover_and_a_failover(self):
        (servers,) = self.shard_servers(copies=4)
        a, b = self.found_with_shards([servers], "all", "ab", **LEASES)
        one, other = self.client(a.proxy.address()), self.client(b.proxy.address())
        self.check_leases(a.proxy.address(), b.proxy.address(), servers)
        for number, change in enumerate(
            (lambda old: self.ok(a.cli("backend", "drain", old.address, "--yes")), lambda old: old.kill())
        ):
            key, old = f"u:row{number}", self.primary_of(a, servers)
            self.assertIsNone(one.ask("GET", key))
            token = one.ask("QUORATE", "PREPARE", key)
            change(old)
            wait_until(lambda: self.primary_of(b, servers) is not old, "another primary")
            wait_until(lambda: other.ask("SET", "plain", 1) == OK, "the new primary to serve")
            self.assertEqual(
                other.ask_all([("SET", key, "old"), ("EXISTS", key), ("QUORATE", "RELEASE", key, token)]), [OK, 0, 1]
            )
            servers = [one for one in servers if one is not old]
            wait_until(lambda: self.counting(a) >= {one.address for one in servers}, "the replicas to be in sync")

    @slow
    def test_leases_and_locks_migrate_with_their_keys(self):
        (first,), (second,) = self.nodes(2)
        (a,) = self.found_with_nodes([[first]], **LEASES)
        client, keys = self.client(a.proxy.address()), [f"u:{n}" for n in range(40)]
        self.assertEqual(client.ask("MGET", *keys), [None] * 40)
        tokens = [client.ask("QUORATE", "PREPARE", key + ":locked") for key in keys]
        done, errors = threading.Event(), []

        def use_many_keys():
            others = [f"u:other{n}" for n in range(8)]
            with Resp(a.proxy.address()) as busy:
                while not done.is_set():
                    replies = busy.ask_all(
                        [
                            ("MGET", *others),
                            ("MSET", *(word for key in others for word in (key, key))),
                            ("MGET", *others),
                            ("DEL", *others),
                        ]
                    )
                    if replies != [[None] * 8, OK, [key.encode() for key in others], 8]:
                        errors.append(replies)

        thread = threading.Thread(target=use_many_keys)
        thread.start()
        try:
            self.ok(a.cli("backend", "add", second.address, "--yes"))
        finally:
            done.set()
            thread.join()
        self.assertEqual(errors, [])
        self.assertEqual(client.ask_all([("SET", key, 1) for key in keys] + [("EXISTS", *keys)])[-1], 40)
        self.assertEqual(
            {client.ask("QUORATE", "RELEASE", key + ":locked", token) for key, token in zip(keys, tokens)}, {1}
        )
        self.assertTrue(self.client(second.address).ask("KEYS", "u:*"))


class Bounds(LeasesTest):
    def memory(self, server):
        return int(self.client(server.address).ask("INFO", "memory").split(b"used_memory:")[1].split()[0])

    def use_up_the_room(self, client):
        for part in range(20):
            self.assertEqual(set(client.ask("MGET", *(f"u:{{x}}{part}:{n}".ljust(1000) for n in range(1000)))), {None})

    def test_a_long_name_gets_no_record_and_no_value(self):
        proxy, (server, *_) = self.redis_pool(**LEASES)
        client = self.client(proxy.address())
        for key in "u:" + "x" * 1023, "u:" + "x" * 1_000_000, "u:~q:sum":
            self.assertEqual(client.ask_all([("GET", key), ("MGET", key)]), [None, [None]])
            token = client.ask("QUORATE", "PREPARE", key)
            self.assertEqual(client.ask("DBSIZE"), 0)
            self.assertEqual(
                client.ask_all([("QUORATE", "RELEASE", key, token), ("SET", key, 1), ("GET", key)]), [1, OK, None]
            )

    @slow
    def test_beyond_the_bound_a_miss_is_plain_and_no_stale_fill_stays_also_after_a_migration(self):
        (first,), (second,) = self.nodes(2)
        (a,) = self.found_with_nodes([[first]], **{**LEASES, "lease_prefixes": ["u:", "v:"]}, **self.PATIENT)
        client = self.client(a.proxy.address())
        self.use_up_the_room(client)
        self.assertLess(client.ask("DBSIZE"), 15_000)
        self.assertLess(self.memory(first), 24 << 20)
        good, stale, moved = (f"u:{name}".ljust(1000) for name in ("good", "stale", "moved"))
        self.assertEqual(client.ask_all([("GET", good), ("GET", moved), ("GET", "v:1")]), [None] * 3)
        self.assertEqual([self.client(first.address).ask("EXISTS", "~q:lease:" + key) for key in (good, "v:1")], [0, 1])
        self.assertEqual(client.ask_all([("SET", good, "row"), ("GET", good)]), [OK, b"row"])
        self.assertGreater(client.ask("TTL", good), 0)
        self.assertEqual(
            [client.ask(*words) for words in (("GET", stale), ("DEL", stale), ("SET", stale, "old"), ("GET", stale))],
            [None, 0, OK, None],
        )
        self.ok(a.cli("backend", "replace", first.address, second.address, "--yes", "--no-wait", *self.LONG_PAUSE))
        self.wait_for_state(a, "cleaning")
        # The new server has room, so the stale fill finds the lease of another reader.
        for words in ("DEL", moved), ("GET", moved), ("SET", moved, "old"):
            client.ask(*words)
        wait_until(lambda: not client.ask("EXISTS", moved), "the stale fill to go")


class Commands(LeasesTest):
    def test_cache_aside_gets_the_replies_of_a_plain_server(self):
        proxy, _ = self.redis_pool(**LEASES)
        reference = self.redis()
        for protocol in (2, 3):
            clients = [self.client(proxy.address(), protocol), self.client(reference.address, protocol)]
            draw = random.Random(protocol)

            def both(*commands):
                if (
                    draw.random() < 0.3
                    and len(
                        {word.split("}")[0][-1] for words in commands for word in words[1:] if "}" in str(word)[:8]}
                    )
                    == 1
                ):
                    commands = [("MULTI",), ("ECHO", "x"), *commands, ("CLIENT", "GETNAME"), ("EXEC",)]
                for client in clients:
                    client.send_raw(b"".join(encode(*words) for words in commands))
                for words in commands:
                    ours, theirs = (client.read_raw() for client in clients)
                    self.assertTrue(ours == theirs, f"{str(words)[:80]}: {ours[:200]} != {theirs[:200]}")

            for _ in range(effort(80)):
                both(("SELECT", draw.choice([0, 3])))
                tags = draw.choice(["0", "0123"])
                keys = list(
                    {f"{draw.choice(['u:', 'u:', 'p:'])}{{{draw.choice(tags)}}}{draw.randrange(3)}" for _ in range(4)}
                )
                keys.sort()
                value = "v" * draw.choice([0, 5, 5, 5, 100_000])
                both(
                    *draw.choice(
                        [[("MGET", *keys)], [("GETEX", key, "EX", 900) for key in keys], [("get", key) for key in keys]]
                    )
                )
                both(
                    ("SET", keys[0], "x", "EX", 0),
                    *draw.choice(
                        [
                            [("MSET", *(word for key in keys for word in (key, value)))],
                            [("SET", key, value, *draw.choice([[], ["px", 900_000], ["KEEPTTL"]])) for key in keys],
                            [(draw.choice(["SETEX", "psetex"]), key, 900_000, value) for key in keys],
                        ]
                    ),
                )
                both(
                    ("GET", keys[0]),
                    ("MGET", *keys),
                    ("EXPIRE", keys[0], "soon"),
                    ("EXPIRE", keys[0], 900, "NX"),
                    ("PERSIST", keys[0]),
                    ("TTL", keys[0]),
                    ("STRLEN", keys[0]),
                    ("EXISTS", *keys),
                    ("TYPE", keys[0]),
                )
                both(("PEXPIRE", keys[0], 0), (draw.choice(["DEL", "unlink"]), *keys))

    def test_a_set_without_a_miss_deletes_the_key(self):
        proxy, _ = self.redis_pool(1, **LEASES)
        client = self.client(proxy.address())
        self.assertIsNone(client.ask("GET", "u:1"))
        self.assertEqual(
            client.ask_all([("SET", "u:1", 1), ("GET", "u:1"), ("SET", "u:1", 2), ("EXISTS", "u:1")]), [OK, b"1", OK, 0]
        )

    def test_a_get_never_sees_a_later_write_of_its_client(self):
        proxy, _ = self.redis_pool(1, **LEASES)
        holder, client = self.client(proxy.address()), self.client(proxy.address())
        self.assertIsNone(holder.ask("GET", "u:1"))
        self.assertEqual(client.ask_all([("GET", "u:1"), ("SET", "u:1", "mine")]), [None, OK])

    def test_a_reader_gets_its_own_lease_if_no_fill_comes(self):
        proxy, _ = self.redis_pool(1, **{**LEASES, "lease_wait": "50ms"})
        client = self.client(proxy.address())
        self.assertEqual([client.ask("GET", "u:1") for _ in range(3)], [None] * 3)
        self.assertEqual(client.ask_all([("SET", "u:1", n) for n in range(3)] + [("GET", "u:1")])[-1], b"2")

    def test_a_first_miss_is_a_short_call_by_sha1_and_needs_no_loaded_script_and_no_right_to_evalsha(self):
        proxy, (server,) = self.redis_pool(1, workers=1, **LEASES)
        client, direct = self.client(proxy.address()), self.client(server.address)

        def calls_of_misses():
            direct.ask("CONFIG", "RESETSTAT")
            keys = [f"u:{next(self.numbers)}" for _ in range(10)]
            self.assertEqual([client.ask("GET", key) for key in keys], [None] * 10)
            found = re.findall(rb"cmdstat_(\w+):calls=(\d+).*rejected_calls=(\d+)", direct.ask("INFO", "commandstats"))
            self.assertEqual(direct.ask("EXISTS", *("~q:lease:" + key for key in keys)), 10)
            calls = {name.decode(): int(run) + int(rejected) for name, run, rejected in found}
            return [calls.get(name, 0) for name in ("evalsha", "eval", "hset", "hgetall")]

        self.assertEqual(calls_of_misses(), [10, 1, 10, 0])
        self.assertEqual(calls_of_misses(), [10, 0, 10, 0])
        direct.ask("SCRIPT", "FLUSH")
        self.assertEqual(calls_of_misses(), [10, 1, 10, 0])
        direct.ask("ACL", "SETUSER", "default", "-evalsha")
        self.assertEqual(calls_of_misses(), [1, 10, 10, 0])

    def test_a_burst_of_misses_waits_for_room_on_the_link(self):
        server = self.redis()
        proxy = self.quorate({"p": {"backends": [server.address], **LEASES}}, workers=1, top={"max_memory": "256MiB"})
        clients = [self.client(proxy.address()) for _ in range(6)]
        for number, client in enumerate(clients):
            client.send_raw(b"".join(encode("GET", f"u:{number}:{n}") for n in range(1000)))
        self.assertEqual({client.read() for client in clients for _ in range(1000)}, {None})
        self.assertEqual(self.client(server.address).ask("DBSIZE"), 6000)

    def test_an_expiry_that_does_not_apply_deletes_nothing(self):
        proxy, _ = self.redis_pool(1, **LEASES)
        client = self.client(proxy.address())
        self.assertIsNone(client.ask("GET", "u:1"))
        self.assertEqual(client.ask_all([("SET", "u:1", 1), ("EXPIRE", "u:1", 0, "GT"), ("GET", "u:1")]), [OK, 0, b"1"])

    @slow
    def test_a_server_that_forbids_the_script_is_reported_and_gets_its_deletes_later(self):
        for program in ("redis-server", harness.newer_redis("8.8"), harness.valkey()):
            server = self.redis(program=program)
            proxy = self.quorate({"p": {"backends": [server.address], **LEASES}}, workers=1)
            client, direct = self.client(proxy.address()), self.client(server.address)
            client.ask("MGET", "u:2")  # the first miss of a key needs fewer rights
            for rule in ("-eval", "-time", "-hgetall"):
                direct.ask("SCRIPT", "FLUSH")
                direct.ask_all([("SET", "u:1", "old"), ("ACL", "SETUSER", "default", rule)])
                self.assert_error(client.ask("GET", "u:2"), b"MISCONF backend")
                self.assertIsInstance(client.ask("DEL", "u:1"), Error)
                direct.ask("ACL", "SETUSER", "default", "+@all")
                self.assertEqual(client.ask("EXISTS", "u:1"), 0)

    def test_a_delete_that_is_refused_inside_a_large_reply_of_exec_is_replayed(self):
        proxy, (server,) = self.redis_pool(1, **LEASES)
        client, direct = self.client(proxy.address()), self.client(server.address)
        direct.ask_all([("MSET", "u:1", "old", "large", "x" * 300_000), ("CONFIG", "SET", "min-replicas-to-write", 1)])
        self.assert_error(
            client.ask_all([("MULTI",), ("DEL", "u:1"), ("GET", "large"), ("EXEC",)])[-1][0], b"NOREPLICAS"
        )
        direct.ask("CONFIG", "SET", "min-replicas-to-write", 0)
        self.assertEqual(client.ask("EXISTS", "u:1"), 0)

    def test_a_tracking_client_is_told_to_keep_no_miss(self):
        proxy, _ = self.redis_pool(1, **LEASES)
        client = self.client(proxy.address(), 3)
        client.ask("CLIENT", "TRACKING", "ON")
        self.assertIsNone(client.ask("GET", "u:1"))
        self.assertEqual(client.read(), [b"invalidate", [b"u:1"]])

    def test_other_commands_are_refused(self):
        proxy, _ = self.redis_pool(1, **LEASES)
        client = self.client(proxy.address())
        for words in [
            ("SET", "u:1", 1, "NX", "GET"),
            ("SET", "u:1", 1, "EX", 5, "GET"),
            ("INCR", "u:1"),
            ("GETDEL", "u:1"),
            ("HSET", "u:1", "f", 1),
            ("RENAME", "p", "u:1"),
            ("EVAL", "return 1", 1, "u:1"),
            ("MSETNX", "p", 1, "u:1", 1),
            ("APPEND", "u:1", "x" * 200_000),
            ("QUORATE", "PREPARE", "p"),
            ("DEL", *(f"u:{n}" for n in range(10_001))),
        ]:
            self.assert_error(client.ask(*words), b"lease_prefixes")
        self.assert_error(client.ask_all([("MULTI",), ("INCR", "u:1"), ("EXEC",)])[-1], b"EXECABORT")
        self.assert_error(client.ask("QUORATE", "PREPARE", "u:1", 0), b"1 to 300000")
        self.assert_error(client.ask("QUORATE", "RELEASE", "u:1"), b"key token")
        self.assertEqual(client.ask("SPUBLISH", "u:1", "x"), 0)

    def test_the_records_are_hidden(self):
        proxy, (server,) = self.redis_pool(1, **LEASES)
        client = self.client(proxy.address())
        self.assertIsNone(client.ask("GET", "u:1"))
        self.assertEqual(client.ask("QUORATE", "RELEASE", "u:1", "count"), 0)
        self.assertEqual(self.client(server.address).ask("HGET", "~q:lease:u:1", "count"), b"1")
        self.assertEqual(client.ask_all([("KEYS", "*"), ("SCAN", 0), ("RANDOMKEY",)]), [[], [b"0", []], None])
        self.assert_error(client.ask("DEL", "~q:lease:u:1"), b"the proxy's own")

    def test_a_lock_needs_the_right_to_delete_its_key(self):
        proxy, _ = self.redis_pool(
            1, **LEASES, users="user app on >secret ~u:a* +del\nuser reader on >secret ~* +get +info"
        )
        client = self.client(proxy.address())
        client.ask("AUTH", "app", "secret")
        self.assertEqual(len(client.ask("QUORATE", "PREPARE", "u:a")), 32)
        self.assert_error(client.ask("QUORATE", "PREPARE", "u:b"), b"NOPERM")
        client.ask("AUTH", "reader", "secret")
        self.assert_error(client.ask("QUORATE", "RELEASE", "u:a", "x"), b"NOPERM")
        self.assertIsNone(client.ask("GET", "u:a"))

    def test_a_full_server_still_deletes_and_gives_no_miss_that_it_has_not_counted(self):
        proxy, (server,) = self.redis_pool(1, **LEASES)
        client = self.client(proxy.address())
        self.assertEqual(client.ask("MGET", "u:1", "u:1"), [None, None])
        client.ask("SET", "u:1", "old")
        self.client(server.address).ask("CONFIG", "SET", "maxmemory", 1)
        self.assertEqual(client.ask("DEL", "u:1"), 1)
        self.assertTrue(client.ask("GET", "u:2").startswith(b"OOM "))


if __name__ == "__main__":
    harness.main()
