"""With sharded_prefixes, the default shard is one Redis for all other keys, also while the pool changes."""

import contextlib
import os
import threading
from pathlib import Path

import harness
from config.applying import ApplyTest
from harness import slow, wait_until
from harness.resp import Error, Resp
from harness.threads import Threads
from migration.migrations import CheckedLoad, MigrationTest, keys_on

MODULE = os.path.join(os.path.dirname(harness.QUORATE), "libprobe_module.so")
CALL = "return redis.call(unpack(ARGV))"
LIBRARY = f"#!lua name=any\nredis.register_function('call', function(_, ARGV) {CALL} end)"
JOBS = [f"job:{n}" for n in range(20)]
CACHED = [f"key:{n}" for n in range(60)]


class ShardedPrefixes(MigrationTest, ApplyTest):
    def in_front_of(self, servers, ready=True, **pool):
        return self.quorate({"p": {"backends": [one.address for one in servers], **pool}}, ready=ready)

    def client(self, proxy):
        client = self.enterContext(Resp(proxy.address()))
        self.assertEqual(client.ask("MSET", *(word for key in JOBS + CACHED for word in (key, 0))), b"OK")
        return client

    @staticmethod
    def holders(servers, prefix):
        return [one for one in servers if any(key.startswith(prefix) for key in keys_on(one))]

    def test_the_default_shard_is_one_redis(self):
        servers = [self.redis("--loadmodule", MODULE) for _ in range(3)]
        proxy = self.in_front_of(servers, sharded_prefixes=["key:"], default_shard=servers[1].address)
        client = self.client(proxy)
        self.assertEqual((self.holders(servers, b"job:"), self.holders(servers, b"key:")), ([servers[1]], servers))
        client.ask("FUNCTION", "LOAD", LIBRARY)
        for call in ("EVAL", CALL), ("FCALL", "call"):
            for keys in (0,), (2, "other", 1700000000):
                self.assertEqual(client.ask(*call, *keys, "EXISTS", *JOBS), 20)
                self.assertEqual(len(client.ask(*call, *keys, "KEYS", "job:*")), 20)
                self.assertEqual(client.ask(*call, *keys, "PROBE.ALL"), b"PROBE.ALL")
                for words in ("GET", "key:1"), ("KEYS", "k*"), ("SCAN", 0), ("DBSIZE",):
                    self.assertIn(b"non local key", client.ask(*call, *keys, *words))
            self.assertEqual(client.ask(*call, 1, "key:{1}", "EXISTS", "key:{1}:b"), 0)
            for words in ("key:{1}", "GET", "{1}"), ("{1}", "GET", "key:{1}"), ("key:1", "PROBE.ALL"):
                self.assertIn(b"non local key", client.ask(*call, 1, *words))
        for key in CACHED[:9] + JOBS[:9]:
            self.assertEqual(client.ask("EVAL", "return redis.call('GET', ARGV[1])", 0, key, "key:{1}"), b"0")
        self.assertEqual(
            client.ask("EVAL", "local to = ARGV[1] redis.call('SET', to, ARGV[2])", 0, "q", "key:{1}"), None
        )

        subscriber = self.enterContext(Resp(proxy.address()))
        far = min(keys_on(servers[0]))
        subscriber.ask("SUBSCRIBE", "news")
        queued = [("PROBE.ALL",), ("FT.SEARCH", far), ("RENAME", *JOBS[:2]), ("EVAL", CALL, 0, "PUBLISH", "news", 1)]
        replies = client.ask_all([("WATCH", *JOBS), ("MULTI",), *queued, ("EXEC",)])
        self.assertEqual(replies[-1], [b"PROBE.ALL", b"FT.SEARCH", b"OK", 1])
        self.assertEqual(subscriber.read(), [b"message", b"news", b"1"])
        for queued in [("GET", far), ("FCALL", "call", 0)], [("PROBE.ALL",), ("GET", far)]:
            self.assertRegex(client.ask_all([("MULTI",), *queued, ("EXEC",)])[2], b"^CROSSSLOT")
        self.assertEqual(client.ask("FT.CREATE", "i", "PREFIX", 1, "doc:", "SCHEMA"), b"FT.CREATE")
        self.assertIn(b"would index keys", client.ask("FT.CREATE", "i", "SCHEMA"))
        where = harness.run(harness.QUORATE, "ring", "where", "job:1", "--admin", proxy.admin, env=self.env)
        self.assertRegex(where.stdout, f"default\t{servers[1].address}")

    def test_several_shards_without_the_list_refuse_a_search(self):
        servers = [self.redis("--loadmodule", MODULE) for _ in range(2)]
        several, one = self.client(self.in_front_of(servers)), self.client(self.in_front_of(servers[:1]))
        for words in ("PROBE.ALL",), ("FT.SEARCH", "i"):
            self.assertIn(b"only one of the pool's shards", several.ask(*words))
            self.assertRegex(several.ask_all([("MULTI",), words, ("EXEC",)])[2], b"^EXECABORT")
            self.assertIn(b"non local key", several.ask("EVAL", CALL, 1, "i", *words))
            self.assertEqual(one.ask(*words), words[0].encode())

    def test_without_a_cluster_another_order_of_the_backends_is_refused(self):
        servers = [self.redis() for _ in range(2)]
        proxy = self.in_front_of(servers, sharded_prefixes=["key:"])
        client = self.client(proxy)
        late = self.in_front_of(servers[::-1], ready=False, sharded_prefixes=["key:"])
        wait_until(lambda: "default_shard does not name" in str(late.status()["incidents"]), "the refusal")
        file = Path(proxy.config)
        addresses = [one.address for one in servers]
        text = file.read_text().replace(harness.toml(addresses), harness.toml(addresses[::-1]))
        file.write_text(text)
        self.assertIn("another backend is first", proxy.reload().stderr)
        file.write_text(text.replace("[pool.p]", f'[pool.p]\ndefault_shard = "{addresses[0]}"'))
        self.ok(proxy.reload())
        self.assertEqual(client.ask("EXISTS", *JOBS, *CACHED), 80)

    @contextlib.contextmanager
    def application(self, member):
        """Scripts and transactions count in keys without a common hash tag, beside a checked cache."""
        ends, client, counts = threading.Event(), self.client(member.proxy), []
        client.ask("FUNCTION", "LOAD", LIBRARY)

        def work(_):
            while not ends.wait(0.005):
                replies = client.ask_all([("MULTI",), *(("INCR", key) for key in JOBS[2:]), ("EXEC",)])[-1]
                replies += client.ask_all(
                    [("EVAL", CALL, 0, "INCR", JOBS[0]), ("FCALL", "call", 1, "x", "INCR", JOBS[1])]
                )
                self.assertEqual(replies, [len(counts) + 1] * 20)
                counts.append(replies[0])

        with CheckedLoad([member.proxy.address()]) as load, Threads(work, [None], ends):
            wait_until(lambda: counts, "the first transaction")
            yield
        self.assertEqual((load.errors, load.wrong_at_end(member.proxy.address())), ([], []))

    @slow
    def test_one_apply_adds_the_list_and_two_shards_under_load_and_another_takes_them_back(self):
        nodes = self.nodes(3, "all")
        primaries = [node[0] for node in nodes]
        backends = [[one.address for one in node] for node in nodes]
        (a,) = self.found_with_nodes([nodes[1]], "all", **self.PATIENT)
        self.client(a.proxy).ask("MSET", "key:{7}", 1, "lock:{7}", 1)
        with self.application(a):
            self.edit([a], backends=backends, sharded_prefixes=["load:", "key:"])
            plan = self.ok(a.cli("apply", a.config, "--dry-run"))
            self.assertIn("separates the keys of 1 hash tag", plan)
            self.assertNotIn("one server for all keys", plan)
            self.applied(a, *self.LONG_PAUSE)
            self.assertEqual(self.holders(primaries, b"job:"), [primaries[1]])
            self.assertEqual(self.holders(primaries, b"key:"), primaries)
            self.assertIn(
                b"non local key", self.enterContext(Resp(a.proxy.address())).ask("FCALL", "call", 0, "GET", "key:1")
            )
            status = a.cli("status")
            self.assertRegex(status.stdout, rf'{primaries[1].address} +\["key:", "load:"\]')
            self.assertIn("add the default_shard", status.stderr)
            drill = a.cli("drill", "backend", primaries[1].address, "--dry-run")
            self.assertIn("the default shard is hit", drill.stdout + drill.stderr)
            self.edit([a], backends=backends[2:], sharded_prefixes=[""])
            self.applied(a, *self.LONG_PAUSE)
        self.assertEqual(self.holders(primaries, b"job:"), [primaries[2]])

    @slow
    def test_a_new_cluster_does_not_guess_the_default_shard_of_a_lost_one(self):
        nodes = self.nodes(2, "all")
        (a,) = self.found_with_nodes([nodes[1]], "all", **self.PATIENT)
        self.client(a.proxy)
        self.edit([a], backends=[[one.address for one in node] for node in nodes], sharded_prefixes=["key:"])
        self.applied(a, *self.LONG_PAUSE)
        a.end()
        a.lose_disk()
        a.start()
        wait_until(lambda: "default_shard does not name" in str(a.proxy.status()["incidents"]), "the refusal")
        self.edit([a], default_shard=nodes[1][0].address)
        self.ok(a.proxy.reload())
        wait_until(lambda: "pool adopt" in a.cli("status").stdout, "the marks to be seen")
        wait_until(lambda: a.cli("pool", "adopt", "--yes").returncode == 0, "all servers to be seen")

        def count():
            with Resp(a.proxy.address()) as client:
                return client.ask("EXISTS", *JOBS, *CACHED)

        wait_until(lambda: count() == 80, "all keys")

    @slow
    def test_the_default_shard_changes_without_its_keys_only_by_consent(self):
        nodes = self.nodes(3)
        (a,) = self.found_with_nodes(nodes, sharded_prefixes=["key:"])
        first = nodes[0][0].address
        self.assertIn("it is the default shard", self.ok(a.cli("backend", "drain", first, "--dry-run")))
        self.ok(a.cli("backend", "drain", first, "--yes", "--no-migrate"))
        client = self.client(a.proxy)
        self.ok(a.cli("backend", "remove", first, "--yes"))
        self.assertEqual(client.ask("EXISTS", *JOBS), 20)
        self.ok(a.cli("pool", "set", "--on-eject", "rehash", "--yes"))
        self.assertIn("--no-migrate", a.cli("pool", "set", "--sharded-prefixes", "job:", "--yes").stderr)

    @slow
    def test_a_new_list_migrates_keys_and_reaches_the_guards(self):
        nodes = self.nodes(3)
        servers = [one for one, in nodes]
        (a,) = self.found_with_nodes(nodes, sharded_prefixes=["job:"], **self.SLOW, **self.PATIENT)
        client, waiting = self.client(a.proxy), self.client(a.proxy)
        self.fill(a)
        client.ask_all([("FUNCTION", "LOAD", LIBRARY), ("MSET", "key:{7}", 1, "lock:{7}", 1, "key:{8}", 1)])
        change = ("pool", "set", "--sharded-prefixes", "key:,page:", *self.LONG_PAUSE)
        self.assertRegex(self.ok(a.cli(*change, "--dry-run")), r"1 hash tag.*key:\{7\}.*lock:\{7\}")
        self.ok(a.cli(*change, "--yes", "--no-wait"))
        waiting.ask_all([("MULTI",), ("EVAL", CALL, 0, "SET", "key:1", "lost")])
        self.wait_for_end(a)
        self.assertIn(b"non local key", waiting.ask("EXEC")[0])
        self.assertIsInstance(client.ask("FCALL", "call", 0, "GET", "key:1"), Error)
        self.assertEqual((self.holders(servers, b"job:"), self.holders(servers, b"key:")), (servers[:1], servers))

        self.ok(a.cli("backend", "remove", servers[0].address, "--yes"))
        (successor,) = self.holders(servers, b"job:")
        self.assertIn(f'default_shard = "{successor.address}"', self.definitions(a))
        self.ok(a.cli("backend", "replace", successor.address, servers[0].address, "--name", "z", "--yes"))
        self.assertEqual(self.holders(servers, b"job:"), servers[:1])
        self.assertEqual((client.ask("FCALL", "call", 0, "EXISTS", *JOBS), self.missing(a)), (20, []))
        self.assert_no_copies(a, servers)


del MigrationTest, ApplyTest

if __name__ == "__main__":
    harness.main()
