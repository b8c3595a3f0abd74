"""Tests `quorate import redis`: the copy, the changes that follow it, and the switch."""

import signal
import subprocess
import threading

import harness
from backup.backups import LATER, BackupTest, calls_at, fill, fill_large, must, picture, repeat
from harness import QUORATE, TIME_FACTOR, slow, wait_until


class Import(BackupTest):
    def following(self, proxy, address, *words, stdin=subprocess.PIPE, **variables):
        """Returns an import that has made its first copy."""
        child = self.spawn(
            [QUORATE, "import", "redis", address, *words, "--admin", proxy.admin],
            self.path(f"import-{len(self.children)}.log"),
            stdin=stdin,
            env={**self.env, **variables},
        )
        if child.process.stdin:
            self.addCleanup(child.process.stdin.close)
        self.says(child, "following the changes")
        return child

    def says(self, child, text):
        wait_until(lambda: not child.runs() or text in child.log(), text, 60)
        self.assertIn(text, child.log())

    def ends(self, child, code, text):
        self.assertEqual(child.process.wait(60 * TIME_FACTOR), code, child.log())
        self.assertIn(text, child.log())

    @staticmethod
    def press_enter(child):
        child.process.stdin.write(b"\n")
        child.process.stdin.flush()

    @slow
    def test_a_server_that_is_written_all_the_time_ends_up_equal_in_a_quorum_pool(self):
        server = self.redis(
            "--user",
            "mover",
            "on",
            ">secret",
            "~*",
            "&__redis__:invalidate",
            "+@read",
            "+@connection",
            "+info",
            "+subscribe",
        )
        source = self.client(server.address)
        fill(source)
        proxy = self.found("a", {"consistency": "quorum", "backends": self.addresses(3)})[0].proxy
        must(source, [("SELECT", 2), ("SET", "elsewhere", 1)])
        self.refused(self.cli(proxy, "import", "redis", server.address), "database 2", "nothing was copied")
        must(source, [("FLUSHDB",), ("SELECT", 0), ("SET", "~q:own", 1)])
        ends = threading.Event()

        def change():
            turn = 0
            while not ends.wait(0.002):
                turn += 1
                must(
                    source,
                    [
                        ("INCR", f"plain:{turn * 7 % 600}"),
                        ("DEL", f"plain:{turn * 11 % 600}"),
                        ("RPUSH", "list", turn),
                        ("LTRIM", "list", -20, -1),
                        ("SET", "brief", 1, "PX", 5),
                        ("PEXPIREAT", "hash", LATER + turn),
                        ("SET", "new", turn),
                        ("RENAME", "new", "renamed"),
                    ],
                )

        writer = threading.Thread(target=change)
        writer.start()
        self.addCleanup(writer.join)
        self.addCleanup(ends.set)
        child = self.following(proxy, server.address, "--source-user", "mover", QUORATE_SOURCE_PASSWORD="secret")
        self.says(child, " s behind")
        ends.set()
        writer.join()
        self.press_enter(child)
        self.ends(child, 0, f"pool p equals {server.address}")
        self.assertIn('"~q:" are left out', child.log())
        source.ask("DEL", "~q:own")
        self.same(picture(self.client(proxy.address())), picture(source))

    @slow
    def test_an_import_into_a_quorum_pool_goes_on_while_a_server_restarts(self):
        server = self.redis()
        must(self.client(server.address), [("SET", f"k{i}", i) for i in range(2000)])
        servers = [self.redis() for _ in range(3)]
        proxy = self.found("a", {"consistency": "quorum", "backends": [one.address for one in servers]})[0].proxy
        child = self.following(proxy, server.address)
        servers[2].kill()
        servers[2].start()
        self.press_enter(child)
        self.ends(child, 0, f"compared 2,000 keys: pool p equals {server.address}")

    @slow
    def test_deletes_flushes_swaps_and_gaps_are_followed_in_every_database(self):
        server = self.redis()
        proxy, _ = self.redis_pool(2)
        source, pool = self.client(server.address), self.client(proxy.address())
        must(
            source,
            [("SET", "k", 0), ("SET", "gone", 0), ("SET", "lasting", 0, "EX", 1000), ("SELECT", 1), ("SET", "k", 1)],
        )
        child = self.following(proxy, server.address, "--backlog", "16KiB", stdin=subprocess.DEVNULL)

        def follows(*commands):
            must(source, commands)
            wait_until(lambda: all(picture(pool, one) == picture(source, one) for one in (0, 1, 5)), commands[0])

        follows(("DEL", "k"), ("SELECT", 0), ("DEL", "gone"), ("PERSIST", "lasting"), ("SELECT", 5), ("SADD", "k", 5))
        follows(("MOVE", "lasting", 1), ("PEXPIRE", "k", 1))
        self.assertNotIn("every key again", child.log())
        follows(("SWAPDB", 1, 5))
        self.says(child, "has swapped databases")
        follows(("SELECT", 5), ("FLUSHDB",))
        self.says(child, "was flushed")
        follows(("MSET", *[word for i in range(1000) for word in (i, i)]))
        self.says(child, "--backlog")
        child.freeze()
        must(
            source,
            [("CLIENT", "KILL", "TYPE", "pubsub"), ("CLIENT", "KILL", "TYPE", "normal"), ("DEL", 7), ("SET", 8, "new")],
        )
        child.thaw()
        follows(("PING",))
        self.says(child, "was lost")
        child.freeze()
        source.ask("SET", "last", 1)
        child.signal(signal.SIGINT)
        child.thaw()
        self.ends(child, 0, "pool p equals")
        self.assertEqual(pool.ask("GET", "last"), b"1")

    def test_consumer_groups_are_copied_at_the_end_although_the_server_reports_no_change(self):
        server = self.redis()
        proxy, _ = self.redis_pool(1)
        source = self.client(server.address)
        for words in ["--no-compare"], ["--backlog", "1KiB"]:  # the second cannot remember the streams
            keys = [f"s{i}" for i in range(30)]
            must(source, [("FLUSHALL",), ("SELECT", 3), *[("XADD", key, i, "n", i) for key in keys for i in (1, 2)]])
            child = self.following(proxy, server.address, "--replace", *words)
            for key in keys:
                must(
                    source,
                    [
                        ("XGROUP", "CREATE", key, "g", 0),
                        ("XREADGROUP", "GROUP", "g", "ann", "STREAMS", key, ">"),
                        ("XACK", key, "g", 1),
                    ],
                )
            self.press_enter(child)
            self.ends(child, 0, "copied every change")
            self.same(picture(self.client(proxy.address()), 3), picture(source, 3))

    def test_keys_that_do_not_match_are_not_copied_and_stay_in_the_pool(self):
        server = self.redis()
        proxy = self.quorate({"p": {"backends": [self.redis("--databases", "1").address]}})
        source, pool = self.client(server.address), self.client(proxy.address())
        must(source, [("SELECT", 2), ("SET", "b:1", 1), ("SELECT", 0), ("MSET", "a:1", 1, "b:1", 1, "b:2", 1)])
        pool.ask("SET", "b:1", "own")
        child = self.following(proxy, server.address, "--match", "a:*")
        must(source, [("RENAME", "b:1", "a:2"), ("RENAME", "a:1", "b:3")])
        pool.ask("SET", "b:4", "own")
        self.press_enter(child)
        self.ends(child, 0, 'compared the keys matching "a:*"')
        pool.ask("SET", "a:surplus", 1)
        words = "--match", "a:*", "--replace"
        self.assertIn(
            "compared 1 key matching", self.ok(self.cli(proxy, "import", "redis", server.address, *words, "--once"))
        )
        self.assertEqual(
            {key: one[2] for key, one in picture(pool).items()}, {b"a:2": b"1", b"b:1": b"own", b"b:4": b"own"}
        )
        child = self.following(proxy, server.address, *words)
        source.ask("MOVE", "a:2", 2)
        self.ends(child, 1, "has keys in database 2")

    def test_hashes_with_large_fields_do_not_fill_the_memory_of_the_source(self):
        server = self.redis("--client-output-buffer-limit", "normal 16mb 0 0")
        proxy, _ = self.redis_pool(1)
        source = self.client(server.address)
        must(source, [("HSET", 0, "field", bytes(1 << 20)), *[("COPY", 0, i) for i in range(1, 30)]])
        self.ok(self.cli(proxy, "import", "redis", server.address, "--once", "--no-compare"))
        self.assertNotIn("output buffer limits", server.child.log())

    @slow
    def test_large_keys_are_copied_and_compared_in_parts(self):
        server = self.redis()
        proxy, (backend,) = self.redis_pool(1)
        source, pool = self.client(server.address), self.client(proxy.address())
        fill_large(source, 2500, 2000)
        child = self.following(proxy, server.address)
        must(source, [("LSET", "list", 7, "new"), ("XACK", "stream", "g", "30-1")])
        self.press_enter(child)
        self.ends(child, 0, "compared 6 keys")
        for calls in calls_at(source), calls_at(self.client(backend.address)):
            self.assertEqual([calls[name] for name in ("get", "hgetall", "smembers")], [0, 0, 0])
            self.assertGreater(min(calls[name] for name in ("lrange", "zrange", "xrange")), 20)
        self.same(picture(pool), picture(source))

        child = self.following(proxy, server.address, "--replace")
        must(
            pool,
            [
                ("HSET", "hash", "f7", "other"),
                ("LMOVE", "list", "list", "LEFT", "RIGHT"),
                ("PEXPIREAT", "set", LATER),
                ("SETRANGE", "string", 3_000_000, "!"),
                ("ZADD", "zset", 1, "zero"),
            ],
        )
        self.press_enter(child)
        self.ends(child, 1, "".join(f'  key "{key}" in database 0\n' for key in "hash list set string zset".split()))

    @slow
    def test_large_keys_reach_a_quorum_pool(self):
        server = self.redis()
        proxy = self.found("a", {"consistency": "quorum", "backends": self.addresses(3)})[0].proxy
        source, pool = self.client(server.address), self.client(proxy.address())
        fill_large(source, 2500, 2000)
        source.ask("DEL", "stream")
        self.ok(self.cli(proxy, "import", "redis", server.address, "--once"))
        self.same(picture(pool), picture(source))
        self.assertEqual(pool.ask("ZSCORE", "zset", "zero"), b"-0")

    def test_a_single_import_needs_no_client_command_and_keeps_the_sign_of_a_zero(self):
        for options in ("--rename-command", "CLIENT", ""), ("--user", *"default on nopass ~* +@all -client".split()):
            server = self.redis(*options)
            proxy, _ = self.redis_pool(1)
            source, pool = self.client(server.address), self.client(proxy.address())
            repeat(source, 200, "ZADD", "long", "#", "m#")
            must(
                source, [("ZADD", "long", "-0", "zero"), ("COPY", "long", "short"), ("ZREMRANGEBYRANK", "short", 2, -1)]
            )
            self.refused(self.cli(proxy, "import", "redis", server.address), "with --once")
            done = self.cli(proxy, "import", "redis", server.address, "--once")
            self.assertIn("compared 2 keys", self.ok(done))
            self.assertIn("does not report its changes", done.stderr)
            self.assertEqual([pool.ask("ZSCORE", key, "zero") for key in ("long", "short")], [b"-0", b"-0"])
            self.same(picture(pool), picture(source))

    @slow
    def test_a_pool_with_a_db_is_a_source_and_a_restore_keeps_the_sign_of_a_zero(self):
        old = self.quorate({"p": {"backends": [{"address": self.redis().address, "db": 3}]}})
        source = self.client(old.address())
        repeat(source, 200, "ZADD", "ranks", "#", "m#")
        must(source, [("ZADD", "ranks", "-0", "zero")])
        (imported, _), (restored, _) = self.redis_pool(1), self.redis_pool(1)
        self.ok(self.cli(imported, "import", "redis", old.address(), "--once"))
        self.ok(self.cli(old, "backup", self.path("backup")))
        self.ok(self.cli(restored, "restore", self.path("backup")))
        for proxy in imported, restored:
            self.assertEqual(self.client(proxy.address()).ask("ZSCORE", "ranks", "zero"), b"-0")

    def test_an_empty_pool_is_not_its_own_source_and_no_error_shows_a_password(self):
        proxy, _ = self.redis_pool(2)
        self.refused(self.cli(proxy, "import", "redis", proxy.address(), "--once"), "the same servers")
        server = self.redis("--rename-command", "AUTH", "")
        done = self.cli(proxy, "import", "redis", server.address, QUORATE_SOURCE_PASSWORD="secret")
        self.refused(done, "unknown command")
        self.assertNotIn("secret", done.stderr)

    def test_a_source_that_restarts_empty_does_not_empty_the_pool(self):
        server = self.redis()
        proxy, _ = self.redis_pool(1)
        self.client(server.address).ask("SET", "k", "v")
        child = self.following(proxy, server.address)
        server.kill()
        server.start()
        self.ends(child, 1, "has restarted")
        self.assertEqual(self.client(proxy.address()).ask("GET", "k"), b"v")

    def test_the_comparison_names_keys_that_differ_and_replace_repairs_them(self):
        server = self.redis()
        proxy, (backend,) = self.redis_pool(1)
        source, pool = self.client(server.address), self.client(proxy.address())
        must(
            source,
            [("SET", "value", 1), ("SET", "expiry", 1), ("SET", "missing", 1), ("SADD", "set", 1), ("SET", "same", 1)],
        )
        child = self.following(proxy, server.address)
        must(
            pool,
            [
                ("SET", "value", 2),
                ("EXPIRE", "expiry", 1000),
                ("DEL", "missing"),
                ("SADD", "set", 2),
                ("SET", "more", 1),
            ],
        )
        self.press_enter(child)
        self.ends(
            child,
            1,
            "".join(f'  key "{key}" in database 0\n' for key in ("expiry", "missing", "more", "set", "value"))
            + "the copy is not confirmed",
        )
        self.refused(self.cli(proxy, "import", "redis", server.address), "has keys; --replace")
        for own in backend.address, proxy.address():
            self.refused(self.cli(proxy, "import", "redis", own, "--replace", "--once"), "nothing was copied")
        self.ok(self.cli(proxy, "import", "redis", server.address, "--replace", "--once", "--no-compare"))
        self.same(picture(pool), picture(source))

    @slow
    def test_after_the_writers_have_stopped_only_changed_keys_are_read_and_each_difference_is_found(self):
        self.other_pools = {"none": {"backends": self.addresses(2)}}
        proxy = self.found("a", {"consistency": "quorum", "backends": self.addresses(3)})[0].proxy
        source = self.client((server := self.redis()).address)
        must(source, [("SET", f"k{i}", i) for i in range(500)])
        for name in "p", "none":
            child = self.following(proxy, server.address, "-p", name)
            must(source, [("CONFIG", "RESETSTAT"), ("INCR", "k1")])
            self.press_enter(child)
            self.ends(child, 0, f"compared 500 keys: pool {name} equals")
            self.assertRegex(source.ask("INFO", "commandstats").decode(), r"cmdstat_type:calls=\d\d?,")
            child = self.following(proxy, server.address, "-p", name, "--replace")
            child.freeze()
            must(self.client(proxy.address(name)), [("PEXPIREAT", "k2", LATER), ("DEL", "k3")])
            self.press_enter(child)
            child.thaw()
            self.ends(child, 1, '\n  key "k2" in database 0\n  key "k3" in database 0\nthe copy is not confirmed')

    def test_a_pool_that_changes_without_naming_the_keys_is_compared_again(self):
        proxy, (backend,) = self.redis_pool(1)
        server, behind = self.redis(), self.client(backend.address)
        self.client(server.address).ask("SET", "k", "v")
        for commands, difference in (
            ([("FLUSHALL",)], '"k" in database 0'),
            ([("SWAPDB", 0, 1)], '"k" in database 1'),
            ([("SELECT", 7), ("SET", "more", 1)], '"more" in database 7'),
        ):
            child = self.following(proxy, server.address, "--replace")
            must(behind, commands)
            self.press_enter(child)
            self.ends(child, 1, difference)

    def test_a_pool_that_may_not_report_its_changes_is_compared_at_the_end(self):
        proxy, _ = self.redis_pool(1, users="user default on nopass ~* &* +@all -client|tracking")
        server = self.redis()
        self.client(server.address).ask("SET", "k", "v")
        child = self.following(proxy, server.address)
        self.says(child, "every key will be compared after the writers have stopped")
        self.client(proxy.address()).ask("DEL", "k")
        self.press_enter(child)
        self.ends(child, 1, 'key "k" in database 0')

    def test_one_database_of_a_server_with_a_password_and_without_pexpiretime_is_copied(self):
        server = self.redis("--requirepass", "a@b", "--rename-command", "PEXPIRETIME", "")
        proxy, _ = self.redis_pool(1)
        must(
            self.client(server.address),
            [("AUTH", "a@b"), ("SET", "other", 1), ("SELECT", 4), ("SET", "k", "v", "PXAT", LATER)],
        )
        self.refused(self.cli(proxy, "import", "redis", server.address), "NOAUTH", "--source-password-file")
        done = self.cli(proxy, "import", "redis", f"redis://:a%40b@{server.address}", "--database", 4, "--once")
        self.assertIn("compared 1 key", self.ok(done))
        copied = picture(self.client(proxy.address()))
        self.assertEqual(list(copied), [b"k"])
        self.assertAlmostEqual(copied[b"k"][1], LATER, delta=60_000)


if __name__ == "__main__":
    harness.main()
