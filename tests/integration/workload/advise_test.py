"""`quorate advise` prints settings that work, and a plan stops before it would refuse a command."""

import hashlib
import tomllib
from pathlib import Path

import harness
from codec.codec_samples import POLICIES
from harness import slow, wait_until
from harness.resp import Error, Resp
from harness.upgrades import upgrade
from workload.advising import CACHED, RENEW, SHOP, AdviceTest

CONFLICT = "this would refuse EVAL on `order:*`, seen "


class Advise(AdviceTest):
    def test_without_traffic_all_is_unknown(self):
        proxy, _ = self.redis_pool(1)
        self.send(proxy, [("PING",), ("CONFIG", "GET", "save")])
        self.ok(self.command(proxy, "backup", "-p", "p", self.path("backup")))
        for advice in self.advice(proxy), self.advice_on("OK\n"):
            self.assertEqual(
                (advice["shards"]["works"], advice["quorum"]["works"], advice["toml"]), ("unknown", "unknown", "")
            )
        plan = self.ok(self.command(proxy, "backend", "add", self.redis().address, "--dry-run"))
        self.assertIn("the effect on applications is unknown", plan)

    def test_a_proxy_and_a_trace_give_the_same_lists(self):
        proxy, (server,) = self.redis_pool(1)
        commands = [
            *SHOP,
            ("INCR", "cache:hits:7"),
            ("SET", "${env:HOME}:1", '\x00"\\'),
            ("SCAN", 0, "MATCH", "cache:*"),
        ]
        self.send(proxy, commands)
        for advice in self.advice(proxy), self.advice_on(self.trace_of(server, commands)):
            self.assertEqual((advice["shards"]["commands"], advice["quorum"]["commands"]), (["EVAL"], ["EVAL"]))
            self.assertEqual(advice["settings"]["encrypt_except"], ["cache:hits:", "order:"])
            self.assertIn("revokes no lease", str(advice["prefixes"][0]["leases"]))
            self.assertEqual(
                list(tomllib.loads(advice["toml"])["pool"].values()), [{"sharded_prefixes": ["$${env:", "cache:"]}]
            )
        self.assertRegex(
            self.ok(self.command(proxy, "advise")), r"watched for .*\n(.*\n)*cache:\* +\d+ +yes +yes +no: INCR"
        )

    def test_a_file_that_is_no_trace_is_an_error(self):
        done = harness.run(harness.QUORATE, "advise", "--monitor", "-", stdin="NOAUTH Authentication required.\n")
        self.assertEqual((done.returncode, done.stdout), (1, ""))
        self.assertIn("no output of MONITOR: NOAUTH", done.stderr)

    def test_a_script_is_unknown_until_a_proxy_has_seen_its_text(self):
        proxy, _ = self.redis_pool(1)
        plain, computing = (f"return redis.call('GET', KEYS[1]{more})" for more in ("", " .. ':n'"))
        by_name = lambda script, key: ("EVALSHA", hashlib.sha1(script.encode()).hexdigest(), 1, key)
        self.send(proxy, [by_name(plain, "lock:1")])
        self.assertEqual(self.advice(proxy)["shards"]["works"], "unknown")
        self.send(proxy, [("EVAL", plain, 1, "lock:1")])
        self.assertEqual(self.advice(proxy)["shards"]["works"], "yes")
        self.send(proxy, [("GET", "rate:1"), by_name(computing, "rate:1"), ("EVAL", computing, 1, "job:1")])
        self.assertEqual(self.advice(proxy)["settings"]["sharded_prefixes"], [])

    def test_a_script_that_may_get_further_keys_stays_on_the_default_shard(self):
        for *call, commands in (
            (RENEW, 1, "lock:1", ["EVAL"]),
            ("local key = ARGV[1] return redis.call('GET', key)", 1, "lock:{1}", "lock:{2}", ["EVAL"]),
            ("local key = ARGV[1] return redis.call('GET', key)", 1, "lock:{1}", "total", []),
            ("return redis.call('GET', KEYS[1] .. string.match(ARGV[1], '.*:(.*)'))", 1, "lock:{1}", "x", []),
        ):
            proxy, _ = self.redis_pool(1)
            self.send(proxy, [("GET", "cache:1"), ("GET", call[2]), ("EVAL", *call)])
            advice = self.advice(proxy)
            self.assertEqual((advice["shards"]["works"], advice["shards"]["commands"]), ("unknown", commands))
            self.assertEqual(advice["settings"]["sharded_prefixes"], ["cache:"])

    def test_a_transaction_with_a_command_for_the_default_shard_is_not_sharded(self):
        scripts = "EVAL return 0", "FCALL f 0", "FCALL f 0 job:{1}"
        for line in *scripts, "FT.SEARCH books word", "JSON.GET doc:1":
            for queued in (line, "SET job:{1} 1"), ("SET job:{1} 1", line):
                lines = ["GET cache:1", "GET job:1", "RENAME order:1 order:2", "MULTI", *queued, "EXEC"]
                quoted = (" ".join(f'"{word}"' for word in one.split()) for one in lines)
                advice = self.advice_on("".join(f"1700000000.000000 [0 127.0.0.1:1] {one}\n" for one in quoted))
                self.assertEqual(advice["settings"]["sharded_prefixes"], ["cache:"], queued)
        proxy, _ = self.redis_pool(1)
        self.send(proxy, [("MULTI",), ("SET", "job:1", 1), ("EVAL", "return 1", 0), ("EXEC",)])
        advice = self.advice(proxy)
        self.assertEqual(advice["shards"]["works"], "yes")  # without a list, there is no default shard
        self.assertIn("needs the default shard", str(advice["prefixes"][0]["shards"]))

    def test_the_keys_of_a_search_are_neither_sharded_nor_encrypted(self):
        def settings(*commands):
            lines = ["GET cache:1", "HSET doc:1 t word", "SET ts:7:name x", *commands]
            quoted = (" ".join(f'"{word}"' for word in line.split()) for line in lines)
            found = self.advice_on("".join(f"1700000000.000000 [0 127.0.0.1:1] {one}\n" for one in quoted))["settings"]
            return [found.get(key, []) for key in ("sharded_prefixes", "encrypt_prefixes")]

        for search in "FT.SEARCH books word", "FT.CREATE books ON HASH PREFIX 1 doc: SCHEMA t TEXT":
            self.assertEqual(settings(search), [["cache:", "ts:"]] * 2)
        self.assertEqual(settings("FT.CREATE books SCHEMA t TEXT"), [[], []])
        self.assertEqual(settings("TS.ADD ts:7:value * 1 LABELS a b")[0], ["cache:", "doc:"])
        self.assertEqual(settings("TS.ADD ts:7:value * 1")[0], [])  # all keys can be sharded

    def test_the_lock_of_a_missed_key_is_no_fill(self):
        for lock, works in ("page:70", "yes"), ("page:70:lock", "no"):
            proxy, (server,) = self.redis_pool(1)
            commands = [("GET", "page:70"), ("SET", lock, 1, "NX"), ("GET", "page:70"), ("DEL", lock)] * 20
            self.send(proxy, commands)
            for advice in self.advice(proxy), self.advice_on(self.trace_of(server, commands)):
                self.assertEqual(advice["prefixes"][0]["leases"]["works"], works)

    def test_no_prefix_is_sharded_beside_a_script_that_may_use_any_key(self):
        for script, *words in (
            ("return redis.call('KEYS', ARGV[1])", 0, "*"),
            ("return redis.call('DBSIZE')", 1, "{a}"),
            ("for _, key in ipairs(redis.call('SMEMBERS', KEYS[1])) do redis.call('DEL', key) end", 1, "tag:1"),
        ):
            proxy, _ = self.redis_pool(1)
            self.send(proxy, [("GET", "cache:1"), ("EVAL", script, *words)])
            self.assertRegex(self.advice(proxy)["toml"], r"# unknown: .*\n# (Keep one shard|No prefix can be sharded)")

    def test_an_upgrade_keeps_the_traffic(self):
        proxy, _ = self.redis_pool(1)
        self.send(proxy, SHOP)
        upgrade(self, proxy)
        self.assertEqual(self.advice(proxy)["shards"]["commands"], ["EVAL"])

    def test_a_typo_ends_no_encryption(self):
        proxy, _ = self.redis_pool(1, encrypt_prefixes=["secret:"], encrypt_keys=POLICIES["encrypt_keys"])
        self.send(proxy, [("GET", "secret:1"), ("LLEN", "secret:1")])
        toml = self.advice(proxy)["toml"]
        self.assertEqual(tomllib.loads(toml), {"pool": {"p": {"encrypt_prefixes": ["secret:"]}}})
        self.assertIn("# LLEN on `secret:*` stays refused", toml)

    def test_one_command_among_many_keys_is_found(self):
        proxy, _ = self.redis_pool(1)
        names = [
            hashlib.md5(b"%d" % n).hexdigest()[:9].translate(str.maketrans("0123456789", "ghijklmnop"))
            for n in range(1500)
        ]
        flood = [(name, f"cache:{word}") for word in names for name in ("GET", "TTL")]
        self.send(proxy, [*flood, ("INCR", "cache:hits"), ("APPEND", "cache:log", "x" * 300_000), *flood])
        self.assertEqual(self.advice(proxy)["settings"]["encrypt_except"], ["cache:hits", "cache:log"])


class Plans(AdviceTest):
    def assert_stops(self, done, line):
        self.assertEqual(done.returncode, 1, done.stdout)
        self.assertIn(line, done.stdout + done.stderr)
        self.assertRegex(done.stderr, "nothing was changed")
        self.assertIn("--allow-refusals", done.stderr)

    def apply(self, member, *flags, **settings):
        member.pools["p"].update(settings)
        member.write_config()
        return member.cli("apply", "--yes", *flags)

    @slow
    def test_each_kind_of_change_stops(self):
        first, second = self.redis().address, self.redis().address
        (member,) = self.found("a", {"backends": [first]})
        wait_until(member.has_newest_version, "the cluster version")
        self.send(member.proxy, SHOP)
        before = self.ok(member.cli("pool", "export"))
        for words in (
            ("backend", "add", second),
            ("backend", "add", second, "--dry-run"),
            ("backend", "add", second, "--no-migrate", "--skip-check", "--force"),
            ("pool", "rollout", "--prefix", "order:", "--compress", "read"),
            ("pool", "rollout", "--prefix", "ord", "--leases", "on"),
            ("pool", "rule", "add", "order:1", "--to-pool", "other", "--force"),
        ):
            self.assert_stops(member.cli(*words, "--yes"), CONFLICT)
        self.assert_stops(self.apply(member, backends=[first, second]), CONFLICT)
        self.assertEqual(self.ok(member.cli("pool", "export")), before)
        self.assertNotIn("order:*", member.get("/api/v1/timeline")[1])
        self.assertIn(CONFLICT, self.ok(self.apply(member, "--dry-run", "--allow-refusals")))
        self.assertIn("accept 'cross_shard EVAL order:'", self.apply(member, "--dry-run").stdout)
        self.assertIn(CONFLICT, self.ok(self.apply(member, "--dry-run", accept_refusals=["cross_shard"])))
        rollout = lambda prefix: self.ok(
            member.cli("pool", "rollout", "--prefix", prefix, "--compress", "read", "--dry-run")
        )
        self.assertIn("no conflict", rollout("cache:"))
        self.assertIn("unknown for 'page:'", rollout("page:"))

    @slow
    def test_a_rule_stops_at_a_message_and_a_failed_command_stops_nothing(self):
        servers = [self.redis().address for _ in range(3)]
        (member,) = self.found("a", {"backends": servers[:2]})
        wait_until(member.has_newest_version, "the cluster version")
        self.send(member.proxy, [SHOP[0], ("MULTI",), ("SET", "result:1", 1), ("PUBLISH", "done", 1), ("EXEC",)])
        done = member.cli("pool", "rule", "add", "result:", "--to-pool", "other", "--force", "--yes")
        self.assert_stops(done, "this would refuse MULTI on `result:*`")
        self.ok(member.cli("backend", "add", servers[2], "--dry-run"))
        pairs = [("EVAL", RENEW, 2, f"cart:{n}", f"cart:{n + 1}") for n in range(2, 42)]
        self.assertIn(None, self.send(member.proxy, [*pairs, *SHOP[:1] * 50]))
        self.assert_stops(member.cli("backend", "add", servers[2], "--dry-run"), "would refuse EVAL on `cart:*`")

    def test_without_a_cluster_memcached_gets_its_exception(self):
        proxy, _ = self.memcached_pool(1)

        def throttle():
            with harness.connect(proxy.address()) as client:
                client.sendall(b"set w:page:1 0 0 1 noreply\r\nx\r\nincr w:logins:1 1\r\n")
                self.assertEqual(client.recv(100), b"NOT_FOUND\r\n")

        def apply(**settings):
            lines = "".join(f"\n{key} = {harness.toml(value)}" for key, value in settings.items())
            file = Path(proxy.config)
            file.write_text(file.read_text().replace("[pool.p]", "[pool.p]" + lines))
            return self.command(proxy, "apply", "--yes")

        throttle()
        done = apply(encrypt_prefixes=[""], encrypt="read", encrypt_keys=POLICIES["encrypt_keys"])
        self.assert_stops(done, "this would refuse INCR on `w:logins:*`")
        self.assertIn("encrypt_except can exempt 'w:logins:'", done.stdout)
        self.ok(apply(encrypt_except=self.advice(proxy)["settings"]["encrypt_except"]))
        throttle()

    @slow
    def test_a_sidecars_traffic_outlasts_it_and_the_voters(self):
        servers = [self.redis() for _ in range(3)]
        pool = {"backends": [servers[0].address]}
        members = self.found("abc", pool)
        sidecar = self.join("s", members[:1], pool, role="observer")
        sidecar.proxy.wait_until_ready()
        self.send(members[1].proxy, [("RENAME", "job:1", "job:2")])
        wait_until(lambda: self.advice(sidecar.proxy)["shards"]["commands"] == ["RENAME"], "the fleet's traffic")
        self.send(sidecar.proxy, SHOP)
        sidecar.end()
        for one in members:
            wait_until(lambda: "EVAL" in self.advice(one.proxy)["shards"]["commands"], "the sidecar's last commands")
        for one in members:
            one.end()
        Path(members[0].data_dir, "workload").write_bytes(b"damaged")
        for one in members:
            one.start()
        self.leader(members)
        member = members[0]
        wait_until(lambda: self.advice(member.proxy)["shards"]["works"] == "no", "the table of another voter")
        self.assert_stops(self.apply(member, backends=[one.address for one in servers]), CONFLICT)
        self.ok(self.apply(member, **tomllib.loads(self.ok(member.cli("advise", "--toml")))["pool"]["p"]))
        requests = str(member.proxy.events("admin request"))
        self.assertIn("predicted", requests)
        self.assertNotIn("allow_refusals", requests)
        self.assertEqual([one for one in self.send(member.proxy, SHOP) if isinstance(one, Error)], [])
        for server in servers:
            with Resp(server.address) as client:
                self.assertGreater(client.ask("EXISTS", *CACHED), 0)


if __name__ == "__main__":
    harness.main()
