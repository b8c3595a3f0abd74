"""Keys migrate when the ring changes: every type, database and expiry, in each mode, and on servers that
are full, older, newer, or set up differently."""

import os
from unittest import mock

import harness
from harness import newer_redis, slow, valkey, wait_until
from harness.resp import Error, Resp
from migration.migrations import CheckedLoad, MigrationTest, keys_on

LIBRARY = "#!lua name=tools\nredis.register_function('fetch', function(keys) return redis.call('GET', keys[1]) end)"


def write_all_types(client, count=20):
    for n in range(count):
        replies = client.ask_all(
            [
                ("SET", f"string:{n}", b"\x00\xff" * n),
                ("SET", f"expiring:{n}", n, "PXAT", 4_000_000_000_123 + n),
                ("HSET", f"hash:{n}", "f", n, "g", ""),
                ("RPUSH", f"list:{n}", *range(n + 1)),
                ("PEXPIREAT", f"list:{n}", 4_000_000_000_000),
                ("SADD", f"set:{n}", n, "x"),
                ("ZADD", f"zset:{n}", "1.5", "a", "-inf", "b"),
                ("PFADD", f"log:{n}", n),
                ("XADD", f"stream:{n}", "1-1", "f", n),
                ("XADD", f"stream:{n}", "2-1", "f", n),
                ("XGROUP", "CREATE", f"stream:{n}", "g", "0"),
                ("XREADGROUP", "GROUP", "g", "c", "COUNT", 1, "STREAMS", f"stream:{n}", ">"),
                ("XGROUP", "CREATE", f"empty:{n}", "g", "$", "MKSTREAM"),
                ("SET", b"\r\n %d" % n, "odd"),
            ]
        )
        assert not any(isinstance(reply, Error) for reply in replies), replies


def contents(client):
    """Returns every key of the client's database with its expiry and its value."""
    reads = {
        b"string": lambda key: client.ask("GET", key),
        b"hash": lambda key: sorted(client.ask("HGETALL", key)),
        b"list": lambda key: client.ask("LRANGE", key, 0, -1),
        b"set": lambda key: sorted(client.ask("SMEMBERS", key)),
        b"zset": lambda key: client.ask("ZRANGE", key, 0, -1, "WITHSCORES"),
        b"stream": lambda key: (client.ask("XRANGE", key, "-", "+"), client.ask("XPENDING", key, "g")),
    }
    return {
        key: (client.ask("PEXPIRETIME", key), reads[client.ask("TYPE", key)](key)) for key in client.ask("KEYS", "*")
    }


class Changes(MigrationTest):
    def all_contents(self, member):
        with Resp(member.proxy.address()) as client:
            return [contents(client) for database in (0, 5) if client.ask("SELECT", database) == b"OK"]

    def fill_all_types(self, member):
        with Resp(member.proxy.address()) as client:
            write_all_types(client)
            client.ask("SELECT", 5)
            write_all_types(client, 10)
        return self.all_contents(member)

    def test_a_new_backend_gets_its_keys_of_every_type_and_database(self):
        (first,), (second,) = self.nodes(2)
        (a,) = self.found_with_nodes([[first]])
        before = self.fill_all_types(a)
        self.ok(a.cli("backend", "add", second.address, "--yes"))
        self.assertEqual(self.all_contents(a), before)
        self.assertTrue(keys_on(second) and keys_on(second, 5))
        self.assert_no_copies(a, [first, second])
        wait_until(
            lambda: [one["kind"] for one in a.proxy.status()["incidents"]["active"] if one["kind"] != "overloaded"]
            == ["drift"],
            "only the drift",
        )

    @slow
    def test_clients_see_no_error_and_no_wrong_reply_through_each_change(self):
        for consistency in "none", "async", "all":
            with self.subTest(consistency):
                first, second, third = self.nodes(3, consistency)
                members = self.found_with_nodes(
                    [first, second], consistency, [consistency + one for one in "abc"], **self.PATIENT
                )
                a = members[0]
                self.fill(a)
                changes = [
                    ("add", *(one.address for one in third)),
                    ("weight", first[0].address, "3"),
                    ("remove", second[0].address, "--whole-shard"),
                    ("add", *(one.address for one in second)),
                ]
                with CheckedLoad([one.proxy.address() for one in members]) as load:
                    for change in changes:
                        self.ok(a.cli("backend", *change, *self.LONG_PAUSE, "--yes"))
                        self.assertEqual(self.missing(a), [], change)
                self.assertEqual((load.errors, load.wrong_at_end(a.proxy.address())), ([], []))
                self.assert_no_copies(a, [node[0] for node in (first, second, third)])
                for member in members:
                    member.end()

    @slow
    def test_a_replaced_backend_keeps_its_place_and_its_keys(self):
        (first,), (second,), (third,) = self.nodes(3)
        (a,) = self.found_with_nodes([[first], [second]], distribution="modula")
        self.fill(a)
        had = keys_on(first)
        self.ok(a.cli("backend", "replace", first.address, third.address, "--yes"))
        self.assertEqual((self.missing(a), keys_on(third), keys_on(first)), ([], had, set()))
        self.ok(a.cli("backend", "replace", first.address, first.address, "--yes"))
        self.ok(a.cli("backend", "remove", first.address, "--yes"))
        self.assertEqual((self.missing(a), len(keys_on(second))), ([], 1000))
        self.assertEqual([one["address"] for one in self.pool_status(a)["backends"]], [second.address])

    @slow
    def test_consumer_groups_that_work_during_the_migration_keep_their_state(self):
        (first,), (second,) = self.nodes(2)
        (a,) = self.found_with_nodes([[first]], **self.SLOW, **self.PATIENT)
        self.fill(a)
        streams = [f"jobs:{n}" for n in range(12)]
        with Resp(a.proxy.address()) as client:
            for stream in streams:
                client.ask("XGROUP", "CREATE", stream, "g", "0", "MKSTREAM")
                client.ask_all([("XADD", stream, f"{n}-0", "f", "v") for n in range(1, 3001)])
            self.begin(a, "add", second.address, *self.LONG_PAUSE)
            delivered = 0
            while self.migration(a).get("state") != "cleaning" and delivered < 2999:
                delivered += 1
                client.ask("XGROUP", "CREATE", f"new:{delivered}", "g", "$", "MKSTREAM")
                for stream in streams:  # neither command is reported to CLIENT TRACKING
                    entry = client.ask("XREADGROUP", "GROUP", "g", "c", "COUNT", 1, "STREAMS", stream, ">")[0][1][0][0]
                    self.assertEqual(entry, b"%d-0" % delivered)
                    self.assertEqual(client.ask("XACK", stream, "g", f"{delivered - 1}-0"), min(delivered - 1, 1))
            self.assertTrue(self.wait_for_end(a)["state"] == "done")
            for stream in streams:
                self.assertEqual(client.ask("XPENDING", stream, "g")[:2], [1, b"%d-0" % delivered])
            self.assertEqual(client.ask("EXISTS", *(f"new:{n + 1}" for n in range(delivered))), delivered)

    @slow
    def test_a_flush_or_a_swap_during_the_copy_starts_it_again(self):
        (first,), (second,) = self.nodes(2)
        (a,) = self.found_with_nodes([[first]], **self.SLOW)
        self.fill(a, 3000)
        self.begin(a, "add", second.address)
        wait_until(lambda: keys_on(second), "the first copies")
        with Resp(a.proxy.address()) as client:
            self.assertEqual(client.ask("SWAPDB", 0, 1), b"OK")
            self.assertTrue(self.wait_for_end(a)["state"] == "done")
            self.assertEqual(client.ask_all([("KEYS", "*"), ("SWAPDB", 0, 1)]), [[], b"OK"])
            self.assertEqual(self.missing(a, 3000), [])
            self.begin(a, "weight", second.address, "9")
            wait_until(lambda: keys_on(first) & keys_on(second), "the first copies")
            self.assertEqual(client.ask("FLUSHALL"), b"OK")
        self.assertTrue(self.wait_for_end(a)["state"] == "done")
        self.assertEqual(keys_on(first) | keys_on(second), set())

    @slow
    def test_keys_migrate_between_servers_that_refuse_the_dumps_of_each_other(self):
        first = self.shard_server(program=newer_redis("8.8"))
        second, third = self.shard_server(program=valkey()), self.shard_server()
        (a,) = self.found_with_nodes([[first]])
        before = self.fill_all_types(a)
        with Resp(a.proxy.address()) as client:
            client.ask("FUNCTION", "LOAD", LIBRARY)
            for change in ("add", second.address), ("add", third.address), ("remove", first.address):
                self.ok(a.cli("backend", *change, "--yes"))
                self.assertEqual(self.all_contents(a), before, change)
            self.assertEqual(
                [client.ask("FCALL", "fetch", 1, f"expiring:{n}") for n in range(20)], [b"%d" % n for n in range(20)]
            )

    @slow
    def test_keys_migrate_between_servers_with_strict_limits_and_a_renamed_command(self):
        options = (
            "--timeout",
            "3",
            "--client-output-buffer-limit",
            "normal 1mb 0 0",
            "--rename-command",
            "CLIENT",
            "c-1",
        )
        first, second, third = self.nodes(3, options=options)
        (a,) = self.found_with_nodes([first, second], rename_commands=["CLIENT c-1"], sweep_rate=15)
        self.fill(a, 2000)
        with Resp(a.proxy.address()) as client:
            client.ask_all([("SET", f"large:{n}", os.urandom(100_000)) for n in range(100)])
            self.ok(a.cli("backend", "add", third[0].address, "--yes"))
            self.assertEqual(self.missing(a, 2000), [])
        self.assertEqual(self.wait_for_end(a)["attempts"], 1)

    def test_keys_and_fields_keep_their_time_to_live_at_a_target_with_another_clock(self):
        first = self.shard_server(program=newer_redis("7.4"))
        (a,) = self.found_with_nodes([[first]])
        with Resp(a.proxy.address()) as client:
            for n in range(20):
                client.ask_all(
                    [
                        ("HSET", f"h:{n}", "f", 1),
                        ("HEXPIRE", f"h:{n}", 300, "FIELDS", 1, "f"),
                        ("SET", f"s:{n}", 1, "EX", 300),
                    ]
                )
            with mock.patch.dict(os.environ, self.set_clock("target", 600)):
                second = self.shard_server(program=newer_redis("7.4"))
            self.ok(a.cli("backend", "replace", first.address, second.address, "--yes"))
            left = [client.ask("TTL", f"s:{n}") for n in range(20)] + [
                client.ask("HTTL", f"h:{n}", "FIELDS", 1, "f")[0] for n in range(20)
            ]
        self.assertEqual([one for one in left if not 200 < one <= 300], [])

    @slow
    def test_a_full_server_gets_relief(self):
        (first,), (second,) = self.nodes(2)
        (a,) = self.found_with_nodes([[first]])
        self.fill(a)
        with Resp(first.address) as server:
            server.ask("CONFIG", "SET", "maxmemory", 1)
        self.ok(a.cli("backend", "add", second.address, "--yes"))
        self.assertEqual(self.missing(a), [])
        self.assert_no_copies(a, [first, second])

    @slow
    def test_pools_that_share_a_server_keep_their_own_databases(self):
        (first,), (second,) = self.nodes(2)
        self.other_pools = {"other": {"backends": [{"address": first.address, "db": 3}]}}
        (a,) = self.found_with_nodes([[first]])
        self.fill(a)
        with Resp(a.proxy.address("other")) as client:
            client.ask_all([("SET", f"key:{n}", "other") for n in range(100)])
        self.ok(a.cli("backend", "add", second.address, "-p", "p", "--yes"))
        self.assertEqual((self.missing(a), len(keys_on(first, 3)), keys_on(second, 3)), ([], 100, set()))


class Plans(MigrationTest):
    def refusal(self, member, *words):
        done = member.cli("backend", *words, "--yes")
        self.assertEqual((done.returncode, self.migration(member)), (1, {}), done.stderr)
        return done.stderr

    def test_the_plan_tells_keys_bytes_and_room_and_changes_nothing(self):
        ((first,),) = self.nodes(1)
        second = self.shard_server("--maxmemory", "100mb")
        (a,) = self.found_with_nodes([[first]])
        self.fill(a)
        with Resp(first.address) as direct:
            direct.ask("SET", "key:0", 0)
            plan = self.ok(a.cli("backend", "add", second.address, "--dry-run"))
        for words in "KiB; the largest is key", "has room for 9", "-CROSSSLOT", "1 connection that bypassed":
            self.assertIn(words, plan)
        self.assertEqual((keys_on(second), len(self.pool_status(a)["backends"])), (set(), 1))
        self.ok(a.cli("backend", "add", second.address, "--yes"))
        self.assertIn(f"migrates {len(keys_on(second))} keys", plan)

    @slow
    def test_a_migration_that_would_not_finish_is_refused(self):
        first, second = self.shard_server("--unixsocket", self.path("first.sock")), self.shard_server()
        (a,) = self.found_with_nodes([[first]])
        self.fill(a)
        with Resp(second.address) as server:
            server.ask("ACL", "SETUSER", "default", "-restore", "-client|kill")
            self.assertIn("refuses CLIENT KILL, RESTORE", self.refusal(a, "add", second.address))
            server.ask_all([("ACL", "SETUSER", "default", "+@all"), ("CONFIG", "SET", "maxmemory", "800kb")])
            self.assertIn("has room for 0 B", self.refusal(a, "add", second.address))
            server.ask_all([("CONFIG", "SET", "maxmemory", 0), ("ACL", "SETUSER", "default", "-@scripting")])
            self.assertIn("refuses EVAL", self.refusal(a, "add", second.address))
        self.assertIn("the same server", self.refusal(a, "add", "unix:" + self.path("first.sock")))
        self.assertIn("two backends at", self.refusal(a, "add", first.address, "--name", "twin"))
        self.assertEqual(self.missing(a), [])

    @slow
    def test_keys_that_a_target_has_already_are_deleted_or_served_only_on_request(self):
        (first,), (second,) = self.nodes(2)
        (a,) = self.found_with_nodes([[first]])
        self.fill(a)
        self.ok(a.cli("backend", "add", second.address, "--no-migrate", "--yes"))
        hidden = wait_until(lambda: self.missing(a), "the new ring")
        with Resp(a.proxy.address()) as client:
            client.ask("SET", f"key:{hidden[0]}", "newer")
        self.assertIn("--keep-orphans", self.refusal(a, "remove", second.address))
        unchecked = a.change(do="backend remove", name=second.address, skip_check=True)
        self.assertIn("orphaned keys", self.wait_for_end(a)["problem"], unchecked)
        self.assertNotRegex(a.get("/api/v1/status")[1] + a.get("/api/v1/timeline")[1], r"key:\d")
        self.assertRegex(a.proxy.events("migration has a problem")[0], r"client_data=.*key:\d")
        self.ok(a.cli("backend", "remove", second.address, "--keep-orphans", "--yes"))
        self.assertEqual(self.missing(a), hidden[:1])

        with Resp(second.address) as server:
            server.ask_all([("SET", f"old:{n}", n) for n in range(100)])
        self.assertIn("--delete-orphans", self.refusal(a, "add", second.address))
        self.ok(a.cli("backend", "add", second.address, "--delete-orphans", "--yes"))
        self.assertEqual(len(keys_on(first) | keys_on(second)), 1000)

    @slow
    def test_a_dead_server_leaves_only_without_its_keys_and_an_absent_one_waits(self):
        (first,), (second,), (third,) = self.nodes(3)
        (a,) = self.found_with_nodes([[first], [second]])
        self.fill(a)
        self.assertIn("--no-migrate", self.refusal(a, "drain", second.address))
        self.assertEqual(self.missing(a), [])
        self.ok(a.cli("backend", "drain", second.address, "--no-migrate", "--yes"))
        self.assertIn("is drained", self.refusal(a, "add", third.address))
        self.assertIn("--no-migrate", self.refusal(a, "ready", second.address))
        self.ok(a.cli("backend", "ready", second.address, "--no-migrate"))
        third.kill()
        self.assertIn("when the new server answers", a.cli("backend", "add", third.address, "--yes").stderr)
        self.assertIn("are migrating", a.cli("backend", "weight", first.address, "2", "--yes").stderr)
        released = a.cli("pool", "release", "--yes")
        self.assertEqual((released.returncode, "migrat" in released.stderr), (1, True), released.stderr)
        self.ok(a.cli("backend", "remove", third.address, "--yes"))
        second.kill()
        self.assertIn("--no-migrate", self.refusal(a, "remove", second.address))
        self.ok(a.cli("backend", "remove", second.address, "--no-migrate", "--yes"))
        self.assertEqual(len(self.missing(a)), 1000 - len(keys_on(first)))

    @slow
    def test_a_target_that_fills_up_cancels_the_migration_before_it_evicts(self):
        ((first,),) = self.nodes(1)
        second = self.shard_server("--maxmemory", "4mb", "--maxmemory-policy", "allkeys-lru")
        (a,) = self.found_with_nodes([[first]])
        with Resp(a.proxy.address()) as client:
            client.ask_all([("SET", f"large:{n}", b"%05d" % n * 600) for n in range(4000)])
        done = a.cli("backend", "add", second.address, "--skip-check", "--yes")
        self.assertEqual((done.returncode, "has no room" in done.stderr), (1, True), done.stderr)
        self.assertEqual((len(keys_on(first)), keys_on(second)), (4000, set()))
        with Resp(second.address) as server:
            self.assertIn(b"evicted_keys:0\r\n", server.ask("INFO", "stats"))


if __name__ == "__main__":
    harness.main()
